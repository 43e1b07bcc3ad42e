//! `ennead console`: shows the platform on a web page.

use ennead_platform::Global;
use ennead_reports::console::{export, serve};

use crate::cli::ConsoleArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui;

pub(crate) async fn run(global: &Global, args: &ConsoleArgs) -> Result<Exit, CommandError> {
    if let Some(directory) = &args.export_dashboards {
        return export::write(global, directory);
    }

    let show = |url: &str| {
        ui::line(url);
        ui::say("Anyone with this address can use the console. Press Ctrl-C to stop it.");
    };
    Box::pin(serve(global, show)).await
}
