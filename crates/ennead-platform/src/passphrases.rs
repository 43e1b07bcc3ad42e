//! Forgets earlier passphrases of backups, once no repository needs them.

use ennead_backup::repository::generations::oldest_in_use;
use ennead_components::backup::{Passphrase, repositories};
use ennead_components::volume_backup::{self, PASSPHRASE_PATH};
use ennead_host::{Host as _, clock};
use ennead_terminal::error::{CommandError, chain};
use ennead_terminal::ui;
use jiff::SignedDuration;

use crate::backups::maker;
use crate::progress::tell_while;
use crate::session::{OperatorVault, Session};
use crate::{Global, volumes};

/// Opens the session of `up`. Passphrases are forgotten first, so that the same run takes them from
/// the nodes.
pub async fn open_for_up(global: &Global, is_dry_run: bool) -> Result<Session, CommandError> {
    let session = Session::open_to_plan(global, is_dry_run).await?;
    let days = session.spec().options.backup.retention_days;
    let begin = clock::now() - SignedDuration::from_hours(24 * i64::from(days));
    // The vault of a lab may also belong to a platform in the real cloud, with other backups.
    if is_dry_run || session.is_lab() || !session.vault().has_passphrase_from_before(begin) {
        return Ok(session);
    }

    let asked = tell_while("looking for backups with earlier passphrases", in_use(&session, days));
    let in_use = Box::pin(asked).await.unwrap_or_else(|why| {
        tracing::info!("earlier passphrases of backups stay: {why}");
        0
    });
    if !session.vault().clone().forget_passphrases(begin, in_use) {
        return Ok(session);
    }

    let mut vault = OperatorVault::of(global, session.spec());
    vault.change(|vault, _| Ok(vault.forget_passphrases(begin, in_use)))?;
    ui::say("An earlier `backup-passphrase` is forgotten: its last backups have expired.");
    drop(session);
    Session::open_to_plan(global, is_dry_run).await
}

/// Returns the oldest generation that any repository needs. Fails unless all answer.
async fn in_use(session: &Session, days: u32) -> Result<u32, String> {
    let spec = session.spec();
    session.observe_cloud().await.map_err(|error| error.message)?;

    let mut oldest = Vec::new();
    for repository in repositories(&spec.fleet, &spec.options.backup) {
        let (_, host) = maker(session.pool(), &repository).await?;
        let generation = oldest_in_use(&host, &spec.platform, repository.store, days).await;
        oldest.push(generation.map_err(|error| chain(&error))?);
    }

    // A node that has missed a change moves nothing, and reports success.
    let current = session.vault().passphrases().first().map(|it| it.generation);
    for node in spec.fleet.running(volume_backup::NAME) {
        let host = session.pool().host(&node.name).await.map_err(|error| chain(&error))?;
        let file = host.read(PASSPHRASE_PATH.into()).await.map_err(|error| chain(&error))?;
        let known = Passphrase::list(&String::from_utf8_lossy(&file.unwrap_or_default()));
        if known.first().map(|it| it.generation) != current {
            return Err(format!("{} does not have the current passphrase yet", node.name));
        }
    }
    volumes::move_to_current_passphrase(session).await?;
    Ok(oldest.into_iter().min().unwrap_or(0))
}
