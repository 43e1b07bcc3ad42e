//! Keeps the alerts of a node silenced while this process works on it, and no longer.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ennead_components::Subject;
use ennead_components::prometheus::{self, Action, LEASE_MINUTES};
use ennead_executor::nodes::PoolHost;
use ennead_host::clock::{pause_for, timeout};
use ennead_model::{Node, NodeName};
use ennead_planner::plan::MAINTENANCE;
use tokio::task::AbortHandle;

use super::Session;

/// Several renewals in a row may fail before a silence ends.
const RENEW_EVERY: Duration = Duration::from_secs(30);
/// An Alertmanager that returns after the silence has ended must have it before alerts fire.
const RETRY_EVERY: Duration = Duration::from_secs(3);
/// Timeout for one node with Alertmanager.
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// The tasks that renew silences, by server. They outlive the session: a node that is replaced is
/// never put back, and stays silent until the command ends.
#[derive(Default)]
pub(super) struct Renewals(Mutex<BTreeMap<String, AbortHandle>>);

impl Session {
    /// Starts or stops renewing a node's silence, after its server's label has changed.
    pub(super) fn follow_label(&self, server: &str, operation: Option<&str>) {
        let mut renewals = self.renewals.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(earlier) = renewals.remove(server) {
            earlier.abort();
        }

        // Maintenance outlasts its command, and has a silence of a day.
        if operation.is_none_or(|it| it == MAINTENANCE) {
            return;
        }
        let Ok(node) = NodeName::new(server) else { return };

        // The node itself comes last: it may be cut off from the other Alertmanagers.
        let mut monitors: Vec<&Node> = self.spec.fleet.running(prometheus::NAME).collect();
        monitors.sort_by_key(|monitor| monitor.name == node);

        let mut ways = Vec::new();
        for monitor in monitors {
            let subject = Subject { node: node.clone(), address: monitor.address };
            let renewal = Action::SilenceAlerts { subject, minutes: Some(LEASE_MINUTES) };
            ways.push((self.host(&monitor.name), renewal));
        }
        renewals.insert(server.to_owned(), tokio::spawn(renew(ways)).abort_handle());
    }
}

/// Renews a silence on the first node that answers. This is not an order, because a node carries
/// out only one at a time, and installing updates can take long.
async fn renew(ways: Vec<(PoolHost, Action)>) {
    let mut pause = RENEW_EVERY;
    loop {
        pause_for(pause).await;
        pause = RETRY_EVERY;
        for (host, renewal) in &ways {
            match timeout(ANSWER_MAX, Box::pin(prometheus::set_silence(host, renewal))).await {
                Some(Ok(_)) => {
                    pause = RENEW_EVERY;
                    break;
                }
                failed => tracing::debug!(node = %host.node, ?failed, "cannot renew a silence"),
            }
        }
    }
}
