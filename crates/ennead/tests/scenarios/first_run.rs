//! `ennead drill new-project` in a lab that is as slow as the cloud, and has a new account's
//! limits.

use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::json;

use super::checks::Checks;
use super::lab::{Platform, TestLab, require_packages};
use crate::support::preset;

const LIKE_THE_CLOUD: &[&str] = &["--pace", "real", "--limits", "new-account"];
const TRUSTED: &str = "etc/ssl/certs/ca-certificates.crt";

pub(super) fn checks() -> Checks {
    // The command writes its own spec.
    let platform = Platform::with_options("first-run", preset("starter"), LIKE_THE_CLOUD);
    let mut checks = Checks::on(platform);
    checks.run("every step passes, and nothing is left", |lab| {
        let ca = AcmeCa::start(lab);
        let args = ["drill", "new-project", "--domain", "example.org", "--yes", "--acme-directory"];
        let args = [&args[..], &[&ca.directory]].concat();

        let answer = while_servers_trust(lab, &ca.certificate, || lab.place.ennead(&args));
        print!("{}{}", answer.err, answer.out);

        let answer = answer.succeeds();
        assert_eq!(answer.out.matches("passed").count(), 7);
        assert!(answer.out.contains("from CN=Pebble"));
        assert_eq!(lab.place.servers(), []);
    });
    checks
}

/// An ACME CA on this machine, which resolves names at the lab's name server. It stops when
/// dropped.
struct AcmeCa {
    process: Child,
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
        Self { process, directory, certificate: lab.place.get("acme.pem") }
    }
}

impl Drop for AcmeCa {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

/// Adds a certificate to those that each server trusts, as soon as the server has a disk.
fn while_servers_trust<T>(lab: &TestLab, certificate: &str, work: impl FnOnce() -> T) -> T {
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
