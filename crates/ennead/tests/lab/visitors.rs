//! Tests a public load balancer without booting a server: a real HAProxy from the servers' image, with the
//! configuration from a snapshot.

use std::path::Path;
use std::process::Command;

use super::image::image;

/// Creates a temporary root file system and runs a test in it. Arguments: the image, this folder, the snapshot, this
/// program, the test.
const SCRIPT: &str = r#"set -e
mount --make-rprivate /; mount -t tmpfs tmpfs /mnt; cd /mnt; mkdir upper work root
mount -t overlay -o "lowerdir=$1,upperdir=upper,workdir=work" overlay root
cp "$2"/*.py "$3" root/srv; cp "$(command -v pebble)" root/usr/bin
mount -t proc proc root/proc; mount -t tmpfs tmpfs root/dev
touch root/dev/null root/usr/local/bin/ennead
mount --bind /dev/null root/dev/null; mount --bind "$4" root/usr/local/bin/ennead
exec chroot root python3 "/srv/$5""#;

#[test]
fn visitors_are_known_by_their_addresses_and_may_take_ten_minutes() {
    run("visitors.py");
}

#[test]
fn names_that_lead_here_get_certificates_and_others_are_reported() {
    run("certificates.py");
}

#[track_caller]
fn run(test: &str) {
    let ennead = env!("CARGO_BIN_EXE_ennead");
    let image = image();
    assert!(Path::new("/usr/bin/pebble").exists(), "NOT RUN: the package pebble is missing");
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let case = crates.join("ennead-components/src/haproxy/cases/behind-proxies.snap");
    let output = Command::new("timeout")
        .args(["300", "unshare", "--net", "--mount", "--pid", "--fork", "--kill-child"])
        .args(["sh", "-c", SCRIPT, "sh", image.as_str()])
        .args([crates.join("ennead/tests/lab"), case, ennead.into(), test.into()])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
