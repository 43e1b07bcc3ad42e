//! Configures nodes for applications: routes on load balancers and their DNS records, open ports on
//! workers, caches, and alert rules.
//!
//! `deploy` changes nothing else on nodes, because the operator has not seen the full plan.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ennead_components::{
    Context, cache_proxy, find, kubelet, order_for, pgbouncer, pooler, prometheus, valkey,
    volume_backup, volumes,
};
use ennead_model::inventory::Scope;
use ennead_model::{
    App, CloudAction, ComponentName, Fleet, Inventory, Node, NodeName, NodeOrder, Plan, RunningApp,
    ServerFacts, Step, StepAction, StepId, components,
};
use ennead_planner::plan::{PlanInput, needed_orders, plan};
use ennead_platform::operation::failed;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::{AuditRun, Session};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;
use futures::future::join_all;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::cluster::Cluster;
use super::listing::unknown;
use super::node_ports::refuse_to_move;
use super::objects::Kind;
use super::objects::prelude::*;
use super::volume_downtime::is_up;

pub(super) const BALANCER: &ComponentName = components::HAPROXY;
/// These depend on the applications' extensions or volumes, but changing them may restart the
/// database, or needs a volume that only `up` buys.
const ONLY_BY_UP: [&ComponentName; 5] = [
    components::POSTGRES,
    components::BACKUP,
    components::GUARD,
    volumes::NAME,
    volume_backup::NAME,
];
const KNOW_APPS: [&ComponentName; 5] =
    [BALANCER, valkey::NAME, cache_proxy::NAME, pgbouncer::NAME, pooler::NAME];
/// These list the caches of their nodes, and change only together with them.
const FOLLOW_CACHES: [&ComponentName; 3] =
    [components::FIREWALL, components::METRICS, components::PROMETHEUS];
/// Timeout for Kubernetes to list its applications.
const UNKNOWN_MAX: Duration = Duration::from_secs(15);

/// Changes the nodes in stages, so that a route moves only when its new replicas are ready.
pub(crate) struct Stages<'a> {
    pub(crate) session: &'a Session,
    pub(crate) audit: &'a AuditRun<'a>,
    pub(crate) cancel: &'a CancellationToken,
}

impl Stages<'_> {
    /// Opens ports and the cache for new replicas, and keeps them open for the applications in
    /// `to_prune`. Returns whether load balancers or the cache differ from the spec. Fails if
    /// applications in `not_in_spec` would lose their routes.
    pub(crate) async fn prepare(
        &self,
        cluster: &Cluster,
        not_in_spec: &[String],
        to_prune: &[RunningApp],
    ) -> Result<bool, CommandError> {
        let session = self.session;
        let inventory = session.observe().await?;
        let whole = session.plan(&inventory, &[]);
        if !lacks_any(&inventory, &whole, |_| true) {
            return Ok(false);
        }

        session.require_newest().await?;
        if let Some((component, node)) = missing_proxies(&session.spec().fleet, &inventory).pop() {
            let message = format!("{node} has no {component} yet");
            return Err(CommandError::blocked(message).hint("run `ennead up` first"));
        }
        checked_steps(session, cluster, &inventory, &whole, not_in_spec).await?;

        let fleet = Fleet { leaving_apps: to_prune.to_vec(), ..session.spec().fleet.clone() };
        self.update(&fleet, &inventory, |component| component != BALANCER).await?;
        Ok(true)
    }

    /// Moves the routes. With `close`, it then closes the ports and the cache of applications that
    /// are not in the spec.
    pub(crate) async fn switch(&self, close: bool) -> Result<(), CommandError> {
        let (fleet, inventory) = (&self.session.spec().fleet, self.session.observe().await?);
        say_with_time("updating the load balancers");
        self.update(fleet, &inventory, |component| component == BALANCER).await?;
        if close {
            self.update(fleet, &inventory, |component| component != BALANCER).await?;
        }
        Ok(())
    }

    async fn update(
        &self,
        fleet: &Fleet,
        inventory: &Inventory,
        pick: fn(&ComponentName) -> bool,
    ) -> Result<(), CommandError> {
        let session = self.session;
        let decide = |state: &Inventory| {
            session.decide(state, &[], |input| plan(&PlanInput { fleet, ..*input }))
        };
        let spec = Spec { fleet: fleet.clone(), ..session.spec().clone() };
        let plan = only_for_apps(&spec, inventory, decide(inventory), pick);
        if plan.steps.is_empty() {
            return Ok(());
        }

        self.audit.go_on(&plan).await?;
        let walked = session.walk(&plan, self.cancel).await;
        if !walked.report.is_done() {
            // Unrelated components may be unhealthy.
            let inventory = session.observe().await?;
            if lacks_any(&inventory, &decide(&inventory), pick) {
                return Err(failed(&walked.report));
            }
        }
        Ok(())
    }
}

