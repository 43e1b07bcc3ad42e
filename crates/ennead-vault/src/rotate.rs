//! New values for everything at once, after a leak.
//!
//! This works in any state of the nodes: the old values keep working until `up` has changed every
//! node.

use std::mem;

use jiff::Timestamp;

use crate::ca_rotation::{Rollout, TrustPhase};
use crate::contents::{KeyPair, Vault};
use crate::keys::ssh_key_pair;
use crate::{Requirements, SecretFacts, VaultError};

impl Vault {
    /// Replaces the picked passwords, all leaf certificates and SSH keys, and begins to replace the
    /// CA, unless that has already begun. Returns the number of replaced passwords.
    ///
    /// # Errors
    /// [`VaultError::Make`]. The vault must then not be saved.
    pub fn rotate_all(
        &mut self,
        wanted: &Requirements,
        now: Timestamp,
        pick: impl Fn(&SecretFacts<'_>) -> bool,
    ) -> Result<usize, VaultError> {
        let picked = self.secrets().filter(pick).map(|secret| secret.name.to_owned());
        let picked: Vec<String> = picked.collect();
        for name in &picked {
            self.rotate_secret(name, now)?;
        }

        for node in &wanted.nodes {
            if let Some(pair) = self.hosts.get_mut(node) {
                replace_ssh_key(pair, node.as_str())?;
            }
        }
        if let Some(pair) = &mut self.operator {
            replace_ssh_key(pair, &format!("{}-operator", wanted.platform))?;
        }

        if self.trust_phase() == TrustPhase::Single {
            // This is also safe for a node that is one phase behind: it trusts the CA that still
            // issues.
            self.advance_trust(wanted, &Rollout::Everywhere, now)?;
        } else {
            self.reissue(wanted, now, |_, _| true)?;
        }
        Ok(picked.len())
    }

    /// Forgets the former SSH keys, because every node has those of `deployed`. Returns true if
    /// something changed and has to be saved.
    pub fn forget_former_keys(&mut self, deployed: &Self) -> bool {
        let hosts = self.hosts.iter_mut().map(|(node, pair)| (pair, deployed.hosts.get(node)));
        let operator = self.operator.iter_mut().map(|pair| (pair, deployed.operator.as_ref()));

        let mut changed = false;
        for (pair, deployed) in hosts.chain(operator) {
            let is_same = deployed.is_some_and(|deployed| deployed.public == pair.public);
            changed |= is_same && pair.former.take().is_some();
        }
        changed
    }
}

/// Replaces a key, unless its last replacement may be missing on some node: that node would know
/// neither of the two newest keys.
fn replace_ssh_key(pair: &mut KeyPair, comment: &str) -> Result<(), VaultError> {
    if pair.former.is_none() {
        let former = mem::replace(pair, ssh_key_pair(comment)?);
        pair.former = Some(Box::new(former));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use ennead_model::RefKind;

    use super::*;

    #[test]
    fn a_cache_accepts_its_old_password_until_the_last_phase() {
        let now = "2026-11-23T12:00:00Z".parse().unwrap();
        let mut wanted = Requirements::nothing("demo", []);
        wanted.secrets.insert("cache-shop".to_owned(), String::new().into());
        let mut vault = Vault::new();
        vault.ensure(&wanted, now).unwrap();
        let accepted = |vault: &Vault| {
            [RefKind::Secret, RefKind::OtherSecret]
                .map(|kind| vault.value(kind, "cache-shop").unwrap().into_owned())
        };
        let [old, _] = accepted(&vault);

        vault.rotate_all(&wanted, now, |_| true).unwrap();
        let [new, _] = accepted(&vault);
        assert_ne!(new, old);

        for other in [&old, &new] {
            vault.advance_trust(&wanted, &Rollout::Everywhere, now).unwrap();
            assert_eq!(accepted(&vault), [new.clone(), other.clone()]);
        }
    }

    #[test]
    fn everything_picked_is_replaced_and_old_ssh_keys_work_until_nodes_have_the_new_ones() {
        let now = "2026-11-23T12:00:00Z".parse().unwrap();
        let mut wanted = Requirements::nothing("demo", ["a".parse().unwrap()]);
        for name in ["app", "api-key"] {
            wanted.secrets.insert(name.to_owned(), String::new().into());
        }
        let mut first = Vault::new();
        first.ensure(&wanted, now).unwrap();

        let mut vault = first.clone();
        // Twice before `up`: nodes still have the first keys.
        for _ in 0..2 {
            assert_eq!(vault.rotate_all(&wanted, now, |one| one.name == "app").unwrap(), 1);
        }

        let same = |kind, name| vault.value(kind, name) == first.value(kind, name);
        assert!(!same(RefKind::Secret, "app") && same(RefKind::Secret, "api-key"));
        assert!(!same(RefKind::HostKey, "a") && !same(RefKind::OperatorPublicKey, "platform"));
        assert_eq!(vault.former_operator_public_key(), first.operator_public_key());
        let known = vault.known_host_keys("a").unwrap();
        assert_eq!(known.lines().last(), first.host_public_key("a"));

        assert!(!vault.clone().forget_former_keys(&first), "a run that began before");
        let deployed = vault.clone();
        assert!(vault.forget_former_keys(&deployed) && !vault.forget_former_keys(&deployed));
        assert!(vault.former_operator_key().is_none());
        assert_eq!(vault.known_host_keys("a").as_deref(), vault.host_public_key("a"));
    }
}
