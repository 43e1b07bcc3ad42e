//! What deploy keys have done. They cannot write to the audit log, so their records wait in
//! Kubernetes until an operator copies them there.

use std::time::Duration;

use ennead_audit::{Event, Tally, Verdict, Who};
use ennead_components::kubernetes;
use ennead_components::status::Metrics;
use ennead_executor::audit::Recorder;
use ennead_host::{Command, Host as _, LocalHost, clock, files};
use ennead_model::{AppName, Digest};
use ennead_platform::Global;
use ennead_platform::progress::tell_while;
use ennead_platform::session::{OperatorVault, Session};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Grant;
use crate::app_objects::manifest::config_map;
use crate::cluster::Cluster;
use crate::objects::Kind;
use crate::objects::prelude::*;

const LABEL: &str = "ennead/key-use";
const CONNECT_MAX: Duration = Duration::from_secs(15);
/// After this time, a change that has not ended counts as interrupted.
const CHANGE_MAX: jiff::SignedDuration = jiff::SignedDuration::from_hours(6);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Use {
    pub(crate) who: String,
    pub(crate) command: String,
    pub(crate) began: Timestamp,
    /// Whether an end is going to be recorded.
    pub(crate) will_end: bool,
    pub(crate) ended: Option<(Timestamp, Verdict)>,
}

impl Use {
    /// Returns whether nothing more will be recorded about it.
    pub(super) fn is_over(&self, grants: &[Grant], now: Timestamp) -> bool {
        let has_key = grants.iter().any(|grant| grant.who() == self.who && grant.is_current(now));
        let is_open = self.will_end && self.ended.is_none();
        !(has_key && is_open) || now.duration_since(self.began) > CHANGE_MAX
    }

    /// Raises the alert `PlatformChanged`, as the audit log does for an operator's change. Only
    /// logs a failure: a platform may have no metrics.
    pub(super) fn announce(&self, app: &AppName) {
        // With the last label, the series differs from the one that the audit log gives it later.
        let labels = [("command", self.command.as_str()), ("who", &self.who), ("by", "key")];
        let mut metrics = Metrics::default();
        metrics.add("ennead_change_time_seconds", &labels, self.began.as_second());

        // The audit log's file has this type too. The exporter drops the series of a second type.
        let text = format!("# TYPE ennead_change_time_seconds gauge\n{metrics}");
        let path = format!("/var/lib/ennead-metrics/changed-{app}.prom");
        if let Err(error) = files::write(path.as_str().into(), text) {
            tracing::debug!(%error, "the change is not announced");
        }
    }

    pub(super) async fn store(&self, cluster: &Cluster) -> Result<(), CommandError> {
        let run = self.ended.map_or_else(|| json!("began"), |(_, verdict)| json!(verdict));
        let line = json!({ "who": self.who, "command": self.command, "run": run });
        let logger = Command::new("logger").args(["--tag", "ennead-audit"]).stdin(line.to_string());
        // The journal only gets a copy: the record is the object below.
        let _ = LocalHost::new("this node").run(&logger).await;

        let name = format!("key-use.{}", self.began.as_nanosecond());
        let text = json!(self).to_string();
        let object = json!(config_map(&name, (LABEL, "true"), ("use", text.as_str())));
        cluster.apply(&object).await
    }
}

/// Moves the uses of all keys into the audit log.
pub async fn collect(session: &Session, cluster: &Cluster) -> Result<(), CommandError> {
    let objects = cluster.get(&[Kind::ConfigMap], LABEL).await?.config_maps;
    let mut done = Vec::new();
    let grants = Grant::find(cluster, None).await?;
    for object in &objects {
        let text = object.data.or_empty().get("use");
        let used = text.and_then(|text| serde_json::from_str::<Use>(text).ok());
        if let Some(used) = used.filter(|used| used.is_over(&grants, clock::now())) {
            tell_while("copying what deploy keys did", Box::pin(record(session, &used))).await?;
            done.push(object.name());
        }
    }

    if !done.is_empty() {
        let delete = vec!["delete", "configmap", "--ignore-not-found", "--wait=false"];
        cluster.kubectl(&[delete, done].concat()).await?;
    }
    Ok(())
}

/// Adds what a deploy key has done to the log, unless it is there already.
async fn record(session: &Session, used: &Use) -> Result<(), CommandError> {
    let who = Who { name: used.who.clone(), key: None };
    let (recorder, pool) = (Recorder { who, ..session.recorder()? }, session.pool());
    let records =
        recorder.catch_up(pool, &recorder.keepers, used.began).await.or_exit(Exit::Internal)?;
    if records.iter().any(|record| record.at == used.began && record.who == recorder.who) {
        return Ok(());
    }

    let (command, spec_sha256) = (used.command.clone(), Digest(String::new()));
    let first = if used.will_end {
        Event::Began {
            command,
            spec_sha256,
            secrets_revision: None,
            plan_sha256: None,
            copies_seen: 0,
        }
    } else {
        Event::Accessed { command }
    };
    let first = recorder.record(pool, &recorder.keepers, used.began, |_| first).await;

    if let Some((run, (at, verdict))) = first.or_exit(Exit::Internal)?.hash.zip(used.ended) {
        let failed = u64::from(verdict != Verdict::Done);
        let tally = Tally { verdict, steps: 1, changed: 1 - failed, failed, not_started: 0 };
        let ended = recorder.record(pool, &recorder.keepers, at, |_| Event::Ended { run, tally });
        ended.await.or_exit(Exit::Internal)?;
    }
    Ok(())
}

/// Like [`collect`], for commands that also work without the platform.
pub async fn collect_if_possible(global: &Global) {
    if !OperatorVault::of_spec(global).and_then(|vault| vault.exists()).unwrap_or(false) {
        return;
    }

    let collected = async { collect_from_platform(&Session::open(global).await?).await };
    if Box::pin(collected).await.is_err() {
        ui::say("Kubernetes does not answer, so recent uses of deploy keys may be missing.");
    }
}

/// Like [`collect`], but gives up soon if Kubernetes does not answer.
pub async fn collect_from_platform(session: &Session) -> Result<(), CommandError> {
    if session.spec().fleet.running(kubernetes::NAME).next().is_none() {
        return Ok(());
    }
    let cluster = clock::timeout(CONNECT_MAX, Cluster::open(session)).await;
    let cluster = cluster.ok_or_else(|| CommandError::failed("Kubernetes does not answer"))??;
    collect(session, &cluster).await
}
