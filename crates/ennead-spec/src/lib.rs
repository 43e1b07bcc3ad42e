//! What the operator wants. Parses the text of a spec into a [`Spec`], and reports all mistakes at
//! once. Also contains the presets, and the [`vault`] with all secrets of a spec.
//!
//! [`parse_spec`] is pure. Only [`store`], [`Project`] and [`Migrations`] access files.

mod apps;
mod buckets;
mod budget;
mod cloud;
mod entries;
mod fleet;
pub mod import;
mod mounts;
mod operator;
mod options;
mod parse;
pub mod people;
mod presets;
mod promise;
#[cfg(test)]
mod reference;
mod routes;
mod spec;
pub mod store;
mod supabase;
mod text;
pub mod vault;
mod volumes;

pub use parse::{FORMAT_VERSION, Parsed, parse_cloud, parse_spec, parse_spec_with};
pub use presets::{PRESETS, Preset, preset, preset_that_promises};
pub use promise::Promise;
pub use spec::{CloudSpec, LAB_ENDPOINT, OperatorSpec, Spec, TokenSource};
pub use supabase::{ExtensionStep, Migration, Migrations, Project};
pub use text::{Places, Position};
