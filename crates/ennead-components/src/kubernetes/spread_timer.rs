//! The timer that spreads replicas again after a worker has come back.

use ennead_model::OnChange;

use crate::Declaration;
use crate::action::{file, unit};

const SERVICE_PATH: &str = "/etc/systemd/system/ennead-spread.service";
const TIMER_PATH: &str = "/etc/systemd/system/ennead-spread.timer";

/// Adds a timer that checks every minute whether replicas have to move.
pub(super) fn declare(declaration: &mut Declaration) {
    declaration.files.extend([
        file(SERVICE_PATH, include_str!("templates/ennead-spread.service")),
        file(TIMER_PATH, include_str!("templates/ennead-spread.timer")),
    ]);
    declaration.units.push(unit("ennead-spread.timer", OnChange::Restart, &[TIMER_PATH.into()]));
}
