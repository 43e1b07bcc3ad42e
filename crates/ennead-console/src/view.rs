//! The data that the pages show. The `ennead` crate fills it in.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::audit_report::Section;

/// How good a state is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Tone {
    /// As it should be.
    Good,
    /// Needs attention.
    Warn,
    /// Wrong.
    Bad,
    /// Not checked yet, or there was no answer.
    #[default]
    Unknown,
}

impl Tone {
    /// Returns the class in the style sheet.
    pub fn class(self) -> &'static str {
        match self {
            Self::Good => "good",
            Self::Warn => "warn",
            Self::Bad => "bad",
            Self::Unknown => "unknown",
        }
    }
}

/// All data at one point in time.
#[derive(Debug, Clone, Default)]
pub struct Model {
    /// The "Platform" page.
    pub platform: Platform,
    /// The "Try it" page.
    pub trial: Trial,
    /// The "Applications" page.
    pub apps: Apps,
    /// The "Data" page.
    pub data: Data,
    /// The "Availability" page.
    pub availability: Vec<Section>,
    /// The "Events" page.
    pub events: Vec<Section>,
    /// When the last observation for each of those pages began.
    pub observed: Observed,
    /// Whether the cloud has said where the servers are.
    pub has_addresses: bool,
}

/// Each time is `None` before the page's first observation has ended.
#[derive(Debug, Clone, Copy, Default)]
pub struct Observed {
    pub apps: Option<Timestamp>,
    pub data: Option<Timestamp>,
    pub availability: Option<Timestamp>,
    pub events: Option<Timestamp>,
}

/// What is stored, and how safe it is.
#[derive(Debug, Clone, Default)]
pub struct Data {
    /// Why the list of backups is unavailable.
    pub error: Option<String>,
    /// The backup repositories.
    pub repositories: Vec<Repository>,
    /// Each instance of the database.
    pub databases: Vec<Database>,
    /// Metrics of the cache: name, and value with unit.
    pub cache: Vec<(&'static str, String)>,
    /// The primary's heaviest queries, and those that run now.
    pub queries: Vec<Section>,
}

impl Data {
    /// Returns whether there is any backup.
    pub fn has_backups(&self) -> bool {
        self.repositories.iter().any(|repository| !repository.backups.is_empty())
    }
}

/// A backup repository. Times are Unix timestamps.
#[derive(Debug, Clone, Default)]
pub struct Repository {
    pub name: String,
    /// Its state.
    pub tone: Tone,
    /// The period to which it can restore, as a text for people.
    pub text: String,
    /// When each backup was finished.
    pub backups: Vec<i64>,
    /// The latest time to which it can restore.
    pub until: i64,
    /// Periods to which it cannot restore, because WAL is missing.
    pub gaps: Vec<(i64, i64)>,
    /// Further remarks, for example whether a restore was tested.
    pub notes: Vec<String>,
}

impl Repository {
    /// Returns when the first backup was finished.
    pub fn from(&self) -> String {
        let first = self.backups.first().and_then(|first| Timestamp::from_second(*first).ok());
        first.map_or_default(|first| first.strftime("%Y-%m-%d %H:%M UTC").to_string())
    }
}

/// An instance of the database.
#[derive(Debug, Clone, Default)]
pub struct Database {
    pub server: String,
    /// For example `primary`.
    pub role: String,
    /// How many replicas follow the primary, or how far a replica is behind.
    pub replication: String,
    /// How many clients are connected.
    pub connections: String,
}

/// The applications and what is being done to them.
#[derive(Debug, Clone, Default)]
pub struct Apps {
    /// Whether Kubernetes has answered yet.
    pub is_known: bool,
    /// Why the data may be out of date.
    pub error: Option<String>,
    /// All applications in the spec.
    pub apps: Vec<App>,
    /// The last action on one of them.
    pub action: Option<Action>,
}

/// An application.
#[derive(Debug, Clone, Default)]
pub struct App {
    pub name: String,
    /// Its state.
    pub tone: Tone,
    pub state: String,
    /// The servers with its replicas.
    pub nodes: Vec<String>,
    /// Its metrics: name, and value with unit.
    pub figures: Vec<(&'static str, String)>,
    /// Deployed versions, newest first.
    pub versions: Vec<Version>,
    /// Whether there is an earlier working version to roll back to.
    pub can_return: bool,
}

/// A version that was deployed.
#[derive(Debug, Clone, Default)]
pub struct Version {
    /// When it was deployed.
    pub built: String,
    /// Its commit, and who deployed it.
    pub origin: String,
    /// What happened to it.
    pub state: String,
}

/// An action. While it is running, its tone is [`Tone::Unknown`].
#[derive(Debug, Clone, Default)]
pub struct Action {
    /// A text for people.
    pub text: String,
    /// How it ended.
    pub tone: Tone,
}

/// The servers and their state.
#[derive(Debug, Clone, Default)]
pub struct Platform {
    pub name: String,
    /// Its sites, each with its servers.
    pub sites: Vec<Site>,
    /// What is wrong, and how to fix it.
    pub error: Option<String>,
    /// When the oldest of the servers' states was asked for; `None` before the first check.
    pub looked: Option<Timestamp>,
    /// The CPU and memory usage of each server.
    pub load: BTreeMap<String, Load>,
    /// Metrics of users' requests and of the database.
    pub lines: Vec<Line>,
    /// Firing alerts; `None` if no Alertmanager answered.
    pub alerts: Option<Vec<Alert>>,
    /// Why `alerts` is `None`, if the platform has monitoring.
    pub unread_alerts: Option<String>,
    /// What is silenced, and until when. `alerts` lacks those.
    pub silences: Vec<String>,
    /// Whether the platform survives if one more server fails.
    pub reserve: Reserve,
}

/// Whether the platform survives if one more server fails.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Reserve {
    /// Unknown, because the servers' state is unknown.
    #[default]
    Unknown,
    /// Any server may fail.
    Any,
    /// Any server except these may fail. Empty if all servers are already down.
    Without(Vec<String>),
}

#[derive(Debug, Clone, Default)]
pub struct Site {
    pub name: String,
    /// The cloud's location.
    pub location: String,
    /// Its tiers, in the same order for all sites. A tier without servers here is empty.
    pub tiers: Vec<Tier>,
}

impl Site {
    /// Returns the number of columns in which servers are shown.
    pub fn columns(&self) -> usize {
        self.tiers.iter().map(|tier| tier.servers.len()).max().unwrap_or(1).clamp(1, 3)
    }

