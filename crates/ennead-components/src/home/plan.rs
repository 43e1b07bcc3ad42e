//! The timers of instances in the home site.

use askama::Template;
use ennead_model::{ComponentName, Node, OnChange};

use super::{Return, WITH_PRIMARY};
use crate::action::{file, unit, unit_off};
use crate::render::render;
use crate::{Context, Declaration};

#[derive(Template)]
#[template(path = "home/templates/return-home.service", escape = "none")]
struct Service<'a> {
    component: &'a ComponentName,
    arguments: String,
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let fleet = context.fleet;
    let mut declaration = Declaration::default();

    for component in WITH_PRIMARY.into_iter().filter(|it| node.components.contains(*it)) {
        let name = format!("ennead-{component}-home");
        let timer = format!("{name}.timer");

        if !fleet.is_at_home(component, node) {
            declaration.units.push(unit_off(&timer));
            continue;
        }

        let at_home = fleet.running(component).filter(|other| other.site == node.site);
        let arguments = Return {
            node: node.name.to_string(),
            home: at_home.map(|other| other.address).collect(),
            instances: fleet.running(component).count(),
            nodes: fleet.running(component).map(|other| other.name.clone()).collect(),
        };
        let service = Service { component, arguments: serde_json::json!(arguments).to_string() };

        let timer_path = format!("/etc/systemd/system/{timer}");
        declaration.files.extend([
            file(&format!("/etc/systemd/system/{name}.service"), render(&service)),
            file(&timer_path, include_str!("templates/return-home.timer")),
        ]);
        declaration.units.push(unit(&timer, OnChange::Restart, &[timer_path.into()]));
    }

    declaration
}
