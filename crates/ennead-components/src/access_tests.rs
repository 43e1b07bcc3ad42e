//! Checks that every port which pods reach says how its clients log in.

use std::collections::BTreeSet;

use ennead_model::{NodeAction, RunningApp};

use crate::access::{admits_containers, openings};
use crate::orders::everything;
use crate::{ALL, Context, Options};

/// What a client has to show at a port.
enum Login {
    /// A password or a token. This text in a file of the platform asks for it.
    Required(&'static str),
    /// Nothing, for this reason. Nobody can log in there.
    None(&'static str),
}

const POOLER: Login = Login::Required("auth_type = scram-sha-256");
const POSTGRES: Login = Login::Required("/32 scram-sha-256");

/// The ports that pods reach and the internet does not, by their purpose.
const PORTS: [(&str, Login); 10] = [
    ("the primary", POOLER),
    ("replicas", POOLER),
    ("the primary for pods", POOLER),
    ("the primary without the pooler", POSTGRES),
    ("pods' sessions", POSTGRES),
    ("pods' sessions with replicas", POSTGRES),
    ("a cache for pods", Login::Required("user default on >")),
    (
        "the API of Kubernetes",
        Login::Required("anonymous: { enabled: true, conditions: [{ path: /readyz }] }"),
    ),
    ("names for pods", Login::None("DNS has no login, and nothing can be changed through it")),
    ("logs that containers ship", Login::None("it only adds lines, as a pod's output does")),
];

/// Settings of Valkey, PostgreSQL and PgBouncer that let anybody in.
const NO_PASSWORD: [&str; 3] = [" nopass", " trust\n", "auth_type = any"];

#[test]
fn every_port_for_pods_says_how_clients_log_in() {
    let (mut fleet, options) = (everything(), Options::default());
    let (name, cache) = ("shop".parse().unwrap(), "shop".parse().ok());
    fleet.leaving_apps.push(RunningApp { name, route: None, database: None, cache });
    let context = Context::new(&fleet, &options);
    let node = fleet.nodes.values().next().unwrap();

    let mut reached = BTreeSet::new();
    for port in openings(&context, node).into_iter().map(|opening| opening.port) {
        if port.peers != crate::Peers::World && admits_containers(&context, &port, node, node) {
            reached.insert(port.purpose);
        }
    }
    let listed: BTreeSet<String> = PORTS.iter().map(|(purpose, _)| (*purpose).to_owned()).collect();
    assert_eq!(reached, listed, "give the port a login, and add it to PORTS");

    let mut files = String::new();
    for action in ALL.iter().flat_map(|component| component.declare(&context, node).files) {
        if let NodeAction::File { path, content, .. } = action {
            for setting in NO_PASSWORD {
                assert!(!content.contains(setting), "{path} has {setting:?}");
            }
            files += &content;
        }
    }

    for (purpose, login) in PORTS {
        match login {
            Login::Required(text) => assert!(files.contains(text), "{purpose}: no {text:?}"),
            Login::None(why) => assert!(!why.is_empty(), "{purpose}"),
        }
    }
}
