//! `ennead database sessions`: lists the sessions of an instance, or ends one.

use ennead_components::postgres::query;
use ennead_database::Text;
use ennead_model::NodeName;
use ennead_platform::session::Session;
use ennead_terminal::units::ago;
use serde::{Deserialize, Serialize};

use super::queries::choose;
use crate::cli::database::SessionsArgs;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui::{self, Cell};

/// Without the superuser's, which are the platform's own and may have secrets in their queries.
const LIST: &str = "SELECT coalesce(json_agg(it), '[]') FROM (
    SELECT pid, datname AS database, usename AS user, coalesce(state, 'starting') AS state,
        extract(epoch FROM now() - coalesce(xact_start, state_change, backend_start))::bigint AS seconds,
        pg_blocking_pids(pid) AS waits_for, left(regexp_replace(query, '[[:space:][:cntrl:]]+', ' ', 'g'), 200) AS query
    FROM pg_stat_activity WHERE backend_type = 'client backend' AND usename <> 'postgres'
    ORDER BY xact_start NULLS LAST, pid) it";
const END: &str = "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity
    WHERE backend_type = 'client backend' AND pid::text = current_setting('ennead.pid')";
const HEADER: [&str; 7] = ["PID", "DATABASE", "USER", "STATE", "FOR", "WAITS FOR", "LAST QUERY"];

#[derive(Serialize, Deserialize)]
struct Row {
    pid: u32,
    database: String,
    user: String,
    state: String,
    /// The age of its transaction, or else how long it has been idle.
    seconds: i64,
    waits_for: Vec<u32>,
    query: String,
}

pub(super) async fn run(session: &Session, args: &SessionsArgs) -> Result<(), CommandError> {
    let node = &choose(session, args.node.as_ref()).await?;
    if let Some(pid) = args.end {
        let command = format!("database sessions --node {node} --end {pid}");
        return session.audited(&command, 1, end(session, node, pid)).await;
    }

    let answer = session.run_on(node, query(LIST)).await?;
    let rows: Vec<Row> = serde_json::from_str(&answer).or_exit(Exit::Internal)?;
    if args.json {
        ui::json(&rows);
        return Ok(());
    }

    ui::table(&HEADER, rows.into_iter().map(cells).collect());
    ui::say(format!("To end one: ennead database sessions --node {node} --end PID"));
    Ok(())
}

fn cells(Row { pid, database, user, state, seconds, waits_for, query }: Row) -> Vec<Cell> {
    let waits_for = waits_for.iter().map(u32::to_string).collect::<Vec<_>>().join(" ");
    let query = format!("{query:.50}");
    let texts = [pid.to_string(), database, user, state, ago(seconds), waits_for, query];
    texts.iter().map(|text| Text::lossy(text).as_str().into()).collect()
}

async fn end(session: &Session, node: &NodeName, pid: u32) -> Result<(), CommandError> {
    let command = query(END).env("PGOPTIONS", format!("-c ennead.pid={pid}"));
    let list = format!("`ennead database sessions --node {node}` lists its sessions");
    match session.run_on(node, command).await?.trim() {
        "t" => ui::say(format!("The session {pid} on {node} has ended.")),
        "" => return Err(CommandError::usage(format!("{node} has no session {pid}")).hint(list)),
        _ => return Err(CommandError::failed(format!("{pid} on {node} does not end")).hint(list)),
    }
    Ok(())
}
