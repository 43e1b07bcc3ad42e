//! Commands on a node: find the primary before a start, hand over before a stop, test the instance.

use std::net::Ipv4Addr;
use std::time::Duration;

use camino::Utf8Path;
use ennead_host::clock::wait_until;
use ennead_host::{Command, FileWrite, Host};
use ennead_model::sha256_hex;
use futures::future::join_all;

use super::plan::{NODES_PATH, Nodes, ROLE_PATH, SENTINEL_PATH, STATE_PATH, client, sentinel};
use super::{NAME, PORT};
use crate::component::ComponentError;
use crate::home::Return;

/// How long one instance may take to answer.
const ANSWER_DEADLINE: Duration = Duration::from_secs(3);
/// Maximum time for which a primary pauses writes before it stops, while a replica takes over. Measured: 1 to 3 s.
const HAND_OVER_DEADLINE: Duration = Duration::from_secs(10);
/// Initial pause between checks.
const PAUSE: Duration = Duration::from_millis(100);

pub(super) async fn apply(
    host: &dyn Host,
    verb: &str,
    arguments: &serde_json::Value,
) -> Result<bool, ComponentError> {
    if ["test", "hand-over"].contains(&verb) && host.read(NODES_PATH.into()).await?.is_none() {
        // The instance has left.
        return Ok(false);
    }
    let local = Local::new(host).await?;
    match verb {
        "watch" => local.watch().await,
        "follow" => local.follow().await,
        "settle" => local.settle().await,
        "hand-over" => local.hand_over(local.nodes.own).await.map(|new| new.is_some()),
        "return-home" => {
            let wanted = Return::read(NAME, arguments)?;
            wanted.when_settled(host, NAME, local.primary_away(&wanted).await.is_some()).await
        }
        "take-over" => local.take_over(&Return::read(NAME, arguments)?).await,
        "test" => local.test().await.map(|()| false),
        _ => Err(ComponentError::Verb { component: NAME, verb: verb.to_owned() }),
    }
}

fn failure(what: impl Into<String>) -> ComponentError {
    ComponentError::Answer { component: NAME, what: what.into() }
}

/// The state that an instance reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Seen {
    address: Ipv4Addr,
    pub(super) is_primary: bool,
    /// Whether a replica is connected to its primary.
    follows: bool,
    /// The primary of a replica.
    source: Option<Ipv4Addr>,
    /// Whether Sentinels prefer this replica to those in other sites.
    is_preferred: bool,
    /// Number of replicas that follow.
    pub(super) replicas: usize,
    /// Whether it has used nine tenths of its memory.
    pub(super) is_full: bool,
    /// Replication offset in bytes.
    offset: u64,
    /// Lowest offset among the replicas that still answer, as the primary knows it. Sentinel prefers those in the home site,
    /// even if another one has more.
    replicated: u64,
}

impl Seen {
    /// Reads the output of `INFO replication memory`.
    fn read(address: Ipv4Addr, text: &str) -> Option<Self> {
        let value = |name: &str| {
            text.lines().find_map(|line| line.trim().strip_prefix(name)?.strip_prefix(':'))
        };
        let online = text.lines().filter(|line| line.contains(",state=online,"));
        let offset = |line: &str| line.split_once(",offset=")?.1.split(',').next()?.parse().ok();
        // Each replica reports once a second.
        let answers =
            |line: &&str| line.split(',').any(|field| ["lag=0", "lag=1"].contains(&field.trim()));
        let bytes = |name| value(name)?.parse::<u64>().ok();
        let memory = bytes("used_memory").zip(bytes("maxmemory"));
        Some(Self {
            is_full: memory.is_some_and(|(used, limit)| used > limit / 10 * 9),
            address,
            is_primary: value("role")? == "master",
            follows: value("master_link_status") == Some("up"),
            source: value("master_host").and_then(|host| host.parse().ok()),
            is_preferred: bytes("slave_priority").is_some_and(|priority| priority < 100),
            replicas: online.clone().count(),
            offset: value("master_repl_offset")?.parse().ok()?,
            replicated: online.filter(answers).filter_map(offset).min().unwrap_or_default(),
        })
    }
}

/// Queries the node's own instance and Sentinel, and the other instances.
pub(super) struct Local<'a> {
    host: &'a dyn Host,
    nodes: Nodes,
}

