//! Runs `ennead` as an operator would, with its own directory and lab.

#![expect(
    clippy::disallowed_methods,
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stderr,
    clippy::return_self_not_must_use,
    reason = "tests run the program from outside; a failure here fails the test"
)]

mod running;
pub mod scan;

use std::ffi::OsStr;
use std::fs::Permissions;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::LazyLock;
use std::time::Instant;

use ennead_components::artifact::PACKAGED;
use ennead_hcloud::lab::CALLERS_ARTIFACTS;
use ennead_lab::doctor::{self, DoctorCheck};
use serde_json::Value;

pub use ennead_terminal::exit_code::Exit;
pub use running::Running;

/// The file in which a kept place stores the name of its lab.
const LAB_NAME: &str = "lab-name";

/// If this directory exists, tests use it instead of the machine's artifact cache.
const NO_ARTIFACTS: &str = "no-artifacts";

/// A directory with its own spec, secrets and lab. Removed at the end, even after a failure.
pub struct Place {
    dir: PathBuf,
    /// Removes the directory of a place that never had a lab.
    temporary: Option<tempfile::TempDir>,
    lab: String,
    /// Removes the lab when its input closes, so also if the test is killed.
    remover: Option<Child>,
}

/// The exit code and output of a command.
pub struct Answer {
    pub code: i32,
    pub out: String,
    pub err: String,
}

impl Answer {
    /// Returns standard output as JSON.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.out).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// Fails the test unless the command has succeeded.
    #[track_caller]
    pub fn succeeds(self) -> Self {
        self.expect_code(Exit::Done as i32)
    }

    /// Fails the test unless `ennead` has ended with this code.
    #[track_caller]
    pub fn fails_with(self, exit: Exit) -> Self {
        self.expect_code(exit as i32)
    }

    /// Fails the test unless the result, on standard output, contains the text.
    #[track_caller]
    pub fn prints(self, text: &str) -> Self {
        assert!(self.out.contains(text), "no {text:?} on standard output: {self:?}");
        self
    }

    /// Fails the test unless the messages, on standard error, contain the text.
    #[track_caller]
    pub fn says(self, text: &str) -> Self {
        assert!(self.err.contains(text), "no {text:?} on standard error: {self:?}");
        self
    }

    /// Fails the test unless the exit code is this one. For the codes of other programs.
    #[track_caller]
    pub fn expect_code(self, code: i32) -> Self {
        assert_eq!(self.code, code, "{self:?}");
        self
    }

    /// Fails the test unless standard error has exactly one line starting with `error:`, and it
    /// contains the text.
    #[track_caller]
    pub fn expect_error(self, text: &str) -> Self {
        let errors: Vec<&str> =
            self.err.lines().filter(|line| line.starts_with("error:")).collect();
        assert_eq!(errors.len(), 1, "{self:?}");
        assert!(errors[0].contains(text), "no {text:?} in {self:?}");
        self
    }

    /// Fails the test unless standard error has a line that starts with `hint:` and contains the
    /// text.
    #[track_caller]
    pub fn expect_hint(self, text: &str) -> Self {
        let mut hints = self.err.lines().filter(|line| line.starts_with("hint:"));
        assert!(hints.any(|line| line.contains(text)), "no hint with {text:?} in {self:?}");
        self
    }
}

impl std::fmt::Debug for Answer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "code {}\n--- out\n{}\n--- err\n{}", self.code, self.out, self.err)
    }
}

