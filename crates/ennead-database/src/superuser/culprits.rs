//! Tells PostgreSQL's log who causes a wait for a lock, and who uses up a login's connections.
//! Its own lines have only a number, of a process that is long gone when somebody reads them.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use ennead_host::clock::pause_for;
use serde::Deserialize;

use super::{connect, keep_trying};
use crate::Error;

const PERIOD: Duration = Duration::from_secs(1);

#[derive(Deserialize)]
struct Culprit {
    /// The same for as long as the trouble lasts.
    key: String,
    text: String,
}

/// Runs until the process ends, also while the instance is down.
pub(super) async fn keep(socket_directory: &str) -> Infallible {
    keep_trying("watch for locks", PERIOD, async || watch(socket_directory).await).await
}

async fn watch(socket_directory: &str) -> Result<Infallible, Error> {
    let postgres = connect(socket_directory, "postgres").await?.for_polling();
    postgres.run("SET log_error_verbosity = terse; SET client_min_messages = error").await?;

    let mut reported = BTreeSet::new();
    loop {
        let culprits: Vec<Culprit> = postgres.rows(include_str!("culprits.sql"), &[]).await?;
        for Culprit { text, .. } in culprits.iter().filter(|it| !reported.contains(&it.key)) {
            postgres.execute("SELECT set_config('ennead.note', $1, false)", &[text]).await?;
            postgres
                .run("DO $$ BEGIN RAISE WARNING '%', current_setting('ennead.note'); END $$")
                .await?;
        }
        reported = culprits.into_iter().map(|culprit| culprit.key).collect();
        pause_for(PERIOD).await;
    }
}
