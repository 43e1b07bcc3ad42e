//! Silences: alerts that notify nobody for a while.

use std::collections::BTreeSet;

use ennead_components::prometheus;
use ennead_host::clock;
use ennead_model::Node;
use ennead_model::suggest::did_you_mean;
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;
use ennead_terminal::units::minute;
use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::alerts::firing;
use crate::session::Session;

/// The alert that shows an outside service that alerts work.
const HEARTBEAT: &str = "Heartbeat";

/// A silence that is in effect.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Silence {
    /// An alert's name; `instance NODE` for a node that is out of use.
    pub what: String,
    pub until: Timestamp,
    pub by: String,
    /// How many firing alerts it hides.
    pub hidden: usize,
}

/// A silence in Alertmanager's format.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Stored {
    id: String,
    created_by: String,
    ends_at: Timestamp,
    matchers: Vec<Matcher>,
    status: Value,
}

#[derive(Deserialize)]
struct Matcher {
    name: String,
    value: String,
}

impl Stored {
    fn what(&self) -> String {
        let describe = |Matcher { name, value }: &Matcher| {
            if name == "alertname" { value.clone() } else { format!("{name} {value}") }
        };
        self.matchers.iter().map(describe).collect::<Vec<_>>().join(", ")
    }
}

/// Returns the silences of the first Alertmanager that answers.
pub async fn list(session: &Session) -> Result<BTreeSet<Silence>, CommandError> {
    let mut failures = Vec::new();
    for node in session.spec().fleet.running(prometheus::NAME) {
        match list_on(session, node).await {
            Ok(silences) => return Ok(silences),
            Err(why) => failures.push(format!("{}: {why}", node.name)),
        }
    }
    Err(unanswered(&failures))
}

async fn list_on(session: &Session, node: &Node) -> Result<BTreeSet<Silence>, String> {
    let stored = active(session, node).await?;
    if stored.is_empty() {
        return Ok(BTreeSet::new());
    }

    let alerts: Vec<Value> = get(session, node, "alerts?active=false").await?;
    let ids = alerts.iter().filter_map(|alert| alert["status"]["silencedBy"].as_array());
    let ids: Vec<&str> = ids.flatten().filter_map(Value::as_str).collect();
    let describe = |silence: Stored| Silence {
        what: silence.what(),
        hidden: ids.iter().filter(|id| **id == silence.id).count(),
        until: silence.ends_at,
        by: silence.created_by,
    };
    Ok(stored.into_iter().map(describe).collect())
}

/// Silences an alert on all nodes, in place of an earlier silence. Returns until when.
pub async fn begin(
    session: &Session,
    name: &str,
    length: SignedDuration,
) -> Result<Timestamp, CommandError> {
    if name == HEARTBEAT {
        return Err(CommandError::usage("Heartbeat cannot be silenced: it shows that alerts work")
            .hint("pause the check at the service that `heartbeat` names"));
    }

    let mut names = prometheus::alert_names(&session.spec().context());
    if !names.contains(name) {
        // The platform may have rules of an application whose source is not on this machine.
        names.extend(Box::pin(firing(session)).await?.into_iter().map(|alert| alert.name));
    }
    if !names.contains(name) {
        let hint = did_you_mean(name, "alerts", names.iter().map(String::as_str));
        return Err(CommandError::usage(format!("there is no alert {name}")).hint(hint));
    }

    let until = clock::now() + length;
    let command = format!("silence {name} until {}", minute(until));
    Box::pin(session.audited(&command, 1, set(session, name, Some(until)))).await?;
    Ok(until)
}

/// Ends the silence of an alert.
pub async fn end(session: &Session, name: &str) -> Result<(), CommandError> {
    let silences = list(session).await?;
    if silences.iter().all(|it| it.what != name) {
        let hint = did_you_mean(name, "silences", silences.iter().map(|it| it.what.as_str()));
        return Err(CommandError::usage(format!("{name} is not silenced")).hint(hint));
    }

    let command = format!("end the silence of {name}");
    Box::pin(session.audited(&command, 1, set(session, name, None))).await
}

/// Tells every Alertmanager. They also tell each other, but not across a broken link.
async fn set(session: &Session, name: &str, until: Option<Timestamp>) -> Result<(), CommandError> {
    let by = ennead_host::environment::person();
    let nodes: Vec<&Node> = session.spec().fleet.running(prometheus::NAME).collect();
    let mut failures = Vec::new();
    for node in &nodes {
        if let Err(why) = set_on(session, node, name, until, &by).await {
            failures.push(format!("{}: {why}", node.name));
        }
    }

    if failures.len() == nodes.len() {
        return Err(unanswered(&failures));
    }
    for failure in failures {
        ui::say(format!("{failure}; it learns of the change when it reaches the others again."));
    }
    Ok(())
}

async fn set_on(
    session: &Session,
    node: &Node,
    name: &str,
    until: Option<Timestamp>,
    by: &str,
) -> Result<(), String> {
    let mut stored = active(session, node).await?;
    stored.retain(|it| it.what() == name);
    let is_wanted = |it: &Stored| until.map(Timestamp::as_second) == Some(it.ends_at.as_second());

    // The new silence comes first, so that no alert slips through between the two.
    if until.is_some() && !stored.iter().any(is_wanted) {
        // For a start in the past, Alertmanager takes its own clock, which may differ from ours.
        let silence = json!({
            "matchers": [{ "name": "alertname", "value": name, "isRegex": false }],
            "startsAt": Timestamp::UNIX_EPOCH, "endsAt": until, "createdBy": by, "comment": "",
        });
        request(session, node, "silences", &["--json", &silence.to_string()]).await?;
    }

    stored.retain(|it| !is_wanted(it));
    for old in stored {
        request(session, node, &format!("silence/{}", old.id), &["--request", "DELETE"]).await?;
    }
    Ok(())
}

async fn active(session: &Session, node: &Node) -> Result<Vec<Stored>, String> {
    let mut stored: Vec<Stored> = get(session, node, "silences").await?;
    stored.retain(|it| it.status["state"] == "active");
    Ok(stored)
}

async fn get<T: DeserializeOwned>(session: &Session, node: &Node, path: &str) -> Result<T, String> {
    let answer = request(session, node, path, &[]).await?;
    serde_json::from_slice(&answer).map_err(|error| format!("its answer cannot be read: {error}"))
}

/// Sends a request to a node's Alertmanager, with these options of `curl`.
async fn request(
    session: &Session,
    node: &Node,
    path: &str,
    options: &[&str],
) -> Result<Vec<u8>, String> {
    let command = prometheus::alerts_api(&node.address.to_string(), path);
    let command = command.args(options.iter().copied());
    match Box::pin(session.pool().run(&node.name, &command)).await {
        Ok(output) if output.success() => Ok(output.stdout),
        Ok(output) => Err(output.stderr_tail()),
        Err(error) => Err(error.to_string()),
    }
}

fn unanswered(failures: &[String]) -> CommandError {
    if failures.is_empty() {
        return CommandError::usage("no node runs prometheus")
            .hint("list `prometheus` in the `components` of a tier");
    }
    CommandError::failed(format!("no Alertmanager answers: {}", failures.join("; ")))
        .hint("see `ennead status`")
}
