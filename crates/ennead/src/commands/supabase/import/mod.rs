//! `ennead supabase import`: copies the rows, users and files of a project elsewhere. `main.mjs` has the steps.

use ennead_components::supabase::DATABASE;
use ennead_host::{Command, environment, terminal};

use crate::cli::Global;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::platform::operation::confirm;
use crate::session::Session;
use crate::ui;

const PROGRAM: [(&str, &str); 5] = [
    ("package.json", include_str!("package.json")),
    ("package-lock.json", include_str!("package-lock.json")),
    ("main.mjs", include_str!("main.mjs")),
    ("files.mjs", include_str!("files.mjs")),
    ("rows.mjs", include_str!("rows.mjs")),
];
/// The variables that name the source. The program inherits them, so they appear in no argument list.
const SOURCE: [&str; 3] = ["SOURCE_DATABASE_URL", "SOURCE_URL", "SOURCE_SERVICE_ROLE_KEY"];

pub(super) async fn run(
    global: &Global,
    session: &Session,
    yes: bool,
) -> Result<Exit, CommandError> {
    if let Some(name) = SOURCE.iter().find(|name| environment::read(name).is_none()) {
        return Err(CommandError::usage(format!("the variable {name} is not set"))
            .hint("see \"Move in\" in docs/guide/supabase.md"));
    }
    if !yes {
        ui::say(format!("This replaces all rows of the database {DATABASE}, its users included."));
        confirm(DATABASE)?;
    }
    let node = super::node(global, session, "supabase-import", &PROGRAM, "main.mjs").await?;
    let variables = node.env.iter().map(|(name, value)| format!("{name}={value}"));
    let argv = Command::new("env").args(variables).args(node.into_argv()).into_argv();
    let import = async {
        match terminal::hand_over(&argv).await.or_exit(Exit::Internal)? {
            0 => Ok(()),
            _ => Err(CommandError::failed("the import has not finished")
                .hint("run the same command again; files that have arrived are not copied twice")),
        }
    };
    session.audited("supabase import", 1, import).await?;
    Ok(Exit::Done)
}
