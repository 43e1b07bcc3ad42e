//! Keeps the base images of `scripts/base-images` out of real clouds. They only resemble the
//! originals, and nobody gives them security updates.

use ennead_database::Text;
use ennead_model::App;
use ennead_platform::Global;
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;

use crate::builder::Facts;

/// The label with a stand-in's name. `sandbox.sh` passes it on from the base of any stage.
const LABEL: &str = "ennead.stand-in";

/// Returns whether the cloud is a lab.
pub(crate) fn are_allowed(global: &Global, spec: &Spec) -> bool {
    let is_real = global.endpoint.as_ref().map(|endpoint| endpoint.starts_with("https://"));
    !is_real.unwrap_or_else(|| spec.cloud.is_real())
}

/// Fails if the cloud is real, and an application's image is a stand-in or was built from one.
pub(crate) fn refuse(
    global: &Global,
    spec: &Spec,
    app: &App,
    facts: &Facts,
) -> Result<(), CommandError> {
    if are_allowed(global, spec) {
        return Ok(());
    }

    let Some(name) = facts.config["Labels"][LABEL].as_str().map(Text::lossy) else { return Ok(()) };
    let message = format!(
        "{}: its image comes from a stand-in for {name}, which is only for the lab",
        app.name
    );
    Err(CommandError::usage(message)
        .hint(format!("write the original's name, {name}, in FROM or `image`")))
}
