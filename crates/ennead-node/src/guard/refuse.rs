//! Makes the kernel refuse connections to a dead node, so that this node's services notice at once.
//!
//! A server that is off does not answer, so every connection to it waits for its timeout. Patroni,
//! for example, waits two seconds for the dead member, twice. So a separate nftables table rejects
//! outgoing packets to the node. The addresses in the table expire, so a node that comes back is
//! refused for a few seconds at most. Then `ss --kill` closes open and pending connections, because
//! the kernel would retransmit their packets only after a second.
//!
//! The table does not reject root's packets, because the guard's own probes must not mistake this
//! rejection for one from the dead node's kernel. Patroni, PostgreSQL, etcd and HAProxy's workers
//! do not run as root.
//!
//! Source: nft(8), sets with timeout, reject statement, `meta skuid`; ss(8), `--kill`, which needs
//! `CONFIG_INET_DIAG_DESTROY`. Debian's kernel has it.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use ennead_host::{Command, HostError};

use crate::world::World;

/// How long connections are refused, in seconds: longer than a takeover, shorter than a server's
/// boot. An estimate.
const REFUSED_S: u32 = 5;

/// Timeout for `nft` and for `ss`, which only change a small table and a few sockets. An estimate.
const COMMAND_MAX: Duration = Duration::from_secs(2);

/// Makes this node's kernel refuse connections to an address for [`REFUSED_S`] seconds, and closes
/// existing ones. Idempotent.
///
/// # Errors
/// [`HostError`] of `nft` or `ss`.
pub(crate) async fn refuse(world: &dyn World, dead: Ipv4Addr) -> Result<(), HostError> {
    let table = Command::new("nft").args(["-f", "-"]).stdin(script(dead)).deadline(COMMAND_MAX);
    world.run(&table).await?;

    let dead = dead.to_string();
    let kill = ["--kill", "--no-header", "--tcp", "dst", dead.as_str()];
    world.run(&Command::new("ss").args(kill).deadline(COMMAND_MAX)).await.map(drop)
}

/// Closes this node's connections to clients, so that they reconnect.
///
/// # Errors
/// [`HostError`] of `ss`.
pub(crate) async fn disconnect(
    world: &dyn World,
    clients: &[SocketAddrV4],
) -> Result<(), HostError> {
    if clients.is_empty() {
        return Ok(());
    }

    let filter: Vec<_> = clients.iter().map(|client| format!("dst {client}")).collect();
    let kill = Command::new("ss").args(["--kill", "--no-header", "--tcp", "--filter", "-"]);
    let kill = kill.stdin(filter.join(" or ")).deadline(COMMAND_MAX);
    world.run(&kill).await.map(drop)
}

/// Returns one transaction that creates the table and adds the address.
fn script(dead: Ipv4Addr) -> String {
    format!(
        "table inet ennead-guard {{
  set off {{ type ipv4_addr; flags timeout; }}
  chain out {{ type filter hook output priority -10; policy accept; }}
}}
flush chain inet ennead-guard out
table inet ennead-guard {{
  chain out {{
    meta skuid 0 accept
    ip daddr @off meta l4proto tcp reject with tcp reset
    ip daddr @off reject with icmpx host-unreachable
  }}
}}
add element inet ennead-guard off {{ {dead} timeout {REFUSED_S}s }}
"
    )
}

#[cfg(test)]
mod tests;
