//! An instance of PostgreSQL in the job's directory, which only the job can reach.

use ennead_database::{Connection, Error, Identifier, Password, SortOrder, sql};
use ennead_host::{Command, environment, files};
use serde::{Deserialize, Serialize};

use super::run_program;
use crate::Source;
use crate::dump::archive::{Rows, choose};
use crate::dump::{FILE, Outline, first_error};

const DIRECTORY: &str = "scratch";
const CONTENTS_FILE: &str = "scratch.json";
const CRON: &str = "pg_cron";

const SETTINGS: &str = "
listen_addresses = ''
fsync = off
full_page_writes = off
autovacuum = off
max_worker_processes = 0
max_connections = 20
max_locks_per_transaction = 2048
";

/// Which parts of the dump the instance has.
#[derive(Serialize, Deserialize)]
pub(super) struct Contents {
    database: Identifier,
    /// The rows of an archive go straight to the platform, unless they cannot be counted.
    pub(super) has_rows: bool,
}

pub(super) fn contents() -> Result<Contents, Error> {
    Ok(serde_json::from_slice(&files::read(CONTENTS_FILE.into())?.unwrap_or_default())?)
}

/// Returns the login for the dump's database.
pub(super) fn of_dump() -> Result<Source, Error> {
    login(contents()?.database.as_str(), "postgres")
}

pub(super) fn login(database: &str, role: &str) -> Result<Source, Error> {
    let directory = environment::current_directory().map_err(Error::new)?;
    Ok(Source::local(directory.as_str(), database, role, &Password::new("")))
}

/// Creates the instance and starts it. `pg_cron` serves one database, if any.
pub(super) async fn create(cron_database: Option<&Identifier>) -> Result<(), Error> {
    files::remove_all(DIRECTORY.into())?;
    let initdb =
        Command::new("initdb").args(["--pgdata", DIRECTORY, "--username=postgres", "--auth=trust"]);
    let initdb = initdb.args(["--encoding=UTF8", "--locale=C.UTF-8", "--no-sync"]);
    run_program("cannot create a scratch instance", initdb).await?;

    let quoted = |text: &str| text.replace('\\', "\\\\").replace('\'', "''");
    let directory = environment::current_directory().map_err(Error::new)?;
    let mut settings =
        vec![format!("{SETTINGS}unix_socket_directories = '{}'", quoted(directory.as_str()))];
    if let Some(database) = cron_database {
        settings.push(format!("shared_preload_libraries = {CRON}"));
        settings.push(format!("cron.database_name = '{}'", quoted(database.as_str())));
    }
    files::write(format!("{DIRECTORY}/postgresql.auto.conf").as_str().into(), settings.join("\n"))?;

    start().await
}

fn pg_ctl(verb: &str) -> Command {
    Command::new("pg_ctl").args(["--silent", "--timeout=3600", "--pgdata", DIRECTORY, verb])
}

pub(super) async fn start() -> Result<(), Error> {
    let start = pg_ctl("start").arg(format!("--log={DIRECTORY}/log"));
    run_program("a scratch instance did not start", start).await.map(drop)
}

/// Runs `work`, and then stops the instance.
pub(super) async fn until_done<T>(
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let done = work.await;
    let stopped = run_program("a scratch instance did not stop", pg_ctl("stop")).await;
    done.and_then(|result| stopped.map(|_| result))
}

/// Creates the roles that do not exist yet, skipping reserved names.
pub(super) async fn create_roles<'a>(
    superuser: &Connection,
    roles: impl Iterator<Item = &'a str>,
) -> Result<(), Error> {
    let is_reserved =
        |role: &str| role.starts_with("pg_") || ["", "public", "none"].contains(&role);
    for role in roles.filter(|role| !is_reserved(role)) {
        if !superuser.finds("SELECT FROM pg_roles WHERE rolname = $1", &[role]).await? {
            superuser.run(sql!("CREATE ROLE {} LOGIN", Identifier::new(role)?)).await?;
        }
    }
    Ok(())
}

/// Creates and starts the instance, for a dump.
pub(super) async fn create_for(outline: &Outline, needs_rows: bool) -> Result<(), Error> {
    let database = Identifier::new(outline.databases.first().map_or("source", |it| &it.name))?;
    let has_rows =
        needs_rows || !outline.is_archive || Rows::of_dump(Rows::has_begun).await?.has_inserts;
    let contents = Contents { database, has_rows };
    files::write(CONTENTS_FILE.into(), serde_json::to_vec(&contents)?)?;

    let has_cron = outline.extensions.iter().any(|(name, _)| name == CRON);
    create(has_cron.then_some(&contents.database)).await
}

/// Loads the dump into the running instance.
pub(super) async fn load(
    outline: &Outline,
    order: &SortOrder,
    app_role: &str,
) -> Result<(), Error> {
    let Contents { database, has_rows } = contents()?;

    let superuser = login("template1", "postgres")?.connect().await?;
    superuser.run("DROP DATABASE postgres").await?;
    superuser
        .run(sql!("CREATE DATABASE {} TEMPLATE template0 {}", database, order.options()))
        .await?;
    create_roles(&superuser, outline.roles.iter().map(String::as_str).chain([app_role])).await?;

    let psql = Command::new("psql").args([
        "--no-psqlrc",
        "--quiet",
        "--echo-errors",
        "--output=/dev/null",
    ]);
    let psql = of_dump()?.pass_to(psql, "");
    let load = if outline.is_archive {
        write_list(has_rows).await?;
        let pipe = r#"pg_restore --create --use-list=list --file=- dump | "$@" --file=-"#;
        Command::new("bash").args(["-o", "pipefail", "-c", pipe, "bash"]).args(psql.into_argv())
    } else {
        psql.args(["--file", FILE])
    };

    let output = run_program("the dump cannot be loaded", load).await?;
    if let Some(error) = first_error(&output.stderr) {
        return Err(Error::new(format!("the dump cannot be loaded: {error}")));
    }

    // Only the instance can tell for sure which databases the dump has created; skimming the text
    // can miss one.
    let others =
        "SELECT datname FROM pg_database WHERE datname NOT IN ('template0', 'template1', $1)";
    match superuser.optional::<String>(others, &[database.as_str()]).await? {
        Some(other) => Err(Error::new(format!(
            "the dump also creates the database {other}; dump and import each by itself"
        ))),
        None => Ok(()),
    }
}

/// Writes the list of the archive's entries that the instance loads.
async fn write_list(has_rows: bool) -> Result<(), Error> {
    let list = Command::new("pg_restore").args(["--create", "--list", FILE]);
    let list = run_program("the dump cannot be read", list).await?.stdout;

    let is_rows = |entry: &str| {
        ["TABLE DATA ", "BLOBS ", "MATERIALIZED VIEW DATA "].iter().any(|it| entry.starts_with(it))
    };
    let has_cron = !choose(&list, |entry| entry.starts_with("EXTENSION - pg_cron ")).is_empty();
    let is_jobs = |entry: &str| has_cron && entry.starts_with("TABLE DATA cron job ");

    let chosen = choose(&list, |entry| has_rows || !is_rows(entry) || is_jobs(entry));
    Ok(files::write("list".into(), chosen)?)
}
