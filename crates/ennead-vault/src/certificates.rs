//! Leaf certificates as an operator sees them: when each expires, when it is renewed and whether
//! its node has it. Also reissues them.

use std::net::Ipv4Addr;

use ennead_components::Usage;
use ennead_model::Finding;
use jiff::Timestamp;
use secrecy::SecretString;

use crate::ca_rotation::day;
use crate::certificate_lifetimes::{LEAF_NOTICE, Life};
use crate::contents::{Leaf, Vault};
use crate::requirements::{LeafRequest, Requirements};
use crate::{VaultError, refused};

/// Facts about a leaf certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFacts<'a> {
    /// Its name, unique on the node.
    pub name: &'a str,
    pub node: &'a str,
    /// What it may be used for.
    pub usage: Usage,
    /// Number of the CA that issued it.
    pub authority: u32,
    /// Validity of the one in the vault.
    pub life: Life,
    /// Validity of an older certificate that the node may still have.
    pub on_node: Option<Life>,
}

impl CertificateFacts<'_> {
    /// Returns the validity of the oldest certificate that the node may have.
    pub fn used(&self) -> Life {
        self.on_node.unwrap_or(self.life)
    }
}

impl Leaf {
    /// Returns its validity.
    pub(super) fn life(&self) -> Life {
        Life { not_before: self.not_before, not_after: self.not_after }
    }
}

impl Vault {
    /// Returns the leaf certificates by name and node.
    pub fn certificates(&self) -> impl Iterator<Item = CertificateFacts<'_>> {
        self.leaves.iter().map(|(name, leaf)| {
            let (name, node) = split(name);
            CertificateFacts {
                name,
                node,
                usage: leaf.request.usage,
                authority: leaf.issuer,
                life: leaf.life(),
                on_node: leaf.replaced,
            }
        })
    }

    /// Issues a certificate for a server that is not a node, and returns it with its key, both in
    /// PEM. The vault keeps neither.
    ///
    /// # Errors
    /// [`VaultError::Make`]; [`VaultError::Refused`] if the vault has no CA.
    pub fn issue_for_server(
        &self,
        address: Ipv4Addr,
        now: Timestamp,
    ) -> Result<(String, SecretString), VaultError> {
        let authority = self.authority.as_ref();
        let authority = authority.ok_or_else(|| refused("the vault has no CA".to_owned()))?;

        let request = LeafRequest {
            common_name: address.to_string(),
            organization: String::new(),
            dns_names: Vec::new(),
            addresses: vec![address],
            usage: Usage::Server,
        };

        let leaf = authority.issue(&request.common_name, &request, now)?;
        Ok((leaf.certificate, leaf.key.expose().into()))
    }

    /// Reissues the leaf certificates that `pick` chooses by name and node. Returns how many.
    ///
    /// # Errors
    /// [`VaultError::Make`]. The certificates that were issued until then are in the vault.
    pub fn reissue(
        &mut self,
        wanted: &Requirements,
        now: Timestamp,
        pick: impl Fn(&str, &str) -> bool,
    ) -> Result<usize, VaultError> {
        self.ensure_present(wanted, now)?;

        let mut count = 0;
        for (name, request) in &wanted.leaves {
            let (short, node) = split(name);
            if pick(short, node) {
                self.issue_leaf(name, request, now)?;
                count += 1;
            }
        }
        Ok(count)
    }

    /// Records that every node has the certificates of `deployed`. Those that were issued since
    /// then stay unconfirmed. Returns true if something changed and has to be saved.
    pub fn confirm_rolled_out(&mut self, deployed: &Self) -> bool {
        let mut changed = false;
        for (name, leaf) in &mut self.leaves {
            let is_same =
                deployed.leaves.get(name).is_some_and(|it| it.certificate == leaf.certificate);
            changed |= is_same && leaf.replaced.take().is_some();
        }
        changed
    }

    /// Returns whether any certificate may be missing on its node.
    pub fn has_unconfirmed_certificates(&self) -> bool {
        self.leaves.values().any(|leaf| leaf.replaced.is_some())
    }

    /// Reports certificates that have expired or expire within [`LEAF_NOTICE`], and a CA that
    /// expires soon.
    pub fn certificate_findings(&self, now: Timestamp) -> Vec<Finding> {
        let mut findings: Vec<Finding> = self.authority_finding(now).into_iter().collect();
        findings.extend(self.certificates().filter_map(|facts| finding(&facts, now)));
        findings
    }
}

fn finding(facts: &CertificateFacts<'_>, now: Timestamp) -> Option<Finding> {
    let used = facts.used();
    if now < used.not_after - LEAF_NOTICE {
        return None;
    }

    let place = format!("certificates.{}/{}", facts.name, facts.node);
    let end = day(used.not_after);
    let (code, message) = if used.not_after <= now {
        ("certificate-ended", format!("it expired on {end}: peers refuse it"))
    } else {
        let days = used.days_left(now);
        ("certificate-ends-soon", format!("it expires on {end}, in {days} days"))
    };

    let hint = if facts.on_node.is_some() {
        "it is already renewed, but not on the node yet: `ennead up` installs it"
    } else {
        "`ennead up` renews it"
    };
    Some(Finding::warning(code, place, message).hint(hint))
}

/// Splits `NAME/NODE`.
fn split(name: &str) -> (&str, &str) {
    name.split_once('/').unwrap_or((name, ""))
}

#[cfg(test)]
#[path = "certificates_tests.rs"]
mod tests;
