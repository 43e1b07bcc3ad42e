//! Silences the alerts of nodes that are out of use.

use ennead_host::Host;
use ennead_host::clock::now;
use serde::Deserialize;
use serde_json::{Value, json};

use super::NAME;
use super::plan::alerts_api;
use crate::component::ComponentError;

/// The author of the silences that ennead creates.
const CREATED_BY: &str = "ennead";
/// Maximum duration of a silence, in hours. After that, the alerts of a forgotten node return.
const HOURS_MAX: i64 = 24;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Silence {
    id: String,
    created_by: String,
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
    let node = arguments["node"].as_str().unwrap_or_default();
    let address = arguments["address"].as_str().unwrap_or_default();
    let filter = format!("filter=instance=\"{node}\"");
    let ask = alerts_api(address, "silences").args(["--get", "--data-urlencode", &filter]);
    let output = host.run_ok(&ask).await?;
    let silences: Vec<Silence> =
        serde_json::from_slice(&output.stdout).map_err(|error| ComponentError::Answer {
            component: NAME,
            what: format!("silences of Alertmanager: {error}"),
        })?;
    let is_ours = |it: &&Silence| it.created_by == CREATED_BY && it.status.state != "expired";
    let ours: Vec<&Silence> = silences.iter().filter(is_ours).collect();
    match verb {
        "silence-alerts" => {
            let begin = now();
            let minutes = arguments["minutes"].as_i64().unwrap_or(HOURS_MAX * 60);
            // Extends an existing silence.
            let silence = json!({
                "id": ours.first().map(|it| &it.id),
                "matchers": [{ "name": "instance", "value": node, "isRegex": false, "isEqual": true }],
                "startsAt": begin, "endsAt": begin + jiff::SignedDuration::from_mins(minutes),
                "createdBy": CREATED_BY, "comment": "out of use",
            });
            let post = ["--header", "Content-Type: application/json", "--data", "@-"];
            let post = alerts_api(address, "silences").args(post);
            host.run_ok(&post.stdin(silence.to_string())).await?;
            Ok(ours.is_empty())
        }
        "hear-alerts" => {
            for silence in &ours {
                let end = alerts_api(address, &format!("silence/{}", silence.id));
                host.run_ok(&end.args(["--request", "DELETE"])).await?;
            }
            Ok(!ours.is_empty())
        }
        _ => Err(ComponentError::Verb { component: NAME, verb: verb.to_owned() }),
    }
}
