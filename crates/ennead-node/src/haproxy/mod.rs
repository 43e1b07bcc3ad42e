//! HAProxy's runtime socket: reads its tables, and immediately marks the servers on a dead node as
//! down, and a new primary as up.
//!
//! `set server BACKEND/NAME health down` has the same effect as failed checks, including
//! `on-marked-down`. The checks continue, and after `rise` successful ones the server is up again,
//! so nothing has to be undone. A server without checks would stay down forever, so it is left
//! alone. So is a server in maintenance. (`agent` is not used: it is for an agent that runs beside
//! the server, and there is none.)
//!
//! Source: HAProxy 3.0 management guide, "set server", "show servers state"; `src/server.c`.

use std::net::SocketAddrV4;
use std::time::Duration;

use camino::Utf8Path;
use ennead_components::haproxy::{PUBLIC_SOCKET, SOCKET, Server, Statistics};
use ennead_model::NodeName;
use thiserror::Error;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::time::timeout;

use crate::world::World;

/// The public HAProxy is not trusted with this process's memory. Enough to list 100,000 sessions.
const REPLY_BYTES_MAX: u64 = 64 << 20;
/// Timeout for one command. An estimate: HAProxy answers from memory.
const COMMAND_MAX: Duration = Duration::from_secs(2);

/// A failed exchange with HAProxy.
#[derive(Debug, Error)]
pub(crate) enum HaproxyError {
    /// The socket failed.
    #[error("cannot communicate with HAProxy through {path}: {source}")]
    Socket {
        path: String,
        /// The cause.
        source: std::io::Error,
    },
    /// HAProxy did not answer in time.
    #[error("HAProxy does not answer through {path}")]
    Silent { path: String },
    /// HAProxy refused a command.
    #[error("HAProxy answered `{command}` with: {reply}")]
    Refused {
        command: String,
        /// Its answer.
        reply: String,
    },
}

/// One of a node's two HAProxies.
#[derive(Clone, Copy)]
pub(crate) struct Haproxy<'a> {
    world: &'a dyn World,
    socket: &'a Utf8Path,
}

impl<'a> Haproxy<'a> {
    pub(crate) fn at(world: &'a dyn World, socket: &'a Utf8Path) -> Self {
        Self { world, socket }
    }

    /// The one in front of the database.
    pub(crate) fn internal(world: &'a dyn World) -> Self {
        Self::at(world, SOCKET.into())
    }

    /// The one that users connect to.
    pub(crate) fn public(world: &'a dyn World) -> Self {
        Self::at(world, PUBLIC_SOCKET.into())
    }

    pub(crate) async fn ask(self, command: &str) -> Result<String, HaproxyError> {
        self.world.ask_haproxy(self.socket, command).await
    }

    /// Returns the servers of all backends.
    pub(crate) async fn servers(self) -> Result<Vec<Server>, HaproxyError> {
        Ok(Server::parse_all(&self.ask("show servers state").await?))
    }

    /// Returns whether the checks find a server for a backend.
    pub(crate) async fn is_up(self, backend: &str) -> Result<bool, HaproxyError> {
        // Lists all backends, because a name would select the frontend of that name.
        Ok(Statistics::is_backend_up(&self.ask("show stat -1 2 -1").await?, backend))
    }

    /// Returns a row for each server.
    pub(crate) async fn statistics(self) -> Result<Vec<Statistics>, HaproxyError> {
        Ok(Statistics::parse_all(&self.ask("show stat -1 4 -1").await?))
    }

    /// Marks all servers with the node's name as down. Returns them as `BACKEND/NAME`.
    ///
    /// # Errors
    /// [`HaproxyError`]. Servers before the failed one have been marked.
    pub(crate) async fn mark_down(self, dead: &NodeName) -> Result<Vec<String>, HaproxyError> {
        let servers = checked_servers_of(&self.servers().await?, dead.as_str());
        for server in &servers {
            self.set_health(server, "down").await?;
        }
        Ok(servers)
    }

    /// Marks all members but the primary as down in the backend for writes.
    pub(crate) async fn stop_other_writes(
        self,
        primary: &NodeName,
        members: impl Iterator<Item = &NodeName>,
    ) -> Result<(), HaproxyError> {
        for member in members {
            if member != primary {
                self.set_health(&format!("write/{member}"), "down").await?;
            }
        }
        Ok(())
    }

    /// Marks the primary as up in the backend for writes. Call [`Self::stop_other_writes`] first,
    /// so that two members are never up together.
    pub(crate) async fn send_writes_to(self, primary: &NodeName) -> Result<(), HaproxyError> {
        self.set_health(&format!("write/{primary}"), "up").await
    }

    async fn set_health(self, server: &str, health: &str) -> Result<(), HaproxyError> {
        let command = format!("set server {server} health {health}");
        match self.ask(&command).await?.trim() {
            "" => Ok(()),
            reply => Err(HaproxyError::Refused { command, reply: reply.to_owned() }),
        }
    }

    /// Returns the addresses of clients whose sessions are still assigned to a server on the node.
    ///
    /// After [`Self::mark_down`], these are clients whose connection to the dead server was not
    /// complete yet: HAProxy 3.0 ends the server's side of such a session, but keeps the client
    /// waiting until it gives up.
    pub(crate) async fn clients_of(
        self,
        dead: &NodeName,
    ) -> Result<Vec<SocketAddrV4>, HaproxyError> {
        Ok(clients(&self.ask("show sess").await?, dead.as_str()))
    }
}

