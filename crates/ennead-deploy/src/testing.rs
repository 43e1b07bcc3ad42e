//! Helpers that this crate's unit tests share.

use ennead_model::Catalogue;
use ennead_spec::{Spec, parse_spec};

/// Returns the platform of `./quickstart` with more tables.
pub(crate) fn spec(tables: &str) -> Spec {
    let text = [include_str!("../../../examples/quickstart.toml"), tables].concat();
    parse_spec(&text, Catalogue::embedded()).spec.unwrap()
}
