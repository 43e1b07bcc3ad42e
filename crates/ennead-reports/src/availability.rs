//! What users had, from the records of all load balancers, for the console and `audit report`.

use std::cmp::Reverse;

use ennead_components::haproxy::probed_routes;
use ennead_console::audit_report::Section;
use ennead_host::{Command, clock};
use ennead_model::availability::{DELAY_S, DIRECTORY, History, Outage, Record, Uncounted};
use ennead_model::{NodeName, components};
use ennead_platform::session::Session;
use futures::future::join_all;
use jiff::Timestamp;
use jiff::tz::TimeZone;

const DAY_S: i64 = 86_400;
/// A record that begins this much later than another is named. One `up` starts all sooner.
const LATE_S: i64 = 600;
/// Prints the node's time, and then its record.
const READ: &str = r#"date +%s; [ ! -d "$0" ] || find "$0" -name '*.json' -exec cat {} +"#;
const TOTALS: &str = "Every load balancer asks each application through each public address, and \
    writes to the database. Time is down if none of them recorded an answer, or if most requests \
    of real visitors failed for a minute. What is left is for the whole period, in UTC.";
const OUTAGES: &str = "The newest first. If one of two addresses in DNS answered, half of an \
    outage's length counts as down.";
const OTHER_FAILURES: &str = "Visitors got errors or gave up, while the probes got answers. \
    `ennead logs 'status:>=499'` finds the requests.";
const OTHER_FAILURES_MAX: usize = 20;