impl<'a> Local<'a> {
    /// Reads the list of nodes.
    pub(super) async fn new(host: &'a dyn Host) -> Result<Self, ComponentError> {
        let nodes = host.read(NODES_PATH.into()).await?.unwrap_or_default();
        let nodes = serde_json::from_slice(&nodes)
            .map_err(|error| failure(format!("{NODES_PATH} is damaged: {error}")))?;
        Ok(Self { host, nodes })
    }

    async fn run(&self, command: Command) -> Result<String, ComponentError> {
        Ok(self.host.run_ok(&command.deadline(ANSWER_DEADLINE)).await?.stdout_text())
    }

    async fn inspect(&self, address: Ipv4Addr) -> Result<Seen, ComponentError> {
        let output = self.run(client(address).args(["INFO", "replication", "memory"])).await?;
        Seen::read(address, &output)
            .ok_or_else(|| failure(format!("{address} answered {}", output.trim())))
    }

    pub(super) async fn inspect_own(&self) -> Result<Seen, ComponentError> {
        self.inspect(self.nodes.own).await
    }

    /// Returns the primary, unless it is this instance. An old primary that has just come back has the same role, but no
    /// replicas.
    async fn primary_except(&self, except: Ipv4Addr) -> Option<Ipv4Addr> {
        let others = self.nodes.all.iter().filter(|it| **it != except);
        let seen = join_all(others.map(|it| self.inspect(*it))).await;
        let leads =
            |instance: &Seen| instance.is_primary && instance.replicas >= self.nodes.replicas_least;
        seen.into_iter().flatten().find(leads).map(|it| it.address)
    }

    /// Returns the current primary if it is on another node, or else the one that this node's Sentinel last saved. On a
    /// new platform, returns the first node.
    async fn primary(&self) -> Result<Ipv4Addr, ComponentError> {
        if let Some(other) = self.primary_except(self.nodes.own).await {
            return Ok(other);
        }
        let state = self.host.read(STATE_PATH.into()).await?.unwrap_or_default();
        let state = String::from_utf8_lossy(&state);
        let known = state.lines().find_map(|line| line.strip_prefix("sentinel monitor cache "));
        let known = known.and_then(|line| line.split(' ').next()?.parse().ok());
        let known = known.filter(|address| self.nodes.all.contains(address));
        Ok(known.or(self.nodes.all.first().copied()).unwrap_or(self.nodes.own))
    }

    async fn write(&self, path: &str, content: String) -> Result<(), ComponentError> {
        let (owner, group) = (NAME.to_owned(), NAME.to_owned());
        let (path, content) = (Utf8Path::new(path).to_owned(), content.into_bytes());
        Ok(self.host.write(&FileWrite { path, content, owner, group, mode: 0o600 }).await?)
    }

    /// Writes Sentinel's initial settings if they have changed. Otherwise, Sentinel keeps what it has learned.
    async fn watch(&self) -> Result<bool, ComponentError> {
        let fresh = self.host.read(SENTINEL_PATH.into()).await?.unwrap_or_default();
        let mark = format!("# Made from {}\n", sha256_hex(&fresh));
        let state = self.host.read(STATE_PATH.into()).await?.unwrap_or_default();
        if state.starts_with(mark.as_bytes()) {
            return Ok(false);
        }
        let primary = self.primary().await?.to_string();
        let fresh = String::from_utf8_lossy(&fresh).replace("PRIMARY", &primary);
        self.write(STATE_PATH, mark + &fresh).await?;
        Ok(true)
    }

    /// Writes the role in which the instance starts. It may have been the primary before, and be a replica now.
    async fn follow(&self) -> Result<bool, ComponentError> {
        let primary = self.primary().await?;
        let is_own = primary == self.nodes.own;
        let role = if is_own { String::new() } else { format!("replicaof {primary} {PORT}\n") };
        self.write(ROLE_PATH, role).await?;
        Ok(true)
    }

    /// Loads the users into the running instance.
    async fn settle(&self) -> Result<bool, ComponentError> {
        let output = self.run(client(self.nodes.own).args(["ACL", "LOAD"])).await?;
        if output.trim() != "OK" {
            return Err(failure(format!("Valkey did not load its users: {}", output.trim())));
        }
        Ok(false)
    }

