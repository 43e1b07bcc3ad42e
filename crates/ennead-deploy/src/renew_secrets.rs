//! Gives the running versions of applications the secrets in the vault.
//!
//! It builds nothing, and takes no application's settings or files from the operator's directory.
//! So it also works for versions that CI has deployed, and after a rollback.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ennead_components::kubernetes;
use ennead_components::leaf::CA_PATH;
use ennead_components::supabase::REST;
use ennead_host::Host;
use ennead_host::clock::{pause_for, wait_sparingly};
use ennead_kubernetes::slow_stops::{self, Hurry};
use ennead_model::{App, AppName};
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_platform::{partial_restore, passwords, supabase};
use ennead_terminal::error::CommandError;
use futures::{StreamExt as _, stream};
use serde_json::json;

use super::cluster::Cluster;
use super::deploy::{PARALLEL, authorities, variables};
use super::objects::Kind;
use super::objects::prelude::*;
use super::secrets::{Renewal, Secrets, Values, forget_old};
use super::settings::Settings;
use super::versions::Versions;

/// Annotation of pods with the digest of the CAs, which makes them start again.
const AUTHORITIES: &str = "ennead/authorities";
/// The length of the shortest login that ennead makes. A shorter value may be in a file by chance.
const VALUE_CHARS_MIN: usize = 9;
/// Pause between looks for replicas that have had their minute to finish.
const HURRY_PAUSE: Duration = Duration::from_secs(15);
/// Timeout for the last of them to end.
const END_MAX: Duration = Duration::from_mins(4);

/// Restarts the applications whose secrets have changed, and then revokes their old passwords. The
/// caller must hold the platform's lock.
pub async fn all(session: &Session) -> Result<(), CommandError> {
    if session.spec().fleet.running(kubernetes::NAME).next().is_none() {
        return passwords::revoke_old(session).await;
    }

    let cluster = Cluster::open(session).await?;
    let deployed = deployed(session, &cluster).await?;
    let apps: Vec<&App> = deployed.iter().map(|settings| &settings.app).collect();
    partial_restore::refuse_deploy(session, &apps).await?;

    passwords::admit_new(session).await?;
    if apps.iter().any(|app| app.name.as_str() == REST) {
        supabase::ensure(session, &apps).await?;
    }

    let authorities = authorities(session)?;
    let renewals = deployed.into_iter().map(async |stored: Settings| {
        let (today, _) = variables(session, &stored.app, &stored.secrets)?;
        Box::pin(one(&cluster, stored, &today, &authorities)).await
    });
    // One application that fails must not leave the others with their old secrets.
    let renew = async {
        let results: Vec<_> = stream::iter(renewals).buffer_unordered(PARALLEL).collect().await;
        results.into_iter().collect::<Result<(), _>>()?;
        passwords::revoke_old(session).await?;
        wait_for_old_replicas(&cluster).await
    };

    tokio::select! {
        result = Box::pin(renew) => result,
        never = keep_hurrying(session, &cluster) => match never {},
    }
}

/// Cuts `stop_seconds` short, because old replicas keep their old secrets and their clients.
async fn keep_hurrying(session: &Session, cluster: &Cluster) -> std::convert::Infallible {
    let mut nodes: BTreeMap<String, Box<dyn Host>> = BTreeMap::new();
    for name in session.spec().fleet.nodes.keys() {
        nodes.insert(name.to_string(), Box::new(session.host(name)));
    }

    loop {
        pause_for(HURRY_PAUSE).await;
        cluster.hurry(Hurry::Lockout(&nodes)).await;
    }
}

async fn wait_for_old_replicas(cluster: &Cluster) -> Result<(), CommandError> {
    say_with_time("waiting for old replicas to end; they get a minute");
    let ended = wait_sparingly(END_MAX, Duration::from_secs(2), || async {
        let names = slow_stops::names(&*cluster.host, None).await.map_err(|it| it.to_string())?;
        if names.is_empty() { Ok(()) } else { Err(names.join(", ")) }
    });
    ended.await.map_err(|late| {
        CommandError::failed(format!("replicas with old secrets may still run: {}", late.last_seen))
            .hint("see `ennead status`, then run the same command again")
    })
}

