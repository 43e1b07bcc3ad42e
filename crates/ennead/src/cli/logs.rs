//! The command line of `ennead logs`.

use std::str::FromStr;

use clap::{Args, ValueEnum};
use ennead_components::logs::{self, Search};
use ennead_model::{AppName, NodeName};

use super::period::Period;

/// Arguments of `logs`.
#[derive(Debug, Args)]
pub(crate) struct LogsArgs {
    /// An application, then words that each line must contain. `time*` matches words that begin
    /// with `time`, `FIELD:VALUE` searches a field, for example `'status:>=499'` or
    /// `_SYSTEMD_UNIT:patroni.service`
    #[arg(value_name = "APP|WORDS")]
    pub(crate) words: Vec<String>,
    /// Only lines from this node
    #[arg(long, value_parser = NodeName::from_str)]
    pub(crate) node: Option<NodeName>,
    /// Only lines of this severity or worse
    #[arg(long)]
    pub(crate) level: Option<Level>,
    #[command(flatten)]
    pub(crate) period: Period,
    /// Keep printing new lines
    #[arg(long, short, conflicts_with_all = ["web", "until"])]
    pub(crate) follow: bool,
    /// Newest lines to print [default: 50, with --since 10000]
    #[arg(long, short = 'n', value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) lines: Option<u32>,
    /// Open the search page instead
    #[arg(long)]
    pub(crate) web: bool,
    /// Print each line as JSON
    #[arg(long, conflicts_with = "web")]
    pub(crate) json: bool,
}

/// How severe a line is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Level {
    /// Errors.
    Error,
    /// Warnings and errors.
    Warning,
    /// Everything except debug messages.
    Info,
}

impl LogsArgs {
    /// Returns how many lines to print at most.
    pub(crate) fn count(&self) -> u32 {
        self.lines.unwrap_or(if self.period.since.is_some() { 10_000 } else { 50 })
    }

    /// Returns the search. `app` is the first word, if that is an application.
    pub(crate) fn search(&self, app: Option<AppName>) -> Search {
        let level = self.level.map(|level| match level {
            Level::Error => logs::Level::Error,
            Level::Warning => logs::Level::Warning,
            Level::Info => logs::Level::Info,
        });
        let words = self.words[usize::from(app.is_some())..].to_vec();
        let Period { since, until } = self.period;
        Search { app, node: self.node.clone(), level, since, until, words }
    }
}
