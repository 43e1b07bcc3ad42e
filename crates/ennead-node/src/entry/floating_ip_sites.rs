//! Decides in which site of a network zone each floating IP belongs. Pure.
//!
//! Every load balancer that can serve is a member of a list in etcd. Another site takes an address
//! only while its own site is missing there, and its own site takes it back only while it is there.
//! All read the same list, and the side of a partition without a majority reads none. So no
//! partition makes two sites want the same address.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_model::NodeName;
use serde::{Deserialize, Serialize};

/// How long a load balancer must be back before it takes its address from a working standby. Each
/// move breaks the users' connections.
const BACK_AFTER: Duration = Duration::from_secs(30);

/// What a load balancer says about itself in the list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Member {
    /// The addresses of its site.
    pub(super) own: Vec<Ipv4Addr>,
    /// The addresses of other sites that it can take.
    pub(super) standby_for: Vec<Ipv4Addr>,
    /// Those that it has taken.
    pub(super) borrowed: Vec<Ipv4Addr>,
    /// Whether it reaches the database's primary.
    pub(super) sees_primary: bool,
}

/// The load balancers that can serve.
#[derive(Debug, Clone, Default)]
pub(super) struct Members(pub(super) BTreeMap<NodeName, Member>);

impl Members {
    /// Returns the standby that should hold an address; `None` if its own site can serve.
    pub(super) fn borrower(&self, address: Ipv4Addr) -> Option<&NodeName> {
        if self.has_site_of(address) {
            return None;
        }

        // One that has the address keeps it. Next come the sites that were chosen for users.
        let standbys = self.0.iter().filter(|(_, member)| member.standby_for.contains(&address));
        let first =
            standbys.min_by_key(|(_, it)| (!it.borrowed.contains(&address), it.own.is_empty()));
        first.map(|(node, _)| node)
    }

    /// Returns whether a node that has been a member for this long may take its site's address from
    /// outside the site.
    pub(super) fn may_take_back(&self, node: &NodeName, address: Ipv4Addr, age: Duration) -> bool {
        let is_here = self.0.get(node).is_some_and(|member| member.own.contains(&address));
        is_here && (age >= BACK_AFTER || !self.is_borrowed(address))
    }

    /// Returns whether an address works only because a standby holds it.
    pub(super) fn is_stranded(&self, address: Ipv4Addr) -> bool {
        self.is_borrowed(address) && !self.has_site_of(address)
    }

    pub(super) fn has_primary(&self) -> bool {
        self.0.values().any(|member| member.sees_primary)
    }

    fn has_site_of(&self, address: Ipv4Addr) -> bool {
        self.0.values().any(|member| member.own.contains(&address))
    }

    fn is_borrowed(&self, address: Ipv4Addr) -> bool {
        self.0.values().any(|member| member.borrowed.contains(&address))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NBG: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);
    const FSN: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 2);

    fn node(name: &str) -> NodeName {
        name.parse().unwrap()
    }

    /// Returns these members, of which `holder` has borrowed Nuremberg's address.
    fn members(nodes: &[&str], holder: &str) -> Members {
        let member = |name: &str| {
            let (own, standby_for) = match name {
                "nbg" => (vec![NBG], vec![FSN]),
                "fsn" => (vec![FSN], vec![NBG]),
                _ => (vec![], vec![NBG, FSN]),
            };
            let borrowed = if name == holder { vec![NBG] } else { vec![] };
            Member { own, standby_for, borrowed, sees_primary: true }
        };
        Members(nodes.iter().map(|name| (node(name), member(name))).collect())
    }

    #[test]
    fn no_list_of_members_lets_two_sites_take_the_same_address() {
        let all = ["ams", "fsn", "nbg"];
        for present in 0..1 << all.len() {
            let nodes = all.iter().enumerate().filter(|(at, _)| present & (1 << at) != 0);
            let nodes: Vec<&str> = nodes.map(|(_, name)| *name).collect();
            for holder in ["ams", "fsn", "nobody"] {
                let members = members(&nodes, holder);
                let takes_back = members.may_take_back(&node("nbg"), NBG, Duration::MAX);
                let takers = usize::from(takes_back) + members.borrower(NBG).iter().count();
                assert_eq!(takers, nodes.len().min(1), "{nodes:?}, held by {holder}");
            }
        }
    }

    #[test]
    fn an_address_moves_as_seldom_as_possible() {
        let borrower = |holder| members(&["ams", "fsn"], holder).borrower(NBG).cloned();
        assert_eq!(borrower("nobody"), Some(node("fsn")));
        assert_eq!(borrower("ams"), Some(node("ams")));

        let at_once =
            |nodes| members(nodes, "fsn").may_take_back(&node("nbg"), NBG, Duration::ZERO);
        assert!(!at_once(&["fsn", "nbg"]));
        assert!(at_once(&["ams", "nbg"]), "the standby is lost too");
    }
}
