//! The values that the backups' passphrase has had. Each is a generation, with repositories of its
//! own: pgBackRest and restic encrypt with inner keys that never change, and that whoever once had
//! the passphrase may have read.

use std::fmt;

/// The secret that encrypts the repositories.
pub const PASSPHRASE: &str = "backup-passphrase";
/// The beginning of the name of a generation's directory; its number follows.
pub const DIRECTORY_PREFIX: &str = "key-";

/// A value of [`PASSPHRASE`]. `Debug` does not show it.
#[derive(Clone)]
pub struct Passphrase {
    /// 1 for a platform's first value.
    pub generation: u32,
    pub value: String,
}

impl Passphrase {
    /// Reads a list, which has the current passphrase first.
    pub fn list(text: &str) -> Vec<Self> {
        let read = |line: &str| {
            let (value, generation) = line.split_once(' ').unwrap_or((line, "1"));
            Some(Self { generation: generation.parse().ok()?, value: value.to_owned() })
        };
        text.lines().filter_map(read).collect()
    }

    /// Returns its line in a list.
    pub fn line(&self) -> String {
        match self.generation {
            1 => self.value.clone(),
            number => format!("{} {number}", self.value),
        }
    }

    /// Returns what follows a repository's path for this generation: nothing for the first one.
    pub fn directory(&self) -> String {
        match self.generation {
            1 => String::new(),
            number => format!("/{DIRECTORY_PREFIX}{number}"),
        }
    }
}

impl fmt::Debug for Passphrase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Passphrase of generation {}", self.generation)
    }
}