impl From<Output> for Answer {
    fn from(output: Output) -> Self {
        Self {
            code: output.status.code().unwrap_or(-1),
            out: String::from_utf8_lossy(&output.stdout).into_owned(),
            err: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

impl Place {
    /// Creates a place with this spec, without starting its lab.
    pub fn new(lab: &str, spec: &str) -> Self {
        let dir = on_disk();
        std::fs::write(dir.path().join("ennead.toml"), spec).unwrap();
        let lab = format!("{lab}-{}", std::process::id());
        Self { dir: dir.path().to_owned(), temporary: Some(dir), lab, remover: None }
    }

    /// Creates a place with this spec and starts its lab.
    pub fn with_lab(lab: &str, spec: &str, arguments: &[&str]) -> Self {
        let mut place = Self::new(lab, spec);
        place.start_remover();
        let up = [&["lab", "up"], arguments].concat();
        place.ennead(&up).succeeds();
        place
    }

    /// Like [`Place::with_lab`], but the lab is below a shared mount, as on every machine that
    /// boots with systemd. Needs root.
    pub fn with_lab_on_shared_mount(lab: &str, spec: &str, arguments: &[&str]) -> Self {
        let mut place = Self::new(lab, spec);
        place.start_remover();
        let share = "mkdir labs; mount --bind --make-private labs labs; mount --make-shared labs";
        Answer::from(place.program("sh", &["-ec", share]).output().unwrap()).succeeds();
        place.ennead(&[&["lab", "up"], arguments].concat()).succeeds();
        place
    }

    fn start_remover(&mut self) {
        let script = r#"read -r _; "$0" lab down && { umount labs; rm -rf -- "$HOME"; }"#;
        let mut remover = self.program("sh", &["-c", script, binary()]);
        remover.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
        self.remover = Some(remover.spawn().unwrap());
    }

    /// Spares a test whose servers never boot the builds of Kubernetes and the other artifacts.
    pub fn without_artifacts(self) -> Self {
        // Root looks into the first directory, and other accounts into the second.
        for directory in [NO_ARTIFACTS, ".cache/ennead/artifacts"] {
            for artifact in PACKAGED {
                std::fs::create_dir_all(self.dir.join(directory).join(artifact.id)).unwrap();
            }
        }
        self
    }

    /// Leaves the directory and its lab behind, with a script `ennead` that runs the binary there.
    pub fn keep(&mut self) {
        let (dir, lab) = (self.dir.display(), &self.lab);
        let variables = format!("HOME='{dir}' ENNEAD_LAB={lab} ENNEAD_LAB_STATE='{dir}/labs'");
        let program = binary();
        let as_root = r#"[ "$(id -u)" = 0 ] || exec sudo "$0" "$@""#;
        let run = format!("cd '{dir}' && {variables} exec '{program}' \"$@\"");
        self.put("ennead", &format!("#!/bin/sh\n{as_root}\n{run}\n"));
        std::fs::set_permissions(self.dir.join("ennead"), Permissions::from_mode(0o755)).unwrap();
        // For the account that has started the test through sudo.
        std::fs::set_permissions(&self.dir, Permissions::from_mode(0o711)).unwrap();
        self.put(LAB_NAME, lab);

        drop(self.temporary.take().map(tempfile::TempDir::keep));
        if let Some(mut remover) = self.remover.take() {
            remover.kill().unwrap();
            remover.wait().unwrap();
        }
    }

    /// Resumes a place that [`Place::keep`] left behind. If its lab has stopped, removes the place
    /// and returns `None`.
    pub fn resume(dir: PathBuf) -> Option<Self> {
        let lab = std::fs::read_to_string(dir.join(LAB_NAME)).ok()?;
        let mut place = Self { dir, temporary: None, lab, remover: None };
        place.start_remover();
        (place.run("lab status").code == 0).then_some(place)
    }

    /// Returns the directory.
    pub fn path(&self) -> &Path {
        &self.dir
    }

    /// Returns the directory of the lab's state.
    pub fn lab_dir(&self) -> PathBuf {
        self.path().join("labs").join(&self.lab)
    }

    /// Returns the lab's name.
    pub fn lab(&self) -> &str {
        &self.lab
    }

    /// Returns the lab's endpoint.
    pub fn endpoint(&self) -> String {
        self.read_lab_file("endpoint")
    }

    /// Returns the lab's token.
    pub fn token(&self) -> String {
        self.read_lab_file("token")
    }

    fn read_lab_file(&self, file: &str) -> String {
        std::fs::read_to_string(self.lab_dir().join(file)).unwrap().trim().to_owned()
    }

    /// Returns the process ID of the lab's daemon. The second line of the file `daemon` is a copy
    /// of `/proc/PID/stat`.
    pub fn daemon(&self) -> i32 {
        let text = self.read_lab_file("daemon");
        text.lines().nth(1).and_then(|stat| stat.split(' ').next()?.parse().ok()).unwrap()
    }

    /// Kills the lab's daemon, like a crash, and waits until it has ended.
    pub fn kill_daemon(&self) {
        running::kill(self.daemon());
    }

    /// Returns the output of `lab status`.
    #[track_caller]
    pub fn lab_status(&self) -> Value {
        self.ennead(&["lab", "status", "--json"]).succeeds().json()
    }

    /// Returns the ID, name and status of each server in the lab.
    #[track_caller]
    pub fn servers(&self) -> Vec<(u64, String, String)> {
        let word = |value: &Value| value.as_str().unwrap().to_owned();
        let status = self.lab_status();
        let servers = status["servers"].as_array().unwrap().iter();
        let summarize = |server: &Value| {
            (server["id"].as_u64().unwrap(), word(&server["name"]), word(&server["status"]))
        };
        servers.map(summarize).collect()
    }

    /// Writes a file next to the spec.
    pub fn put(&self, name: &str, text: &str) {
        std::fs::write(self.path().join(name), text).unwrap();
    }

    /// Returns the text of a file next to the spec.
    pub fn get(&self, name: &str) -> String {
        std::fs::read_to_string(self.path().join(name)).unwrap()
    }

    /// Returns the spec's text.
    pub fn spec(&self) -> String {
        std::fs::read_to_string(self.path().join("ennead.toml")).unwrap()
    }

    /// Replaces a part of the spec, which must exist.
    #[track_caller]
    pub fn edit_spec(&self, from: &str, to: &str) {
        let path = self.path().join("ennead.toml");
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.contains(from), "no {from:?} in {text}");
        std::fs::write(path, text.replace(from, to)).unwrap();
    }

    /// Returns an `ennead` command with a clean environment.
    pub fn command(&self, arguments: &[&str]) -> Command {
        self.program(binary(), arguments)
    }

    /// Returns another program's command, with the same directory and environment.
    pub fn program(&self, program: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(program);
        command
            .current_dir(self.path())
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap())
            .env("HOME", self.path())
            .env("ENNEAD_LAB", &self.lab)
            .env("ENNEAD_LAB_STATE", self.path().join("labs"))
            .args(arguments)
            .stdin(Stdio::null());

        // For the lab's own commands, this variable would also mean that sudo has started them.
        if self.dir.join(NO_ARTIFACTS).exists() && !arguments.starts_with(&["lab"]) {
            command.env(CALLERS_ARTIFACTS, self.dir.join(NO_ARTIFACTS));
        }

        // Only this drill's simulated users follow DNS, so other tests need not wait for resolvers.
        if !arguments.starts_with(&["drill", "update-under-load"]) {
            command.env("ENNEAD_LAB_NO_RESOLVERS", "1");
        }

        command
    }

    /// Runs `ennead` with a command line, whose words are split and unquoted as in a shell.
    #[track_caller]
    pub fn run(&self, line: &str) -> Answer {
        let words = shlex::split(line).expect("a quote is not closed");
        self.ennead(&words.iter().map(String::as_str).collect::<Vec<_>>())
    }

    /// Runs `ennead` to completion. A test that fails, or runs with `--nocapture`, shows how long
    /// each command took.
    pub fn ennead(&self, arguments: &[&str]) -> Answer {
        let begun = Instant::now();
        let answer = self.command(arguments).output().unwrap().into();
        let shown = arguments.iter().take(3).copied().collect::<Vec<_>>().join(" ");
        eprintln!("{:6.1} s  ennead {shown}", begun.elapsed().as_secs_f32());
        answer
    }

    /// Runs `ennead` to completion, with this standard input.
    pub fn ennead_with_input(&self, arguments: &[&str], input: &str) -> Answer {
        let mut command = self.command(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        child.wait_with_output().unwrap().into()
    }

    /// Starts `ennead` in the background. It is killed when the returned value is dropped.
    pub fn start(&self, arguments: &[&str]) -> Running {
        Running::start(self.command(arguments))
    }

    /// Like [`Place::start`], but uses the lab as if it were the real cloud.
    pub fn start_as_in_the_cloud(&self, arguments: &[&str]) -> Running {
        let mut command = self.command(arguments);
        command.env("HCLOUD_ENDPOINT", self.endpoint()).env("HCLOUD_TOKEN", self.token());
        Running::start(command)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        if let Some(mut remover) = self.remover.take() {
            let is_removed = remover.wait().is_ok_and(|status| status.success());
            assert!(is_removed || std::thread::panicking(), "cannot remove the lab {}", self.lab);
        }
    }
}

/// Returns the path of `ennead`. Cargo builds it only for the tests of its own package, so those of
/// this one need `cargo build` first.
pub fn binary() -> &'static str {
    static PATH: LazyLock<String> = LazyLock::new(|| {
        let built = || in_repository("target/debug/ennead").display().to_string();
        std::env::var("CARGO_BIN_EXE_ennead").unwrap_or_else(|_| built())
    });
    &PATH
}

/// Returns the path of a file in the repository.
pub fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap().join(path)
}

