//! Plans a fault for a platform in its steady state: what to break, which nodes must recover, which
//! may be primary afterwards, and where the client runs. Pure.

#[cfg(test)]
mod tests;

use ennead_model::{ComponentName, Fleet, Node, NodeName, SiteName, components};

use crate::error::DrillError;
use crate::fault::{Fault, LabFault, Process, Target};
use crate::steady::{POSTGRES, Steady, probe_node};

const ETCD: &ComponentName = components::ETCD;
pub(crate) const POOLER: &ComponentName = components::POOLER;

/// How to break something.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Break {
    /// The cloud cuts power to all these nodes at the same time. The repair switches them on.
    CutPower(Vec<NodeName>),
    /// A process is killed. There is nothing to repair.
    Kill { node: NodeName, process: Process },
    /// The nodes of each side drop all packets of the other side. The repair removes those rules.
    Separate([Vec<NodeName>; 2]),
    /// The lab injects a fault. The repair ends it. After a freeze or a dead host, the repair also
    /// switches the servers on, because a guard may have switched them off.
    Order(LabFault),
    /// A planned switchover from this node to the replica that Patroni chooses, as for maintenance.
    /// There is nothing to repair.
    Switchover(NodeName),
}

/// A planned switchover.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    /// The old primary.
    pub from: NodeName,
    /// The new primary.
    pub to: NodeName,
}

/// The plan of one run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    /// A switchover to make before the fault. Afterwards, the platform is observed and the run is
    /// planned again.
    pub first: Option<Move>,
    /// How to cause the fault.
    pub breaks: Break,
    /// A description of the fault, for example `db-1` or `site west (db-1, app-1)`.
    pub what: String,
    /// Nodes that the fault affects and that must recover; the report names the first.
    pub touched: Vec<NodeName>,
    /// Whether a node outside `touched` must become primary during the fault.
    pub takeover: bool,
    /// Where the probe runs.
    pub probe: NodeName,
    /// Where a second probe runs, on the other side of a partition. None of its acknowledged writes
    /// may be lost.
    pub beyond: Option<NodeName>,
}

impl Fault {
    /// Plans a run.
    ///
    /// # Errors
    /// [`DrillError`] if the fault does not apply to this platform, or if the database could not
    /// survive it. [`DrillError::NoReplica`] may be temporary.
    pub fn plan(&self, steady: &Steady, fleet: &Fleet) -> Result<Plan, DrillError> {
        let primary = || steady.primary.clone();
        match self {
            Self::PowerLoss { targets } => power_loss(fleet, steady, targets),
            Self::SiteLoss { site } => {
                let home = fleet.nodes.get(&steady.primary).map(|node| &node.site);
                match site.as_ref().or(home) {
                    Some(site) => site_loss(fleet, steady, site),
                    None => Err(DrillError::NoNode { node: primary() }),
                }
            }
            Self::ProcessKill { process } => {
                let breaks = Break::Kill { node: primary(), process: *process };
                let what = format!("{process} on {}", steady.primary);
                let plan = one(fleet, steady, &steady.primary, breaks)?;
                // Patroni may restart the process before a replica takes over.
                Ok(Plan { takeover: false, what, ..plan })
            }
            Self::Freeze => {
                let servers = vec![steady.primary.to_string()];
                one(fleet, steady, &steady.primary, Break::Order(LabFault::Freeze { servers }))
            }
            Self::DeadHost => {
                let servers = vec![steady.primary.to_string()];
                one(fleet, steady, &steady.primary, Break::Order(LabFault::DeadHost { servers }))
            }
            Self::Switchover => {
                successor(fleet, steady, |_| true)?;
                let breaks = Break::Switchover(primary());

                // Run the probe where applications run.
                let Some(worker) = fleet.running(POOLER).next() else {
                    return one(fleet, steady, &steady.primary, breaks);
                };
                let (what, probe) = (steady.primary.to_string(), worker.name.clone());
                let touched = vec![primary()];
                Ok(Plan { first: None, breaks, what, touched, takeover: true, probe, beyond: None })
            }
            Self::Partition { sites } => partition(fleet, steady, sites.as_ref()),
        }
    }
}

impl Plan {
    /// Makes it the worst case: if the fault hits a replica, the primary moves there first.
    ///
    /// # Errors
    /// [`DrillError::NoReplica`], until that replica is synchronous.
    pub fn hitting_the_primary(self, steady: &Steady, fleet: &Fleet) -> Result<Self, DrillError> {
        let is_hit = |node: &Node| self.touched.contains(&node.name);
        if self.touched.contains(&steady.primary) || !fleet.running(POSTGRES).any(is_hit) {
            return Ok(self);
        }
        let to = successor(fleet, steady, is_hit)?;
        Ok(Self { first: Some(Move { from: steady.primary.clone(), to }), ..self })
    }
}

/// Plans a fault that affects one node.
fn one(fleet: &Fleet, steady: &Steady, node: &NodeName, breaks: Break) -> Result<Plan, DrillError> {
    let touched = vec![node.clone()];
    Ok(Plan {
        first: None,
        breaks,
        what: node.to_string(),
        takeover: *node == steady.primary,
        probe: probe_for(fleet, &touched, node.as_str())?,
        beyond: None,
        touched,
    })
}

