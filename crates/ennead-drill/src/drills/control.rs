//! `ennead drill control-node-loss`: a Kubernetes control plane node loses power while a worker
//! uses the API.

use ennead_components::leaf::CA_PATH;
use ennead_components::{kubelet, kubernetes};
use ennead_model::{Condition, Node, NodeName, Role, components};
use ennead_platform::Global;
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, chain};
use ennead_terminal::exit_code::Exit;

use crate::frame::{audited, healthy, require_permission};
use crate::traffic::client::Client;
use crate::{Drill, Show, Summary};

/// Cuts power to the leader of Kubernetes' etcd, or to another control plane node.
pub async fn run(
    global: &Global,
    drill: &Drill,
    target: Option<&NodeName>,
    show: Show,
) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    require_permission(&session)?;
    if session.spec().fleet.running(kubernetes::NAME).count() < 2 {
        return Err(CommandError::usage(
            "Kubernetes has no second control plane node that could take over",
        )
        .hint("add `kubernetes` to two more nodes"));
    }

    say_with_time("waiting until the platform is healthy");
    healthy(&session).await?;

    let inventory = session.observe().await?;
    let fleet = &session.spec().fleet;
    let leads = |node: &&Node| {
        let store = inventory.observation(node.name.as_str(), components::KUBERNETES_ETCD);
        store.is_some_and(|it| it.role == Some(Role::Leader))
    };
    let servers = || fleet.running(kubernetes::NAME);
    let lost = match target {
        Some(name) => servers().find(|node| node.name == *name),
        None => servers().find(leads).or_else(|| servers().next()),
    };

    let worker = |lost: &Node| fleet.running(kubelet::NAME).find(|node| node.name != lost.name);
    let Some((lost, worker)) = lost.and_then(|lost| Some((lost, worker(lost)?))) else {
        return Err(CommandError::usage("the drill needs a control plane node and a worker")
            .hint("see `ennead status` for nodes that run `kubernetes` and `kubelet`"));
    };

    let rehearsal = Box::pin(rehearse(&session, drill, &lost.name, &worker.name, show));
    audited(&session, drill, rehearsal).await
}

async fn rehearse(
    session: &Session,
    drill: &Drill,
    lost: &NodeName,
    worker: &NodeName,
    show: Show,
) -> Result<bool, CommandError> {
    // On a worker, this address is a load balancer for all API servers. `/readyz` fails on one that
    // cannot reach etcd.
    let api = Condition::Https {
        url: format!("https://127.0.0.1:{}/readyz", kubernetes::API_PORT),
        method: "GET".to_owned(),
        ca: CA_PATH.into(),
        identity: None,
        status: vec![200],
        body_contains: None,
    };
    let probe = async || match session.pool().test(worker, &api).await {
        Ok(tested) if tested.holds => Ok(()),
        Ok(tested) => Err(tested.seen),
        Err(error) => Err(chain(&error)),
    };

    let (client, nodes) = (Client::start(), [lost.clone()]);
    let (impact, ()) = tokio::select! {
        ended = client.lose_power(session, &nodes, async |_| Ok(())) => ended?,
        never = client.repeat(probe) => never,
    };
    healthy(session).await?;

    let passed = impact.is_within(drill);
    Summary::of(&impact, drill, passed).conclude(session, drill, show);
    Ok(passed)
}
