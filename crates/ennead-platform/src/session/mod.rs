//! A command's access to a platform: its spec, its secrets, its cloud and its nodes.

mod access;
mod audit;
mod buckets;
mod cloud_error;
mod connection_limits;
mod effects;
mod interrupt;
mod lock;
mod lost_sites;
mod net;
mod offline_cache;
mod out_of_use;
mod own_clock;
mod preflight;
mod server_types;
mod spec;
mod vault;
mod versions;
mod vpn;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::{Arc, OnceLock};

pub use audit::{AuditRun, add_walk, nothing_yet};
use cloud_error::cloud_error;
pub use connection_limits::share_findings;
use effects::Artifacts;
pub(crate) use effects::RealEffects;
use ennead_executor::cloud::{WantedNames, observe_cloud};
use ennead_executor::nodes::{NodeAccess, NodePool, PoolHost};
use ennead_executor::walk::{Limits, WalkReport, walk_within};
use ennead_hcloud::lab::LabClient;
use ennead_hcloud::{Client, CloudError};
use ennead_host::HostError;
use ennead_host::clock;
use ennead_host::ssh::{Identity, SshTarget, open_shell};
use ennead_model::inventory::INVENTORY_FORMAT_VERSION;
use ennead_model::{
    CloudInventory, ComponentName, Entry, FloatingIpFacts, Inventory, Known, Node, NodeName, Plan,
    Ref, RefKind, RefResolver as _, ServerFacts,
};
use ennead_planner::plan::objects::{floating_ip_name, ssh_key_name};
use ennead_planner::plan::{PlanInput, is_only_doubt, plan};
use ennead_spec::Spec;
use ennead_spec::vpn_users::People;
use ennead_terminal::error::{CommandError, OrExit};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use ennead_terminal::units::minute;
use ennead_vault::{Resolver, Vault};
use futures::StreamExt as _;
pub use interrupt::cancelled_by_ctrl_c;
pub use lock::ChangeLock;
pub(crate) use lost_sites::not_given_up;
use offline_cache::{Remembered, exists_in_cloud, secrets_elsewhere};
pub use preflight::check_cloud;
use secrecy::ExposeSecret as _;
pub use server_types::check_spec_live;
pub use spec::{Checked, check_spec, cloud_access};
use tokio_util::sync::CancellationToken;
pub use vault::{OperatorVault, certificate_findings, vault_error};

use crate::VersionRule;
use crate::progress::{WalkView, tell_while};
use crate::{Global, paths};

/// The port of SSH on every node.
const SSH_PORT: u16 = 22;
/// Maximum number of nodes to query in parallel.
const NODES_AT_ONCE: usize = 64;

/// The purpose of a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Look,
    /// Show what [`Purpose::Change`] would do.
    Plan,
    /// Send secrets to the platform. Only this purpose writes the vault.
    Change,
    Delete,
}

/// A platform that can be observed, planned and changed.
pub struct Session {
    global: Global,
    purpose: Purpose,
    spec: Spec,
    spec_sha256: String,
    operator_vault: OperatorVault,
    vault: Arc<Vault>,
    resolver: Arc<Resolver>,
    client: Client,
    pool: Arc<NodePool>,
    identity: Identity,
    /// Injects faults, if the cloud is the lab.
    lab: Option<LabClient>,
    artifacts: OnceLock<Artifacts>,
    /// The DNS zones that the first observation found. Later ones search no others, which saves
    /// requests.
    zones: OnceLock<BTreeSet<String>>,
    /// Set once the spec and the secrets are known to be the newest, or the operator accepts older
    /// ones.
    is_newest: OnceLock<()>,
    /// The vault's revision after [`Session::raise_vault_format`].
    raised_revision: OnceLock<u64>,
    renewals: out_of_use::Renewals,
}

/// The result of walking a plan.
pub struct Walked {
    pub report: WalkReport,
    /// Seconds from the first server's creation until the last new one answered over SSH.
    pub servers_ready_s: Option<f64>,
}

impl Session {
    /// Reads and checks the spec, opens the vault, and finds the endpoint and token. The session
    /// must send no secrets: those that the vault lacks are made up, and not saved.
    pub async fn open(global: &Global) -> Result<Self, CommandError> {
        Self::open_with(global, Purpose::Look).await.map(Self::without_lost_sites)
    }

    /// Like [`Session::open`], for commands that send secrets: saves new ones and renews
    /// certificates that are due. Its changes are refused if the platform has newer secrets.
    pub async fn open_to_change(global: &Global) -> Result<Self, CommandError> {
        Self::open_to_plan(global, false).await
    }

