//! Every outcome of a trial of new rules, on a simulated machine.

use std::sync::{Arc, Mutex};

use ennead_host::FakeHost;
use ennead_host::fake::{Ran, output};

use super::*;

const OLD: &str = "old rules";
const NEW: &str = "new rules";

/// The state of the kernel and systemd.
#[derive(Debug, Default)]
struct Machine {
    table: Option<String>,
    timer_runs: bool,
    /// Whether `nft` fails to load rules.
    refuses: bool,
    /// Whether the timer fires just before it is stopped.
    fires_before_stop: bool,
    /// The files as they were when the verb began: the fake host's commands cannot read its files.
    wanted: String,
    confirmed: String,
}

struct Node {
    host: FakeHost,
    machine: Arc<Mutex<Machine>>,
}

impl Node {
    /// Creates a node with wanted rules. If `confirmed` has rules, these are confirmed and active.
    async fn new(confirmed: Option<&str>) -> Self {
        let machine = Arc::new(Mutex::new(Machine::default()));
        let host = FakeHost::new("n1").file(WANTED_PATH, confirmed.unwrap_or(NEW));
        let shared = Arc::clone(&machine);
        let host = host.respond(move |ran| Some(respond(&mut shared.lock().unwrap(), ran)));
        let node = Self { host, machine };

        assert!(node.apply("prepare").await.unwrap());
        if confirmed.is_some() {
            assert!(node.apply("try").await.unwrap());
            assert!(node.apply("confirm").await.unwrap());
            node.host.put(WANTED_PATH, NEW);
            node.host.forget();
        }
        node
    }

    async fn apply(&self, verb: &str) -> Result<bool, ComponentError> {
        self.copy_files();
        apply(&self.host, verb, &serde_json::json!({})).await
    }

    fn copy_files(&self) {
        let text = |path: &str| self.host.text(path).unwrap_or_default();
        let (wanted, confirmed) = (text(WANTED_PATH), text(CONFIRMED_PATH));
        self.machine(|it| (it.wanted, it.confirmed) = (wanted, confirmed));
    }

    fn machine<T>(&self, act: impl FnOnce(&mut Machine) -> T) -> T {
        act(&mut self.machine.lock().unwrap())
    }

    /// Simulates the end of the trial.
    fn end_trial(&self) {
        self.copy_files();
        self.machine(|it| {
            if std::mem::take(&mut it.timer_runs) {
                it.table = table(&it.confirmed);
            }
        });
    }

    fn in_force(&self) -> Option<String> {
        self.machine(|it| it.table.clone())
    }
}

fn table(rules: &str) -> Option<String> {
    (rules != NO_RULES).then(|| rules.to_owned())
}

fn respond(machine: &mut Machine, ran: &Ran) -> ennead_host::Output {
    let done = output(0, "", "");
    match ran.line.as_str() {
        line if line.starts_with("nft --check") => match machine.wanted.as_str() {
            "nonsense" => output(1, "", "syntax error"),
            _ => done,
        },
        line if line.starts_with("nft --stateless list") => match &machine.table {
            Some(rules) => output(0, rules, ""),
            None => output(1, "", "No such file or directory"),
        },
        line if line.starts_with("nft --file") && machine.refuses => output(1, "", "no memory"),
        line if line == format!("nft --file {WANTED_PATH}") => {
            assert!(
                machine.timer_runs,
                "rules were loaded before the timer for the rollback had started"
            );
            machine.table = table(&machine.wanted);
            done
        }
        line if line == format!("nft --file {CONFIRMED_PATH}") => {
            // What `confirm` has just written.
            machine.table = table(&machine.wanted);
            done
        }
        "systemctl daemon-reload" => done,
        line if line == format!("systemctl restart -- {TIMER_NAME}") => {
            machine.timer_runs = true;
            done
        }
        line if line == format!("systemctl stop -- {TIMER_NAME}") => {
            if std::mem::take(&mut machine.fires_before_stop) {
                machine.table = table(&machine.confirmed);
            }
            machine.timer_runs = false;
            done
        }
        line => panic!("{line}"),
    }
}

