//! How pods get their volumes.

use ennead_components::kubernetes::pod_volumes::{LINKS, label};
use ennead_components::kubernetes::shell::IN_CONTAINER;
use ennead_kubernetes::objects::annotate;
use ennead_model::App;
use k8s_openapi::api::apps::v1::{DeploymentSpec, DeploymentStrategy};
use k8s_openapi::api::core::v1::{
    Container, PodAffinityTerm, PodAntiAffinity, PodSpec, VolumeMount,
};

use super::manifest::{app_labels, host_volume, selector, writable};
use super::placement::NODE;
use super::verbatim;

/// Where the container that fills new volumes sees them.
const UNFILLED: &str = "/ennead/volumes";

/// Returns a volume's name within a pod. Its own name may be too long, or be taken.
fn in_pod(index: usize) -> String {
    format!("persistent-{index}")
}

/// Returns the `volumeMounts` of an application's container.
pub(super) fn mounts(app: &App) -> impl Iterator<Item = VolumeMount> {
    let mounts = app.volumes.values().enumerate();
    mounts.map(|(index, mount)| writable(&in_pod(index), &mount.path))
}

/// Gives a pod the application's volumes, and ties it to their worker. `filler` makes a container
/// of the application's image, with further mounts.
pub(super) fn add_to(
    pod: &mut PodSpec,
    app: &App,
    filler: impl FnOnce(Vec<VolumeMount>) -> Container,
) {
    if app.volumes.is_empty() {
        return;
    }

    let (mut mounts, mut pairs) = (Vec::new(), Vec::new());
    for (index, (name, mount)) in app.volumes.iter().enumerate() {
        let volume = host_volume(&in_pod(index), "Directory", &format!("{LINKS}/{name}"));
        pod.volumes.get_or_insert_default().push(volume);
        pod.node_selector.get_or_insert_default().insert(label(name), String::new());

        let unfilled = format!("{UNFILLED}/{name}");
        mounts.push(writable(&in_pod(index), &unfilled));
        pairs.extend([mount.path.clone(), unfilled]);
    }

    let shell = [IN_CONTAINER, "sh", "-ec", include_str!("fill.sh"), "fill"];
    let words = shell.map(str::to_owned).into_iter().chain(pairs);
    let mut filler = filler(mounts);
    filler.command = Some(words.map(|word| verbatim(&word)).collect());
    filler.security_context.get_or_insert_default().run_as_user = Some(0);
    pod.init_containers = Some(vec![filler]);
}

/// Makes the deployment of an application with volumes stop its replica before it starts the next.
pub(super) fn one_at_a_time(deployment: &mut DeploymentSpec, app: &App) {
    if app.volumes.is_empty() {
        return;
    }

    // Otherwise, kubectl mentions the container that fills the volumes in every `ennead app exec`.
    let metadata = deployment.template.metadata.get_or_insert_default();
    annotate(metadata, "kubectl.kubernetes.io/default-container", app.name.as_str());

    deployment.strategy =
        Some(DeploymentStrategy { type_: Some("Recreate".into()), rolling_update: None });
    // The strategy covers only new versions: an evicted replica would get its successor while it is
    // still stopping.
    let replica = PodAffinityTerm {
        label_selector: Some(selector(app_labels(&app.name))),
        topology_key: NODE.into(),
        ..Default::default()
    };
    let pod = deployment.template.spec.get_or_insert_default();
    pod.affinity.get_or_insert_default().pod_anti_affinity = Some(PodAntiAffinity {
        required_during_scheduling_ignored_during_execution: Some(vec![replica]),
        ..Default::default()
    });
}
