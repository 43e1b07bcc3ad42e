//! Node-side actions: join the cluster, and bring its member list in line with the spec.

use std::time::Duration;

use camino::Utf8Path;
use ennead_host::clock::wait_until;
use ennead_host::host::FileWrite;
use ennead_host::{Command, Host};
use futures::future::join_all;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::action::{Action, Voters};
use super::members::{JoinMode, Member, MemberList};
use super::quota::make_room;
use super::recover::continue_alone;
use super::{Cluster, failure};
use crate::ComponentAction as _;
use crate::component::ComponentError;
use crate::leaf::CA_PATH;

/// Timeout for one request. A request that needs consensus may have to wait for an election.
const REQUEST_DEADLINE: &str = "2s";
/// How long an action keeps trying to make one change to the member list.
const SETTLE_DEADLINE: Duration = Duration::from_secs(100);
/// Initial pause between attempts.
pub(super) const PAUSE: Duration = Duration::from_millis(100);

pub(super) async fn apply(
    cluster: &Cluster,
    host: &dyn Host,
    verb: &str,
    arguments: &serde_json::Value,
) -> Result<bool, ComponentError> {
    match Action::parse(verb, arguments)? {
        Action::Join(voters) => join(cluster, host, &voters).await,
        Action::Settle(voters) => settle(cluster, host, &voters).await,
        Action::MakeRoom { quota_bytes } => make_room(cluster, host, quota_bytes).await,
        Action::Leave(voters) => leave(cluster, host, &voters).await,
        Action::SetAside(_) => set_aside(cluster, host).await,
        Action::ContinueAlone(_) => continue_alone(cluster, host).await,
    }
}

/// Returns `etcdctl` with the node's own certificate.
pub(super) fn etcdctl(cluster: &Cluster, endpoints: &[String]) -> Command {
    let certificate = cluster.client;
    client(endpoints, certificate.cert_path().as_str(), certificate.key_path().as_str())
}

/// Returns `etcdctl` with a client certificate and JSON output.
pub fn client(endpoints: &[String], cert: &str, key: &str) -> Command {
    let endpoints = endpoints.join(",");
    let connection = ["--endpoints", &endpoints, "--cacert", CA_PATH, "--cert", cert, "--key", key];
    let timeouts = ["--dial-timeout", "1s", "--command-timeout", REQUEST_DEADLINE];
    Command::new("etcdctl").args(connection).args(timeouts).args(["--write-out", "json"])
}

/// Returns the members, as agreed by a majority.
async fn members(
    cluster: &Cluster,
    host: &dyn Host,
    endpoints: &[String],
) -> Result<Vec<Member>, ComponentError> {
    let output = host.run_ok(&etcdctl(cluster, endpoints).args(["member", "list"])).await?;
    let list: MemberList = serde_json::from_slice(&output.stdout)
        .map_err(|error| failure(format!("`member list` answered {error}")))?;
    Ok(list.members)
}

async fn join(cluster: &Cluster, host: &dyn Host, voters: &Voters) -> Result<bool, ComponentError> {
    let data = Utf8Path::new(cluster.data_directory).join("member");
    let has_data = host.facts(&data).await?.is_some();
    let list = if any_endpoint_listens(&voters.endpoints).await {
        members(cluster, host, &voters.endpoints).await.ok()
    } else {
        None
    };

    if has_data {
        if !voters.was_removed(list.as_deref()) {
            return ensure_bootstrap_file(cluster, host, voters).await;
        }
        set_aside(cluster, host).await?;
    }

    match voters.join_mode(list.as_deref()) {
        JoinMode::Bootstrap => write_bootstrap(cluster, host, voters.render_bootstrap()).await,
        JoinMode::Start => {
            write_bootstrap(cluster, host, voters.render_existing(&list.unwrap_or_default())).await
        }
        JoinMode::Replace(id) => {
            remove(cluster, host, voters, id).await?;
            add(cluster, host, voters).await
        }
        JoinMode::Add => add(cluster, host, voters).await,
    }
}

/// Returns whether any of the endpoints accepts a connection within a second. `etcdctl` would keep
/// waiting if all of them refuse, which is normal before a new cluster is formed.
async fn any_endpoint_listens(endpoints: &[String]) -> bool {
    let mut attempts = Vec::new();
    for url in endpoints {
        let socket = url.trim_start_matches("https://").to_owned();
        attempts.push(timeout(Duration::from_secs(1), TcpStream::connect(socket)));
    }
    join_all(attempts).await.iter().any(|attempt| matches!(attempt, Ok(Ok(_))))
}

/// Ensures that the environment file exists, because the unit fails without it. Once the data
/// directory exists, etcd ignores the file's content.
async fn ensure_bootstrap_file(
    cluster: &Cluster,
    host: &dyn Host,
    voters: &Voters,
) -> Result<bool, ComponentError> {
    if host.read(cluster.bootstrap_path().as_str().into()).await?.is_some() {
        return Ok(false);
    }
    write_bootstrap(cluster, host, voters.render_bootstrap()).await
}

