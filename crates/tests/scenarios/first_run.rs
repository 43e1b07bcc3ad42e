//! `ennead drill new-project` in a lab that is as slow as the cloud, and has a new account's
//! limits.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::json;

use super::checks::Checks;
use super::lab::{Platform, TestLab, require_packages};
use ennead_tests::preset;

const LIKE_THE_CLOUD: &[&str] = &["--pace", "real", "--limits", "new-account"];
const TRUSTED: &str = "etc/ssl/certs/ca-certificates.crt";

/// What the operator's own spec lends to the run.
const LENT: &str = r#"
[components.backup]
bucket = "backup"
[buckets.backup]
[components.prometheus]
webhooks = ["http://RECEIVER/{secret}"]
"#;

pub(super) fn checks() -> Checks {
    // The command writes its own spec.
    let platform = Platform::with_options(preset("starter"), LIKE_THE_CLOUD);
    let mut checks = Checks::on(platform);
    checks.run("every step passes, and nothing is left", |lab| {
        let ca = AcmeCa::start(lab);
        let args = ["drill", "new-project", "--domain", "example.org", "--yes", "--acme-directory"];
        let args = [&args[..], &[&ca.directory, "--like", "ennead.toml"]].concat();

        let tables = LENT.replace("RECEIVER", &start_a_receiver(&ca.address));
        lab.place.put("ennead.toml", &(lab.place.spec() + &tables));
        lab.place.ennead(&args).expect_error("alerts-webhook is not set");
        for name in ["alerts-webhook", "backup-s3"] {
            lab.place.ennead_with_input(&["secret", "set", name], "only-for-tests").succeeds();
        }

        let answer = while_servers_trust(lab, &ca.certificate, || lab.place.ennead(&args));
        print!("{}{}", answer.err, answer.out);

        let answer = answer.succeeds();
        assert_eq!(answer.out.matches("passed").count(), 9);
        assert!(answer.out.contains("from CN=Pebble"));
        assert_eq!(lab.place.servers(), []);
    });
    checks
}

/// Starts a webhook that accepts requests with the secret, until this process ends. Returns its
/// address and port.
fn start_a_receiver(address: &str) -> String {
    let listener = TcpListener::bind((address, 0)).unwrap();
    let bound = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut request = vec![0; 64 << 10];
            let _ = client.read(&mut request);
            let status = if request.starts_with(b"POST /only-for-tests ") { 200 } else { 403 };
            let _ = write!(
                client,
                "HTTP/1.1 {status} -\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
            );
            let _ = std::io::copy(&mut client, &mut std::io::sink());
        }
    });
    bound
}

/// An ACME CA on this machine, which resolves names at the lab's name server. It stops when
/// dropped.
struct AcmeCa {
    process: Child,
    /// This machine's address in the lab.
    address: String,
    directory: String,
    /// The certificate of its own HTTPS endpoint, in PEM.
    certificate: String,
}

impl AcmeCa {
    fn start(lab: &TestLab) -> Self {
        require_packages(&["pebble"]);
        let status = lab.run("lab status --json").succeeds().json();
        let name_server = status["name_server"].as_str().unwrap();
        // This machine's address is the one before the name server's.
        let address = format!("{}.1", name_server.rsplit_once('.').unwrap().0);

        let request = format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout acme.key \
             -out acme.pem -subj /CN=acme -addext basicConstraints=CA:false \
             -addext subjectAltName=IP:{address}"
        );
        let request: Vec<&str> = request.split(' ').collect();
        assert!(lab.place.program("openssl", &request).output().unwrap().status.success());

        let settings = json!({ "pebble": {
            "listenAddress": format!("{address}:14000"), "httpPort": 80, "tlsPort": 443,
            "certificate": "acme.pem", "privateKey": "acme.key",
        }});
        lab.place.put("pebble.json", &settings.to_string());

        let mut pebble: Command =
            lab.place.program("pebble", &["-config", "pebble.json", "-dnsserver", name_server]);
        let process = pebble.stdout(Stdio::null()).spawn().unwrap();
        let directory = format!("https://{address}:14000/dir");
        Self { process, address, directory, certificate: lab.place.get("acme.pem") }
    }
}

impl Drop for AcmeCa {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

/// Adds a certificate to those that each server trusts, as soon as the server has a disk.
pub(super) fn while_servers_trust<T>(
    lab: &TestLab,
    certificate: &str,
    work: impl FnOnce() -> T,
) -> T {
    let (servers, is_done) = (lab.place.lab_dir().join("servers"), AtomicBool::new(false));
    let add = || {
        while !is_done.load(Ordering::Relaxed) {
            for server in std::fs::read_dir(&servers).unwrap().flatten() {
                let path = server.path().join("root").join(TRUSTED);
                let trusted = std::fs::read_to_string(&path).ok();
                if let Some(trusted) = trusted.filter(|it| !it.contains(certificate)) {
                    // This fails if the server loses power right now. The next round tries again.
                    let _ = std::fs::write(&path, trusted + certificate);
                }
            }
            std::thread::sleep(Duration::from_secs(1));
        }
    };

    std::thread::scope(|scope| {
        scope.spawn(add);
        let result = work();
        is_done.store(true, Ordering::Relaxed);
        result
    })
}
