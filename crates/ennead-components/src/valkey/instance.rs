//! Talks to the instances and Sentinels from a node.

use std::net::Ipv4Addr;
use std::time::Duration;

use camino::Utf8Path;
use ennead_host::{Command, FileWrite, Host};
use futures::future::join_all;
use serde::{Deserialize, Serialize};

use super::plan::{NODES_PATH, PASSWORD_PATH, SENTINEL_PORT};
use super::{Cache, NAME};
use crate::component::ComponentError;
use crate::leaf::CA_PATH;

/// How long one instance may take to answer.
const ANSWER_DEADLINE: Duration = Duration::from_secs(3);

/// What the commands on a node know of the platform.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Nodes {
    /// This node's address.
    pub own: Ipv4Addr,
    /// All addresses, those in the home site first. The first is the primary of a new cache.
    pub all: Vec<Ipv4Addr>,
    /// How many replicas a primary needs to accept writes.
    pub replicas_least: usize,
    pub caches: Vec<Cache>,
}

pub(super) fn failure(what: impl Into<String>) -> ComponentError {
    ComponentError::Answer { component: NAME, what: what.into() }
}

/// The client, as the administrator. It takes the password from [`PASSWORD_VARIABLE`], so no
/// argument contains it.
const CLIENT: [&str; 6] = ["valkey-cli", "--tls", "--cacert", CA_PATH, "--user", "admin"];
const PASSWORD_VARIABLE: &str = "REDISCLI_AUTH";

/// Returns `valkey-cli` for an instance or a Sentinel. [`Local::run`] adds the password.
pub(super) fn client(address: Ipv4Addr, port: u16) -> Command {
    let place = ["-h".to_owned(), address.to_string(), "-p".to_owned(), port.to_string()];
    Command::from_argv(&CLIENT.map(str::to_owned)).args(["-t", "1"]).args(place)
}

pub(super) fn sentinel(address: Ipv4Addr) -> Command {
    client(address, SENTINEL_PORT)
}

/// Returns the command that opens a console on a cache's primary, from any node with an instance.
pub fn console(cache: &Cache, arguments: &[String]) -> Command {
    let client = CLIENT.join(" ");
    let script = format!(
        r#"export {PASSWORD_VARIABLE}=$(cat {PASSWORD_PATH}); client="{client} -p $1"; shift
        primary=$($client INFO replication | tr -d '\r' | sed -n 's/^master_host://p')
        exec $client -h "${{primary:-127.0.0.1}}" "$@""#
    );
    Command::new("sh")
        .args(["-c", &script, "valkey-cli"])
        .arg(cache.port.to_string())
        .args(arguments)
}

/// The state that an instance reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Info {
    pub address: Ipv4Addr,
    pub is_primary: bool,
    /// Whether a replica is connected to its primary.
    pub follows: bool,
    /// The primary of a replica.
    pub source: Option<Ipv4Addr>,
    /// Whether Sentinels prefer this replica to those in other sites.
    pub is_preferred: bool,
    /// Number of replicas that follow.
    pub replicas: usize,
    /// Whether it has used nine tenths of its memory, and may not evict every key.
    pub is_full: bool,
    pub has_keys: bool,
    /// Replication offset in bytes.
    pub offset: u64,
    /// Lowest offset among the replicas that still answer, as the primary knows it. Sentinel
    /// prefers those in the home site, even if another one has more.
    pub replicated: u64,
}

impl Info {
    /// Reads the output of `INFO replication memory keyspace`.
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
        let makes_room = value("maxmemory_policy").is_some_and(|it| it.starts_with("allkeys-"));