/// Moves away the data of a member that was removed, or whose cluster was abandoned. With this
/// data, etcd would refuse to start, or continue the old cluster.
async fn set_aside(cluster: &Cluster, host: &dyn Host) -> Result<bool, ComponentError> {
    let data = cluster.data_directory;
    let stop = Command::new("systemctl").args(["stop", &cluster.unit()]);
    if host.facts(data.into()).await?.is_none() {
        // The unit may be gone too.
        host.run(&stop).await?;
        return Ok(false);
    }
    host.run_ok(&stop).await?;

    let aside = format!("{data}.removed");
    host.run_ok(&Command::new("rm").args(["--recursive", "--force", "--", &aside])).await?;
    host.run_ok(&Command::new("mv").args(["--no-target-directory", "--", data, &aside])).await?;
    Ok(true)
}

async fn write_bootstrap(
    cluster: &Cluster,
    host: &dyn Host,
    content: String,
) -> Result<bool, ComponentError> {
    let directory = Utf8Path::new("/var/lib/ennead");
    host.make_directory(directory, "root", "root", 0o700).await?;

    let path = cluster.bootstrap_path();
    if host.read(path.as_str().into()).await?.as_deref() == Some(content.as_bytes()) {
        return Ok(false);
    }

    let (path, content) = (path.into(), content.into_bytes());
    let (owner, group) = ("root".to_owned(), "root".to_owned());
    host.write(&FileWrite { path, content, owner, group, mode: 0o644 }).await?;
    Ok(true)
}

/// Adds the node as a learner. Retries while there is another learner, because etcd allows only one
/// at a time.
async fn add(cluster: &Cluster, host: &dyn Host, voters: &Voters) -> Result<bool, ComponentError> {
    let command = etcdctl(cluster, &voters.endpoints).args([
        "member",
        "add",
        &voters.name,
        "--learner",
        "--peer-urls",
        voters.peer_url(),
    ]);

    let members = wait_until(SETTLE_DEADLINE, PAUSE, || async {
        let list =
            members(cluster, host, &voters.endpoints).await.map_err(|error| error.to_string())?;
        if voters.own_entry(&list).is_some() {
            return Ok(list);
        }

        for member in voters.surplus(&list) {
            remove(cluster, host, voters, member.id).await.map_err(|error| error.to_string())?;
        }
        host.run_ok(&command).await.map_err(|error| error.to_string())?;
        Err("it was added just now".to_owned())
    })
    .await
    .map_err(|error| failure(format!("{} could not be added: {error}", voters.name)))?;

    write_bootstrap(cluster, host, voters.render_existing(&members)).await?;
    Ok(true)
}

async fn remove(
    cluster: &Cluster,
    host: &dyn Host,
    voters: &Voters,
    id: u64,
) -> Result<(), ComponentError> {
    let id = format!("{id:x}");
    let output =
        host.run(&etcdctl(cluster, &voters.endpoints).args(["member", "remove", &id])).await?;
    // Another voter may have removed it at the same time.
    if output.success() || output.stderr_tail().contains("member not found") {
        return Ok(());
    }
    Err(failure(format!("member {id} could not be removed: {}", output.stderr_tail())))
}

/// Removes this member from the list, so that it no longer counts for the majority.
async fn leave(
    cluster: &Cluster,
    host: &dyn Host,
    voters: &Voters,
) -> Result<bool, ComponentError> {
    // If the certificate was removed, the member has already left.
    if host.facts(&cluster.client.cert_path()).await?.is_none() {
        return Ok(false);
    }

    let list = members(cluster, host, &voters.endpoints).await?;
    match voters.own_entry(&list) {
        Some(own) => remove(cluster, host, voters, own.id).await.map(|()| true),
        None => Ok(false),
    }
}

/// Promotes this member if it is a learner, then removes members that are no longer declared.
async fn settle(
    cluster: &Cluster,
    host: &dyn Host,
    voters: &Voters,
) -> Result<bool, ComponentError> {
    let mut changed = false;
    loop {
        let progressed = wait_until(SETTLE_DEADLINE, PAUSE, || async {
            settle_step(cluster, host, voters).await.map_err(|error| error.to_string())
        })
        .await
        .map_err(|error| failure(format!("the member list did not settle: {error}")))?;
        if !progressed {
            return Ok(changed);
        }
        changed = true;
    }
}

/// Makes one change to the member list. Returns false if none is needed.
async fn settle_step(
    cluster: &Cluster,
    host: &dyn Host,
    voters: &Voters,
) -> Result<bool, ComponentError> {
    let list = members(cluster, host, &voters.endpoints).await?;
    let own = voters
        .own_entry(&list)
        .ok_or_else(|| failure(format!("{} is not in the member list", voters.name)))?;

    if own.is_learner {
        let id = format!("{:x}", own.id);
        host.run_ok(&etcdctl(cluster, &voters.endpoints).args(["member", "promote", &id])).await?;
        return Ok(true);
    }

    match voters.surplus(&list).first() {
        None => Ok(false),
        Some(member) => remove(cluster, host, voters, member.id).await.map(|()| true),
    }
}
