//! `ennead database list`, `export`, `drop` and `tunnel`.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_components::postgres;
use ennead_host::clock::{pause_for, wait_until};
use ennead_host::{Command, environment, terminal};
use ennead_model::{DatabaseName, NodeName, sha256_hex};
use ennead_spec::vault::random_password;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::timeout;

use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::platform::database::{exists, limits, primary, query, role_of, run_script};
use crate::platform::import::{Job, UNSUBSCRIBE, loader};
use crate::platform::operation::confirm;
use crate::progress::tell_while;
use crate::session::Session;
use crate::ui;

/// How long the role of a tunnel can log in.
const TUNNEL_LIFE: &str = "8 hours";
/// How often a tunnel checks that its node is the primary, and how long the answer may take.
const TUNNEL_CHECK: Duration = Duration::from_secs(2);
const TUNNEL_SILENCE: Duration = Duration::from_secs(20);
/// Longer than a failover takes without a guard.
const NEXT_PRIMARY_MAX: Duration = Duration::from_mins(1);

pub(super) async fn list(session: &Session) -> Result<(), CommandError> {
    let sql = "SELECT datname, pg_get_userbyid(datdba), pg_size_pretty(pg_database_size(oid)), coalesce(datlocale, datcollate) \
               FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1') ORDER BY 1";
    let rows = query(session, &primary(session).await?, "postgres", sql).await?;
    ui::table(
        &["NAME", "OWNER", "SIZE", "ORDER"],
        rows.lines().map(|row| row.split('|').map(Into::into).collect()).collect(),
    );
    Ok(())
}

/// Returns the primary, if it has the database.
async fn find(session: &Session, name: &DatabaseName) -> Result<NodeName, CommandError> {
    let primary = primary(session).await?;
    if !exists(session, &primary, name).await? {
        return Err(CommandError::usage(format!("there is no database {name}"))
            .hint("see `ennead database list`"));
    }
    Ok(primary)
}

/// Writes a dump to standard output.
pub(super) async fn export(session: &Session, name: &DatabaseName) -> Result<(), CommandError> {
    if terminal::is_shown() {
        return Err(CommandError::usage("a dump does not belong on a terminal")
            .hint(format!("ennead database export {name} > {name}.dump")));
    }
    let node = find(session, name).await?;
    let role = role_of(session, &node, postgres::stand_in(name.as_str(), "")).await?;
    let role = role.ok_or_else(|| CommandError::usage(format!("{name} belongs to a superuser")))?;
    let dump = Command::new("pg_dump").args([
        "--format=custom",
        "--no-owner",
        "--no-acl",
        "--no-subscriptions",
    ]);
    // The role may do what the owner may. As itself, it also sees the rows that policies hide from the owner.
    let dump = dump.args(["--exclude-extension=pg_cron", "--exclude-schema=ennead_import"]);
    let dump =
        postgres::log_in(dump.args(["--role", &role, "--dbname", name.as_str()]), Some(&role));
    let command = dump.into_argv();
    let run = async {
        match crate::progress::tell_while("exporting", session.shell(&node, &command)).await? {
            0 => Ok(()),
            _ => Err(CommandError::failed(format!(
                "the dump of {name} is incomplete; do not use it"
            ))),
        }
    };
    session.audited(&format!("database export {name}"), 1, run).await
}

pub(super) async fn drop_database(
    session: &Session,
    name: &DatabaseName,
    yes: bool,
) -> Result<(), CommandError> {
    let node = find(session, name).await?;
    if !yes {
        let mut users =
            session.spec().fleet.apps.values().filter(|app| app.database.as_ref() == Some(name));
        let user = users.next().map(|app| format!(" {} uses it.", app.name)).unwrap_or_default();
        ui::say(format!("This deletes all data of {name}.{user}"));
        confirm(name.as_str())?;
    }
    let run = async {
        Job { session, node: &node, name }.clear().await?;
        let sql = "SELECT subslotname FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = current_database() AND subslotname IS NOT NULL";
        let slot = query(session, &node, name.as_str(), sql).await.unwrap_or_default();
        let script = [UNSUBSCRIBE, include_str!("drop.sql"), &limits(session)].concat();
        run_script(session, &node, &[("name", name.as_str()), ("loader", &loader(name))], &script)
            .await?;
        for slot in slot.lines() {
            ui::say(format!(
                "Its source keeps WAL until you run there: SELECT pg_drop_replication_slot('{slot}'); DROP PUBLICATION {slot};"
            ));
        }
        Ok(())
    };
    session.audited(&format!("database drop {name}"), 1, run).await?;
    ui::say(format!("{name} is deleted. Backups keep it until they expire."));
    Ok(())
}

/// Forwards a local port to the primary until Ctrl-C, with a role for this person.
pub(super) async fn tunnel(
    session: &Session,
    name: &DatabaseName,
    write: bool,
) -> Result<(), CommandError> {
    let mut interrupt = signal(SignalKind::interrupt()).or_exit(Exit::Internal)?;
    let node = find(session, name).await?;
    let password = random_password();
    let person: String =
        environment::person().chars().take_while(char::is_ascii_alphanumeric).take(30).collect();
    let role = format!("{person}-tunnel-{:.6}", sha256_hex(random_password()));
    let access = if write { "write" } else { "read" };
    let variables = [
        ("name", name.as_str()),
        ("role", &role),
        ("password", &password),
        ("access", access),
        ("life", TUNNEL_LIFE),
    ];
    let open = [include_str!("close-tunnels.sql"), include_str!("tunnel.sql")].concat();
    let what = format!("database tunnel {name}, to {access} as {role}");
    session.audited(&what, 1, run_script(session, &node, &variables, &open)).await?;
    let host = session.pool().host(&node).await.or_exit(Exit::ApplyFailed)?;
    let forward =
        host.forward(Ipv4Addr::LOCALHOST, postgres::PORT).await.or_exit(Exit::ApplyFailed)?;
    ui::say(format!("This URL can {access} until Ctrl-C, and for {TUNNEL_LIFE} at most:"));
    ui::line(format!(
        "postgresql://{role}:{password}@127.0.0.1:{}/{name}?sslmode=require",
        forward.port()
    ));
    let is_lost = tokio::select! {
        _ = interrupt.recv() => false,
        () = while_primary(session, &node) => true,
    };
    forward.close().await;
    let close = async || {
        let script = include_str!("close-tunnels.sql");
        run_script(session, &primary(session).await?, &variables, script).await
    };
    if is_lost {
        // The next primary may not be there yet.
        let closed = wait_until(NEXT_PRIMARY_MAX, TUNNEL_CHECK, || async {
            close().await.map_err(|error| error.message)
        });
        if let Err(late) =
            tell_while("waiting for a primary, to remove the tunnel's role", closed).await
        {
            ui::say(format!("The role {role} stays until it expires: {}", late.last_seen));
        }
        let message =
            format!("the tunnel has ended, because {node} no longer answers as the primary");
        return Err(CommandError::failed(message).hint("open a new one"));
    }
    close().await
}

/// Returns once a node is not the primary, or does not answer. A tunnel to a replica would show old rows.
async fn while_primary(session: &Session, node: &NodeName) {
    loop {
        pause_for(TUNNEL_CHECK).await;
        let asked = query(session, node, "postgres", "SELECT pg_is_in_recovery()");
        if !matches!(timeout(TUNNEL_SILENCE, asked).await, Ok(Ok(answer)) if answer.trim() == "f") {
            return;
        }
    }
}
