//! HAProxy's runtime socket: immediately marks the servers on a dead node as down, and a new
//! primary as up.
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
use ennead_model::NodeName;
use thiserror::Error;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::time::timeout;

/// The public HAProxy is not trusted with this process's memory. Enough to list 100,000 sessions.
const REPLY_BYTES_MAX: u64 = 64 << 20;
/// Timeout for one command. An estimate: HAProxy answers from memory.
const COMMAND_MAX: Duration = Duration::from_secs(2);

/// Bits of `srv_check_state` for a server with checks: configured and enabled. Source: management
/// guide, "show servers state".
const CHECKED: u32 = 0x02 | 0x04;

/// Bits of `srv_admin_state` that mean maintenance, for any reason. Source: as above.
const MAINTENANCE: u32 = 0x01 | 0x02 | 0x04 | 0x20;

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

/// Marks all servers with the node's name as down. Returns them as `BACKEND/NAME`.
///
/// # Errors
/// [`HaproxyError`]. Servers before the failed one have been marked.
pub(crate) async fn mark_down(
    socket: &Utf8Path,
    dead: &NodeName,
) -> Result<Vec<String>, HaproxyError> {
    let state = ask(socket, "show servers state").await?;
    let servers = servers_of(&state, dead.as_str());
    for server in &servers {
        set_health(socket, server, "down").await?;
    }
    Ok(servers)
}

/// Marks all members but the primary as down in the backend for writes.
///
/// # Errors
/// [`HaproxyError`].
pub(crate) async fn stop_other_writes(
    socket: &Utf8Path,
    primary: &NodeName,
    members: impl Iterator<Item = &NodeName>,
) -> Result<(), HaproxyError> {
    for member in members {
        if member != primary {
            set_health(socket, &format!("write/{member}"), "down").await?;
        }
    }
    Ok(())
}

/// Marks the primary as up in the backend for writes. Call [`stop_other_writes`] first, so that two
/// members are never up together.
///
/// # Errors
/// [`HaproxyError`].
pub(crate) async fn send_writes_to(
    socket: &Utf8Path,
    primary: &NodeName,
) -> Result<(), HaproxyError> {
    set_health(socket, &format!("write/{primary}"), "up").await
}

async fn set_health(socket: &Utf8Path, server: &str, health: &str) -> Result<(), HaproxyError> {
    let command = format!("set server {server} health {health}");
    match ask(socket, &command).await?.trim() {
        "" => Ok(()),
        reply => Err(HaproxyError::Refused { command, reply: reply.to_owned() }),
    }
}

/// Returns the addresses of clients whose sessions are still assigned to a server on the node.
///
/// After [`mark_down`], these are clients whose connection to the dead server was not complete yet:
/// HAProxy 3.0 ends the server's side of such a session, but keeps the client waiting until it
/// gives up.
///
/// # Errors
/// [`HaproxyError`] if HAProxy does not answer.
pub(crate) async fn clients_of(
    socket: &Utf8Path,
    dead: &NodeName,
) -> Result<Vec<SocketAddrV4>, HaproxyError> {
    Ok(clients(&ask(socket, "show sess").await?, dead.as_str()))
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

/// Returns `BACKEND/NAME` of all servers with that name that checks can bring back. Finds columns
/// by their titles.
fn servers_of(state: &str, name: &str) -> Vec<String> {
    let title = |line: &str| line.strip_prefix("# ").map(str::to_owned);
    let Some(titles) = state.lines().find_map(title) else { return Vec::new() };
    let titles: Vec<&str> = titles.split_whitespace().collect();

    let column = |title: &str| titles.iter().position(|it| *it == title);
    let (Some(backend), Some(server), Some(admin), Some(check)) = (
        column("be_name"),
        column("srv_name"),
        column("srv_admin_state"),
        column("srv_check_state"),
    ) else {
        return Vec::new();
    };

    let servers = state.lines().filter(|line| !line.starts_with('#')).filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let bits = |at: usize| fields.get(at)?.parse::<u32>().ok();
        let (backend, server) = (fields.get(backend)?, fields.get(server)?);
        let is_checked = bits(check)? & CHECKED == CHECKED;
        let in_maintenance = bits(admin)? & MAINTENANCE != 0;
        (*server == name && is_checked && !in_maintenance).then(|| format!("{backend}/{server}"))
    });
    servers.collect()
}

#[cfg(test)]
mod tests {
    use super::super::testing::Balancer;
    use super::*;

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
        let found = |state, name| servers_of(state, name).join(" ");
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

        let answer = mark_down(&path, &NodeName::new("n1").unwrap()).await;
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
        let error = mark_down(path, &NodeName::new("n1").unwrap()).await.unwrap_err();
        assert!(error.to_string().contains("/nonexistent/admin.sock"), "{error}");
    }
}
