//! The only constructors of containers and pods. Every container runs an untrusted image, so all
//! get the same restrictions, and the cluster refuses containers without them.

use ennead_components::kubernetes::shell;
use ennead_components::leaf::CA_PATH;
use k8s_openapi::api::core::v1::{
    Capabilities, ConfigMapVolumeSource, Container, KeyToPath, PodSpec, ResourceRequirements,
    SecurityContext, Volume, VolumeMount,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use super::manifest::{host_volume, read_only, words};

/// The path of busybox on a worker, from the package `busybox-static`.
const SHELL_ON_WORKER: &str = "/usr/bin/busybox";
const SHELL_VOLUME: &str = "busybox";

/// What is reserved for a container on its worker, and what it may use at most.
pub(super) struct Resources {
    pub(super) cpu_request_millis: u32,
    pub(super) memory_request_mib: u32,
    pub(super) memory_limit_mib: u32,
    pub(super) disk_limit_gib: u32,
}

/// Returns a container for [`pod`]. `mounts` are added to those that every container has.
pub(super) fn new(
    name: &str,
    image: &str,
    resources: &Resources,
    mounts: Vec<VolumeMount>,
) -> Container {
    let amount = |name: &str, amount: u32, unit: &str| {
        (name.to_owned(), Quantity(format!("{amount}{unit}")))
    };
    let requests = [
        amount("cpu", resources.cpu_request_millis, "m"),
        amount("memory", resources.memory_request_mib, "Mi"),
        // Most containers write next to nothing, so no disk is set aside for them.
        amount("ephemeral-storage", 0, ""),
    ];
    let limits = [
        amount("memory", resources.memory_limit_mib, "Mi"),
        amount("ephemeral-storage", resources.disk_limit_gib, "Gi"),
    ];
    let usual =
        vec![read_only("platform", "/etc/ennead"), read_only(SHELL_VOLUME, shell::IN_CONTAINER)];

    Container {
        name: name.to_owned(),
        image: Some(image.to_owned()),
        volume_mounts: Some([usual, mounts].concat()),
        resources: Some(ResourceRequirements {
            requests: Some(requests.into()),
            limits: Some(limits.into()),
            claims: None,
        }),
        security_context: Some(SecurityContext {
            allow_privilege_escalation: Some(false),
            // With raw sockets, a pod could use its neighbours' addresses, and so get round the
            // limits for each pod.
            capabilities: Some(Capabilities { drop: Some(words(&["NET_RAW"])), add: None }),
            ..Default::default()
        }),
        ..Default::default()
    }
}

/// Returns the spec of a pod. Its volume `platform` has the platform's CA.
pub(super) fn pod(container: Container) -> PodSpec {
    let path = CA_PATH.rsplit('/').next().unwrap_or_default().to_owned();
    let items = Some(vec![KeyToPath { key: "ca.crt".into(), path, mode: None, user: None }]);
    let ca = ConfigMapVolumeSource { name: "kube-root-ca.crt".into(), items, ..Default::default() };
    let platform = Volume { name: "platform".into(), config_map: Some(ca), ..Default::default() };

    PodSpec {
        automount_service_account_token: Some(false),
        enable_service_links: Some(false),
        containers: vec![container],
        volumes: Some(vec![platform, host_volume(SHELL_VOLUME, "File", SHELL_ON_WORKER)]),
        ..Default::default()
    }
}
