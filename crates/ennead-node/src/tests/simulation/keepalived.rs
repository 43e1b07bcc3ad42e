//! A model of Keepalived's election, with the timers of `keepalived.conf`. Source: RFC 5798.

use std::time::Duration;

use ennead_components::keepalived::YIELDS_PATH;
use ennead_model::components;

use super::layout::NodeId;
use super::network::{Fault, Size};
use super::state::State;

const CHECK_EVERY: Duration = Duration::from_secs(2);
/// How long the check waits for a frozen HAProxy.
const CHECK_MAX: Duration = Duration::from_secs(3);
/// Checks in a row that change the state.
const CHECKS: u32 = 2;
/// A backup takes over after three missed advertisements, and a little more.
const MASTER_DOWN: Duration = Duration::from_millis(1_600);

#[derive(Default)]
pub(super) struct Keepalived {
    pub(super) is_master: bool,
    /// Whether its check passes, so that it takes part in the election.
    stands: bool,
    /// Checks in a row that have contradicted `stands`.
    contrary: u32,
    next_check: Duration,
    heard_master_at: Duration,
}

impl State {
    fn keepalived(&mut self, node: NodeId) -> &mut Keepalived {
        &mut self.nodes[node].memory.keepalived
    }

    /// Call this at the interval of the advertisements.
    pub(super) fn tick_keepalived(&mut self) {
        let (all, now) = (self.layout.running(components::KEEPALIVED), self.now);
        for &node in &all {
            if !self.runs(node) {
                continue;
            }
            self.run_check(node);

            let own = self.keepalived(node);
            if own.stands && !own.is_master && now >= own.heard_master_at + MASTER_DOWN {
                own.is_master = true;
                self.note_of(node, "is Keepalived's master");
            }
            if !self.keepalived(node).is_master {
                continue;
            }

            for &peer in &all {
                let is_near = self.layout.nodes[peer].site == self.layout.nodes[node].site;
                if peer != node && is_near && self.arrives(node, peer, Size::Small) {
                    // The first name has the highest priority.
                    let hearer = self.keepalived(peer);
                    hearer.heard_master_at = now;
                    hearer.is_master &= peer < node;
                }
            }
        }
    }

    fn run_check(&mut self, node: NodeId) {
        let now = self.now;
        if now < self.keepalived(node).next_check {
            return;
        }

        let yields_until = self.nodes[node].memory.files.get(YIELDS_PATH);
        let yields =
            yields_until.is_some_and(|it| it.trim().parse::<u64>().unwrap() > now.as_secs());
        let is_frozen = self.has(node, Fault::FrozenHaproxy);
        let passes = !yields && !is_frozen;

        let own = self.keepalived(node);
        own.next_check = now + if is_frozen { CHECK_EVERY + CHECK_MAX } else { CHECK_EVERY };
        own.contrary = if passes == own.stands { 0 } else { own.contrary + 1 };
        if own.contrary == CHECKS {
            let next_check = own.next_check;
            *own = Keepalived {
                stands: passes,
                next_check,
                heard_master_at: now,
                ..Keepalived::default()
            };
            if !passes {
                self.note_of(node, "leaves Keepalived's election");
            }
        }
    }
}
