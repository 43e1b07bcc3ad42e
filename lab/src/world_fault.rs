//! Faults of servers and of the network between them. Requests refer to servers by name, not by id.

use clap::Subcommand;
use serde::{Deserialize, Serialize};

use crate::catalogue;
use crate::state::{Code, Refusal, State};
use crate::world::Harm;
use crate::world::harm::Side;

/// A fault of servers or of the network between them, on the command line and in requests to the
/// lab. A location or network zone stands for all servers in it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Subcommand)]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields)]
pub enum WorldFault {
    /// Drop all packets between servers
    Partition {
        /// Servers, locations or network zones on one side
        #[arg(long, required = true, value_delimiter = ',')]
        from: Vec<String>,
        /// Servers, locations or network zones on the other side
        #[arg(long, required = true, value_delimiter = ',')]
        to: Vec<String>,
        /// Affect only packets in this direction
        #[arg(long)]
        #[serde(default)]
        one_way: bool,
    },
    /// Drop some packets between servers
    Loss {
        /// Servers, locations or network zones on one side
        #[arg(long, required = true, value_delimiter = ',')]
        from: Vec<String>,
        /// Servers, locations or network zones on the other side
        #[arg(long, required = true, value_delimiter = ',')]
        to: Vec<String>,
        /// Affect only packets in this direction
        #[arg(long)]
        #[serde(default)]
        one_way: bool,
        /// Percentage of packets to drop
        #[arg(long)]
        percent: f64,
    },
    /// Delay packets between servers
    Delay {
        /// Servers, locations or network zones on one side
        #[arg(long, required = true, value_delimiter = ',')]
        from: Vec<String>,
        /// Servers, locations or network zones on the other side
        #[arg(long, required = true, value_delimiter = ',')]
        to: Vec<String>,
        /// Affect only packets in this direction
        #[arg(long)]
        #[serde(default)]
        one_way: bool,
        /// Extra delay in milliseconds
        #[arg(long)]
        ms: f64,
        /// Variation of the delay in milliseconds
        #[arg(long, default_value_t = 0.0)]
        #[serde(default)]
        jitter_ms: f64,
    },
    /// Drop all traffic of an interface; its link stays up
    Cut {
        /// Servers, locations or network zones
        #[arg(long, required = true, value_delimiter = ',')]
        servers: Vec<String>,
        /// Interfaces to cut
        #[arg(long, value_enum)]
        side: Side,
    },
    /// Drop the large packets of an interface, as a wrong MTU does
    Mtu {
        /// Servers, locations or network zones
        #[arg(long, required = true, value_delimiter = ',')]
        servers: Vec<String>,
        /// Interfaces that drop them
        #[arg(long, value_enum)]
        side: Side,
        /// Largest packet that passes
        #[arg(long)]
        bytes: u16,
    },
    /// Drop some packets of the public interface, as a flood does
    Saturate {
        /// Servers, locations or network zones
        #[arg(long, required = true, value_delimiter = ',')]
        servers: Vec<String>,
        /// Percentage of packets to drop in each direction
        #[arg(long)]
        percent: u8,
    },
    /// Freeze all processes of servers
    Freeze {
        /// Servers, locations or network zones
        #[arg(long, required = true, value_delimiter = ',')]
        servers: Vec<String>,
    },
    /// Simulate a dead host: its servers hang, answer nothing, and their actions never finish
    DeadHost {
        /// Servers, locations or network zones
        #[arg(long, required = true, value_delimiter = ',')]
        servers: Vec<String>,
    },
    /// Migrate servers: they answer nothing, and the API shows them as migrating and locked
    Migrate {
        /// Servers, locations or network zones
        #[arg(long, required = true, value_delimiter = ',')]
        servers: Vec<String>,
    },
    /// Fill the disks of servers
    FullDisk {
        /// Servers, locations or network zones
        #[arg(long, required = true, value_delimiter = ',')]
        servers: Vec<String>,
    },
    /// Let all writes to the disks of servers hang, until a power cycle
    StalledDisk {
        /// Servers, locations or network zones
        #[arg(long, required = true, value_delimiter = ',')]
        servers: Vec<String>,
    },
    /// Slow down the disks of servers
    SlowDisk {
        /// Servers, locations or network zones
        #[arg(long, required = true, value_delimiter = ',')]
        servers: Vec<String>,
        /// Limit in bytes per second, for reads and for writes
        #[arg(long)]
        bytes_per_second: u64,
    },
}

impl WorldFault {
    /// Returns whether [`WorldFault`] has a kind with this name.
    pub fn is_kind(kind: &str) -> bool {
        let all = "partition loss delay cut mtu saturate freeze dead_host migrate full_disk \
                   stalled_disk slow_disk";
        all.split(' ').any(|known| known == kind)
    }

    /// Refuses amounts that are out of range, and names that do not exist.
    ///
    /// # Errors
    /// `invalid_input`.
    pub fn check(&self, state: &State) -> Result<(), Refusal> {
        let is_amount = |amount: f64, max: f64| amount.is_finite() && (0.0..=max).contains(&amount);
        let fits = match self {
            Self::Loss { percent, .. } => is_amount(*percent, 100.0),
            Self::Delay { ms, jitter_ms, .. } => {
                is_amount(*ms, LONGEST_MS) && is_amount(*jitter_ms, LONGEST_MS)
            }
            Self::Saturate { percent, .. } => *percent <= 100,
            Self::SlowDisk { bytes_per_second, .. } => *bytes_per_second > 0,
            _ => true,
        };
        if !fits {
            let why = "percent must be 0 to 100, delays 0 to 60000 ms, and speeds above 0";
            return Err(Refusal::new(Code::InvalidInput, why));
        }

        for selection in self.selections() {
            if selection.is_empty() {
                return Err(Refusal::new(Code::InvalidInput, "no server is given"));
            }
            let unknown = selection.iter().find(|name| !is_known(name, state));
            if let Some(name) = unknown {
                let why = format!("{name:?} is not a server, location or network zone");
                return Err(Refusal::new(Code::InvalidInput, why));
            }
        }
        Ok(())
    }

