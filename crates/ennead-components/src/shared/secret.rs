//! The secrets that components and applications ask the vault for.

use std::fmt;

use ennead_model::AppName;
use serde::{Deserialize, Serialize};

/// A secret. If it does not exist yet, ennead creates it: unset if another service issues it, and
/// otherwise with a random value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SecretRequest {
    /// Its name, unique in the platform, for example `patroni-rest`.
    pub name: String,
    pub kind: SecretKind,
}

impl SecretRequest {
    pub(crate) fn generated(name: impl Into<String>, purpose: impl Into<String>) -> Self {
        Self { name: name.into(), kind: SecretKind::Generated(purpose.into()) }
    }
}

/// Who chooses a secret's value and who reads it. This decides which values it may have, and
/// whether ennead rotates it.
///
/// `Display` describes its purpose to the operator. Vaults store that text, so its fixed parts
/// belong to the vault format.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum SecretKind {
    /// ennead chooses it, for this purpose.
    Generated(String),
    /// Another service issues it, for this purpose. The operator has to set it.
    /// It is a part of a longer text, such as a URL.
    Issued(String),
    /// A part of a longer value of applications, such as a URL. It is random until it is set.
    InValue,
    /// The password of the mail server for alerts, which Alertmanager reads from a file of its own.
    MailPassword,
    /// The secret part of a bucket's key. Its provider issues it, perhaps in Base64.
    BucketKey,
    /// The whole value of one application's variable, which may be anything.
    Variable { app: AppName, variable: String },
    /// The whole value of a variable, for all applications that refer to it.
    Shared,
}

const ISSUED: &str = "; to be set by you";
const ANY_VALUE: &str = "; random until set";

impl SecretKind {
    /// Returns whether another service issues it, so that no value of ennead's own can work.
    pub fn is_issued(&self) -> bool {
        matches!(self, Self::Issued(_) | Self::MailPassword | Self::BucketKey)
    }
}

impl fmt::Display for SecretKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Generated(purpose) => f.write_str(purpose),
            Self::Issued(purpose) => write!(f, "{purpose}{ISSUED}"),
            Self::InValue => write!(f, "in values of applications{ISSUED}"),
            Self::MailPassword => {
                write!(
                    f,
                    "password of the mail server's user, through which alerts are sent{ISSUED}"
                )
            }
            Self::BucketKey => write!(f, "secret part of a bucket's access key{ISSUED}"),
            Self::Variable { app, variable } => write!(f, "{variable} of {app}{ANY_VALUE}"),
            Self::Shared => write!(f, "a value of applications{ANY_VALUE}"),
        }
    }
}

impl From<SecretKind> for String {
    fn from(kind: SecretKind) -> Self {
        kind.to_string()
    }
}

impl From<String> for SecretKind {
    fn from(stored: String) -> Self {
        let fixed = [Self::MailPassword, Self::BucketKey, Self::Shared, Self::InValue];
        let variable = || {
            let (variable, app) = stored.strip_suffix(ANY_VALUE)?.rsplit_once(" of ")?;
            Some(Self::Variable { app: app.parse().ok()?, variable: variable.to_owned() })
        };
        let issued = || Some(Self::Issued(stored.strip_suffix(ISSUED)?.to_owned()));

        let exact = fixed.into_iter().find(|kind| kind.to_string() == stored);
        exact.or_else(variable).or_else(issued).unwrap_or(Self::Generated(stored))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn existing_vaults_keep_their_kinds_and_their_text() {
        let (app, variable) = ("shop-api".parse().unwrap(), "KEY".to_owned());
        for (stored, kind) in [
            ("KEY of shop-api; random until set", SecretKind::Variable { app, variable }),
            ("a value of applications; random until set", SecretKind::Shared),
            ("secret part of a bucket's access key; to be set by you", SecretKind::BucketKey),
            (
                "password of the mail server's user, through which alerts are sent; to be set by you",
                SecretKind::MailPassword,
            ),
            ("in values of applications; to be set by you", SecretKind::InValue),
            ("key of slack; to be set by you", SecretKind::Issued("key of slack".to_owned())),
            ("password of shop", SecretKind::Generated("password of shop".to_owned())),
        ] {
            assert_eq!(serde_json::json!(kind), stored);
            assert_eq!(serde_json::from_value::<SecretKind>(stored.into()).unwrap(), kind);
        }
    }
}
