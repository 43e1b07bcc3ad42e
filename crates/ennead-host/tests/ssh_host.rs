//! Tests [`SshHost`] with a real sshd on loopback, and keys generated for the test.
#![expect(clippy::unwrap_used, reason = "helpers of tests")]
#![expect(clippy::disallowed_methods, reason = "the test starts its own sshd")]

mod sshd;

use std::process::Command as Process;
use std::time::Duration;

use camino::Utf8PathBuf;
use ennead_host::clock::wait_until;
use ennead_host::{Command, FileWrite, Host as _, HostError, SshHost, SshTarget, files};
use secrecy::SecretString;
use sshd::{PATIENCE, Sshd, keygen};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};

impl Sshd {
    fn start() -> Self {
        let mut sshd = Self::prepare();
        sshd.serve();
        sshd
    }

    fn target(&self) -> SshTarget {
        let user = nix::unistd::User::from_uid(nix::unistd::geteuid()).unwrap().unwrap().name;
        SshTarget {
            name: "node-1".to_owned(),
            address: "127.0.0.1".to_owned(),
            port: self.port,
            user,
            host_public_key: self.text("host.pub").trim().to_owned(),
        }
    }

    async fn connect(&self) -> Result<SshHost, HostError> {
        self.connect_as(&self.target(), "id").await
    }

    async fn connect_as(&self, target: &SshTarget, key: &str) -> Result<SshHost, HostError> {
        SshHost::connect(&self.control(), target, &self.key(key)).await
    }
}

fn shell(script: &str) -> Command {
    Command::new("sh").args(["-c", script])
}

#[tokio::test]
async fn commands_share_a_connection_that_the_next_program_reuses() {
    let sshd = Sshd::start();
    let host = sshd.connect().await.unwrap();

    let command = shell("cat; echo oops >&2; exit 3").stdin("it's $HOME\n");
    let output = host.run(&command).await.unwrap();
    assert_eq!((output.status, output.stdout_text()), (3, "it's $HOME\n".to_owned()));
    assert_eq!(output.stderr_tail(), "oops");

    let missing = host.run(&Command::new("/no/such/program")).await.unwrap();
    assert_eq!(missing.status, 127);
    assert!(missing.stderr_tail().contains("/no/such/program"), "{}", missing.stderr_tail());
    assert_eq!(host.run(&shell("kill -KILL $$")).await.unwrap().status, 137);

    drop(host);
    let before = files::list(&sshd.control()).unwrap();
    let again = sshd.connect().await.unwrap();
    assert!(again.run(&Command::new("true")).await.unwrap().success());
    assert_eq!((before.len(), files::list(&sshd.control()).unwrap()), (1, before));
}

#[tokio::test]
async fn the_remote_program_is_killed_after_the_deadline() {
    let sshd = Sshd::start();
    let host = sshd.connect().await.unwrap();
    let script = format!("echo $$ > {0}/new; mv {0}/new {0}/pid; exec sleep 600", sshd.path);
    let pid = sshd.path.join("pid");

    // On a busy machine, the timeout may pass before the program has started. Then try a longer
    // one.
    let mut seconds = 1;
    while !files::exists(&pid).unwrap() {
        assert!(seconds <= 64, "the program did not start within {} s", seconds / 2);
        let command = shell(&script).deadline(Duration::from_secs(seconds));
        let error = host.run(&command).await.unwrap_err();
        assert!(matches!(error, HostError::Deadline { .. }), "{error}");
        seconds *= 2;
    }

    let pid = files::read_text(&pid).unwrap().unwrap();
    let process = Utf8PathBuf::from(format!("/proc/{}", pid.trim()));
    wait_until(PATIENCE, Duration::from_millis(50), || async {
        if files::exists(&process).unwrap() {
            Err("it is still running".to_owned())
        } else {
            Ok(())
        }
    })
    .await
    .unwrap();
}

