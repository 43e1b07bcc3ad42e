//! All secrets of a spec, created on first use and never printed: passwords, the platform's CA and
//! its leaf certificates, SSH and WireGuard keys.
//!
//! ```text
//! fleet + declarations -> Requirements -> Vault::ensure -> Vault -> RefResolver, Fingerprints
//!                                                     |  ^
//!                                        VaultFiles::save load   (age-encrypted beside the spec)
//! ```
//! [`Requirements`] is computed from the fleet and from what the components declare, so a component
//! gets a password or a certificate by declaring it.

mod authority;
mod ca_rotation;
mod certificate_lifetimes;
mod certificates;
mod contents;
mod ensure;
mod files;
mod formats;
mod former_values;
mod keys;
mod lockout;
mod passphrases;
mod recipient;
mod recipients;
mod requirements;
mod resolve;
mod rotate;
mod sealed;
mod secrets;
mod supabase;
mod texts;
mod wireguard;

pub use authority::new_certificate;
pub use ca_rotation::{Rollout, TrustPhase, advance, phased_secrets};
pub use certificate_lifetimes::Life;
pub use certificates::CertificateFacts;
pub use contents::Vault;
pub use files::VaultFiles;
pub use former_values::is_login;
pub use keys::{new_ssh_key, random_password};
pub use lockout::{Lockout, Reach, Stage};
pub use recipient::new_wireguard_key;
pub use recipients::check_recipient;
pub use requirements::{LeafRequest, Requirements};
pub use resolve::Resolver;
pub use secrets::{Edited, SecretFacts};

use camino::Utf8PathBuf;
use ennead_host::HostError;
use thiserror::Error;

/// An error of the vault. The encrypted file is unchanged, unless only the list of recipients could
/// not be written.
#[derive(Debug, Error)]
pub enum VaultError {
    /// A file could not be read or written.
    #[error(transparent)]
    Store(#[from] HostError),
    /// The vault exists, but there is no identity to open it.
    #[error("{vault} cannot be opened: there is no identity at {identity}")]
    NoIdentity {
        /// The encrypted file.
        vault: Utf8PathBuf,
        /// Where the identity should be.
        identity: Utf8PathBuf,
    },
    /// The identity's file contains no identity.
    #[error("{path} contains no age identity (a line AGE-SECRET-KEY-1...)")]
    BadIdentity {
        /// The path of the file.
        path: Utf8PathBuf,
    },
    /// The vault was encrypted for another identity.
    #[error("{vault} cannot be opened with {identity}: it was encrypted for another identity")]
    WrongIdentity {
        /// The encrypted file.
        vault: Utf8PathBuf,
        /// The identity's file.
        identity: Utf8PathBuf,
    },
    /// The file is incomplete, or is not a vault.
    #[error("{vault} is damaged: {why}")]
    Damaged {
        /// The encrypted file.
        vault: Utf8PathBuf,
        /// What is wrong; never the content.
        why: String,
    },
    /// The file was written by a newer version of ennead.
    #[error("{vault} has format {version}; this program reads up to {known}")]
    Newer {
        /// The encrypted file.
        vault: Utf8PathBuf,
        /// Its format.
        version: u32,
        /// The newest format that this version of ennead reads.
        known: u32,
    },
    /// Another process changed the file since it was read.
    #[error("{vault} was changed by another program since it was read")]
    ChangedMeanwhile {
        /// The encrypted file.
        vault: Utf8PathBuf,
    },
    /// The list of recipients beside the vault differs from the vault.
    #[error("{path} {what}")]
    Recipients {
        /// The path of the list.
        path: Utf8PathBuf,
        /// What is wrong, as the end of a sentence.
        what: String,
        /// What to do.
        hint: String,
    },
    /// The vault was made for another platform.
    #[error("the secrets beside the spec belong to the platform {own}, not to {wanted}")]
    OtherPlatform { own: String, wanted: String },
    /// The request was refused.
    #[error("{what}")]
    Refused {
        /// Why; never a value.
        what: String,
        /// What to do.
        hint: String,
    },
    /// A certificate or key could not be created.
    #[error("cannot create {what}: {why}")]
    Make {
        what: String,
        /// The library's error message.
        why: String,
    },
    /// The contents could not be encrypted.
    #[error("cannot encrypt {vault}: {why}")]
    Seal {
        /// The encrypted file.
        vault: Utf8PathBuf,
        /// The library's error message.
        why: String,
    },
}

impl VaultError {
    /// Returns advice for the operator; empty if there is none.
    pub fn hint(&self) -> String {
        match self {
            Self::Store(_) | Self::Make { .. } | Self::Seal { .. } => String::new(),
            Self::Recipients { hint, .. } | Self::Refused { hint, .. } => hint.clone(),
            Self::NoIdentity { identity, .. } => {
                format!("put the identity that created the vault at {identity}")
            }
            Self::BadIdentity { path } => format!("restore {path} from your backup"),
            Self::WrongIdentity { identity, .. } => {
                format!(
                    "add the right identity to {identity}, or ask an operator who can open the vault to run \
                    `ennead people add`"
                )
            }
            Self::OtherPlatform { own, .. } => format!(
                "if this directory is a copy, remove its *.secrets.age and *.recipients.txt, and ennead makes new \
                 secrets; otherwise, set the name back to {own}"
            ),
            Self::Damaged { vault, .. } => format!("restore {vault} from your backup"),
            Self::Newer { .. } => "use the ennead that wrote it, or a later one".to_owned(),
            Self::ChangedMeanwhile { .. } => "run the same command again".to_owned(),
        }
    }
}

/// Returns the error for a refused request.
fn refused(what: String) -> VaultError {
    VaultError::Refused { what, hint: "nothing was changed".to_owned() }
}
