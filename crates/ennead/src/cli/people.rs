//! The command line of the people who have a way in.

use clap::{Args, Subcommand};

/// What to do with the people who have access.
#[derive(Debug, Subcommand)]
pub(crate) enum PeopleCommand {
    /// List who has a way in: the vault, SSH, the VPN and deploy keys
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Close all of a person's ways in, and change the secrets that they could read
    ///
    /// Shows its plan first, and rolls everything out by itself. If it is interrupted, run it
    /// again.
    Remove(RemoveArgs),
}

/// Arguments of `people remove`.
#[derive(Debug, Args)]
pub(crate) struct RemoveArgs {
    /// The person's name in `people list`; all of them, if they have several
    #[arg(required = true, value_name = "NAME")]
    pub(crate) names: Vec<String>,
    /// Show the plan without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask
    #[arg(long)]
    pub(crate) yes: bool,
}
