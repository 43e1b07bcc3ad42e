//! `ennead import`: prints the applications of a Compose file or a Procfile as tables for the spec.

use camino::Utf8Path;
use ennead_host::files;
use ennead_spec::import::{self, Project};

use crate::cli::Global;
use crate::cli::apps::ImportArgs;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui::{self, Tone};

pub(crate) fn run(global: &Global, args: &ImportArgs) -> Result<Exit, CommandError> {
    let file = &args.file;
    let text = files::read_text(file).or_exit(Exit::Usage)?;
    let text =
        text.ok_or_else(|| CommandError::new(Exit::Usage, format!("{file} does not exist")))?;
    let folder_of = |path: &Utf8Path| {
        Utf8Path::new(".").join(path).with_file_name("").canonicalize_utf8().or_exit(Exit::Usage)
    };
    let (folder, of_spec) = (folder_of(file)?, folder_of(&global.spec)?);
    // Its author must not choose which of the operator's files end up in an application's environment.
    let read = |path: &str| {
        let real = folder.join(path).canonicalize_utf8().ok()?;
        let is_inside = real.starts_with(&folder) || real.starts_with(&of_spec);
        is_inside.then(|| files::read_text(&real).ok().flatten())?
    };
    let project = Project {
        name: folder.file_name().unwrap_or_default(),
        folder: folder.strip_prefix(&of_spec).unwrap_or(&folder),
        read: &read,
    };
    let is_procfile = file.file_name().is_some_and(|name| name.starts_with("Procfile"));
    let imported = if is_procfile {
        import::procfile(&text, &project)
    } else {
        import::compose(&text, &project)
    };
    let imported =
        imported.map_err(|why| CommandError::new(Exit::Usage, format!("{file}: {why}")))?;
    ui::line(imported.tables.trim_end());
    for note in &imported.notes {
        ui::say(format!("{}: {note}", ui::paint("note", Tone::Warn)));
    }
    ui::say(format!("Add the tables to {}, then run `ennead check`.", global.spec));
    Ok(Exit::Done)
}
