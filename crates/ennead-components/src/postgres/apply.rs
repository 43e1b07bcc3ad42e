//! Node-side actions, such as changing the cluster's settings and creating the application's
//! database.

use std::time::Duration;

use ennead_database::Password;
use ennead_database::superuser::Request;
use ennead_host::clock::wait_until;
use ennead_host::{Command, Host};
use ennead_model::NodeName;
use serde_json::{Value, json};

use super::action::{Action, Configure, Database};
use super::catch_up::{until_near, until_settled};
use super::client::{patronictl, query, request, script};
use super::plan::{PATRONI, USER};
use super::restart::{hand_over, promote, restart_pending, switch_over};
use super::{NAME, SETTLED_ROLE};
use crate::ComponentAction as _;
use crate::component::ComponentError;
use crate::etcd;

/// How long to wait until the cluster exists.
const FOUNDED_DEADLINE: Duration = Duration::from_secs(85);
/// How long an instance outside the home site waits for one inside it to create the cluster.
const FOUNDER_DEADLINE: Duration = Duration::from_mins(1);
/// Initial pause between attempts.
const PAUSE: Duration = Duration::from_millis(250);
/// Whether applications cannot open the database `postgres` yet.
const IS_CLOSED: &str = "SELECT to_regrole('\"ennead-guests\"') IS NULL";

pub(super) async fn apply(
    host: &dyn Host,
    verb: &str,
    arguments: &Value,
) -> Result<bool, ComponentError> {
    match Action::parse(verb, arguments)? {
        Action::AwaitFounder(cluster) => await_founder(host, cluster).await,
        Action::Configure(wanted) => configure(host, wanted).await,
        Action::BootstrapDatabase(database) => bootstrap_database(host, database).await,
        Action::CatchUp => catch_up(host).await,
        Action::Rejoin(member) => super::rejoin::rejoin(host, &member).await,
        Action::RestartPending(wanted) => restart_pending(host, wanted).await,
        Action::HandOverPrimary(wanted) => hand_over(host, &wanted).await,
        Action::SwitchOver(wanted) => {
            let to = wanted.to.as_ref().map(NodeName::as_str);
            switch_over(host, wanted.node.as_str(), to).await?.map(|()| true)
        }
        Action::Promote(replica) => promote(host, replica.node.as_str()).await,
        Action::WriteAlone => super::strict::write_alone(host).await,
        Action::ReturnHome(wanted) => super::home::return_home(host, wanted).await,
        Action::TakeOver(wanted) => super::home::take_over(host, wanted).await,
        Action::DiscardUnstartedCopy(data) => super::unstarted::discard(host, &data).await,
        Action::KeepAside(data) => super::kept::keep_aside(host, &data).await,
        Action::Survey => super::survey::survey(host).await,
        Action::WatchReplay(watch) => super::hung_replay::watch(host, &watch).await,
    }
}

pub(super) fn failure(what: String) -> ComponentError {
    ComponentError::Answer { component: NAME, what }
}

/// Merges the wanted settings into the cluster's settings. Retries while the cluster does not exist
/// yet, and when another member changed the settings at the same time.
async fn configure(host: &dyn Host, wanted: Configure) -> Result<bool, ComponentError> {
    let change = patronictl().args(["edit-config", "--force", "--apply", "-"]);

    wait_until(FOUNDED_DEADLINE, PAUSE, || async {
        // A request to etcd takes a fiftieth of the time that patronictl needs to start.
        let current = current_settings(host, &wanted).await?;
        let mut settings = wanted.settings.clone();
        // Sets slots that are no longer wanted to null, which the merge removes.
        for slot in current["slots"].as_object().into_iter().flat_map(serde_json::Map::keys) {
            settings["slots"][slot] = wanted.settings["slots"][slot].clone();
        }

        if contains(&current, &settings) {
            return Ok(false);
        }
        let change = change.clone().stdin(settings.to_string());
        let output = host.run_ok(&change).await.map_err(|error| error.to_string())?;
        // Another member may have made the change first.
        Ok(!output.stdout_text().contains("Not changed"))
    })
    .await
    .map_err(|error| failure(format!("the cluster's settings could not be changed: {error}")))
}

