//! Asks load balancers whether they send requests to an application.

use std::time::Duration;

use ennead_components::haproxy;
use ennead_host::{Command, Host, clock};
use ennead_model::AppName;
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;
use futures::future::join_all;

use super::cluster::Cluster;

/// Timeout for a load balancer to find an application's first replica.
const NOTICED_MAX: Duration = Duration::from_secs(20);
const ANSWER_MAX: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);

impl Cluster {
    /// Waits until the load balancers send requests to an application with a route. They notice its
    /// first replica slightly later than Kubernetes. Fails if none does.
    pub(crate) async fn wait_for_requests(&self, app: &AppName) -> Result<(), CommandError> {
        let waits = self.balancers.iter().map(|host| is_late(host.as_ref(), app));
        let late = join_all(waits.collect::<Vec<_>>()).await;
        if late.is_empty() || late.contains(&false) {
            return Ok(());
        }

        let message = format!("{app} runs, but no load balancer sends requests to it");
        Err(CommandError::failed(message).hint("see `ennead status`"))
    }
}

/// Waits for one load balancer. Returns whether that was in vain.
async fn is_late(host: &dyn Host, app: &AppName) -> bool {
    let serves = || async {
        match statistics(host).await {
            // A route has the name of its application.
            Some(csv) if !haproxy::serves(&csv, app.as_str()) => Err(String::new()),
            // A load balancer that does not answer receives no requests either.
            _ => Ok(()),
        }
    };

    let is_late = clock::patiently(clock::wait_until(NOTICED_MAX, PAUSE, serves)).await.is_err();
    if is_late {
        ui::say(format!(
            "{app}: the load balancer {} does not send requests to it yet; see `ennead status`",
            host.name()
        ));
    }
    is_late
}

/// Returns the statistics of a load balancer's backends as CSV.
async fn statistics(host: &dyn Host) -> Option<String> {
    // With this protocol, curl only passes text on.
    let options = ["--silent", "--unix-socket", haproxy::SOCKET, "telnet://localhost"];
    let ask = Command::new("curl").args(options).stdin("show stat -1 2 -1\n");
    let output = clock::strictly(clock::timeout(ANSWER_MAX, host.run(&ask))).await?.ok()?;
    // The load balancer of a node without a public address has no routes.
    Some(output.stdout_text()).filter(|csv| csv.contains("\nroute_"))
}
