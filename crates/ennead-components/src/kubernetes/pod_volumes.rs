//! What workers and pods agree on about volumes.
//!
//! A worker has a label for each volume that it has mounted, and pods select those labels.

use ennead_model::VolumeName;

/// Contains a symbolic link to the files of each volume. Pods mount these links. While a volume is
/// on another worker, its link dangles, so no container can start on an empty directory.
pub const LINKS: &str = "/var/lib/ennead-volumes";
/// The prefix of the labels of volumes.
pub const LABEL_PREFIX: &str = "volume.ennead/";

/// Returns the label of the worker that has mounted a volume. Its value is empty.
pub fn label(volume: &VolumeName) -> String {
    format!("{LABEL_PREFIX}{volume}")
}
