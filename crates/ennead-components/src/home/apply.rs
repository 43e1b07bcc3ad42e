//! Decides on a node when a primary may return.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_guard::status::{Faults, STATUS_PATH};
use ennead_host::{Agent, Command, Host, clock};
use ennead_model::NodeName;
use serde::{Deserialize, Serialize};

use crate::component::ComponentError;

/// The lock against simultaneous changes on a node.
pub const LOCK_PATH: &str = "/run/lock/ennead-change";
/// The file that says who holds that lock.
pub const HOLDER_PATH: &str = "/run/ennead-change";
/// The file with the Unix time before which no primary returns to this node. It is locked during a
/// return.
pub const STAY_PATH: &str = "/var/lib/ennead-stay";
const TAKE_OVER_MAX: Duration = Duration::from_mins(2);

/// Runs its last arguments, unless a drill or another change is in progress.
const TAKE_OVER: &str = r#"stay=$1 lock=$2 holder=$3 mark=$4 component=$5
exec 8>> "$stay" 9>> "$lock"
flock -n 8 && [ "0$(cat "$stay")" -lt "$(date +%s)" ] && flock -n 9 || exit 0
printf 'the primary of %s returns to the home site' "$component" > "$holder"
rm "$mark"
echo started
shift 5
exec "$@""#;

/// Returns the command that waits for a return in progress, and keeps primaries from returning to
/// its node for some time.
pub fn stay(time: Duration) -> Command {
    let script = r#"exec 8>> "$1"; flock -w 25 8; echo $(($(date +%s) + $2)) > "$1"; sync "$1""#;
    Command::new("sh").args(["-c", script, "sh", STAY_PATH, &time.as_secs().to_string()])
}

/// Arguments of the actions `return-home` and `take-over`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Return {
    /// This node's name.
    pub node: String,
    /// The addresses of the instances at home.
    pub home: Vec<Ipv4Addr>,
    /// The number of all instances.
    pub instances: usize,
    /// Their nodes. The units of earlier versions name none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeName>,
}

impl Return {
    /// Returns whether the network of any instance is bad or unreliable, or its disk is full. The
    /// primary may go to another one than this, and a switchover needs the replicas.
    async fn is_any_unfit(&self, host: &dyn Host) -> Result<bool, ComponentError> {
        let file = host.read(STATUS_PATH.into()).await?.unwrap_or_default();
        let faults = Faults::in_file(&file, clock::now());
        let mut bad = faults.bad_network.union(&faults.unreliable).chain(&faults.full_disk);
        Ok(bad.any(|node| self.nodes.is_empty() || self.nodes.contains(node)))
    }

    /// Runs the component's action `take-over` if a takeover is possible now and was also possible
    /// at the last check. Returns whether the action ran.
    pub(crate) async fn when_settled(
        &self,
        host: &dyn Host,
        component: &str,
        is_possible: bool,
    ) -> Result<bool, ComponentError> {
        let is_possible = is_possible && !self.is_any_unfit(host).await?;
        let mark = format!("/run/ennead-{component}-may-return");
        let was_possible = host.read(mark.as_str().into()).await?.is_some();
        if is_possible != was_possible {
            host.run_ok(&Command::new(if is_possible { "touch" } else { "rm" }).arg(&mark)).await?;
        }
        if !(is_possible && was_possible) {
            return Ok(false);
        }

        let take_over =
            Command::new("sh").args(["-ec", TAKE_OVER, "sh", STAY_PATH, LOCK_PATH, HOLDER_PATH]);
        let action = Agent::Act.command().args([component, "take-over"]);
        let action = action.arg(serde_json::json!(self).to_string());
        let take_over = take_over.args([&mark, component]).args(action.into_argv());
        let has_run = !host.run_ok(&take_over.deadline(TAKE_OVER_MAX)).await?.stdout.is_empty();
        if has_run {
            tracing::info!(component, "the primary is back in the home site");
        }
        Ok(has_run)
    }
}
