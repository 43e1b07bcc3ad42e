//! Looks inside each database. That takes a session in each, so it happens once an hour.

use ennead_database::Text;
use ennead_database::superuser::{Request, Risks, Surveyed};
use ennead_host::{FileWrite, Host};
use ennead_model::OnChange;

use super::client::request;
use crate::Declaration;
use crate::action::{file, unit};
use crate::component::ComponentError;
use crate::status::Metrics;

/// The last result, as JSON.
const RESULT_PATH: &str = "/run/ennead-survey.json";
/// From this used fraction of a sequence, `status` warns, as the alert does.
const SEQUENCE_WARNING: f64 = 0.75;
const SERVICE_PATH: &str = "/etc/systemd/system/ennead-survey.service";
const TIMER_PATH: &str = "/etc/systemd/system/ennead-survey.timer";
/// Long enough for many databases that each reach their own timeout.
const DEADLINE: std::time::Duration = std::time::Duration::from_mins(30);

pub(super) fn add(to: &mut Declaration) {
    to.files.extend([
        file(SERVICE_PATH, include_str!("templates/ennead-survey.service")),
        file(TIMER_PATH, include_str!("templates/ennead-survey.timer")),
    ]);
    to.units.push(unit("ennead-survey.timer", OnChange::Restart, &[TIMER_PATH.into()]));
}

/// Writes the result. If the instance does not answer, that is a failed survey.
pub(super) async fn survey(host: &dyn Host) -> Result<bool, ComponentError> {
    let risks = Request::risks();
    let answer = host.run_ok(&request(risks.untyped()).deadline(DEADLINE)).await;
    let databases = answer
        .map_err(Text::lossy)
        .and_then(|output| risks.parse_answer(&output.stdout).map_err(Text::lossy))
        .unwrap_or_else(failed);

    let (content, root) = (serde_json::json!(databases).to_string().into(), || "root".to_owned());
    let path = RESULT_PATH.into();
    host.write(&FileWrite { path, content, owner: root(), group: root(), mode: 0o600 }).await?;
    Ok(false)
}

fn failed(why: Text) -> Vec<Surveyed<Risks>> {
    vec![Surveyed { database: Text::lossy("postgres"), found: Err(why) }]
}

/// Returns the last result. One that cannot be read is a failed survey: the role matters more.
pub(super) async fn last(host: &dyn Host) -> Vec<Surveyed<Risks>> {
    match host.read(RESULT_PATH.into()).await {
        Ok(None) => Vec::new(),
        Ok(Some(json)) => serde_json::from_slice(&json).map_err(Text::lossy).unwrap_or_else(failed),
        Err(error) => failed(Text::lossy(error)),
    }
}

pub(super) fn warnings(databases: &[Surveyed<Risks>]) -> Vec<String> {
    let mut warnings = Vec::new();
    for Surveyed { database, found } in databases {
        let mut warn = |what: String| {
            warnings.push(format!(
                "the hourly check of {database} {what}; see docs/guide/database.md#repair-damage"
            ));
        };
        match found {
            Err(why) => warn(format!("failed: {why}")),
            Ok(Risks { changed_collations, sequences }) => {
                for name in changed_collations {
                    warn(format!("found that the collation {} has changed", label(name)));
                }
                for (name, _) in sequences.iter().filter(|(_, used)| *used > SEQUENCE_WARNING) {
                    warn(format!("found that the sequence {} is running out", label(name)));
                }
            }
        }
    }
    warnings
}

pub(super) fn metrics(databases: &[Surveyed<Risks>], to: &mut Metrics) {
    for Surveyed { database, found } in databases {
        let database = ("database", &*label(database));
        to.add("ennead_survey_failed", &[database], u8::from(found.is_err()));
        let Ok(risks) = found else { continue };
        for name in &risks.changed_collations {
            to.add("ennead_collation_changed", &[database, ("collation", &label(name))], 1);
        }
        for (name, used) in &risks.sequences {
            to.add("ennead_sequence_used_ratio", &[database, ("sequence", &label(name))], used);
        }
    }
}

/// Applications choose these names, and alerts carry them into terminals, mail and chats.
fn label(name: &Text) -> String {
    name.as_str().replace(|c: char| !c.is_ascii_alphanumeric() && !"_.-".contains(c), "?")
}
