//! The image with the functions of a Supabase project: Deno, and a server that gives each function
//! a process.

use ennead_components::supabase::FUNCTIONS;
use ennead_model::{App, Build, Fleet};

const SCRIPTS: [(&str, &str); 4] = [
    ("build.js", include_str!("build.js")),
    ("server.js", include_str!("server.js")),
    ("start.js", include_str!("start.js")),
    ("tokens.js", include_str!("tokens.js")),
];

/// Returns the Dockerfile for a project's functions; `None` for other applications, and if the spec
/// names another one.
pub(super) fn dockerfile(fleet: &Fleet, app: &App, source: &Build) -> Option<String> {
    let is_ours = app.name.as_str() == FUNCTIONS
        && fleet.supabase_project.is_some()
        && source.dockerfile.is_none();
    let copy = |(name, text)| format!("COPY <<'{name}' /runtime/{name}\n{text}{name}\n");
    is_ours.then(|| include_str!("Dockerfile").replace("# SCRIPTS\n", &SCRIPTS.map(copy).concat()))
}
