//! How pods get their volumes.
//!
//! A worker has a label for each volume that it has mounted, and pods select those labels.

use ennead_model::{App, VolumeName};
use serde_json::{Value, json};

use super::apps::verbatim;
use super::shell::IN_CONTAINER;

/// Contains a symbolic link to the files of each volume. Pods mount these links. While a volume is
/// on another worker, its link dangles, so no container can start on an empty directory.
pub const LINKS: &str = "/var/lib/ennead-volumes";
/// The prefix of the labels of volumes.
pub const LABEL_PREFIX: &str = "volume.ennead/";
/// Where the container that fills new volumes sees them.
const UNFILLED: &str = "/ennead/volumes";

/// Returns the label of the worker that has mounted a volume. Its value is empty.
pub fn label(volume: &VolumeName) -> String {
    format!("{LABEL_PREFIX}{volume}")
}

/// Returns a volume's name within a pod. Its own name may be too long, or be taken.
fn in_pod(index: usize) -> String {
    format!("persistent-{index}")
}

/// Returns the `volumeMounts` of an application's container.
pub(super) fn mounts(app: &App) -> impl Iterator<Item = Value> {
    let mounts = app.volumes.values().enumerate();
    mounts.map(|(index, mount)| json!({ "name": in_pod(index), "mountPath": mount.path }))
}

/// Gives a pod the application's volumes, and ties it to their worker. `filler` makes a container
/// of the application's image, with further mounts.
pub(super) fn add_to(pod: &mut Value, app: &App, filler: impl FnOnce(Vec<Value>) -> Value) {
    if app.volumes.is_empty() {
        return;
    }

    let (mut mounts, mut pairs) = (Vec::new(), Vec::new());
    for (index, (name, mount)) in app.volumes.iter().enumerate() {
        let source = json!({ "path": format!("{LINKS}/{name}"), "type": "Directory" });
        let volume = json!({ "name": in_pod(index), "hostPath": source });
        pod["volumes"].as_array_mut().into_iter().for_each(|all| all.push(volume.clone()));
        pod["nodeSelector"][label(name)] = "".into();

        let unfilled = format!("{UNFILLED}/{name}");
        mounts.push(json!({ "name": in_pod(index), "mountPath": unfilled }));
        pairs.extend([mount.path.clone(), unfilled]);
    }

    let shell = [IN_CONTAINER, "sh", "-ec", include_str!("fill.sh"), "fill"];
    let words = shell.map(str::to_owned).into_iter().chain(pairs);
    let mut filler = filler(mounts);
    filler["command"] = words.map(|word| verbatim(&word)).collect();
    filler["securityContext"]["runAsUser"] = 0.into();
    pod["initContainers"] = json!([filler]);
}

/// Makes the deployment of an application with volumes stop its replica before it starts the next.
pub(super) fn one_at_a_time(deployment: &mut Value, app: &App) {
    if app.volumes.is_empty() {
        return;
    }

    // Otherwise, kubectl mentions the container that fills the volumes in every `ennead app exec`.
    let annotations = &mut deployment["spec"]["template"]["metadata"]["annotations"];
    annotations["kubectl.kubernetes.io/default-container"] = app.name.as_str().into();

    deployment["spec"]["strategy"] = json!({ "type": "Recreate" });
    // The strategy covers only new versions: an evicted replica would get its successor while it is
    // still stopping.
    let replica = json!({
        "labelSelector": { "matchLabels": { "app": app.name } },
        "topologyKey": "kubernetes.io/hostname",
    });
    deployment["spec"]["template"]["spec"]["affinity"]["podAntiAffinity"] =
        json!({ "requiredDuringSchedulingIgnoredDuringExecution": [replica] });
}
