//! A model of Keepalived's election, with the timers of `keepalived.conf`. Source: RFC 5798.

use std::time::Duration;

use ennead_components::keepalived::UNFIT_PATH;
use ennead_model::components;

use super::layout::NodeId;
use super::network::Size;
use super::state::State;

/// A backup takes over after three missed advertisements, and a little more.
const MASTER_DOWN: Duration = Duration::from_millis(1_600);

#[derive(Default)]
pub(super) struct Keepalived {
    pub(super) is_master: bool,
    /// Whether it takes part in the election.
    stands: bool,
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
            self.track_file(node);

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

    fn track_file(&mut self, node: NodeId) {
        let stands = self.nodes[node].memory.files.get(UNFIT_PATH).is_some_and(|it| it == "0\n");
        if stands != self.keepalived(node).stands {
            *self.keepalived(node) =
                Keepalived { stands, is_master: false, heard_master_at: self.now };
            if !stands {
                self.note_of(node, "leaves Keepalived's election");
            }
        }
    }
}
