//! Moves the primaries of caches off this node while its network is bad.
//!
//! Sentinels do not, as long as most of them still reach it. This node's own Sentinel promotes only
//! a replica that it reaches, and so one that can get the last writes.

use std::time::Duration;

use ennead_components::{ComponentAction as _, valkey};
use ennead_host::clock::pause_for;

use super::heartbeats::Monitor;

/// After how many seconds of a bad network to try. Not for ever, because each try pauses writes.
const TRIES_AT_S: [u32; 3] = [5, 20, 60];
/// After how many seconds of a good network the fault is over.
const OVER_S: u32 = 120;
const COMMAND_MAX: Duration = Duration::from_secs(40);

#[derive(Default)]
struct Fault {
    bad_s: u32,
    good_s: u32,
    is_handled: bool,
}

impl Fault {
    /// Counts a second, and returns whether to hand over now.
    fn is_due(&mut self, is_bad: bool) -> bool {
        self.bad_s += u32::from(is_bad);
        self.good_s = if is_bad { 0 } else { self.good_s + 1 };
        if self.good_s >= OVER_S {
            *self = Self::default();
        }
        is_bad && !self.is_handled && TRIES_AT_S.contains(&self.bad_s)
    }
}

/// With several bad networks, the next primary might be no better. Only guards count as the others,
/// so that no worker can hold a primary back.
fn is_only_bad_one(monitor: &Monitor) -> bool {
    let (own, heartbeats) = (&monitor.config.node, monitor.heartbeats());
    let mut bad = heartbeats.bad_networks();
    let is_bad = bad.remove(own) || heartbeats.unreliable().contains(own);
    is_bad && !bad.iter().any(|other| monitor.config.guards.contains_key(other))
}

/// Never returns.
pub(super) async fn watch(monitor: &Monitor) {
    let mut fault = Fault::default();
    loop {
        pause_for(Duration::from_secs(1)).await;
        if !fault.is_due(is_only_bad_one(monitor)) {
            continue;
        }

        let command = valkey::Action::StepDown.command();
        match monitor.world.run(&command.deadline(COMMAND_MAX)).await {
            Ok(_) => fault.is_handled = true,
            Err(error) => tracing::warn!(%error, "a cache's primary stays on this bad network"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_that_comes_and_goes_moves_the_caches_once() {
        for (bad_s, good_s, expected) in [(4, 130, 0), (100, 0, 1), (10, 60, 1), (10, 130, 3)] {
            let (mut fault, mut moves) = (Fault::default(), 0);
            for second in 0..3 * (bad_s + good_s) {
                if fault.is_due(second % (bad_s + good_s) < bad_s) {
                    fault.is_handled = true;
                    moves += 1;
                }
            }
            assert_eq!(moves, expected, "{bad_s} {good_s}");
        }
    }
}
