//! Node-side actions, such as granting permissions and draining workers.

use std::time::Duration;

use ennead_components::ComponentAction as _;
use ennead_components::component::ComponentError;
use ennead_components::kubernetes::plan::{ACCESS_PATH, ADMISSION_PATH};
use ennead_components::kubernetes::{Action, NAME, kubectl, snapshot};
use ennead_host::Host;
use ennead_host::clock::wait_until;
use ennead_model::NodeName;

use crate::api::{Api, Kind, Selector};
use crate::objects::prelude::*;
use crate::spread::{Returned, spread};
use crate::{keys, killed, slow_stops};

/// How long an API server may take to answer after its start.
const ACCESS_MAX: Duration = Duration::from_secs(80);
/// Timeout for draining a worker, over all attempts. It starts again while replicas finish their
/// work. [`DRAIN_TRY`] is the timeout for one attempt.
const DRAIN_MAX: Duration = Duration::from_mins(3);
const DRAIN_TRY: Duration = Duration::from_secs(30);
/// Initial pause between attempts.
const PAUSE: Duration = Duration::from_millis(300);

/// Runs one of the actions of the component `kubernetes`. Returns whether something changed.
pub async fn apply(
    host: &dyn Host,
    verb: &str,
    arguments: &serde_json::Value,
) -> Result<bool, ComponentError> {
    match Action::parse(verb, arguments)? {
        Action::Keys => keys::derive_all(host).await,
        Action::SaveStore(wanted) => snapshot::save(host, wanted).await,
        Action::Encrypt(_) => keys::encrypt_again(host).await,
        Action::Access => access(host).await,
        Action::Spread => spread(host, Returned::None).await,
        Action::SpreadNow => spread(host, Returned::Unnamed).await,
        Action::Forget(workers) => forget(host, &workers).await,
        Action::Drain(worker) => drain(host, worker.node.as_str()).await,
        Action::ReportKill(bundle) => killed::report(host, &bundle).await,
        Action::Uncordon(worker) => uncordon(host, worker.node.as_str()).await,
    }
}

/// Lets a drained worker accept pods again, and moves replicas back to it. Returns whether it was
/// drained.
pub async fn uncordon(host: &dyn Host, worker: &str) -> Result<bool, ComponentError> {
    let output = host.run_ok(&kubectl().args(["uncordon", worker])).await?.stdout_text();
    let changed = !output.contains("already");
    if changed {
        spread(host, Returned::Worker(worker)).await?;
    }
    Ok(changed)
}

/// Grants the platform's services their permissions, and applies the admission policies. Every node
/// of the control plane does this, although one would be enough: they share one store.
async fn access(host: &dyn Host) -> Result<bool, ComponentError> {
    let options = ["--server-side", "--force-conflicts", "--validate=false"];
    let files = ["--filename", ACCESS_PATH, "--filename", ADMISSION_PATH];
    let apply = kubectl().arg("apply").args(options).args(files);

    // An API server that has just started does not answer yet.
    let applied = wait_until(ACCESS_MAX, PAUSE, || async {
        host.run_ok(&apply).await.map(drop).map_err(|error| error.to_string())
    });
    applied.await.map(|()| false).map_err(|error| ComponentError::Answer {
        component: NAME,
        what: format!("{ACCESS_PATH} and {ADMISSION_PATH} could not be applied: {error}"),
    })
}

/// Moves the pods of a worker to other workers. The worker accepts no new pods until it is
/// uncordoned. Returns whether something changed.
///
/// # Errors
/// The pods could not move in time, or no API server answers.
pub async fn drain(host: &dyn Host, worker: &str) -> Result<bool, ComponentError> {
    let cordoned = host.run_ok(&kubectl().args(["cordon", worker])).await?.stdout_text();

    let name = format!("metadata.name={worker}");
    let nodes = Api::of(host)?.get(&[Kind::Node], Selector::fields(&name)).await?.nodes;
    // A dead worker cannot stop its pods, and Kubernetes replaces them anyway.
    if !nodes.iter().any(NodeExt::is_ready) {
        return Ok(!cordoned.contains("already"));
    }

    let options = ["--ignore-daemonsets", "--delete-emptydir-data", "--timeout=20s"];
    let drain = kubectl().args(["drain", worker]).args(options).deadline(DRAIN_TRY);
    // While too few other replicas of an application are ready, its pods cannot be evicted, so this
    // retries.
    let mut were_finishing = false;
    let drained = loop {
        let drained = wait_until(DRAIN_MAX, PAUSE, || async {
            host.run_ok(&drain).await.map_err(|error| error.to_string())
        });
        let drained = drained.await;
        if drained.is_ok() {
            break drained;
        }

        // One more round after the last replica's time, in which its worker removes it.
        let are_finishing = !slow_stops::names(host, Some(worker)).await?.is_empty();
        if !are_finishing && !were_finishing {
            break drained;
        }
        were_finishing = are_finishing;
    };
    let output = drained.map_err(|late| ComponentError::Answer {
        component: NAME,
        what: format!("the pods of {worker} cannot move: {late}"),
    })?;

    Ok(!cordoned.contains("already") || output.stdout_text().contains("evicted"))
}

/// Removes workers that are no longer in the spec, with their pods.
async fn forget(host: &dyn Host, workers: &[NodeName]) -> Result<bool, ComponentError> {
    let api = Api::of(host)?;
    let mut gone = api.get(&[Kind::Node], Selector::default()).await?.nodes;
    gone.retain(|node| workers.iter().all(|worker| worker.as_str() != node.name()));

    for node in &gone {
        let name = format!("metadata.name={}", node.name());
        api.delete(&[Kind::Node], Selector::fields(&name)).await?;
    }
    Ok(!gone.is_empty())
}
