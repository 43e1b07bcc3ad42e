//! Moves the directories of a component to where they belong: into the encrypted directory, or onto
//! the volume.
//!
//! The moves are part of the component's own order. So members of a cluster move one at a time, the
//! leader last.

use std::collections::BTreeSet;

use camino::Utf8Path;
use ennead_host::Agent;
use ennead_model::{Condition, Node, NodeAction, components};

use super::{NAME, UNIT, database_volume};
use crate::action::{directory, file, passes};
use crate::{COPY_DEADLINE_S, Component, Context, Declaration};

/// Directories with keys that stay unencrypted: a node needs them to unlock its disks, or to report
/// that it cannot.
const OPEN_DIRS: [&str; 3] = ["/etc/ssh", "/etc/wireguard", "/etc/ennead/metrics"];
/// The service that reports that the node is locked.
const REPORTER: &str = "prometheus-node-exporter.service";

/// The actions that move a component's directories.
#[derive(Debug, Default)]
pub(crate) struct Moves {
    /// For the directories with keys, before any key is written.
    pub(crate) keys: Vec<NodeAction>,
    /// For the directories with data, before the units start.
    pub(crate) data: Vec<NodeAction>,
}

pub(crate) fn moves(
    component: &Component,
    context: &Context<'_>,
    node: &Node,
    declaration: &Declaration,
) -> Moves {
    let encrypted = context.options.disks.encrypted;
    let has_volume =
        component.name == components::POSTGRES && database_volume(context, node).is_some();
    if component.name == NAME || !(encrypted || has_volume) {
        return Moves::default();
    }

    let keys = if encrypted { key_dirs(declaration) } else { Vec::new() };
    // Without encryption, only the first directory moves, to the volume.
    let data = declaration.data.iter().take(if encrypted { usize::MAX } else { 1 });
    let data: Vec<String> = data.cloned().collect();
    let mut moves = Moves {
        keys: move_dirs(&keys).into_iter().collect(),
        data: move_dirs(&data).into_iter().collect(),
    };

    let dirs = [keys, data].concat();
    if dirs.is_empty() {
        return moves;
    }

    let asserts: Vec<String> =
        dirs.iter().map(|it| format!("AssertPathIsMountPoint={it}\n")).collect();
    let settings = format!(
        "# Written by ennead. Without its folders, the program would start empty.\n[Unit]\nAfter={UNIT}\n{}",
        asserts.concat()
    );

    for service in declaration.units.iter().filter_map(service) {
        let dir = format!("/etc/systemd/system/{service}.d");
        moves.data.push(directory(&dir, "root", "root", 0o755));
        moves.data.push(file(&format!("{dir}/ennead-disks-{}.conf", component.name), &settings));
    }
    moves
}

/// Returns a condition that holds unless these directories are about to move.
pub(crate) fn data_stays(dirs: &[String]) -> Condition {
    passes(Agent::DisksAreMoved.command().args(dirs))
}

fn move_dirs(dirs: &[String]) -> Option<NodeAction> {
    (!dirs.is_empty()).then(|| NodeAction::Command {
        argv: Agent::DisksMove.command().args(dirs).into_argv(),
        stdin: None,
        user: "root".to_owned(),
        unless: Some(data_stays(dirs)),
        deadline_s: COPY_DEADLINE_S,
    })
}

fn service(unit: &NodeAction) -> Option<&str> {
    let NodeAction::Unit { name, running: true, .. } = unit else { return None };
    (name.ends_with(".service") && name != REPORTER).then_some(name)
}

/// Returns the directories directly below `/etc` or `/etc/ennead` that have the component's
/// passwords and private keys.
fn key_dirs(declaration: &Declaration) -> Vec<String> {
    let files = declaration.files.iter().filter_map(|file| match file {
        NodeAction::File { path, secret: true, .. } => Some(path.as_path()),
        _ => None,
    });
    let keys = declaration.certificates.iter().map(|it| it.key_path.as_path());

    let is_top = |it: &&Utf8Path| it.parent().is_some_and(|it| it == "/etc" || it == "/etc/ennead");
    let dirs = files.chain(keys).filter_map(|path| path.ancestors().skip(1).find(is_top));
    let dirs: BTreeSet<&str> = dirs.map(Utf8Path::as_str).collect();
    dirs.into_iter().filter(|it| !OPEN_DIRS.contains(it)).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::Distribution;
    use crate::orders::{everything, order_for};
    use crate::{ALL, Options};

    fn follows_disks(component: &Component) -> bool {
        let mut earlier = ALL.iter().filter(|it| component.after.contains(&it.name));
        component.name.as_str() == "disks" || earlier.any(|it| follows_disks(it))
    }

    #[test]
    fn no_secret_is_written_before_its_directory_is_encrypted() {
        let (fleet, mut options) = (everything(), Options::default());
        options.disks.encrypted = true;
        options.elasticsearch.url = Some("https://logs.example.com".to_owned());
        let shared = ["/etc/ennead", "/etc/default", "/etc/systemd"];

        for distribution in [Distribution::Kube, Distribution::K3s] {
            options.kubernetes.distribution = distribution;
            let context = Context::new(&fleet, &options);
            let node = fleet.nodes.values().next().unwrap();
            for component in ALL {
                let mut safe = OPEN_DIRS.map(str::to_owned).to_vec();
                for action in order_for(component, &context, node).actions {
                    match action {
                        NodeAction::Command { argv, .. }
                            if argv.starts_with(&Agent::DisksMove.command().into_argv()) =>
                        {
                            assert!(!argv.iter().any(|it| shared.contains(&&**it)), "{argv:?}");
                            assert!(follows_disks(component), "{}", component.name);
                            safe.extend(argv);
                        }
                        NodeAction::File { path, secret: true, .. } => {
                            assert!(safe.iter().any(|it| path.starts_with(it)), "{path}");
                        }
                        _ => {}
                    }
                }
            }
        }
    }
}
