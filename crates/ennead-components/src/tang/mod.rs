//! Helps other nodes to unlock their disks. See `README.md`.

use ennead_model::{ComponentName, Condition, Node, NodeAction, OnChange, Question, components};

pub use crate::NoOptions as Options;
use crate::action::{file, script, succeeds, tcp, unit, unit_off};
use crate::disks::{HELPER_PORT, encrypts_nothing, key_generation};
use crate::{Component, Context, Declaration, Peers};

const NAME: &ComponentName = components::TANG;
const SOCKET: &str = "ennead-tang.socket";
const SOCKET_PATH: &str = "/etc/systemd/system/ennead-tang.socket";
const SERVICE_PATH: &str = "/etc/systemd/system/ennead-tang@.service";
const RENEW_PATH: &str = "/etc/ennead/renew-tang";
const GENERATION_PATH: &str = "/etc/ennead/tang-generation";
/// A copy of [`GENERATION_PATH`] from when the keys were made.
const RENEWED_PATH: &str = "/var/lib/tang/generation";
const DEADLINE_S: u32 = 30;

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::FIREWALL, components::WIREGUARD],
    everywhere: |context| context.options.disks.encrypted,
    can_leave: encrypts_nothing,
    ..Component::new(NAME, &declare)
};

fn declare(_: &Context<'_>, node: &Node) -> Declaration {
    let address = format!("{}:{HELPER_PORT}", node.address);
    let socket = format!(
        "# Written by ennead.\n[Socket]\nListenStream={address}\nFreeBind=true\nAccept=true\n\n\
         [Install]\nWantedBy=sockets.target\n"
    );

    Declaration {
        packages: vec![NAME.to_string()],
        files: vec![
            file(SOCKET_PATH, socket),
            file(SERVICE_PATH, include_str!("templates/ennead-tang@.service")),
            file(GENERATION_PATH, key_generation(node)),
            script(RENEW_PATH, include_str!("templates/renew-tang")),
        ],
        prepare: vec![NodeAction::Command {
            argv: [RENEW_PATH, GENERATION_PATH, RENEWED_PATH].map(str::to_owned).to_vec(),
            stdin: None,
            user: "root".to_owned(),
            unless: Some(succeeds(&["cmp", "--quiet", GENERATION_PATH, RENEWED_PATH])),
            deadline_s: DEADLINE_S,
        }],
        // Debian's own socket would take port 80.
        units: vec![
            unit_off("tangd.socket"),
            unit(SOCKET, OnChange::Restart, &[SOCKET_PATH.into()]),
        ],
        ports: vec![tcp(HELPER_PORT, Peers::Fleet, "unlocking the disks of other nodes")],
        // Each request gets a process of its own, for 30 s at most. So there is none to restart.
        health: Some(Condition::Answers {
            unit: SOCKET.to_owned(),
            question: Question::Tang,
            address,
        }),
        health_deadline_s: DEADLINE_S,
        ..Declaration::default()
    }
}
