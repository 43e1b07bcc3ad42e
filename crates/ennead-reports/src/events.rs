//! One timeline from what the platform records anyway: the audit log, metrics, logs, and the
//! records of availability.

use std::collections::BTreeSet;

use ennead_audit::{Ending, Run};
use ennead_components::logs::{self, Line, Moment, Search};
use ennead_components::prometheus::{self, TimeRange};
use ennead_deploy::deploy_keys::uses;
use ennead_model::NodeName;
use ennead_platform::logs::newest;
use ennead_platform::metrics::{Answer, Series, query_ranges};
use ennead_platform::session::Session;
use jiff::{SignedDuration, Timestamp};
use serde::Serialize;

use crate::availability;

pub const DAY: SignedDuration = SignedDuration::from_hours(24);
/// Prometheus reads its targets this often, in seconds.
const STEP_MIN: i64 = 15;
const POINTS_MAX: i64 = 6000;
const LINES_MAX: u32 = 500;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    Command,
    Migration,
    /// A person has changed a schema.
    Schema,
    /// The guards switch a server off.
    Fence,
    Failover,
    Address,
    Restart,
    /// A wait for a lock, or a login at its limit.
    Database,
    Outage,
    Alert,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Event {
    time: Timestamp,
    kind: Kind,
    text: String,
}

impl Event {
    pub fn cells(&self) -> [String; 3] {
        let time = self.time.strftime("%Y-%m-%d %H:%M:%SZ").to_string();
        [time, format!("{:?}", self.kind).to_lowercase(), self.text.clone()]
    }
}

#[derive(Debug, Default, Serialize)]
pub struct Timeline {
    /// Oldest first.
    pub events: BTreeSet<Event>,
    /// A sentence for each source that is missing.
    pub gaps: Vec<String>,
}

impl Timeline {
    pub async fn collect(session: &Session, since: Timestamp, until: Timestamp) -> Self {
        let parts = tokio::join!(
            commands(session),
            measured(session, since, until),
            logged(session, since, until),
            outages(session, since),
        );
        let mut all = Self::default();
        for Self { events, gaps } in <[Self; 4]>::from(parts) {
            all.events.extend(events.into_iter().filter(|it| (since..=until).contains(&it.time)));
            all.gaps.extend(gaps);
        }
        all
    }

    /// Applications choose parts of these texts.
    fn add(&mut self, time: Timestamp, kind: Kind, text: &str) {
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let text = format!("{text:.300}").replace(char::is_control, "?");
        self.events.insert(Event { time, kind, text });
    }

    fn add_at(&mut self, seconds: f64, kind: Kind, text: &str) {
        let since_1970 = SignedDuration::try_from_secs_f64(seconds).unwrap_or_default();
        self.add(Timestamp::from_duration(since_1970).unwrap_or_default(), kind, text);
    }

    fn add_alerts(&mut self, alerts: &Answer, range: TimeRange) {
        let [start, end, step] = [range.start, range.end, range.step].map(as_f64);
        for series in &alerts.series {
            let labels = ["app", "instance", "name", "database", "volume"];
            let mut about = labels.map(|it| series.label(it)).to_vec();
            about.dedup();
            let name = format!("{} {}", series.label("alertname"), about.join(" "));
            for points in series.points.chunk_by(|one, next| next.0 - one.0 < 1.5 * step) {
                let (first, last) = (points[0].0, points[points.len() - 1].0);
                let verb = if first > start { "fires" } else { "fires already" };
                self.add_at(first, Kind::Alert, &format!("{name} {verb}"));
                if last + step <= end {
                    self.add_at(last + step, Kind::Alert, &format!("{name} has ended"));
                }
            }
        }
    }

    /// A gap in the primary's series is no failover, so only a change of the instance counts.
    fn add_failovers(&mut self, primaries: &Answer, step: f64) {
        let mut starts = Vec::new();
        for series in &primaries.series {
            let terms = series.points.chunk_by(|one, next| next.0 - one.0 < 1.5 * step);
            starts.extend(terms.map(|term| (term[0].0, series.label("instance"))));
        }
        starts.sort_by(|one, other| one.0.total_cmp(&other.0));
        for [(_, old), (time, new)] in starts.array_windows().filter(|[old, new]| old.1 != new.1) {
            self.add_at(*time, Kind::Failover, &format!("{new} is the primary, instead of {old}"));
        }
    }