fn power_loss(fleet: &Fleet, steady: &Steady, targets: &[Target]) -> Result<Plan, DrillError> {
    let mut touched = Vec::new();
    for target in targets {
        let node = match target {
            Target::Primary => &steady.primary,
            Target::Node(node) if fleet.nodes.contains_key(node) => node,
            Target::Node(node) => return Err(DrillError::NoNode { node: node.clone() }),
        };
        if !touched.contains(node) {
            touched.push(node.clone());
        }
    }

    let what = joined(&touched);
    if touched.len() > 1 {
        survives(fleet, &touched, &format!("the group {what}"))?;
    }
    touched.sort_by_key(|node| *node != steady.primary);
    Ok(Plan {
        first: None,
        breaks: Break::CutPower(touched.clone()),
        takeover: touched.contains(&steady.primary),
        probe: probe_for(fleet, &touched, &what)?,
        beyond: None,
        what,
        touched,
    })
}

fn site_loss(fleet: &Fleet, steady: &Steady, site: &SiteName) -> Result<Plan, DrillError> {
    if !fleet.sites.contains_key(site) {
        return Err(DrillError::NoSite { site: site.clone() });
    }

    let in_site = |node: &Node| node.site == *site;
    let mut touched = names(fleet, in_site);
    survives(fleet, &touched, &format!("site {site}"))?;

    let runs_database = fleet.running(POSTGRES).any(in_site);
    let is_home = touched.contains(&steady.primary);
    let first = if runs_database && !is_home {
        let to = successor(fleet, steady, in_site)?;
        Some(Move { from: steady.primary.clone(), to })
    } else {
        None
    };

    touched.sort_by_key(|node| *node != steady.primary);
    Ok(Plan {
        first,
        breaks: Break::CutPower(touched.clone()),
        what: format!("site {site} ({})", joined(&touched)),
        takeover: runs_database,
        probe: probe_for(fleet, &touched, &format!("site {site}"))?,
        beyond: None,
        touched,
    })
}

fn partition(
    fleet: &Fleet,
    steady: &Steady,
    sites: Option<&(SiteName, Option<SiteName>)>,
) -> Result<Plan, DrillError> {
    let home = fleet.nodes.get(&steady.primary).map(|node| &node.site);
    let (one, other) = (sites.map(|it| &it.0).or(home), sites.and_then(|it| it.1.as_ref()));
    if let Some(site) = [one, other].into_iter().flatten().find(|it| !fleet.sites.contains_key(*it))
    {
        return Err(DrillError::NoSite { site: site.clone() });
    }

    let from = names(fleet, |node| Some(&node.site) == one);
    let to = names(fleet, |node| other.map_or(Some(&node.site) != one, |it| node.site == *it));
    if from.is_empty() || to.is_empty() || from.iter().any(|node| to.contains(node)) {
        return Err(DrillError::OneSide);
    }

    // The side without etcd's majority must stop accepting writes.
    let (minority, majority) =
        if voters(fleet, &from) <= voters(fleet, &to) { (from, to) } else { (to, from) };
    survives(fleet, &minority, "the smaller side")?;

    let mut touched = minority.clone();
    touched.sort_by_key(|node| *node != steady.primary);
    Ok(Plan {
        first: None,
        breaks: Break::Separate([minority.clone(), majority.clone()]),
        what: format!("{} from {}", joined(&minority), joined(&majority)),
        takeover: minority.contains(&steady.primary),
        probe: probe_for(fleet, &touched, &joined(&minority))?,
        beyond: probe_node(fleet, &names(fleet, |node| !minority.contains(&node.name))),
        touched,
    })
}

/// Returns the synchronous replica for a switchover: the first by name, preferably in the primary's
/// site.
fn successor(
    fleet: &Fleet,
    steady: &Steady,
    fits: impl Fn(&Node) -> bool,
) -> Result<NodeName, DrillError> {
    let home = fleet.nodes.get(&steady.primary).map(|node| &node.site);
    let candidates = steady.synchronous.iter().filter_map(|name| fleet.nodes.get(name));
    let mut candidates: Vec<&Node> =
        candidates.filter(|node| node.name != steady.primary && fits(node)).collect();

    candidates.sort_by_key(|node| (Some(&node.site) != home, &node.name));
    let first = candidates.first().map(|node| node.name.clone());
    first.ok_or_else(|| DrillError::NoReplica { primary: steady.primary.clone() })
}

/// On a platform with nothing but the database, the probe runs on a node that the fault spares,
/// if a majority is spared.
fn probe_for(fleet: &Fleet, touched: &[NodeName], what: &str) -> Result<NodeName, DrillError> {
    let spared = fleet.nodes.keys().find(|node| !touched.contains(node)).cloned();
    let node =
        probe_node(fleet, touched).or_else(|| survives(fleet, touched, what).ok().and(spared));
    node.ok_or_else(|| DrillError::NoProbeNode { target: what.to_owned() })
}

/// Refuses a fault after which etcd would have no majority, because then there could be no primary.
///
/// # Errors
/// [`DrillError::NoMajority`], which names the fault with `what`.
pub fn survives(fleet: &Fleet, lost: &[NodeName], what: &str) -> Result<(), DrillError> {
    let (gone, all) = (voters(fleet, lost), fleet.running(ETCD).count());
    if all == 0 || (all - gone) * 2 > all {
        return Ok(());
    }
    Err(DrillError::NoMajority { what: what.to_owned(), gone, all })
}

fn voters(fleet: &Fleet, among: &[NodeName]) -> usize {
    fleet.running(ETCD).filter(|node| among.contains(&node.name)).count()
}

fn names(fleet: &Fleet, fits: impl Fn(&Node) -> bool) -> Vec<NodeName> {
    fleet.nodes.values().filter(|node| fits(node)).map(|node| node.name.clone()).collect()
}

pub(crate) fn joined(nodes: &[NodeName]) -> String {
    nodes.iter().map(NodeName::as_str).collect::<Vec<_>>().join(", ")
}
