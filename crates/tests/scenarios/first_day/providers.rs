//! Real services in the place of a company's providers: Ceph's `radosgw`, and Postfix.

use std::os::unix::process::CommandExt as _;
use std::process::Stdio;

use crate::lab::{TestLab, in_repository, require_packages, wait_until};
use ennead_tests::Answer;

/// The secret part of the key `COMPANY`, with signs that a provider's Base64 may have.
pub(super) const SECRET: &str = "oNlY+for/tests0123456789abcdefghijklmnop";

/// Starts them. They end with the lab's daemon.
pub(super) fn start(lab: &TestLab) {
    require_packages(&["ceph-mon", "ceph-osd", "radosgw", "postfix", "rclone"]);
    let until_the_lab_ends = r#"mkdir providers; cd providers; chmod 711 ..
        unshare --pid --fork --kill-child --mount-proc sh "$0" "$1" > log 2>&1 &
        tail --pid="$2" --follow /dev/null; kill -KILL $!"#;

    let mut command = lab.place.program("sh", &["-c", until_the_lab_ends]);
    command.arg(in_repository("crates/tests/scenarios/first_day/providers.sh"));
    command.args([address(lab), lab.place.daemon().to_string()]).env("SECRET", SECRET);
    command.stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
    #[expect(clippy::zombie_processes, reason = "it outlives this process if the lab is kept")]
    command.spawn().unwrap();

    wait_until("the providers run", || lab.place.path().join("providers/ready").exists());
    wait_until("radosgw answers", || request(lab, "GET", "", "", &[]).contains("<Buckets"));
}

/// Returns this machine's address in the lab, on which they listen.
pub(super) fn address(lab: &TestLab) -> String {
    let status = lab.place.lab_status();
    // It is the one before the name server's.
    format!("{}.1", status["name_server"].as_str().unwrap().rsplit_once('.').unwrap().0)
}

pub(super) fn certificate(lab: &TestLab) -> String {
    lab.place.get("providers/cert.pem")
}

/// Sends a request with the company's key, and returns the body and the status of the answer.
pub(super) fn request(
    lab: &TestLab,
    method: &str,
    path: &str,
    body: &str,
    headers: &[&str],
) -> String {
    let url = format!("https://{}:7443/{path}", address(lab));
    let digest = format!("x-amz-content-sha256: {}", ennead_model::sha256_hex(body));
    let mut curl = lab.place.program("curl", &["-sk", "--aws-sigv4", "aws:amz:default:s3", &url]);
    curl.args(["--user", &format!("COMPANY:{SECRET}"), "-X", method, "-w", "%{http_code}"]);
    for header in headers.iter().chain([&digest.as_str()]) {
        curl.args(["--header", header]);
    }
    if !body.is_empty() {
        curl.args(["--header", "Content-Type: text/xml", "--data", body]);
    }
    Answer::from(curl.output().unwrap()).out
}

/// Creates a bucket. Only then can it get an object lock.
pub(super) fn create_bucket(lab: &TestLab, name: &str) {
    let lock = ["x-amz-bucket-object-lock-enabled: true"];
    assert_eq!(request(lab, "PUT", name, "", &lock), "200");
}

pub(super) fn lock_bucket(lab: &TestLab, name: &str, mode: &str, days: u32) {
    let settings = format!(
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>\
         <DefaultRetention><Mode>{mode}</Mode><Days>{days}</Days></DefaultRetention>\
         </Rule></ObjectLockConfiguration>"
    );
    assert_eq!(request(lab, "PUT", &format!("{name}?object-lock="), &settings, &[]), "200");
}

/// Runs `rclone`, which knows the provider as `s3:`.
pub(super) fn rclone(lab: &TestLab, arguments: &[&str]) -> Answer {
    let mut rclone = lab.place.program("rclone", arguments);
    rclone.args(["--ca-cert", "providers/cert.pem", "--retries", "1"]);
    for (name, value) in [
        ("TYPE", "s3"),
        ("PROVIDER", "Ceph"),
        ("ENDPOINT", &format!("https://{}:7443", address(lab))),
        ("ACCESS_KEY_ID", "COMPANY"),
        ("SECRET_ACCESS_KEY", SECRET),
    ] {
        rclone.env(format!("RCLONE_CONFIG_S3_{name}"), value);
    }
    rclone.output().unwrap().into()
}
