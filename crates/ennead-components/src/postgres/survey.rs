//! Metrics from inside each database. That takes a session in each, so they are read once an hour.

use std::collections::BTreeMap;

use ennead_database::Text;
use ennead_database::superuser::{Request, Risks, Surveyed};
use ennead_host::{FileWrite, Host};
use ennead_model::OnChange;

use super::client::request;
use crate::Declaration;
use crate::action::{file, unit};
use crate::component::ComponentError;

/// `templates/samples` passes this file on.
const METRICS_PATH: &str = "/run/ennead-survey.prom";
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

/// Writes the metrics. If the instance does not answer, they report a failed survey.
pub(super) async fn survey(host: &dyn Host) -> Result<bool, ComponentError> {
    let risks = Request::risks();
    let answer = host.run_ok(&request(risks.untyped()).deadline(DEADLINE)).await;
    let databases = answer
        .map_err(Text::lossy)
        .and_then(|output| risks.parse_answer(&output.stdout).map_err(Text::lossy))
        .unwrap_or_else(|why| {
            vec![Surveyed { database: Text::lossy("postgres"), found: Err(why) }]
        });

    let (content, root) = (metrics(&databases).into(), || "root".to_owned());
    let path = METRICS_PATH.into();
    host.write(&FileWrite { path, content, owner: root(), group: root(), mode: 0o644 }).await?;
    Ok(false)
}

fn metrics(databases: &[Surveyed<Risks>]) -> String {
    // Two names may result in the same label, and the exporter refuses a series that appears twice.
    let mut series = BTreeMap::new();
    for Surveyed { database, found } in databases {
        let mut add = |metric: &str, labels: String, value: f64| {
            let name = format!("ennead_{metric}{{database=\"{}\"{labels}}}", label(database));
            series.entry(name).or_insert(value);
        };

        add("survey_failed", String::new(), f64::from(found.is_err()));
        match found {
            Err(why) => tracing::warn!("cannot check the database {database}: {why}"),
            Ok(Risks { changed_collations, sequences }) => {
                for name in changed_collations {
                    add("collation_changed", format!(",collation=\"{}\"", label(name)), 1.0);
                }
                for (name, used) in sequences {
                    add("sequence_used_ratio", format!(",sequence=\"{}\"", label(name)), *used);
                }
            }
        }
    }
    series.iter().map(|(name, value)| format!("{name} {value}\n")).collect::<Vec<_>>().concat()
}

/// Applications choose these names, and alerts carry them into terminals, mail and chats.
fn label(name: &Text) -> String {
    name.as_str().replace(|c: char| !c.is_ascii_alphanumeric() && !"_.-".contains(c), "?")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_can_neither_forge_nor_repeat_a_series() {
        let sequences = vec![(Text::lossy("a\"} 1\\"), 0.9), (Text::lossy("a<>\n1é"), 0.1)];
        let found = Ok(Risks { changed_collations: Vec::new(), sequences });

        let text = metrics(&[Surveyed { database: Text::lossy("shop"), found }]);

        let lines = [
            r#"ennead_sequence_used_ratio{database="shop",sequence="a???1?"} 0.9"#,
            r#"ennead_survey_failed{database="shop"} 0"#,
        ];
        assert_eq!(text.lines().collect::<Vec<_>>(), lines);
    }
}
