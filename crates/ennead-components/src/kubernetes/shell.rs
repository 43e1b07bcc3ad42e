//! A shell for containers whose image has none: the worker's own busybox, which is mounted
//! read-only into each container.

/// The path of busybox in containers.
pub const IN_CONTAINER: &str = "/ennead/busybox";
/// Script that runs a command with the image's own shell. If the image has none, it uses busybox.
const RUN: &str = r#"[ -x /bin/sh ] && exec /bin/sh -c "$0"; exec /ennead/busybox sh -c "$0""#;

/// Returns the arguments of a container that runs a shell command.
pub fn run(command: &str) -> [&str; 5] {
    [IN_CONTAINER, "sh", "-c", RUN, command]
}

/// Returns the port and the host name to which a container's probe goes. They are arguments of
/// the command that `app_objects/probes.rs` in `ennead-deploy` builds.
pub fn target(probe: &[String]) -> Option<(u16, &str)> {
    Some((probe.get(4)?.parse().ok()?, probe.get(6)?.as_str()))
}
