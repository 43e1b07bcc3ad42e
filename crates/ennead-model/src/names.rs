//! Newtypes for names, so that a node's name cannot be passed where a site's is expected.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// Maximum length of a name in bytes. Source: RFC 1123 label; Hetzner refuses longer server names.
pub const NAME_BYTES_MAX: usize = 63;

/// The text breaks the rule for a name.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{text:?} is not a name: {rule}")]
pub struct NameError {
    pub text: String,
    /// What a name has to look like, as advice.
    pub rule: &'static str,
}

fn check_label(text: &str) -> Result<(), NameError> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    let is_valid = !text.is_empty()
        && text.len() <= NAME_BYTES_MAX
        && text.chars().all(is_allowed)
        && !text.starts_with('-')
        && !text.ends_with('-');

    let rule = "use 1 to 63 of a-z, 0-9 and '-', starting and ending with a letter or digit";
    if is_valid { Ok(()) } else { Err(NameError { text: text.to_owned(), rule }) }
}

/// PostgreSQL truncates names after 63 bytes too.
fn check_identifier(text: &str) -> Result<(), NameError> {
    let is_valid = text.len() <= NAME_BYTES_MAX
        && text.starts_with(|c: char| c.is_ascii_lowercase())
        && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_');

    let rule = "use a letter, then letters, digits and _ in lower case, such as shop";
    if is_valid { Ok(()) } else { Err(NameError { text: text.to_owned(), rule }) }
}

macro_rules! name {
    ($(#[$doc:meta])* $type:ident) => {
        name!($(#[$doc])* $type, check_label);
    };
    ($(#[$doc:meta])* $type:ident, $check:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[derive(JsonSchema)]
        #[serde(try_from = "String", into = "String")]
        pub struct $type(Cow<'static, str>);

        impl $type {
            /// Creates a name from a text.
            ///
            /// # Errors
            /// [`NameError`] if the text breaks the rule for such names.
            pub fn new(text: impl Into<String>) -> Result<Self, NameError> {
                let text = text.into();
                $check(&text).map(|()| Self(Cow::Owned(text)))
            }

            /// Returns the name as text.
            pub const fn as_str(&self) -> &str {
                match &self.0 {
                    Cow::Borrowed(text) => text,
                    Cow::Owned(text) => text.as_str(),
                }
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl FromStr for $type {
            type Err = NameError;
            fn from_str(text: &str) -> Result<Self, NameError> {
                Self::new(text)
            }
        }

        impl TryFrom<String> for $type {
            type Error = NameError;
            fn try_from(text: String) -> Result<Self, NameError> {
                Self::new(text)
            }
        }

        impl From<$type> for String {
            fn from(name: $type) -> String {
                name.0.into_owned()
            }
        }

        impl AsRef<str> for $type {
            fn as_ref(&self) -> &str {
                &self.0
            }
        }

        impl std::borrow::Borrow<str> for $type {
            fn borrow(&self) -> &str {
                &self.0
            }
        }
    };
}

name!(
    /// The name of a machine that ennead manages; also its server name and host name.
    NodeName
);
name!(
    /// The operator's name for a location in the spec.
    SiteName
);
name!(
    /// The name of a group of nodes that run the same components.
    TierName
);
name!(
    /// The name of an entry, which is a public address of the platform.
    EntryName
);
name!(
    /// The name of a route from an entry to an application.
    RouteName
);
name!(
    /// The name of an application.
    AppName
);
name!(
    /// The name of a database. It needs no quoting in SQL strings, URLs, paths or the names of
    /// units.
    DatabaseName,
    check_identifier
);
name!(VolumeName);
name!(
    /// The name of a bucket in the spec; its provider may call it something else.
    BucketName
);
name!(
    /// The name of a person who may connect to the platform's private networks.
    PersonName
);
name!(
    /// The name of a component, for example `etcd`.
    ComponentName
);

impl ComponentName {
    /// Creates a constant of [`crate::components`].
    pub(crate) const fn known(name: &'static str) -> Self {
        Self(Cow::Borrowed(name))
    }
}

/// Paths, units and messages contain a component's name.
impl std::ops::Deref for ComponentName {
    type Target = str;
    fn deref(&self) -> &str {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_rfc_1123_labels() {
        for good in ["a", "db-ctrl-1", "0x", &"a".repeat(63)] {
            assert!(NodeName::new(good).is_ok(), "{good}");
        }
        for bad in ["", "-a", "a-", "A", "a.b", "a b", "é", &"a".repeat(64)] {
            assert!(NodeName::new(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_databases_name_is_harmless_in_sql_and_in_paths() {
        for good in ["a", "crm_reports2", &"a".repeat(63)] {
            assert!(DatabaseName::new(good).is_ok(), "{good}");
        }
        for bad in ["", "..", "a/b", "a'b", "a b", "a-b", "a=b", "_a", "1a", "A", &"a".repeat(64)] {
            assert!(DatabaseName::new(bad).is_err(), "{bad}");
        }
    }
}
