//! Gives the applications' databases the passwords in the vault, and ends what old ones have
//! opened.

use ennead_components::kubernetes::apps::{database_secret, login_role, migration_role};
use ennead_components::postgres;
use ennead_database::superuser::{OldPassword, Request, Roles};
use ennead_model::{DatabaseName, NodeName, components};
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;

use crate::database::{ask, ensure, primary, query};
use crate::session::Session;

/// The databases for which a deploy has made logins.
const DEPLOYED: &str = "SELECT datname FROM pg_database
    JOIN pg_roles ON rolname = (datname || '_migrate')::name WHERE rolcanlogin";
const WITH_TUNNELS: &str = "SELECT DISTINCT datname FROM pg_database JOIN pg_roles r
    ON rolname ~ '-tunnel-' AND shobj_description(r.oid, 'pg_authid') = datname";
/// A session outlives its role's login. Migrations keep their role when the password changes.
const END_SESSIONS: &str = "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity
    LEFT JOIN pg_roles r ON r.oid = usesysid
    WHERE backend_type = 'client backend' AND usesysid IS NOT NULL AND (rolcanlogin IS NOT TRUE
        OR rolname IN (SELECT (datname || '_migrate')::name FROM pg_database))";

/// Lets the vault's passwords in, besides those that replicas use now.
pub async fn admit_new(session: &Session) -> Result<(), CommandError> {
    if !has_database(session) {
        return Ok(());
    }
    set(session, &primary(session).await?, OldPassword::Keep).await
}

/// Revokes the earlier passwords of applications and those of tunnels, and ends their sessions on
/// all instances. The caller must hold the platform's lock, so that no migration runs.
pub async fn revoke_old(session: &Session) -> Result<(), CommandError> {
    if !has_database(session) {
        return Ok(());
    }

    let primary = primary(session).await?;
    set(session, &primary, OldPassword::RevokeOthers).await?;
    for name in databases(session, &primary, WITH_TUNNELS).await? {
        ask(session, &primary, &Request::close_tunnel(name, Roles::Tunnels)).await?;
    }

    for node in session.spec().fleet.running(components::POSTGRES) {
        let fails = async || {
            let ended = query(session, &node.name, END_SESSIONS).await;
            ended.map(|rows| rows.lines().any(|has_ended| has_ended == "f"))
        };
        // Twice, because a session that ends by itself at that moment counts as a failure.
        if fails().await? && fails().await? {
            let message = format!("a session with an old password on {} does not end", node.name);
            return Err(CommandError::failed(message).hint("find it in pg_stat_activity"));
        }
    }
    Ok(())
}

/// Ends the sessions of roles that were dropped, on each instance that answers.
pub async fn end_orphaned_sessions(session: &Session) {
    const END: &str = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE usesysid NOT IN (SELECT oid FROM pg_roles)";
    for node in session.spec().fleet.running(components::POSTGRES) {
        if let Err(error) = query(session, &node.name, END).await {
            crate::logs::warn(&format!("sessions on {} may go on: {}", node.name, error.message));
        }
    }
}

/// Revokes the former passwords of one database, and ends their sessions. The caller must hold the
/// platform's lock, so that no migration runs.
pub async fn revoke_former(session: &Session, name: &DatabaseName) -> Result<(), CommandError> {
    const END: &str = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        JOIN pg_roles r ON r.oid = usesysid WHERE backend_type = 'client backend'
            AND (NOT rolcanlogin OR rolname = current_setting('ennead.migration_role')::name)";
    // Migrations keep their role when the password changes.
    let options = format!("-c ennead.migration_role={}", migration_role(name));

    let (primary, password) = (primary(session).await?, session.secret(&database_secret(name))?);
    ensure(session, &primary, name, &password, OldPassword::RevokeOthers).await?;

    for node in session.spec().fleet.running(components::POSTGRES) {
        match session.run_on(&node.name, postgres::query(END).env("PGOPTIONS", &options)).await {
            // A replica that is down must not keep the password alive on the others.
            Err(error) if node.name != primary => {
                ui::say(format!("Old sessions on {} may go on: {}", node.name, error.message));
            }
            ended => drop(ended?),
        }
    }
    Ok(())
}

/// Returns the roles that log in with a password, and belong neither to the platform nor to the
/// spec's applications.
pub async fn unknown_roles(session: &Session) -> Result<Vec<String>, CommandError> {
    if !has_database(session) {
        return Ok(Vec::new());
    }

    let (primary, mut known) = (primary(session).await?, Vec::new());
    for name in session.spec().fleet.apps.values().filter_map(|app| app.database.as_ref()) {
        let password = session.secret(&database_secret(name))?;
        known.extend([login_role(name, &password), migration_role(name)]);
    }

    let sql =
        "SELECT rolname FROM pg_authid WHERE rolcanlogin AND rolpassword IS NOT NULL ORDER BY 1";
    let roles = query(session, &primary, sql).await?;
    let is_other =
        |role: &&str| !known.iter().any(|it| it == role) && !postgres::is_platforms_role(role);
    Ok(roles.lines().filter(is_other).map(str::to_owned).collect())
}

fn has_database(session: &Session) -> bool {
    session.spec().fleet.running(components::POSTGRES).next().is_some()
}

async fn set(session: &Session, primary: &NodeName, old: OldPassword) -> Result<(), CommandError> {
    for name in databases(session, primary, DEPLOYED).await? {
        // The vault also has the passwords of databases that the spec no longer names.
        let Ok(password) = session.secret(&database_secret(&name)) else { continue };
        ensure(session, primary, &name, &password, old).await?;
    }
    Ok(())
}

async fn databases(
    session: &Session,
    primary: &NodeName,
    sql: &'static str,
) -> Result<Vec<DatabaseName>, CommandError> {
    Ok(query(session, primary, sql).await?.lines().filter_map(|it| it.parse().ok()).collect())
}