/// Returns `BACKEND/NAME` of all servers with that name that checks can bring back.
fn checked_servers_of(servers: &[Server], name: &str) -> Vec<String> {
    servers.iter().filter(|it| it.name == name && it.is_checked_now()).map(Server::path).collect()
}

fn clients(sessions: &str, server: &str) -> Vec<SocketAddrV4> {
    let client = |line: &str| {
        let field = |name| line.split_whitespace().find_map(|word| word.strip_prefix(name));
        if field("srv=")? != server {
            return None;
        }
        field("src=")?.parse().ok()
    };
    sessions.lines().filter_map(client).collect()
}

/// Returns HAProxy's answer to a command.
///
/// # Errors
/// [`HaproxyError`] if it does not answer.
pub(crate) async fn ask(path: &Utf8Path, command: &str) -> Result<String, HaproxyError> {
    let exchange = async {
        let mut stream = UnixStream::connect(path).await?;
        stream.write_all(format!("{command}\n").as_bytes()).await?;
        let mut reply = String::new();
        // HAProxy closes the connection after one command.
        stream.take(REPLY_BYTES_MAX).read_to_string(&mut reply).await?;
        Ok(reply)
    };

    match timeout(COMMAND_MAX, exchange).await {
        Ok(reply) => {
            reply.map_err(|source| HaproxyError::Socket { path: path.to_string(), source })
        }
        Err(_) => Err(HaproxyError::Silent { path: path.to_string() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::guard::testing::Balancer;
    use crate::world::RealWorld;

    /// The format of HAProxy 3.0, with fewer columns at the end.
    const STATE: &str = "1\n\
# be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight srv_iweight \
srv_time_since_last_change srv_check_status srv_check_result srv_check_health srv_check_state \
srv_agent_state\n\
3 write 1 n1 10.0.0.1 2 0 1 1 60 15 3 2 6 0\n\
3 write 2 n2 10.0.0.2 0 0 1 1 60 15 3 0 7 0\n\
4 read 1 n1 10.0.0.1 2 0 1 1 60 15 3 2 6 0\n\
5 plain 1 n1 10.0.0.1 2 0 1 1 60 1 0 0 0 0\n\
6 kept 1 n1 10.0.0.1 0 1 1 1 60 15 3 2 14 0\n\n";

    #[test]
    fn the_nodes_checked_servers_are_found_in_all_backends() {
        let found = |state, name| checked_servers_of(&Server::parse_all(state), name).join(" ");
        assert_eq!(found(STATE, "n1"), "write/n1 read/n1");
        assert_eq!(found(STATE, "n2"), "write/n2");
        assert_eq!(found(STATE, "n"), "");
        assert_eq!(found("Unknown command\n", "n1"), "");
    }

    #[test]
    fn clients_of_one_server_are_found() {
        // Shortened lines of HAProxy 3.0.
        let sessions = "\
0x7fa1: proto=tcpv4 src=10.0.0.9:49160 fe=write be=write srv=n1 ts=00 epoch=0 age=1s\n\
0x7fa2: proto=tcpv4 src=10.0.0.9:49168 fe=write be=write srv=n11 ts=00 epoch=0 age=1s\n\
0x7fa3: proto=unix_stream src=unix:1 fe=GLOBAL be=<NONE> srv=<none> ts=00 epoch=0 age=0s\n\n";
        assert_eq!(clients(sessions, "n1"), ["10.0.0.9:49160".parse().unwrap()]);
    }

    async fn dialogue(refuses: bool) -> (Result<Vec<String>, HaproxyError>, Vec<String>) {
        let dir = tempfile::tempdir().unwrap();
        let path = camino::Utf8PathBuf::from_path_buf(dir.path().join("admin.sock")).unwrap();
        let answer = if refuses { "Permission denied\n\n" } else { "\n" };
        let balancer = Balancer::start(&path, STATE, answer);

        let answer = Haproxy::at(&RealWorld, &path).mark_down(&NodeName::new("n1").unwrap()).await;
        (answer, balancer.received())
    }

    #[tokio::test]
    async fn each_server_is_marked_with_a_separate_command() {
        let (answer, commands) = dialogue(false).await;
        assert_eq!(answer.unwrap(), ["write/n1", "read/n1"]);
        let expected = [
            "show servers state",
            "set server write/n1 health down",
            "set server read/n1 health down",
        ];
        assert_eq!(commands, expected);
    }

    #[tokio::test]
    async fn a_refusal_is_reported_with_haproxys_message() {
        let (answer, _) = dialogue(true).await;
        let error = answer.unwrap_err().to_string();
        assert!(error.contains("write/n1") && error.contains("Permission denied"), "{error}");
    }

    #[tokio::test]
    async fn a_missing_socket_is_reported_with_its_path() {
        let path = Utf8Path::new("/nonexistent/admin.sock");
        let error = Haproxy::at(&RealWorld, path)
            .mark_down(&NodeName::new("n1").unwrap())
            .await
            .unwrap_err();
        assert!(error.to_string().contains("/nonexistent/admin.sock"), "{error}");
    }
}