    /// Like [`Session::open_to_change`], but with `dry_run` it writes nothing.
    pub async fn open_to_plan(global: &Global, dry_run: bool) -> Result<Self, CommandError> {
        Self::open_with_lost_sites(global, dry_run).await.map(Self::without_lost_sites)
    }

    /// Like [`Session::open`], but accepts a vault with other secrets, because deleting the
    /// platform needs none.
    pub async fn open_to_delete(global: &Global) -> Result<Self, CommandError> {
        Self::open_with(global, Purpose::Delete).await
    }

    async fn open_with(global: &Global, purpose: Purpose) -> Result<Self, CommandError> {
        let checked = check_spec_live(global).await?;
        let (mut spec, spec_sha256) = if global.needs_alert_rules {
            checked.accepted_with_rules()
        } else {
            checked.accepted()
        }?;

        let people = People::load(&People::beside(&global.spec));
        let people = people
            .map_err(|error| CommandError::from_error(Exit::Usage, &error).hint(error.hint()))?;
        // Remove people whose access has expired here, because planning does not use the clock.
        spec.options.vpn.people = people.current(clock::now(), spec.options.vpn.prefix);

        let access = cloud_access(global, &spec.cloud)?;
        let s3 = if access.is_lab { buckets::move_to_lab(global, &mut spec) } else { None };
        let client = access.client()?;

        let mut operator_vault = OperatorVault::of(global, &spec);
        // Do not create new secrets for a platform that already has some: they would lock all
        // operators out. If the cloud does not answer now, the keys are compared later.
        if purpose != Purpose::Delete
            && !operator_vault.exists()?
            && exists_in_cloud(&client, &spec).await.unwrap_or(false)
        {
            return Err(secrets_elsewhere(global, &spec, &operator_vault.path(), false));
        }
        let opening = versions::open_vault(global, &spec, &client, &mut operator_vault, purpose);
        let vault = Arc::new(Box::pin(opening).await?);

        let key = vault
            .operator_key()
            .ok_or_else(|| CommandError::new(Exit::Internal, "the vault has no operator key"))?;
        let mut identity = Identity::new(&key);
        if let Some(former) = vault.former_operator_key() {
            identity = identity.with_former(&former);
        }

        let binary = crate::node_binary::find(global.build)?;
        let pool =
            Arc::new(NodePool::new(identity.clone(), &binary).with_artifacts(paths::artifacts()));

        let resolver = Arc::new(Resolver::new(Arc::clone(&vault)));
        let of_nodes = |kind| Ref::new(kind, "nodes");
        resolver.learn(of_nodes(RefKind::CloudEndpoint), &access.endpoint_of_nodes);
        resolver.learn(of_nodes(RefKind::CloudToken), access.token_of_nodes.expose_secret());

        let lab = || LabClient::new(&access.endpoint, access.token.expose_secret());
        let lab = access.is_lab.then(lab);
        if let (Purpose::Change, Some(lab), Some(address)) = (purpose, &lab, s3) {
            buckets::serve_in_lab(lab, address, &spec, &vault).await?;
        }

        let global = global.clone();
        Ok(Self {
            global,
            purpose,
            spec,
            spec_sha256,
            operator_vault,
            vault,
            resolver,
            client,
            pool,
            identity,
            lab,
            artifacts: OnceLock::new(),
            zones: OnceLock::new(),
            is_newest: OnceLock::new(),
            raised_revision: OnceLock::new(),
            renewals: out_of_use::Renewals::default(),
        })
    }

    /// Returns the checked spec.
    pub fn spec(&self) -> &Spec {
        &self.spec
    }

    /// Fails if the spec has no such node.
    pub fn require_node(&self, node: &NodeName) -> Result<(), CommandError> {
        if self.spec.fleet.nodes.contains_key(node) {
            return Ok(());
        }
        Err(CommandError::usage(format!("the spec has no node {node}")).hint("see `ennead status`"))
    }

    /// Returns the path of the spec's file.
    pub fn spec_path(&self) -> &camino::Utf8Path {
        &self.global.spec
    }

    /// Returns the digest of the spec.
    pub fn spec_sha256(&self) -> &str {
        &self.spec_sha256
    }

    /// Returns the URL of the cloud's API.
    pub fn endpoint(&self) -> &str {
        self.client.endpoint()
    }

    /// Returns the client of the cloud's API.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Returns the connections to the nodes whose addresses are known.
    pub fn pool(&self) -> &NodePool {
        &self.pool
    }

