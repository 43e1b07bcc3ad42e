//! Keeps a primary from committing alone, with Patroni's strict mode.
//!
//! The mode begins when a replica confirms commits, and ends only by `write-alone`, or when the
//! spec has one instance. As a fixed setting, it would stop the writes of a platform that gets its
//! second instance, until that one has copied the database.

use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_host::{Host, files};
use serde_json::{Value, json};

use super::apply::failure;
use super::client::{patronictl, query};
use crate::component::ComponentError;

pub(super) const SETTING: &str = "synchronous_mode_strict";
const IS_CONFIRMED: &str =
    "SELECT EXISTS (SELECT FROM pg_stat_replication WHERE sync_state = 'quorum')";
const COMMITS_ALONE: &str = "SELECT current_setting('synchronous_standby_names') = ''";
const ANSWER_MAX: Duration = Duration::from_secs(4);
/// How long Patroni may take to apply the setting: a few iterations of its loop.
const APPLIED_DEADLINE: Duration = Duration::from_mins(1);
const PAUSE: Duration = Duration::from_millis(250);

/// Returns the cluster's settings as Patroni caches them in a data directory; null if it has none.
pub(super) fn cached_settings(data: &str) -> Result<Value, ComponentError> {
    let settings = files::read(format!("{data}/patroni.dynamic.json").as_str().into())?;
    Ok(serde_json::from_slice(&settings.unwrap_or_default()).unwrap_or_default())
}

/// Begins the mode if a replica confirms the commits of this node's instance.
pub(super) async fn begin_if_confirmed(host: &dyn Host, data: &str) -> Result<(), ComponentError> {
    let settings = cached_settings(data)?;
    // Each instance of the spec has a slot. One that has left the spec may still confirm.
    let slots = settings["slots"].as_object().into_iter().flat_map(|slots| slots.values());
    let instances = slots.filter(|slot| slot["type"] == "physical").count();

    if instances > 1 && settings[SETTING] != true && holds(host, IS_CONFIRMED).await {
        set(host, true).await?;
        tracing::info!("a replica confirms commits, so the primary no longer commits alone");
    }
    Ok(())
}

/// Lets this node's primary commit alone, until a replica confirms commits again.
pub(super) async fn write_alone(host: &dyn Host) -> Result<bool, ComponentError> {
    set(host, false).await?;

    let applied = wait_until(APPLIED_DEADLINE, PAUSE, || async {
        if holds(host, COMMITS_ALONE).await || holds(host, IS_CONFIRMED).await {
            return Ok(true);
        }
        Err("commits still wait for a replica".to_owned())
    });
    applied.await.map_err(|late| failure(format!("{late}; see `journalctl -u patroni`")))
}

async fn set(host: &dyn Host, is_strict: bool) -> Result<(), ComponentError> {
    let change = patronictl().args(["edit-config", "--force", "--apply", "-"]);
    host.run_ok(&change.stdin(json!({ SETTING: is_strict }).to_string())).await?;
    Ok(())
}

/// Returns false also if the instance does not answer.
async fn holds(host: &dyn Host, sql: &'static str) -> bool {
    let answer = host.run_ok(&query(sql).deadline(ANSWER_MAX)).await;
    answer.is_ok_and(|it| it.stdout_text().trim() == "t")
}
