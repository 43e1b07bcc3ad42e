//! The actions of a database node.

use std::net::Ipv4Addr;

use ennead_model::{ComponentName, DatabaseName, Node, NodeName, Risk};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::NAME;
use crate::home::Return;
use crate::{COPY_DEADLINE_S, ComponentAction, Subject};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "verb", content = "arguments", rename_all = "kebab-case")]
pub enum Action {
    /// Waits a while for an instance in the home site to create the cluster.
    AwaitFounder(Configure),
    /// Merges settings into those of the cluster.
    Configure(Configure),
    /// Waits until the instance leads or follows. A primary creates the platform's roles.
    BootstrapDatabase(Database),
    /// Waits until the instance leads, or follows closely.
    CatchUp,
    /// Copies the database again if this replica can never follow the primary.
    Rejoin(Member),
    /// Restarts PostgreSQL if its settings, or a new version of Patroni, need that.
    RestartPending(Restart),
    /// Makes a replica the primary, if this instance is the primary.
    HandOverPrimary(HandOver),
    /// Asks once for a switchover, and does not wait for the former primary. For drills, and for
    /// a primary whose disk is full.
    SwitchOver(HandOver),
    /// Makes this replica the primary, although it may lack the last writes.
    Promote(Subject),
    /// Lets this primary commit without a replica, until one is back.
    WriteAlone,
    /// Checks whether the primary can return to the home site, and then runs `TakeOver`.
    ReturnHome(Return),
    /// Moves the primary to the home site.
    TakeOver(Return),
    /// Removes this data directory if it is a copy that has never started.
    DiscardUnstartedCopy(String),
    /// Stops this instance, and moves this data directory to where an operator can read it.
    KeepAside(String),
    /// Examines the databases, for `status` and the metrics.
    Survey,
    /// Restarts this replica whenever its replay hangs, and keeps this primary from committing
    /// alone. Never returns.
    WatchReplay(Watch),
}

impl ComponentAction for Action {
    const COMPONENT: &'static ComponentName = NAME;

    fn timeout_s(&self) -> u32 {
        match self {
            // The cluster has to be created first.
            Self::AwaitFounder(_) | Self::Configure(_) | Self::WriteAlone => 90,
            // A replica may have to catch up first.
            Self::HandOverPrimary(_)
            | Self::SwitchOver(_)
            | Self::ReturnHome(_)
            | Self::TakeOver(_) => 120,
            Self::RestartPending(_) | Self::Promote(_) | Self::Rejoin(_) | Self::KeepAside(_) => {
                200
            }
            // These take longer the more data there is.
            Self::BootstrapDatabase(_)
            | Self::CatchUp
            | Self::DiscardUnstartedCopy(_)
            | Self::Survey
            | Self::WatchReplay(_) => COPY_DEADLINE_S,
        }
    }

    fn risk(&self) -> Risk {
        match self {
            Self::HandOverPrimary(_) => Risk::Restart,
            _ => Risk::None,
        }
    }
}

/// Arguments of `configure` and `await-founder`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Configure {
    /// etcd's client URLs.
    pub endpoints: Vec<String>,
    /// The key under which Patroni keeps the cluster's settings.
    pub key: String,
    pub settings: Value,
}

/// Arguments of `restart-pending`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restart {
    /// Patroni's name of the cluster.
    pub scope: String,
    /// Patroni's name of this member.
    pub member: String,
    /// The cluster's parameters.
    pub parameters: Value,
}

/// Arguments of `bootstrap-database`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Database {
    pub role: DatabaseName,
    /// File with the role's password, as libpq reads it.
    pub passfile: String,
    /// Statements for the platform's database and roles, which print only if they change something.
    pub roles_sql: String,
}

/// Arguments of `rejoin`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Member {
    /// Patroni's name of the cluster.
    pub scope: String,
    /// Patroni's name of this member.
    pub member: String,
}

/// Arguments of `watch-replay`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Watch {
    /// Patroni's name of this member.
    pub member: String,
    /// Its data directory.
    pub data: String,
    /// The parameters of libpq with which it logs in to other members.
    pub login: String,
}

/// Arguments of `hand-over-primary`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct HandOver {
    /// The node that gives up the role.
    pub node: NodeName,
    /// Its private address, which operations send with each step.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<Ipv4Addr>,
    /// The next primary; `None` lets Patroni choose.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<NodeName>,
}

impl HandOver {
    /// Lets Patroni choose the successor of `node`.
    pub fn of(node: &Node) -> Self {
        Self { node: node.name.clone(), address: None, to: None }
    }
}
