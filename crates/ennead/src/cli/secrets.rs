//! The command line of secrets and certificates. Doc comments are its help texts.

use std::str::FromStr;

use clap::{Args, Subcommand};
use ennead_model::{AppName, NodeName};

/// What to do with the platform's secrets.
#[derive(Debug, Subcommand)]
pub(crate) enum SecretsCommand {
    /// List secrets without their values
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Set a secret from standard input; `up` rolls it out
    Set {
        /// Name of the secret
        name: String,
        /// Set it to the empty text, and read nothing
        #[arg(long)]
        empty: bool,
    },
    /// Delete a secret that the spec no longer uses
    Remove {
        /// Name of the secret
        name: String,
        /// Confirm with the secret's name instead of being asked
        #[arg(long, value_name = "NAME")]
        confirm: Option<String>,
    },
    /// Set the secrets of an application from an .env file on standard input
    Import {
        /// Application
        #[arg(value_parser = AppName::from_str)]
        app: AppName,
    },
    /// Edit all secrets in $EDITOR
    Edit,
    /// Replace a secret with a random value; `up` rolls it out
    Rotate {
        /// Name of the secret
        #[arg(required_unless_present = "all")]
        name: Option<String>,
        /// After a leak: rotate all secrets, roll them out, and list the remaining manual steps
        #[arg(long, conflicts_with = "name")]
        all: bool,
        /// With --all: show the plan without changing anything
        #[arg(long, conflicts_with = "name")]
        dry_run: bool,
        /// With --all: do not ask
        #[arg(long, conflicts_with = "name")]
        yes: bool,
    },
    /// List or remove the keys that open the vault; `people add` adds one
    #[command(subcommand)]
    Recipients(RecipientsCommand),
}

/// What to do with the people who can read the secrets.
#[derive(Debug, Subcommand)]
pub(crate) enum RecipientsCommand {
    /// List who can read the secrets
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove only somebody's key; `people remove` also changes the secrets that they know
    Remove {
        /// Name or public key
        who: String,
        /// Allow removing yourself
        #[arg(long)]
        own: bool,
    },
}

/// What to do with the platform's certificates.
#[derive(Debug, Subcommand)]
pub(crate) enum CertsCommand {
    /// List certificates and when they expire
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Renew certificates now; `up` rolls them out
    Rotate(CertsRotateArgs),
}

/// Arguments of `cert rotate`.
#[derive(Debug, Args)]
pub(crate) struct CertsRotateArgs {
    /// Renew only certificates of this node
    #[arg(long, value_name = "NODE", value_parser = NodeName::from_str)]
    pub(crate) node: Option<NodeName>,
    /// Renew only certificates of this name, for example etcd-peer
    #[arg(long, value_name = "NAME")]
    pub(crate) name: Option<String>,
    /// Start the next of three phases to replace the CA; run `up` after each
    #[arg(long, conflicts_with_all = ["node", "name"])]
    pub(crate) ca: bool,
}
