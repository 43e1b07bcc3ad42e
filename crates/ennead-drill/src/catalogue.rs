//! The list of drills, with descriptions for people.

use serde::Serialize;

use crate::fault::Fault;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Drill {
    /// Its name on the command line.
    pub name: &'static str,
    /// The claim that it proves.
    pub proves: &'static str,
    /// Default limit for the longest interruption, in seconds.
    pub rto_limit_s: u32,
}

/// Patroni's lease (20 s), and the additional time if etcd's leader fails too.
const LEASE_S: u32 = 28;

/// Every promise of the spec. Its limits are computed for each case.
pub const ALL: Drill = Drill {
    name: "all",
    proves: "the platform survives what its spec promises, within the computed times, without losing an acknowledged write, and its backups can be restored",
    rto_limit_s: 0,
};

const POWER_LOSS: Drill = Drill {
    name: "power-loss",
    proves: "a server may lose power at any time: writes resume automatically, no acknowledged write is lost, and the server rejoins when power is back",
    rto_limit_s: LEASE_S,
};

const SITE_LOSS: Drill = Drill {
    name: "site-loss",
    proves: "the primary's site may lose power: writes resume in another site, no acknowledged write is lost, and all servers of the site rejoin",
    rto_limit_s: LEASE_S,
};

const PROCESS_KILL: Drill = Drill {
    name: "process-kill",
    proves: "PostgreSQL or Patroni may be killed on the primary: writes resume, there or elsewhere, no acknowledged write is lost, and nobody has to repair anything",
    // A target: no lease has to expire.
    rto_limit_s: 6,
};

const FREEZE: Drill = Drill {
    name: "freeze",
    proves: "the primary's server may freeze for a while: another one takes over, and the old primary writes nothing more and rejoins",
    rto_limit_s: LEASE_S,
};

const DEAD_HOST: Drill = Drill {
    name: "dead-host",
    proves: "the host of the primary's server may die, so that the cloud confirms no power-off: another one takes over when the lease ends, no acknowledged write is lost, and the server rejoins",
    rto_limit_s: LEASE_S,
};

const SWITCHOVER: Drill = Drill {
    name: "switchover",
    proves: "the primary may be moved at any time: applications wait for a moment, get no error and keep their connections, and no acknowledged write is lost",
    // Up to 3 s for open transactions, and 3 to 5 s for Patroni.
    rto_limit_s: 10,
};

const PARTITION: Drill = Drill {
    name: "partition",
    proves: "sites may lose their connection: clients on the side with etcd's majority can write again when the primary's lease ends, no write that was acknowledged on either side is lost, and the other side rejoins when the connection is back",
    // Guards do not fence a primary that its own site still reaches.
    rto_limit_s: LEASE_S,
};

/// A cache node fails.
pub const CACHE_NODE_LOSS: Drill = Drill {
    name: "cache-node-loss",
    proves: "the cache's primary may lose power: a replica takes over, and the lost node becomes its replica when it is back",
    // 3 s of silence, two elections if the first has no winner, and the load balancers' checks.
    rto_limit_s: 13,
};

/// A load balancer fails.
pub const LB_LOSS: Drill = Drill {
    name: "lb-loss",
    proves: "any load balancer may lose power: another one in its site takes over its address",
    // Up to 3 s for Keepalived, and an estimated 5 s for the cloud to move the address.
    rto_limit_s: 8,
};

/// All load balancers of a site fail.
pub const SITE_ENTRY_LOSS: Drill = Drill {
    name: "site-entry-loss",
    proves: "all load balancers of a site may be lost: other sites keep answering, and the DNS record leads only to them",
    // Detected in 30 s, a few seconds for the cloud, 30 s for its name servers, 60 s for resolvers.
    rto_limit_s: 125,
};

/// The site with etcd's majority is lost, and returns.
pub const SITE_PROMOTION: Drill = Drill {
    name: "site-promotion",
    proves: "the larger site may be lost: after `ennead site promote`, another serves alone and has lost only the writes that were announced, and `ennead site rejoin` fails no pooled transaction",
    rto_limit_s: 180,
};

/// A Kubernetes worker fails.
pub const APP_NODE_LOSS: Drill = Drill {
    name: "app-node-loss",
    proves: "any worker may lose power: an application's replicas on other nodes keep serving, and the lost ones are replaced there",
    rto_limit_s: 8,
};

/// A Kubernetes control plane node fails.
pub const CONTROL_NODE_LOSS: Drill = Drill {
    name: "control-node-loss",
    proves: "any control plane node may lose power: workers use the API of the others",
    rto_limit_s: 5,
};

/// A server fails in part.
pub const GRAY_FAILURE: Drill = Drill {
    name: "gray-failure",
    proves: "a server may be half dead, with a bad network, a stalled disk or a frozen HAProxy: users are served again before anybody repairs it, and no acknowledged write is lost",
    rto_limit_s: 60,
};

/// Versions and workers change while users send requests.
pub const DEPLOY_UNDER_LOAD: Drill = Drill {
    name: "deploy-under-load",
    proves: "a deploy, a rollback and draining each worker fail no request",
    rto_limit_s: 0,
};

/// Every node reboots while users send requests.
pub const UPDATE_UNDER_LOAD: Drill = Drill {
    name: "update-under-load",
    proves: "`ennead node update` fails no request, even when every node has to reboot",
    rto_limit_s: 0,
};

/// Users send as many requests as the operator expects.
pub const LOAD: Drill = Drill {
    name: "load",
    proves: "an application answers requests at a given rate without an error, and what each part of the platform spends on one",
    rto_limit_s: 0,
};

/// Faults and operations follow each other at random.
pub const SOAK: Drill = Drill {
    name: "soak",
    proves: "faults and operations may follow each other closely: no acknowledged write is lost, there are never two primaries, and the platform heals by itself",
    rto_limit_s: 0,
};

pub fn list() -> &'static [Drill] {
    &[
        ALL,
        POWER_LOSS,
        SITE_LOSS,
        PROCESS_KILL,
        FREEZE,
        DEAD_HOST,
        SWITCHOVER,
        PARTITION,
        CACHE_NODE_LOSS,
        LB_LOSS,
        SITE_ENTRY_LOSS,
        SITE_PROMOTION,
        APP_NODE_LOSS,
        CONTROL_NODE_LOSS,
        GRAY_FAILURE,
        DEPLOY_UNDER_LOAD,
        UPDATE_UNDER_LOAD,
        LOAD,
        SOAK,
    ]
}

pub fn drill_of(fault: &Fault) -> &'static Drill {
    match fault {
        Fault::PowerLoss { .. } => &POWER_LOSS,
        Fault::SiteLoss { .. } => &SITE_LOSS,
        Fault::ProcessKill { .. } => &PROCESS_KILL,
        Fault::Freeze => &FREEZE,
        Fault::DeadHost => &DEAD_HOST,
        Fault::Switchover => &SWITCHOVER,
        Fault::Partition { .. } => &PARTITION,
    }
}
