//! Finds the context and the Dockerfile of a build. The spec may name any path, but symbolic links
//! are never followed: the application's author controls those in its repository.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::files;
use ennead_model::{App, Build};
use ennead_spec::Spec;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use super::credentials::Credentials;
use super::functions;

const RELATIVE: &str =
    "`source` is relative to the directory of the spec, `dockerfile` to `source`";

/// Returns the real paths of a build's context and Dockerfile, and the Dockerfile's text.
pub(super) fn read_dockerfile(
    spec: &Spec,
    app: &App,
    source: &Build,
    project: &Utf8Path,
) -> Result<(Utf8PathBuf, Utf8PathBuf, String), CommandError> {
    let credentials = Credentials::of(Some(&spec.cloud), project);
    let resolve = |key: &str, directory: &Utf8Path, name: &str| {
        let path = directory.join(name);
        if let Some(link) = files::first_link(directory, Utf8Path::new(name)) {
            let message = format!("{}: the path of `{key}` has the symbolic link {link}", app.name);
            return Err(CommandError::usage(message)
                .hint(format!("if you trust the link's target, write that path in `{key}`")));
        }

        let real = Utf8Path::new(".").join(&path).canonicalize_utf8().map_err(|error| {
            CommandError::usage(format!("{}: {path}: {error}", app.name)).hint(RELATIVE)
        })?;
        credentials.refuse(app, &real).map(|()| real)
    };

    let context = resolve("source", project, &source.dir)?;
    if let Some(text) = functions::dockerfile(&spec.fleet, app, source) {
        return Ok((context.clone(), context, text));
    }

    let directory = project.join(&source.dir);
    let names =
        source.dockerfile.as_deref().map_or(vec!["Dockerfile", "Containerfile"], |it| vec![it]);
    let Some(name) = names.iter().find(|name| directory.join(name).is_file()) else {
        let message = format!("{}: {directory} has no {}", app.name, names.join(" or "));
        return Err(CommandError::usage(message).hint(RELATIVE));
    };

    let path = resolve("dockerfile", &directory, name)?;
    let text = ennead_host::input::settings(&path).or_exit(Exit::Usage)?.unwrap_or_default();
    Ok((context, path, text))
}