/// Returns whether [`Stages`] may have something to do. This asks the nodes only about the
/// components that know applications, which takes a fraction of a whole observation.
pub(crate) async fn may_differ(session: &Session, mut inventory: Inventory) -> bool {
    let names = [KNOW_APPS.as_slice(), &[components::PROMETHEUS]].concat();
    let (fleet, scope) = (&session.spec().fleet, Scope::only(names.iter().copied()));
    let nodes = names.iter().flat_map(|component| fleet.running(component));
    let is_on = |name: &&NodeName| {
        inventory.cloud.servers.get(name.as_str()).is_some_and(ServerFacts::is_running)
    };
    let nodes: BTreeSet<&NodeName> = nodes.map(|node| &node.name).filter(is_on).collect();

    let asked = nodes.iter().map(|node| session.pool().observe_scope(node, &scope));
    let facts = tell_while("waiting for the nodes", join_all(asked.collect::<Vec<_>>())).await;
    inventory.nodes.extend(nodes.into_iter().cloned().zip(facts));

    let components: Vec<_> = names.iter().filter_map(|name| find(name.as_str())).collect();
    let orders = session.decide(&inventory, &[], |input| needed_orders(input, &components));
    orders.iter().any(|order| knows_apps(order, &inventory) && inventory.answers(&order.node))
        || session.plan(&inventory, &[]).steps.iter().any(|step| is_alias(step, &inventory))
}

/// Returns the steps of all [`Stages`], or why a deploy would refuse them. Changes nothing.
pub(super) async fn preview(
    session: &Session,
    cluster: &Cluster,
    inventory: &Inventory,
    not_in_spec: &[String],
) -> Result<Vec<Step>, CommandError> {
    let whole = session.plan(inventory, &[]);
    if !lacks_any(inventory, &whole, |_| true) {
        return Ok(Vec::new());
    }
    checked_steps(session, cluster, inventory, &whole, not_in_spec).await
}

/// Returns a deploy's part of the whole plan. Fails if that would cut applications off.
async fn checked_steps(
    session: &Session,
    cluster: &Cluster,
    inventory: &Inventory,
    whole: &Plan,
    not_in_spec: &[String],
) -> Result<Vec<Step>, CommandError> {
    refuse_to_cut_off(&known_to_nodes(cluster, not_in_spec).await?)?;
    refuse_to_move(&session.spec().fleet, &cluster.get(&[Kind::Service], "app").await?.services)?;

    session.say_falling_shares(inventory);
    if let Some(node) = delays_routes(&session.spec().fleet, inventory) {
        ui::say(format!(
            "{node} does not answer, so changed routes may be missing, and DNS records stay as \
             they are. Deploy again when it is back."
        ));
    }
    let needed = only_for_apps(session.spec(), inventory, whole.clone(), |_| true);
    if whole.steps.len() > needed.steps.len() || !whole.blocked.is_empty() {
        ui::say("The platform differs from the spec in other ways too; see `ennead plan`.");
    }
    warn_of_removed_rules(inventory, &needed.steps);
    Ok(needed.steps)
}

/// The rules of all applications come from this machine, which may lack another's directory.
fn warn_of_removed_rules(inventory: &Inventory, steps: &[Step]) {
    let mut apps = BTreeSet::new();
    for step in steps {
        if let StepAction::Converge { order } = &step.action
            && let Some(instance) = inventory.observation(order.node.as_str(), &order.component)
        {
            apps.extend(prometheus::removed_rules(order, instance));
        }
    }

    let (warning, hint) = (ui::paint("warning", ui::Tone::Warn), ui::paint("hint", ui::Tone::Good));
    for app in apps {
        ui::say(format!("{warning}: this deploy removes the alert rules of {app}"));
        ui::say(format!("  {hint}: to get them back, deploy from a checkout with its alerts.yml"));
    }
}

