//! The guard's status, in a file that is replaced every second.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use camino::Utf8Path;
use ennead_components::guard::Fault;
use ennead_guard::View;
use ennead_guard::detect::Verdict;
use ennead_guard::may_fence::Refusal;
use ennead_host::{Command, HostError, files};
use ennead_model::NodeName;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::world::World;

/// Path of the file.
pub const STATUS_FILE: &str = "/run/ennead/guard.json";

/// Age in seconds after which the file is stale, because the guard hangs or is dead. Ten times the
/// interval between writes.
const AGE_MAX_S: i64 = 10;

/// How long a fault is reported after its end, in milliseconds.
const RECENT_MS: u64 = 300_000;

/// Version of the file's format.
const FORMAT_VERSION: u32 = 1;

/// A guard's status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Status {
    pub format_version: u32,
    /// When it was written.
    pub at: Timestamp,
    /// The guard's node.
    pub node: NodeName,
    pub leads: bool,
    /// Its term, if it leads.
    pub term: Option<u64>,
    pub phase: String,
    /// The primary, according to the last read.
    pub primary: Option<NodeName>,
    /// How long ago the majority answered, in milliseconds.
    pub heard_majority_ms: Option<u64>,
    /// Its verdicts on the other nodes that run the database.
    pub verdicts: BTreeMap<NodeName, Verdict>,
    /// Why it would not fence the primary if the primary died now, on one line. Empty if it would
    /// fence, or if it does not lead.
    pub held_back: String,
    /// Why the last read of the cluster failed; `None` if it succeeded.
    pub problem: Option<String>,
    /// Its last lines of evidence, the newest last.
    pub evidence: VecDeque<String>,
    /// The nodes whose own network is bad now.
    pub bad_network: BTreeSet<NodeName>,
    /// The lasting faults of the last five minutes, for alerts.
    pub half_dead: Vec<(NodeName, Fault)>,
}

/// When each fault was last seen. A fence may end one before Prometheus has heard of it.
#[derive(Debug, Default)]
pub(super) struct Recent(BTreeMap<(NodeName, Fault), u64>);

impl Recent {
    /// Takes the nodes that have each fault now, and returns all recent faults.
    pub(super) fn update(
        &mut self,
        world: &Arc<dyn World>,
        now_ms: u64,
        networks: BTreeSet<NodeName>,
        disks: BTreeSet<NodeName>,
    ) -> Vec<(NodeName, Fault)> {
        for (nodes, fault) in [(networks, Fault::Network), (disks, Fault::Disk)] {
            for node in nodes {
                if self.0.insert((node.clone(), fault), now_ms).is_none() {
                    tracing::warn!("{node} {fault}");
                    tokio::spawn(collect_metrics(Arc::clone(world)));
                }
            }
        }
        self.0.retain(|_, at_ms| now_ms.saturating_sub(*at_ms) < RECENT_MS);
        self.0.keys().cloned().collect()
    }
}

/// Otherwise, the alert would wait up to two minutes for the timer.
async fn collect_metrics(world: Arc<dyn World>) {
    let start = Command::new("systemctl").args(["start", "--no-block", "ennead-metrics.service"]);
    // A platform without monitoring lacks the unit.
    let _ = world.run(&start).await;
}

/// Returns the nodes whose own network is bad, as this node's guard sees them, if it has one.
pub(crate) fn bad_networks(world: &dyn World) -> BTreeSet<NodeName> {
    let text = world.read(STATUS_FILE.into()).unwrap_or_default();
    match serde_json::from_str::<Status>(&text) {
        Ok(status) if is_recent(status.at, world.now()) => status.bad_network,
        _ => BTreeSet::new(),
    }
}

fn is_recent(written: Timestamp, now: Timestamp) -> bool {
    (now.as_second() - written.as_second()).abs() <= AGE_MAX_S
}

impl Status {
    /// Creates a status with this time.
    pub(crate) fn new(at: Timestamp, node: &NodeName, view: View) -> Self {
        Self {
            format_version: FORMAT_VERSION,
            at,
            node: node.clone(),
            leads: view.term.is_some(),
            term: view.term.map(|it| it.0),
            phase: view.phase.to_owned(),
            primary: view.primary,
            heard_majority_ms: view.heard_majority_ms,
            verdicts: view.verdicts,
            held_back: one_line(&view.held_back),
            problem: None,
            evidence: VecDeque::new(),
            bad_network: BTreeSet::new(),
            half_dead: Vec::new(),
        }
    }

    /// Returns the text of the file.
    pub(crate) fn text(&self) -> String {
        serde_json::to_string(self).unwrap_or_default() + "\n"
    }
}

fn one_line(refusals: &[Refusal]) -> String {
    refusals.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}

/// The only field that guards of all versions write in the same way. After the binary is updated,
/// an old guard may still be running.
#[derive(Deserialize)]
struct Written {
    at: Timestamp,
}

/// Returns the text of a guard's status file, and whether it is valid and recent. Without a file,
/// the text is empty.
pub fn read(path: &Utf8Path, now: Timestamp) -> Result<(String, bool), HostError> {
    let text = files::read_text(path)?.unwrap_or_default();
    let status: Option<Written> = serde_json::from_str(&text).ok();
    Ok((text, status.is_some_and(|written| is_recent(written.at, now))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_valid_for_ten_seconds() {
        let dir = tempfile::tempdir().unwrap();
        let path = camino::Utf8PathBuf::from_path_buf(dir.path().join("guard.json")).unwrap();
        let at = |second| Timestamp::from_second(second).unwrap();
        assert_eq!(read(&path, at(0)).unwrap(), (String::new(), false));

        let node = NodeName::new("n1").unwrap();
        let view = View {
            phase: "watching",
            term: Some(ennead_guard::Term(4)),
            primary: None,
            heard_majority_ms: Some(7),
            verdicts: [(node.clone(), Verdict::Silent { for_ms: 9 })].into(),
            held_back: vec![Refusal::Paused, Refusal::Maintenance],
        };

        files::write(&path, Status::new(at(1_000), &node, view).text()).unwrap();
        let (text, is_new) = read(&path, at(1_010)).unwrap();
        assert!(is_new);
        assert!(text.contains("\"phase\":\"watching\"") && text.contains("\"leads\":true"));
        assert!(text.contains("patronictl resume; maintenance is declared"), "{text}");

        assert!(!read(&path, at(1_011)).unwrap().1);
        assert!(!read(&path, at(980)).unwrap().1);

        files::write(&path, "{}").unwrap();
        assert!(!read(&path, at(1_000)).unwrap().1);

        let old = r#"{"at":"1970-01-01T00:16:40Z","evidence":null}"#;
        files::write(&path, old).unwrap();
        assert!(read(&path, at(1_000)).unwrap().1, "an older guard is alive too");
    }
}
