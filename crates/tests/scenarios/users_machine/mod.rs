//! A user's machine: Debian 13 without ennead's packages, with Docker's, and an account with sudo.
//! The scenarios `fresh-debian` and `ordinary-machine` run the README's commands on one.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::rc::Rc;
use std::time::{Duration, Instant};

use super::checks::Checks;
use super::lab::{Platform, TestLab, in_repository, wait_until};
use ennead_tests::Answer;

/// How long a guest may take to boot under emulation.
const BOOT: Duration = Duration::from_mins(20);

pub(super) struct Machine {
    /// It ends when its input closes.
    process: Child,
    /// Runs the script in one more argument as `user`, in a login shell.
    login: Vec<String>,
    /// The output of `snapshot` before the first command.
    before: BTreeSet<String>,
}

/// The checks of a scenario on one machine.
pub(super) struct Visit {
    pub(super) checks: Checks,
    machine: Rc<RefCell<Option<Machine>>>,
}

impl Visit {
    pub(super) fn new(start: fn(&TestLab) -> Machine) -> Self {
        // Only the machine's own lab has servers.
        let mut checks = Checks::on(Platform::with_options("", &["--remember-only"]));
        let machine = Rc::new(RefCell::new(None));

        let started = Rc::clone(&machine);
        checks.require("the machine starts", move |lab| {
            let mut machine = start(lab);
            machine.before = machine.snapshot();
            started.replace(Some(machine));
        });
        let stopped = Rc::clone(&machine);
        checks.finally = Box::new(move |lab| {
            stopped.take();
            lab.forget_checks();
        });
        Self { checks, machine }
    }

    pub(super) fn run(&mut self, name: &'static str, check: fn(&Machine)) {
        let machine = Rc::clone(&self.machine);
        self.checks.run(name, move |_| check(machine.borrow().as_ref().unwrap()));
    }
}

fn script(name: &str) -> PathBuf {
    in_repository("crates/tests/scenarios/users_machine").join(name)
}

/// Builds a machine's root file system with these further packages, and returns its path.
pub(super) fn build_root(lab: &TestLab, packages: &str) -> String {
    let root = format!("{}/machine", lab.place.path().display());
    let mut build = Command::new(script("build-root"));
    assert!(build.arg(&root).arg(in_repository(".")).arg(packages).status().unwrap().success());
    root
}

impl Machine {
    pub(super) fn container(root: &str) -> Self {
        let mut run = Command::new(script("run-container"));
        // rustup finds its toolchains there, and may belong to the account that runs the tests.
        run.envs(std::env::var_os("ENNEAD_USERS_HOME").map(|home| ("HOME", home)));
        let process = run.arg(root).stdin(Stdio::piped()).spawn().unwrap();

        let init = || std::fs::read_to_string(format!("{root}.pid")).unwrap_or_default();
        wait_until("the container runs", || init().ends_with('\n'));
        let login = format!("env -i /usr/bin/nsenter --all --target {} su - user -c", init());
        let login = login.split_whitespace().map(str::to_owned).collect();
        Self { process, login, before: BTreeSet::new() }
    }

    pub(super) fn guest(root: &str) -> Self {
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let mut run = Command::new(script("run-guest"));
        let process = run.args([root, &port.to_string()]).stdin(Stdio::piped()).spawn().unwrap();

        let login = format!(
            "ssh -q -F none -o BatchMode=yes -o StrictHostKeyChecking=no -o ConnectTimeout=120 \
             -o UserKnownHostsFile=/dev/null -i {root}.key -p {port} user@127.0.0.1"
        );
        println!("To log in: {login}");
        let login = login.split(' ').map(str::to_owned).collect();
        let machine = Self { process, login, before: BTreeSet::new() };

        let begun = Instant::now();
        while machine.answer("systemctl is-system-running --wait").out.is_empty() {
            let console = std::fs::read_to_string(format!("{root}.console")).unwrap_or_default();
            assert!(!console.contains("Kernel panic"), "{console}");
            assert!(begun.elapsed() < BOOT, "the guest does not answer: see {root}.console");
            std::thread::sleep(Duration::from_secs(5));
        }
        machine
    }

    fn command(&self, script: &str) -> Command {
        let mut command = Command::new(&self.login[0]);
        command.args(&self.login[1..]).arg(format!("set -e; cd ennead; {script}"));
        command.stdin(Stdio::null());
        command
    }

    /// Runs a script as `user` in the checkout, until its first failure.
    pub(super) fn answer(&self, script: &str) -> Answer {
        self.command(script).output().unwrap().into()
    }

    /// Like [`Machine::answer`], for a script that takes long and must succeed. Shows its output.
    #[track_caller]
    pub(super) fn show(&self, script: &str) {
        assert!(self.command(script).status().unwrap().success(), "{script}");
    }

    fn snapshot(&self) -> BTreeSet<String> {
        let mut command = self.command("sudo sh -s");
        let answer = Answer::from(
            command.stdin(std::fs::File::open(script("snapshot")).unwrap()).output().unwrap(),
        );
        answer.succeeds().out.lines().map(str::to_owned).collect()
    }

    /// Removes everything with the documented command, and compares the machine with what it was.
    #[track_caller]
    pub(super) fn expect_removal_to_leave_nothing(&self) {
        assert_eq!(self.answer("find . -user root").succeeds().out, "");
        self.show("./quickstart --remove");

        let after = self.snapshot();
        let lost: Vec<_> = self.before.difference(&after).collect();
        let mut new: Vec<_> = after.difference(&self.before).collect();
        // Installed packages stay, and so do the keys of kernel modules.
        new.retain(|fact| !fact.starts_with("package: ") && !fact.starts_with("sysctl: "));
        assert!(lost.is_empty() && new.is_empty(), "lost: {lost:#?}\nnew: {new:#?}");

        let rest = "sudo find /var/cache /var/tmp /root ~/.cache ~/.cargo/build ~/.local/state/ennead/labs \
                    -maxdepth 2 '(' -name '*ennead*' -o -path '*/labs/*' ')' 2> /dev/null || true";
        assert_eq!(self.answer(rest).out, "");
        assert_eq!(self.answer("buildah images --all --quiet").succeeds().out, "");
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        // After a failure, a container's loop devices and control groups would outlive it.
        self.answer("[ ! -x target/debug/ennead ] || target/debug/ennead lab purge");
        // A panic here would hide why the test failed.
        let _ = self.process.wait();
    }
}
