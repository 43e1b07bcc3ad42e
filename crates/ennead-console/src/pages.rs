//! Renders data as HTML.

use askama::Template;
use ennead_host::clock::now;
use jiff::{SignedDuration, Timestamp};

use crate::audit_report::Section;
use crate::board::{Board, BoardPage};
use crate::chart;
use crate::view::{
    Apps, Data, Line, Model, Platform, Repository, Reserve, Server, Site, Tone, Trial,
};

/// Longer than any observer pauses.
const FRESH_MAX: SignedDuration = SignedDuration::from_secs(150);

/// A page of the console.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Page {
    Platform,
    Trial,
    Apps,
    Data,
    Availability,
    Events,
}

impl Page {
    pub const ALL: [Self; 6] =
        [Self::Platform, Self::Trial, Self::Apps, Self::Data, Self::Availability, Self::Events];

    pub(crate) fn path(self) -> &'static str {
        match self {
            Self::Platform => "/",
            Self::Trial => "/try",
            Self::Apps => "/apps",
            Self::Data => "/data",
            Self::Availability => "/availability",
            Self::Events => "/events",
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Platform => "Platform",
            Self::Trial => "Try it",
            Self::Apps => "Applications",
            Self::Data => "Data",
            Self::Availability => "Availability",
            Self::Events => "Events",
        }
    }

    /// Returns the part of the page that is updated live. Its links are relative.
    pub(crate) fn content(self, model: &Model) -> Result<String, askama::Error> {
        let (data, observed) = (&model.data, model.observed);
        let (content, observed) = match self {
            Self::Platform => (platform(&model.platform), model.platform.looked),
            Self::Trial => return trial(&model.platform, &model.trial),
            Self::Apps => (AppsPage { it: &model.apps }.render(), observed.apps),
            Self::Data => (DataPage { it: data, sections: &data.queries }.render(), observed.data),
            Self::Availability => (self.tables(&model.availability), observed.availability),
            Self::Events => (self.tables(&model.events), observed.events),
        };
        Ok(content? + &Age { observed, is_stale: is_stale(observed) }.render()?)
    }

    fn tables(self, sections: &[Section]) -> Result<String, askama::Error> {
        Tables { title: self.name(), sections }.render()
    }

    pub(crate) fn whole(self, root: &str, model: &Model) -> Result<String, askama::Error> {
        let live = format!("{root}/live{}", self.path());
        let main = self.content(model)?;
        let here = self.path();
        Layout { root, title: self.name(), platform: &model.platform.name, here, live, main }
            .render()
    }
}

pub(crate) fn board(
    root: &str,
    platform: &str,
    here: &str,
    it: &Board,
    range: &str,
) -> Result<String, askama::Error> {
    let main = BoardPage::new(root, it, range).render()?;
    Layout { root, title: &it.title, platform, here, live: String::new(), main }.render()
}

/// Returns a page with only a message.
pub(crate) fn message(
    root: &str,
    platform: &str,
    title: &str,
    text: &str,
) -> Result<String, askama::Error> {
    let main = Message { title, text }.render()?;
    Layout { root, title, platform, here: "", live: String::new(), main }.render()
}

#[derive(Template)]
#[template(path = "layout.html")]
struct Layout<'a> {
    /// The path above all pages.
    root: &'a str,
    title: &'a str,
    platform: &'a str,
    here: &'a str,
    /// Path of the stream of updates; empty for a static page.
    live: String,
    main: String,
}

impl Layout<'_> {
    #[expect(clippy::unused_self, reason = "the template calls methods of the page")]
    fn pages(&self) -> [(&'static str, &'static str); 7] {
        let [platform, trial, apps, data, availability, events] =
            Page::ALL.map(|page| (page.path(), page.name()));
        [platform, events, apps, data, availability, ("/dashboards", "Dashboards"), trial]
    }
}

#[derive(Template)]
#[template(path = "age.html")]
struct Age {
    observed: Option<Timestamp>,
    is_stale: bool,
}

fn is_stale(observed: Option<Timestamp>) -> bool {
    observed.is_some_and(|time| now().duration_since(time) > FRESH_MAX)
}

#[derive(Template)]
#[template(path = "message.html")]
struct Message<'a> {
    title: &'a str,
    text: &'a str,
}

#[derive(Template)]
#[template(path = "tables.html")]
struct Tables<'a> {
    title: &'a str,
    sections: &'a [Section],
}

#[derive(Template)]
#[template(path = "platform.html")]
struct PlatformPage<'a> {
    it: &'a Platform,
    tone: Tone,
    headline: String,
    has_alerts: bool,
}

impl PlatformPage<'_> {
    #[expect(clippy::unused_self, reason = "the template calls methods of the page")]
    fn chart(&self, line: &Line) -> String {
        chart::line(&line.points, &format!("{} in the last hour, now {}", line.title, line.now))
    }
}

fn platform(it: &Platform) -> Result<String, askama::Error> {
    let alerts = it.alerts.as_deref().unwrap_or_default();
    let (tone, headline) = headline(it);
    PlatformPage { it, tone, headline, has_alerts: !alerts.is_empty() }.render()
}

