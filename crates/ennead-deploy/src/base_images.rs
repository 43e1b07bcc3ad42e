//! Keeps base images up to date: their publishers put security updates under the same tag.

use std::collections::BTreeSet;

use camino::Utf8PathBuf;
use ennead_host::{clock, environment, files};
use ennead_model::sha256_hex;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui::{self, Tone};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use super::builder::Builder;
use super::{buildah, docker};

/// How long a pulled image counts as current.
const CURRENT: SignedDuration = SignedDuration::from_hours(7 * 24);
/// How long a registry is left alone after a failure. Its refusals can take minutes each.
const REST: SignedDuration = SignedDuration::from_hours(1);

/// What this account remembers of a base image.
#[derive(Default, Serialize, Deserialize)]
struct Pulls {
    succeeded: Option<Timestamp>,
    failed: Option<Timestamp>,
}

/// Pulls those of these images again that this machine has had for more than a week. If a registry
/// fails, it warns. Missing images are left to the build.
pub(super) async fn refresh(
    builder: Builder,
    images: BTreeSet<String>,
) -> Result<(), CommandError> {
    let is_within = |time: Option<Timestamp>, age| {
        time.is_some_and(|time| clock::now().duration_since(time).abs() < age)
    };

    for image in images {
        let path = record_of(builder, &image);
        let text = files::read_text(&path).or_exit(Exit::Internal)?.unwrap_or_default();
        let mut pulls: Pulls = serde_json::from_str(&text).unwrap_or_default();
        if has_digest(&image)
            || image.starts_with("localhost/")
            || is_within(pulls.succeeded, CURRENT)
        {
            continue;
        }
        if is_within(pulls.failed, REST) {
            warn(&image, "its registry has failed within the last hour");
            continue;
        }

        match pull_again(builder, &image).await {
            Ok(()) => pulls = Pulls { succeeded: Some(clock::now()), failed: None },
            Err(error) => {
                warn(&image, &error.message);
                pulls.failed = Some(clock::now());
            }
        }
        files::make_directory(path.parent().unwrap_or(&path)).or_exit(Exit::Internal)?;
        files::write(&path, serde_json::json!(pulls).to_string()).or_exit(Exit::Internal)?;
    }
    Ok(())
}

/// Returns whether an image's name ends in a digest, so that its content never changes.
pub(super) fn has_digest(image: &str) -> bool {
    image.contains('@')
}

fn record_of(builder: Builder, image: &str) -> Utf8PathBuf {
    let name = format!("{:.16}", sha256_hex(format!("{builder:?} {image}")));
    environment::cache_directory().join("base-images").join(name)
}

/// Leaves alone what was built on this machine: a stranger may own its name at a registry.
async fn pull_again(builder: Builder, image: &str) -> Result<(), CommandError> {
    let doing = format!("looking for updates of the base image {image}");
    match builder {
        Builder::Buildah => {
            let here = buildah::local(image).await;
            if here.is_none() || here == buildah::local(&format!("localhost/{image}")).await {
                return Ok(());
            }
            say_with_time(&doing);
            tell_while(&doing, buildah::download(image)).await.map(drop)
        }
        Builder::Docker => {
            let Some(pinned) = docker::pinned_name(image).await else { return Ok(()) };
            say_with_time(&doing);
            // Only the real publisher has the image that this machine has.
            tell_while(&doing, docker::download(&pinned)).await?;
            tell_while(&doing, docker::download(image)).await
        }
    }
}

fn warn(image: &str, why: &str) {
    let warning = ui::paint("warning", Tone::Warn);
    ui::say(format!("{warning}: this machine's copy of {image} may lack security updates: {why}"));
}
