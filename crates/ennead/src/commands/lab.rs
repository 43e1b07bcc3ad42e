//! `ennead lab`: runs the lab, with the platform's packages in its servers' image.

use ennead_components::{artifact, image_packages};
use ennead_hcloud::lab::CALLERS_ARTIFACTS;
use ennead_host::environment;
use ennead_lab::commands::{self, LabCommand};
use ennead_lab::daemon::Lab;
use ennead_platform::{Global, artifacts};

use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;

pub(crate) async fn run(global: &Global, command: LabCommand) -> Result<Exit, CommandError> {
    let lab = Lab::new(&global.lab, global.lab_state.as_deref()).or_exit(Exit::Internal)?;
    let binaries = async {
        // If this is the half that runs through sudo, its caller builds them, without root.
        let is_for_caller = environment::read(CALLERS_ARTIFACTS).is_some();
        if matches!(command, LabCommand::Image { .. }) && !is_for_caller {
            for artifact in artifact::PACKAGED {
                artifacts::ensure(&artifact).await?;
            }
        }
        Ok(())
    };

    // In parallel: the image mostly waits for Debian's mirror, and the binaries for the compiler.
    let packages = image_packages();
    let (made, ran) = tokio::join!(binaries, commands::run(&lab, &command, &packages));
    let exit = made.and(ran)?;

    if matches!(command, LabCommand::Purge) && exit == Exit::Done {
        ennead_deploy::remove_caches().await?;
    }
    Ok(exit)
}
