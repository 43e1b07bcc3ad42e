//! Tests updates and maintenance of a running platform.

use super::checks::Checks;
use super::lab::{TestLab, wait_until};
use ennead_tests::Exit;

/// Installs a small package, and offers a newer version that requires a reboot, from a repository
/// on the node's own disk.
pub(super) const PUBLISH: &str = r#"set -e
rm -rf /srv/apt; mkdir -p /srv/apt/package/DEBIAN; cd /srv/apt; rm -f /etc/apt/sources.list.d/*
build() {
    printf 'Package: small\nVersion: %s\nArchitecture: all\nMaintainer: a <a@b.c>\nDescription: x\n' "$1" > package/DEBIAN/control
    dpkg-deb --build package "small_$1.deb"
}
build 1; dpkg --install small_1.deb
printf '#!/bin/sh\ntouch /run/reboot-required\n' > package/DEBIAN/postinst; chmod 755 package/DEBIAN/postinst
build 2
{ cat package/DEBIAN/control; echo 'Filename: ./small_2.deb'; stat --format 'Size: %s' small_2.deb
  echo "SHA256: $(sha256sum small_2.deb | cut -d' ' -f1)"; } > Packages
echo 'deb [trusted=yes] file:/srv/apt ./' > /etc/apt/sources.list; apt-get update"#;

pub(super) fn add(checks: &mut Checks) {
    checks.run("a node in maintenance does not lead", TestLab::expect_maintenance);
    checks.run("a killed update is finished", TestLab::expect_update);
    checks.run("an update stops at a node that drifts", TestLab::expect_drift_to_stop_an_update);
    checks.run("server types and components change", TestLab::expect_other_servers);
}

impl TestLab {
    /// Keeps updates from installing what Debian happens to offer.
    #[track_caller]
    fn remove_mirrors(&self) {
        for (_, node, _) in self.place.servers() {
            self.on_ok(&node, "rm -f /etc/apt/sources.list.d/*; : > /etc/apt/sources.list");
        }
    }

    /// The primary's node is updated and rebooted, even if the update is killed in the middle.
    #[track_caller]
    fn expect_update(&self) {
        self.remove_mirrors();
        let primary = self.primary();
        self.on_ok(&primary, PUBLISH);
        let boot = || self.on_ok(&primary, "cat /proc/1/stat | cut -d' ' -f22");
        let booted = boot();

        let mut update = self.place.start(&["node", "update"]);
        update.wait_for(&format!("done {primary}: hand over primary"));
        update.kill();
        let status = self.place.run("status").out;
        assert!(
            status.contains(&format!("{primary} is out of use for `ennead node update`")),
            "{status}"
        );

        self.place.run("node update").succeeds();
        self.expect_settled();
        assert_eq!(self.on_ok(&primary, "dpkg-query -W -f '${Version}' small"), "2");
        assert_ne!(boot(), booted, "{primary} was not rebooted");

        let again = self.place.run("node update").succeeds();
        assert!(!again.err.contains("plan for"), "{}", again.err);
    }

    fn expect_drift_to_stop_an_update(&self) {
        self.remove_mirrors();
        let node = "seed-2";
        self.on_ok(node, "echo 192.0.2.1 other >> /etc/cloud/templates/hosts.debian.tmpl; touch /run/reboot-required");
        self.place.run("status").fails_with(Exit::Findings);
        self.place.run("node update").fails_with(Exit::Blocked).expect_hint("ennead up");
        self.expect_up();

        self.on_ok(node, "echo '@reboot root rm /etc/apt/apt.conf.d/99ennead /etc/cron.d/harm' > /etc/cron.d/harm");
        let stopped = self.place.run("node update").fails_with(Exit::ApplyFailed);
        stopped.expect_error("/etc/apt/apt.conf.d/99ennead is gone").expect_hint("`ennead up`");

        self.expect_up();
        self.place.run("node update").succeeds();
    }

    /// A node that is out of use does not become the primary, and `up` does not change that.
    #[track_caller]
    fn expect_maintenance(&self) {
        let primary = self.primary();
        self.place.ennead(&["node", "maintenance", &primary]).succeeds();
        assert_ne!(self.primary(), primary);
        self.expect_settled();

        let tags = "patronictl -c /etc/patroni/config.yml list --format json";
        let may_lead = || !self.on_ok(&primary, tags).contains("nofailover");
        assert!(!may_lead());
        self.run("drill power-loss").fails_with(Exit::Blocked).expect_hint("--end");

        self.place.ennead(&["node", "maintenance", &primary, "--end"]).succeeds();
        wait_until("it may become the primary again", may_lead);
        self.expect_settled();
    }

    /// `up` changes server types and removes components.
    #[track_caller]
    fn expect_other_servers(&self) {
        let memory = "SHOW shared_buffers";
        let before = self.place.ennead(&["psql", "--", "-Atc", memory]).succeeds().out;

        self.place.edit_spec("cx33", "cx43");
        self.place.edit_spec(", \"haproxy\"]", "]");
        for table in ["[nodes.seed-1]", "[nodes.seed-3]"] {
            self.place.edit_spec(table, &format!("{table}\nadd = [\"haproxy\"]"));
        }

        let plan = self.place.run("plan").succeeds().out;
        assert!(plan.contains("change type"), "{plan}");
        self.place.run("up --yes").succeeds();
        self.expect_settled();

        let after = self.place.ennead(&["psql", "--", "-Atc", memory]).succeeds().out;
        assert_ne!(before, after, "the settings did not follow the memory");
        let gone = "! systemctl is-active haproxy && ! ls /etc/haproxy/haproxy.cfg";
        self.on_ok("seed-2", gone);
        self.on_ok("seed-1", "systemctl is-active haproxy");
    }
}
