//! Tells Keepalived whether this node may stand for election, in a file that Keepalived tracks.

use std::time::Duration;

use ennead_components::keepalived::{OUT_OF_USE, UNFIT_PATH};
use ennead_host::clock::pause_for;

use super::probe::is_alive;
use super::watch::Watch;

/// If HAProxy dies, systemd restarts it sooner than this.
const CHECK_EVERY: Duration = Duration::from_secs(2);

/// Never returns.
pub(super) async fn report(watch: &Watch<'_>) {
    let world = watch.world;
    let (mut previous, mut written) = (None, None);
    loop {
        let is_unfit =
            watch.tracker().yields() || world.exists(OUT_OF_USE.into()) || !is_alive(world).await;

        // One check alone changes nothing, so that a restart of HAProxy moves no address.
        if previous.replace(is_unfit) == Some(is_unfit) && written != Some(is_unfit) {
            match world.write(UNFIT_PATH.into(), format!("{}\n", u8::from(is_unfit))) {
                Ok(()) => written = Some(is_unfit),
                Err(error) => {
                    tracing::warn!(%error, "Keepalived does not learn whether this node can serve");
                }
            }
        }
        pause_for(CHECK_EVERY).await;
    }
}
