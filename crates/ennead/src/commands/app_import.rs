//! `ennead app import`: prints the applications of a Compose project or a Procfile as tables
//! for the spec.

use std::collections::BTreeMap;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_compose::Project;
use ennead_deploy::credentials::Credentials;
use ennead_host::input;
use ennead_platform::Global;

use crate::cli::apps::ImportArgs;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui::{self, Tone};

/// The files that Compose looks for, in its order.
const USUAL: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
/// Names of directories that say nothing about their project.
const GENERIC: [&str; 6] =
    ["docker", "docker-compose", "compose", "contrib", "deploy", "deployment"];

pub(crate) fn run(global: &Global, args: &ImportArgs) -> Result<Exit, CommandError> {
    let paths = find_files(args)?;
    let (base, spec_dir) = (dir_of(&paths[0])?, dir_of(&global.spec)?);
    let root = args.dir.as_deref().map_or(Ok(base.clone()), real)?;

    let spec = input::settings(&global.spec).or_exit(Exit::Usage)?.unwrap_or_default();
    let parsed = ennead_spec::parse_spec(&spec, ennead_model::Catalogue::embedded()).spec;
    let credentials = Credentials::of(parsed.as_ref().map(|spec| &spec.cloud), &spec_dir);

    // The project's author must not choose which of the operator's files end up in an application.
    let inside = |path: &str| {
        base.join(path)
            .canonicalize_utf8()
            .ok()
            .filter(|real| real.starts_with(&root) && !credentials.include(real))
    };
    let read = |path: &str| match inside(path).filter(|real| real.is_file()) {
        Some(real) => input::settings(&real).map_err(|error| error.to_string()),
        None => Ok(None),
    };

    let name = project_name(args, &root)?;
    let project = Project {
        name: &name,
        dir: base.strip_prefix(&spec_dir).unwrap_or(&base),
        read: &read,
        contains: &|path| inside(path).is_some(),
        spec: &spec,
        apps: ennead_compose::apps_of(&spec),
    };

    let public = args.public.iter().map(|choice| choice.split_once('=').unwrap_or((choice, "/")));
    let public: BTreeMap<String, String> =
        public.map(|(service, place)| (service.to_owned(), place.to_owned())).collect();
    let relative = |path: &Utf8PathBuf| path.strip_prefix(&base).unwrap_or(path).to_owned();
    let paths: Vec<Utf8PathBuf> = paths.iter().map(relative).collect();

    let imported = if paths[0].as_str().to_lowercase().starts_with("procfile") {
        let text = read(paths[0].as_str())
            .map_err(CommandError::usage)?
            .ok_or_else(|| CommandError::usage(format!("{} cannot be read", paths[0])))?;
        ennead_compose::procfile(&text, public.get("web").map(String::as_str), &project)
            .map_err(|why| format!("{}: {why}", paths[0]))
    } else {
        ennead_compose::compose(&paths, &public, &project)
    };
    let imported = imported.map_err(CommandError::usage)?;

    ui::line(imported.tables.trim_end());
    for note in &imported.notes {
        let note = note.replace(char::is_control, " ");
        ui::say(format!("{}: {note}", ui::paint("note", Tone::Warn)));
    }
    let questions = if imported.undecided > 0 { ", deal with what `undecided` lists" } else { "" };
    ui::say(format!("Add the tables to {}{questions}, then run `ennead check`.", global.spec));
    Ok(Exit::Done)
}

fn real(path: &Utf8Path) -> Result<Utf8PathBuf, CommandError> {
    path.canonicalize_utf8().map_err(|error| CommandError::usage(format!("{path}: {error}")))
}

fn dir_of(file: &Utf8Path) -> Result<Utf8PathBuf, CommandError> {
    real(&Utf8Path::new(".").join(file).with_file_name(""))
}

/// Returns at least one absolute path. A file that is a symbolic link is not resolved, so that the
/// link cannot choose the project's directory.
fn find_files(args: &ImportArgs) -> Result<Vec<Utf8PathBuf>, CommandError> {
    let mut paths = Vec::new();
    for path in &args.files {
        let mut file = path.clone();
        if real(path)?.is_dir() {
            let usual = USUAL.iter().map(|name| path.join(name)).find(|file| file.exists());
            file =
                usual.ok_or_else(|| CommandError::usage(format!("{path} has no compose.yaml")))?;
        }
        paths.push(dir_of(&file)?.join(file.file_name().unwrap_or_default()));
    }

    if let [only] = paths.as_slice()
        && !args.no_override
        && USUAL.contains(&only.file_name().unwrap_or_default())
        && let Some(other) = ["override.yml", "override.yaml"]
            .map(|end| only.with_extension(end))
            .into_iter()
            .find(|other| other.exists())
    {
        let name = other.file_name().unwrap_or_default();
        ui::say(format!("Reading {name} too. If it is for development, use --no-override."));
        paths.push(other);
    }
    Ok(paths)
}

fn project_name(args: &ImportArgs, root: &Utf8Path) -> Result<String, CommandError> {
    let from_dir =
        || root.iter().rev().find(|name| !GENERIC.contains(name)).map(ennead_compose::slug);
    let name = args.name.as_ref().map(ToString::to_string).or_else(from_dir).unwrap_or_default();
    // Names that start with `supabase` are reserved: applications could otherwise read Supabase's
    // secrets, which have that prefix.
    if name.starts_with(|first: char| first.is_ascii_lowercase())
        && name.split('-').next() != Some("supabase")
    {
        return Ok(name);
    }
    Err(CommandError::usage(format!("{name:?} cannot be the prefix of the project's names"))
        .hint("choose one with --name"))
}
