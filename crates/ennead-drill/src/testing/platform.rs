//! A simulated cloud and nodes. Probes run in this process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use ennead_host::FakeHost;
use ennead_host::clock::pause_for;
use ennead_model::inventory::Scope;
use ennead_model::{Health, Inventory, Known, NodeFacts, NodeName, components};
use ennead_node::drill_client::{Login, Password};
use tokio::io::{AsyncWriteExt as _, BufReader};

use super::{Database, fleet, healthy, name};
use crate::fault::{LabFault, Process};
use crate::platform::{Pipe, Platform, PlatformError};
use crate::platform_info::PlatformInfo;

const SERVER_NAME: &str = "db.shop.internal";
const CA: &str = "/etc/ennead/ca.pem";

/// State that tests can set and read.
pub(crate) struct World {
    pub(crate) primary: NodeName,
    /// Servers without power.
    pub(crate) off: BTreeSet<NodeName>,
    pub(crate) frozen: BTreeSet<NodeName>,
    /// The lab's active faults, by id.
    pub(crate) faults: BTreeMap<u64, LabFault>,
    /// Whether a guard switches servers on again at once.
    pub(crate) guard: bool,
    /// Whether this is a real cloud, not a lab.
    pub(crate) real: bool,
    /// Whether the old primary acknowledges a write while it is cut off, and loses that write after
    /// the repair.
    pub(crate) forget_after_repair: bool,
    /// Whether the repair loses an acknowledged write of the client beyond a partition.
    pub(crate) forget_beyond: bool,
    pub(crate) calls: Vec<String>,
    /// What was observed: `all`, or a node with the components that it was asked about.
    pub(crate) observed: Vec<String>,
    /// A node's component, and how many more observations find it unhealthy.
    pub(crate) starting: Option<(NodeName, &'static str, usize)>,
    /// A node's component whose check times out whenever all nodes are observed at once.
    pub(crate) slow: Option<(NodeName, &'static str)>,
    /// A node whose guard would not fence whenever all nodes are observed at once.
    pub(crate) slow_guard: Option<NodeName>,
    /// Whether the cloud reports an error for a power-off that it carries out.
    pub(crate) deny_power_off: bool,
    /// Whether no replica takes over.
    pub(crate) no_failover: bool,
    /// Whether a row is lost in the failover.
    pub(crate) lose_a_row: bool,
}

impl World {
    fn observe(&mut self, what: String) -> Inventory {
        let mut inventory = healthy(self.primary.as_str());
        if let Some((node, component)) = self.slow.as_ref().filter(|_| what == "all")
            && let Some(Known::Known(facts)) = inventory.nodes.get_mut(node)
        {
            facts.components.get_mut(*component).unwrap().health = Known::unknown("too slow");
        }
        if let Some(node) = self.slow_guard.as_ref().filter(|_| what == "all")
            && let Some(Known::Known(facts)) = inventory.nodes.get_mut(node)
        {
            let mut guard = facts.components["base"].clone();
            guard.status = Known::Known(serde_json::json!({ "held_back": "etcd is late" }));
            facts.components.insert("guard".parse().unwrap(), guard);
        }
        self.observed.push(what);

        for node in self.off.iter().chain(&self.frozen) {
            inventory.nodes.insert(node.clone(), Known::unknown("no answer"));
        }
        if let Some((node, component, remaining @ 1..)) = &mut self.starting
            && let Some(Known::Known(facts)) = inventory.nodes.get_mut(node)
        {
            let starting = Health::Unhealthy { why: "it starts".to_owned() };
            facts.components.get_mut(*component).unwrap().health = Known::Known(starting);
            *remaining -= 1;
        }

        inventory
    }
}

/// A platform whose failover takes a given time.
pub(crate) struct FakePlatform {
    pub(crate) database: Arc<Database>,
    pub(crate) world: Arc<Mutex<World>>,
    pub(crate) failover: Duration,
}

impl FakePlatform {
    pub(crate) async fn start(failover: Duration) -> Self {
        let balancers: Vec<_> =
            fleet().running(components::HAPROXY).map(|node| node.address).collect();
        let world = World {
            primary: name("db-1"),
            off: BTreeSet::new(),
            frozen: BTreeSet::new(),
            faults: BTreeMap::new(),
            guard: false,
            real: false,
            forget_after_repair: false,
            forget_beyond: false,
            calls: Vec::new(),
            observed: Vec::new(),
            starting: None,
            slow: None,
            slow_guard: None,
            deny_power_off: false,
            no_failover: false,
            lose_a_row: false,
        };
        Self {
            database: Arc::new(Database::start(SERVER_NAME, &balancers).await),
            world: Arc::new(Mutex::new(world)),
            failover,
        }
    }

    /// Makes the database unavailable until `next` is the primary, or for good if no replica takes
    /// over.
    fn lose_primary(&self, world: &World, next: &str) -> tokio::task::JoinHandle<()> {
        self.database.behave(super::Behaviour::Dead);
        let (database, shared) = (Arc::clone(&self.database), Arc::clone(&self.world));
        let (failover, lose, never) = (self.failover, world.lose_a_row, world.no_failover);
        let next = name(next);

        tokio::spawn(async move {
            pause_for(failover).await;
            if lose {
                database.lose_row();
            }
            if !never {
                database.promote();
                shared.lock().unwrap().primary = next;
            }
        })
    }

    pub(crate) fn calls(&self) -> Vec<String> {
        self.world.lock().unwrap().calls.clone()
    }
}

/// Returns the inputs for a drill on that platform.
pub(crate) fn info_of(platform: &FakePlatform) -> PlatformInfo {
    PlatformInfo {
        fleet: fleet(),
        drills: true,
        login: Login {
            server_name: SERVER_NAME.to_owned(),
            ca: CA.into(),
            user: "app".to_owned(),
            password: Password::new("secret"),
            database: "app".to_owned(),
        },
        write_port: platform.database.port,
        read_port: platform.database.port,
        pooler: (SERVER_NAME.to_owned(), ([127, 0, 0, 1], platform.database.port).into()),
    }
}

#[async_trait]
impl Platform for FakePlatform {
    async fn observe(&self, nodes: &[NodeName]) -> Result<Inventory, PlatformError> {
        let mut inventory = self.world.lock().unwrap().observe("all".to_owned());
        inventory.nodes.retain(|node, _| nodes.contains(node));
        Ok(inventory)
    }

    async fn observe_node(&self, node: &NodeName, scope: &Scope) -> Known<NodeFacts> {
        let request =
            scope.components.iter().flatten().fold(node.to_string(), |all, it| all + " " + it);
        let mut answer = self.world.lock().unwrap().observe(request).nodes.remove(node).unwrap();
        if let Known::Known(facts) = &mut answer {
            facts.components.retain(|name, _| scope.contains(name));
        }
        answer
    }

    async fn power_off(&self, node: &NodeName) -> Result<(), PlatformError> {
        let mut world = self.world.lock().unwrap();
        world.calls.push(format!("off {node}"));
        if !world.guard {
            world.off.insert(node.clone());
        }

        if world.primary == *node {
            self.lose_primary(&world, "db-2");
        }

        if world.deny_power_off {
            let why = "the answer was lost".to_owned();
            return Err(PlatformError { what: format!("power off {node}"), why });
        }
        Ok(())
    }

    async fn power_on(&self, node: &NodeName) -> Result<(), PlatformError> {
        let mut world = self.world.lock().unwrap();
        world.calls.push(format!("on {node}"));
        world.off.remove(node);
        if world.no_failover {
            self.database.behave(super::Behaviour::Well);
        }
        Ok(())
    }

    async fn server_status(&self, node: &NodeName) -> Result<String, PlatformError> {
        let off = self.world.lock().unwrap().off.contains(node);
        Ok(if off { "off" } else { "running" }.to_owned())
    }

    async fn kill(&self, node: &NodeName, process: Process) -> Result<(), PlatformError> {
        let mut world = self.world.lock().unwrap();
        world.calls.push(format!("kill {process} on {node}"));
        if process == Process::Postgres {
            // The same node may become primary again.
            self.lose_primary(&world, node.as_str());
        }
        Ok(())
    }

    async fn switch_over(
        &self,
        from: &NodeName,
        to: Option<&NodeName>,
    ) -> Result<(), PlatformError> {
        let to = to.expect("no test leaves the choice to Patroni");
        let wait = {
            let mut world = self.world.lock().unwrap();
            world.calls.push(format!("move {from} to {to}"));
            assert_eq!(world.primary, *from);
            self.lose_primary(&world, to.as_str())
        };
        wait.await.unwrap();
        Ok(())
    }

    async fn reset_fence_count(&self, node: &NodeName) -> Result<(), PlatformError> {
        self.world.lock().unwrap().calls.push(format!("forget acts {node}"));
        Ok(())
    }

    async fn separate(
        &self,
        sides: &[Vec<NodeName>; 2],
        at_most: Duration,
    ) -> Result<(), PlatformError> {
        let [from, to] = sides.each_ref().map(|it| it.iter().map(ToString::to_string).collect());
        self.order_fault(&LabFault::Partition { from, to }, at_most).await.map(drop)
    }

    async fn reconnect(&self, _: &NodeName) -> Result<(), PlatformError> {
        let is_partition = |it: &(&u64, &LabFault)| matches!(it.1, LabFault::Partition { .. });
        let id = self.world.lock().unwrap().faults.iter().find(is_partition).map(|it| *it.0);
        match id {
            Some(id) => self.clear_fault(id).await,
            None => Ok(()),
        }
    }

    fn is_lab(&self) -> bool {
        !self.world.lock().unwrap().real
    }

    async fn order_fault(&self, fault: &LabFault, _: Duration) -> Result<u64, PlatformError> {
        // Leaves time for an interrupt.
        pause_for(Duration::from_millis(20)).await;

        let mut world = self.world.lock().unwrap();
        world.calls.push(fault.to_string());
        let id = world.faults.keys().next_back().map_or(7, |last| last + 1);
        world.faults.insert(id, fault.clone());

        let primary = world.primary.to_string();
        let hits_primary = match fault {
            LabFault::Freeze { servers } | LabFault::DeadHost { servers } => {
                world.frozen.extend(servers.iter().map(|server| name(server)));
                servers.contains(&primary)
            }
            LabFault::Partition { from, .. } => from.contains(&primary),
            _ => false,
        };
        if hits_primary {
            self.lose_primary(&world, "db-2");
        }
        Ok(id)
    }

    async fn clear_fault(&self, id: u64) -> Result<(), PlatformError> {
        let mut world = self.world.lock().unwrap();
        world.calls.push(format!("clear {id}"));
        let fault = world.faults.remove(&id);
        if matches!(fault, Some(LabFault::Freeze { .. } | LabFault::DeadHost { .. })) {
            world.frozen.clear();
        }

        if world.forget_after_repair && fault.is_some() {
            self.database.lose_row();
        }
        if world.forget_beyond {
            self.database.lose_row_of("beyond-");
        }
        if world.no_failover {
            self.database.behave(super::Behaviour::Well);
        }
        Ok(())
    }

    async fn open_probe(&self, node: &NodeName) -> Result<Pipe, PlatformError> {
        self.world.lock().unwrap().calls.push(format!("probe {node}"));
        let (stdin, input) = tokio::io::duplex(1 << 16);
        let (mut output, stdout) = tokio::io::duplex(1 << 16);
        let host = FakeHost::new("probe").file(CA, &self.database.ca_pem);

        let task = tokio::spawn(async move {
            ennead_node::drill_client::run(&host, BufReader::new(input), &mut output)
                .await
                .unwrap();
            output.shutdown().await.unwrap();
        });

        let keep = Box::new(Ended(task));
        Ok(Pipe { stdin: Box::new(stdin), stdout: Box::new(BufReader::new(stdout)), keep })
    }
}

/// Ends a probe when its pipe is dropped.
struct Ended(tokio::task::JoinHandle<()>);

impl Drop for Ended {
    fn drop(&mut self) {
        self.0.abort();
    }
}
