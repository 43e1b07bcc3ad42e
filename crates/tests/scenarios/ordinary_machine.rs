//! The lab on a machine as people have it: a virtual machine with Debian 13's kernel, systemd,
//! version 2 of control groups, AppArmor, ufw and 8 GB. Binaries and images come from outside,
//! because compiling under emulation would take a day.

use std::net::TcpListener;
use std::process::Command;

use ennead_components::artifact::PACKAGE_DIR;

use super::checks::Checks;
use super::lab::{TestLab, require_packages};
use super::users_machine::{Machine, Visit, build_root};

const PACKAGES: &str = "apparmor,linux-image-amd64,openssh-server,systemd-resolved,ufw";

/// Installs the binary `$1` and the image `$2` in the root `$0`. With the binary in the image, `up`
/// need not send it to each server.
const INSTALL: &str = r#"install "$1" "$0/usr/bin/ennead"
mkdir -p "$0${2%/*}"; cp -a "$2" "$0$2"; install "$1" "$0$2/usr/local/bin/ennead""#;

/// The lab of `./quickstart --database`.
const ENNEAD: &str =
    "ennead --lab quickstart-database --spec target/quickstart/database/ennead.toml";

const DEPLOY: &str = r#"scripts/install-packages deploy
mkdir -p ~/one/page; cp crates/tests/scenarios/users_machine/one-server.toml ~/one/ennead.toml
cd ~/one; cp "$(ennead lab image)/usr/bin/busybox" page
printf '%s\n' 'FROM scratch' 'COPY busybox /bin/' 'RUN ["/bin/busybox", "touch", "/built"]' \
    'CMD ["/bin/busybox", "sleep", "1000000"]' > page/Dockerfile
ennead lab up; ennead up; ennead deploy; ennead app exec page -- /bin/busybox ls /built"#;

/// Runs `lab doctor` in a control group that looks like the root, as in a privileged container.
const IN_A_CONTAINER: &str = r#"sudo unshare --pid --fork --mount-proc sh -ec '
mkdir /sys/fs/cgroup/container; echo 0 > /sys/fs/cgroup/container/cgroup.procs
exec unshare --cgroup sh -ec "umount /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup
    ennead lab doctor --lab-state /var/tmp"'"#;

pub(super) fn checks() -> Checks {
    let mut visit = Visit::new(start);
    visit.run("`./quickstart --database` passes its drill", |machine| {
        machine.show("sudo iptables --list-rules FORWARD | grep -x -e '-P FORWARD DROP'");
        machine.show("./quickstart --database");
    });
    visit.run("a pod runs on a server that is larger than the machine", |machine| {
        machine.show(&format!("{ENNEAD} lab down"));
        machine.show(DEPLOY);
    });
    visit.run("with `--egress`, a server gets through the firewall", |machine| {
        // For the guest, 192.0.2.2 is this machine's loopback interface.
        let outside = TcpListener::bind("127.0.0.1:0").unwrap();
        let target = format!("/dev/tcp/192.0.2.2/{}", outside.local_addr().unwrap().port());
        machine.show("ennead lab up --egress");
        machine.show(&format!("cd ~/one; ennead ssh one-1 -- timeout 5 bash -c ': > {target}'"));
    });
    visit.run("the removal leaves nothing, and nothing was harmed", |machine| {
        machine.expect_removal_to_leave_nothing();
    });
    visit.run("root gets memory limits in a container's control group", |machine| {
        let table = machine.answer(IN_A_CONTAINER).succeeds().out;
        let row = table.lines().find(|line| line.contains("memory limits"));
        assert!(row.is_some_and(|row| row.contains("works")), "{table}");
    });
    visit.checks
}

fn start(lab: &TestLab) -> Machine {
    require_packages(&["qemu-system-x86"]);
    let root = build_root(lab, PACKAGES);

    // With these, `./quickstart` takes ennead as installed.
    lab.place.ennead(&["artifacts", &format!("{root}{PACKAGE_DIR}")]).succeeds();
    let image = lab.run("lab image").succeeds().out;
    let mut install = Command::new("sh");
    install.args(["-ec", INSTALL, &root, ennead_tests::binary(), image.trim()]);
    assert!(install.status().unwrap().success());
    Machine::guest(&root)
}
