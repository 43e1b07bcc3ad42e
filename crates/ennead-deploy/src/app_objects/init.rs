//! The first process of an application's container, which reaps orphans and passes signals on.
//!
//! Kubernetes cannot put a program in front of an image's own command. So a pod only mounts the
//! worker's tini, and `kubelet/templates/runc` starts the containers that have this mount with it.
//!
//! `shareProcessNamespace` would make the pod's sandbox the first process instead. But that is
//! another container, so images that log to `/proc/1/fd/1` would break.

use k8s_openapi::api::core::v1::{Volume, VolumeMount};

use super::manifest::{host_volume, read_only};

/// The path of tini on a worker, from the package `tini`.
const ON_WORKER: &str = "/usr/bin/tini-static";
const IN_CONTAINER: &str = "/ennead/init";
const VOLUME: &str = "init";

pub(super) fn volume() -> Volume {
    host_volume(VOLUME, "File", ON_WORKER)
}

pub(super) fn mount() -> VolumeMount {
    read_only(VOLUME, IN_CONTAINER)
}
