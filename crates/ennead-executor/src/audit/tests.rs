//! Several operators, and nodes that are sometimes offline. The logs are real files; the nodes'
//! copies are in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use async_trait::async_trait;
use camino::Utf8PathBuf;
use ennead_audit::wire::{AppendAnswer, ReadAnswer};
use ennead_audit::{Event, continued, runs};

use super::*;

/// Copies in memory. Silent nodes do not answer.
#[derive(Default)]
struct MemoryCopies {
    chains: Mutex<BTreeMap<NodeName, Vec<Record>>>,
    silent: Mutex<BTreeSet<NodeName>>,
}

impl MemoryCopies {
    fn chain(&self, node: &NodeName) -> Result<Vec<Record>, String> {
        if self.silent.lock().unwrap().contains(node) {
            return Err("silent".to_owned());
        }
        Ok(self.chains.lock().unwrap().get(node).cloned().unwrap_or_default())
    }

    fn silence(&self, nodes: &[&str]) {
        *self.silent.lock().unwrap() = nodes.iter().map(|node| node.parse().unwrap()).collect();
    }

    fn of(&self, node: &str) -> Vec<Record> {
        self.chains.lock().unwrap().get(node).cloned().unwrap_or_default()
    }
}

#[async_trait]
impl Copies for MemoryCopies {
    async fn read(&self, node: &NodeName, from: u64) -> Result<ReadAnswer, String> {
        let chain = self.chain(node)?;
        let lines = chain.iter().filter(|record| record.sequence >= from).map(Record::line);
        let lines = lines.collect();
        Ok(ReadAnswer {
            format_version: 1,
            head: head_of(&chain),
            lines,
            problem: None,
            is_torn: false,
        })
    }

    async fn append(&self, node: &NodeName, lines: Vec<String>) -> Result<AppendAnswer, String> {
        let chain = self.chain(node)?;
        let offered: Vec<Record> =
            lines.iter().map(|line| serde_json::from_str(line).unwrap()).collect();
        let from = usize::try_from(offered[0].sequence).unwrap() - 1;
        let whole = [&chain[..from.min(chain.len())], &offered].concat();

        let fits = continued(&whole, &chain) == whole;
        let (chain, refused) = if fits { (whole, None) } else { (chain, Some("a gap".to_owned())) };

        let head = head_of(&chain);
        self.chains.lock().unwrap().insert(node.clone(), chain);
        Ok(AppendAnswer { format_version: 1, head, refused })
    }
}

struct Bench {
    _dir: tempfile::TempDir,
    root: Utf8PathBuf,
    nodes: Vec<NodeName>,
    copies: MemoryCopies,
}

impl Bench {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let root = Utf8PathBuf::from_path_buf(dir.path().to_owned()).unwrap();
        let nodes = ["a", "b", "c"].map(|name| name.parse().unwrap()).to_vec();
        Self { _dir: dir, root, nodes, copies: MemoryCopies::default() }
    }

    fn operator(&self, name: &str) -> Recorder {
        Recorder {
            log: AuditLog::new(self.root.join(name).join("demo.jsonl")),
            platform: "demo".to_owned(),
            who: Who { name: name.to_owned(), key: None },
            keepers: self.nodes[..2].to_vec(),
        }
    }

    async fn begin(&self, operator: &Recorder, command: &str) -> Recorded {
        let at = "2026-11-23T12:00:00Z".parse().unwrap();
        let begun = operator.record(&self.copies, &self.nodes, at, |copies_seen| Event::Began {
            command: command.to_owned(),
            spec_sha256: Digest("0".repeat(64)),
            secrets_revision: None,
            plan_sha256: None,
            copies_seen,
        });
        begun.await.unwrap()
    }
}

fn commands(records: &[Record]) -> Vec<String> {
    let mut commands: Vec<_> = runs(records).into_iter().map(|run| run.command).collect();
    commands.sort();
    commands
}

#[tokio::test]
async fn two_keepers_get_every_record_and_silent_ones_get_it_later() {
    let bench = Bench::new();
    let anna = bench.operator("anna");

    bench.copies.silence(&["b"]);
    assert_eq!(bench.begin(&anna, "one").await.copied.len(), 1);

    bench.copies.silence(&["a", "b", "c"]);
    assert!(bench.begin(&anna, "two").await.copied.is_empty());

    bench.copies.silence(&[]);
    assert_eq!(bench.begin(&anna, "three").await.copied.len(), 2);
    for node in ["a", "b"] {
        assert_eq!(commands(&bench.copies.of(node)), ["one", "three", "two"], "{node}");
    }
    assert!(bench.copies.of("c").is_empty());
}

