//! The ways in which ennead opens a session on an instance's node.
//!
//! `psql` is an interpreter: a line of its input can run a command. So as the superuser, it gets
//! only text that is fixed when ennead is compiled. Anything with a value is a [`Request`].

use std::time::Duration;

use ennead_database::Identifier;
use ennead_database::superuser::Request;
use ennead_host::{Agent, Command};

use super::plan::{CONFIG_PATH, USER};
use super::{PLATFORM, PORT, SOCKET_DIRECTORY};

/// Option that makes queries ignore functions in a database's own schemas. The owner of a schema
/// could define one that runs instead of PostgreSQL's, with the privileges of the superuser.
pub const OWN_FUNCTIONS_ONLY: &str = "-c search_path=pg_catalog";

/// Returns the command that executes a request as the superuser, and prints the answer as JSON.
pub fn request(request: &Request) -> Command {
    request.command(SOCKET_DIRECTORY).user(USER)
}

/// Returns the command that runs fixed SQL as the superuser, in the database `postgres`. Only
/// that exists on every instance. Applications can open it, so the SQL must take no advisory lock.
pub fn query(sql: &'static str) -> Command {
    superuser().args(["--tuples-only", "--no-align", "--command", sql])
}

/// Like [`query`], in the platform's own database.
pub fn query_platform(sql: &'static str) -> Command {
    query(sql).env("PGDATABASE", PLATFORM)
}

/// Like [`query`], in another database.
pub fn query_in(database: &Identifier, sql: &'static str) -> Command {
    query(sql).env("PGDATABASE", database.as_str()).env("PGOPTIONS", OWN_FUNCTIONS_ONLY)
}

/// Returns the command that runs fixed SQL on another member, as the role of `pg_rewind`.
/// `connection` has its address and Patroni's certificate, as a replica's `primary_conninfo` does.
pub(super) fn query_member(connection: &str, sql: &'static str) -> Command {
    let connection = format!("{connection} user=rewind dbname=postgres connect_timeout=2");
    let psql = Command::new("psql").args(["--no-psqlrc", "--quiet", "--tuples-only", "--no-align"]);
    let psql = psql.args(["--dbname", &connection, "--command", sql]);
    psql.env("PGOPTIONS", OWN_FUNCTIONS_ONLY).user(USER)
}

/// Returns a command that keeps a session of the superuser open until PostgreSQL stops. `name` is
/// its `application_name`. It holds no snapshot and no lock.
pub fn idle_session(name: &str) -> Command {
    let session = superuser().arg("--tuples-only").stdin("SELECT WHERE false \\watch 5\n");
    session.env("PGAPPNAME", name).deadline(Duration::from_secs(crate::COPY_DEADLINE_S.into()))
}

/// Returns the command that runs the script of an order. Its template has only constants. Its
/// commits wait for no replica, which may get its own order only after this one.
pub(super) fn script(script: &str) -> Command {
    superuser().stdin(script).env("PGOPTIONS", "-c synchronous_commit=local")
}

fn superuser() -> Command {
    Command::new("psql").args(["--no-psqlrc", "--quiet", "--host", SOCKET_DIRECTORY]).user(USER)
}

/// Returns `patronictl` with the settings of this node's Patroni.
pub(super) fn patronictl() -> Command {
    Command::new("patronictl").args(["-c", CONFIG_PATH])
}

/// Returns `psql` for people: as a role from [`Request::StandIn`], or else as the superuser, with
/// the schema `public`.
/// With a `person`, the audit has every statement, under that name.
pub fn interactive_psql(
    database: &Identifier,
    role: Option<&Identifier>,
    person: Option<&str>,
) -> Command {
    // A failed statement may set a password.
    let own = role.is_none().then_some("-c log_min_error_statement=panic -c search_path=public");
    // The text of a DO block may contain a password. Its statements are recorded one by one.
    let audit = person.map(|_| "-c pgaudit.log=all,-function");
    let options: Vec<_> = own.into_iter().chain(audit).collect();
    let psql = Command::new("env").arg(format!("PGOPTIONS={}", options.join(" ")));
    let psql = psql.args(person.map(|name| format!("PGAPPNAME={name}")));
    log_in(psql.args(["psql", "--host", SOCKET_DIRECTORY, "--dbname", database.as_str()]), role)
}

/// Makes a client on the instance's node log in as a role from [`Request::StandIn`], or else as the
/// superuser. It runs under the account of the same name, [`confined`].
pub fn log_in(client: Command, role: Option<&Identifier>) -> Command {
    let account = role.map_or(USER, Identifier::as_str);
    confined(client.args(["--username", account]), account)
}

/// Returns a command whose input and output lead to the instance's socket, and the role that can
/// log in there: one from [`Request::StandIn`], or else the superuser.
pub fn relay(role: Option<&Identifier>) -> (Command, &str) {
    let account = role.map_or(USER, Identifier::as_str);
    let socket = format!("{SOCKET_DIRECTORY}/.s.PGSQL.{PORT}");
    let relay = Agent::Relay.command().arg(socket);
    (confined(relay, account), account)
}

/// Returns a command for root that runs a client under an account: without a network, a history, or
/// files that outlast it. Its input may be an untrusted dump, which can run commands through
/// `psql`. The account is created if necessary.
pub fn confined(client: Command, account: &str) -> Command {
    confined_with(client, account, &[])
}

/// Like [`confined`], with further options for the sandbox's unit.
pub fn confined_with(client: Command, account: &str, options: &[String]) -> Command {
    let sandbox = Command::new("sh").args(["-ec", include_str!("client.sh"), "sh", account]);
    sandbox.args(options).arg("--").arg(client.program).args(client.args)
}
