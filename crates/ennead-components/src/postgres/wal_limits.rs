//! How much WAL a database node may keep, as shares of the room that the database has.
//!
//! Slots and the queue for repositories hold the end of the same WAL, so their limits do not add
//! up. If the data leaves less room than this, `ennead-slots.service` gives the WAL up earlier.

use ennead_model::{Catalogue, Node, components};

use crate::Context;

/// What the system and other components need of a server's own disk, in GB.
const OTHERS_GB: u64 = 20;
/// The disk of a server type that is not in the catalogue, in GB: that of the smallest.
const UNKNOWN_DISK_GB: u64 = 40;

/// Limits in GiB, the same for all instances.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WalLimits {
    /// `max_wal_size`. It stays below the space that a nearly full disk has left.
    pub(crate) between_checkpoints_gib: u32,
    /// `max_slot_wal_keep_size`, and the default of `queue_gib`.
    pub(crate) kept_gib: u32,
}

impl WalLimits {
    /// Returns the limits for the instance with the least room.
    pub(crate) fn of(context: &Context<'_>) -> Self {
        let room_gb = |node: &Node| match context.options.postgres.disk_gb {
            0 => {
                let server = Catalogue::embedded().server_type(&node.server_type);
                server.map_or(UNKNOWN_DISK_GB, |it| it.disk_gb).saturating_sub(OTHERS_GB)
            }
            volume_gb => volume_gb.into(),
        };
        Self::for_room(context.fleet.running(components::POSTGRES).map(room_gb).min().unwrap_or(0))
    }

    fn for_room(gb: u64) -> Self {
        let gib = u32::try_from((gb * 1_000_000_000) >> 30).unwrap_or(u32::MAX);
        Self { between_checkpoints_gib: (gib / 50).clamp(1, 8), kept_gib: (gib / 3).max(1) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `check` asks for twice the room that the data needs.
    #[test]
    fn wal_takes_less_than_half_of_any_disk() {
        for gb in [10, 20, 60, 140, 940, 4000, 10_240] {
            let WalLimits { between_checkpoints_gib, kept_gib } = WalLimits::for_room(gb);
            let bytes = u64::from(between_checkpoints_gib + kept_gib) << 30;
            assert!(bytes < gb * 1_000_000_000 / 2, "{gb} GB");
        }
    }
}
