//! Node-side actions, such as changing the cluster's settings and creating the application's database.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_host::{Command, Host};
use serde::Deserialize;
use serde_json::{Value, json};

use super::copy::while_copying;
use super::plan::{CONFIG_PATH, Configure, PATRONI, USER};
use super::restart::{hand_over, promote, restart_pending};
use super::{NAME, RECEIVES, SOCKET_DIRECTORY};
use crate::component::ComponentError;
use crate::etcd;

/// How long to wait until the cluster exists.
const FOUNDED_DEADLINE: Duration = Duration::from_secs(85);
/// How long an instance leaves it to those in the home site to create the cluster.
const FOUNDER_DEADLINE: Duration = Duration::from_mins(1);
/// How long to wait until there is a primary and this instance follows it, unless a copy of the data advances.
const PRIMARY_DEADLINE: Duration = Duration::from_secs(590);
/// Initial pause between attempts.
const PAUSE: Duration = Duration::from_millis(250);

pub(super) async fn apply(
    host: &dyn Host,
    verb: &str,
    arguments: &Value,
) -> Result<bool, ComponentError> {
    match verb {
        "configure" => configure(host, arguments).await,
        "restart-pending" => restart_pending(host, arguments).await,
        "hand-over-primary" => hand_over(host, arguments).await,
        "await-founder" => await_founder(host, arguments).await,
        "return-home" => super::home::return_home(host, arguments).await,
        "take-over" => super::home::take_over(host, arguments).await,
        "promote" => promote(host, arguments).await,
        "discard-unstarted-copy" => super::unstarted::discard(host, arguments).await,
        "bootstrap-database" => bootstrap_database(host, arguments).await,
        _ => Err(ComponentError::Verb { component: NAME, verb: verb.to_owned() }),
    }
}

pub(super) fn failure(what: String) -> ComponentError {
    ComponentError::Answer { component: NAME, what }
}

/// Returns the command that runs SQL on the local instance as the superuser, over the socket and without a password.
pub(crate) fn query(sql: &str) -> Command {
    local().args(["--tuples-only", "--no-align", "--command", sql]).user(USER)
}

fn local() -> Command {
    Command::new("psql").args(["--no-psqlrc", "--quiet", "--host", SOCKET_DIRECTORY])
}

/// Option that makes queries ignore functions in a database's own schemas. The owner of a schema could define one that
/// runs instead of PostgreSQL's, with the privileges of the superuser.
pub(crate) const OWN_FUNCTIONS_ONLY: &str = "-c search_path=pg_catalog";

/// Returns `psql` for a database of the instance on the same node. The system's user `postgres` connects as the
/// superuser and needs no password. Failed statements are shown in `psql` but not logged, because they may set a
/// password.
pub fn psql(database: &str) -> Command {
    with_options(database, OWN_FUNCTIONS_ONLY)
}

/// Returns `psql` for people, as a role from [`stand_in`] or else as the superuser, with the schema `public`.
pub fn interactive_psql(database: &str, role: Option<&str>) -> Command {
    let plain = || Command::new("psql").args(["--host", SOCKET_DIRECTORY, "--dbname", database]);
    log_in(
        if role.is_some() { plain() } else { with_options(database, "-c search_path=public") },
        role,
    )
}

/// Returns the command that prints the role with which ennead touches the objects of an application: reading or writing
/// them may run its functions, and `SET ROLE` could be undone. The role acts as `preferred`, or else as the owner of the
/// database, and is created if necessary. Prints nothing if both are superusers.
pub fn stand_in(database: &str, preferred: &str) -> Command {
    with_stand_in(psql("postgres").user(USER), database, preferred)
}

pub(crate) fn with_stand_in(psql: Command, database: &str, preferred: &str) -> Command {
    let variables = [format!("--set=database={database}"), format!("--set=preferred={preferred}")];
    let psql = psql.args(["--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=1"]).args(variables);
    psql.stdin(include_str!("stand-in.sql"))
}

/// Makes a client on the instance's node log in as a role from [`stand_in`], or else as the superuser. It runs under the
/// account of the same name, [`confined`].
pub fn log_in(client: Command, role: Option<&str>) -> Command {
    let account = role.unwrap_or(USER);
    confined(client.args(["--username", account]), account)
}

/// Returns a command for root that runs a client under an account: without a network, a history, or files that outlast it.
/// Its input may be a stranger's dump, which can run programs through `psql`. The account is created if necessary.
pub(crate) fn confined(client: Command, account: &str) -> Command {
    let sandbox = Command::new("sh").args(["-ec", include_str!("client.sh"), "sh", account]);
    sandbox.arg(client.program).args(client.args)
}

fn with_options(database: &str, options: &str) -> Command {
    let options = format!("PGOPTIONS=-c log_min_error_statement=panic {options}");
    let psql = ["psql", "--host", SOCKET_DIRECTORY, "--dbname", database];
    Command::new("env").arg(options.trim_end()).args(psql)
}

