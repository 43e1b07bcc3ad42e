//! Simulates the restore of databases.

use ennead_components::backup::Action;
use ennead_components::backup::Status;
use ennead_model::{NodeName, components};

use super::State;

/// An unfinished restore.
#[derive(Debug, Clone)]
pub(super) struct Restored {
    to: String,
    /// The restored database has replaced the old one.
    is_in_place: bool,
}

impl Restored {
    /// Returns what the node reports about it.
    pub(super) fn status(&self) -> Status {
        let to = Some(self.to.clone());
        let (restored_to, restoring_to) = if self.is_in_place { (to, None) } else { (None, to) };
        Status { restoring_to, restored_to, ..Status::default() }
    }
}

impl State {
    /// Carries out a step of a restore, and records a violation if the step could lose data.
    pub(super) fn restore(&mut self, node: &NodeName, action: &Action) -> bool {
        let postgres = components::POSTGRES.clone();
        let another_runs =
            self.nodes.keys().any(|other| other != node && self.works(&postgres, other));
        let mut restores = self.nodes.values().filter_map(|machine| machine.restored.as_ref());
        let is_in_place = restores.any(|restored| restored.is_in_place);

        let violation = match action {
            Action::BeginRestore(_) if is_in_place => "is restored a second time",
            Action::ReplaceDatabase(_) if another_runs => {
                "is replaced while another has the old data"
            }
            Action::StartDatabase(_) if !is_in_place => "starts with the old data",
            _ => "",
        };
        if !violation.is_empty() {
            self.violations.push(format!("the database on {node} {violation}"));
        }

        let Some(machine) = self.nodes.get_mut(node) else { return false };
        match action {
            Action::BeginRestore(restore) => {
                machine.restored = Some(Restored { to: restore.goal(), is_in_place: false });
            }
            Action::ReplaceDatabase(_) => {
                machine.restored.iter_mut().for_each(|restored| restored.is_in_place = true);
            }
            Action::CleanUp(_) => machine.restored = None,
            _ => {}
        }

        if let Some(database) = machine.instances.get_mut(&postgres) {
            match action {
                Action::StopDatabase(_) => database.restarting = true,
                Action::ReplaceDatabase(_) | Action::StartDatabase(_) => {
                    database.restarting = false;
                }
                _ => {}
            }
        }
        true
    }
}
