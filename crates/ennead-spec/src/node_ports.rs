//! The ports on which workers serve applications to the load balancers: the node ports of
//! Kubernetes. Each application with a route has two: the second is for health checks.

use std::collections::{BTreeMap, BTreeSet};

use ennead_model::{Backends, Finding, Fleet};

use crate::text::Section;

const FIRST: u16 = 30_000;
const LAST: u16 = 32_767;

/// The ports that routes and applications have so far.
pub(crate) struct NodePorts {
    taken: BTreeSet<u16>,
    /// The values of `node_port`, by application.
    fixed: BTreeMap<String, u16>,
}

impl NodePorts {
    /// Reserves the ports that the spec names. `apps` has the applications' names and tables.
    pub(crate) fn read(apps: &[(&str, Section<'_, '_>)], fleet: &Fleet) -> Self {
        let mut ports = Self { taken: BTreeSet::new(), fixed: BTreeMap::new() };
        for route in fleet.routes.values() {
            if let Backends::NodePort(port) = route.backends {
                ports.taken.insert(port);
            }
        }

        for (name, table) in apps {
            let port = table.integer_in("node_port", u32::from(FIRST)..=u32::from(LAST - 1));
            let Some(port) = port.and_then(|port| u16::try_from(port).ok()) else { continue };
            if !ports.take(port) {
                let message = format!("a route or an application has {port} or {} too", port + 1);
                let hint = "change the `node_port` of the one that does not run yet";
                let place = table.place("node_port");
                table.note(Finding::error("app-port-taken", place, message).hint(hint));
            }
            ports.fixed.insert((*name).to_owned(), port);
        }
        ports
    }

    /// Returns an application's port; `None` if none is left. Without `node_port`, it is derived
    /// from the name, so that it rarely depends on other applications.
    pub(crate) fn assign(&mut self, name: &str) -> Option<u16> {
        if let Some(port) = self.fixed.get(name) {
            return Some(*port);
        }

        let sum =
            name.bytes().fold(0_usize, |sum, byte| (sum * 31 + usize::from(byte)) % 1_000_003);
        let all = (FIRST..LAST).step_by(2);
        let pairs = all.len();
        all.cycle().skip(sum % pairs).take(pairs).find(|port| self.take(*port))
    }

    /// Takes a port and the next one. Returns false, and takes neither, unless both are free.
    fn take(&mut self, port: u16) -> bool {
        let is_free = !self.taken.contains(&port) && !self.taken.contains(&(port + 1));
        if is_free {
            self.taken.extend([port, port + 1]);
        }
        is_free
    }
}