/// Merges the wanted settings into the cluster's settings. Retries while the cluster does not exist yet, and when
/// another member changed the settings at the same time.
async fn configure(host: &dyn Host, arguments: &Value) -> Result<bool, ComponentError> {
    let wanted: Configure = serde_json::from_value(arguments.clone())
        .map_err(|error| failure(format!("arguments of \"configure\": {error}")))?;
    let change = Command::new("patronictl").args([
        "-c",
        CONFIG_PATH,
        "edit-config",
        "--force",
        "--apply",
        "-",
    ]);
    wait_until(FOUNDED_DEADLINE, PAUSE, || async {
        // A request to etcd takes a fiftieth of the time that patronictl needs to start.
        let current = current_settings(host, &wanted).await?;
        let mut settings = wanted.settings.clone();
        // A merge removes what is null.
        for slot in current["slots"].as_object().into_iter().flat_map(serde_json::Map::keys) {
            settings["slots"][slot] = wanted.settings["slots"][slot].clone();
        }
        if contains(&current, &settings) {
            return Ok(false);
        }
        let change = change.clone().stdin(settings.to_string());
        let output = host.run_ok(&change).await.map_err(|error| error.to_string())?;
        // Another member may have been first.
        Ok(!output.stdout_text().contains("Not changed"))
    })
    .await
    .map_err(|error| failure(format!("the cluster's settings could not be changed: {error}")))
}

/// Waits until the cluster exists, so that an instance in the home site creates it. Gives up without an error: then this
/// one does.
async fn await_founder(host: &dyn Host, arguments: &Value) -> Result<bool, ComponentError> {
    let cluster: Configure = serde_json::from_value(arguments.clone())
        .map_err(|error| failure(format!("arguments of \"await-founder\": {error}")))?;
    if let Err(late) =
        wait_until(FOUNDER_DEADLINE, PAUSE, || current_settings(host, &cluster)).await
    {
        tracing::info!(%late, "no instance in the home site has created the cluster");
    }
    Ok(false)
}

async fn current_settings(host: &dyn Host, wanted: &Configure) -> Result<Value, String> {
    let client =
        etcd::client(&wanted.endpoints, PATRONI.cert_path().as_str(), PATRONI.key_path().as_str());
    let get = client.args(["get", "--print-value-only", "--write-out", "simple", &wanted.key]);
    let output = host.run_ok(&get).await.map_err(|error| error.to_string())?;
    if output.stdout.is_empty() {
        return Err("the cluster does not exist yet".to_owned());
    }
    serde_json::from_slice(&output.stdout)
        .map_err(|error| format!("its settings in etcd cannot be read: {error}"))
}

/// Returns whether merging `part` into `whole` would change nothing.
fn contains(whole: &Value, part: &Value) -> bool {
    match (whole, part) {
        (Value::Object(whole), Value::Object(part)) => {
            part.iter().all(|(key, part)| contains(whole.get(key).unwrap_or(&json!({})), part))
        }
        _ => whole == part,
    }
}

/// Arguments of `bootstrap-database`.
#[derive(Debug, Deserialize)]
struct Database {
    role: String,
    /// File with the role's password, as libpq reads it.
    passfile: String,
    /// Statements that create or update the role and its database.
    sql: String,
    /// The name of the role and of the schema with which the pooler looks up passwords.
    pooler: String,
    /// Statements that create this role and schema.
    pooler_sql: String,
    /// Statements for other roles, which print something only if they change something.
    roles_sql: String,
    /// Patroni's name of the cluster.
    scope: String,
    /// Patroni's name of this member.
    member: String,
}

/// An instance's role. Only a primary can create a database.
enum Role {
    Primary,
    Replica,
}

async fn bootstrap_database(host: &dyn Host, arguments: &Value) -> Result<bool, ComponentError> {
    let database: Database = serde_json::from_value(arguments.clone())
        .map_err(|error| failure(format!("arguments of \"bootstrap-database\": {error}")))?;
    let copied = AtomicBool::new(false);
    let last_seen = Mutex::new(String::new());
    let attempt = || async {
        let settled_role = match settled_role(host).await {
            Err(why) if !copied.load(Ordering::Relaxed) && lacks_wal(host).await => {
                copy_again(host, &database).await.map_err(|error| error.to_string())?;
                copied.store(true, Ordering::Relaxed);
                return Err(format!("{why}: its data is copied again"));
            }
            settled_role => settled_role?,
        };
        match settled_role {
            Role::Replica => Ok(copied.load(Ordering::Relaxed)),
            // A primary that has lost its role meanwhile refuses to write, and this retries.
            Role::Primary => {
                create_missing(host, &database).await.map_err(|error| error.to_string())
            }
        }
    };
    let settled = wait_until(Duration::from_secs(crate::COPY_DEADLINE_S.into()), PAUSE, || async {
        attempt().await.inspect_err(|seen: &String| {
            seen.clone_into(&mut last_seen.lock().unwrap_or_else(PoisonError::into_inner));
        })
    });
    while_copying(host, PRIMARY_DEADLINE, settled).await.and_then(Result::ok).ok_or_else(|| {
        let seen = last_seen.lock().unwrap_or_else(PoisonError::into_inner);
        failure(format!("it neither leads nor follows, and no copy advances; last seen: {seen}"))
    })
}

