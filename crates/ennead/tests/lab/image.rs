//! Tests the image of a platform's servers. Needs root and a Debian mirror.

use std::path::Path;
use std::process::Command;

use camino::Utf8PathBuf;

use crate::support::{command_output, require_a_machine_for_servers};

pub(super) fn image() -> Utf8PathBuf {
    require_a_machine_for_servers();
    command_output(env!("CARGO_BIN_EXE_ennead"), &["lab", "image"]).trim().into()
}

#[test]
fn no_component_starts_by_itself() {
    let enabled = image().join("etc/systemd/system/multi-user.target.wants");
    assert!(enabled.join("ssh.service").symlink_metadata().is_ok());
    for unit in ["etcd", "patroni", "postgresql", "haproxy", "pgbouncer"] {
        let link = enabled.join(format!("{unit}.service"));
        assert!(link.symlink_metadata().is_err(), "{unit} must not start by itself");
    }
}

/// Uses the image's `promtool`, which has the same version as Prometheus in production.
#[test]
fn each_alert_fires_when_it_should_and_only_then() {
    let image = image();
    let components = Path::new(env!("CARGO_MANIFEST_DIR")).join("../ennead-components/src");
    let mut tested = 0;
    for folder in std::fs::read_dir(components).unwrap() {
        let rules = folder.unwrap().path().join("alerts.yml");
        if !rules.exists() {
            continue;
        }
        let tests = rules.with_file_name("alerts_test.yml");
        let text = std::fs::read_to_string(&rules).unwrap();
        let stated = std::fs::read_to_string(&tests).unwrap();
        let readme = std::fs::read_to_string(rules.with_file_name("README.md")).unwrap();
        for alert in text.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
            assert!(stated.contains(alert), "{} does not test {alert}", tests.display());
            assert!(readme.contains(&format!("**{alert}**")), "no README explains {alert}");
        }
        let mut promtool = Command::new(image.join("usr/bin/promtool"));
        let output = promtool.args(["test", "rules"]).arg(&tests).output().unwrap();
        let output_text =
            String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{output_text}");
        tested += 1;
    }
    assert!(tested >= 4, "{tested} files of rules were found");
}