/// Returns the poolers and proxies that `up` has yet to install on workers. Without them, new
/// replicas could not reach their data.
pub(super) fn missing_proxies(
    fleet: &Fleet,
    inventory: &Inventory,
) -> Vec<(&'static ComponentName, NodeName)> {
    let mut missing = Vec::new();
    for component in [pooler::NAME, cache_proxy::NAME] {
        let lacks = |node: &&Node| {
            inventory.answers(&node.name)
                && inventory.observation(node.name.as_str(), component).is_none()
        };
        let nodes = fleet.running(component).filter(lacks);
        missing.extend(nodes.map(|node| (component, node.name.clone())));
    }
    missing
}

/// Returns what to do after `up`, if it is about to give each cache a Valkey of its own.
pub fn new_cache_addresses(fleet: &Fleet, inventory: &Inventory) -> Option<String> {
    let runs = |component| {
        let has = |node: &Node| inventory.observation(node.name.as_str(), component).is_some();
        fleet.running(component).any(has)
    };
    let is_shared = runs(valkey::NAME) && runs(kubelet::NAME) && !runs(cache_proxy::NAME);

    let apps = fleet.apps.values().filter(|app| app.cache.is_some());
    let names: Vec<&str> = apps.map(|app| app.name.as_str()).collect();
    (is_shared && !names.is_empty()).then(|| {
        format!(
            "Caches keep their keys, but get new addresses. Running replicas cannot reach them \
             until you run `ennead deploy {}`.",
            names.join(" ")
        )
    })
}

/// Returns what to do if the store of Kubernetes went with its servers.
pub fn lost_store(fleet: &Fleet, inventory: &Inventory) -> Option<String> {
    let has_store = |node: &NodeName| {
        inventory.observation(node.as_str(), components::KUBERNETES_ETCD).is_some()
    };
    let is_lost = !fleet.apps.is_empty() && !inventory.nodes.keys().any(has_store);
    is_lost.then(|| {
        "Kubernetes has lost its data, so no application runs until you run `ennead deploy`. Then \
         add your deploy keys and apply your own manifests again."
            .to_owned()
    })
}

/// Fails if a plan would remove the routes of running applications, because they are not in the
/// spec, or lead them to other ports.
pub async fn require_all_apps(
    session: &Session,
    inventory: &Inventory,
    plan: &Plan,
) -> Result<(), CommandError> {
    if !lacks_any(inventory, plan, |_| true) {
        return Ok(());
    }

    let unknown = async {
        let cluster = Cluster::open(session).await?;
        let running = cluster.get(&[Kind::Deployment, Kind::CronJob, Kind::Service], "app").await?;
        let names = known_to_nodes(&cluster, &unknown(session.spec(), &running)).await?;
        Ok::<_, CommandError>((names, running.services))
    };
    match timeout(UNKNOWN_MAX, unknown).await {
        Ok(Ok((unknown, services))) => {
            refuse_to_cut_off(&unknown)?;
            refuse_to_move(&session.spec().fleet, &services)
        }
        // If Kubernetes does not answer, continue, because the plan may repair it.
        _ => Ok(()),
    }
}

/// Fails if the load balancers differ from the spec. They answer requests for a route that they
/// lack themselves, whatever happens to its application.
pub async fn require_routes(session: &Session) -> Result<(), CommandError> {
    let inventory = session.observe().await?;
    let mut plan = session.plan(&inventory, &[]);
    // A load balancer that only answers its health check late has all routes.
    plan.steps.retain(|step| {
        let StepAction::Converge { order } = &step.action else { return true };
        let instance = inventory.observation(order.node.as_str(), &order.component);
        instance.is_none_or(|it| it.applied != order.digest || !it.drift.is_empty())
    });
    if !lacks_any(&inventory, &plan, |component| component == BALANCER) {
        return Ok(());
    }

    let message = "the load balancers differ from the spec, so requests may miss the application";
    Err(CommandError::blocked(message).hint("run `ennead deploy` first"))
}

