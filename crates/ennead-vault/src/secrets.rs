//! Passwords as an operator handles them: listed without their values, set, rotated, and edited
//! together as text.

use std::collections::BTreeMap;

use ennead_components::SecretKind;
use ennead_components::supabase::OpaqueKey;
use ennead_host::redaction::SECRET_WORD_CHARS;
use ennead_model::suggest::did_you_mean;
use jiff::Timestamp;
use secrecy::{ExposeSecret as _, SecretString};

use crate::contents::{Password, Secret, Vault};
use crate::keys::random_text;
use crate::{Requirements, VaultError, refused};

/// Maximum length of a value, which every service of the platform accepts. An estimate, far below
/// any documented limit.
const VALUE_CHARS_MAX: usize = 128;

/// What a value that ennead chooses may have besides letters and digits.
const WORD_SIGNS: &str = "- _";
/// What a value from another service may have besides letters and digits: the signs of URLs that
/// mean nothing in the files that get it.
const ISSUED_SIGNS: &str = "- _ . ~ + / = : @ % & ? , ; ! *";

/// The prefix of the placeholder for an unset secret. The rest is random, because the lab uses the
/// placeholder as a bucket's key.
const UNSET: &str = "unset-";

/// The beginning of the secret key that Supabase's CLI gives every local project.
const LOCAL_SUPABASE_KEY: &str = "sb_secret_N7UND0Ug";

/// Facts about a password; never its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SecretFacts<'a> {
    pub name: &'a str,
    pub kind: &'a SecretKind,
    /// When its value was created or set; `None` if an older ennead created it, which did not
    /// record the time.
    pub since: Option<Timestamp>,
    /// Whether another service issues it, and nobody has set it yet.
    pub is_unset: bool,
}

/// Values by name, from an edited text.
pub type Edited = BTreeMap<String, SecretString>;