/// Waits until the cluster exists, so that an instance in the home site creates it. A timeout is
/// not an error: this instance then creates the cluster.
async fn await_founder(host: &dyn Host, cluster: Configure) -> Result<bool, ComponentError> {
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
pub(super) fn contains(whole: &Value, part: &Value) -> bool {
    match (whole, part) {
        (Value::Object(whole), Value::Object(part)) => {
            part.iter().all(|(key, part)| contains(whole.get(key).unwrap_or(&json!({})), part))
        }
        _ => whole == part,
    }
}

/// An instance's role. Only a primary can create a database.
enum Role {
    Primary,
    Replica,
}

async fn bootstrap_database(host: &dyn Host, database: Database) -> Result<bool, ComponentError> {
    let created = until_settled(host, || async {
        match settled_role(host).await? {
            Role::Replica => Ok(None),
            // A primary that has since lost its role refuses to write, and this retries.
            Role::Primary => {
                create_missing(host, &database).await.map(Some).map_err(|error| error.to_string())
            }
        }
    })
    .await?;

    if created.is_none() {
        until_near(host).await;
    }
    Ok(created == Some(true))
}

async fn catch_up(host: &dyn Host) -> Result<bool, ComponentError> {
    until_settled(host, || settled_role(host)).await?;
    until_near(host).await;
    Ok(false)
}

async fn create_missing(host: &dyn Host, database: &Database) -> Result<bool, ComponentError> {
    let roles = host.run_ok(&script(&database.roles_sql)).await?;

    let is_closed = host.run_ok(&query(IS_CLOSED)).await?.stdout_text().trim() == "t";
    if is_closed {
        host.run_ok(&request(&Request::OpenPostgres)).await?;
    }

    let lacks_login = !can_log_in(host, database).await?;
    if lacks_login {
        // HOST:PORT:DATABASE:ROLE:PASSWORD
        let line = host.read(database.passfile.as_str().into()).await?.unwrap_or_default();
        let line = String::from_utf8_lossy(&line);
        let password = line.trim_end_matches('\n').splitn(5, ':').nth(4);
        let password =
            password.ok_or_else(|| failure(format!("{} has no password", database.passfile)))?;
        let (database, password) = (database.role.clone(), Password::new(password));
        host.run_ok(&request(&Request::EnsureOwn { database, password })).await?;
    }

    host.run_ok(&request(&Request::Harden(None))).await?;
    Ok(is_closed || lacks_login || !roles.stdout.is_empty())
}

/// Returns the instance's role once it is settled: the primary, or a replica that receives WAL.
async fn settled_role(host: &dyn Host) -> Result<Role, String> {
    let output = host.run_ok(&query(SETTLED_ROLE)).await.map_err(|error| error.to_string())?;
    match output.stdout_text().trim() {
        "settled primary" => Ok(Role::Primary),
        "settled replica" => Ok(Role::Replica),
        _ => Err("the instance is a replica that receives nothing yet".to_owned()),
    }
}

/// Returns whether the role exists with the right password and only it reaches its database.
/// Connects over TCP, because the socket lets this user in without a password.
async fn can_log_in(host: &dyn Host, database: &Database) -> Result<bool, ComponentError> {
    let role = database.role.as_str();
    let login = Command::new("psql")
        .args(["--no-psqlrc", "--quiet", "--host", "127.0.0.1"])
        .env("PGSSLMODE", "require")
        .args(["--username", role, "--dbname", role, "--no-password"])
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
    use ennead_host::{FakeHost, FileWrite};

    use super::*;

    /// On the socket, the pooler's user can log in as the application without a password: a login
    /// there would never show that the password has changed.
    #[tokio::test]
    async fn a_login_over_the_network_detects_a_changed_password() {
        let login = "psql --no-psqlrc --quiet --host 127.0.0.1 --username app";
        let socket = "psql --no-psqlrc --quiet --host /var/run/postgresql";
        let arguments = json!({
            "role": "app", "passfile": "/pass",
            "roles_sql": "",
        });

        for (status, changes) in [(2, true), (0, false)] {
            let lookup = format!("{socket} --tuples-only --no-align --command SELECT to_regproc");
            let host = FakeHost::new("n1")
                .answer(socket, 0, "")
                .answer(&format!("{socket} --tuples-only"), 0, "settled primary")
                .answer(&lookup, 0, "f")
                .answer("/usr/local/bin/ennead node database", 0, "null")
                .answer(login, status, "");
            let (path, root) = ("/pass".into(), || "root".to_owned());
            let content = "*:*:*:app:new:one\n".into();
            let file = FileWrite { path, content, owner: root(), group: root(), mode: 0o600 };
            host.write(&file).await.unwrap();

            let changed = apply(&host, "bootstrap-database", &arguments).await.unwrap();
            assert_eq!(changed, changes);
            assert_eq!(host.lines().iter().filter(|line| line.starts_with(login)).count(), 1);
            assert_eq!(
                host.ran().iter().any(|ran| ran.stdin.iter().any(|it| it.contains(r#""new:one""#))),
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
