//! Moves the entry's address to another load balancer before a node is taken out of use, so that nobody connects to a
//! load balancer that is stopping.

use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_host::{Command, Host};

use super::NAME;
use super::observe::observe;
use crate::component::ComponentError;

/// While this file exists, the node does not take the address. A reboot removes it.
pub(super) const OUT_OF_USE: &str = "/run/ennead-out-of-use";
/// How long another load balancer may take to become the master.
const MOVE_MAX: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(250);

/// Lets new connections from users go unanswered for ten seconds. Their systems try again, and reach the next holder.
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

/// Ends the users' connections in good order, because the move breaks those that are still open. Keepalived takes 2 to 4
/// seconds to give the address up, which is the time for requests in progress.
async fn drain(host: &dyn Host) -> Result<(), ComponentError> {
    host.run_ok(&Command::new("nft").args(["--file", "-"]).stdin(DEFER)).await?;
    // The old process closes idle connections, and the others after their response. If none runs, nobody is connected.
    host.run(&Command::new("systemctl").args(["reload", "haproxy.service"])).await?;
    Ok(())
}

pub(super) async fn apply(host: &dyn Host, verb: &str) -> Result<bool, ComponentError> {
    let is_out = host.read(OUT_OF_USE.into()).await?.is_some();
    match verb {
        "hand-over-address" => {
            host.run_ok(&Command::new("touch").arg(OUT_OF_USE)).await?;
            if observe(host).await?.role.as_deref() == Some("master") {
                drain(host).await?;
            }
            let moved = wait_until(MOVE_MAX, PAUSE, || async {
                match observe(host).await.map_err(|error| error.to_string())?.role.as_deref() {
                    Some("master") => Err("no other load balancer takes the address".to_owned()),
                    _ => Ok(()),
                }
            });
            let failed = |late| ComponentError::Answer { component: NAME, what: format!("{late}") };
            moved.await.map_err(failed)?;
            Ok(!is_out)
        }
        "offer-address" => {
            host.run(&Command::new("nft").args(["delete", "table", "inet", "ennead-defer"]))
                .await?;
            host.run_ok(&Command::new("rm").args(["--force", OUT_OF_USE])).await?;
            Ok(is_out)
        }
        _ => Err(ComponentError::Verb { component: NAME, verb: verb.to_owned() }),
    }
}
