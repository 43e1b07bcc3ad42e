//! How much room a disk has for imports and restores.

use ennead_host::{Command, Host};
use serde::{Deserialize, Serialize};

use crate::Error;

const GIB: u64 = 1 << 30;

/// The size of a file system and its free space, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disk {
    pub size: u64,
    pub free: u64,
}

impl Disk {
    /// The hint for work that a disk has no room for.
    pub const MAKE_ROOM: &str =
        "make room, and run the same command again; see docs/guide/database.md#disk-space";

    /// Measures the file system that has a path.
    pub async fn of(host: &dyn Host, path: &str) -> Result<Self, Error> {
        let df = Command::new("df").args(["--output=size,avail", "--block-size=1", path]);
        let printed = host.run_ok(&df).await?.stdout_text();

        let mut numbers = printed.split_whitespace().filter_map(|word| word.parse().ok());
        let Some((size, free)) = numbers.next().zip(numbers.next()) else {
            return Err(Error::new(format!("df did not report the free space in {path}")));
        };
        Ok(Self { size, free })
    }

    /// Returns how many bytes an import or a restore must leave free. PostgreSQL stops for all
    /// applications if it cannot write its WAL, and writing goes on until the next measurement.
    pub fn reserve(self) -> u64 {
        (self.size / 20).clamp(2 * GIB, 10 * GIB)
    }

    /// Returns whether this many more bytes would leave the reserve free.
    pub fn fits(self, bytes: u64) -> bool {
        self.free >= bytes.saturating_add(self.reserve())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_grows_with_the_disk_up_to_a_limit() {
        for (size, reserve) in [(10, 2), (80, 4), (4000, 10)] {
            let disk = Disk { size: size * GIB, free: (reserve + 1) * GIB };

            assert!(disk.fits(GIB), "{disk:?}");
            assert!(!disk.fits(GIB + 1) && !disk.fits(u64::MAX), "{disk:?}");
        }
    }
}
