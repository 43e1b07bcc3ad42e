//! Creates the passwords, keys and certificates that a vault lacks.

use jiff::Timestamp;

use crate::VaultError;
use crate::contents::{Authority, FORMAT_VERSION, Password, Vault};
use crate::keys::{ssh_key_pair, wireguard_key_pair};
use crate::requirements::{LeafRequest, Requirements};
use crate::secrets::random_value;

impl Vault {
    /// Creates what is missing, reissues leaf certificates that are due or differ from what is
    /// wanted, and deletes those that a node no longer needs. Never deletes passwords and keys, so
    /// a node that is added again keeps its identity. Returns true if something changed and has to
    /// be saved.
    ///
    /// # Errors
    /// [`VaultError::Make`], for example for an invalid DNS name. What was created until then is in
    /// the vault and may be saved.
    pub fn ensure(&mut self, wanted: &Requirements, now: Timestamp) -> Result<bool, VaultError> {
        let created = self.ensure_present(wanted, now)?;
        let forgot = self.forget_previous_signing_key(now);
        Ok(self.renew(wanted, now)? || created || forgot)
    }

    /// Returns whether [`Vault::raise_format`] would change it.
    pub fn has_older_format(&self) -> bool {
        self.format_version < FORMAT_VERSION
    }

    /// Makes an older ennead refuse this vault, and makes every copy of it an older revision.
    pub fn raise_format(&mut self) {
        if self.has_older_format() {
            self.format_version = FORMAT_VERSION;
            self.revise();
        }
    }

    /// Creates what is missing, but does not change what exists: for read-only commands, which then
    /// see the certificates that the nodes have.
    pub fn ensure_present(
        &mut self,
        wanted: &Requirements,
        now: Timestamp,
    ) -> Result<bool, VaultError> {
        if let Some(platform) = self.platform().filter(|name| *name != wanted.platform) {
            return Err(VaultError::OtherPlatform {
                own: platform.to_owned(),
                wanted: wanted.platform.clone(),
            });
        }

        let mut changed = false;
        for (name, kind) in &wanted.secrets {
            match self.secrets.get_mut(name) {
                Some(secret) if secret.kind == *kind => continue,
                Some(secret) => secret.kind.clone_from(kind),
                None => {
                    let value = random_value(name, kind);
                    let (kind, since) = (kind.clone(), Some(now));
                    let (earlier, changes) = (Vec::new(), Vec::new());
                    let password = Password { kind, value, since, other: None, earlier, changes };
                    self.secrets.insert(name.clone(), password);
                }
            }
            changed = true;
        }

        for node in &wanted.nodes {
            if !self.hosts.contains_key(node) {
                self.hosts.insert(node.clone(), ssh_key_pair(node.as_str())?);
                changed = true;
            }
            if !self.wireguard.contains_key(node) {
                self.wireguard.insert(node.clone(), wireguard_key_pair());
                changed = true;
            }
        }
        if self.operator.is_none() {
            self.operator = Some(ssh_key_pair(&format!("{}-operator", wanted.platform))?);
            changed = true;
        }

        if self.authority.is_none() {
            // Leaf certificates are useless without their CA.
            self.leaves.clear();
            self.authority = Some(Authority::make(&wanted.platform, 1, now)?);
            changed = true;
        }
        let other = self.overlap.iter_mut().map(|overlap| &mut overlap.other);
        for authority in self.authority.iter_mut().chain(other) {
            if authority.for_etcd.is_empty() {
                authority.sign_for_etcd(&wanted.platform)?;
                changed = true;
            }
        }

        for (name, request) in &wanted.leaves {
            if !self.leaves.contains_key(name) {
                self.issue_leaf(name, request, now)?;
                changed = true;
            }
        }
        Ok(changed)
    }

    fn renew(&mut self, wanted: &Requirements, now: Timestamp) -> Result<bool, VaultError> {
        let before = self.leaves.len();
        self.leaves
            .retain(|name, _| wanted.leaves.contains_key(name) || is_of_dropped(name, wanted));
        let mut changed = self.leaves.len() < before;

        let issuer = self.authority.as_ref().map_or(1, |authority| authority.number);
        for (name, request) in &wanted.leaves {
            if !self.leaves.get(name).is_some_and(|leaf| leaf.is_good(request, issuer, now)) {
                self.issue_leaf(name, request, now)?;
                changed = true;
            }
        }
        Ok(changed)
    }

    /// Deletes the certificates of nodes that are not wanted, once their servers are gone. Returns
    /// true if there were any.
    pub fn forget_dropped_nodes(&mut self, wanted: &Requirements) -> bool {
        let before = self.leaves.len();
        self.leaves.retain(|name, _| !is_of_dropped(name, wanted));
        self.leaves.len() < before
    }

    /// Issues a leaf certificate, and records the validity of the old one, which its node may have
    /// until the rollout.
    pub(super) fn issue_leaf(
        &mut self,
        name: &str,
        request: &LeafRequest,
        now: Timestamp,
    ) -> Result<(), VaultError> {
        let Some(authority) = &self.authority else { return Ok(()) };
        let mut leaf = authority.issue(name, request, now)?;
        let former = self.leaves.get(name);
        leaf.replaced = former.map(|former| former.replaced.unwrap_or(former.life()));
        self.leaves.insert(name.to_owned(), leaf);
        Ok(())
    }
}

