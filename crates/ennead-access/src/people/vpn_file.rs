//! The file beside the spec with the people who may use the VPN.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::files;
use ennead_spec::vpn_users::{People, PeopleError};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

/// The file with all people, locked for one command at a time.
pub struct VpnFile {
    path: Utf8PathBuf,
    _lock: files::FileLock,
}

impl VpnFile {
    pub fn lock(spec: &Utf8Path) -> Result<Self, CommandError> {
        let path = People::beside(spec);
        let lock = files::lock(&Utf8PathBuf::from(format!("{path}.lock"))).or_exit(Exit::Usage)?;
        Ok(Self { path, _lock: lock })
    }

    pub fn load(&self) -> Result<People, CommandError> {
        People::load(&self.path).map_err(people_error)
    }

    pub fn save(&self, people: &People) -> Result<(), CommandError> {
        people.save(&self.path).map_err(people_error)
    }
}

#[expect(clippy::needless_pass_by_value, reason = "used in `map_err`")]
pub fn people_error(error: PeopleError) -> CommandError {
    CommandError::from_error(Exit::Usage, &error).hint(error.hint())
}
