//! Brings a primary back to the home site.
//!
//! Each instance at home has a timer, and asks for the role itself. While a command changes the platform, it holds a lock on
//! these nodes, until they reboot. So a primary never returns to a node that has just handed it over.

use std::net::Ipv4Addr;

use askama::Template;
use ennead_host::{Command, Host};
use ennead_model::{Fleet, Node, OnChange};
use serde::{Deserialize, Serialize};

use crate::action::{file, unit, unit_off};
use crate::component::ComponentError;
use crate::render::render;
use crate::{Context, Declaration, postgres, valkey};

/// The lock against simultaneous changes on a node, and the file that says who holds it.
pub const CHANGE_LOCK: [&str; 2] = ["/run/lock/ennead-change", "/run/ennead-change"];

/// Arguments of the verbs `return-home` and `take-over`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Return {
    /// This node's name.
    pub node: String,
    /// The addresses of the instances at home.
    pub home: Vec<Ipv4Addr>,
    /// The number of all instances.
    pub instances: usize,
}

#[derive(Template)]
#[template(path = "templates/return-home.service", escape = "none")]
struct Service<'a> {
    component: &'a str,
    arguments: String,
}

/// Returns whether a node may ask for a primary's role by itself.
pub fn may_take_over(fleet: &Fleet, node: &Node) -> bool {
    [postgres::NAME, valkey::NAME]
        .iter()
        .any(|component| node.components.contains(*component) && fleet.is_at_home(component, node))
}

/// Adds the timer to an instance at home, and a metric for alerts to the others.
pub(crate) fn declare(to: &mut Declaration, context: &Context<'_>, node: &Node, component: &str) {
    let fleet = context.fleet;
    let name = format!("ennead-{component}-home");
    let timer = format!("{name}.timer");
    if fleet.is_away(component, node) {
        to.samples = format!("{}    echo 'ennead_{component}_away_from_home 1'\n", to.samples);
    }
    if !fleet.is_at_home(component, node) {
        to.units.push(unit_off(&timer));
        return;
    }
    let at_home = fleet.running(component).filter(|other| other.site == node.site);
    let arguments = Return {
        node: node.name.to_string(),
        home: at_home.map(|other| other.address).collect(),
        instances: fleet.running(component).count(),
    };
    let service = Service { component, arguments: serde_json::json!(arguments).to_string() };
    let timer_path = format!("/etc/systemd/system/{timer}");
    to.files.extend([
        file(&format!("/etc/systemd/system/{name}.service"), render(&service)),
        file(&timer_path, include_str!("templates/return-home.timer")),
    ]);
    to.units.push(unit(&timer, OnChange::Restart, &[timer_path.into()]));
}

impl Return {
    pub(crate) fn read(
        component: &'static str,
        arguments: &serde_json::Value,
    ) -> Result<Self, ComponentError> {
        Self::deserialize(arguments).map_err(|error| ComponentError::Answer {
            component,
            what: format!("arguments of \"return-home\": {error}"),
        })
    }

    /// Runs the component's verb `take-over`, if that was also possible at the last check and no command holds the lock.
    /// Returns whether it did.
    pub(crate) async fn when_settled(
        &self,
        host: &dyn Host,
        component: &str,
        is_possible: bool,
    ) -> Result<bool, ComponentError> {
        let mark = format!("/run/ennead-{component}-may-return");
        let was_possible = host.read(mark.as_str().into()).await?.is_some();
        if is_possible != was_possible {
            host.run_ok(&Command::new(if is_possible { "touch" } else { "rm" }).arg(&mark)).await?;
        }
        if !(is_possible && was_possible) {
            return Ok(false);
        }
        let script = r#"exec 9>> "$1"; flock -n 9 || exit 0
            printf 'the primary of %s returns to the home site' "$4" > "$2"
            rm "$3"; echo started; exec /usr/local/bin/ennead node act "$4" take-over "$5""#;
        let take_over = Command::new("sh").args(["-ec", script, "sh"]).args(CHANGE_LOCK);
        let take_over = take_over.args([&mark, component, &serde_json::json!(self).to_string()]);
        let has_run = !host.run_ok(&take_over.deadline(TAKE_OVER_MAX)).await?.stdout.is_empty();
        if has_run {
            tracing::info!(component, "the primary is back in the home site");
        }
        Ok(has_run)
    }
}

const TAKE_OVER_MAX: std::time::Duration = std::time::Duration::from_mins(2);
