//! A world that checks its calls: none may refer to a server that does not exist.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use ennead_lab::state::{Effect, State};
use ennead_lab::world::PacketFilter;

/// The state of a server.
#[derive(Debug, Default)]
struct Server {
    public_ip: Option<Ipv4Addr>,
    filter: Option<PacketFilter>,
}

/// The world.
#[derive(Debug, Default)]
pub(crate) struct Model {
    servers: BTreeMap<u64, Server>,
    floating: BTreeMap<Ipv4Addr, u64>,
}

impl Model {
    pub(crate) fn call(&mut self, effect: &Effect) {
        match effect {
            Effect::CreateServer(seed) => {
                let fresh = || Server { public_ip: seed.public_ip, ..Server::default() };
                self.servers.entry(seed.id).or_insert_with(fresh);
            }
            Effect::DeleteServer(id) => {
                self.servers.remove(id);
            }
            Effect::SetFilter(id, filter) => self.server(*id).filter.clone_from(filter),
            Effect::RouteFloating(ip, Some(id)) => {
                self.server(*id);
                self.floating.insert(*ip, *id);
            }
            Effect::RouteFloating(ip, None) => {
                self.floating.remove(ip);
            }
            _ => {}
        }
    }

    fn server(&mut self, id: u64) -> &mut Server {
        self.servers.get_mut(&id).unwrap_or_else(|| panic!("there is no server {id}"))
    }

    /// Compares the world with a state that has no jobs left.
    pub(crate) fn check(&self, state: &State) {
        assert!(self.servers.keys().eq(state.servers.keys()), "servers");
        for (id, server) in &self.servers {
            let record = &state.servers[id];
            assert_eq!(server.public_ip, record.ipv4.map(|(_, ip)| ip), "address of {id}");
            assert_eq!(server.filter, record.filter.filter, "filter of {id}");
            assert!(!record.filter.is_stale, "filter of {id} is stale");
        }

        let floating = state.floating_ips.values();
        let expected: BTreeMap<_, _> =
            floating.filter_map(|record| Some((record.ip.ipv4()?, record.server?))).collect();
        assert_eq!(self.floating, expected, "floating routes");
    }
}
