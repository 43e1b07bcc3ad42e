//! Arguments of `ennead database`.

use std::str::FromStr as _;

use camino::Utf8PathBuf;
use clap::{Args, Subcommand};
use ennead_database::Identifier;
use ennead_model::{DatabaseName, NodeName};

use super::SurvivorArgs;
use super::vpn::VpnAddArgs;

/// What to do with databases.
#[derive(Debug, Subcommand)]
pub(crate) enum DatabaseCommand {
    /// Show the databases with their owners and sizes
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Show the queries that take the most time, those that run now, and who blocks whom
    Queries(QueriesArgs),
    /// List the sessions of an instance, or end one
    Sessions(SessionsArgs),
    /// Create a database and its user, and print the connection string
    Create {
        /// Name of the database and its user
        name: DatabaseName,
    },
    /// Import a database from a dump, or from the URL on standard input
    Import(ImportArgs),
    /// Write a dump for `pg_restore` to standard output
    Export {
        /// The database
        name: DatabaseName,
    },
    /// Open a local port to a database, and print a URL for it
    Tunnel {
        /// The database
        name: DatabaseName,
        /// Allow changes
        #[arg(long)]
        write: bool,
    },
    /// Give a person a login of their own to one database, without the vault
    ///
    /// Writes a VPN profile that reaches only the database, prints a URL, and runs `ennead up`.
    /// Every statement is audited. `ennead people remove NAME` ends the access.
    Login(LoginArgs),
    /// Delete a database and its users
    Drop {
        /// The database
        name: DatabaseName,
        /// Confirm with the database's name instead of being asked
        #[arg(long, value_name = "NAME")]
        confirm: Option<String>,
    },
    /// Move the primary to a replica; applications wait, and get no errors
    Switchover {
        /// The new primary; default: any synchronous replica
        #[arg(long, value_name = "NODE", value_parser = NodeName::from_str)]
        to: Option<NodeName>,
    },
    /// Force a replica to become the primary after the others are permanently lost
    Promote(SurvivorArgs),
    /// Let a primary that has no replica accept writes, until one is back
    WriteAlone {
        /// Do not ask
        #[arg(long)]
        yes: bool,
    },
}

/// Arguments of `database login`.
#[derive(Debug, Args)]
pub(crate) struct LoginArgs {
    /// The database
    pub(crate) database: DatabaseName,
    #[command(flatten)]
    pub(crate) person: VpnAddArgs,
    /// Allow changes, as the database's owner
    #[arg(long)]
    pub(crate) write: bool,
}

/// Arguments of `database queries`.
#[derive(Debug, Args)]
pub(crate) struct QueriesArgs {
    /// The node to ask, as each one counts its own queries; default: the primary
    #[arg(long, value_parser = NodeName::from_str)]
    pub(crate) node: Option<NodeName>,
    /// Show the query with this ID, and its whole text
    #[arg(long, allow_negative_numbers = true)]
    pub(crate) id: Option<i64>,
    /// Print the queries and sessions as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// Arguments of `database sessions`.
#[derive(Debug, Args)]
pub(crate) struct SessionsArgs {
    /// The node to ask; default: the primary
    #[arg(long, value_parser = NodeName::from_str)]
    pub(crate) node: Option<NodeName>,
    /// End the session with this PID; each node numbers its own, so it needs --node
    #[arg(long, value_name = "PID", requires = "node")]
    pub(crate) end: Option<u32>,
    /// Print JSON
    #[arg(long, conflicts_with = "end")]
    pub(crate) json: bool,
}

/// Arguments of `database import`.
#[derive(Debug, Args)]
pub(crate) struct ImportArgs {
    /// The database on the platform; it must have no tables
    pub(crate) name: DatabaseName,
    /// A plain or custom dump of `pg_dump`
    #[arg(conflicts_with_all = ["follow", "finish"])]
    pub(crate) file: Option<Utf8PathBuf>,
    /// The role with which the application logs in at the source; its settings and policies then
    /// apply here
    #[arg(long, value_name = "ROLE", conflicts_with = "finish")]
    pub(crate) app_role: Option<Identifier>,
    /// Only report what could not be imported
    #[arg(long, conflicts_with = "finish")]
    pub(crate) dry_run: bool,
    /// Keep copying the source's changes until --finish
    #[arg(long, conflicts_with = "finish")]
    pub(crate) follow: bool,
    /// Stop writes in the source, copy the rest, and compare
    #[arg(long)]
    pub(crate) finish: bool,
    /// Stop writes in the source although rows differ
    #[arg(long, requires = "finish")]
    pub(crate) allow_differences: bool,
    /// Do not ask before stopping writes in the source
    #[arg(long, requires = "finish")]
    pub(crate) yes: bool,
}
