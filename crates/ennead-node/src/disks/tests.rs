//! Interrupts moves after each step, with real mounts and copies. Only systemd and the database are
//! simulated.
//!
//! Each case has mounts of its own, in which the directories of a node are empty and in memory.
#![expect(clippy::disallowed_methods, reason = "the test simulates a service that writes files")]

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::sync::Mutex;
use std::time::UNIX_EPOCH;

use async_trait::async_trait;
use ennead_components::disks::BACKINGS_PATH;
use ennead_host::fake::output;
use ennead_host::{FileFacts, FileWrite, LocalHost, Output};
use tokio::sync::Notify;

use super::*;

/// A node with a volume. The only process that it sees is a backup, which reads the database.
const NODE: &str = "command -v rsync
for folder in /var/lib /mnt /run /etc/systemd/system; do mount -t tmpfs none $folder; done
mkdir -p /var/lib/ennead /var/lib/postgresql /mnt/ennead-postgres /run/proc
mount -t tmpfs none /mnt/ennead-postgres
mount --bind /proc /run/proc; mount -t tmpfs none /proc; ln -s /run/proc/self /proc/self
mkdir -p /proc/7/fd; ln -s /var/lib/postgresql/table /proc/7/fd/3
echo 0::/system.slice/system-backup.slice/backup@1.service > /proc/7/cgroup";
const PLAIN: &str = "/mnt/ennead-postgres/plain/var-lib-postgresql";
const ENCRYPTED: &str = "/mnt/ennead-postgres/encrypted/var-lib-postgresql";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    /// The command is killed after a step.
    Kill,
    /// After a step, the command is killed, the database stops and the mounts are lost.
    PowerLoss,
    /// A step fails.
    Error,
}

/// A database that writes at every step of a move, unless it is stopped.
#[derive(Default)]
struct Database {
    is_running: bool,
    /// The content of each file that it has written.
    written: BTreeMap<String, String>,
}

impl Database {
    fn write(&mut self) {
        if !self.is_running {
            return;
        }

        let number = format!("{:04}", self.written.len());
        for name in [format!("wal-{number}"), "table".to_owned()] {
            fs::write(format!("{DATABASE}/{name}"), &number).unwrap();
            self.written.insert(name, number.clone());
        }

        // The table changes like a file that is written twice in one tick of the clock: size and
        // time stay.
        let table = fs::File::open(format!("{DATABASE}/table")).unwrap();
        table.set_modified(UNIX_EPOCH + Duration::from_secs(1 << 32)).unwrap();
    }

    fn start(&mut self) {
        assert_eq!(contents(DATABASE), self.written, "the database starts without its data");
        self.is_running = true;
        self.write();
    }
}

/// This machine, with a simulated systemd and at most one fault. A step is a command or a change of
/// the record.
struct Node {
    real: LocalHost,
    database: Mutex<Database>,
    /// The fault, and how many steps come before it.
    fault: Mutex<Option<(Fault, usize)>>,
    killed: Notify,
}

impl Node {
    async fn step<T>(
        &self,
        work: impl Future<Output = Result<T, HostError>>,
    ) -> Result<T, HostError> {
        let fault = {
            let mut planned = self.fault.lock().unwrap();
            let due = planned.take_if(|(_, steps)| *steps == 0);
            planned.iter_mut().for_each(|(_, steps)| *steps -= 1);
            due.map(|(fault, _)| fault)
        };

        if fault == Some(Fault::Error) {
            return Err(HostError::Unreachable { host: "node".into(), why: "a fault".into() });
        }

        let result = work.await;
        self.database.lock().unwrap().write();
        if fault.is_some() {
            self.killed.notify_one();
            std::future::pending::<()>().await;
        }
        result
    }

    fn systemctl(&self, args: &[String]) -> Output {
        let mut database = self.database.lock().unwrap();
        let is_database = args.iter().any(|unit| unit == "patroni.service");
        match args[0].as_str() {
            "list-units" if database.is_running => {
                return output(0, "patroni.service loaded\n", "");
            }
            "stop" if is_database => {
                assert!(args.iter().any(|unit| unit == "backup@1.service"), "{args:?}");
                database.is_running = false;
            }
            "start" if is_database => database.start(),
            _ => {}
        }
        output(0, "", "")
    }

    fn disks(&self, encrypted: bool) -> Disks<'_> {
        let settings = Settings {
            encrypted,
            has_database: true,
            volume_gb: Some(10),
            volume_id: None,
            helpers: Vec::new(),
        };
        Disks { host: self, settings }
    }

    /// Loses all mounts, and mounts the database's directory as a boot does.
    async fn reboot(&self, disks: &Disks<'_>) {
        self.database.lock().unwrap().is_running = false;
        while unmount_database().is_ok() {}
        // Encryption is off, because these directories are encrypted in name only.
        Disks { settings: Settings { encrypted: false, ..disks.settings.clone() }, ..*disks }
            .open(None)
            .await
            .unwrap();
        self.database.lock().unwrap().start();
    }
}