#[tokio::test]
async fn files_are_written_and_read_back_unchanged() {
    let sshd = Sshd::start();
    let host = sshd.connect().await.unwrap();
    let directory = sshd.path.join("a/b c");
    let me = sshd.target().user;
    let group = host.run_ok(&Command::new("id").arg("-gn")).await.unwrap();
    let group = group.stdout_text().trim().to_owned();

    host.make_directory(&directory, &me, &group, 0o750).await.unwrap();
    let file = FileWrite {
        path: directory.join("it's"),
        content: (0..=255).cycle().take(300_000).collect(),
        owner: me.clone(),
        group: group.clone(),
        mode: 0o640,
    };

    host.write(&file).await.unwrap();
    assert_eq!(host.read(&file.path).await.unwrap().unwrap(), file.content);
    let facts = host.facts(&file.path).await.unwrap().unwrap();
    assert_eq!((facts.owner, facts.mode, facts.len), (me, 0o640, 300_000));
    assert!(host.facts(&directory).await.unwrap().unwrap().is_directory);
    assert_eq!(files::list(&directory).unwrap(), ["it's"]);

    assert!(host.remove(&file.path).await.unwrap());
    assert!(!host.remove(&file.path).await.unwrap());
    assert_eq!(host.read(&file.path).await.unwrap(), None);
    assert_eq!(host.facts(&file.path).await.unwrap(), None);

    let stranger = FileWrite { owner: "no-such-user".to_owned(), ..file.clone() };
    let error = host.write(&stranger).await.unwrap_err();
    assert!(matches!(error, HostError::Account { .. }), "{error}");

    let nowhere = FileWrite { path: "/no/such/directory/f".into(), ..file };
    let error = host.write(&nowhere).await.unwrap_err();
    assert_eq!(error.to_string(), "node-1: cannot write /no/such/directory/f");
}

#[tokio::test]
async fn no_link_is_followed_in_a_directory_that_others_can_change() {
    let sshd = Sshd::start();
    let host = sshd.connect().await.unwrap();
    let (me, at) = (sshd.target().user, |name: &str| sshd.path.join(name));
    let group = host.run_ok(&Command::new("id").arg("-gn")).await.unwrap();
    let group = group.stdout_text().trim().to_owned();
    let make = async |name: &str, mode| host.make_directory(&at(name), &me, &group, mode).await;
    let write = async |name: &str| {
        let (owner, group) = (me.clone(), group.clone());
        let file = FileWrite { path: at(name), content: b"x".into(), owner, group, mode: 0o600 };
        host.write(&file).await
    };

    for (name, mode) in [("own", 0o755), ("own/precious", 0o700), ("service", 0o777)] {
        make(name, mode).await.unwrap();
    }
    for link in ["own/link", "service/cache"] {
        std::os::unix::fs::symlink(at("own/precious"), at(link)).unwrap();
    }
    std::os::unix::fs::symlink(at("own/precious/key"), at("service/state")).unwrap();
    write("own/link/key").await.unwrap();

    let refusal = ennead_host::with_causes(&make("service/cache", 0o777).await.unwrap_err());
    assert!(refusal.contains("cache is a link"), "{refusal}");
    assert!(make("service/cache/a/b", 0o755).await.is_err());
    assert!(write("service/cache/new").await.is_err());
    assert!(host.read(&at("service/cache/key")).await.is_err());
    assert!(host.read(&at("service/state")).await.is_err());
    assert!(host.remove(&at("service/cache/key")).await.is_err());
    assert_eq!(files::list(&at("own/precious")).unwrap(), ["key"]);
    assert_eq!(files::facts(&at("own/precious")).unwrap().unwrap().mode, 0o700);

    write("service/state").await.unwrap();
    assert_eq!(host.read(&at("service/state")).await.unwrap().unwrap(), b"x");
    assert_eq!(host.read(&at("service/none/key")).await.unwrap(), None);
    assert!(host.remove(&at("service/cache")).await.unwrap());
}

