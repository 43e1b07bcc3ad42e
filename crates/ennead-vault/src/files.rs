//! The files of a vault: an encrypted file beside the spec, a list of the people who can open it,
//! and the identity that opens it, which is in the operator's configuration directory.
//!
//! A change holds a lock while it reads, changes and atomically writes the file.

use std::collections::BTreeSet;

use age::x25519::Identity;
use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::store;
use ennead_model::sha256_hex;
use jiff::Timestamp;
use secrecy::ExposeSecret as _;

use crate::VaultError;
use crate::contents::{FORMAT_VERSION, Vault};
use crate::requirements::Requirements;
use crate::sealed::{OpenFailure, json, new_identity, open, read_identities, seal};

#[derive(Debug, Clone)]
pub struct VaultFiles {
    vault: Utf8PathBuf,
    recipients: Utf8PathBuf,
    identity: Utf8PathBuf,
    /// Digest of the file as it was last read or written; `None` if there was none.
    digest: Option<String>,
}

impl VaultFiles {
    /// Returns the files of a spec: `<stem>.secrets.age` and `<stem>.recipients.txt` beside it, and
    /// `ennead/identity.txt` in the operator's configuration directory (`$XDG_CONFIG_HOME`).
    pub fn beside(spec: &Utf8Path, config_home: &Utf8Path) -> Self {
        let stem = spec.file_stem().unwrap_or("ennead");
        let vault = spec.with_file_name(format!("{stem}.secrets.age"));
        let recipients = spec.with_file_name(format!("{stem}.recipients.txt"));
        Self { vault, recipients, identity: Self::identity_in(config_home), digest: None }
    }

    /// Returns the path of the operator's identity, which is the same for all specs.
    pub fn identity_in(config_home: &Utf8Path) -> Utf8PathBuf {
        config_home.join("ennead/identity.txt")
    }

    /// Returns the path of the encrypted file.
    pub fn vault_path(&self) -> &Utf8Path {
        &self.vault
    }

    /// Returns the path of the list of people who can open it.
    pub fn recipients_path(&self) -> &Utf8Path {
        &self.recipients
    }

    pub fn identity_path(&self) -> &Utf8Path {
        &self.identity
    }

    /// Returns whether there is an encrypted file.
    pub fn exists(&self) -> Result<bool, VaultError> {
        Ok(store::read(&self.vault)?.is_some())
    }

    /// Loads the vault, or returns an empty one if there is no file. Writes nothing.
    ///
    /// # Errors
    /// [`VaultError`]. An existing file that cannot be opened is never treated as missing.
    pub fn load(&mut self) -> Result<Vault, VaultError> {
        let Some(sealed) = store::read(&self.vault)? else {
            self.digest = None;
            return Ok(Vault::new());
        };

        let identities = self.identities()?.ok_or_else(|| VaultError::NoIdentity {
            vault: self.vault.clone(),
            identity: self.identity.clone(),
        })?;
        let opened = open(&sealed, &identities).map_err(|failure| self.open_error(failure))?;
        self.digest = Some(sha256_hex(&sealed));
        Ok(opened)
    }

    /// Saves the vault, and creates the identity if there is none.
    ///
    /// # Errors
    /// [`VaultError::ChangedMeanwhile`] if the file has changed since it was loaded, so that
    /// concurrent runs cannot lose each other's keys; [`VaultError::Recipients`] if the list beside
    /// it differs from the vault; others as [`VaultFiles::load`].
    pub fn save(&mut self, vault: &Vault) -> Result<(), VaultError> {
        let _lock = store::lock_dir(&self.vault)?;
        self.check_recipients(vault)?;
        self.write(vault)
    }

    /// Changes the vault under a lock: loads it, changes it, and saves it if anything is different.
    ///
    /// # Errors
    /// Errors of `change`, and those of [`VaultFiles::save`]. The file is then unchanged.
    pub fn change<T>(
        &mut self,
        change: impl FnOnce(&mut Vault) -> Result<T, VaultError>,
    ) -> Result<T, VaultError> {
        let _lock = store::lock_dir(&self.vault)?;
        let mut vault = self.load()?;
        let before = json(&vault).map_err(|why| self.seal_error(why))?;
        let fingerprints = vault.fingerprints();

        let result = change(&mut vault)?;
        if vault.fingerprints() != fingerprints {
            vault.revise();
        }

        let after = json(&vault).map_err(|why| self.seal_error(why))?;
        if self.digest.is_none() || before.expose_secret() != after.expose_secret() {
            self.check_recipients(&vault)?;
            self.write(&vault)?;
        }
        Ok(result)
    }

    /// Opens the vault and creates what is missing. With `renew`, also renews certificates that are
    /// due.
    pub fn open(
        &mut self,
        wanted: &Requirements,
        renew: bool,
        now: Timestamp,
    ) -> Result<Vault, VaultError> {
        let ensure = |vault: &mut Vault| {
            if renew { vault.ensure(wanted, now) } else { vault.ensure_present(wanted, now) }
        };

        // Most runs have nothing to write, and need neither the lock nor a writable directory.
        let mut vault = self.load()?;
        if !ensure(&mut vault)? {
            return Ok(vault);
        }

        self.change(ensure)?;
        self.load()
    }

