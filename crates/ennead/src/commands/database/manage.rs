//! `ennead database list`, `export`, `drop` and `tunnel`.

use ennead_components::postgres;
use ennead_database::superuser::{Request, TUNNEL_LIFE};
use ennead_host::{Command, terminal};
use ennead_model::{DatabaseName, NodeName};
use ennead_platform::database::{ask, exists, owner, primary, query, shares};
use ennead_platform::import::Job;
use ennead_platform::session::Session;
use ennead_platform::tunnel::Tunnel;
use ennead_terminal::confirm::require_name;
use ennead_terminal::units::size;
use serde::{Deserialize, Serialize};
use tokio::signal::unix::{SignalKind, signal};

use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui;

/// A database in the output of `list --json`.
#[derive(Serialize, Deserialize)]
struct Listed {
    name: String,
    owner: String,
    bytes: u64,
    /// How it sorts text.
    order: String,
}

pub(super) async fn list(session: &Session, json: bool) -> Result<(), CommandError> {
    let sql = "SELECT to_json(ARRAY(SELECT json_build_object('name', datname, 'owner', pg_get_userbyid(datdba), \
               'bytes', pg_database_size(oid), 'order', coalesce(datlocale, datcollate)) FROM pg_database \
               WHERE datname NOT IN ('postgres', 'ennead-platform', 'template0', 'template1') ORDER BY datname))";
    let answer = query(session, &primary(session).await?, sql).await?;
    let listed: Vec<Listed> = serde_json::from_str(&answer).or_exit(Exit::Internal)?;
    if json {
        ui::json(&listed);
    } else {
        let row = |it: Listed| [it.name, it.owner, size(it.bytes), it.order].map(Into::into).into();
        ui::table(&["NAME", "OWNER", "SIZE", "ORDER"], listed.into_iter().map(row).collect());
    }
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
    let role = owner(session, &node, name).await?;
    if *name == ennead_platform::supabase::database() {
        ui::say(
            "Only this platform and its backups have the key of the secrets in `vault.secrets`.",
        );
    }

    let dump = Command::new("pg_dump").args([
        "--format=custom",
        "--no-owner",
        "--no-acl",
        "--no-subscriptions",
        "--lock-wait-timeout=5min",
    ]);
    // The role has the owner's privileges. Because the dump runs as this role and not as the owner,
    // it also sees the rows that policies hide from the owner.
    let dump = dump.args(["--exclude-extension=pg_cron", "--exclude-schema=ennead_import"]);
    let dump = postgres::log_in(
        dump.args(["--role", role.as_str(), "--dbname", name.as_str()]),
        Some(&role),
    );

    let command = dump.into_argv();
    let run = async {
        let incomplete = format!("the dump of {name} is incomplete; do not use it");
        let export = session.shell(&node, &command);
        match ennead_platform::progress::tell_while("exporting", export).await {
            Ok(0) => Ok(()),
            Ok(_) => Err(CommandError::failed(incomplete)),
            Err(error) => Err(error.hint(incomplete)),
        }
    };
    session.audited(&format!("database export {name}"), 1, Box::pin(run)).await
}

pub(super) async fn drop_database(
    session: &Session,
    name: &DatabaseName,
    confirm: Option<&str>,
) -> Result<(), CommandError> {
    let node = find(session, name).await?;
    if confirm.is_none() {
        let mut users =
            session.spec().fleet.apps.values().filter(|app| app.database.as_ref() == Some(name));
        let user = users.next().map_or_default(|app| format!(" {} uses it.", app.name));
        ui::say(format!("This deletes all data of {name}.{user}"));
    }
    require_name(name.as_str(), confirm)?;

    let run = async {
        let job = Job { session, node: &node, name };
        job.clear().await?;
        let slots =
            ask(session, &node, &Request::drop_database(name.clone(), shares(session))).await?;
        job.forget_ca().await;
        for slot in slots {
            ui::say(format!(
                "Its source keeps WAL until you run there: SELECT pg_drop_replication_slot('{slot}'); DROP PUBLICATION {slot};"
            ));
        }
        Ok(())
    };
    session.audited(&format!("database drop {name}"), 1, Box::pin(run)).await?;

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
    let tunnel = Tunnel::open(session, node, name, write).await?;

    let access = if write { "write" } else { "read" };
    ui::say(format!("This URL can {access} until Ctrl-C, and for {TUNNEL_LIFE} at most:"));
    ui::line(tunnel.url());

    tunnel.keep_during(interrupt.recv()).await.map(drop)
}
