//! Replaces the CA with a new one while everything runs.
//!
//! ```text
//!            trusted everywhere   issues leaves
//! single     old                  old
//!   | a new one is made
//! introduced old + new            old
//!   | it takes over
//! switched   old + new            new
//!   | the old one is forgotten
//! single     new                  new
//! ```
//! Nodes accept each other as long as they are at most one phase apart. Further apart, they do not:
//! a node that trusts only the new CA refuses an old leaf certificate. So the next phase begins
//! only after the previous one has been rolled out everywhere.
//!
//! Every phase reissues all leaf certificates, so that a service reloads the CAs together with its
//! certificate. Patroni, for example, reads them again only when the certificate has changed. And
//! without a new certificate, the order of a service that only watches the CA file would not
//! change.

use ennead_components::valkey::is_cache_secret;
use ennead_model::Finding;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::VaultError;
use crate::certificate_lifetimes::AUTHORITY_NOTICE;
use crate::contents::{Authority, Password, Secret, Vault};
use crate::keys::random_text;
use crate::requirements::Requirements;

/// The phase of replacing the CA.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TrustPhase {
    /// One CA is trusted and issues: no replacement is in progress.
    Single,
    /// A new one is trusted too; the old one still issues.
    Introduced,
    /// The new one issues; the old one is still trusted.
    Switched,
}

impl TrustPhase {
    /// Returns the phase that follows.
    #[must_use]
    pub fn next(self) -> Self {
        match self {
            Self::Single => Self::Introduced,
            Self::Introduced => Self::Switched,
            Self::Switched => Self::Single,
        }
    }

    /// Describes the phase.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Single => "one CA is trusted and issues certificates",
            Self::Introduced => "the new CA is trusted too; the old one still issues",
            Self::Switched => "the new CA issues; the old one is still trusted",
        }
    }
}

/// Whether the nodes have the vault's current state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rollout {
    /// Every node has applied its orders with this state.
    Everywhere,
    /// Something is left to do, or the state is unknown.
    Unfinished {
        /// What, as a sentence.
        why: String,
    },
}

/// Decides which phase follows.
///
/// # Errors
/// Why it must not begin yet.
pub fn advance(phase: TrustPhase, rollout: &Rollout) -> Result<TrustPhase, String> {
    match rollout {
        Rollout::Everywhere => Ok(phase.next()),
        Rollout::Unfinished { why } => Err(why.clone()),
    }
}

/// The second CA while one is being replaced. The first is [`Vault`]'s `authority`, which
/// issues.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Overlap {
    /// The new CA until it issues certificates, then the old one.
    pub(super) other: Authority,
}

/// Returns the names of the secrets that go through the same phases.
pub fn phased_secrets() -> impl Iterator<Item = &'static str> {
    ennead_components::ALL.iter().flat_map(|component| component.phased_secrets).copied()
}

impl Password {
    fn advance(&mut self, phase: TrustPhase, now: Timestamp) {
        self.other = match (phase, self.other.take()) {
            (TrustPhase::Introduced, _) => Some(Secret::new(random_text())),
            (TrustPhase::Switched, Some(new)) => {
                self.since = Some(now);
                Some(std::mem::replace(&mut self.value, new))
            }
            _ => None,
        };
    }
}

impl Vault {
    /// Returns the phase of replacing the CA. It follows from which of two CAs issues certificates.
    pub fn trust_phase(&self) -> TrustPhase {
        match (&self.authority, &self.overlap) {
            (Some(issuer), Some(overlap)) if issuer.number < overlap.other.number => {
                TrustPhase::Introduced
            }
            (Some(_), Some(_)) => TrustPhase::Switched,
            _ => TrustPhase::Single,
        }
    }

    /// Returns the certificates of all trusted CAs as PEM, the oldest first: the same text
    /// whichever of them issues. `None` before the first [`Vault::ensure`].
    pub fn trusted_authorities(&self) -> Option<String> {
        self.bundle(|authority| &authority.certificate)
    }

    pub(super) fn bundle(&self, form: fn(&Authority) -> &str) -> Option<String> {
        let mut trusted: Vec<&Authority> = self.authority.iter().collect();
        trusted.extend(self.overlap.iter().map(|overlap| &overlap.other));
        trusted.sort_by_key(|authority| authority.number);
        let texts: Vec<&str> = trusted.into_iter().map(form).collect();
        (!texts.is_empty()).then(|| texts.concat())
    }

    /// Begins the next phase of replacing the CA, and reissues all leaves.
    ///
    /// # Errors
    /// [`VaultError::Refused`] if the previous phase is not rolled out everywhere;
    /// [`VaultError::Make`]. The vault is then unchanged.
    pub fn advance_trust(
        &mut self,
        wanted: &Requirements,
        rollout: &Rollout,
        now: Timestamp,
    ) -> Result<TrustPhase, VaultError> {
        let next = advance(self.trust_phase(), rollout).map_err(|why| VaultError::Refused {
            what: format!("some nodes may not have the vault's certificates yet: {why}"),
            hint: "run `ennead up`, then the same command again".to_owned(),
        })?;

        let mut changed = self.clone();
        changed.ensure_present(wanted, now)?;
        let Some(issuer) = changed.authority.take() else { return Ok(TrustPhase::Single) };
        match (next, changed.overlap.take()) {
            (TrustPhase::Introduced, _) => {
                let number = issuer.number.saturating_add(1);
                let other = Authority::make(&wanted.platform, number, now)?;
                changed.overlap = Some(Overlap { other });
                changed.authority = Some(issuer);
            }
            (TrustPhase::Switched, Some(Overlap { other: new })) => {
                changed.overlap = Some(Overlap { other: issuer });
                changed.authority = Some(new);
            }
            (TrustPhase::Single | TrustPhase::Switched, _) => changed.authority = Some(issuer),
        }

        for name in phased_secrets() {
            if let Some(password) = changed.secrets.get_mut(name) {
                password.advance(next, now);
            }
        }
        for (name, password) in &mut changed.secrets {
            if next == TrustPhase::Single && is_cache_secret(name, &password.kind) {
                password.forget_former();
            }
        }
        changed.wireguard_seeds.advance(next);
        changed.reissue(wanted, now, |_, _| true)?;
        *self = changed;
        Ok(next)
    }

    /// Reports a CA that expires soon.
    pub(super) fn authority_finding(&self, now: Timestamp) -> Option<Finding> {
        let authority = self.authority.as_ref()?;
        if self.trust_phase() == TrustPhase::Introduced
            || now + AUTHORITY_NOTICE < authority.not_after
        {
            return None;
        }

        let message = format!("the platform's CA expires on {}", day(authority.not_after));
        let hint = "replace it: `ennead cert rotate --ca`, then `ennead up`, three times";
        Some(Finding::warning("authority-ends", "certificates", message).hint(hint))
    }
}

/// Returns the day of a time, in UTC.
pub(super) fn day(time: Timestamp) -> String {
    time.strftime("%Y-%m-%d").to_string()
}

#[cfg(test)]
#[path = "ca_rotation_tests.rs"]
mod tests;