    /// Returns a node as a host, which connects again if its connection breaks.
    pub fn host(&self, node: &NodeName) -> PoolHost {
        PoolHost { pool: Arc::clone(&self.pool), node: node.clone() }
    }

    /// Returns the platform's secrets.
    pub fn vault(&self) -> &Vault {
        &self.vault
    }

    /// Returns the value of a secret that the spec asks for.
    pub fn secret(&self, name: &str) -> Result<String, CommandError> {
        self.vault.resolve(&Ref::new(RefKind::Secret, name)).or_exit(Exit::Internal)
    }

    /// Observes the cloud, but no nodes.
    pub async fn observe_cloud(&self) -> Result<Inventory, CommandError> {
        let cloud = self.ask_cloud().await.map_err(|error| cloud_error(&self.spec, &error))?;
        self.accept(cloud)
    }

    async fn ask_cloud(&self) -> Result<CloudInventory, CloudError> {
        let mut wanted = WantedNames::of(&self.spec.fleet, &self.spec.options);
        // Searching takes a request for each zone of the project. Commands such as `status` run in
        // loops, and share the hourly limit with failovers.
        let is_looking = self.purpose == Purpose::Look;
        wanted.other_zones = self.zones.get().cloned().or_else(|| is_looking.then(BTreeSet::new));
        let cloud = observe_cloud(&self.client, &self.spec.platform, &wanted).await?;
        self.zones.get_or_init(|| cloud.zones.keys().cloned().collect());
        Ok(cloud)
    }

    /// Uses the cloud's response, unless the platform has different secrets from this vault.
    fn accept(&self, mut cloud: CloudInventory) -> Result<Inventory, CommandError> {
        self.hide_lost_sites(&mut cloud)?;
        self.require_version(&cloud)?;
        // Commands that only look do no harm, nor do emergencies that leave the vault alone.
        if matches!(self.global.version_rule, VersionRule::Same | VersionRule::Upgrade) {
            own_clock::require_right(clock::now(), self.client.last_date().as_deref())?;
        }
        let vault = self.operator_vault.path();
        if let Some((_, key)) = cloud.ssh_keys.get_mut(&ssh_key_name(&self.spec.platform)) {
            if is_same_key(key, self.vault.former_operator_public_key()) {
                key.clear();
            } else if self.purpose != Purpose::Delete
                && !is_same_key(key, self.vault.operator_public_key())
            {
                return Err(secrets_elsewhere(&self.global, &self.spec, &vault, true));
            }
        }

        Remembered::save(&self.global, &self.spec, vault, &cloud);
        Ok(self.learn(cloud))
    }

    /// Like [`Session::observe_cloud`], but returns the last known state while the cloud's API is
    /// down.
    pub async fn observe_cloud_or_remember(&self) -> Result<Inventory, CommandError> {
        let error = match self.ask_cloud().await {
            Ok(cloud) => return self.accept(cloud),
            Err(error) => error,
        };

        let last = Remembered::load(&self.global, &self.spec);
        let Some(last) = last.filter(|_| error.is_outage()) else {
            return Err(cloud_error(&self.spec, &error));
        };
        self.require_version(&last.cloud)?;
        let (warning, why) =
            (ui::paint("warning", ui::Tone::Warn), ennead_terminal::error::chain(&error));
        ui::say(format!("{warning}: {why}; using the addresses from {}", minute(last.at)));
        Ok(self.learn(last.cloud))
    }

    /// Finds the nodes' addresses, and caches them for a few minutes: some commands are run in
    /// loops, and all requests of a project share an hourly limit.
    pub async fn find_nodes(&self) -> Result<Inventory, CommandError> {
        let vault = self.operator_vault.path();
        let last = Remembered::load(&self.global, &self.spec);
        match last.filter(|last| last.is_fresh(&self.spec, &vault)) {
            Some(last) if self.require_version(&last.cloud).is_ok() => Ok(self.learn(last.cloud)),
            _ => self.observe_cloud_or_remember().await,
        }
    }

    /// Returns the nodes with a component whose servers are on.
    pub async fn running(
        &self,
        component: &'static ComponentName,
    ) -> Result<Vec<&Node>, CommandError> {
        let inventory = self.find_nodes().await?;
        let is_on = |node: &&Node| {
            let server = inventory.cloud.servers.get(node.name.as_str());
            server.is_some_and(ServerFacts::is_running)
        };
        Ok(self.spec.fleet.running(component).filter(is_on).collect())
    }

