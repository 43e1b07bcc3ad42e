//! Opens and changes the operator's vault.

use camino::Utf8PathBuf;
use ennead_host::clock;
use ennead_model::{Finding, Inventory, NodeName};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use ennead_vault::{Requirements, Rollout, TrustPhase, Vault, VaultError, VaultFiles};

use super::{Purpose, Session};
use crate::{Global, paths};

/// The vault of a spec, and the contents that it must have.
#[derive(Debug, Clone)]
pub struct OperatorVault {
    files: VaultFiles,
    wanted: Requirements,
}

impl OperatorVault {
    /// Reads and checks the spec, and returns its vault.
    pub fn of_spec(global: &Global) -> Result<Self, CommandError> {
        let (spec, _) = super::spec::check_spec(&global.spec)?.accepted()?;
        Ok(Self::of(global, &spec))
    }

    /// Returns the vault of a spec without opening it.
    pub fn of(global: &Global, spec: &Spec) -> Self {
        Self {
            files: VaultFiles::beside(&global.spec, &paths::config_home()),
            wanted: Requirements::of(spec.whole_fleet(), &spec.options),
        }
    }

    /// Opens the vault and adds missing contents. With `renew`, also renews certificates that are
    /// due.
    pub fn open(&mut self, renew: bool) -> Result<Vault, CommandError> {
        self.files.open(&self.wanted, renew, clock::now()).map_err(|error| vault_error(&error))
    }

    /// Like [`OperatorVault::open`], but writes nothing: what is added or renewed exists only in
    /// memory.
    pub fn preview(&mut self, renew: bool) -> Result<Vault, VaultError> {
        let mut vault = self.files.load()?;
        let ensure = if renew { Vault::ensure } else { Vault::ensure_present };
        ensure(&mut vault, &self.wanted, clock::now())?;
        Ok(vault)
    }

    /// Opens the vault for a session.
    pub(super) fn open_for(&mut self, purpose: Purpose) -> Result<Vault, CommandError> {
        if purpose == Purpose::Change {
            return self.open(true);
        }

        let vault = match self.preview(purpose == Purpose::Plan) {
            // Deleting needs no secrets.
            Err(VaultError::OtherPlatform { .. }) if purpose == Purpose::Delete => {
                let mut vault = Vault::new();
                vault.ensure(&self.wanted, clock::now()).map(|_| vault)
            }
            vault => vault,
        };
        vault.map_err(|error| vault_error(&error))
    }

    /// Locks the vault, adds missing contents, and changes it.
    pub fn change<T>(
        &mut self,
        change: impl FnOnce(&mut Vault, &Requirements) -> Result<T, VaultError>,
    ) -> Result<T, CommandError> {
        let wanted = &self.wanted;
        let changed = self.files.change(|vault| {
            vault.ensure_present(wanted, clock::now())?;
            change(vault, wanted)
        });
        changed.map_err(|error| vault_error(&error))
    }

    /// Returns the names of the secrets that the spec needs, and that nobody has set yet.
    pub fn unset<'v>(&self, vault: &'v Vault) -> Vec<&'v str> {
        let unset = vault.secrets().filter(|it| it.is_unset).map(|it| it.name);
        unset.filter(|name| self.wanted.secrets.contains_key(*name)).collect()
    }

    /// Returns the path of the encrypted file.
    pub fn path(&self) -> Utf8PathBuf {
        self.files.vault_path().to_owned()
    }

    /// Returns whether the encrypted file exists.
    pub fn exists(&self) -> Result<bool, CommandError> {
        self.files.exists().map_err(|error| vault_error(&error))
    }

    /// Returns the vault's files, to change them.
    pub fn files(&mut self) -> &mut VaultFiles {
        &mut self.files
    }
}

impl Session {
    /// Returns whether this is the lab, with the vault of a platform in the real cloud.
    fn is_trial(&self) -> bool {
        self.is_lab() && self.vault.is_in_cloud
    }

    /// Fails in such a trial. For commands that discard keys, which the real nodes still need.
    pub fn refuse_trial(&self) -> Result<(), CommandError> {
        if !self.is_trial() {
            return Ok(());
        }
        let message = "this is the lab, but a platform in the real cloud needs the same secrets";
        Err(CommandError::blocked(message).hint("rehearse in a directory without the vault"))
    }

    /// Makes an ennead that knows no version labels refuse the platform: it cannot read the vault
    /// anymore, and the audit log calls its copies older. For `up`, before its first record; until
    /// then, the platform's own version must keep working. Also marks a vault of the real cloud.
    pub fn raise_vault_format(&self) -> Result<(), CommandError> {
        let needs_mark = !self.is_lab() && !self.vault.is_in_cloud;
        if self.is_trial() || !(needs_mark || self.vault.has_older_format()) {
            return Ok(());
        }

        let revision = self.operator_vault.clone().change(|vault, _| {
            vault.is_in_cloud |= needs_mark;
            vault.raise_format();
            Ok(vault.revision())
        })?;
        self.raised_revision.get_or_init(|| revision);
        Ok(())
    }