/// Returns whether a certificate belongs to a node that is not wanted. That node's server needs the
/// certificate until it has handed over.
fn is_of_dropped(leaf: &str, wanted: &Requirements) -> bool {
    leaf.split_once('/').is_some_and(|(_, node)| !wanted.nodes.contains(node))
}

#[cfg(test)]
mod tests {
    use ennead_components::SecretKind;
    use std::collections::BTreeSet;

    use ennead_components::Usage;
    use ennead_model::{Ref, RefKind, RefResolver as _};
    use jiff::SignedDuration;

    use super::*;

    const DAY: SignedDuration = SignedDuration::from_hours(24);

    fn wanted() -> Requirements {
        let mut wanted =
            Requirements::nothing("demo", ["a", "b"].map(|name| name.parse().unwrap()));
        wanted.secrets.insert("postgres-app".into(), SecretKind::Shared);
        for node in ["a", "b"] {
            let request = LeafRequest {
                common_name: node.into(),
                organization: String::new(),
                dns_names: vec![node.into(), "localhost".into()],
                addresses: vec!["10.0.0.2".parse().unwrap()],
                usage: Usage::Both,
            };
            wanted.leaves.insert(format!("etcd/{node}"), request);
        }
        wanted
    }

    fn now() -> Timestamp {
        "2026-11-23T12:00:00Z".parse().unwrap()
    }

    fn changed_refs(old: &Vault, new: &Vault) -> Vec<String> {
        let (old, new) = (old.fingerprints(), new.fingerprints());
        let all: BTreeSet<_> = old.keys().chain(new.keys()).collect();
        all.into_iter().filter(|r| old.get(r) != new.get(r)).map(Ref::to_string).collect()
    }

    #[test]
    fn a_second_run_changes_nothing() {
        let mut vault = Vault::new();
        assert!(vault.ensure(&wanted(), now()).unwrap());
        let before = vault.clone();

        assert!(!vault.ensure(&wanted(), now() + DAY * 19).unwrap());
        assert_eq!(changed_refs(&before, &vault), Vec::<String>::new());
    }

    #[test]
    fn an_older_format_stays_until_it_is_raised_and_then_its_copies_are_older() {
        let mut vault = Vault { format_version: FORMAT_VERSION - 1, ..Vault::new() };
        vault.ensure(&wanted(), now()).unwrap();
        let copy = vault.clone();
        assert!(copy.has_older_format());

        vault.raise_format();
        assert!(!vault.has_older_format() && !copy.descends_from(vault.revision()));
    }

    #[test]
    fn leaves_are_renewed_after_a_third_of_their_lifetime() {
        let mut vault = Vault::new();
        vault.ensure(&wanted(), now()).unwrap();
        let before = vault.clone();

        assert!(vault.ensure(&wanted(), now() + DAY * 133).unwrap());
        let expected = ["@{cert:etcd/a}", "@{cert:etcd/b}", "@{key:etcd/a}", "@{key:etcd/b}"];
        assert_eq!(changed_refs(&before, &vault), expected);
    }

    #[test]
    fn a_changed_request_reissues_only_that_leaf() {
        let mut vault = Vault::new();
        vault.ensure(&wanted(), now()).unwrap();
        let before = vault.clone();

        let mut other = wanted();
        other.leaves.get_mut("etcd/a").unwrap().dns_names.push("db.demo.internal".into());
        assert!(vault.ensure(&other, now()).unwrap());
        assert_eq!(changed_refs(&before, &vault), ["@{cert:etcd/a}", "@{key:etcd/a}"]);
    }

    #[test]
    fn removed_nodes_keep_passwords_and_keys_but_no_certificates() {
        let mut vault = Vault::new();
        vault.ensure(&wanted(), now()).unwrap();
        let before = vault.clone();

        let less = Requirements::nothing("demo", ["a".parse().unwrap()]);
        assert!(vault.ensure(&less, now()).unwrap());
        assert_eq!(changed_refs(&before, &vault), ["@{cert:etcd/a}", "@{key:etcd/a}"]);

        assert!(vault.forget_dropped_nodes(&less));
        let gone = ["@{cert:etcd/a}", "@{cert:etcd/b}", "@{key:etcd/a}", "@{key:etcd/b}"];
        assert_eq!(changed_refs(&before, &vault), gone);
        assert!(vault.host_public_key("b").is_some());
    }

    #[test]
    fn an_invalid_dns_name_is_an_error_that_names_the_certificate() {
        let mut bad = wanted();
        bad.leaves.get_mut("etcd/b").unwrap().dns_names.push("é".into());
        let error = Vault::new().ensure(&bad, now()).unwrap_err().to_string();
        assert!(error.starts_with("cannot create certificate etcd/b: "), "{error}");
    }

    #[test]
    fn no_secret_is_shown_by_debug() {
        let mut vault = Vault::new();
        vault.ensure(&wanted(), now()).unwrap();
        let shown = format!("{vault:?}");

        let secret = vault.resolve(&Ref::new(RefKind::Secret, "postgres-app")).unwrap();
        assert!(!shown.contains(&secret) && !shown.contains("PRIVATE KEY"), "{shown}");
        assert!(!shown.contains(vault.salt.expose()));
        for (kind, name) in [(RefKind::WgPrivate, "a"), (RefKind::HostKey, "a")] {
            assert!(!shown.contains(vault.resolve(&Ref::new(kind, name)).unwrap().trim()));
        }
    }
}
