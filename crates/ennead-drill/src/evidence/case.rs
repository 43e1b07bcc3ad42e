//! One failure that a drill has caused, and what clients noticed.

use std::time::Duration;

use ennead_host::clock::now;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::checker::Measured;
use crate::history::History;
use crate::report::RunReport;
use crate::traffic::impact::Impact;

/// A shorter pause, in seconds, counts as none. Even a healthy platform has gaps between answers.
pub(crate) const PAUSE_MIN_S: u32 = 2;

/// How a case has ended, from best to worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    Passed,
    /// It did not run, or not to its end.
    #[default]
    NotProven,
    Failed,
}

impl Ending {
    pub fn word(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::NotProven => "not proven",
            Self::Failed => "failed",
        }
    }
}

/// How long a client may go without service, in seconds.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Limit {
    /// What `check --survive` has computed; null for drills with a limit of their own.
    pub computed_s: Option<u32>,
    /// What the case was judged by; null if any pause is allowed.
    pub limit_s: Option<f64>,
}

impl Limit {
    pub(crate) const NONE: Self = Self { computed_s: None, limit_s: None };

    pub(crate) fn fixed(limit: Duration) -> Self {
        Self { computed_s: None, limit_s: Some(limit.as_secs_f64()) }
    }
}

/// What a client that writes to the database has noticed.
#[derive(Debug, Serialize)]
pub struct Writes {
    #[serde(flatten)]
    pub limit: Limit,
    /// The longest time without an acknowledged write.
    pub pause_s: f64,
    pub acknowledged: u64,
    /// Includes those of a client beyond a partition.
    pub lost: u64,
}

/// What those who send requests have noticed.
#[derive(Debug, Serialize)]
pub struct Visitors {
    #[serde(flatten)]
    pub limit: Limit,
    /// The longest time in which requests kept failing, or were slow.
    pub pause_s: f64,
    pub sent: usize,
    pub failed: usize,
    /// For each second, how many requests went well and how many did not.
    pub seconds: Vec<[u32; 2]>,
    /// When the fault was requested among those seconds; 0 if there was no single fault.
    pub fault_s: f64,
}

#[derive(Debug, Serialize)]
pub struct Case {
    /// A word for `--only`, such as `site:west`.
    pub name: String,
    pub title: String,
    pub ending: Ending,
    /// Why it has not passed.
    pub reasons: Vec<String>,
    /// What else was seen.
    pub details: Vec<String>,
    pub started: Timestamp,
    /// For `drill all`: how many failures it has caused. Each reboot counts as one.
    #[serde(skip)]
    pub(crate) caused: usize,
    pub writes: Option<Writes>,
    pub visitors: Option<Visitors>,
    /// The course of a fault of the database.
    pub run: Option<RunReport>,
    #[serde(skip)]
    pub(super) histories: Vec<History>,
}

impl Case {
    /// Returns a case that begins now, and has passed unless a reason is added.
    pub(crate) fn new(name: String, title: String) -> Self {
        Self {
            name,
            title,
            ending: Ending::Passed,
            reasons: Vec::new(),
            details: Vec::new(),
            started: now(),
            caused: 0,
            writes: None,
            visitors: None,
            run: None,
            histories: Vec::new(),
        }
    }

    pub(crate) fn fail(&mut self, reason: impl Into<String>) {
        self.ending = Ending::Failed;
        self.reasons.push(reason.into());
    }

    /// Notes why nothing is proven. A failure stays one.
    pub(crate) fn leave_unproven(&mut self, reason: impl Into<String>) {
        self.ending = self.ending.max(Ending::NotProven);
        self.reasons.push(reason.into());
    }

    /// Adds a run with its measurements and its verdict.
    pub(crate) fn add_run(&mut self, run: RunReport, limit: Limit) {
        self.started = run.started;
        if let Some(measured) = &run.measured {
            self.add_writes(measured, run.history.clone(), limit);
        }
        if let (Some(writes), Some(beyond)) = (&mut self.writes, &run.beyond) {
            writes.lost += beyond.lost.len();
            self.details.push(format!(
                "a client on the other side had {} writes acknowledged",
                beyond.acknowledged
            ));
        }
        for reason in &run.verdict.reasons {
            self.fail(reason);
        }
        self.run = Some(run);
    }

    /// Adds what one more client has measured, without judging it.
    pub(crate) fn add_writes(&mut self, measured: &Measured, history: History, limit: Limit) {
        let writes =
            self.writes.get_or_insert(Writes { limit, pause_s: 0.0, acknowledged: 0, lost: 0 });
        writes.pause_s = writes.pause_s.max(Duration::from_micros(measured.rto_us).as_secs_f64());
        writes.acknowledged += measured.acknowledged;
        writes.lost += measured.lost.len();
        self.histories.push(history);
    }

    /// Adds what visitors have noticed, without judging it.
    pub(crate) fn add_visitors(&mut self, impact: &Impact, fault: Duration, limit: Limit) {
        self.visitors = Some(Visitors {
            limit,
            pause_s: impact.longest_outage.as_secs_f64(),
            sent: impact.sent,
            failed: impact.failed,
            seconds: impact.seconds.clone(),
            fault_s: fault.as_secs_f64(),
        });
    }
}
