//! Deploys applications whose images are built.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use ennead_components::kubernetes::apps;
use ennead_components::kubernetes::variables::{self, Piece};
use ennead_database::superuser::OldPassword;
use ennead_model::reference::resolve_text;
use ennead_model::{App, Ref, RefKind, RefResolver as _, sha256_hex};
use ennead_platform::database;
use ennead_platform::import::refuse_unfinished;
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use futures::{StreamExt as _, stream};

use super::ancestry;
use super::app_objects::Release;
use super::cluster::Cluster;
use super::objects::Kind;
use super::release::{IfUnchanged, Version, roll_out};
use super::secrets::Values;
use super::settings::Settings;
use super::waves::Waves;

/// How many applications start in parallel.
pub(super) const PARALLEL: usize = 4;

/// Deploys one stage after the other, on this node of the control plane.
pub(crate) async fn in_stages(
    cluster: &Cluster,
    stages: &[Vec<Version>],
    if_unchanged: IfUnchanged,
) -> Result<(), CommandError> {
    // All are compared first, so that an older commit replaces nothing.
    let running = cluster.get(&[Kind::Deployment, Kind::CronJob], "app").await?;
    let mut stages = stages.to_vec();
    for version in stages.iter_mut().flatten() {
        ancestry::succeed(version, &running)?;
    }

    for stage in stages.iter().filter(|stage| !stage.is_empty()) {
        all(cluster, stage, if_unchanged).await?;
    }
    Ok(())
}

/// Deploys versions in parallel, except for those that share a database. After a failure, no more
/// are started.
async fn all(
    cluster: &Cluster,
    versions: &[Version],
    if_unchanged: IfUnchanged,
) -> Result<(), CommandError> {
    let mut groups: BTreeMap<&str, Vec<&Version>> = BTreeMap::new();
    for version in versions {
        let app = &version.settings.app;
        groups.entry(app.database_name().unwrap_or(app.name.as_str())).or_default().push(version);
    }

    let settings: Vec<&Settings> = versions.iter().map(|version| &version.settings).collect();
    let waves = Waves::of(cluster, &settings).await;

    let has_failed = Cell::new(false);
    let deploys = groups.into_values().map(async |group| {
        for version in group {
            if has_failed.get() {
                break;
            }
            if cluster.cancel.is_cancelled() {
                has_failed.set(true);
                let message = format!("stopped before {}", version.settings.app.name);
                return Err(
                    CommandError::failed(message).hint("run the same command again to continue")
                );
            }
            let released = Box::pin(release(cluster, version, if_unchanged, waves)).await;
            released.inspect_err(|_| has_failed.set(true))?;
        }
        Ok(())
    });
    let results: Vec<_> = stream::iter(deploys).buffer_unordered(PARALLEL).collect().await;

    let mut errors = results.into_iter().filter_map(Result::err);
    let Some(first) = errors.next() else { return Ok(()) };
    errors.for_each(|error: CommandError| ui::say(format!("also failed: {}", error.message)));
    Err(first)
}

async fn release(
    cluster: &Cluster,
    version: &Version,
    if_unchanged: IfUnchanged,
    waves: Waves,
) -> Result<(), CommandError> {
    let are_stored = version.settings.store_secrets(cluster).await?;

    // Not in the settings, which outlast this deploy.
    let (mut app, permits) = (version.settings.app.clone(), version.permits);
    app.migrate = app.migrate.filter(|_| !permits.no_migration);
    app.lock_timeout_s = if permits.blocking { Some(0) } else { app.lock_timeout_s };
    roll_out(cluster, &Release { app: &app, ..version.release() }, if_unchanged, waves).await?;
    if permits.no_migration && version.settings.app.migrate.is_some() {
        Box::pin(crate::migration::note_skipped(cluster, &version.release())).await?;
    }
    if are_stored { Ok(()) } else { version.settings.store(cluster).await }
}

