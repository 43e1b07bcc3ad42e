//! Revokes the former passwords of databases and caches, once no replica has them.
//!
//! The vault keeps them until then, so any number of rotations locks nobody out, and a deploy that
//! was killed leaves the work to the next one.

use std::collections::BTreeSet;
use std::time::Duration;

use ennead_components::kubernetes::apps::database_secret;
use ennead_components::valkey::cache_secret;
use ennead_host::clock::wait_sparingly;
use ennead_model::App;
use ennead_platform::progress::tell_while;
use ennead_platform::session::{AuditRun, Session, cancelled_by_ctrl_c};
use ennead_platform::{Global, passwords};
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;

use crate::cluster::Cluster;
use crate::objects::prelude::*;
use crate::objects::{Kind, Objects, Template};
use crate::plan::DeployPlan;
use crate::routes::Stages;

/// How long old replicas and jobs may take to end. After that, the next deploy revokes.
const END_MAX: Duration = Duration::from_mins(3);
const PAUSE: Duration = Duration::from_secs(2);

/// Revokes those of the plan's applications.
pub async fn revoke(
    global: &Global,
    session: &Session,
    plan: &DeployPlan<'_>,
) -> Result<(), CommandError> {
    let has_former = |name: &String| !session.vault().former_values(name).is_empty();
    let names: BTreeSet<String> =
        plan.apps.iter().flat_map(|app| passwords_of(app)).filter(has_former).collect();
    // The platform in the real cloud may still need what a trial in the lab would forget.
    if names.is_empty() || session.refuse_trial().is_err() {
        return Ok(());
    }

    let _lock = session.lock("deploy", true).await?;
    let cluster = Cluster::open(session).await?;
    let mut unused = Vec::new();
    for name in names {
        match why_needed(session, &cluster, &name).await {
            Some(why) => ui::say(format!("The former value of {name} still works: {why}.")),
            None => unused.push(name),
        }
    }
    if unused.is_empty() {
        return Ok(());
    }

    // An audited run refuses an older vault, whose current password may be a former one by now.
    let (cancel, names) = (cancelled_by_ctrl_c()?, unused.join(", "));
    let command = format!("deploy: revoke the former {names}");
    let revoked = session.audited_with(&command, 1, async |audit| {
        let databases = plan.apps.iter().filter_map(|app| app.database.as_ref());
        for database in databases.filter(|it| unused.contains(&database_secret(it))) {
            passwords::revoke_former(session, database).await?;
        }
        session.forget_former_values(&unused)?;

        // The orders of caches come from the vault, which has just changed.
        let session = &Box::pin(Session::open_to_change(global)).await?;
        session.find_nodes().await?;
        let prepare = async |audit: &AuditRun<'_>| {
            let stages = Stages { session, audit, cancel: &cancel };
            stages.prepare(&cluster, &plan.not_in_spec, &[]).await
        };

        // A copy of the earlier vault would admit a cache's password again. So only then does the
        // audit log get the new revision, which makes commands refuse such copies.
        let mut caches = plan.apps.iter().flat_map(|app| &app.cache).map(cache_secret);
        if caches.any(|name| unused.contains(&name)) {
            Box::pin(session.audited_with("deploy: reconfigure the caches", 1, prepare)).await
        } else {
            prepare(audit).await
        }
    });
    Box::pin(revoked).await?;

    ui::say(format!("The former value of {names} no longer works. Commit the changed vault."));
    Ok(())
}

/// Returns the vault's names for the passwords of an application's database and cache.
fn passwords_of(app: &App) -> impl Iterator<Item = String> {
    app.database.iter().map(database_secret).chain(app.cache.iter().map(cache_secret))
}

/// Waits for what is about to end, and returns why a former value must keep working, if it must.
async fn why_needed(session: &Session, cluster: &Cluster, name: &str) -> Option<String> {
    let apps = session.spec().fleet.apps.values();
    let sharing = apps.filter(|app| passwords_of(app).any(|it| it == name));
    let sharing: Vec<&str> = sharing.map(|app| app.name.as_str()).collect();
    let former = session.vault().former_values(name);

    let kinds =
        [Kind::Deployment, Kind::CronJob, Kind::ReplicaSet, Kind::Job, Kind::Pod, Kind::Secret];
    let ended = wait_sparingly(END_MAX, PAUSE, || async {
        let objects = cluster.get(&kinds, "").await.map_err(|error| error.message)?;
        let holders = Holders::of(&objects, &former, &sharing);
        if !holders.apps.is_empty() {
            return Ok(Some(format!("run `ennead deploy {}`", holders.apps.join(" "))));
        }
        holders.ending.first().map_or(Ok(None), |first| Err(format!("{first} has not ended")))
    });

    let ended = tell_while("waiting for old replicas to end", ended).await;
    ended.unwrap_or_else(|late| Some(format!("{}; deploy again later", late.last_seen)))
}

/// What may still have a former value.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Holders {
    /// The applications whose current version has one.
    pub(crate) apps: Vec<String>,
    /// Jobs and old replicas, which end by themselves.
    pub(crate) ending: Vec<String>,
}

impl Holders {
    /// `sharing` has the applications that the spec gives this password.
    pub(crate) fn of(objects: &Objects, former: &[&str], sharing: &[&str]) -> Self {
        let holds = |template: &Template| {
            let Some(secret) = template.secret().and_then(|name| objects.secret(name)) else {
                return false;
            };
            let mut texts = secret.data.iter().flatten().filter_map(|(key, _)| secret.text(key));
            texts.any(|text| former.iter().any(|value| text.contains(value)))
        };

        let mut holders = Self::default();
        let deployments = objects.deployments.iter().map(|it| (it.name(), it.template()));
        let scheduled = objects.cron_jobs.iter().map(|it| (it.name(), it.template()));
        for (name, template) in deployments.chain(scheduled) {
            holders.apps.extend(holds(template).then(|| name.to_owned()));
        }

        let sets = objects.replica_sets.iter().filter(|it| it.wanted() > 0 && holds(it.template()));
        let jobs = objects.jobs.iter().filter(|it| !it.has_ended() && holds(it.template()));
        // The Secret of a version that is stopping has today's values already.
        let pods = objects.pods.iter().filter(|pod| {
            pod.metadata.deletion_timestamp.is_some()
                && pod.app().is_some_and(|app| sharing.contains(&app))
        });
        holders.ending.extend(sets.map(|it| it.name().to_owned()));
        holders.ending.extend(jobs.map(|it| it.name().to_owned()));
        holders.ending.extend(pods.map(|it| it.name().to_owned()));
        holders
    }
}
