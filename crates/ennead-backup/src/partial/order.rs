//! What the units of a partial restore are told, and what they tell each other.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;

use ennead_components::backup::arguments::Target;
use ennead_database::superuser::{Blueprint, Request};
use ennead_database::{Disk, Identifier, Password, Text};
use ennead_model::{DatabaseName, NodeName};
use serde::{Deserialize, Serialize};

use crate::restore::copy::{Copy, Table};

/// The input of `ennead node restore`. It has secrets.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Order {
    Copy(Box<CopyOrder>),
    Load(Box<LoadOrder>),
    /// Waits for a database of this name, and ends its sessions.
    Disconnect(DatabaseName),
}

/// The work of the copy's node.
#[derive(Debug, Serialize, Deserialize)]
pub struct CopyOrder {
    pub copy: Copy,
    /// `None` to use the copy that is there.
    pub make: Option<Make>,
    /// `None` if nothing is restored from it.
    pub serve: Option<(Wanted, Channel)>,
}

/// The arguments of [`Copy::make`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Make {
    pub target: Option<Target>,
    pub skipped: usize,
    /// The only database that is needed, if that is known.
    pub only: Option<Identifier>,
}

/// The work of the primary's node.
#[derive(Debug, Serialize, Deserialize)]
pub struct LoadOrder {
    pub wanted: Wanted,
    pub channel: Channel,
    /// PostgreSQL's major version.
    pub version: u32,
    /// The disks of the replicas that have answered, when the restore began.
    pub replicas: Vec<(NodeName, Disk)>,
    /// The requests that let applications use a restored database.
    pub admission: Vec<Request>,
    /// The extensions that the spec allows in a restored database.
    pub extensions: BTreeSet<String>,
    /// After this many seconds without progress, it is stopped.
    pub stall_s: u64,
}

/// What the operator has asked for, and agreed to.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Wanted {
    pub object: Object,
    /// Whether the superuser reads and loads it.
    pub is_superuser: bool,
}

/// What is restored.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Object {
    Database(Names),
    Table {
        /// `None` for whichever database of the copy has it.
        database: Option<Identifier>,
        table: Table,
        /// The databases in which its rows may be replaced.
        replaces_in: Vec<Identifier>,
    },
}

/// The names of a database that is restored.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Names {
    /// In the copy.
    pub original: DatabaseName,
    /// While it is being filled.
    pub unfinished: DatabaseName,
    /// From then on.
    pub name: DatabaseName,
    /// For the database that has that name now; `None` if none may be replaced.
    pub keep_as: Option<DatabaseName>,
}

impl Object {
    /// Returns the database that is likely to be changed, if that is known without the copy.
    pub fn destination(&self) -> Option<Identifier> {
        match self {
            Self::Database(names) => Some((&names.name).into()),
            Self::Table { database, replaces_in, .. } => {
                database.as_ref().or(replaces_in.first()).cloned()
            }
        }
    }

    /// Returns the database of the copy that is read, if the operator has named it.
    pub fn source(&self) -> Option<Identifier> {
        match self {
            Self::Database(names) => Some((&names.original).into()),
            Self::Table { database, .. } => database.clone(),
        }
    }
}

/// The way from the primary's node to the copy.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Channel {
    /// Where the copy's node listens.
    pub address: SocketAddrV4,
    /// A certificate for [`Channel::NAME`] and its key, as PEM. They are made for this one attempt,
    /// and both ends accept no other.
    pub certificate: String,
    pub key: Password,
}

impl Channel {
    pub const NAME: &str = "restore.invalid";
}

/// What the copy's node has found. The primary's node trusts it no more than the copy.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Offer {
    Database {
        blueprint: Box<Blueprint>,
        bytes: u64,
        /// The tables that have left a publication of Supabase.
        unpublished: Vec<Text>,
    },
    Table {
        database: Identifier,
        owner: Identifier,
    },
}