impl Vault {
    /// Returns the facts about every password, by name.
    pub fn secrets(&self) -> impl Iterator<Item = SecretFacts<'_>> {
        self.secrets.iter().map(|(name, password)| SecretFacts {
            name,
            kind: &password.kind,
            since: password.since,
            is_unset: password.kind.is_issued() && password.value.expose().starts_with(UNSET),
        })
    }

    /// Sets a password. Returns false if it already has this value.
    ///
    /// # Errors
    /// [`VaultError::Refused`] for an unknown name, and for a value that some service of the
    /// platform would not accept. The error never contains the value.
    pub fn set_secret(
        &mut self,
        name: &str,
        value: &SecretString,
        now: Timestamp,
    ) -> Result<bool, VaultError> {
        let password = self.password(name)?;
        let value = value.expose_secret();
        check_value(name, value, &password.kind)
            .map_err(|why| refused(format!("the value for {name} {why}")))?;

        if password.value.expose() == value {
            return Ok(false);
        }
        password.replace(name, Secret::new(value), now);
        Ok(true)
    }

    /// Gives a password a new random value.
    ///
    /// # Errors
    /// [`VaultError::Refused`] for an unknown name.
    pub fn rotate_secret(&mut self, name: &str, now: Timestamp) -> Result<(), VaultError> {
        let password = self.password(name)?;
        password.replace(name, random_value(name, &password.kind), now);
        Ok(())
    }

    /// Deletes a secret, if [`Vault::check_removal`] allows it.
    pub fn remove_secret(&mut self, name: &str, wanted: &Requirements) -> Result<(), VaultError> {
        self.check_removal(name, wanted)?;
        self.secrets.remove(name);
        Ok(())
    }

    /// Checks that nothing needs a secret. One that the spec uses would return with a random value.
    pub fn check_removal(&self, name: &str, wanted: &Requirements) -> Result<(), VaultError> {
        self.check_secret(name)?;
        let (why, hint) = match self.secrets.get(name).map(|password| &password.kind) {
            Some(SecretKind::Generated(_)) => (
                "belongs to the platform, whose data or backups may need it",
                "only secrets of applications and of other services can be removed".to_owned(),
            ),
            _ if !wanted.secrets.contains_key(name) => return Ok(()),
            Some(SecretKind::Variable { app, variable }) => {
                ("is still in use", format!("first remove {variable} from [apps.{app}]"))
            }
            _ => ("is still in use", "first remove what uses it from the spec".to_owned()),
        };
        Err(VaultError::Refused { what: format!("{name} {why}"), hint })
    }

    /// Checks that a secret exists.
    ///
    /// # Errors
    /// [`VaultError::Refused`], with the closest name as a hint.
    pub fn check_secret(&self, name: &str) -> Result<(), VaultError> {
        let names = self.secrets.keys().map(String::as_str);
        if self.secrets.contains_key(name) {
            return Ok(());
        }
        let hint = did_you_mean(name, "secrets", names);
        Err(VaultError::Refused { what: format!("there is no secret {name:?}"), hint })
    }

    fn password(&mut self, name: &str) -> Result<&mut Password, VaultError> {
        self.check_secret(name)?;
        self.secrets.get_mut(name).ok_or_else(|| refused(format!("there is no secret {name:?}")))
    }

    /// Returns all passwords as a text to edit: one line `NAME = VALUE` for each, with its purpose
    /// above.
    pub fn to_edit(&self) -> SecretString {
        let mut text = String::from(
            "# Change values only, not names or lines. A value has 16 to 128 characters of A-Z a-z 0-9 - _, unless it is marked\n\
            # \"to be set by you\" or \"random until set\". Put a value with line breaks in quotes, as in JSON.\n",
        );

        for (name, password) in &self.secrets {
            let value = password.value.expose();
            let quoted = serde_json::Value::from(value).to_string();
            let value = if check_word(value).is_ok() { value } else { &quoted };
            text.extend(["\n# ", &password.kind.to_string(), "\n", name, " = ", value, "\n"]);
        }
        text.into()
    }

    /// Reads an edited text, and returns the values that differ from the vault's.
    ///
    /// # Errors
    /// [`VaultError::Refused`] with the line's number or the name, never with a value, if a name is
    /// missing, unknown or a duplicate, or if a value is not allowed.
    pub fn read_edit(&self, text: &SecretString) -> Result<Edited, VaultError> {
        let mut edited = Edited::new();
        for (index, line) in text.expose_secret().lines().enumerate() {
            let (number, line) = (index + 1, line.trim());
            if line.is_empty() || line.starts_with('#') {
                continue;
            }

            let Some((name, value)) = line.split_once('=') else {
                return Err(refused(format!("line {number} does not have the form NAME = VALUE")));
            };
            let (name, value) = (name.trim(), value.trim());
            let Some(password) = self.secrets.get(name) else {
                // The text before `=` is not shown, because it could be a value.
                return Err(refused(format!("line {number} names no secret")));
            };

            let quoted: Option<String> = serde_json::from_str(value).ok();
            let value = quoted.as_deref().unwrap_or(value);
            check_value(name, value, &password.kind)
                .map_err(|why| refused(format!("the value for {name} {why}")))?;
            if edited.insert(name.to_owned(), value.to_owned().into()).is_some() {
                return Err(refused(format!("{name} appears twice")));
            }
        }

        if let Some(name) = self.secrets.keys().find(|name| !edited.contains_key(*name)) {
            return Err(refused(format!("the line of {name} is missing")));
        }

        let differs = |name: &str, value: &SecretString| {
            let current = self.secrets.get(name);
            current.is_none_or(|password| password.value.expose() != value.expose_secret())
        };
        edited.retain(|name, value| differs(name, value));
        Ok(edited)
    }

    /// Sets the edited values. `shown` is the vault whose values were edited.
    ///
    /// # Errors
    /// [`VaultError::Refused`] if somebody else changed one of them since it was shown.
    pub fn apply_edit(
        &mut self,
        shown: &Self,
        edited: &Edited,
        now: Timestamp,
    ) -> Result<(), VaultError> {
        let value = |vault: &Self, name: &str| {
            vault.secrets.get(name).map(|password| password.value.expose().to_owned())
        };

        if let Some(name) = edited.keys().find(|name| value(self, name) != value(shown, name)) {
            return Err(refused(format!("{name} was changed by somebody else in the meantime")));
        }

        for (name, value) in edited {
            self.set_secret(name, value, now)?;
        }
        Ok(())
    }
}