    /// Deletes the cached addresses, so that the next command queries the cloud.
    pub fn forget_nodes(&self) {
        Remembered::forget(&self.global, &self.spec);
    }

    fn learn(&self, cloud: CloudInventory) -> Inventory {
        self.resolver.forget_the_cloud();
        for (name, server) in &cloud.servers {
            if let (Ok(node), Some(address)) = (NodeName::new(name.clone()), server.public_ip) {
                self.introduce(&node, server.id, &server.labels, address);
            }
        }

        // Also those of sites that are no longer in the spec, whose nodes have yet to hand over.
        for entry in self.spec.fleet.entries.keys() {
            let prefix = format!("{}-{entry}-", self.spec.platform);
            for (name, facts) in &cloud.floating_ips {
                if let Some(site) = name.strip_prefix(&prefix) {
                    self.resolver.learn_floating_ip(&format!("{entry}/{site}"), facts.ip, facts.id);
                }
            }
        }

        let prefix = format!("{}-", self.spec.platform);
        for (name, facts) in &cloud.volumes {
            self.resolver.learn_volume(name.strip_prefix(&prefix).unwrap_or(name), facts.id);
        }
        Inventory { format_version: INVENTORY_FORMAT_VERSION, cloud, nodes: BTreeMap::new() }
    }

    /// Observes the cloud, and every node that has a running server.
    pub async fn observe(&self) -> Result<Inventory, CommandError> {
        Ok(self.ask_nodes(self.observe_cloud().await?).await)
    }

    /// Adds the state of every node that has a running server.
    pub async fn ask_nodes(&self, mut inventory: Inventory) -> Inventory {
        let mut running = Vec::new();
        for (name, server) in &inventory.cloud.servers {
            let Ok(node) = NodeName::new(name.clone()) else { continue };
            if server.is_running() {
                running.push(node);
            } else {
                let why = format!("its server is {}", server.status);
                inventory.nodes.insert(node, Known::unknown(why));
            }
        }

        let facts = futures::stream::iter(running).map(|node| async move {
            let facts = self.pool.observe(&node).await;
            (node, facts)
        });
        // Overloaded nodes answer late, and a lab asks only a few at a time.
        let asking = facts.buffer_unordered(self.nodes_at_once()).collect();
        let facts: Vec<_> = tell_while("checking the nodes", asking).await;
        inventory.nodes.extend(facts);
        self.remember_shares(&inventory);
        inventory
    }

    /// Returns whether the cloud is a lab on this machine.
    pub fn is_lab(&self) -> bool {
        self.lab.is_some()
    }

    pub fn allows_drills(&self) -> bool {
        self.spec.drills.are_allowed(self.is_lab())
    }

    /// Returns the client that injects faults, if the cloud is a lab.
    pub fn lab(&self) -> Option<&LabClient> {
        self.lab.as_ref()
    }

    /// Returns how many nodes to query in parallel.
    pub fn nodes_at_once(&self) -> usize {
        // The lab's servers share this machine's CPUs, and health checks time out in a crowd.
        if self.lab.is_some() { cpus() + 1 } else { NODES_AT_ONCE }
    }

    /// Plans what `up` has to do.
    pub fn plan(&self, inventory: &Inventory, allow_destroy: &[NodeName]) -> Plan {
        self.decide(inventory, allow_destroy, plan)
    }

    /// Returns whether a plan sends orders only because instances seem unhealthy.
    pub fn is_only_doubt(
        &self,
        inventory: &Inventory,
        allow_destroy: &[NodeName],
        plan: &Plan,
    ) -> bool {
        self.decide(inventory, allow_destroy, |input| is_only_doubt(input, plan))
    }