    pub fn servers(&self) -> impl Iterator<Item = &Server> {
        self.tiers.iter().flat_map(|tier| &tier.servers)
    }
}

/// The servers of a tier in one site.
#[derive(Debug, Clone, Default)]
pub struct Tier {
    pub name: String,
    pub servers: Vec<Server>,
}

#[derive(Debug, Clone, Default)]
pub struct Server {
    pub name: String,
    /// Its state.
    pub tone: Tone,
    /// Its state, as a phrase that follows its name: `is off`.
    pub state: String,
    /// Its duties, the most important first.
    pub duties: Vec<Duty>,
    /// Its problems, each with the reason.
    pub problems: Vec<(String, String)>,
}

/// How busy a server is, in percent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Load {
    pub cpu: u8,
    pub memory: u8,
}

/// A duty of a server.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Duty {
    /// A text for people, for example `Database`.
    pub text: String,
    /// What only this server has: the role `primary`, or a public address.
    pub leads: Option<String>,
}

/// A metric over the last hour.
#[derive(Debug, Clone, Default)]
pub struct Line {
    /// The metric's name.
    pub title: &'static str,
    /// The newest value with its unit.
    pub now: String,
    /// Pairs of time, in seconds since 1970, and value.
    pub points: Vec<(f64, f64)>,
    /// Whether any value above 0 is bad.
    pub is_bad: bool,
}

impl Line {
    /// Returns whether the metric shows a problem.
    pub fn alarms(&self) -> bool {
        self.is_bad && self.points.iter().any(|(_, value)| *value > 0.0)
    }
}

/// A firing alert.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Alert {
    pub name: String,
    /// What is wrong.
    pub summary: String,
    /// Number of other servers with the same alert.
    pub more: usize,
    /// What to do.
    pub runbook: String,
    /// How long it has been firing.
    pub since: String,
    /// The paths of the pages with its charts and its log lines.
    pub links: [String; 2],
    /// Whether its severity is critical.
    pub is_critical: bool,
}

/// Data of the "Try it" page, on which people cut power to a server.
#[derive(Debug, Clone, Default)]
pub struct Trial {
    /// Whether the spec allows drills.
    pub is_allowed: bool,
    /// The current or last run.
    pub run: Option<Run>,
    /// The reports of earlier drills, newest first.
    pub reports: Vec<Report>,
}

/// The report of a drill.
#[derive(Debug, Clone)]
pub struct Report {
    /// The name of its directory.
    pub name: String,
    /// Its page.
    pub path: String,
    pub started: String,
    pub drill: String,
    pub tone: Tone,
    pub verdict: &'static str,
}

impl Trial {
    /// Returns whether a run is in progress.
    pub fn is_running(&self) -> bool {
        self.run.as_ref().is_some_and(|run| run.end.is_none())
    }
}

/// A run: one server loses power.
#[derive(Debug, Clone, Default)]
pub struct Run {
    pub server: String,
    /// The milestones so far, oldest first.
    pub events: Vec<Event>,
    /// The current phase.
    pub now: String,
    /// When the power was cut, in seconds since the start of the charts, which is when writes
    /// became steady.
    pub cut_s: Option<f64>,
    /// Number of acknowledged writes in each second of the charts.
    pub writes: Vec<u64>,
    /// Number of users' requests in each second of the charts: answered, failed.
    pub requests: Vec<(u64, u64)>,
    /// The result; `None` while it is running.
    pub end: Option<End>,
}

/// A milestone of the run, such as the first write after the failure.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Event {
    /// Seconds since the power was cut.
    pub after_s: f64,
    /// What happened.
    pub text: String,
}

/// The result of a run.
#[derive(Debug, Clone, Default)]
pub struct End {
    pub passed: bool,
    /// Why the run did not pass.
    pub reasons: Vec<String>,
    /// The longest time without an acknowledged write, in seconds.
    pub stopped_s: Option<f64>,
    /// Number of acknowledged writes, and how many of them were lost.
    pub writes: (u64, u64),
    /// The directory of the evidence.
    pub evidence: String,
    /// The picture of the evidence, as SVG.
    pub picture: String,
}

impl Run {
    /// Returns the number of users' requests so far: total, failed.
    pub fn request_totals(&self) -> (u64, u64) {
        let sum =
            |(all, failed), (answered, lost): &(u64, u64)| (all + answered + lost, failed + lost);
        self.requests.iter().fold((0, 0), sum)
    }
}