/// Returns the settings of all applications that ennead has deployed.
async fn deployed(session: &Session, cluster: &Cluster) -> Result<Vec<Settings>, CommandError> {
    let objects = cluster.get(&[Kind::Deployment, Kind::CronJob, Kind::Secret], "app").await?;
    let names: BTreeSet<AppName> =
        objects.workloads().filter_map(|it| it.app()?.parse().ok()).collect();

    let mut all = Vec::new();
    for name in names {
        match Settings::find(&objects, &name) {
            Some(settings) => all.push(settings),
            None if session.spec().fleet.apps.contains_key(&name) => {
                all.push(Settings::load(cluster, &name).await?);
            }
            // Somebody's own manifest has the same label.
            None => {}
        }
    }
    Ok(all)
}

/// Gives one application today's variables, and waits until only replicas with them run.
pub(super) async fn one(
    cluster: &Cluster,
    mut settings: Settings,
    today: &Values,
    authorities: &str,
) -> Result<(), CommandError> {
    let name = settings.app.name.clone();
    // Stored first, so that neither a rollback nor a deploy key brings the old values back.
    let secrets = replace_values(&settings.secrets, today);
    if secrets != settings.secrets {
        settings.secrets = secrets;
        settings.store(cluster).await?;
    }

    let objects = cluster.get(&[Kind::Deployment, Kind::CronJob], &format!("app={name}")).await?;
    let deployments = objects.deployments.iter().map(|it| (Kind::Deployment, it.template()));
    let scheduled = objects.cron_jobs.iter().map(|it| (Kind::CronJob, it.template()));

    // Many programs read the CAs only when they start.
    let mut texts = settings.secrets.values().chain(settings.app.environment.values());
    let needs_cas = settings.authorities != authorities && texts.any(|it| it.contains(CA_PATH));

    let versions = Versions::of(cluster, &name);
    let with_hint = |error: CommandError| {
        error.hint(format!("repair it, or stop it with `ennead app scale {name} 0`"))
    };
    for (kind, running) in deployments.chain(scheduled) {
        let mut template = Box::new(running.clone());
        Renewal::of(cluster, &name, running).await?.apply(cluster, &name, &mut template).await?;
        if needs_cas {
            template.annotate(AUTHORITIES, authorities);
        }

        if *template != *running {
            say_with_time(&format!("{name}: starting the same version with new secrets"));
            if kind == Kind::Deployment {
                versions.mark_serving().await?;
                Box::pin(versions.restart_with(&template)).await.map_err(with_hint)?;
            } else {
                let path = "/spec/jobTemplate/spec/template";
                let patch = json!([{ "op": "replace", "path": path, "value": template }]);
                cluster.patch(kind, name.as_str(), &patch).await?;
            }
        }
    }

    // Also without a change, which an interrupted run may have made.
    versions.settle_if_deployed().await.map_err(with_hint)?;
    forget_old(cluster, &name, &Secrets::of(&settings.app, &settings.secrets)).await;

    if settings.authorities != authorities {
        authorities.clone_into(&mut settings.authorities);
        settings.store(cluster).await?;
    }
    Ok(())
}

/// Gives each stored variable today's value. The other entries are files, whose source may have
/// changed since: in them, only the old values are replaced.
fn replace_values(stored: &Values, today: &Values) -> Values {
    let pairs = stored.iter().filter_map(|(key, old)| Some((old, today.get(key)?)));
    let mut changes: Vec<_> =
        pairs.filter(|(old, new)| old != new && old.len() >= VALUE_CHARS_MIN).collect();
    // A URL comes before the password in it.
    changes.sort_by_key(|(old, _)| Reverse(old.len()));

    let mut values = stored.clone();
    for (key, value) in &mut values {
        if let Some(new) = today.get(key) {
            value.clone_from(new);
            continue;
        }
        for (old, new) in &changes {
            *value = value.replace(old.as_str(), new);
        }
    }
    values
}
