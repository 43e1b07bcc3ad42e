//! Paths on the operator's machine.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::artifact::PACKAGE_DIR;
use ennead_hcloud::lab::ARTIFACT_CACHE;
pub(crate) use ennead_hcloud::lab::artifacts;
use ennead_host::environment::{self, cache_directory, home_directory, state_directory};
use ennead_host::{files, store};
use ennead_model::{App, sha256_hex};
use ennead_spec::Spec;

use crate::Global;

/// The extension of the note beside an image store.
const SOURCE: &str = "source";

/// Returns the directories from which artifacts can be copied: that of the archive or package with
/// this binary, that of the Debian package, and root's.
pub(crate) fn ready_artifacts() -> Vec<Utf8PathBuf> {
    let binary = environment::executable().and_then(|path| path.canonicalize_utf8()).ok();
    let prefix = binary.as_deref().and_then(|binary| binary.parent()?.parent());
    let beside = prefix.map(|prefix| prefix.join(PACKAGE_DIR.trim_start_matches("/usr/")));
    beside.into_iter().chain([PACKAGE_DIR.into(), ARTIFACT_CACHE.into()]).collect()
}

/// Returns the directory with the image store for an application's builds, and notes beside it what
/// is built there. A Dockerfile can read and change its whole store, so only applications that get
/// the same image share one. `builders` names the directory of all stores in the cache.
pub fn builder(builders: &str, spec: &Spec, app: &App, context: &Utf8Path) -> Utf8PathBuf {
    let builders = cache_directory().join(builders);
    let of = |owner: &App| {
        let key = format!("{} {} {context}", spec.platform, owner.name);
        builders.join(format!("{:.16}", sha256_hex(key)))
    };
    let sharing = spec.fleet.apps.values().filter(|other| app.shares_image_with(other));
    let stores: Vec<Utf8PathBuf> = sharing.map(of).collect();
    let Some(first) = stores.first() else { return noted(of(app), "") };

    // The application that a shared store is named after may have left the spec.
    let source = sha256_hex(serde_json::json!([spec.platform, context, app.source]).to_string());
    let is_left = |dir: &Utf8PathBuf| {
        let note = files::read_text(&dir.with_extension(SOURCE)).ok().flatten();
        note.as_ref() == Some(&source) && spec.fleet.apps.values().all(|other| of(other) != *dir)
    };
    let all = files::list(&builders).unwrap_or_default();
    let left = all.iter().map(|name| builders.join(name)).filter(is_left);

    // In an empty store, the build would make another image, and so replace the running replicas.
    let used = stores.iter().cloned().chain(left).find(|dir| dir.is_dir());
    noted(used.unwrap_or_else(|| first.clone()), &source)
}

/// Returns an image store, after noting the digest of what is built there: empty if no other
/// application may use it. Only logs errors, because builds also work without the note.
fn noted(dir: Utf8PathBuf, source: &str) -> Utf8PathBuf {
    if let Err(error) = store::replace(&dir.with_extension(SOURCE), source.as_bytes()) {
        tracing::warn!(%error, "cannot note what the build cache is for");
    }
    dir
}

/// Returns the directory for images on their way to registries, and for notes of their digests.
pub fn exports() -> Utf8PathBuf {
    cache_directory().join("exports")
}

/// Returns the path of a platform's audit log. Platforms with the same name in different clouds
/// have separate logs.
pub fn audit_log(global: &Global, spec: &Spec) -> Utf8PathBuf {
    state_directory().join("audit").join(format!("{}.jsonl", of_platform(global, spec)))
}

/// Returns the path of the file in which this machine caches data about a platform.
pub(crate) fn remembered(global: &Global, spec: &Spec) -> Utf8PathBuf {
    state_directory().join("platforms").join(format!("{}.json", of_platform(global, spec)))
}

/// Returns the path of the file with the last known connection limits of a platform's databases.
pub(crate) fn shares(global: &Global, spec: &Spec) -> Utf8PathBuf {
    state_directory().join("platforms").join(format!("{}.shares", of_platform(global, spec)))
}

/// Returns the paths of the file that is locked while this machine changes a platform, and of the
/// file with the name of the lock's holder.
pub(crate) fn change_lock(global: &Global, spec: &Spec) -> (Utf8PathBuf, Utf8PathBuf) {
    let of_platform = state_directory().join("platforms").join(of_platform(global, spec));
    (format!("{of_platform}.lock").into(), format!("{of_platform}.holder").into())
}

/// Returns a name for a platform and its cloud: `PLATFORM.CLOUD`.
fn of_platform(global: &Global, spec: &Spec) -> String {
    let cloud = match global.endpoint.as_ref().or(spec.cloud.endpoint.as_ref()) {
        None => format!("lab-{}", global.lab),
        Some(endpoint) => {
            let rest = endpoint.split_once("://").map_or(endpoint.as_str(), |(_, rest)| rest);
            // Keep only the host name, without port and path.
            rest.split(['/', ':']).next().unwrap_or(rest).to_owned()
        }
    };

    // A platform's name contains no dot.
    format!("{}.{cloud}", spec.platform)
}

/// Returns the operator's configuration directory. The key that opens secrets is in
/// `ennead/identity.txt` there.
pub fn config_home() -> Utf8PathBuf {
    environment::read("XDG_CONFIG_HOME")
        .map_or_else(|| home_directory().join(".config"), Utf8PathBuf::from)
}
