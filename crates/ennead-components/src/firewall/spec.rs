//! Options of the firewall.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use ennead_model::fleet::Prefix;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::access::EVERYWHERE;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// The operator's addresses: IPv4 prefixes such as `203.0.113.7/32` that can reach SSH and
    /// other ports for the operator. Default: empty, which means every address. Effect of a change:
    /// new rules, first on trial.
    pub ssh_from: Vec<Prefix>,
    /// The public address from which you run ennead, if it never changes. `check` then refuses an
    /// `ssh_from` that does not include it. Default: none. Effect of a change: none on a node.
    pub operator_address: Option<Ipv4Addr>,
}

impl Options {
    /// Returns the operator's addresses, or 0.0.0.0/0 if the spec has none.
    pub fn operator_prefixes(&self) -> BTreeSet<Prefix> {
        let listed = self.ssh_from.iter().copied();
        if self.ssh_from.is_empty() { BTreeSet::from([EVERYWHERE]) } else { listed.collect() }
    }
}
