//! The command line of the audit log.

use camino::Utf8PathBuf;
use clap::{Args, Subcommand};

use super::period::Period;

/// What to do with the audit log.
#[derive(Debug, Subcommand)]
pub(crate) enum AuditCommand {
    /// Show who changed what, newest last
    Show(AuditShowArgs),
    /// Check whether the log was tampered with
    Verify(AuditVerifyArgs),
    /// Write an HTML report for a manager or an auditor: availability, drills, changes, access
    Report(ReportArgs),
}

/// Arguments of `audit show`.
#[derive(Debug, Args)]
pub(crate) struct AuditShowArgs {
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) period: Period,
    /// Newest runs to show [default: 20, with --since all]
    #[arg(short, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) n: Option<u32>,
}

/// Arguments of `audit verify`.
#[derive(Debug, Args)]
pub(crate) struct AuditVerifyArgs {
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Also compare with the copies on nodes
    #[arg(long)]
    pub(crate) nodes: bool,
}

/// Arguments of `audit report`.
#[derive(Debug, Args)]
pub(crate) struct ReportArgs {
    /// Number of days to cover
    #[arg(long, value_name = "DAYS", default_value = "90d", value_parser = days)]
    pub(crate) since: u16,
    /// The HTML file to write
    #[arg(long, value_name = "FILE", default_value = "report.html")]
    pub(crate) out: Utf8PathBuf,
    /// Print JSON instead
    #[arg(long, conflicts_with = "out")]
    pub(crate) json: bool,
}

fn days(text: &str) -> Result<u16, &'static str> {
    let days = text.trim_end_matches('d').parse().ok().filter(|days| *days > 0);
    days.ok_or("expected a number of days, for example 90d")
}