/// A period's name, its start, and its whole length in days.
type Period = (&'static str, i64, i64);

/// Returns the totals, the outages and the other failures: of this month, this year, and the last
/// `days` if given.
pub async fn sections(session: &Session, days: Option<i64>) -> [Section; 3] {
    let header = &["What", "Period", "Availability", "Down", "Left of 99.99 %"];
    let mut totals = Section::new("Availability", TOTALS, header);
    let (record, now) = collect(session, &mut totals.gaps).await;

    let mut periods = month_and_year(now).to_vec();
    periods.extend(days.map(|days| ("this report", now - days * DAY_S, days)));
    let earliest = periods.iter().map(|(_, from, _)| *from).min().unwrap_or(now);

    let (mut all, mut uncounted) = (Vec::new(), Vec::new());
    for route in probed_routes(&session.spec().fleet).iter().map(Some).chain([None]) {
        let name = name_of(route);
        let since = |from| history(&record, route, from, now);
        let Some(whole) = since(earliest) else {
            totals.gaps.push(format!("{name}: unknown, because no answer has been recorded."));
            continue;
        };

        if whole.from > earliest {
            totals.gaps.push(format!("{name}: unknown before {}.", second(whole.from)));
        }
        for period in &periods {
            totals.rows.extend(since(period.1).map(|history| row(&name, *period, &history, now)));
        }
        let failures = route.map_or_default(|it| record.uncounted(it, earliest, &whole.outages));
        uncounted.extend(failures.into_iter().map(|failure| (failure, name.clone())));
        all.extend(whole.outages.into_iter().map(|outage| (name.clone(), outage)));
    }

    let (mut outages, mut others) = (outages(all, now), other_failures(uncounted));
    for section in [&mut outages, &mut others] {
        section.if_empty = match totals.rows.as_slice() {
            [] => "This is not known, for the reasons above.",
            _ => "There was none in the recorded time.",
        };
    }
    [totals, outages, others]
}

/// Returns the start and a description of each outage, and of failures that do not count as one.
pub async fn failures_since(
    session: &Session,
    since: Timestamp,
    gaps: &mut Vec<String>,
) -> Vec<(i64, String)> {
    let (record, now) = collect(session, gaps).await;
    let (start, mut all) = (since.as_second() + 1, Vec::new());
    for route in probed_routes(&session.spec().fleet).iter().map(Some).chain([None]) {
        let name = name_of(route);
        let outages = history(&record, route, start, now).map_or_default(|it| it.outages);
        for Outage { from, until, .. } in &outages {
            let verb = if *from > start { "down" } else { "down already, and" };
            all.push((*from, format!("{name}: {verb} for {} s", until - from)));
        }
        for (from, until, _) in route.map_or_default(|it| record.uncounted(it, start, &outages)) {
            all.push((from, format!("{name}: requests of visitors fail for {} s", until - from)));
        }
    }
    all
}

/// No route stands for the database.
fn name_of(route: Option<&String>) -> String {
    route.map_or("Database, writes".to_owned(), |it| format!("Application {it}"))
}

fn history(record: &Record, route: Option<&String>, from: i64, now: i64) -> Option<History> {
    match route {
        Some(route) => record.of_route(route, from, now),
        None => record.of_writes(from, now),
    }
}

fn outages(mut all: Vec<(String, Outage)>, now: i64) -> Section {
    let mut section = Section::new("Outages", OUTAGES, &["What", "Start", "Length", "Down"]);
    all.sort_by_key(|(_, outage)| Reverse(outage.from));
    for (name, outage) in all {
        let length_ms = (outage.until - outage.from) * 1000;
        let open = if outage.until == now { " so far" } else { "" };
        let part = if outage.lost_ms < length_ms { ": another address answered" } else { "" };
        let (lasted, down) = (length(length_ms) + open, length(outage.lost_ms) + part);
        section.rows.push(vec![name, second(outage.from), lasted, down]);
    }
    section
}

fn other_failures(mut all: Vec<((i64, i64, Uncounted), String)>) -> Section {
    let header = &["What", "Start", "Length", "Why it does not count"];
    let mut section = Section::new("Failures that do not count", OTHER_FAILURES, header);
    if let Some(earlier @ 1..) = all.len().checked_sub(OTHER_FAILURES_MAX) {
        section.gaps.push(format!("{earlier} earlier ones are not listed."));
    }

    all.sort();
    for ((from, until, reason), name) in all.into_iter().rev().take(OTHER_FAILURES_MAX) {
        let why = match reason {
            Uncounted::OneAddress => "the requests came from one address, which anybody can cause",
            Uncounted::MostSucceeded => "most requests of that minute succeeded",
        };
        section.rows.push(vec![name, second(from), length((until - from) * 1000), why.to_owned()]);
    }
    section
}

/// Returns all records as one, and the time until which they should reach. Names what is missing.
async fn collect(session: &Session, gaps: &mut Vec<String>) -> (Record, i64) {
    let nodes: Vec<_> =
        session.spec().fleet.running(components::HAPROXY).map(|it| &it.name).collect();
    let answers = join_all(nodes.iter().map(|node| read(session, node))).await;

    let (mut all, mut clocks) = (Record::default(), Vec::new());
    for (record, time) in answers.iter().flatten() {
        all.merge(record);
        clocks.push(*time);
    }
    let first = all.ran.start().unwrap_or_default();

    for (node, answer) in nodes.iter().zip(answers) {
        let problem = match answer.map(|(it, time)| (it.ran.start().zip(it.ran.end()), time)) {
            Err(why) => format!("cannot be read ({why})"),
            Ok((None, _)) => "is empty: `ennead up` starts it".to_owned(),
            Ok((Some((_, end)), time)) if end < time - DELAY_S => {
                format!("ends at {}: see `journalctl -u ennead-availability` there", second(end))
            }
            Ok((Some((start, _)), _)) if start.saturating_sub(first) > LATE_S => {
                format!("begins only at {}", second(start))
            }
            Ok(_) => continue,
        };
        gaps.push(format!("The record of {node} {problem}. No answer is assumed in its place."));
    }

    // If this machine's clock were ahead of the nodes', the difference would look like an outage.
    clocks.sort_unstable();
    let now = clocks.get(clocks.len() / 2).copied().unwrap_or_else(|| clock::now().as_second());
    (all, now - DELAY_S)
}

/// Returns a node's record and its time.
async fn read(session: &Session, node: &NodeName) -> Result<(Record, i64), String> {
    let command = Command::new("sh").args(["-c", READ, DIRECTORY]);
    let text = session.run_on(node, command).await.map_err(|error| error.message)?;
    let mut lines = text.lines();
    let time = lines.next().and_then(|it| it.parse::<u32>().ok()).ok_or("`date` gave no time")?;

    let mut record = Record::default();
    for line in lines {
        let day = serde_json::from_str(line);
        record.merge(&day.map_err(|error| format!("a file in {DIRECTORY} is damaged: {error}"))?);
    }
    Ok((record, time.into()))
}

fn month_and_year(now: i64) -> [Period; 2] {
    let today = Timestamp::from_second(now).unwrap_or_default().to_zoned_datetime(TimeZone::UTC);
    let start = |day: i64| (now / DAY_S - (day - 1)) * DAY_S;
    [
        ("this month", start(today.day().into()), today.days_in_month().into()),
        ("this year", start(today.day_of_year().into()), today.days_in_year().into()),
    ]
}

fn row(name: &str, (period, start, days): Period, history: &History, now: i64) -> Vec<String> {
    let lost_ms: i64 = history.outages.iter().map(|it| it.lost_ms).sum();
    let known_ms = (now - history.from) * 1000;
    // In thousandths of a percent, and rounded down.
    let share = (known_ms - lost_ms) * 100_000 / known_ms;
    let percent = format!("{}.{:03} %", share / 1000, share % 1000);

    // Unknown time earns no allowance.
    let left_ms = (start + days * DAY_S - history.from) * 1000 / 10_000 - lost_ms;
    let left =
        if left_ms < 0 { format!("missed by {}", length(-left_ms)) } else { length(left_ms) };
    vec![name.to_owned(), period.to_owned(), percent, length(lost_ms), left]
}

fn second(time: i64) -> String {
    Timestamp::from_second(time).unwrap_or_default().strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

/// Keeps the seconds, because a month allows only about 260 of them.
fn length(ms: i64) -> String {
    match (ms + 500) / 1000 {
        all @ ..60 => format!("{all} s"),
        all @ 60..3600 => format!("{} min {} s", all / 60, all % 60),
        all => format!("{} h {} min {} s", all / 3600, all / 60 % 60, all % 60),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn five_minutes_are_too_much_for_a_month_but_not_for_a_year() {
        let now = "2027-04-11T12:00:00Z".parse::<Timestamp>().unwrap().as_second();
        let [month, year] = month_and_year(now).map(|period| {
            let outages = vec![Outage { from: now - 300, until: now, lost_ms: 300_000 }];
            row("shop", period, &History { from: period.1, outages }, now).join(", ")
        });
        assert_eq!(month, "shop, this month, 99.966 %, 5 min 0 s, missed by 41 s");
        assert_eq!(year, "shop, this year, 99.996 %, 5 min 0 s, 47 min 34 s");
    }
}
