//! Finds a volume's device. After a reboot, the link with its ID can lead to another volume, so
//! only the device's own serial number counts.
//!
//! Source: hetznercloud/csi-driver, issue 1455.

use std::os::unix::fs::MetadataExt as _;

use camino::Utf8Path;
use ennead_host::files;
use rustix::fs::{major, minor};

use super::volume::device_path;
use crate::problem::Problem;

/// The bytes before the serial number in a SCSI device's page 0x80.
const HEADER_BYTES: usize = 4;

/// Returns the path of the device that is the volume with this ID.
pub(crate) fn own_device(id: &str) -> Result<String, Problem> {
    let link = device_path(id);
    let absent = |error| Problem::new(format!("the volume {id} is not attached: {link}: {error}"));
    let device = Utf8Path::new(&link).canonicalize_utf8().map_err(absent)?;
    let number = device.metadata().map_err(absent)?.rdev();

    let facts = format!("/sys/dev/block/{}:{}", major(number), minor(number));
    require_serial(facts.as_str().into(), id).map(|()| device.into_string())
}

/// `facts` is the device's directory in sysfs.
fn require_serial(facts: &Utf8Path, id: &str) -> Result<(), Problem> {
    // A loop device, as in the lab, has no hardware that could be mixed up.
    if !files::exists(&facts.join("device"))? {
        return Ok(());
    }

    let page = files::read(&facts.join("device/vpd_pg80"))?.unwrap_or_default();
    let serial = String::from_utf8_lossy(page.get(HEADER_BYTES..).unwrap_or_default());
    let serial = serial.trim_matches(['\0', ' ']);
    if serial == id {
        return Ok(());
    }
    Err(Problem::new(format!(
        "the link of the volume {id} leads to a device with the serial number {serial:?}, so it is \
         not mounted; if that lasts, run `udevadm trigger` on the node"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_counts_only_with_the_volumes_own_serial_number() {
        let dir = tempfile::tempdir().unwrap();
        let facts = Utf8Path::from_path(dir.path()).unwrap();
        files::make_directory(&facts.join("device")).unwrap();
        assert!(require_serial(facts, "1234").is_err(), "it has not told its number yet");

        files::write(&facts.join("device/vpd_pg80"), "\0\0\0\x041234").unwrap();
        assert!(require_serial(facts, "1234").is_ok());
        assert!(require_serial(facts, "123").is_err());
    }
}
