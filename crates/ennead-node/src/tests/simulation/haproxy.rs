//! A model of a node's HAProxies: their checks of the database and of one application, which has a
//! replica on every worker, and their runtime sockets. Workers check the database too.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use camino::Utf8Path;
use ennead_components::haproxy::PUBLIC_SOCKET;
use ennead_model::components;

use super::layout::NodeId;
use super::network::{Fault, Way};
use super::state::State;

/// The ticks of half a second after which a server is down: two checks that it refuses, or two
/// that time out. Source: `haproxy.cfg` and `web.cfg`.
const REFUSED_TICKS: u32 = 3;
const SILENT_DATABASE_TICKS: u32 = 12;
const SILENT_APPLICATION_TICKS: u32 = 7;

const DRAINED: u32 = 8;
const MAINTENANCE: u32 = 1;

#[derive(Default)]
pub(super) struct Haproxy {
    /// The backend `write` of the internal one.
    database: BTreeMap<NodeId, Server>,
    /// The backend `route_app` of the public one.
    application: BTreeMap<NodeId, Server>,
    /// What the entry's daemon tells the other load balancers.
    pub(super) report: String,
}

#[derive(Default)]
struct Server {
    is_up: bool,
    failed_ticks: u32,
    admin_state: u32,
}

impl Server {
    fn check(&mut self, passes: bool, ticks_max: u32) {
        self.failed_ticks = if passes { 0 } else { self.failed_ticks + 1 };
        self.is_up = passes || (self.is_up && self.failed_ticks < ticks_max);
    }

    fn serves(&self) -> bool {
        self.is_up && self.admin_state != MAINTENANCE
    }
}

impl Haproxy {
    /// Returns the member that gets writes.
    pub(super) fn primary(&self) -> Option<NodeId> {
        self.database.iter().find(|(_, server)| server.is_up).map(|(node, _)| *node)
    }

    /// Returns the workers that get new requests.
    pub(super) fn workers(&self) -> Vec<NodeId> {
        let ready = self.application.iter().filter(|(_, it)| it.is_up && it.admin_state == 0);
        ready.map(|(node, _)| *node).collect()
    }
}

impl State {
    pub(super) fn tick_haproxy(&mut self) {
        let (members, workers) = (self.database.nodes(), self.layout.running(components::KUBELET));
        let balancers = self.layout.running(components::HAPROXY);

        for node in 0..self.nodes.len() {
            let has_checks = balancers.contains(&node) || workers.contains(&node);
            if !has_checks || !self.runs(node) || self.has(node, Fault::FrozenHaproxy) {
                continue;
            }

            for &member in &members {
                let answers = self.is_prompt(node, Way::Private(member));
                let passes = answers && self.is_primary(member);
                let ticks_max = if answers { REFUSED_TICKS } else { SILENT_DATABASE_TICKS };
                self.haproxy(node).database.entry(member).or_default().check(passes, ticks_max);
            }
            if self.layout.nodes[node].entry.is_none() {
                continue;
            }
            for &worker in &workers {
                let passes = self.passes_check(node, Way::Private(worker))
                    && !self.has(worker, Fault::SilentApplications);
                let server = self.haproxy(node).application.entry(worker).or_default();
                server.check(passes, SILENT_APPLICATION_TICKS);
            }
        }
    }

    fn haproxy(&mut self, node: NodeId) -> &mut Haproxy {
        &mut self.nodes[node].memory.haproxy
    }

    /// Answers a command like HAProxy 3.0, but with fewer columns.
    pub(super) fn ask_haproxy(&mut self, node: NodeId, socket: &Utf8Path, command: &str) -> String {
        let layout = &self.layout;
        let haproxy = &mut self.nodes[node].memory.haproxy;
        let (backend, servers) = if socket == PUBLIC_SOCKET {
            ("route_app", &mut haproxy.application)
        } else {
            ("write", &mut haproxy.database)
        };
        let status = |is_up| if is_up { "UP" } else { "DOWN" };

        let mut answer = String::new();
        match command.split(' ').collect::<Vec<_>>()[..] {
            ["show", "stat", _, "2", _] => {
                let status = status(servers.values().any(Server::serves));
                answer = format!("# pxname,svname,status,\n{backend},BACKEND,{status},\n");
            }
            ["show", "stat", _, "4", _] => {
                answer += "# pxname,svname,status,\n";
                for (id, server) in servers {
                    let (name, status) = (layout.name(*id), status(server.serves()));
                    writeln!(answer, "{backend},{name},{status},").unwrap();
                }
            }
            ["show", "servers", "state"] => {
                answer += "1\n# be_name srv_name srv_addr srv_op_state srv_admin_state \
                           srv_check_state srv_port\n";
                for (id, server) in servers {
                    let (name, address) = (layout.name(*id), layout.nodes[*id].node.address);
                    let (operation, admin) = (2 * u8::from(server.serves()), server.admin_state);
                    writeln!(answer, "{backend} {name} {address} {operation} {admin} 6 30001")
                        .unwrap();
                }
            }
            ["set", "server", path, _, word] => {
                let name = path.split_once('/').unwrap().1;
                let server = servers.entry(layout.named(name)).or_default();
                match word {
                    "up" | "down" => (server.is_up, server.failed_ticks) = (word == "up", 0),
                    "ready" => server.admin_state = 0,
                    "drain" => server.admin_state = DRAINED,
                    _ => server.admin_state = MAINTENANCE,
                }
            }
            ["set", "map", _, "report", report] => report.clone_into(&mut haproxy.report),
            ["show", "sess"] => {}
            _ => panic!("the model of HAProxy lacks `{command}`"),
        }
        answer
    }
}
