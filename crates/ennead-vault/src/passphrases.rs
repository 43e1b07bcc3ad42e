//! The passphrase of backups, whose earlier values stay for as long as backups need them.

use ennead_components::backup::{PASSPHRASE, Passphrase};
use jiff::Timestamp;

use crate::contents::{Password, Vault};

impl Password {
    /// Returns the generation of the oldest value, and when it was replaced.
    fn oldest(&self) -> Option<(u32, Timestamp)> {
        let forgotten = self.changes.len().checked_sub(self.earlier.len())?;
        Some((u32::try_from(forgotten).ok()? + 1, *self.changes.get(forgotten)?))
    }
}

impl Vault {
    /// Returns the passphrases of backups, the current one first; none without backups.
    pub fn passphrases(&self) -> Vec<Passphrase> {
        let Some(password) = self.secrets.get(PASSPHRASE) else { return Vec::new() };
        let current = u32::try_from(password.changes.len() + 1).unwrap_or(u32::MAX);
        let values = [&password.value].into_iter().chain(&password.earlier);
        let all = (1..=current).rev().zip(values);
        all.map(|(generation, value)| Passphrase { generation, value: value.expose().to_owned() })
            .collect()
    }

    /// Returns whether it has a passphrase that was replaced before a time.
    pub fn has_passphrase_from_before(&self, time: Timestamp) -> bool {
        let oldest = self.secrets.get(PASSPHRASE).and_then(Password::oldest);
        oldest.is_some_and(|(_, replaced)| replaced < time)
    }

    /// Forgets the passphrases that were replaced before a time, and are of a generation before
    /// `in_use`. Returns true if there were any.
    pub fn forget_passphrases(&mut self, time: Timestamp, in_use: u32) -> bool {
        let Some(password) = self.secrets.get_mut(PASSPHRASE) else { return false };
        let before = password.earlier.len();
        while password.oldest().is_some_and(|(number, replaced)| number < in_use && replaced < time)
        {
            password.earlier.pop();
        }
        password.earlier.len() < before
    }
}

#[cfg(test)]
mod tests {
    use ennead_model::reference::resolve_text;

    use super::*;
    use crate::Requirements;

    #[test]
    fn a_passphrase_keeps_its_generation_until_it_is_forgotten() {
        let day = |day: i64| Timestamp::from_second(1_800_000_000 + day * 86_400).unwrap();
        let mut wanted = Requirements::nothing("demo", []);
        wanted.secrets.insert(PASSPHRASE.to_owned(), String::new().into());
        let mut vault = Vault::new();
        vault.ensure(&wanted, day(0)).unwrap();

        let text = |vault: &Vault, kind: &str| {
            resolve_text(&format!("@{{{kind}:{PASSPHRASE}}}"), vault).unwrap()
        };
        let first = text(&vault, "secret");
        assert_eq!(text(&vault, "generations"), first);
        assert_eq!(text(&vault, "generation-directory"), "");

        vault.rotate_secret(PASSPHRASE, day(1)).unwrap();
        let second = text(&vault, "secret");
        vault.rotate_secret(PASSPHRASE, day(5)).unwrap();
        let third = text(&vault, "secret");
        assert_eq!(text(&vault, "generations"), format!("{third} 3\n{second} 2\n{first}"));

        assert!(!vault.forget_passphrases(day(9), 1), "a repository has backups with it");
        assert!(vault.forget_passphrases(day(2), 3));
        assert_eq!(text(&vault, "generations"), format!("{third} 3\n{second} 2"));
        assert!(vault.forget_passphrases(day(9), 9) && !vault.has_passphrase_from_before(day(9)));
        assert_eq!(text(&vault, "generations"), format!("{third} 3"));
        assert_eq!(text(&vault, "generation-directory"), "/key-3");
    }
}
