//! Waits until a node accepts SSH connections, and installs the binary there.

use std::time::Duration;

use ennead_host::clock::{pause_for, wait_until};
use ennead_host::{Command, Host as _, HostError, SshHost, one_line};
use ennead_model::NodeName;

use super::error::NodeError;
use super::pool::Entry;
use super::program::{Directories, Needs, Program, parse_version};

/// Timeout for connecting to the SSH port. Round trips between distant continents take up to about
/// 0.4 s. A booting machine drops packets; trying again is then faster than waiting for the
/// kernel's retransmission after a second.
const PORT_TIMEOUT: Duration = Duration::from_millis(700);

/// How long connecting may take before the port is tried. A port that is tried more than once a
/// second would shut the operator out: see [`try_port`].
const HEAD_START: Duration = Duration::from_millis(400);

/// First pause between two attempts; it grows to eight times this value.
const PAUSE: Duration = Duration::from_millis(50);

/// How long an upload may stall. After the last write, SSH still has to send the 2 MB in its
/// buffer.
pub(super) const UPLOAD_STALL: Duration = Duration::from_mins(10);

/// Limits concurrent uploads. If all nodes shared a slow link, SSH would consider their connections
/// dead.
pub(super) static UPLOADS: tokio::sync::Semaphore = tokio::sync::Semaphore::const_new(2);

/// A node keeps the three newest versions. In a list with the newest first, removal starts at this
/// position.
const FIRST_REMOVED: &str = "4";

/// What was needed to prepare a node for orders.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reached {
    /// The binary was already installed.
    Unchanged,
    /// The binary was installed.
    Pushed,
}

/// Prints whether this version of the binary is installed, the CPU architecture, and the glibc
/// version.
const PROBE: &str = r#"[ -x "$1" ] && [ "$(readlink -- "$2")" = "$1" ] && echo there || echo missing
uname -m; getconf GNU_LIBC_VERSION || echo none"#;

/// Unpacks the binary from standard input. It gets its final name only if the checksum matches.
const PUT: &str = include_str!("put-program.sh");

/// Waits until the node accepts an SSH connection.
pub(super) async fn wait(entry: &Entry, deadline: Duration) -> Result<SshHost, NodeError> {
    let node = &entry.access.node;
    let address = (entry.access.public_ip, entry.access.port);
    let answer = wait_until(deadline, PAUSE, || async {
        try_port(address).await?;
        match entry.host().await {
            Err(NodeError::Unreachable { why, .. }) => Err(why),
            other => Ok(other),
        }
    });

    let late = |why| NodeError::Unreachable { node: node.clone(), why };
    answer.await.map_err(|error| late(error.to_string()))?
}

/// Connects once. Gives up early if the port does not answer, because `ssh` would wait much longer.
pub(super) async fn connect(entry: &Entry) -> Result<SshHost, NodeError> {
    let address = (entry.access.public_ip, entry.access.port);
    let try_port_twice = async {
        pause_for(HEAD_START).await;
        // One lost packet must not make a node unknown.
        if try_port(address).await.is_ok() { Ok(()) } else { try_port(address).await }
    };

    tokio::select! {
        host = entry.host() => host,
        Err(why) = try_port_twice => {
            Err(NodeError::Unreachable { node: entry.access.node.clone(), why })
        }
    }
}

/// Connects to the port and disconnects: far cheaper than a failing `ssh`.
///
/// Use it sparingly. Since OpenSSH 9.8, each connection without a login earns its address a penalty
/// of one second, and sshd refuses an address that has 15. Source: `sshd_config(5)`,
/// `PerSourcePenalties`.
async fn try_port(address: (std::net::Ipv4Addr, u16)) -> Result<(), String> {
    let target = || format!("{}:{}", address.0, address.1);
    match tokio::time::timeout(PORT_TIMEOUT, tokio::net::TcpStream::connect(address)).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(error)) => Err(format!("{}: {error}", target())),
        Err(_) => Err(format!("{}: no answer within {} ms", target(), PORT_TIMEOUT.as_millis())),
    }
}

/// Installs the binary on the node unless it has this version.
pub(super) async fn put_program(
    node: &NodeName,
    host: &SshHost,
    program: &Program,
    packed: impl Future<Output = Result<&[u8], NodeError>>,
    directories: &Directories,
) -> Result<Reached, NodeError> {
    let failed = |source| from_host(node, source);
    let path = directories.versions.join(program.file_name());
    let names = [path.as_str(), directories.link.as_str()];
    let probe = Command::new("sh").args(["-c", PROBE, "sh"]).args(names);
    let output = host.run_ok(&probe).await.map_err(failed)?.stdout_text();
    let mut lines = output.lines();
    if lines.next() == Some("there") {
        return Ok(Reached::Unchanged);
    }

    let (machine, libc) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
    check_system(node, program.needs().await?, machine, libc)?;

    let put = Command::new("sh").args(["-c", PUT, "sh"]).args(names);
    let put = put.args([program.sha256.as_str(), FIRST_REMOVED]).while_it_advances(UPLOAD_STALL);
    let packed = packed.await?;
    let _permit = UPLOADS.acquire().await;
    let output = host.run_with_bytes(&put, packed).await.map_err(failed)?;

    if output.success() {
        tracing::debug!(%node, version = %program.digest16(), "the binary was installed");
        return Ok(Reached::Pushed);
    }
    Err(NodeError::Died {
        node: node.clone(),
        command: format!("installing the ennead binary at {path}"),
        status: output.status,
        stderr: one_line(&output.stderr_tail()),
    })
}

/// Refuses a node on which the binary could not start. The dynamic loader's own message would not
/// help the operator.
fn check_system(node: &NodeName, needs: Needs, machine: &str, libc: &str) -> Result<(), NodeError> {
    let refuse = |needs: String, has: &str| {
        Err(NodeError::System { node: node.clone(), needs, has: has.to_owned() })
    };
    if let Some(wanted) = needs.machine
        && wanted != machine
    {
        return refuse(format!("a CPU of type {wanted}"), machine);
    }

    let Some((major, minor)) = needs.glibc else { return Ok(()) };
    match libc.strip_prefix("glibc ").and_then(parse_version) {
        Some(has) if has >= (major, minor) => Ok(()),
        _ => refuse(format!("glibc {major}.{minor}"), libc),
    }
}

/// Distinguishes a broken connection from all other errors.
pub(super) fn from_host(node: &NodeName, source: HostError) -> NodeError {
    let node = node.clone();
    match source {
        HostError::Unreachable { why, .. } => NodeError::Unreachable { node, why },
        source => NodeError::Host { node, source },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_c_library_and_another_cpu_are_refused() {
        let node = NodeName::new("n1").unwrap();
        let check = |machine, libc| {
            let needs = Needs { glibc: Some((2, 34)), machine: Some("x86_64") };
            check_system(&node, needs, machine, libc).map_err(|error| error.to_string())
        };

        assert_eq!(check("x86_64", "glibc 2.41"), Ok(()));
        assert_eq!(
            check("x86_64", "glibc 2.31").unwrap_err(),
            "n1: the ennead binary needs glibc 2.34, but the node has glibc 2.31"
        );
        assert!(check("x86_64", "none").unwrap_err().ends_with("the node has none"));
        assert!(check("aarch64", "glibc 2.41").unwrap_err().contains("x86_64"));
    }
}