/// Prepares the databases of these applications, for all applications that share them.
pub(crate) async fn ensure_databases(session: &Session, apps: &[&App]) -> Result<(), CommandError> {
    let names: BTreeSet<_> = apps.iter().filter_map(|app| app.database.as_ref()).collect();
    if names.is_empty() {
        return Ok(());
    }

    let primary = &database::primary(session).await?;
    let ensure = |name| async move {
        let password = session.secret(&apps::database_secret(name))?;
        refuse_unfinished(session, primary, name).await?;
        database::ensure(session, primary, name, &password, OldPassword::Keep).await?;
        database::require_collation(session, primary, name).await
    };
    let ensured: Vec<_> = names.into_iter().map(ensure).collect();
    let results: Vec<_> = stream::iter(ensured).buffered(PARALLEL).collect().await;
    results.into_iter().collect()
}

/// Returns everything about an application's next version but its image.
pub(super) fn settings(session: &Session, app: &App) -> Result<Settings, CommandError> {
    let context = session.spec().context();

    let (mut secrets, environment) = variables(session, app, &Values::new())?;

    let project = session.spec_path().parent().unwrap_or(".".into());
    let credentials = super::credentials::Credentials::of(Some(&session.spec().cloud), project);
    secrets.extend(super::files::read(project, &credentials, app, &environment)?);

    let authorities = authorities(session)?;
    let home = ennead_components::home::of_app(context.fleet, app).cloned();
    Ok(Settings { app: app.clone(), host: apps::host(&context, app), home, authorities, secrets })
}

/// Returns the digest of the platform's CAs.
pub(super) fn authorities(session: &Session) -> Result<String, CommandError> {
    let cas = session.vault().resolve(&Ref::new(RefKind::Ca, "platform"));
    Ok(sha256_hex(cas.or_exit(Exit::Internal)?))
}

/// Returns an application's secret variables, and its whole environment.
///
/// A variable whose secret the vault lacks keeps its `deployed` value.
pub(super) fn variables(
    session: &Session,
    app: &App,
    deployed: &Values,
) -> Result<(Values, Values), CommandError> {
    let context = session.spec().context();
    let kept = |name: &str| deployed.get(&crate::replaced_variables::key(deployed, name)).cloned();

    let mut secrets = Values::new();
    for name in &app.secrets {
        let value = session.secret(&app.secret_name(name));
        secrets.insert(name.clone(), value.or_else(|error| kept(name).ok_or(error))?);
    }

    // The two differ where a secret is missing.
    let [platform, marked] = ["", "missing"].map(|filler| {
        let of_vault = |name: &str| session.secret(name).unwrap_or_else(|_| filler.to_owned());
        apps::platform_variables(&context, app, of_vault)
    });
    for (name, value) in platform {
        let value = kept(&name).filter(|_| marked.get(&name) != Some(&value)).unwrap_or(value);
        secrets.entry(name).or_insert(value);
    }

    let mut resolved = secrets.clone();
    resolved.extend(app.port.map(|port| (variables::PORT.to_owned(), port.to_string())));
    let mut environment = resolved.clone();
    crate::replaced_variables::keep_replaced(app, &mut secrets);
    for (name, value) in &app.environment {
        let expanded = expand(session, value, &resolved)
            .or_else(|error| deployed.get(name).cloned().ok_or(error))?;
        // Kubernetes fills in the other values itself.
        if value.contains("@{") {
            secrets.insert(name.clone(), expanded.clone());
        }
        environment.insert(name.clone(), expanded);
    }

    Ok((secrets, environment))
}

/// Returns a value of the environment with its variables and secrets filled in.
fn expand(
    session: &Session,
    value: &str,
    resolved: &BTreeMap<String, String>,
) -> Result<String, CommandError> {
    let fill_in = |piece| match piece {
        Piece::Text(text) => resolve_text(text, session.vault()).or_exit(Exit::Internal),
        Piece::Variable(name) => Ok(resolved.get(name).cloned().unwrap_or_default()),
    };
    variables::pieces(value).into_iter().map(fill_in).collect()
}