        Some(Self {
            is_full: !makes_room && memory.is_some_and(|(used, limit)| used > limit / 10 * 9),
            has_keys: text.lines().any(|line| line.starts_with("db") && line.contains(":keys=")),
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

/// Queries the node's own instances and Sentinel, and those of the other nodes.
pub(super) struct Local<'a> {
    pub host: &'a dyn Host,
    pub nodes: Nodes,
}

impl<'a> Local<'a> {
    /// Reads the list of nodes and caches.
    pub(super) async fn new(host: &'a dyn Host) -> Result<Self, ComponentError> {
        let nodes = host.read(NODES_PATH.into()).await?.unwrap_or_default();
        let nodes = serde_json::from_slice(&nodes)
            .map_err(|error| failure(format!("{NODES_PATH} is damaged: {error}")))?;
        Ok(Self { host, nodes })
    }

    /// Runs a [`client`], and returns its output. The host must be the local one: over SSH, the
    /// environment with the password would be an argument.
    pub(super) async fn run(&self, command: Command) -> Result<String, ComponentError> {
        self.run_within(ANSWER_DEADLINE, command).await
    }

    pub(super) async fn run_within(
        &self,
        timeout: Duration,
        command: Command,
    ) -> Result<String, ComponentError> {
        let command = command.env(PASSWORD_VARIABLE, self.read(PASSWORD_PATH).await?.trim());
        Ok(self.host.run_ok(&command.deadline(timeout)).await?.stdout_text())
    }

    /// Runs a command whose answer must be `OK`. `what` says what has failed otherwise.
    pub(super) async fn require(&self, command: Command, what: &str) -> Result<(), ComponentError> {
        match self.run(command).await?.trim() {
            "OK" => Ok(()),
            answer => Err(failure(format!("{what}: {answer}"))),
        }
    }

    pub(super) async fn inspect(
        &self,
        cache: &Cache,
        address: Ipv4Addr,
    ) -> Result<Info, ComponentError> {
        let command =
            client(address, cache.port).args(["INFO", "replication", "memory", "keyspace"]);
        let output = self.run(command).await?;

        Info::read(address, &output).ok_or_else(|| {
            failure(format!("{} on {address} answered {}", cache.group(), output.trim()))
        })
    }

    pub(super) async fn inspect_own(&self, cache: &Cache) -> Result<Info, ComponentError> {
        self.inspect(cache, self.nodes.own).await
    }

    /// Returns the states of the instances that answer, except one.
    pub(super) async fn inspect_except(&self, cache: &Cache, except: Ipv4Addr) -> Vec<Info> {
        let others = self.nodes.all.iter().filter(|it| **it != except);
        join_all(others.map(|it| self.inspect(cache, *it))).await.into_iter().flatten().collect()
    }

    /// Returns the primary among these instances. An old primary that has just come back has the
    /// same role, but no replicas.
    pub(super) fn leader(&self, instances: &[Info]) -> Option<Ipv4Addr> {
        let leads = |it: &&Info| it.is_primary && it.replicas >= self.nodes.replicas_least;
        instances.iter().find(leads).map(|it| it.address)
    }

    /// Returns the text of a file; empty if there is none.
    pub(super) async fn read(&self, path: &str) -> Result<String, ComponentError> {
        let bytes = self.host.read(path.into()).await?.unwrap_or_default();
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    pub(super) async fn write(&self, path: &str, content: String) -> Result<(), ComponentError> {
        let (owner, group) = (NAME.to_string(), NAME.to_string());
        let (path, content) = (Utf8Path::new(path).to_owned(), content.into_bytes());
        Ok(self.host.write(&FileWrite { path, content, owner, group, mode: 0o600 }).await?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_quotes_the_command_and_no_script() {
        let quoted = sentinel(Ipv4Addr::LOCALHOST).arg("PING").to_string();
        assert!(quoted.starts_with("valkey-cli ") && quoted.ends_with("-p 26379 PING"), "{quoted}");
    }

    #[test]
    fn role_and_replicas_are_read() {
        let read = |text| Info::read(Ipv4Addr::LOCALHOST, text);
        let text = "role:master\r\nconnected_slaves:2\r\n\
                    slave0:ip=10.0.0.2,port=6379,state=online,offset=90,lag=0,type=replica\r\n\
                    slave1:ip=10.0.0.3,port=6379,state=wait_bgsave,offset=0,lag=0\r\n\
                    slave2:ip=10.0.0.4,port=6379,state=online,offset=100,lag=1,type=replica\r\n\
                    slave3:ip=10.0.0.5,port=6379,state=online,offset=7,lag=12,type=replica\r\n\
                    master_repl_offset:100\r\n";

        let info = read(text).unwrap();
        assert_eq!((info.is_primary, info.replicas), (true, 3));
        assert_eq!((info.offset, info.replicated), (100, 90));

        let text = "role:slave\r\nmaster_host:10.0.0.1\r\nmaster_link_status:up\r\nmaster_repl_offset:7\r\n";
        assert!(read(text).is_some_and(|it| it.follows && !it.is_primary));
        assert_eq!(read("LOADING the dataset"), None);
    }

    #[test]
    fn a_cache_that_may_evict_every_key_is_never_full() {
        for (policy, is_full) in
            [("noeviction", true), ("volatile-lru", true), ("allkeys-lru", false)]
        {
            let text = format!(
                "role:master\nmaster_repl_offset:7\nused_memory:99\nmaxmemory:100\nmaxmemory_policy:{policy}"
            );
            assert_eq!(Info::read(Ipv4Addr::LOCALHOST, &text).unwrap().is_full, is_full);
        }
    }
}
