//! The command line of `ennead alerts`.

use clap::{Args, Subcommand};
use ennead_platform::app_rules::parse_duration;
use jiff::SignedDuration;

/// The longest silence. After that, a forgotten problem is heard of again.
const SILENCE_MAX: SignedDuration = SignedDuration::from_hours(30 * 24);

/// Arguments of `alerts`.
#[derive(Debug, Args)]
pub(crate) struct AlertsArgs {
    /// Print the firing alerts that are not silenced, or the answers to a test, as JSON
    #[arg(long, global = true)]
    pub(crate) json: bool,
    #[command(subcommand)]
    pub(crate) command: Option<AlertsCommand>,
}

/// What to do with an alert.
#[derive(Debug, Subcommand)]
pub(crate) enum AlertsCommand {
    /// Stop the notifications of an alert for a while
    Silence {
        /// The alert's name, for example DiskFull
        name: String,
        /// How long, for example 30m, 2h or 7d
        #[arg(long = "for", value_name = "TIME", value_parser = parse_length)]
        #[arg(required_unless_present = "end")]
        length: Option<SignedDuration>,
        /// End the silence now
        #[arg(long, conflicts_with = "length")]
        end: bool,
    },
    /// Send a critical test alert to each receiver, and print its answer
    Test,
}

fn parse_length(text: &str) -> Result<SignedDuration, &'static str> {
    let allowed = SignedDuration::from_mins(1)..=SILENCE_MAX;
    let length = parse_duration(text).filter(|it| allowed.contains(it));
    length.ok_or("expected a time from 1m to 30d, for example 2h")
}
