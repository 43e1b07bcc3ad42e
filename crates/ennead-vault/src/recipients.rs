//! Who can open a vault: operators by name, each with the public half of an age identity.
//!
//! The list is inside the vault, where only people who can open it can change it. A readable copy
//! is in a text file beside it, in the format of `age --recipients-file`: one recipient per line,
//! and comments that begin with `#`. The comment directly above a recipient is its name. If the
//! file and the vault differ, nothing is saved: adding a line to the file must not be enough to get
//! access.

#![expect(deprecated, reason = "operators have X25519 keys, which `limits.md` says")]

use std::collections::{BTreeMap, BTreeSet};

use age::x25519::{Identity, Recipient};
use serde::{Deserialize, Serialize};

use crate::contents::Vault;
use crate::{VaultError, refused};

/// Maximum length of an operator's name.
const NAME_CHARS_MAX: usize = 64;

/// Name of the person who created the vault, until it is changed.
const FIRST_NAME: &str = "operator";

/// Recipients by name. Empty while only the identity that created the vault can open it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Recipients(BTreeMap<String, String>);

impl Recipients {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the recipients in the form that the library needs.
    pub(super) fn parsed(&self) -> Result<Vec<Recipient>, String> {
        self.0.values().map(|key| key.parse().map_err(str::to_owned)).collect()
    }

    /// Returns the text of the file beside the vault.
    pub(super) fn render(&self, vault: &str) -> String {
        let mut text = format!(
            "# Who can open {vault}. Written by `ennead people add` and `remove`;\n\
            # lines that are added by hand are refused.\n"
        );
        for (name, recipient) in &self.0 {
            text.extend(["\n# ", name, "\n", recipient, "\n"]);
        }
        text
    }

    /// Describes how the text beside the vault differs from this list, and what to do; `None` if
    /// they agree. Names are only for people, and are not compared.
    pub(super) fn difference(&self, text: &str) -> Result<Option<(String, String)>, String> {
        let written = read(text)?;
        let in_vault: BTreeSet<&str> = self.0.values().map(String::as_str).collect();
        if let Some(extra) = written.iter().find(|key| !in_vault.contains(key.as_str())) {
            let what = format!("names {extra}, for whom the vault is not encrypted");
            let hint = "remove the line, or give them access: `ennead people add NAME KEY`";
            return Ok(Some((what, hint.to_owned())));
        }

        let missing = self.0.iter().find(|(_, key)| !written.contains(key.as_str()));
        Ok(missing.map(|(name, recipient)| {
            let what = format!("does not name {name}, for whom the vault is encrypted");
            let hint = format!(
                "write it again: `ennead people add {name} {recipient}`, or `ennead secret \
                 recipients remove {name}`"
            );
            (what, hint)
        }))
    }
}

/// Reads the recipients of a text.
fn read(text: &str) -> Result<BTreeSet<String>, String> {
    let mut recipients = BTreeSet::new();
    for (index, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let recipient: Result<Recipient, _> = line.parse();
        let recipient = recipient.map_err(|_| format!("line {} is not a recipient", index + 1))?;
        recipients.insert(recipient.to_string());
    }
    Ok(recipients)
}

impl Vault {
    /// Returns the recipients by name; empty while only the identity that created the vault can
    /// open it.
    pub fn recipients(&self) -> impl Iterator<Item = (&str, &str)> {
        self.recipients.0.iter().map(|(name, key)| (name.as_str(), key.as_str()))
    }

    /// Gives an operator access. Adding the first one also adds the identities that could open the
    /// vault until then. Idempotent.
    pub(super) fn add_recipient(
        &mut self,
        name: &str,
        recipient: &str,
        own: &[Identity],
    ) -> Result<(), VaultError> {
        let recipient = check_recipient(name, recipient)?;

        let mut list = self.recipients.clone();
        if list.is_empty() {
            for (index, identity) in own.iter().enumerate() {
                let public = identity.to_public().to_string();
                let name = if public == recipient { name.to_owned() } else { first_name(index) };
                list.0.insert(name, public);
            }
        }

        if list.0.get(name).is_some_and(|key| *key != recipient) {
            return Err(VaultError::Refused {
                what: format!("{name} already has access, with another key"),
                hint: "choose a name that is not in `ennead people list`".to_owned(),
            });
        }

        list.0.retain(|_, key| *key != recipient);
        list.0.insert(name.to_owned(), recipient);
        self.recipients = list;
        Ok(())
    }

    /// Revokes an operator's access, by name or by recipient.
    pub(super) fn remove_recipient(
        &mut self,
        who: &str,
        own: &[Identity],
        own_too: bool,
    ) -> Result<(), VaultError> {
        let found = self.recipients.0.iter().find(|(name, key)| *name == who || *key == who);
        let (name, recipient) = found.ok_or_else(|| VaultError::Refused {
            what: format!("{who:?} is not a recipient of the vault"),
            hint: "`ennead secret recipients list` shows all".to_owned(),
        })?;

        if self.recipients.0.len() == 1 {
            return Err(refused(format!("{name} is the last: nobody could open the vault")));
        }
        if !own_too && own.iter().any(|id| id.to_public().to_string() == *recipient) {
            return Err(VaultError::Refused {
                what: format!("{name} is you: you could no longer open the vault"),
                hint: "add --own if that is what you want".to_owned(),
            });
        }

        let name = name.clone();
        self.revoked_keys.extend(self.recipients.0.remove(&name));
        Ok(())
    }
}

/// Checks an operator's name and public key, and returns the key as the vault stores it.
///
/// # Errors
/// [`VaultError::Refused`]. It does not quote the key, which may be a private one by mistake.
pub fn check_recipient(name: &str, recipient: &str) -> Result<String, VaultError> {
    check_name(name)?;
    let parsed: Result<Recipient, _> = recipient.trim().parse();
    let recipient = parsed.map_err(|_| VaultError::Refused {
        what: format!("the key of {name} is not an age public key"),
        hint: "it begins with age1: `ennead people key` prints it on their machine".to_owned(),
    })?;
    Ok(recipient.to_string())
}

fn first_name(index: usize) -> String {
    if index == 0 { FIRST_NAME.to_owned() } else { format!("{FIRST_NAME}-{}", index + 1) }
}

fn check_name(name: &str) -> Result<(), VaultError> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.@".contains(c);
    let fits = !name.is_empty() && name.len() <= NAME_CHARS_MAX && name.chars().all(is_allowed);
    // A name that looks like a recipient would be ambiguous.
    if fits && !name.starts_with("age1") {
        return Ok(());
    }

    Err(VaultError::Refused {
        what: format!("{name:?} cannot be an operator's name"),
        hint: format!("1 to {NAME_CHARS_MAX} of A-Z a-z 0-9 - _ . @, not beginning with age1"),
    })
}

#[cfg(test)]
#[path = "recipients_tests.rs"]
mod tests;