    /// Gives an operator access: from then on, the vault is encrypted for them too.
    ///
    /// # Errors
    /// [`VaultError::Refused`] for an invalid name or recipient; others as [`VaultFiles::load`].
    pub fn add_recipient(&mut self, name: &str, recipient: &str) -> Result<(), VaultError> {
        let identities = self.own_identities()?;
        self.change_recipients(|vault| vault.add_recipient(name, recipient, &identities))
    }

    /// Revokes an operator's access, by name or by recipient. They may have kept copies of the
    /// secrets, so rotate those.
    ///
    /// # Errors
    /// [`VaultError::Refused`] for the last recipient, for one's own unless `own_too`, and for an
    /// unknown one; others as [`VaultFiles::load`].
    pub fn remove_recipient(&mut self, who: &str, own_too: bool) -> Result<(), VaultError> {
        let identities = self.own_identities()?;
        self.change_recipients(|vault| vault.remove_recipient(who, &identities, own_too))
    }

    /// Like [`VaultFiles::remove_recipient`], for those of these names that are recipients. Always
    /// writes the list, so that repeating it finishes an interrupted removal.
    pub fn remove_recipients(&mut self, names: &BTreeSet<String>) -> Result<(), VaultError> {
        let identities = self.own_identities()?;
        self.change_recipients(|vault| {
            for name in names {
                if vault.recipients().any(|(known, _)| known == name) {
                    vault.remove_recipient(name, &identities, false)?;
                }
            }
            Ok(())
        })
    }

    /// Returns the recipients of this operator's identities. Creates an identity if there is none.
    pub fn own_recipients(&self) -> Result<Vec<String>, VaultError> {
        let identities = self.own_identities()?;
        Ok(identities.iter().map(|identity| identity.to_public().to_string()).collect())
    }

    fn change_recipients(
        &mut self,
        change: impl FnOnce(&mut Vault) -> Result<(), VaultError>,
    ) -> Result<(), VaultError> {
        let _lock = store::lock_dir(&self.vault)?;
        let mut vault = self.load()?;
        let before = vault.recipients.clone();
        change(&mut vault)?;

        // Writes the vault first: if this process dies between the two writes, the next run reports
        // the difference, and repeating this command writes the list.
        if vault.recipients != before {
            vault.revise();
            self.write(&vault)?;
        }
        let name = self.vault.file_name().unwrap_or_default();
        Ok(store::replace(&self.recipients, vault.recipients.render(name).as_bytes())?)
    }

    /// Returns an error if the vault's recipients differ from the list beside it.
    fn check_recipients(&self, vault: &Vault) -> Result<(), VaultError> {
        let path = self.recipients.clone();
        let text = store::read(&path)?;
        if text.is_none() && vault.recipients.is_empty() {
            return Ok(());
        }

        let text = text.unwrap_or_default();
        match vault.recipients.difference(&String::from_utf8_lossy(&text)) {
            Ok(None) => Ok(()),
            Ok(Some((what, hint))) => Err(VaultError::Recipients { path, what, hint }),
            Err(why) => {
                let hint = format!("correct {path}, or restore it from your backup");
                Err(VaultError::Recipients { path, what: format!("cannot be read: {why}"), hint })
            }
        }
    }

    fn write(&mut self, vault: &Vault) -> Result<(), VaultError> {
        let present = store::read(&self.vault)?.map(sha256_hex);
        if present != self.digest {
            return Err(VaultError::ChangedMeanwhile { vault: self.vault.clone() });
        }

        let identities = match self.identities()? {
            Some(identities) => identities,
            None if present.is_none() => self.make_identity()?,
            None => {
                let (vault, identity) = (self.vault.clone(), self.identity.clone());
                return Err(VaultError::NoIdentity { vault, identity });
            }
        };

        let sealed = seal(vault, &identities).map_err(|why| self.seal_error(why))?;
        store::replace(&self.vault, &sealed)?;
        self.digest = Some(sha256_hex(&sealed));
        Ok(())
    }

    fn own_identities(&self) -> Result<Vec<Identity>, VaultError> {
        match self.identities()? {
            Some(identities) => Ok(identities),
            None => self.make_identity(),
        }
    }

    fn make_identity(&self) -> Result<Vec<Identity>, VaultError> {
        let text = new_identity();
        // If another run created one at the same time, that one is used.
        store::create(&self.identity, text.expose_secret().as_bytes())?;
        self.identities()?.ok_or_else(|| VaultError::BadIdentity { path: self.identity.clone() })
    }

    fn identities(&self) -> Result<Option<Vec<Identity>>, VaultError> {
        let Some(text) = store::read(&self.identity)? else { return Ok(None) };
        let identities = read_identities(&String::from_utf8_lossy(&text));
        if identities.is_empty() {
            return Err(VaultError::BadIdentity { path: self.identity.clone() });
        }
        Ok(Some(identities))
    }

    fn seal_error(&self, why: String) -> VaultError {
        VaultError::Seal { vault: self.vault.clone(), why }
    }

    fn open_error(&self, failure: OpenFailure) -> VaultError {
        let vault = self.vault.clone();
        match failure {
            OpenFailure::WrongIdentity => {
                VaultError::WrongIdentity { vault, identity: self.identity.clone() }
            }
            OpenFailure::Damaged(why) => VaultError::Damaged { vault, why },
            OpenFailure::Newer(version) => {
                VaultError::Newer { vault, version, known: FORMAT_VERSION }
            }
        }
    }
}

#[cfg(test)]
#[path = "files_tests.rs"]
mod tests;
