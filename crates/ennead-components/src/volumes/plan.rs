//! What a worker needs to mount volumes and to back them up.

use ennead_host::Agent;
use ennead_model::{Condition, Node, OnChange, Ref, RefKind, components};

use super::{KEY_PATH, PORT, SETTINGS_PATH, Settings, VolumeSettings};
use crate::action::{directory, file, passes, peers, secret_file, tcp, unit};
use crate::kubernetes::pod_volumes::LINKS;
use crate::{Context, Declaration, Priority, SecretRequest, kubelet};

/// The secret that unlocks the volumes.
pub(super) const KEY: &str = "volumes-key";
const UNIT: &str = "ennead-volumes.service";
const UNIT_PATH: &str = "/etc/systemd/system/ennead-volumes.service";
const FLUSH_UNIT: &str = "ennead-volume-flush.service";
const FLUSH_UNIT_PATH: &str = "/etc/systemd/system/ennead-volume-flush.service";
const BACKUP_UNIT_PATH: &str = "/etc/systemd/system/ennead-volume-backup@.service";
/// The applications of a volume that has left the spec have a minute to stop.
const HEALTH_DEADLINE_S: u32 = 120;
/// Memory of the daemons and of restic, in MiB. An estimate.
const MEMORY_MIB: u32 = 128;

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let key = Ref::new(RefKind::Secret, KEY);

    Declaration {
        packages: ["e2fsprogs", "jose", "restic"].map(str::to_owned).to_vec(),
        directories: vec![
            directory("/etc/ennead/volumes", "root", "root", 0o700),
            directory(LINKS, "root", "root", 0o700),
        ],
        secrets: vec![SecretRequest::generated(KEY, "unlocks the volumes of applications")],
        files: vec![
            file(SETTINGS_PATH, format!("{:#}\n", serde_json::json!(settings(context, node)))),
            secret_file(KEY_PATH, key.to_string(), "root", "root"),
            file(UNIT_PATH, include_str!("templates/ennead-volumes.service")),
            file(FLUSH_UNIT_PATH, include_str!("templates/ennead-volume-flush.service")),
            file(BACKUP_UNIT_PATH, include_str!("templates/ennead-volume-backup@.service")),
        ],
        // Guards switch the worker off if it does not answer.
        priorities: vec![(UNIT.to_owned(), Priority::Heartbeat)],
        // The daemons notice new settings themselves.
        units: vec![
            unit(FLUSH_UNIT, OnChange::Restart, &[FLUSH_UNIT_PATH.into()]),
            unit(UNIT, OnChange::Restart, &[UNIT_PATH.into()]),
        ],
        ports: vec![tcp(PORT, peers(&[components::GUARD]), "which volumes a worker has")],
        health: Some(Condition::All {
            of: vec![
                Condition::UnitActive { unit: UNIT.to_owned() },
                Condition::UnitActive { unit: FLUSH_UNIT.to_owned() },
                passes(Agent::VolumesCheck.command()),
            ],
        }),
        health_deadline_s: HEALTH_DEADLINE_S,
        memory_mib: MEMORY_MIB,
        alerts: include_str!("alerts.yml").to_owned(),
        ..Declaration::default()
    }
}

fn settings(context: &Context<'_>, node: &Node) -> Settings {
    let volumes = context.fleet.app_volumes().into_iter().map(|(name, size_gb)| {
        let id = Ref::new(RefKind::VolumeId, name).to_string();
        (name.clone(), VolumeSettings { id, size_gb, sync: context.fleet.syncs_each_write(name) })
    });

    let mut repositories: Vec<&Node> = context.fleet.running(components::VOLUME_BACKUP).collect();
    // A backup that is only on the worker itself would be lost with it.
    repositories.sort_by_key(|other| (other.site != node.site, other.name == node.name));

    Settings {
        node: node.name.clone(),
        address: node.address,
        volumes: volumes.collect(),
        repositories: repositories.iter().map(|it| (it.name.clone(), it.address)).collect(),
        retention_days: context.options.backup.retention_days,
        login: [kubelet::KUBELET.cert_path(), kubelet::KUBELET.key_path()],
    }
}
