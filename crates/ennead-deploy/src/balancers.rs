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

/// Whether a load balancer sends requests to an application.
#[derive(PartialEq, Eq)]
enum Verdict {
    Sends,
    Late,
    /// It does not answer, or has no routes.
    Unknown,
}

impl Cluster {
    /// Waits until the load balancers send requests to an application with a route. They notice its
    /// first replica slightly later than Kubernetes. Names those that do not, or cannot be asked.
    /// Fails if some answer, and none of them does.
    pub(crate) async fn wait_for_requests(&self, app: &AppName) -> Result<(), CommandError> {
        let waits = self.balancers.iter().map(|host| wait_for_one(host.as_ref(), app));
        let verdicts = join_all(waits.collect::<Vec<_>>()).await;
        if verdicts.contains(&Verdict::Sends) || !verdicts.contains(&Verdict::Late) {
            return Ok(());
        }

        let message = format!("{app} runs, but no load balancer sends requests to it");
        Err(CommandError::failed(message).hint("see `ennead status`"))
    }
}

async fn wait_for_one(host: &dyn Host, app: &AppName) -> Verdict {
    let ask = || async {
        match statistics(host).await {
            // A route has the name of its application.
            Some(csv) if haproxy::serves(&csv, app.as_str()) => Ok(Verdict::Sends),
            Some(_) => Err(String::new()),
            // A node that is lost must not hold up every deploy.
            None => Ok(Verdict::Unknown),
        }
    };
    let waited = clock::patiently(clock::wait_until(NOTICED_MAX, PAUSE, ask)).await;
    let (verdict, node) = (waited.unwrap_or(Verdict::Late), host.name());

    match verdict {
        Verdict::Sends => {}
        Verdict::Late => ui::say(format!(
            "{app}: the load balancer {node} does not send requests to it yet; see `ennead status`"
        )),
        Verdict::Unknown => ui::say(format!(
            "{app}: not checked whether {node} sends requests to it: no load balancer with routes \
             answers there"
        )),
    }
    verdict
}

/// Returns the statistics of a load balancer's backends as CSV.
async fn statistics(host: &dyn Host) -> Option<String> {
    // With this protocol, curl only passes text on.
    let options = ["--silent", "--unix-socket", haproxy::PUBLIC_SOCKET, "telnet://localhost"];
    let ask = Command::new("curl").args(options).stdin("show stat -1 2 -1\n");
    let output = clock::strictly(clock::timeout(ANSWER_MAX, host.run(&ask))).await?.ok()?;
    // The load balancer of a node without a public address has no routes.
    Some(output.stdout_text()).filter(|csv| csv.contains("\nroute_"))
}
