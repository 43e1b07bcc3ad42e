//! How long actions take: as fast as possible, or as long as in the cloud.
//!
//! The effect happens at the end of this time, the latest moment that clients must expect. The
//! times come from users' reports and the cloud's own tools, because the API's description does not
//! promise any.

use std::fmt;
use std::time::Duration;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

/// How long actions take.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum Pace {
    /// As fast as possible.
    #[default]
    Fast,
    /// As long as in the cloud.
    Real,
}

impl fmt::Display for Pace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Fast => "fast",
            Self::Real => "real",
        })
    }
}

/// An action's command, and its minimum and maximum time in seconds.
type Row = (&'static str, u64, u64);

/// Estimate for all other actions: most of them end within a few polls, half a second apart.
const OTHERS: (u64, u64) = (1, 5);

/// Changes of DNS records: 30 real ones took 2 to 17 s, and half of them at most 4 s. Source:
/// dns-lexicon's recordings of January 2026.
const RECORDS: (u64, u64) = (2, 17);

const TIMES: &[Row] = &[
    // 2.2 s without a start, according to the output of the official command line in a user's
    // report of 2025-07. The official Ansible collection expects 60 to 90 s, including everything
    // that follows.
    ("create_server", 2, 12),
    // The official CSI driver, commit d1429e9, calls this normal.
    ("attach_volume", 10, 30),
    // Estimates: the disk is written.
    ("start_server", 3, 10),
    ("rebuild_server", 10, 30),
    // 160 s on average if the disk stays the same: the Ansible collection,
    // plugins/modules/server.py.
    ("change_server_type", 120, 200),
];

impl Pace {
    /// Returns how long a change of a zone takes to reach the name server, after its action has
    /// ended. An estimate: the cloud's DNS module for Caddy tells its users to wait 30 s.
    pub fn dns_delay(self) -> Duration {
        Duration::from_secs(if self == Self::Fast { 0 } else { 20 })
    }

    /// Returns how long an action takes. Its id determines the time between minimum and maximum. So
    /// actions do not all end together, but runs are repeatable.
    pub fn time(self, command: &str, action: u64) -> Duration {
        if self == Self::Fast {
            return Duration::ZERO;
        }

        let row = TIMES.iter().find(|(name, ..)| *name == command);
        let (mut min, mut max) = row.map_or(OTHERS, |(_, min, max)| (*min, *max));
        // Knuth's multiplier spreads consecutive ids.
        let mut share = action.wrapping_mul(2_654_435_761) % 1000;
        if command.contains("_rrset") {
            // The cube puts the median at an eighth of the range.
            ((min, max), share) = (RECORDS, share.pow(3) / 1_000_000);
        }
        Duration::from_millis(min * 1000 + (max - min) * share)
    }
}
