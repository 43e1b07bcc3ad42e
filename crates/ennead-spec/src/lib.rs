//! What the operator wants. Parses the text of a spec into a [`Spec`], and reports all mistakes at
//! once. Also contains the presets.
//!
//! [`parse_spec`] is pure. Only [`vpn_users`] and [`Project`] access files.

mod apps;
mod buckets;
mod budget;
mod cloud;
mod disks;
mod entries;
mod fleet;
mod lost_sites;
mod mounts;
mod node_ports;
mod operator;
mod options;
mod parse;
mod presets;
mod promise;
#[cfg(test)]
mod reference;
mod risk;
mod routes;
mod schedule;
mod spec;
mod supabase;
mod text;
pub mod vpn_users;

pub use lost_sites::with_lost_sites;
pub use operator::without_ssh_keys;
pub use parse::{FORMAT_VERSION, Parsed, parse_cloud, parse_spec, parse_spec_with};
pub use presets::{PRESETS, Preset, preset, preset_that_promises};
pub use promise::Promise;
pub use risk::{Drills, Risk};
pub use spec::{CloudSpec, LAB_ENDPOINT, OperatorSpec, Spec, TokenSource};
pub use supabase::{Access, PROJECT_KEY, Project, is_fixed_supabase_image};
pub use text::{Places, Position};
