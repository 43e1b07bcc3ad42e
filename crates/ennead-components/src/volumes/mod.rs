//! The persistent volumes of applications, on the workers that mount them. See `README.md`.

mod check;
mod node;
mod plan;

use ennead_host::{Agent, Command, Host};
use ennead_model::{ComponentName, Fleet, Node, Notice, Site, VolumeGroup, VolumeName, components};
use serde::{Deserialize, Serialize};

pub use node::{
    KEY_PATH, PORT, SETTINGS_PATH, Settings, State, Status, UNSYNCED_S, VolumeSettings, WAIT_PATH,
    backup_unit,
};

use crate::Component;
pub use crate::NoOptions as Options;
use crate::cloud_token::holds_token;
use crate::component::{ComponentError, place_on};
use crate::limits::limited;
use crate::notice::{each, when};
use crate::status::{InstanceStatus, Metrics, observed, parse, warnings};

pub const NAME: &ComponentName = components::VOLUMES;
/// Usage of a volume in percent from which `status` warns.
const USED_WARNING: u64 = 85;
/// Seconds of unflushed writes from which `status` warns, as the alert does.
const UNFLUSHED_WARNING_S: u64 = 10;
/// restic's share of the node's memory, as in its units. It holds a whole directory at once.
const RESTIC_PERCENT: u8 = 50;

pub static COMPONENT: Component = Component {
    after: &[components::DISKS, components::KUBELET, components::VOLUME_BACKUP],
    check: check::check,
    kept_secrets: &[(
        plan::KEY,
        "whoever has it, and gets an application's volume or a copy of it from Hetzner, reads the \
         files on it, also later ones, and the key to that volume's backups; remove them from the \
         Hetzner project. To get a new key, copy the files to a platform with new secrets",
    )],
    observe: |host| observed(observe(host)),
    warnings: warnings::<WorkerStatus>,
    lasting_metrics: &["ennead_volume_backup_", "ennead_volume_used_", "ennead_volume_write_"],
    topics: |context, _| each("volume", context.fleet.app_volumes().into_keys()),
    // Volumes stay mounted while the daemon restarts. If one goes, its applications stop.
    notices: Some(|_, changes| when(!changes.removed.is_empty(), Notice::Interruption)),
    ..Component::new(NAME, &plan::declare)
};

/// Adds the component to every worker if an application has a volume, and removes it otherwise.
pub fn place(fleet: &mut Fleet) {
    let is_needed = !fleet.app_volumes().is_empty();
    let workers = fleet.running(components::KUBELET).filter(|_| is_needed);
    place_on(NAME, &workers.map(|node| node.name.clone()).collect(), &mut fleet.nodes);
}

/// Returns the site in which new volumes are created: the home site, or the first with a worker.
pub fn site(fleet: &Fleet) -> Option<&Site> {
    let is_away = |node: &&Node| fleet.is_away(components::KUBELET, node);
    fleet.site_of(fleet.running(components::KUBELET).min_by_key(is_away)?)
}

/// Returns the guards that watch the workers, and vote on whether one is dead.
pub fn watchers(fleet: &Fleet) -> impl Iterator<Item = &Node> {
    fleet.running(components::GUARD).filter(|node| node.components.contains(components::KUBERNETES))
}

/// Returns the watchers that can move a volume, because they have the cloud's token.
pub fn movers(fleet: &Fleet) -> impl Iterator<Item = &Node> {
    watchers(fleet).filter(|node| holds_token(node))
}

/// Returns the program and arguments that wait until a worker has mounted volumes.
pub fn mount(group: &VolumeGroup) -> Vec<String> {
    Agent::VolumesMount.command().args(group.iter().map(VolumeName::as_str)).into_argv()
}

/// Returns the program and arguments that stop the applications of volumes, and unmount them.
pub fn release(group: &VolumeGroup) -> Vec<String> {
    Agent::VolumesRelease.command().args(group.iter().map(VolumeName::as_str)).into_argv()
}

/// Returns a command of the agent that runs restic, with limits.
pub fn limited_command(agent: Agent) -> Command {
    limited(&format!("Backups of a volume ({})", agent.words()), RESTIC_PERCENT, agent.command())
}

/// Returns the volumes that are attached to a worker.
///
/// # Errors
/// The worker does not answer, or does not have the component.
pub async fn statuses(host: &dyn Host) -> Result<Vec<Status>, ComponentError> {
    let output = host.run_ok(&Agent::VolumesStatus.command()).await?;
    parse(NAME, "the status of the volumes", &output.stdout)
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct WorkerStatus {
    /// All volumes of the platform.
    volumes: Vec<VolumeName>,
    attached: Vec<Status>,
    has_backups: bool,
}

async fn observe(host: &dyn Host) -> Result<WorkerStatus, ComponentError> {
    let json = host.read(SETTINGS_PATH.into()).await?.unwrap_or_default();
    let settings: Settings = parse(NAME, SETTINGS_PATH, &json)?;
    Ok(WorkerStatus {
        volumes: settings.volumes.into_keys().collect(),
        attached: statuses(host).await?,
        has_backups: !settings.repositories.is_empty(),
    })
}

impl InstanceStatus for WorkerStatus {
    fn warnings(&self, node: &str) -> Vec<String> {
        self.attached.iter().filter_map(problem).map(|it| format!("{node}: {it}")).collect()
    }

    fn metrics(&self, to: &mut Metrics) {
        for name in &self.volumes {
            let labels = &[("volume", name.as_str())];
            let attached = self.attached.iter().find(|it| it.name == *name);
            if let Some(Status { write_error: Some((time, _)), .. }) = attached {
                to.add("ennead_volume_write_error_seconds", labels, time.as_second());
            }

            let mounted = attached.filter(|it| it.state == State::Mounted);
            to.add("ennead_volume_mounted", labels, u8::from(mounted.is_some()));
            let Some(status) = mounted else { continue };
            let used = status.used_percent().map(|percent| format!("{percent}e-2"));
            to.add_some("ennead_volume_used_ratio", labels, used);
            to.add_some("ennead_volume_unflushed_seconds", labels, status.unflushed_s);
            if self.has_backups {
                let covered = status.covered.unwrap_or_default().as_second();
                to.add("ennead_volume_backup_end_seconds", labels, covered);
            }
        }
    }
}

/// Returns what is wrong with a volume, and what to do.
fn problem(status: &Status) -> Option<String> {
    let name = &status.name;
    if let Some((time, why)) = &status.write_error {
        return Some(format!(
            "the volume {name} could not be written at {time:.0}: {why}; check the files of that \
             time, and restore damaged ones with `ennead restore --volume {name} --path PATH`"
        ));
    }
    if let Some(seconds @ UNFLUSHED_WARNING_S..) = status.unflushed_s {
        return Some(format!(
            "the volume {name} has not been flushed for {seconds} s, so a power cut could lose \
             what was written since; see `journalctl -u ennead-volume-flush` on the worker"
        ));
    }

    let problem = match &status.state {
        State::New | State::Released => "is not mounted; run `ennead up`".to_owned(),
        State::Restoring => {
            format!("waits for a restore; if none is running, run `ennead restore --volume {name}`")
        }
        State::Unavailable(why) => format!("cannot be mounted: {why}"),
        State::Mounted => match (status.used_percent(), &status.backup_error) {
            (Some(used @ USED_WARNING..), _) => {
                format!("is {used} % full; raise its `size_gb`, then run `ennead up`")
            }
            (_, Some(why)) => {
                format!("was not backed up: {why}; try `ennead backup create --volume {name}`")
            }
            _ => return None,
        },
    };
    Some(format!("the volume {name} {problem}"))
}
