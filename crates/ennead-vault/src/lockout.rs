//! The progress of locking people out, or of changing all secrets after a leak.
//!
//! It is in the vault, so that a step and the record of it are saved together.

use std::collections::BTreeSet;

use ennead_model::Digest;
use serde::{Deserialize, Serialize};

use crate::VaultError;
use crate::contents::{KeyPair, Vault};
use crate::keys::ssh_key_pair;

/// A run of `ennead people remove` or `ennead secret rotate --all` that has not finished.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Lockout {
    /// Who leaves; nobody after a leak.
    pub names: BTreeSet<String>,
    pub reach: Reach,
    pub stage: Stage,
    /// The hash of its first record in the audit log.
    pub audit: Digest,
}

/// How far somebody could get. Locking them out of one includes the earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reach {
    Applications,
    Network,
    /// The vault, or root on the nodes.
    Secrets,
}

/// What a lockout does now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// The names are taken out of the lists. No secret is new yet.
    Unlisting,
    /// Only ennead's own SSH key is new, so a leaver who is still on a node learns nothing.
    ClosingSsh,
    /// All secrets are new, and go through the phases of the CA.
    Changing,
}

impl Lockout {
    /// Returns the command that continues it, without `ennead`.
    pub fn command(&self) -> String {
        if self.names.is_empty() {
            return "secret rotate --all".to_owned();
        }
        let names: Vec<&str> = self.names.iter().map(String::as_str).collect();
        format!("people remove {}", names.join(" "))
    }

    /// Returns a sentence which says that it is unfinished, and what to do.
    pub fn reminder(&self) -> String {
        format!(
            "`ennead {}` is unfinished, so old keys may still work: run it again",
            self.command()
        )
    }
}

impl Vault {
    /// Returns the unfinished lockout.
    pub fn lockout(&self) -> Option<&Lockout> {
        self.lockout.as_ref()
    }

    /// Records the progress of a lockout; `None` when it is finished.
    pub fn set_lockout(&mut self, lockout: Option<Lockout>) {
        self.lockout = lockout;
    }

    /// Records that a public key for SSH or the VPN, in Base64, must not be admitted again.
    pub fn revoke_key(&mut self, key: &str) {
        if self.revoked_keys.insert(key.to_owned()) {
            self.revise();
        }
    }

    /// Returns whether [`Self::revoke_key`] has recorded a key, or it was once removed from the
    /// recipients.
    pub fn has_revoked(&self, key: &str) -> bool {
        self.revoked_keys.contains(key)
    }

    /// Replaces ennead's own SSH key. Every node must have the current one: an earlier one is
    /// forgotten.
    ///
    /// # Errors
    /// [`VaultError::Make`]. The vault is then unchanged.
    pub fn replace_operator_key(&mut self, platform: &str) -> Result<(), VaultError> {
        let new = ssh_key_pair(&format!("{platform}-operator"))?;
        let former = self.operator.take().map(|old| Box::new(KeyPair { former: None, ..old }));
        self.operator = Some(KeyPair { former, ..new });
        Ok(())
    }
}
