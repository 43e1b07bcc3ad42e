//! `ennead drill new-project`: tries a cloud with a platform that exists for one run.

use ennead_drill::drills::new_project::{self, Options};
use ennead_platform::Global;

use crate::cli::new_project::NewProjectArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui;

pub(crate) async fn run(
    global: &Global,
    args: &NewProjectArgs,
    yes: bool,
) -> Result<Exit, CommandError> {
    let options = Options {
        domain: args.domain.clone(),
        location: args.location.clone(),
        server_type: args.server_type.clone(),
        acme_directory: args.acme_directory.clone(),
        like: args.like.clone(),
    };
    let show = |rows| ui::table(&["STEP", "RESULT", "TOOK", "NOTE"], rows);
    new_project::run(global, &options, yes, show).await
}