/// Returns a new value for the secret with this name.
pub(super) fn random_value(name: &str, kind: &SecretKind) -> Secret {
    Secret::new(match OpaqueKey::in_secret(name) {
        // The shape of Supabase's own keys, which scanners for leaked secrets look for.
        Some(key) => format!("{}{:.22}_{:.8}", key.prefix, random_text(), random_text()),
        None if kind.is_issued() => format!("{UNSET}{}", random_text()),
        None => random_text(),
    })
}

/// Returns what is wrong with a value, as the end of a sentence.
fn check_value(name: &str, value: &str, kind: &SecretKind) -> Result<(), String> {
    if let Some(key) = OpaqueKey::in_secret(name) {
        return check_opaque_key(value, key.prefix);
    }

    match kind {
        SecretKind::Generated(_) => check_word(value),
        _ if value.is_empty() && (kind.is_issued() || *kind == SecretKind::InValue) => {
            Err("is empty".to_owned())
        }
        SecretKind::Issued(_) | SecretKind::InValue => check_part_of_url(value),
        SecretKind::BucketKey => check_signs(value, ISSUED_SIGNS),
        // Neither a login nor an environment variable can carry one.
        _ if value.contains('\0') => Err("has a zero byte".to_owned()),
        SecretKind::MailPassword if value.trim() != value => {
            Err("begins or ends with white space, which Alertmanager would remove".to_owned())
        }
        SecretKind::MailPassword | SecretKind::Variable { .. } | SecretKind::Shared => Ok(()),
    }
}

/// Checks an API key of Supabase. With the wrong prefix, a public key would get all rights.
fn check_opaque_key(value: &str, prefix: &str) -> Result<(), String> {
    if value.strip_prefix(prefix).is_none_or(|rest| rest.len() < SECRET_WORD_CHARS) {
        return Err(format!(
            "must be {prefix} and at least {SECRET_WORD_CHARS} more characters; copy the whole key"
        ));
    }
    if value.starts_with(LOCAL_SUPABASE_KEY) {
        return Err("is the key of Supabase's CLI, which everybody knows; use your own".to_owned());
    }
    check_word(value)
}

fn check_signs(value: &str, signs: &str) -> Result<(), String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || (c != ' ' && signs.contains(c));
    if value.chars().all(is_allowed) {
        return Ok(());
    }
    Err(format!("has characters other than A-Z a-z 0-9 {signs}"))
}

/// Checks a value that becomes a part of a URL. With a wrong URL, Alertmanager would not start.
fn check_part_of_url(value: &str) -> Result<(), String> {
    const ENCODE: &str = "percent-encode it, as in %23 for # and %25 for %";
    check_signs(value, ISSUED_SIGNS).map_err(|why| format!("{why}; in a URL, {ENCODE}"))?;

    let is_code = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    if value.split('%').skip(1).all(is_code) {
        return Ok(());
    }
    Err(format!("has a % without two hexadecimal digits; {ENCODE}"))
}

/// Checks a value that is used unquoted in configuration files, passphrase files and URLs. ennead
/// hides words of this form in the output of programs that fail.
fn check_word(value: &str) -> Result<(), String> {
    check_signs(value, WORD_SIGNS)?;
    if value.starts_with('-') {
        return Err("begins with a dash, which programs read as an option".to_owned());
    }

    match value.len() {
        short if short < SECRET_WORD_CHARS => {
            Err(format!("has {short} characters; at least {SECRET_WORD_CHARS} are needed"))
        }
        long if long > VALUE_CHARS_MAX => {
            Err(format!("has {long} characters; at most {VALUE_CHARS_MAX} are allowed"))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
#[path = "secrets_tests.rs"]
mod tests;
