//! Facts that may be unknown, with the reason.

use serde::{Deserialize, Serialize};

/// A fact, or the reason why it is missing. Unknown counts as unhealthy everywhere.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Known<T> {
    /// The fact, as read.
    Known(T),
    /// The fact could not be read.
    Unknown {
        /// The reason, in one sentence that an operator can act on.
        why: String,
    },
}

impl<T> Known<T> {
    /// Creates an unknown fact.
    pub fn unknown(why: impl Into<String>) -> Self {
        Self::Unknown { why: why.into() }
    }

    /// Returns the fact if it is known.
    pub fn known(&self) -> Option<&T> {
        match self {
            Self::Known(fact) => Some(fact),
            Self::Unknown { .. } => None,
        }
    }

    /// Like [`Known::known`], by value.
    pub fn into_known(self) -> Option<T> {
        if let Self::Known(fact) = self { Some(fact) } else { None }
    }

    /// Returns the reason if the fact is unknown.
    pub fn why_unknown(&self) -> Option<&str> {
        match self {
            Self::Known(_) => None,
            Self::Unknown { why } => Some(why),
        }
    }
}