/// Returns those of these applications that have a route or a cache.
async fn known_to_nodes(cluster: &Cluster, apps: &[String]) -> Result<Vec<String>, CommandError> {
    if apps.is_empty() {
        return Ok(Vec::new());
    }

    let objects = cluster.get(&[Kind::Service, Kind::Secret], "app").await?;
    let routed = objects.services.iter().filter(|it| it.has_route()).filter_map(Object::app);
    let cached = objects.secrets.iter().filter(|secret| secret.text("REDIS_URL").is_some());
    let names: BTreeSet<&str> = routed.chain(cached.filter_map(Object::app)).collect();
    Ok(apps.iter().filter(|app| names.contains(app.as_str())).cloned().collect())
}

fn refuse_to_cut_off(unknown: &[String]) -> Result<(), CommandError> {
    if unknown.is_empty() {
        return Ok(());
    }
    let names = unknown.join(", ");
    let message = format!(
        "running applications that are not in this spec would lose their routes or cache access: {names}"
    );
    Err(CommandError::blocked(message)
        .hint("use the newest spec, or remove applications that nobody needs with `ennead deploy --prune`")
        .hint("`ennead up --allow-older` removes their routes and cache access"))
}

/// Waits until the load balancers send requests to those of these applications that should get any.
pub async fn wait_for_requests(cluster: &Cluster, apps: &[&App]) -> Result<(), CommandError> {
    let routed = apps.iter().filter(|app| app.route.is_some() && app.replicas > 0);
    cluster.wait_for_requests(&routed.map(|app| &app.name).collect::<Vec<_>>()).await
}

/// Waits until requests reach those of these applications that stop before they start again, and
/// run now. The node that has restarted them can ask only its own load balancer.
pub(crate) async fn wait_after_downtime(cluster: &Cluster, apps: &[&App]) {
    for app in apps.iter().filter(|app| !app.volumes.is_empty()) {
        let objects = cluster.get(&[Kind::Deployment], &format!("app={}", app.name)).await;
        if objects.is_ok_and(|objects| is_up(&objects))
            && let Err(error) = wait_for_requests(cluster, &[app]).await
        {
            say_with_time(&error.message);
        }
    }
}

/// Prometheus counts only if rules change, so that a broken one blocks no other deploy.
fn knows_apps(order: &NodeOrder, inventory: &Inventory) -> bool {
    KNOW_APPS.contains(&&order.component) || prometheus::changes_rules(order, inventory)
}

fn lacks_any(inventory: &Inventory, plan: &Plan, pick: fn(&ComponentName) -> bool) -> bool {
    plan.steps.iter().any(|step| match &step.action {
        StepAction::Converge { order } => {
            let component = &order.component;
            knows_apps(order, inventory) && pick(component) && inventory.answers(&order.node)
        }
        _ => is_alias(step, inventory) && pick(BALANCER),
    })
}

/// Returns whether a step changes the DNS record of a route. These move together with the routes.
fn is_alias(step: &Step, inventory: &Inventory) -> bool {
    let StepAction::Cloud { action } = &step.action else { return false };
    let CloudAction::SetAlias { zone, name, .. } = action else {
        return matches!(action, CloudAction::DeleteAlias { .. });
    };

    // A name in use changes only when the entry gets a new name, and only `up` creates that.
    let facts = inventory.cloud.zones.get(zone);
    !facts.is_some_and(|it| it.records.contains_key(name) || it.aliases.contains_key(name))
}

/// Returns a silent node because of which a load balancer may keep its old routes: it is one, or
/// changes of load balancers wait for its quorum. A new name would then show another application.
fn delays_routes<'a>(fleet: &'a Fleet, inventory: &Inventory) -> Option<&'a NodeName> {
    let needed = [BALANCER, components::ETCD, components::POSTGRES];
    let mut nodes = needed.into_iter().flat_map(|it| fleet.running(it)).map(|node| &node.name);
    nodes.find(|name| inventory.nodes.get(name.as_str()).is_some_and(|it| it.known().is_none()))
}