#[async_trait]
impl Host for Node {
    fn name(&self) -> &'static str {
        "node"
    }

    async fn run(&self, command: &Command) -> Result<Output, HostError> {
        if command.program == "systemctl" {
            return self.step(async { Ok(self.systemctl(&command.args)) }).await;
        }
        self.step(self.real.run(command)).await
    }

    async fn write(&self, file: &FileWrite) -> Result<(), HostError> {
        self.step(self.real.write(file)).await
    }

    async fn read(&self, _: &Utf8Path) -> Result<Option<Vec<u8>>, HostError> {
        unreachable!()
    }

    async fn make_directory(
        &self,
        _: &Utf8Path,
        _: &str,
        _: &str,
        _: u32,
    ) -> Result<(), HostError> {
        unreachable!()
    }

    async fn facts(&self, _: &Utf8Path) -> Result<Option<FileFacts>, HostError> {
        unreachable!()
    }

    async fn remove(&self, _: &Utf8Path) -> Result<bool, HostError> {
        unreachable!()
    }
}

/// Detaches, because the mount can be busy: a child of another test's thread has our open files
/// until it executes.
fn unmount_database() -> rustix::io::Result<()> {
    rustix::mount::unmount(DATABASE, rustix::mount::UnmountFlags::DETACH)
}

fn contents(dir: &str) -> BTreeMap<String, String> {
    let read = |name: String| (name.clone(), fs::read_to_string(format!("{dir}/{name}")).unwrap());
    files::list(dir.into()).unwrap().into_iter().map(read).collect()
}

/// Runs a test on a new node whose database runs.
fn on_node(test: impl AsyncFnOnce(&Node) + Send) {
    let isolated = mount::in_private_mounts(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let real = LocalHost::new("node");
        runtime.block_on(real.run_ok(&Command::new("sh").args(["-ec", NODE])))?;

        let node = Node {
            real,
            database: Mutex::default(),
            fault: Mutex::default(),
            killed: Notify::new(),
        };
        node.database.lock().unwrap().start();

        runtime.block_on(test(&node));
        Ok(())
    });
    assert!(isolated.is_ok(), "NOT RUN: this needs root and the package rsync: {isolated:?}");
}

/// Moves the database to the volume, or from there into the encrypted directory, with a fault at
/// each step in turn.
fn interrupt_each_step(fault: Fault, encrypted: bool) {
    let (dir, target) = (Utf8Path::new(DATABASE), if encrypted { ENCRYPTED } else { PLAIN });
    let (mut steps, mut was_interrupted) = (0, true);
    while was_interrupted {
        println!("{fault:?} at step {steps}");
        on_node(async |node| {
            if encrypted {
                node.disks(false).relocate(dir).await.unwrap();
            }

            let disks = node.disks(encrypted);
            *node.fault.lock().unwrap() = Some((fault, steps));
            tokio::select! {
                _ = disks.relocate(dir) => {}
                () = node.killed.notified() => {}
            }
            was_interrupted = node.fault.lock().unwrap().take().is_none();

            // A copy may also end in the middle of a file. This fails if no copy is under way.
            let _ = fs::write(format!("{target}.new/wal-0000"), "0");
            if fault == Fault::PowerLoss {
                node.reboot(&disks).await;
            }

            disks.relocate(dir).await.unwrap();
            node.database.lock().unwrap().start();

            assert_eq!(disks.pending_target(dir).unwrap(), None);
            assert_eq!(contents(target), node.database.lock().unwrap().written);
            assert_eq!(Utf8Path::new(PLAIN).exists(), !encrypted, "the old data is left");
            unmount_database().unwrap();
            assert_eq!(contents(DATABASE), BTreeMap::new(), "the old data is left");
            assert_eq!(dir.metadata().unwrap().mode() & 0o777, 0);
        });
        steps += 1;
    }

    assert!(steps > 10, "a move has more than {steps} steps");
}

#[test]
fn a_move_that_is_killed_after_any_step_loses_no_file() {
    interrupt_each_step(Fault::Kill, false);
    interrupt_each_step(Fault::Kill, true);
}

#[test]
fn a_power_loss_after_any_step_loses_no_file() {
    interrupt_each_step(Fault::PowerLoss, false);
    interrupt_each_step(Fault::PowerLoss, true);
}

#[test]
fn a_failure_of_any_step_loses_no_file() {
    interrupt_each_step(Fault::Error, false);
    interrupt_each_step(Fault::Error, true);
}

#[test]
fn a_database_is_not_replaced_by_an_older_one_on_the_volume() {
    on_node(async |node| {
        fs::create_dir_all(PLAIN).unwrap();
        fs::create_dir_all(format!("{DATABASE}/17/ennead")).unwrap();
        fs::write(format!("{DATABASE}/17/ennead/PG_VERSION"), "17").unwrap();

        for encrypted in [false, true] {
            let refusal = node.disks(encrypted).relocate(DATABASE.into()).await.unwrap_err();
            assert!(refusal.error.contains("has an older one"), "{refusal:?}");
        }

        assert!(Utf8Path::new(DATABASE).join("table").exists());
    });
}

#[test]
fn a_node_does_not_start_with_an_empty_directory_if_its_data_is_gone() {
    on_node(async |node| {
        fs::write(BACKINGS_PATH, format!(r#"{{"{DATABASE}": {{"home": "{PLAIN}"}}}}"#)).unwrap();
        let refusal = node.disks(false).open(None).await.unwrap_err();
        assert!(refusal.error.contains("is gone"), "{refusal:?}");
    });
}