    /// Fails if the operator's files still have the key of somebody who was removed.
    pub fn refuse_revoked_keys(&self) -> Result<(), CommandError> {
        let refuse = |way: String, removal: String| {
            let message = format!("{way} was revoked, but your files still have it");
            Err(CommandError::blocked(message)
                .hint(format!(
                    "copy the spec and the files beside it from a colleague, or {removal}"
                ))
                .hint("somebody who comes back needs a new key"))
        };

        for line in &self.spec.operator.ssh_public_keys {
            if line.split_whitespace().any(|word| self.vault.has_revoked(word)) {
                let way = format!("the SSH key {}", line.rsplit(' ').next().unwrap_or(line));
                return refuse(way, "remove it from `ssh_public_keys`".to_owned());
            }
        }
        for person in &self.spec.options.vpn.people {
            if self.vault.has_revoked(&person.public_key) {
                let way = format!("the VPN profile of {}", person.name);
                return refuse(way, format!("run `ennead vpn remove {}`", person.name));
            }
        }
        Ok(())
    }

    /// Records in the vault that the nodes have the certificates and SSH keys of this run.
    pub fn confirm_rolled_out(&self, inventory: &Inventory) -> Result<(), CommandError> {
        let has_former_keys = self.vault.former_operator_key().is_some();
        let has_dropped =
            self.vault.certificates().any(|leaf| self.spec.whole_fleet().node(leaf.node).is_none());
        if !self.vault.has_unconfirmed_certificates() && !has_former_keys && !has_dropped {
            return Ok(());
        }

        // A node that did not receive the new keys can be reached only with the former ones.
        let is_done = |node: &NodeName| {
            let server = inventory.cloud.servers.get(node.as_str());
            inventory.answers(node) && server.is_some_and(|server| server.maintenance().is_none())
        };
        let everywhere = self.spec.whole_fleet().nodes.keys().all(is_done);

        self.operator_vault.clone().change(|vault, wanted| {
            vault.confirm_rolled_out(&self.vault);
            vault.forget_dropped_nodes(wanted);
            // The same vault may belong to a platform in the real cloud, whose nodes still have the
            // former keys.
            if everywhere && !self.is_lab() {
                vault.forget_former_keys(&self.vault);
            }
            Ok(())
        })
    }

    /// Records in the vault that no replica has a former value of these passwords.
    pub fn forget_former_values(&self, names: &[String]) -> Result<(), CommandError> {
        self.operator_vault.clone().change(|vault, _| {
            for name in names {
                vault.forget_former_values(name, &self.vault);
            }
            Ok(())
        })
    }

    /// Starts the next phase of replacing the CA, if the last one is complete.
    pub fn advance_trust(&self, inventory: &Inventory) -> Result<TrustPhase, CommandError> {
        self.refuse_trial()?;
        let plan = self.plan(inventory, &[]);
        let blocked = plan.blocked.first().map(|one| format!("{}: {}", one.what, one.why));
        let step = plan.steps.first().map(|step| format!("{}: {}", step.id, step.why));
        let rollout = match blocked.or(step) {
            None => Rollout::Everywhere,
            Some(why) => Rollout::Unfinished { why },
        };

        let planned = &self.vault;
        self.operator_vault.clone().change(|vault, wanted| {
            // If certificates were issued after the plan was made, no node has them yet.
            let rollout = if vault.fingerprints() == planned.fingerprints() {
                &rollout
            } else {
                &Rollout::Unfinished { why: "the vault was changed meanwhile".to_owned() }
            };
            vault.advance_trust(wanted, rollout, clock::now())
        })
    }
}

/// Converts an error of the vault, and adds its hint.
pub fn vault_error(error: &VaultError) -> CommandError {
    let hint = error.hint();
    CommandError::from_error(Exit::Usage, error).hint(hint)
}

/// Returns findings about certificates that are due for renewal; none if there is no vault. If this
/// machine cannot open the vault, for example in CI, returns only a note. Changes nothing.
pub fn certificate_findings(global: &Global) -> Vec<Finding> {
    let mut files = VaultFiles::beside(&global.spec, &paths::config_home());
    match files.load() {
        // Without a file, the vault is empty.
        Ok(vault) => vault.certificate_findings(clock::now()),
        Err(error) => {
            let message = format!("not checked: {error}");
            vec![Finding::note("certificates-unknown", "certificates", message).hint(error.hint())]
        }
    }
}

#[cfg(test)]
mod tests {
    use camino::Utf8Path;

    use super::*;
    use crate::testing::dir;

    fn vault_of(platform: &str, dir: &Utf8Path) -> OperatorVault {
        let files = VaultFiles::beside(&dir.join("ennead.toml"), dir);
        OperatorVault { files, wanted: Requirements::nothing(platform, []) }
    }

    #[test]
    fn only_a_change_writes_the_vault() {
        let (_guard, dir) = dir();
        for purpose in [Purpose::Look, Purpose::Plan, Purpose::Delete, Purpose::Change] {
            let mut vault = vault_of("shop", &dir);
            vault.open_for(purpose).unwrap();
            assert_eq!(vault.exists().unwrap(), purpose == Purpose::Change, "{purpose:?}");
        }
    }

    #[test]
    fn the_vault_of_another_platform_allows_only_deleting() {
        let (_guard, dir) = dir();
        vault_of("shop", &dir).open_for(Purpose::Change).unwrap();
        for purpose in [Purpose::Look, Purpose::Plan, Purpose::Change, Purpose::Delete] {
            let opened = vault_of("blog", &dir).open_for(purpose);
            assert_eq!(opened.is_ok(), purpose == Purpose::Delete, "{purpose:?}");
        }
    }
}