/// Returns a temporary directory outside `/tmp`, which may be in memory.
fn on_disk() -> tempfile::TempDir {
    tempfile::tempdir_in("/var/tmp").unwrap()
}

/// Skips the test if this machine cannot boot servers.
#[track_caller]
pub fn require_a_machine_for_servers() {
    static MISSING: LazyLock<Option<DoctorCheck>> = LazyLock::new(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(doctor::missing(on_disk().path().try_into().unwrap(), true))
    });
    // Then `./test` has built neither the servers' image nor the artifacts.
    let reason = std::env::var("ENNEAD_NO_LAB").unwrap_or_default();
    assert!(reason.is_empty(), "NOT RUN: the lab cannot run here: {reason}");

    if let Some(check) = &*MISSING {
        panic!("NOT RUN: the lab needs {} ({}): {}", check.name, check.seen, check.fix);
    }
}

/// Returns a command that runs as the account that has started the tests, even if they run as root.
/// Compilers and package managers run this way.
pub fn as_user(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(in_repository("scripts/as-user"));
    command.arg(program);
    command
}

/// Creates a directory to which [`as_user`] can write.
pub fn make_users_directory(path: &Path) {
    std::fs::create_dir_all(path).unwrap();
    if std::env::var_os("ENNEAD_USERS_HOME").is_some() {
        let user = std::env::var("SUDO_UID").unwrap().parse().unwrap();
        std::os::unix::fs::chown(path, Some(user), None).unwrap();
    }
}

/// Returns the path of a statically linked busybox, for images `FROM scratch`. It is the servers':
/// on this machine, its package would replace the one that Debian boots with.
pub fn static_busybox() -> String {
    require_a_machine_for_servers();
    let image = command_output(binary(), &["lab", "image"]);
    format!("{}/usr/bin/busybox", image.trim())
}

/// Returns a preset's text.
pub fn preset(name: &str) -> &'static str {
    ennead_spec::preset(name).unwrap().text
}

/// Returns the preset `seed` on servers of 8 GB, like the nodes that scenarios add to it.
pub fn larger_seed() -> String {
    preset("seed").replace("cpx22", "cx33")
}

/// Returns the output of a program on this machine.
pub fn command_output(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).output().unwrap();
    String::from_utf8_lossy(&output.stdout).into_owned()
}
