//! One run of the operator's CLI: a new client without state, and `up`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ennead_executor::cloud::{WantedNames, observe_cloud};
use ennead_executor::walk::{Limits, NoProgress, walk_within};
use ennead_hcloud::{Client, CloudError, RetryPolicy};
use ennead_model::inventory::INVENTORY_FORMAT_VERSION;
use ennead_model::{Fingerprints, Inventory, Known, NodeName, Plan, Ref, RefKind};
use ennead_planner::plan::{PlanInput, plan};
use ennead_vault::Resolver;
use secrecy::SecretString;
use tokio_util::sync::CancellationToken;

use crate::bench::Bench;
use crate::effects::Kill;

/// Maximum number of plans until nothing is left to do. The real CLI allows more.
const ROUNDS_MAX: usize = 5;

/// Short pauses, and timeouts that are long enough for a busy machine.
pub(crate) const POLICY: RetryPolicy = RetryPolicy {
    tries_max: 8,
    pause_min: Duration::from_millis(1),
    pause_max: Duration::from_millis(20),
    total_max: Duration::from_secs(4),
    connect_total_max: Duration::from_secs(4),
    connect_max: Duration::from_secs(5),
    answer_max: Duration::from_mins(1),
    action_max: Duration::from_mins(1),
    is_urgent: true,
    jitter_seed: Some(1),
};

/// The running CLI.
pub(crate) struct Operator<'a> {
    pub(crate) bench: &'a Bench,
    pub(crate) client: Client,
    pub(crate) resolver: Resolver,
    pub(crate) kill: Kill,
}

/// What `up` did.
#[derive(Debug, Default)]
pub(crate) struct Walked {
    pub(crate) rounds: usize,
    /// Steps in all plans.
    pub(crate) steps: usize,
    /// Those steps that change the cloud.
    pub(crate) cloud_steps: usize,
}

impl<'a> Operator<'a> {
    /// Starts the CLI.
    pub(crate) fn start(bench: &'a Bench) -> Self {
        let token = SecretString::from(bench.lab.token.text().to_owned());
        let client = Client::new(&bench.lab.endpoint, &token, POLICY).unwrap();
        let resolver = Resolver::new(Arc::clone(&bench.wish.vault));
        for kind in [RefKind::CloudEndpoint, RefKind::CloudToken] {
            resolver.learn(Ref::new(kind, "nodes"), "as nodes reach the cloud");
        }
        Self { bench, client, resolver, kill: Kill::default() }
    }

    /// Like `ennead up`: observes, plans and walks until there is nothing left to do. `walked` is
    /// filled in even if it fails.
    pub(crate) async fn up(&self, walked: &mut Walked) -> Result<(), String> {
        loop {
            let inventory = self.observe().await.map_err(|error| error.to_string())?;
            let next = self.plan(&inventory);

            if let Some(blocked) = next.blocked.first() {
                return Err(format!("{}: {}", blocked.what, blocked.why));
            }
            if next.steps.is_empty() {
                return Ok(());
            }
            if walked.rounds == ROUNDS_MAX {
                let remaining: Vec<String> =
                    next.steps.iter().map(|s| format!("{}: {}", s.id, s.why)).collect();
                return Err(format!("remaining: {remaining:?}"));
            }

            walked.rounds += 1;
            walked.steps += next.steps.len();
            walked.cloud_steps += next.steps.iter().filter(|s| s.node().is_none()).count();

            let limits = Limits { gate_pause: Duration::from_millis(1), ..Limits::default() };
            let cancel = CancellationToken::new();
            let report = walk_within(&next, self, &NoProgress, &cancel, limits).await;
            if !report.is_done() {
                return Err(format!("{:?}", report.failed().collect::<Vec<_>>()));
            }
        }
    }

    async fn observe(&self) -> Result<Inventory, CloudError> {
        let spec = &self.bench.wish.spec;
        let wanted = WantedNames::of(&spec.fleet, &spec.options);
        let cloud = observe_cloud(&self.client, &spec.platform, &wanted).await?;

        self.bench.bind_nodes();
        let mut observed = self.bench.nodes.inventory().nodes;
        let mut nodes = BTreeMap::new();
        for (name, server) in &cloud.servers {
            let node = NodeName::new(name.as_str()).unwrap();
            if let Some(address) = server.public_ip {
                self.resolver.learn_server(&node, server.id, &server.labels, address);
            }
            let facts = if server.status == "running" {
                observed.remove(&node).unwrap_or_else(|| Known::unknown("no answer"))
            } else {
                Known::unknown(format!("its server is {}", server.status))
            };
            nodes.insert(node, facts);
        }

        Ok(Inventory { format_version: INVENTORY_FORMAT_VERSION, cloud, nodes })
    }

    fn plan(&self, inventory: &Inventory) -> Plan {
        let spec = &self.bench.wish.spec;
        let fingerprints = self.fingerprints(inventory);
        plan(&PlanInput {
            fleet: &spec.fleet,
            options: &spec.options,
            image: &spec.cloud.image,
            inventory,
            fingerprints: &fingerprints,
            allow_destroy: &BTreeSet::new(),
        })
    }

    /// Returns the fingerprints of everything that orders refer to, as the simulated nodes compute
    /// them. An address has one only once its server exists.
    fn fingerprints(&self, inventory: &Inventory) -> Fingerprints {
        let facts = inventory.cloud.servers.keys().flat_map(|name| {
            [RefKind::PublicIp, RefKind::ServerId, RefKind::Installation]
                .map(|kind| Ref::new(kind, name))
        });

        let places = self
            .bench
            .wish
            .spec
            .fleet
            .entries
            .values()
            .flat_map(|entry| entry.sites.iter().map(|site| format!("{}/{site}", entry.name)));
        let floating = places.flat_map(|place| {
            [RefKind::FloatingIp, RefKind::FloatingIpId].map(|kind| Ref::new(kind, &place))
        });

        let cloud_access =
            [RefKind::CloudEndpoint, RefKind::CloudToken].map(|kind| Ref::new(kind, "nodes"));
        let references = self.bench.wish.references.iter().cloned();
        self.bench.nodes.fingerprints(references.chain(facts).chain(floating).chain(cloud_access))
    }
}

/// Returns an error and its causes on one line, as the CLI prints them.
pub(crate) fn chain(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
