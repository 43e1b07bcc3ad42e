//! Silences the alerts of nodes that are out of use.

use ennead_host::Host;
use ennead_host::clock::now;
use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use serde_json::{Value, json};

use super::NAME;
use super::action::Action;
use super::plan::alerts_api;
use crate::ComponentAction as _;
use crate::component::ComponentError;

/// The author of the silences that ennead creates.
const CREATED_BY: &str = "ennead";
/// Maximum duration of a silence, in hours. After that, the alerts of a forgotten node return.
const HOURS_MAX: i64 = 24;
/// How long a silence outlasts the work. The slowest samples are this old, so they still show the
/// node's earlier state.
const GRACE: SignedDuration = SignedDuration::from_mins(2);
/// How long the silence of an operation lasts, in minutes. The command renews it, so that it ends
/// soon after a command that fails or is killed.
pub const LEASE_MINUTES: u32 = 3;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Silence {
    id: String,
    created_by: String,
    starts_at: Timestamp,
    ends_at: Timestamp,
    status: Status,
}

#[derive(Debug, Deserialize)]
struct Status {
    state: String,
}

pub(super) async fn apply(
    host: &dyn Host,
    verb: &str,
    arguments: &Value,
) -> Result<bool, ComponentError> {
    set_silence(host, &Action::parse(verb, arguments)?).await
}

/// Carries out an action on a node with Alertmanager. Returns whether a silence begins or ends.
///
/// # Errors
/// Alertmanager does not answer, or refuses the silence.
pub async fn set_silence(host: &dyn Host, action: &Action) -> Result<bool, ComponentError> {
    let (Action::SilenceAlerts { subject, .. } | Action::HearAlerts(subject)) = action;
    let node = &subject.node;
    let address = &subject.address.to_string();

    let filter = format!("filter=instance=\"{node}\"");
    let list = alerts_api(address, "silences").args(["--get", "--data-urlencode", &filter]);
    let output = host.run_ok(&list).await?;
    let silences: Vec<Silence> =
        serde_json::from_slice(&output.stdout).map_err(|error| ComponentError::Answer {
            component: NAME,
            what: format!("silences of Alertmanager: {error}"),
        })?;

    let is_ours =
        |silence: &&Silence| silence.created_by == CREATED_BY && silence.status.state != "expired";
    let ours: Vec<&Silence> = silences.iter().filter(is_ours).collect();

    let begin = now();
    let (end, changed): (Timestamp, Vec<Option<&Silence>>) = match action {
        Action::SilenceAlerts { minutes, .. } => {
            let minutes = minutes.map_or(HOURS_MAX * 60, i64::from);
            // Extends an existing silence.
            (begin + SignedDuration::from_mins(minutes), vec![ours.first().copied()])
        }
        Action::HearAlerts(_) => {
            let longer = ours.iter().filter(|it| it.ends_at > begin + GRACE);
            (begin + GRACE, longer.map(|it| Some(*it)).collect())
        }
    };

    for old in &changed {
        // With another start, Alertmanager would replace the silence. For a start in the past, it
        // takes its own clock, which may differ from this one.
        let start = old.map_or(Timestamp::UNIX_EPOCH, |it| it.starts_at);
        let silence = json!({
            "id": old.map(|it| &it.id),
            "matchers": [{ "name": "instance", "value": node, "isRegex": false, "isEqual": true }],
            "startsAt": start, "endsAt": end, "createdBy": CREATED_BY, "comment": "out of use",
        });
        let post = ["--header", "Content-Type: application/json", "--data", "@-"];
        host.run_ok(&alerts_api(address, "silences").args(post).stdin(silence.to_string())).await?;
    }

    Ok(match action {
        Action::SilenceAlerts { .. } => ours.is_empty(),
        Action::HearAlerts(_) => !changed.is_empty(),
    })
}
