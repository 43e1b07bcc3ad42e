//! Helpers that this crate's unit tests share.

use ennead_model::Catalogue;
use ennead_spec::{Spec, parse_spec};

/// Returns the preset `compact` with more tables.
pub(crate) fn spec(tables: &str) -> Spec {
    let text = [include_str!("../../../examples/compact.toml"), tables].concat();
    parse_spec(&text, Catalogue::embedded()).spec.unwrap()
}