#[tokio::test]
async fn confirmed_rules_stay_and_a_second_run_changes_nothing() {
    let node = Node::new(Some(OLD)).await;
    assert!(node.apply("try").await.unwrap());
    assert_eq!(node.in_force().as_deref(), Some(NEW));
    assert!(node.machine(|it| it.timer_runs));

    assert!(node.apply("confirm").await.unwrap());
    node.end_trial();
    assert_eq!(node.in_force().as_deref(), Some(NEW));
    assert_eq!(node.host.text(CONFIRMED_PATH).as_deref(), Some(NEW));

    node.host.forget();
    assert!(!node.apply("prepare").await.unwrap());
    assert!(!node.apply("try").await.unwrap());
    assert!(!node.apply("confirm").await.unwrap());
    let changing = |line: &String| !line.starts_with("nft --stateless list");
    assert_eq!(node.host.lines().into_iter().filter(changing).count(), 0);
}

#[tokio::test]
async fn rules_are_rolled_back_when_nobody_connects() {
    let node = Node::new(Some(OLD)).await;
    node.apply("try").await.unwrap();
    node.end_trial();
    assert_eq!(node.in_force().as_deref(), Some(OLD));

    let late = node.apply("confirm").await.unwrap_err().to_string();
    assert!(late.contains("were rolled back"), "{late}");
    assert_eq!(node.host.text(CONFIRMED_PATH).as_deref(), Some(OLD));

    assert!(node.apply("try").await.unwrap());
    assert!(node.apply("confirm").await.unwrap());
    assert_eq!(node.in_force().as_deref(), Some(NEW));
}

#[tokio::test]
async fn rolling_back_the_first_rules_leaves_no_table() {
    let node = Node::new(None).await;
    node.apply("try").await.unwrap();
    assert_eq!(node.in_force().as_deref(), Some(NEW));
    node.end_trial();
    assert_eq!(node.in_force(), None);
    assert!(node.apply("confirm").await.is_err());
}

#[tokio::test]
async fn invalid_rules_change_nothing() {
    let node = Node::new(Some(OLD)).await;
    node.host.put(WANTED_PATH, "nonsense");
    assert!(node.apply("try").await.unwrap_err().to_string().contains("syntax error"));
    assert_eq!(node.in_force().as_deref(), Some(OLD));
    assert!(!node.machine(|it| it.timer_runs));
}

#[tokio::test]
async fn rules_that_the_kernel_rejects_leave_the_old_ones() {
    let node = Node::new(Some(OLD)).await;
    node.machine(|it| it.refuses = true);
    assert!(node.apply("try").await.is_err());

    node.machine(|it| it.refuses = false);
    assert!(node.apply("confirm").await.is_err());
    node.end_trial();
    assert_eq!(node.in_force().as_deref(), Some(OLD));
}

#[tokio::test]
async fn a_repeated_trial_gets_its_full_time_and_a_rollback() {
    let node = Node::new(Some(OLD)).await;
    node.apply("try").await.unwrap();

    node.host.put(WANTED_PATH, "newer rules");
    assert!(node.apply("try").await.unwrap());
    assert_eq!(node.in_force().as_deref(), Some("newer rules"));

    node.end_trial();
    assert_eq!(node.in_force().as_deref(), Some(OLD));
}

#[tokio::test]
async fn a_timer_that_fires_during_confirmation_does_not_undo_it() {
    let node = Node::new(Some(OLD)).await;
    node.apply("try").await.unwrap();
    node.machine(|it| it.fires_before_stop = true);
    assert!(node.apply("confirm").await.unwrap());
    assert_eq!(node.in_force().as_deref(), Some(NEW));
    assert!(!node.machine(|it| it.timer_runs));
}

#[tokio::test]
async fn a_changed_table_is_loaded_again() {
    let node = Node::new(Some(OLD)).await;
    node.host.put(WANTED_PATH, OLD);
    node.machine(|it| it.table = Some("rules by hand".to_owned()));

    assert!(node.apply("try").await.unwrap());
    assert!(!node.machine(|it| it.timer_runs), "these rules are confirmed");
    assert!(!node.apply("confirm").await.unwrap());
    assert_eq!(node.in_force().as_deref(), Some(OLD));
}

#[tokio::test]
async fn the_next_run_completes_an_interrupted_confirmation() {
    for broken in [LISTING_PATH, CONFIRMED_PATH] {
        let node = Node::new(Some(OLD)).await;
        node.apply("try").await.unwrap();

        node.host.break_path(broken, std::io::ErrorKind::Interrupted);
        assert!(node.apply("confirm").await.is_err(), "{broken}");

        node.host.mend_path(broken);
        node.end_trial();
        assert_eq!(node.in_force().as_deref(), Some(OLD), "{broken}");

        assert!(node.apply("try").await.unwrap(), "{broken}");
        assert!(node.apply("confirm").await.unwrap(), "{broken}");
        assert_eq!(node.in_force().as_deref(), Some(NEW), "{broken}");
    }
}
