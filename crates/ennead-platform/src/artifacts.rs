//! Builds artifacts on this machine: binaries that Debian does not package.

use std::collections::BTreeSet;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::artifact::{Artifact, PACKAGED, find};
use ennead_components::components_of;
use ennead_host::{Command, Host as _, LocalHost, files};
use ennead_spec::Spec;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use crate::progress::{say_with_time, tell_while};
use crate::{Build, node_binary, paths};

/// Timeout for a build, long enough for the slowest one on a busy machine.
const MAKE_MAX: std::time::Duration = std::time::Duration::from_hours(2);

/// Builds the artifacts that the spec's nodes need, unless this machine already has them.
pub(crate) async fn ensure_for(spec: &Spec) -> Result<(), CommandError> {
    let context = spec.context();
    let mut wanted = BTreeSet::new();
    for node in spec.fleet.nodes.values() {
        for component in components_of(&context, node) {
            wanted.extend(component.offers(&context, node).artifacts);
        }
    }

    for artifact in wanted.iter().filter_map(|id| find(id)) {
        ensure(&artifact).await?;
    }
    Ok(())
}

/// Copies an artifact from ennead's package or archive, or builds it, unless this machine already
/// has it. The directory gets its final name only once it is complete. Concurrent runs build it
/// only once.
pub async fn ensure(artifact: &Artifact) -> Result<(), CommandError> {
    let dir = paths::artifacts();
    let path = dir.join(artifact.id);
    if files::exists(&path).or_exit(Exit::Internal)? {
        return Ok(());
    }

    files::make_directory(&dir).or_exit(Exit::Internal)?;
    let lock = Utf8PathBuf::from(format!("{path}.lock"));
    let mut ready = paths::ready_artifacts().into_iter().map(|dir| dir.join(artifact.id));
    let packaged = ready.find(|path| files::exists(path).unwrap_or(false));
    if packaged.is_none() {
        say_with_time(&format!("building {}, which needs {}", artifact.id, artifact.needs));
    }

    // Another run may hold the lock for minutes while it builds the artifact.
    let locking = tokio::task::spawn_blocking(move || files::lock(&lock).or_exit(Exit::Internal));
    let doing = format!("waiting until another run has built {}", artifact.id);
    let _lock = tell_while(&doing, locking).await.or_exit(Exit::Internal)??;
    if files::exists(&path).or_exit(Exit::Internal)? {
        return Ok(());
    }

    if let Some(packaged) = packaged {
        return copy(&packaged, &path).await;
    }
    make(artifact, &path).await
}

/// Fills a directory with the artifacts of a release.
pub async fn collect(build: Build, directory: &Utf8Path) -> Result<(), CommandError> {
    files::make_directory(directory).or_exit(Exit::Usage)?;
    for artifact in PACKAGED {
        ensure(&artifact).await?;
        copy(&paths::artifacts().join(artifact.id), &directory.join(artifact.id)).await?;
    }

    let binary = directory.join(node_binary::artifact(build));
    files::make_directory(binary.parent().unwrap_or(directory)).or_exit(Exit::Internal)?;
    copy(&node_binary::find(build)?, &binary).await
}

async fn copy(from: &Utf8Path, to: &Utf8Path) -> Result<(), CommandError> {
    let unfinished = Utf8PathBuf::from(format!("{to}.new"));
    let script = r#"umask 022; rm -rf -- "$2"; cp -RH -- "$1" "$2""#;
    let copy = Command::new("sh").args(["-ec", script, "sh", from.as_str(), unfinished.as_str()]);

    LocalHost::new("this machine").run_ok(&copy).await.or_exit(Exit::Internal)?;
    files::rename(&unfinished, to).or_exit(Exit::Internal)
}

async fn make(artifact: &Artifact, path: &Utf8Path) -> Result<(), CommandError> {
    let (sources, out) = (format!("{path}.sources"), format!("{path}.new"));
    for dir in [&sources, &out] {
        files::remove_all(dir.as_str().into()).or_exit(Exit::Internal)?;
        files::make_directory(dir.as_str().into()).or_exit(Exit::Internal)?;
    }
    write_sources(artifact, sources.as_str().into())?;

    // Services on nodes must be able to run the result, whatever the operator's mask is.
    let script = r#"umask 022; cd "$1"; sh ./make "$2" "$3"; cd /; rm -r -- "$1""#;
    // sudo may still remember the operator's password, and a compiler has no use for it.
    let without_sudo =
        if cfg!(target_os = "linux") { &["setpriv", "--no-new-privs"][..] } else { &[] };
    // With `nice`, so that other processes on this machine take precedence.
    let make = Command::new("nice")
        .args(without_sudo.iter().copied())
        .args(["sh", "-ec", script, "sh", &sources, &out, artifact.version()])
        // The compiler writes gigabytes there, and /tmp may be in memory.
        .env("GOTMPDIR", &sources)
        .env("GOOS", "linux")
        .env("GOARCH", "amd64")
        .deadline(MAKE_MAX);

    let doing = format!("building {}", artifact.id);
    let made = tell_while(&doing, LocalHost::new("this machine").run_ok(&make)).await;
    made.or_exit(Exit::Internal).map_err(|error| {
        error
            .hint(format!("{} needs {}", artifact.id, artifact.needs))
            .hint(format!("or copy {path} from a machine that has it"))
    })?;

    files::rename(out.as_str().into(), path).or_exit(Exit::Internal)?;
    say_with_time(&format!("{} is ready", artifact.id));
    Ok(())
}

fn write_sources(artifact: &Artifact, dir: &Utf8Path) -> Result<(), CommandError> {
    for (name, text) in artifact.sources {
        let path = dir.join(name);
        let parent = path.parent().unwrap_or(dir);
        files::make_directory(parent).or_exit(Exit::Internal)?;
        files::write(&path, text).or_exit(Exit::Internal)?;
    }
    Ok(())
}
