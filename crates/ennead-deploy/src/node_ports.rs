//! Keeps running applications on their ports of the workers.
//!
//! The spec derives a port from each name. If two names lead to the same one, the first gets it, so
//! adding or removing one application can give another a port on which it does not answer.

use ennead_model::{Backends, Fleet};
use ennead_terminal::error::CommandError;

use super::objects::Service;
use super::objects::prelude::*;

/// Fails if the fleet gives an application another port than its running service has.
pub(super) fn refuse_to_move(fleet: &Fleet, services: &[Service]) -> Result<(), CommandError> {
    let mut moved = Vec::new();
    for service in services {
        let Some((name, running)) = service.app().zip(service.node_port()) else { continue };
        let route = fleet.apps.get(name).and_then(|app| app.route.as_ref());
        if route.is_some_and(|route| route.backends != Backends::App(running)) {
            moved.push((name, running));
        }
    }
    if moved.is_empty() {
        return Ok(());
    }

    let names: Vec<&str> = moved.iter().map(|(name, _)| *name).collect();
    let mut error = CommandError::blocked(format!(
        "running applications would get another port on the workers, and so no requests: {}",
        names.join(", ")
    ));
    for (name, port) in moved {
        error = error.hint(format!("to keep its port, set `node_port = {port}` in [apps.{name}]"));
    }
    Err(error)
}

#[cfg(test)]
mod tests {
    use ennead_model::Catalogue;
    use ennead_spec::parse_spec;

    use super::*;
    use crate::app_objects::service;

    /// Returns a fleet with applications of these names and further keys.
    fn fleet(apps: &[(&str, &str)]) -> Fleet {
        let mut parts = vec![include_str!("../../../examples/starter.toml").to_owned()];
        for (name, more) in apps {
            parts.push(format!("[apps.{name}]\nimage = \"a\"\nport = 80\npath = \"/{name}\""));
            parts.push((*more).to_owned());
        }
        parse_spec(&parts.join("\n"), Catalogue::embedded()).spec.unwrap().fleet
    }

    fn services(fleet: &Fleet) -> Vec<Service> {
        fleet.apps.values().filter_map(service).collect()
    }

    #[test]
    fn a_running_application_keeps_its_port() {
        // Both names lead to the port 31530.
        let (alone, both) = (fleet(&[("shop", "")]), fleet(&[("app-674", ""), ("shop", "")]));
        assert!(refuse_to_move(&alone, &services(&alone)).is_ok());
        assert!(refuse_to_move(&both, &services(&alone)).is_err());
        assert!(refuse_to_move(&alone, &services(&both)).is_err());

        let kept = fleet(&[("app-674", ""), ("shop", "node_port = 31530")]);
        assert!(refuse_to_move(&kept, &services(&alone)).is_ok());
        assert!(refuse_to_move(&alone, &services(&kept)).is_ok());
    }
}
