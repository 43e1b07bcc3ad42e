//! The version of a file that nodes store.

use serde::{Deserialize, Serialize};

/// Is written as `CURRENT`. A file with a higher number is not read, because writing it again
/// would drop what a later ennead has added.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
pub struct FormatVersion<const CURRENT: u32>;

impl<const CURRENT: u32> TryFrom<u32> for FormatVersion<CURRENT> {
    type Error = String;

    fn try_from(version: u32) -> Result<Self, String> {
        if version > CURRENT {
            return Err(format!("its format {version} is that of a later ennead"));
        }
        Ok(Self)
    }
}

impl<const CURRENT: u32> From<FormatVersion<CURRENT>> for u32 {
    fn from(_: FormatVersion<CURRENT>) -> Self {
        CURRENT
    }
}