/// Keeps only the orders and DNS records that depend on applications, and the steps that connect to
/// their nodes.
fn only_for_apps(
    spec: &Spec,
    inventory: &Inventory,
    mut plan: Plan,
    pick: fn(&ComponentName) -> bool,
) -> Plan {
    let without = Fleet { apps: BTreeMap::new(), leaving_apps: Vec::new(), ..spec.fleet.clone() };
    let mut without_caches = spec.fleet.clone();
    without_caches.apps.values_mut().for_each(|app| app.cache = None);
    without_caches.leaving_apps.iter_mut().for_each(|app| app.cache = None);

    let mut components = plan.steps.iter().filter_map(Step::component);
    let changes_caches = components.any(|it| [valkey::NAME, cache_proxy::NAME].contains(&it));
    let follows_caches =
        |order: &NodeOrder| changes_caches && FOLLOW_CACHES.contains(&&order.component);

    let is_for_apps = |step: &Step| {
        let StepAction::Converge { order } = &step.action else { return false };
        let order_in = |fleet: &Fleet| {
            let context = Context::observed(fleet, &spec.options, inventory);
            let component = find(order.component.as_str())?;
            Some(order_for(component, &context, fleet.node(order.node.as_str())?))
        };
        // These count even if their order has no application left, because the last one was
        // removed.
        let knows_apps = knows_apps(order, inventory);
        !order.once
            && !ONLY_BY_UP.contains(&&order.component)
            && pick(&order.component)
            && (knows_apps
                || follows_caches(order)
                || order_in(&without_caches) != order_in(&without))
    };

    let orders = plan.steps.iter().filter(|step| is_for_apps(step));
    let nodes: BTreeSet<NodeName> = orders.filter_map(Step::node).cloned().collect();
    let moves_names = pick(BALANCER) && delays_routes(&spec.fleet, inventory).is_none();
    plan.steps.retain(|step| match &step.action {
        StepAction::Reach { node } => nodes.contains(node),
        _ => is_for_apps(step) || is_alias(step, inventory) && moves_names,
    });

    let remaining: BTreeSet<StepId> = plan.steps.iter().map(|step| step.id.clone()).collect();
    for step in &mut plan.steps {
        step.after.retain(|id| remaining.contains(id));
    }
    plan.blocked.clear();
    plan
}

#[cfg(test)]
mod tests {
    use ennead_model::{Catalogue, Fingerprints};
    use ennead_spec::parse_spec;

    use super::*;

    #[test]
    fn a_deploy_changes_only_what_nodes_know_of_applications() {
        let page = "[apps.page]\nimage = \"page\"\nport = 80\nhost = \"page.example.com\"\n";
        let text = [include_str!("../../../examples/quickstart.toml"), page].concat();
        let spec = parse_spec(&text, Catalogue::embedded()).spec.unwrap();
        let inventory = Inventory::empty();
        let whole = plan(&PlanInput {
            fleet: &spec.fleet,
            options: &spec.options,
            image: &spec.cloud.image,
            inventory: &inventory,
            fingerprints: &Fingerprints::new(),
            allow_destroy: &BTreeSet::new(),
        });

        let mut silent = Inventory::empty();
        let balancer = spec.fleet.running(BALANCER).next().unwrap().name.clone();
        silent.nodes.insert(balancer, ennead_model::Known::unknown("it is busy"));
        let part = only_for_apps(&spec, &silent, whole.clone(), |_| true);
        assert!(!part.steps.iter().any(|step| is_alias(step, &silent)), "a name without its route");

        let part = only_for_apps(&spec, &inventory, whole, |_| true);
        let sent: BTreeSet<&str> =
            part.steps.iter().filter_map(|step| Some(step.component()?.as_str())).collect();
        let expected = [
            "cache-proxy",
            "firewall",
            "haproxy",
            "metrics",
            "pgbouncer",
            "pooler",
            "prometheus",
            "valkey",
        ];

        assert_eq!(sent, BTreeSet::from(expected));
        assert_eq!(part.steps.iter().filter(|step| is_alias(step, &inventory)).count(), 1);
        let ids: BTreeSet<&StepId> = part.steps.iter().map(|step| &step.id).collect();
        assert!(part.steps.iter().flat_map(|step| &step.after).all(|id| ids.contains(id)));
    }
}