/// Returns the platform's state in one sentence.
fn headline(it: &Platform) -> (Tone, String) {
    let servers = || it.sites.iter().flat_map(Site::servers);
    let with_tone =
        |tone| servers().filter(move |server| server.tone == tone).collect::<Vec<&Server>>();
    let has_alerts = it.alerts.as_ref().is_some_and(|alerts| !alerts.is_empty());

    let critical = it.alerts.iter().flatten().find(|alert| alert.is_critical);
    if let Some(alert) = critical.filter(|_| with_tone(Tone::Bad).is_empty()) {
        return (Tone::Bad, alert.summary.trim_end_matches('.').to_owned());
    }

    for (tone, complaint) in [(Tone::Bad, "have trouble"), (Tone::Warn, "need attention")] {
        match with_tone(tone).as_slice() {
            [] => {}
            [one] => return (tone, format!("{} {}", one.name, one.state)),
            all => return (tone, format!("{} servers {complaint}", all.len())),
        }
    }

    let (all, unknown) = (servers().count(), with_tone(Tone::Unknown).len());
    if unknown > 0 {
        return (
            Tone::Unknown,
            format!("Checking {}: {} of {all} servers have answered", it.name, all - unknown),
        );
    }

    if it.error.is_some() || is_stale(it.looked) {
        return (Tone::Unknown, format!("The state of {} is not known", it.name));
    }
    if it.unread_alerts.is_some() {
        return (Tone::Unknown, "Everything runs; the alerts are not known".to_owned());
    }
    if has_alerts {
        return (Tone::Warn, "Everything runs; alerts are open".to_owned());
    }
    (Tone::Good, "Everything is healthy".to_owned())
}

/// Splits a text at backticks. The flag is true for parts between backticks, which are commands.
pub(crate) fn parts(text: &str) -> impl Iterator<Item = (bool, &str)> {
    text.split('`').enumerate().map(|(at, part)| (at % 2 == 1, part))
}

#[derive(Template)]
#[template(path = "trial.html")]
struct TrialPage<'a> {
    it: &'a Trial,
    servers: Vec<&'a Server>,
    /// The server selected by default: the database's primary, because its failure is the most
    /// interesting.
    first: &'a str,
    title: String,
    /// Users' requests: total, failed.
    asked: (u64, u64),
    writes: String,
    requests: String,
}

fn trial(platform: &Platform, it: &Trial) -> Result<String, askama::Error> {
    let mut servers: Vec<&Server> = platform.sites.iter().flat_map(Site::servers).collect();
    // Servers with leading roles come first.
    let leads = |server: &Server| server.duties.iter().filter(|duty| duty.leads.is_some()).count();
    servers.sort_by_key(|server| std::cmp::Reverse(leads(server)));

    let is_primary = |server: &&&Server| {
        server.duties.iter().any(|duty| duty.leads.is_some() && duty.text == "Database")
    };
    let first = servers.iter().find(is_primary).or(servers.first());
    let first = first.map_or("", |server| server.name.as_str());

    let (mut title, mut writes, mut requests, mut asked) = Default::default();
    if let Some(run) = &it.run {
        title = match &run.end {
            None => format!("{} loses power", run.server),
            Some(_) if run.cut_s.is_none() => format!("{} did not lose power", run.server),
            Some(end) if end.passed => format!("{} lost power: passed", run.server),
            Some(_) => format!("{} lost power: not passed", run.server),
        };
        asked = run.request_totals();

        let good: Vec<(u64, u64)> = run.writes.iter().map(|count| (*count, 0)).collect();
        writes = chart::bars(&good, run.cut_s, "Acknowledged writes per second");
        let label = format!("Requests per second; {} of {} failed", asked.1, asked.0);
        requests = chart::bars(&run.requests, run.cut_s, &label);
    }

    TrialPage { it, servers, first, title, asked, writes, requests }.render()
}

#[derive(Template)]
#[template(path = "apps.html")]
struct AppsPage<'a> {
    it: &'a Apps,
}

#[derive(Template)]
#[template(path = "data.html")]
struct DataPage<'a> {
    it: &'a Data,
    sections: &'a [Section],
}

impl DataPage<'_> {
    #[expect(clippy::unused_self, reason = "the template calls methods of the page")]
    fn days(&self, it: &Repository) -> String {
        let label =
            format!("{} backups since {}, {} gaps", it.backups.len(), it.from(), it.gaps.len());
        chart::backups(&it.backups, it.until, &it.gaps, now().as_second(), &label)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_old_or_unread_is_not_healthy() {
        let is_healthy = |change: fn(&mut Platform)| {
            let mut model = Model::default();
            model.platform.looked = Some(now());
            change(&mut model.platform);
            Page::Platform.content(&model).unwrap().contains("Everything is healthy")
        };

        assert!(is_healthy(|_| {}));
        assert!(!is_healthy(|it| it.looked = Some(Timestamp::UNIX_EPOCH)));
        assert!(!is_healthy(|it| it.error = Some("the cloud does not answer".to_owned())));
        assert!(!is_healthy(|it| it.unread_alerts = Some("no answer".to_owned())));
    }
}