    /// Promotes a replica that has all data, if this instance is a primary with replicas. Returns the new primary.
    async fn hand_over(&self, old: Ipv4Addr) -> Result<Option<Ipv4Addr>, ComponentError> {
        if !self.inspect(old).await.is_ok_and(|seen| seen.is_primary && seen.replicas > 0) {
            return Ok(None);
        }
        let pause = HAND_OVER_DEADLINE.as_millis().to_string();
        self.run(client(old).args(["CLIENT", "PAUSE", &pause, "WRITE"])).await?;
        let last = self.inspect(old).await?.offset;
        let late = |why| failure(format!("no replica took over: {why}"));
        let have_all = || async {
            let seen = self.inspect(old).await.map_err(|error| error.to_string())?;
            if seen.replicated >= last { Ok(()) } else { Err("one lacks writes".to_owned()) }
        };
        wait_until(HAND_OVER_DEADLINE / 2, PAUSE, have_all).await.map_err(late)?;
        let output = self.run(sentinel().args(["SENTINEL", "FAILOVER", "cache"])).await?;
        if output.trim() != "OK" {
            return Err(failure(format!("Sentinel refused the failover: {}", output.trim())));
        }
        let leads =
            || async { self.primary_except(old).await.ok_or("none is primary yet".to_owned()) };
        Ok(Some(wait_until(HAND_OVER_DEADLINE, PAUSE, leads).await.map_err(late)?))
    }

    /// Returns the primary, if it is outside the home site and all other instances follow it.
    async fn primary_away(&self, wanted: &Return) -> Option<Ipv4Addr> {
        let own = self.inspect_own().await.ok().filter(|own| own.is_preferred)?;
        let followed = own.source.filter(|primary| !wanted.home.contains(primary))?;
        let seen = self.inspect(followed).await.ok()?;
        (seen.is_primary && seen.replicas + 1 == wanted.instances).then_some(followed)
    }

    /// Moves the primary's role to the home site.
    async fn take_over(&self, wanted: &Return) -> Result<bool, ComponentError> {
        let Some(old) = self.primary_away(wanted).await else { return Ok(false) };
        let Some(new) = self.hand_over(old).await? else { return Ok(false) };
        // Sentinel would do this too, but only after the pause has ended.
        self.run(client(old).args(["REPLICAOF", &new.to_string(), &PORT.to_string()])).await?;
        self.run(client(old).args(["CLIENT", "KILL", "TYPE", "normal"])).await?;
        self.run(client(old).args(["CLIENT", "UNPAUSE"])).await?;
        Ok(true)
    }

    /// Checks that the instance is the primary or a connected replica, and that the node's Sentinel answers.
    async fn test(&self) -> Result<(), ComponentError> {
        let own = self.inspect_own().await?;
        if !own.is_primary && !own.follows {
            return Err(failure("the replica is not connected to its primary"));
        }
        let output = self.run(sentinel().arg("PING")).await?;
        if output.trim() == "PONG" { Ok(()) } else { Err(failure("Sentinel does not answer")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn role_and_replicas_are_read() {
        let read = |text| Seen::read(Ipv4Addr::LOCALHOST, text);
        let text = "role:master\r\nconnected_slaves:2\r\n\
                    slave0:ip=10.0.0.2,port=6379,state=online,offset=90,lag=0,type=replica\r\n\
                    slave1:ip=10.0.0.3,port=6379,state=wait_bgsave,offset=0,lag=0\r\n\
                    slave2:ip=10.0.0.4,port=6379,state=online,offset=100,lag=1,type=replica\r\n\
                    slave3:ip=10.0.0.5,port=6379,state=online,offset=7,lag=12,type=replica\r\n\
                    master_repl_offset:100\r\n";
        let seen = read(text).unwrap();
        assert_eq!((seen.is_primary, seen.replicas), (true, 3));
        assert_eq!((seen.offset, seen.replicated), (100, 90));
        let text = "role:slave\r\nmaster_host:10.0.0.1\r\nmaster_link_status:up\r\nmaster_repl_offset:7\r\n";
        assert!(read(text).is_some_and(|it| it.follows && !it.is_primary));
        assert_eq!(read("LOADING the dataset"), None);
    }
}