#[tokio::test]
async fn a_conversation_goes_both_ways_until_its_input_ends() {
    let sshd = Sshd::start();
    let host = sshd.connect().await.unwrap();
    let script = "while read line; do echo got $line; done; exit 4";
    let mut child = host.spawn(&shell(script)).await.unwrap();
    let mut input = child.stdin.take().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();

    for word in ["one", "two"] {
        input.write_all(format!("{word}\n").as_bytes()).await.unwrap();
        assert_eq!(lines.next_line().await.unwrap().unwrap(), format!("got {word}"));
    }

    drop(input);
    let mut rest = String::new();
    lines.into_inner().read_to_string(&mut rest).await.unwrap();
    assert_eq!((child.wait().await, rest), (4, String::new()));
}

#[tokio::test]
async fn a_machine_is_reached_while_both_keys_are_being_replaced() {
    let sshd = Sshd::start();
    keygen(&sshd.path.join("new"));
    let new = sshd.text("new.pub");
    let (old, target) = (sshd.target().host_public_key, sshd.target());
    let target = SshTarget { host_public_key: format!("{new}{old}"), ..target };
    let former = sshd.text("id");
    let key = sshd.key("new").with_former(&SecretString::from(former));

    let host = SshHost::connect(&sshd.control(), &target, &key).await.unwrap();
    assert!(host.run(&Command::new("true")).await.unwrap().success());
}

#[tokio::test]
async fn another_host_key_is_distinguished_from_no_answer() {
    let mut sshd = Sshd::start();
    keygen(&sshd.path.join("other"));
    let other = sshd.text("other.pub");
    let target = SshTarget { host_public_key: other.trim().to_owned(), ..sshd.target() };

    let error = sshd.connect_as(&target, "id").await.unwrap_err();
    assert!(matches!(error, HostError::HostKey { .. }), "{error}");

    let error = sshd.connect_as(&sshd.target(), "other").await.unwrap_err().to_string();
    assert!(error.contains("Permission denied"), "{error}");

    sshd.kill();
    let error = sshd.connect().await.unwrap_err();
    assert!(matches!(error, HostError::Unreachable { .. }), "{error}");
    assert!(error.to_string().ends_with("Connection refused"), "{error}");
}

#[tokio::test]
async fn a_full_connection_neither_refuses_a_command_nor_loses_its_sessions() {
    let sshd = Sshd::start();
    let host = sshd.connect().await.unwrap();
    let mut running = Vec::new();
    // Exactly what two connections hold, so that the next program finds a full one.
    for _ in 0..20 {
        running.push(host.spawn(&Command::new("cat")).await.unwrap());
    }

    let next = sshd.connect().await.unwrap();
    assert!(next.run(&Command::new("true")).await.unwrap().success());
    for program in running {
        assert_eq!(program.wait().await, 0);
    }
}

#[tokio::test]
async fn a_broken_connection_is_reported_and_then_replaced() {
    let mut sshd = Sshd::start();
    let host = sshd.connect().await.unwrap();
    let command = shell("echo ready; sleep 600");
    let mut child = host.spawn(&command).await.unwrap();
    let mut ready = [0; 6];
    child.stdout.as_mut().unwrap().read_exact(&mut ready).await.unwrap();

    sshd.kill();
    assert_eq!(child.wait().await, 255);
    let error = host.run(&Command::new("true")).await.unwrap_err();
    assert!(matches!(error, HostError::Unreachable { .. }), "{error}");

    sshd.serve();
    let host = sshd.connect().await.unwrap();
    assert!(host.run(&Command::new("true")).await.unwrap().success());
}

#[tokio::test]
async fn nothing_of_the_private_key_is_on_the_disk_or_in_an_argument() {
    let sshd = Sshd::start();
    let _host = sshd.connect().await.unwrap();

    let processes = Process::new("ps").args(["-eo", "args"]).output().unwrap();
    let processes = String::from_utf8_lossy(&processes.stdout).into_owned();
    let master = processes.lines().find(|line| line.contains(sshd.control().as_str())).unwrap();
    assert!(!master.contains("PRIVATE"), "{master}");
    assert_eq!(files::list(&sshd.control()).unwrap().len(), 1, "only the control socket");
}