#[tokio::test]
async fn another_operator_continues_where_the_first_stopped() {
    let bench = Bench::new();
    let (anna, bert) = (bench.operator("anna"), bench.operator("bert"));
    bench.begin(&anna, "one").await;

    let begun = bench.begin(&bert, "two").await;
    assert!(begun.notes.is_empty(), "{begun:?}");
    bench.begin(&anna, "three").await;

    let (records, problems) = anna.log.examine().unwrap();
    assert!(problems.is_empty());
    assert_eq!(commands(&records), ["one", "three", "two"]);
    assert_eq!(bench.copies.of("b"), records);
}

#[tokio::test]
async fn a_record_that_is_written_after_the_copies_were_read_is_kept() {
    let bench = Bench::new();
    let (anna, bert) = (bench.operator("anna"), bench.operator("bert"));
    let seen = anna.fetch(&bench.copies, &bench.nodes).await.unwrap();
    bench.begin(&bert, "one").await;

    let at = "2026-11-23T12:00:01Z".parse().unwrap();
    let event = |_| Event::Accessed { command: "ssh".to_owned() };
    anna.record_after(seen, &bench.copies, &bench.nodes, at, event).await.unwrap();

    let records = anna.log.examine().unwrap().0;
    assert_eq!(records.len(), 2);
    assert_eq!(bench.copies.of("a"), records);
}

#[tokio::test]
async fn records_of_operators_who_reached_different_nodes_are_merged() {
    let bench = Bench::new();
    let (anna, bert) = (bench.operator("anna"), bench.operator("bert"));
    bench.begin(&anna, "one").await;
    bench.begin(&bert, "two").await;

    // Each operator reaches a different keeper.
    bench.copies.silence(&["b", "c"]);
    bench.begin(&anna, "three").await;
    bench.begin(&anna, "four").await;
    bench.copies.silence(&["a", "c"]);
    bench.begin(&bert, "five").await;

    bench.copies.silence(&[]);
    let begun = bench.begin(&bert, "six").await;
    assert!(begun.notes[0].contains("differ after record 2"), "{begun:?}");
    assert_eq!(begun.copied.len(), 2);

    bench.begin(&anna, "seven").await;
    let all = ["five", "four", "one", "seven", "six", "three", "two"];
    for operator in [&anna, &bert] {
        let (records, problems) = operator.log.examine().unwrap();
        assert!(problems.is_empty());
        let count = if operator.who.name == "anna" { all.len() } else { all.len() - 1 };
        assert_eq!(commands(&records).len(), count);
    }
    assert_eq!(commands(&bench.copies.of("a")), all);
    assert_eq!(bench.copies.of("a"), bench.copies.of("b"));
}

#[tokio::test]
async fn a_truncated_log_is_not_continued() {
    let bench = Bench::new();
    let anna = bench.operator("anna");
    for command in ["one", "two", "three"] {
        bench.begin(&anna, command).await;
    }

    let text = ennead_host::files::read_text(anna.log.path()).unwrap().unwrap();
    let cut: String = text.lines().take(2).flat_map(|line| [line, "\n"]).collect();
    ennead_host::files::write(anna.log.path(), cut).unwrap();

    let at = "2026-11-23T12:00:00Z".parse().unwrap();
    let event =
        |_| Event::WentOn { run: Digest(String::new()), plan_sha256: Digest(String::new()) };
    let error = anna.record(&bench.copies, &bench.nodes, at, event).await.unwrap_err();
    assert!(error.to_string().ends_with("record 3 was written: its end was cut off"), "{error}");

    // After the file and its head were moved away, the log is restored from the nodes.
    ennead_host::files::remove(anna.log.path()).unwrap();
    ennead_host::files::remove(&Utf8PathBuf::from(format!("{}.head", anna.log.path()))).unwrap();
    bench.begin(&anna, "four").await;
    assert_eq!(commands(&anna.log.examine().unwrap().0), ["four", "one", "three", "two"]);
}

#[tokio::test]
async fn a_log_that_cannot_be_written_is_an_error() {
    let bench = Bench::new();
    // A file where a directory is expected.
    ennead_host::files::write(&bench.root.join("anna"), "").unwrap();
    let anna = bench.operator("anna");

    let at = "2026-11-23T12:00:00Z".parse().unwrap();
    let event =
        |_| Event::WentOn { run: Digest(String::new()), plan_sha256: Digest(String::new()) };
    assert!(anna.record(&bench.copies, &[], at, event).await.is_err());
}