    fn add_restarts(&mut self, answer: &Answer, describe: fn(&Series) -> String) {
        for series in &answer.series {
            for (time, _) in &series.points {
                self.add_at(*time, Kind::Restart, &describe(series));
            }
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "seconds since 1970")]
fn as_f64(seconds: i64) -> f64 {
    seconds as f64
}

async fn commands(session: &Session) -> Timeline {
    let mut timeline = Timeline::default();
    if let Err(error) = uses::collect_from_platform(session).await {
        timeline.gaps.push(format!("deploys with a key may be missing: {}", error.message));
    }
    let runs = session.audited_runs().await.unwrap_or_else(|error| {
        timeline.gaps.push(format!("commands are missing: {}", error.message));
        Vec::new()
    });

    for Run { at, who, command, ending, .. } in runs {
        let result = match ending {
            Ending::Ended { at: end, tally } => {
                format!(": {} after {} s", tally.verdict, end.duration_since(at).as_secs())
            }
            Ending::Unknown => ": no end is recorded".to_owned(),
            Ending::Access => String::new(),
        };
        timeline.add(at, Kind::Command, &format!("{command}, by {}{result}", who.name));
    }
    timeline
}

async fn measured(session: &Session, since: Timestamp, until: Timestamp) -> Timeline {
    let (start, end) = (since.as_second(), until.as_second());
    let step = STEP_MIN.max((end - start) / POINTS_MAX);
    // On a fixed grid, so that an event has the same time in each search.
    let range = TimeRange { start: (start - start % step + step).min(end), end, step };
    // A node that boots has no samples for a while.
    let risen =
        |metric: &str, by| format!("{metric} > last_over_time({metric}[1h] offset {step}s) + {by}");
    let queries = [
        format!(
            r#"max_over_time(ALERTS{{alertstate="firing", severity=~"critical|warning"}}[{step}s])"#
        ),
        "max by (instance) (patroni_primary) == 1".to_owned(),
        risen("node_boot_time_seconds", 30),
        risen("node_systemd_service_restart_total", 0),
        risen("ennead_app_restarts_total", 0),
    ];

    let mut timeline = Timeline::default();
    let answers = query_ranges(session, &queries.each_ref().map(|it| (it.as_str(), range))).await;
    let Some([alerts, primaries, boots, services, replicas]) = answers.as_deref() else {
        let is_monitored = session.spec().fleet.running(prometheus::NAME).next().is_some();
        let why = if is_monitored { "no Prometheus answers" } else { "no node runs Prometheus" };
        timeline.gaps.push(format!("alerts, failovers and restarts are missing: {why}"));
        return timeline;
    };
    let errors: BTreeSet<_> = answers.iter().flatten().filter_map(|it| it.error.as_ref()).collect();
    timeline.gaps.extend(errors.iter().map(|why| format!("some events are missing: {why}")));

    timeline.add_alerts(alerts, range);
    timeline.add_failovers(primaries, as_f64(step));
    timeline.add_restarts(boots, |it| format!("{} has booted", it.label("instance")));
    timeline.add_restarts(services, |it| {
        format!("{} has crashed on {}", it.label("name"), it.label("instance"))
    });
    timeline.add_restarts(replicas, |it| format!("the replica {} has restarted", it.label("pod")));
    timeline
}

async fn logged(session: &Session, since: Timestamp, until: Timestamp) -> Timeline {
    let mut timeline = Timeline::default();
    let stores: Vec<&NodeName> =
        session.spec().fleet.running(logs::NAME).map(|it| &it.name).collect();
    if stores.is_empty() {
        timeline
            .gaps
            .push("migrations and moved addresses are missing: no node stores logs".into());
        return timeline;
    }

    let searches: [(Kind, &[&str]); 6] = [
        (Kind::Fence, &["_SYSTEMD_UNIT:=ennead-guard.service", "fencing it"]),
        (Kind::Address, &["_SYSTEMD_UNIT:=ennead-entry.service", "took the address"]),
        (Kind::Migration, &["AUDIT", "DDL", r#"user:~"_migrate$""#]),
        (Kind::Schema, &["AUDIT", "DDL", r#"user:~"-login$|-tunnel-""#]),
        (Kind::Schema, &["AUDIT", "DDL", r#"application:~"@""#]),
        (Kind::Database, &["WARNING", "process", "user:=postgres", "application:=ennead"]),
    ];
    let (since, until) = (Some(Moment::At(since)), Some(Moment::At(until)));
    for (kind, words) in searches {
        let words = words.iter().map(|&word| word.to_owned()).collect();
        let search = Search { since, until, words, ..Search::default() };
        match newest(session, &stores, &search, LINES_MAX).await {
            Ok(lines) => {
                if lines.len() == LINES_MAX as usize {
                    timeline
                        .gaps
                        .push(format!("only the newest {LINES_MAX} of one kind are listed"));
                }
                // Deploys keep their own notes in the database's comment.
                let is_note = |line: &&Line| {
                    kind == Kind::Migration && line.text.contains("COMMENT ON DATABASE")
                };
                for line in lines.iter().filter(|line| !is_note(line)) {
                    timeline.add(line.time, kind, &describe(kind, line));
                }
            }
            Err(error) => {
                timeline
                    .gaps
                    .push(format!("migrations and addresses are missing: {}", error.message));
                break;
            }
        }
    }
    timeline
}

fn describe(kind: Kind, Line { node, text, .. }: &Line) -> String {
    let after = |mark: &str| text.split_once(mark).map_or(text.as_str(), |(_, rest)| rest);
    match kind {
        Kind::Address => {
            format!("{node} has taken {}", after("ip=").split(' ').next().unwrap_or_default())
        }
        Kind::Fence => {
            let why = after("daemon: ").split("; fencing it").next().unwrap_or_default();
            format!("{why}, so it is switched off")
        }
        // pgaudit writes seven fields before the statement, and the parameters after it.
        Kind::Migration | Kind::Schema => {
            let statement = after("AUDIT: ").splitn(8, ',').last().unwrap_or_default();
            let statement = statement.trim_end_matches(",<not logged>").trim_matches('"');
            let who = text.split(" LOG:").next().unwrap_or_default();
            let database = after("@").split(' ').next().unwrap_or_default();
            format!("{}: {statement}", if kind == Kind::Schema { who } else { database })
        }
        _ => after("WARNING:").to_owned(),
    }
}

async fn outages(session: &Session, since: Timestamp) -> Timeline {
    let mut timeline = Timeline::default();
    for (from, text) in availability::failures_since(session, since, &mut timeline.gaps).await {
        timeline.add_at(as_f64(from), Kind::Outage, &text);
    }
    timeline
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn answer(all: &[(&str, &[u32])]) -> Answer {
        let series = all.iter().map(|(instance, times)| {
            let values: Vec<_> = times.iter().map(|time| json!([time, "1"])).collect();
            json!({ "metric": { "alertname": "Down", "instance": instance }, "values": values })
        });
        Answer::parse(&json!({ "data": { "result": series.collect::<Vec<_>>() } }).to_string())
            .unwrap()
    }

    #[test]
    fn alerts_begin_and_end_and_a_gap_is_no_failover() {
        let mut timeline = Timeline::default();
        timeline.add_alerts(
            &answer(&[("a", &[0, 15, 90])]),
            TimeRange { start: 0, end: 100, step: 15 },
        );
        timeline.add_failovers(&answer(&[("a", &[0, 30, 75]), ("b", &[45, 60])]), 15.0);

        let events =
            timeline.events.iter().map(|it| format!("{} {}", it.time.as_second(), it.text));
        let expected = [
            "0 Down a fires already",
            "30 Down a has ended",
            "45 b is the primary, instead of a",
            "75 a is the primary, instead of b",
            "90 Down a fires",
        ];
        assert_eq!(events.collect::<Vec<_>>(), expected);
    }
}
