//! The key `volumes` of an application: its persistent volumes.

use std::collections::BTreeMap;

use ennead_model::entry::VOLUME_GB;
use ennead_model::{Finding, Mount, VolumeName};

use crate::fleet::named;
use crate::text::Section;

/// Directories in which a replica has files of the platform or the kernel.
const PLATFORM_DIRECTORIES: [&str; 5] = ["/etc/ennead/", "/ennead/", "/proc/", "/sys/", "/dev/"];
const EXAMPLE: &str = "write it as volumes = { uploads = \"/app/uploads\" }";

/// Reads an application's volumes. Reports mistakes as findings.
pub(crate) fn read_mounts(app: &Section<'_, '_>) -> BTreeMap<VolumeName, Mount> {
    let mut mounts: BTreeMap<VolumeName, Mount> = BTreeMap::new();
    let refuse = |place: String, message: String| {
        app.note(Finding::error("app-volume", place, message).hint(EXAMPLE));
    };

    if app.value("volumes").is_some_and(|value| value.as_table().is_none()) {
        refuse(app.place("volumes"), "must be a table of names and paths".to_owned());
        return mounts;
    }
    let Some(section) = app.section("volumes") else { return mounts };

    for (name, entry) in section.texts_or_sections() {
        let (path, size_gb, sync) = match &entry {
            Ok(path) => (Some(*path), None, true),
            Err(table) => {
                let path = table.required_text("path", "/data");
                let size_gb = table.integer_in("size_gb", VOLUME_GB);
                let sync = table.boolean("sync").unwrap_or(true);
                table.finish();
                (path, size_gb, sync)
            }
        };
        let (Some(volume), Some(path)) = (named(&section, VolumeName::new(name)), path) else {
            continue;
        };

        let path = path.strip_suffix('/').unwrap_or(path);
        if let Some(fault) = fault_of_path(path) {
            refuse(section.place(name), format!("\"{path:.80}\" {fault}"));
        } else if mounts.values().any(|other| other.path == path) {
            refuse(section.place(name), format!("another volume is mounted at {path}"));
        } else {
            mounts.insert(volume, Mount { path: path.to_owned(), size_gb, sync });
        }
    }
    mounts
}

/// Returns why a path in a replica cannot be a mount point; `None` if it can.
pub(crate) fn fault_of_path(path: &str) -> Option<&'static str> {
    let is_plain = |part: &str| !["", ".", ".."].contains(&part) && !part.contains(':');
    if !path.strip_prefix('/').is_some_and(|path| path.split('/').all(is_plain)) {
        return Some("is not an absolute path in a replica");
    }

    let is_inside = |directory: &&str| format!("{path}/").starts_with(directory);
    PLATFORM_DIRECTORIES.iter().any(is_inside).then_some("is in a directory of the platform")
}
