//! `lab purge`: removes all labs in the directory for labs, and what labs share on this machine.

use camino::Utf8Path;
use ennead_hcloud::lab::CACHE;
use ennead_host::{environment, files};
use ennead_terminal::error::{CommandError, OrExit};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;

use super::{down, program};
use crate::daemon::Lab;
use crate::image::IMAGE_CACHE;
use crate::world::cause::Cause;
use crate::world::place::{MARK, RUNTIME};
use crate::world::{cgroup, mounts, namespace};

pub(super) async fn run(lab: &Lab) -> Result<Exit, CommandError> {
    for name in files::list(lab.labs()).or_exit(Exit::Internal)? {
        let dir = lab.labs().join(&name);
        // Other directories are not ours.
        if dir.join(MARK).exists() {
            down(&Lab { name, dir }).await?;
        }
    }
    if !environment::is_root() {
        return Ok(Exit::Done);
    }

    if mounts::has_overlay_on(Utf8Path::new(IMAGE_CACHE)).or_exit(Exit::Internal)? {
        let message = "servers of another account or directory still use the images";
        return Err(CommandError::new(Exit::Internal, message)
            .hint("`findmnt --types overlay` shows where their lab is")
            .hint(format!("remove it with `{} down`, then run this again", program())));
    }
    ui::say(format!("Removing {CACHE}."));
    remove_shared().or_exit(Exit::Internal)?;
    Ok(Exit::Done)
}

fn remove_shared() -> Result<(), Cause> {
    // A killed build of an image leaves /dev and /proc mounted in it. The directory itself may be a
    // disk of its own.
    for name in files::list(Utf8Path::new(CACHE))? {
        mounts::unmount_below(&Utf8Path::new(CACHE).join(name))?;
    }
    files::empty_directory(Utf8Path::new(CACHE))
        .or_else(|error| if Utf8Path::new(CACHE).exists() { Err(error) } else { Ok(()) })?;
    if mounts::mounts_below(Utf8Path::new(CACHE))?.is_empty() {
        files::remove(Utf8Path::new(CACHE))?;
    }

    // `ip netns add` has made this directory a mount, and does so again when it is needed.
    if namespace::list("")?.is_empty() {
        mounts::unmount_below(Utf8Path::new(namespace::DIR))?;
    }
    cgroup::restore_root()?;
    files::remove_all(Utf8Path::new(RUNTIME))?;
    Ok(())
}
