//! Deploys applications whose images are built.

use std::cell::Cell;
use std::collections::BTreeMap;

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
use tokio_util::sync::CancellationToken;

use super::cluster::Cluster;
use super::release::IfUnchanged;
use super::secrets::Values;
use super::settings::Settings;

/// How many applications start in parallel. Each needs a few SSH sessions on one node, which allows
/// ten.
pub(super) const PARALLEL: usize = 4;

/// Deploys applications with their images from the registries in parallel, except for those that
/// share a database. After a failure, no more are started.
pub(crate) async fn all(
    session: &Session,
    cluster: &Cluster,
    apps: &[(&App, &str)],
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let mut groups: BTreeMap<&str, Vec<(&App, &str)>> = BTreeMap::new();
    for &(app, image) in apps {
        let group = app.database_name().unwrap_or(app.name.as_str());
        groups.entry(group).or_default().push((app, image));
    }

    let has_failed = Cell::new(false);
    let deploys = groups.into_values().map(async |group| {
        let mut has_database = false;
        for (app, image) in group {
            if has_failed.get() {
                break;
            }
            if cancel.is_cancelled() {
                has_failed.set(true);
                return Err(CommandError::failed(format!("stopped before {}", app.name))
                    .hint("run the same command again to continue"));
            }

            if !has_database {
                ensure_database(session, app).await.inspect_err(|_| has_failed.set(true))?;
                has_database = app.database.is_some();
            }
            release(session, cluster, app, image, IfUnchanged::Keep)
                .await
                .inspect_err(|_| has_failed.set(true))?;
        }
        Ok(())
    });
    let results: Vec<_> = stream::iter(deploys).buffer_unordered(PARALLEL).collect().await;

    let mut errors = results.into_iter().filter_map(Result::err);
    let Some(first) = errors.next() else { return Ok(()) };
    errors.for_each(|error: CommandError| ui::say(format!("also failed: {}", error.message)));
    Err(first)
}

/// Replaces the running version with an image from the registries.
pub async fn one(
    session: &Session,
    cluster: &Cluster,
    app: &App,
    image: &str,
    if_unchanged: IfUnchanged,
) -> Result<(), CommandError> {
    ensure_database(session, app).await?;
    release(session, cluster, app, image, if_unchanged).await
}

/// Prepares an application's database, if it has one, for all applications that share it.
async fn ensure_database(session: &Session, app: &App) -> Result<(), CommandError> {
    let Some(name) = &app.database else { return Ok(()) };

    let password = session.secret(&apps::database_secret(name))?;
    let primary = database::primary(session).await?;
    refuse_unfinished(session, &primary, name).await?;
    database::ensure(session, &primary, name, &password, OldPassword::Keep).await?;
    database::require_collation(session, &primary, name).await
}

async fn release(
    session: &Session,
    cluster: &Cluster,
    app: &App,
    image: &str,
    if_unchanged: IfUnchanged,
) -> Result<(), CommandError> {
    let settings = settings(session, app)?;
    let origin = super::origin::of(session.spec_path(), app).await;
    let are_stored = settings.store_secrets(cluster).await?;
    settings.roll_out(cluster, image, origin, if_unchanged).await?;
    if are_stored { Ok(()) } else { settings.store(cluster).await }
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
    let kept = |name: &str| deployed.get(&variables::key(deployed, name)).cloned();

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
    variables::keep_replaced(app, &mut secrets);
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
