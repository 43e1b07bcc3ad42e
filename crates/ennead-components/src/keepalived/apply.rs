//! Moves the entry's address to another load balancer before a node is taken out of use, so that
//! nobody connects to a load balancer that is stopping.

use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_host::{Command, Host};
use ennead_model::Role;

use super::NAME;
use super::action::Action;
use super::observe::read;
use crate::ComponentAction as _;
use crate::InstanceStatus as _;
use crate::component::ComponentError;
use crate::haproxy::PUBLIC_UNIT;

/// While this file exists, the node does not take the address. A reboot removes it.
pub const OUT_OF_USE: &str = "/run/ennead-out-of-use";
/// How long another load balancer may take to become the master.
const MOVE_MAX: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(250);

/// Drops new connections from users for ten seconds. Their systems retry, and reach the address's
/// next holder.
const DEFER: &str = "table inet ennead-defer {}
delete table inet ennead-defer
table inet ennead-defer {
    set ports { type inet_service; flags timeout; elements = { 80 timeout 10s, 443 timeout 10s }; }
    chain input {
        type filter hook input priority filter - 1
        iifname eth0 tcp dport @ports tcp flags & (syn | ack) == syn drop
    }
}
";

/// How long requests in progress get to finish. Keepalived gives the address up after 2 seconds at
/// the earliest.
const FINISH_MAX: Duration = Duration::from_millis(1500);
/// Arguments that make `ss` list the users' connections to public addresses.
const USER_CONNECTIONS: &str = "--no-header --tcp state established ( sport = :80 or sport = :443 ) \
    and not ( src 10.0.0.0/8 or src 172.16.0.0/12 or src 192.168.0.0/16 or src 127.0.0.0/8 )";

/// Closes the users' connections gracefully, because moving the address would break them silently.
async fn drain(host: &dyn Host, give_up: &Command) -> Result<(), ComponentError> {
    host.run_ok(&Command::new("nft").args(["--file", "-"]).stdin(DEFER)).await?;
    // The old process closes each connection after its next response. If HAProxy is not running,
    // there are no connections.
    host.run(&Command::new("systemctl").args(["reload", PUBLIC_UNIT])).await?;
    host.run_ok(give_up).await?;

    let list = Command::new("ss").args(USER_CONNECTIONS.split(' '));
    let ended = wait_until(FINISH_MAX, PAUSE, || async {
        let open = host.run_ok(&list).await.map_err(|error| error.to_string())?.stdout_text();
        if open.is_empty() { Ok(()) } else { Err("users are connected".to_owned()) }
    });
    if ended.await.is_err() {
        host.run(&Command::new("ss").arg("--kill").args(USER_CONNECTIONS.split(' '))).await?;
    }

    Ok(())
}

pub(super) async fn apply(
    host: &dyn Host,
    verb: &str,
    arguments: &serde_json::Value,
) -> Result<bool, ComponentError> {
    let is_out = host.read(OUT_OF_USE.into()).await?.is_some();

    match Action::parse(verb, arguments)? {
        Action::HandOverAddress(_) => {
            let give_up = Command::new("touch").arg(OUT_OF_USE);
            if read(host).await?.role() == Some(Role::Master) {
                drain(host, &give_up).await?;
            } else {
                host.run_ok(&give_up).await?;
            }

            let moved = wait_until(MOVE_MAX, PAUSE, || async {
                match read(host).await.map_err(|error| error.to_string())?.role() {
                    Some(Role::Master) => {
                        Err("no other load balancer takes the address".to_owned())
                    }
                    _ => Ok(()),
                }
            });

            let failed = |late| ComponentError::Answer { component: NAME, what: format!("{late}") };
            moved.await.map_err(failed)?;
            Ok(!is_out)
        }
        Action::OfferAddress(_) => {
            host.run(&Command::new("nft").args(["delete", "table", "inet", "ennead-defer"]))
                .await?;
            host.run_ok(&Command::new("rm").args(["--force", OUT_OF_USE])).await?;
            Ok(is_out)
        }
    }
}
