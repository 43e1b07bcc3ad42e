//! The command line of the people who have access.

use clap::{Args, Subcommand};

/// What to do with the people who have access.
#[derive(Debug, Subcommand)]
pub(crate) enum PeopleCommand {
    /// List who has access: to the vault, by SSH, by VPN, to a database or with a deploy key
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Add an operator, who can then read all secrets and run every command
    ///
    /// Encrypts the vault for their key too, and prints the remaining steps. For access to the
    /// private networks alone, use `ennead vpn add`.
    Add {
        /// Name of the person
        name: String,
        /// The public key that `ennead people key` prints on their machine: age1...
        key: String,
        /// Accept a key that was removed before
        #[arg(long)]
        returning: bool,
    },
    /// Print your public key, with which an operator can add you
    Key,
    /// Revoke all of a person's access, and rotate the secrets that they could read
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
