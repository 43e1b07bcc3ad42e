//! The lab's API from a client's point of view, with a simulated world.

#![expect(clippy::needless_pass_by_value, reason = "`json!` makes values where they are used")]
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod client;
mod described;
mod documented;
mod faults;
mod firewalls;
mod floating_ips;
mod keys_and_groups;
mod names;
mod networks;
mod power;
mod restart;
mod rrsets;
mod server_disks;
mod servers;
mod transport;
mod volumes;
mod walk;
mod world_faults;
mod zones;