async fn create_missing(host: &dyn Host, database: &Database) -> Result<bool, ComponentError> {
    let lookup = format!("SELECT to_regproc('{}.lookup') IS NOT NULL", database.pooler);
    let has_lookup = host.run_ok(&query(&lookup)).await?.stdout_text().trim() == "t";
    let missing =
        [(!has_lookup, &database.pooler_sql), (!can_log_in(host, database).await?, &database.sql)];
    for (_, sql) in missing.iter().filter(|(is_missing, _)| *is_missing) {
        host.run_ok(&local().user(USER).stdin(&***sql)).await?;
    }
    let roles = host.run_ok(&psql("postgres").user(USER).stdin(&*database.roles_sql)).await?;
    Ok(missing.iter().any(|(is_missing, _)| *is_missing) || !roles.stdout.is_empty())
}

/// Returns whether the replica requests WAL that the primary no longer has: it would retry forever.
async fn lacks_wal(host: &dyn Host) -> bool {
    // Searches by the program's name: the process that logs this exits at once, often before the journal finds its
    // unit.
    let log = Command::new("journalctl").args(["--identifier", "postgres", "--since", "-20s"]);
    let log = host
        .run(&log.args(["--quiet", "--grep", "requested WAL segment .* has already been removed"]))
        .await;
    log.is_ok_and(|output| output.success() && !output.stdout.is_empty())
}

async fn copy_again(host: &dyn Host, database: &Database) -> Result<(), ComponentError> {
    let command = Command::new("patronictl").args(["-c", CONFIG_PATH, "reinit", "--force"]);
    host.run_ok(&command.args([&database.scope, &database.member])).await.map(drop)?;
    Ok(())
}

/// Returns the instance's role once it is settled: the primary, or a replica that receives WAL.
async fn settled_role(host: &dyn Host) -> Result<Role, String> {
    let sql = format!("SELECT pg_is_in_recovery(), {RECEIVES}");
    let output = host.run_ok(&query(&sql)).await.map_err(|error| error.to_string())?;
    match output.stdout_text().trim() {
        "f|f" | "f|t" => Ok(Role::Primary),
        "t|t" => Ok(Role::Replica),
        _ => Err("the instance is a replica that receives nothing yet".to_owned()),
    }
}

/// Returns whether the role exists with the right password and only it reaches its database. Connects over TCP,
/// because the socket lets this user in without a password.
async fn can_log_in(host: &dyn Host, database: &Database) -> Result<bool, ComponentError> {
    let login = Command::new("psql")
        .args(["--no-psqlrc", "--quiet", "--host", "127.0.0.1"])
        .env("PGSSLMODE", "require")
        .args(["--username", &database.role, "--dbname", &database.role, "--no-password"])
        // Fails while everybody may connect.
        .args([
            "--command",
            "SELECT 1 / (NOT has_database_privilege('public', current_database(), 'CONNECT'))::int",
        ])
        .env("PGPASSFILE", &*database.passfile)
        .user(USER);
    Ok(host.run(&login).await?.success())
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;

    use super::*;

    /// On the socket, the pooler's user can log in as the application without a password: a login there
    /// would never show that the password has changed.
    #[tokio::test]
    async fn a_login_over_the_network_detects_a_changed_password() {
        let login = "psql --no-psqlrc --quiet --host 127.0.0.1 --username app";
        let socket = "psql --no-psqlrc --quiet --host /var/run/postgresql";
        let arguments = json!({
            "role": "app", "passfile": "/pass", "sql": "ALTER ROLE app",
            "pooler": "pooler", "pooler_sql": "", "roles_sql": "", "scope": "shop", "member": "n1",
        });
        for (status, changes) in [(2, true), (0, false)] {
            let lookup = format!("{socket} --tuples-only --no-align --command SELECT to_regproc");
            let host = FakeHost::new("n1")
                .answer(socket, 0, "f|f")
                .answer(&lookup, 0, "t")
                .answer("env", 0, "")
                .answer(login, status, "");
            let changed = bootstrap_database(&host, &arguments).await.unwrap();
            assert_eq!(changed, changes);
            assert_eq!(host.lines().iter().filter(|line| line.starts_with(login)).count(), 1);
            assert_eq!(
                host.ran().iter().any(|ran| ran.stdin.as_deref() == Some("ALTER ROLE app")),
                changes
            );
        }
    }

    #[test]
    fn settings_are_contained_when_a_merge_changes_nothing() {
        let whole = json!({"ttl": 20, "postgresql": {"parameters": {"a": "1", "b": "2"}}});
        assert!(contains(&whole, &json!({"postgresql": {"parameters": {"b": "2"}}})));
        for different in [
            json!({"ttl": 30}),
            json!({"postgresql": {"parameters": {"c": "3"}}}),
            json!({"postgresql": {"parameters": {"b": 2}}}),
            json!({"failsafe_mode": true}),
        ] {
            assert!(!contains(&whole, &different), "{different}");
        }
    }
}
