//! Observes how far the sender has come.

use ennead_host::{Host, clock};
use serde::{Deserialize, Serialize};

use super::{NAME, UNIT};
use crate::component::ComponentError;
use crate::status::{InstanceStatus, Metrics, parse};

/// Where the sender writes its [`Status`].
pub const STATUS_PATH: &str = "/run/ennead-elasticsearch/status.json";
/// From this delay on, `status` warns. The alert has the same number.
const BEHIND_MAX_S: i64 = 120;
/// How long lines that are missing at the destination are reported.
const REPORTED_S: i64 = 3600;

/// Times are in seconds since 1970, and 0 means never.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// When the destination last had all lines, or when the sender started.
    pub current_s: i64,
    /// Why the last attempt failed.
    pub problem: Option<String>,
    /// When the destination last refused a line for good.
    pub refused_s: i64,
    /// When the sender last found that the journal had deleted lines before they were sent.
    pub skipped_s: i64,
    /// Set by the observer, so that a sender that hangs falls behind too.
    pub observed_s: i64,
}

pub(super) async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    let missing =
        || ComponentError::Answer { component: NAME, what: format!("{UNIT} does not run") };
    let json = host.read(STATUS_PATH.into()).await?.ok_or_else(missing)?;
    let status: Status = parse(NAME, STATUS_PATH, &json)?;
    Ok(Status { observed_s: clock::now().as_second(), ..status })
}

impl Status {
    fn since(&self, time_s: i64) -> i64 {
        self.observed_s.saturating_sub(time_s)
    }

    fn is_recent(&self, time_s: i64) -> bool {
        time_s > 0 && self.since(time_s) < REPORTED_S
    }
}

impl InstanceStatus for Status {
    fn warnings(&self, node: &str) -> Vec<String> {
        let log = format!("`ennead ssh {node} -- journalctl -u {UNIT} -n 20`");
        let mut warnings = Vec::new();

        let behind_s = self.since(self.current_s);
        if let Some(problem) = &self.problem {
            let problem = problem.replace(char::is_control, "?");
            warnings.push(format!(
                "{node} cannot send logs to Elasticsearch: {problem}; they wait in its journal. \
                 Check the destination, `[components.elasticsearch]` and the secret `elasticsearch`"
            ));
        } else if behind_s > BEHIND_MAX_S {
            warnings.push(format!(
                "{node} has not caught up with sending logs to Elasticsearch for {behind_s} s; if \
                 that lasts, give the destination more capacity, or log less"
            ));
        }

        if self.is_recent(self.refused_s) {
            warnings.push(format!(
                "Elasticsearch has refused lines of {node} in the last hour, and has them with \
                 fewer fields or only as a note; {log} says why"
            ));
        }
        if self.is_recent(self.skipped_s) {
            warnings.push(format!(
                "the journal of {node} has deleted lines before they reached Elasticsearch; {log} \
                 says from which time"
            ));
        }
        warnings
    }

    fn metrics(&self, to: &mut Metrics) {
        let is_recent = |time_s: i64| u8::from(self.is_recent(time_s));
        to.add("ennead_elasticsearch_behind_seconds", &[], self.since(self.current_s));
        to.add("ennead_elasticsearch_refused", &[], is_recent(self.refused_s));
        to.add("ennead_elasticsearch_skipped", &[], is_recent(self.skipped_s));
    }
}