    /// Calls a function of the planner with the spec and the inventory.
    pub fn decide<T>(
        &self,
        inventory: &Inventory,
        allow_destroy: &[NodeName],
        decide: impl FnOnce(&PlanInput<'_>) -> T,
    ) -> T {
        let fingerprints = self.resolver.fingerprints();
        let allow_destroy: BTreeSet<NodeName> = allow_destroy.iter().cloned().collect();
        decide(&PlanInput {
            fleet: &self.spec.fleet,
            options: &self.spec.options,
            image: &self.spec.cloud.image,
            inventory,
            fingerprints: &fingerprints,
            allow_destroy: &allow_destroy,
        })
    }

    /// Returns the public addresses, with one line for each entry: its URL, and also its IP
    /// addresses if it has a DNS name.
    pub fn entrances(&self, cloud: &CloudInventory) -> Vec<String> {
        let addresses = |entry: &Entry| {
            let prefix = format!("{}/", entry.name);
            let ours = self.floating_ips(cloud).filter(|(place, _)| place.starts_with(&prefix));
            ours.map(|(_, facts)| facts.ip.to_string()).collect::<Vec<_>>()
        };
        let line = |entry: &Entry| match &entry.dns {
            Some(dns) => format!("https://{} ({})", dns.name, addresses(entry).join(", ")),
            None => format!("https://{}", addresses(entry).join(", https://")),
        };
        self.spec.fleet.entries.values().map(line).collect()
    }

    /// Returns the existing floating IPs of the spec's entries, by `ENTRY/SITE`.
    pub fn floating_ips<'c>(
        &self,
        cloud: &'c CloudInventory,
    ) -> impl Iterator<Item = (String, &'c FloatingIpFacts)> {
        let fleet = &self.spec.fleet;
        let entries = fleet.entries.values();
        let places = entries.flat_map(|entry| entry.sites.iter().map(|site| (&entry.name, site)));
        places.filter_map(|(entry, site)| {
            let facts = cloud.floating_ips.get(&floating_ip_name(&fleet.platform, entry, site))?;
            Some((format!("{entry}/{site}"), facts))
        })
    }

    /// Executes a plan and shows its progress. Cancelling the token stops it after the steps in
    /// progress.
    pub async fn walk(&self, plan: &Plan, cancel: &CancellationToken) -> Walked {
        let view = WalkView::new(&plan.steps, self.global.verbose > 0);
        let effects = RealEffects::new(self);

        let mut limits = Limits::default();
        if self.is_lab() {
            // The lab's servers share this machine's CPUs, so components start in waves. A wave has
            // room for every node, because the members of a new cluster wait for each other.
            limits.node_steps = self.spec.fleet.nodes.len() + cpus();
        }

        let report = tokio::select! {
            report = clock::patiently(walk_within(plan, &effects, &view, cancel, limits)) => report,
            never = view.tell_what_takes_long() => never,
        };
        view.finish();

        let ready =
            view.making_since().and_then(|begun| Some(effects.answered()?.saturating_sub(begun)));
        Walked { report, servers_ready_s: ready.map(|time| time.as_secs_f64()) }
    }

    /// Opens a shell on a node, or runs a command there.
    pub async fn shell(&self, node: &NodeName, command: &[String]) -> Result<u8, CommandError> {
        self.find_nodes().await?;
        let status = open_shell(&self.target(node)?, &self.identity, command).await;
        if let Err(error @ HostError::File { .. }) = &status {
            return Err(CommandError::from_error(Exit::ApplyFailed, error).hint(
                "the output is incomplete; make room for it, and run the same command again",
            ));
        }
        if status.is_err() {
            self.forget_nodes();
        }

        let status = status.or_exit(Exit::ApplyFailed);
        let status = status.map_err(|error| error.hint("`ennead status` shows every node"))?;
        Ok(u8::try_from(status).unwrap_or(u8::MAX))
    }

    /// Returns how to reach a node whose address is known.
    pub fn target(&self, node: &NodeName) -> Result<SshTarget, CommandError> {
        let address = self.resolver.public_ip(node.as_str()).ok_or_else(|| {
            CommandError::usage(format!("{node} has no server")).hint("see `ennead status`")
        })?;
        Ok(SshTarget {
            name: node.to_string(),
            address: address.to_string(),
            port: SSH_PORT,
            user: "root".to_owned(),
            host_public_key: self.host_public_key(node),
        })
    }

    /// Closes all connections to nodes.
    pub async fn forget_connections(&self) {
        self.pool.close().await;
    }

    fn introduce(
        &self,
        node: &NodeName,
        server: u64,
        labels: &BTreeMap<String, String>,
        public_ip: Ipv4Addr,
    ) {
        self.resolver.learn_server(node, server, labels, public_ip);
        self.pool.put(NodeAccess {
            node: node.clone(),
            public_ip,
            port: SSH_PORT,
            host_public_key: self.host_public_key(node),
        });
    }

    fn host_public_key(&self, node: &NodeName) -> String {
        // A server that is not in the spec has no key in the vault, so it is never trusted.
        self.vault.known_host_keys(node.as_str()).unwrap_or_default()
    }
}

/// Returns whether two public keys are the same, ignoring their comments.
fn is_same_key(public_key: &str, of_vault: Option<&str>) -> bool {
    of_vault
        .is_some_and(|key| key.split_whitespace().take(2).eq(public_key.split_whitespace().take(2)))
}

fn cpus() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}
