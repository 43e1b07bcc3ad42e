//! The command line of `site`. Doc comments are its help texts.

use std::str::FromStr;

use clap::{Args, Subcommand};
use ennead_model::SiteName;

/// What to do with a site.
#[derive(Debug, Subcommand)]
pub(crate) enum SiteCommand {
    /// Give up all other sites, and let this one serve alone
    ///
    /// It says which commits are lost, switches the other servers off, and writes `lost_sites` into
    /// the spec. It is refused while another site still serves.
    Promote(PromoteArgs),
    /// Bring back a site that was given up, with its old servers or with new ones
    Rejoin(RejoinArgs),
}

/// Arguments of `site promote`.
#[derive(Debug, Args)]
pub(crate) struct PromoteArgs {
    /// The site that has survived
    #[arg(value_parser = SiteName::from_str)]
    pub(crate) site: SiteName,
    /// Show the plan without changing anything, also on a healthy platform
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Confirm with the site's name instead of being asked
    #[arg(long, value_name = "NAME")]
    pub(crate) confirm: Option<String>,
    /// Confirm with the platform's name that it may go on if Hetzner switches no server off
    #[arg(long, value_name = "NAME")]
    pub(crate) unfenced: Option<String>,
    /// Print the time of the last commit that is kept, as JSON
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) json: bool,
}

/// Arguments of `site rejoin`.
#[derive(Debug, Args)]
pub(crate) struct RejoinArgs {
    /// The site that was given up
    #[arg(value_parser = SiteName::from_str)]
    pub(crate) site: SiteName,
    /// Show what happens to its old servers without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Confirm with the site's name instead of being asked
    #[arg(long, value_name = "NAME")]
    pub(crate) confirm: Option<String>,
    /// Do not ask before buying anything, or changing the type of a server
    #[arg(long)]
    pub(crate) yes: bool,
}
