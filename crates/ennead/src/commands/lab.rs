//! `ennead lab`: runs the lab, with the platform's packages in its servers' image.

use ennead_components::{artifact, image_packages};
use ennead_lab::commands::{self, LabCommand};
use ennead_lab::daemon::Lab;
use ennead_platform::{Global, artifacts};

use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;

pub(crate) async fn run(global: &Global, command: LabCommand) -> Result<Exit, CommandError> {
    let lab = Lab::new(&global.lab, global.lab_state.as_deref()).or_exit(Exit::Internal)?;
    let binaries = async {
        if matches!(command, LabCommand::Image { .. }) {
            for artifact in [artifact::KUBE, artifact::LOGS] {
                artifacts::ensure(&artifact).await?;
            }
        }
        Ok(())
    };

    // In parallel: the image mostly waits for Debian's mirror, and the binaries for the compiler.
    let packages = image_packages();
    let (made, ran) = tokio::join!(binaries, commands::run(&lab, &command, &packages));
    made.and(ran)
}
