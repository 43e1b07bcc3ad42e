//! Keeps the base images of `scripts/base-images` out of real clouds. They only resemble the
//! originals, and nobody gives them security updates.

use ennead_database::Text;
use ennead_model::App;
use ennead_platform::Global;
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use futures::future::try_join_all;

use crate::builder::{Builder, Facts};
use crate::{buildah, docker};

/// The label with a stand-in's name. An image inherits it from the base of its last stage.
const LABEL: &str = "ennead.stand-in";

/// Fails if the cloud is real, and an application's image is a stand-in or was built from one.
/// `images` are the local IDs, in the order of `apps`.
pub async fn refuse(
    global: &Global,
    spec: &Spec,
    apps: &[&App],
    images: &[String],
) -> Result<(), CommandError> {
    let is_real = global.endpoint.as_ref().map(|endpoint| endpoint.starts_with("https://"));
    if !is_real.unwrap_or_else(|| spec.cloud.is_real()) {
        return Ok(());
    }

    let builder = Builder::chosen()?;
    let mut inspections = Vec::new();
    for image in images {
        inspections.push(inspect(builder, image));
    }

    for (app, facts) in apps.iter().zip(try_join_all(inspections).await?) {
        let Some(name) = facts.config["Labels"][LABEL].as_str().map(Text::lossy) else { continue };
        let message = format!(
            "{}: its image comes from a stand-in for {name}, which is only for the lab",
            app.name
        );
        return Err(CommandError::usage(message)
            .hint("use the original's name in FROM or `image`, and run `buildah pull docker.io/NAME` for it")
            .hint("then deploy again: an original on this machine takes precedence over its stand-in"));
    }
    Ok(())
}

async fn inspect(builder: Builder, image: &str) -> Result<Facts, CommandError> {
    match builder {
        Builder::Buildah => buildah::inspect(image).await,
        Builder::Docker => docker::inspect(image).await,
    }
}
