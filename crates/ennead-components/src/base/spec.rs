//! Options of base.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// OpenSSH public keys that may log in as root besides ennead's own. The spec sets them under
    /// `[operator]`, not here.
    #[serde(skip)]
    pub ssh_public_keys: Vec<String>,
}