    fn selections(&self) -> Vec<&[String]> {
        match self {
            Self::Partition { from, to, .. }
            | Self::Loss { from, to, .. }
            | Self::Delay { from, to, .. } => vec![from, to],
            Self::Cut { servers, .. }
            | Self::Mtu { servers, .. }
            | Self::Freeze { servers }
            | Self::DeadHost { servers }
            | Self::Migrate { servers }
            | Self::FullDisk { servers }
            | Self::StalledDisk { servers }
            | Self::Saturate { servers, .. }
            | Self::SlowDisk { servers, .. } => vec![servers],
        }
    }

    /// Returns the ids of the affected servers. For a fault between servers, these are the senders.
    pub fn servers(&self, state: &State) -> Vec<u64> {
        self.selections().first().map_or_default(|first| ids(first, state))
    }

    /// Returns the faults for the servers that currently exist.
    pub fn harm(&self, state: &State) -> Vec<Harm> {
        let ids = |selection: &[String]| ids(selection, state);
        let servers = self.servers(state);
        match self {
            Self::Partition { from, to, one_way } => both_ways(ids(from), ids(to), *one_way)
                .into_iter()
                .map(|(from, to)| Harm::Partition { from, to })
                .collect(),
            Self::Loss { from, to, one_way, percent } => both_ways(ids(from), ids(to), *one_way)
                .into_iter()
                .map(|(from, to)| Harm::Loss { from, to, percent: *percent })
                .collect(),
            Self::Delay { from, to, one_way, ms, jitter_ms } => {
                both_ways(ids(from), ids(to), *one_way)
                    .into_iter()
                    .map(|(from, to)| Harm::Delay { from, to, ms: *ms, jitter_ms: *jitter_ms })
                    .collect()
            }
            Self::Cut { side, .. } => vec![Harm::Cut { servers, side: *side }],
            Self::Mtu { side, bytes, .. } => {
                vec![Harm::Mtu { servers, side: *side, bytes: *bytes }]
            }
            Self::Freeze { .. } => vec![Harm::Freeze { servers }],
            Self::DeadHost { .. } | Self::Migrate { .. } => vec![
                Harm::Cut { servers: servers.clone(), side: Side::Public },
                Harm::Cut { servers: servers.clone(), side: Side::Private },
                Harm::Freeze { servers },
            ],
            Self::Saturate { percent, .. } => vec![Harm::Saturate { servers, percent: *percent }],
            Self::StalledDisk { .. } => vec![Harm::StalledDisk { servers }],
            Self::FullDisk { .. } => vec![Harm::FullDisk { servers }],
            Self::SlowDisk { bytes_per_second, .. } => {
                vec![Harm::SlowDisk { servers, bytes_per_second: *bytes_per_second }]
            }
        }
    }
}

/// Maximum delay and jitter in milliseconds.
const LONGEST_MS: f64 = 60_000.0;

/// Splits two sides into sets of senders and receivers, so that each pair occurs once per
/// direction, even if the sides share servers.
fn both_ways(from: Vec<u64>, to: Vec<u64>, one_way: bool) -> Vec<(Vec<u64>, Vec<u64>)> {
    let without = |all: &[u64], others: &[u64]| -> Vec<u64> {
        all.iter().filter(|id| !others.contains(id)).copied().collect()
    };
    let (only_from, only_to) = (without(&from, &to), without(&to, &from));
    let shared = without(&to, &only_to);

    let mut all = vec![(from.clone(), to)];
    if !one_way {
        all.extend([(only_to, from), (shared, only_from)]);
        all.retain(|(from, to)| !from.is_empty() && !to.is_empty());
    }
    all
}

fn is_known(name: &str, state: &State) -> bool {
    state.servers.values().any(|server| server.name == name)
        || catalogue::location(name).is_some()
        || ennead_model::Catalogue::embedded().locations.iter().any(|it| it.network_zone == name)
}

fn ids(selection: &[String], state: &State) -> Vec<u64> {
    let is_selected = |server: &crate::state::server::ServerRecord| {
        let zone = catalogue::location(&server.location).map(|it| it.network_zone);
        let names = [Some(&server.name), Some(&server.location), zone.as_ref()];
        names.into_iter().flatten().any(|name| selection.contains(name))
    };
    state.servers.values().filter(|server| is_selected(server)).map(|server| server.id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pair_on_both_sides_occurs_once_in_each_direction() {
        let mut pairs: Vec<(u64, u64)> = both_ways(vec![1, 2], vec![1, 2, 3], false)
            .iter()
            .flat_map(|(from, to)| from.iter().flat_map(|from| to.iter().map(|to| (*from, *to))))
            .filter(|(from, to)| from != to)
            .collect();
        pairs.sort_unstable();
        assert_eq!(pairs, [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)]);
        assert_eq!(both_ways(vec![1], vec![2], true), [(vec![1], vec![2])]);
    }
}
