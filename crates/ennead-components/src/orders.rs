//! The layer above the components: no component or shared part uses it.
//!
//! It derives orders, required secrets and certificates, and packages from the declarations, and
//! adds to each order the moves that `disks` requires. All of this uses the same declarations, so
//! that orders, the CA, the vault and the lab's image cannot disagree.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use ennead_model::fleet::Prefix;
use ennead_model::outline::short_digest;
use ennead_model::{
    Fleet, Node, NodeAction, NodeName, NodeOrder, Ref, RefKind, Site, SiteName, TierName,
};

use crate::disks::{self, Moves};
use crate::notice::STORAGE;
use crate::{
    ALL, Certificate, Component, Context, Declaration, Options, SecretRequest, components_of,
};

/// Mode of a certificate, which is not secret.
const CERTIFICATE_MODE: u32 = 0o644;
/// Mode of a private key that only its owner can read.
const KEY_MODE: u32 = 0o600;
/// Mode of a private key that root owns and a service's group can read.
const KEY_MODE_GROUP: u32 = 0o640;

/// The secrets and certificates that must exist before orders can be resolved.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RequiredCredentials {
    /// Secrets of the whole platform.
    pub secrets: BTreeSet<SecretRequest>,
    /// Leaf certificates by node, in the order of the components.
    pub certificates: BTreeMap<NodeName, Vec<Certificate>>,
}

/// Returns the order for a component on a node, with generation 0 and without a digest: the planner
/// fills in both.
///
/// The actions have the same sequence as the declaration's fields. The last action waits until the
/// component is healthy. If the declaration has `confirm` actions, this wait is the last of those.
pub fn order_for(component: &Component, context: &Context<'_>, node: &Node) -> NodeOrder {
    let declaration = component.declare(context, node);
    let name = component.name.clone();
    let mut order = NodeOrder::new(&context.fleet.platform, node.name.clone(), name);
    order.health.clone_from(&declaration.health);

    let moves = disks::moves(component, context, node, &declaration);
    let mut topics = (component.topics)(context, node);
    topics.insert(STORAGE.to_owned(), storage(&moves));
    order.topics = topics.into_iter().map(|(name, text)| (name, short_digest(&text))).collect();

    add_actions(&mut order, declaration, moves);
    order
}

/// Returns a text that changes with the directories that move, but not with the units.
fn storage(moves: &Moves) -> String {
    let all = moves.keys.iter().chain(&moves.data);
    let commands = all.filter(|action| matches!(action, NodeAction::Command { .. }));
    commands.map(NodeAction::summary).collect()
}

fn add_actions(order: &mut NodeOrder, declaration: Declaration, moves: Moves) {
    let (node, actions) = (&order.node, &mut order.actions);

    actions.extend(declaration.artifacts.into_iter().map(|id| NodeAction::Artifact { id }));
    if !declaration.packages.is_empty() {
        actions.push(NodeAction::Packages { names: declaration.packages });
    }
    actions.extend(declaration.users);
    actions.extend(moves.keys);
    actions.extend(declaration.directories);
    actions.extend(declaration.certificates.iter().flat_map(|leaf| certificate_files(leaf, node)));

    actions.extend(declaration.files);
    for action in declaration.priorities.iter().flat_map(|(unit, priority)| priority.drop_in(unit))
    {
        // The component may already declare the directory, for a drop-in of its own.
        if !actions.contains(&action) {
            actions.push(action);
        }
    }

    actions.extend(declaration.sysctls);
    if !moves.data.is_empty() {
        actions.extend(declaration.before_move);
    }
    actions.extend(moves.data);

    actions.extend(declaration.prepare);
    actions.extend(declaration.units);
    actions.extend(declaration.finish);

    order.confirm = declaration.confirm;
    if let Some(condition) = declaration.health {
        let deadline_s = declaration.health_deadline_s;
        let last = if order.confirm.is_empty() { actions } else { &mut order.confirm };
        last.push(NodeAction::WaitUntil { condition, deadline_s });
    }
}

fn certificate_files(certificate: &Certificate, node: &NodeName) -> [NodeAction; 2] {
    let name = format!("{}/{node}", certificate.name);
    let group_may_read = certificate.owner == "root" && certificate.group != "root";
    let file = |path: &camino::Utf8PathBuf, kind, mode, secret| NodeAction::File {
        path: path.clone(),
        content: Ref::new(kind, &name).to_string(),
        owner: certificate.owner.clone(),
        group: certificate.group.clone(),
        mode,
        secret,
    };

    let key_mode = if group_may_read { KEY_MODE_GROUP } else { KEY_MODE };
    [
        file(&certificate.cert_path, RefKind::Cert, CERTIFICATE_MODE, false),
        file(&certificate.key_path, RefKind::Key, key_mode, true),
    ]
}

/// Returns the secrets of the platform and the certificates of each node.
pub fn wanted(context: &Context<'_>) -> RequiredCredentials {
    let mut wanted = RequiredCredentials::default();
    for node in context.fleet.nodes.values() {
        let certificates = wanted.certificates.entry(node.name.clone()).or_default();
        for component in components_of(context, node) {
            let declaration = component.declare(context, node);
            wanted.secrets.extend(declaration.secrets);
            certificates.extend(declaration.certificates);
        }
    }
    wanted
}

/// Returns the Debian packages that all components need with default options, sorted. An image with
/// these packages lets new nodes start without downloads.
pub fn image_packages() -> Vec<String> {
    let fleet = everything();
    let options = Options::default();
    let context = Context::new(&fleet, &options);

    let packages: BTreeSet<String> = fleet
        .nodes
        .values()
        .flat_map(|node| ALL.iter().map(|component| component.declare(&context, node)))
        .flat_map(|declaration| declaration.packages)
        .collect();
    packages.into_iter().collect()
}

/// Returns the smallest fleet in which every component runs: two sites with one node each.
pub(crate) fn everything() -> Fleet {
    let mut fleet = Fleet { platform: "image".to_owned(), ..Fleet::default() };
    for index in 1..=2_u8 {
        let label = format!("image-{index}");
        let name = NodeName::new(label.as_str()).expect("a label");
        let site = SiteName::new(label.as_str()).expect("a label");
        let private_prefix = Prefix { address: Ipv4Addr::new(10, index, 0, 0), bits: 24 };
        let node = Node {
            name: name.clone(),
            site: site.clone(),
            tier: TierName::new("image").expect("a label"),
            server_type: String::new(),
            address: Ipv4Addr::new(10, index, 0, 11),
            memory_bytes: 4 << 30,
            cores: 2,
            components: ALL.iter().map(|component| component.name.clone()).collect(),
            backups: false,
        };
        let (location, network_zone) = (label.clone(), label);
        let place = Site { name: site.clone(), location, network_zone, private_prefix };
        fleet.sites.insert(site, place);
        fleet.nodes.insert(name, node);
    }
    fleet
}

#[cfg(test)]
mod tests {
    use ennead_model::OnChange;
    use ennead_model::reference::references;

    use super::*;
    use crate::kubernetes::Distribution;
    use crate::leaf::CA_PATH;

    #[test]
    fn every_component_has_a_valid_name_and_follows_its_dependencies() {
        let mut earlier = BTreeSet::new();
        for component in ALL {
            assert!(
                ennead_model::ComponentName::new(component.name.as_str()).is_ok(),
                "{}",
                component.name
            );
            for needed in component.after {
                assert!(earlier.contains(needed), "{} needs {needed}", component.name);
            }
            earlier.insert(component.name);
        }
    }

    #[test]
    fn orders_repeat_byte_for_byte_and_end_with_health() {
        let (fleet, options) = (everything(), Options::default());
        let context = Context::new(&fleet, &options);

        for node in fleet.nodes.values() {
            for component in components_of(&context, node) {
                let order = order_for(component, &context, node);
                assert_eq!(order, order_for(component, &context, node));
                assert_eq!(order.generation, 0);
                let waits =
                    matches!(order.all_actions().last(), Some(NodeAction::WaitUntil { .. }));
                assert_eq!(waits, order.health.is_some(), "{}", component.name);
                order.references().unwrap();
            }
        }
    }

    /// In an upgrade, the other members get a new script only after the first has changed.
    #[test]
    fn no_member_waits_for_a_script_of_its_component() {
        let (fleet, options) = (everything(), Options::default());
        let context = Context::new(&fleet, &options);
        let node = fleet.nodes.values().next().unwrap();

        for component in components_of(&context, node) {
            let gates = serde_json::to_string(&component.gates(&context, node)).unwrap();
            for action in component.declare(&context, node).files {
                if let NodeAction::File { path, .. } = action {
                    assert!(!gates.contains(&format!(r#""argv":["{path}""#)), "{path}");
                }
            }
        }
    }

    /// A service gets a new CA only through an order, and the order changes only if it also
    /// contains certificates from that CA.
    #[test]
    fn a_service_that_trusts_the_ca_reloads_for_a_new_one() {
        let (fleet, options) = (everything(), Options::default());
        let context = Context::new(&fleet, &options);
        let Some(node) = fleet.nodes.values().next() else { panic!("a node") };

        let mut trusting = BTreeSet::new();
        for component in ALL.iter().filter(|component| component.name.as_str() != "base") {
            let declaration = component.declare(&context, node);
            let trusts = |file: &NodeAction| file.texts().iter().any(|it| it.contains(CA_PATH));
            if !declaration.files.iter().any(trusts) {
                continue;
            }

            let watches = |unit: &NodeAction| match unit {
                NodeAction::Unit { watches, on_change, .. } => {
                    *on_change != OnChange::Nothing && watches.iter().any(|it| it == CA_PATH)
                }
                _ => false,
            };
            assert!(declaration.units.iter().any(watches), "{}", component.name);
            assert!(!declaration.certificates.is_empty(), "{}", component.name);

            trusting.insert(component.name);
        }
        assert!(
            trusting.contains(ennead_model::components::ETCD) && trusting.len() >= 3,
            "{trusting:?}"
        );
    }

    #[test]
    fn a_priority_belongs_to_a_unit_of_the_same_component() {
        let (fleet, options) = (everything(), Options::default());
        let context = Context::new(&fleet, &options);
        let Some(node) = fleet.nodes.values().next() else { panic!("a node") };

        for declaration in ALL.iter().map(|component| component.declare(&context, node)) {
            for (unit, _) in &declaration.priorities {
                let starts_it = |action: &NodeAction| matches!(action, NodeAction::Unit { name, running: true, .. } if name == unit);
                assert!(declaration.units.iter().any(starts_it), "{unit}");
            }
        }
    }

    #[test]
    fn secrets_are_only_in_secret_files() {
        use RefKind::{
            CloudToken, Generations, HostKey, Key, OtherSecret, Scram, Secret, SupabaseKey,
            WgPrivate,
        };
        let secrets = [
            CloudToken,
            Generations,
            HostKey,
            Key,
            OtherSecret,
            Scram,
            Secret,
            SupabaseKey,
            WgPrivate,
        ];

        let (fleet, mut options) = (everything(), Options::default());
        for distribution in [Distribution::Kube, Distribution::K3s] {
            options.kubernetes.distribution = distribution;
            let context = Context::new(&fleet, &options);
            let Some(node) = fleet.nodes.values().next() else { panic!("a node") };
            for component in ALL {
                for action in order_for(component, &context, node).all_actions() {
                    let is_secret = matches!(action, NodeAction::File { secret: true, .. });
                    let references =
                        action.texts().into_iter().flat_map(|it| references(it).unwrap());
                    let public = references
                        .filter(|reference| !is_secret && secrets.contains(&reference.kind));
                    assert_eq!(public.collect::<Vec<_>>(), [], "{}", action.summary());
                }
            }
        }
    }

    #[test]
    fn private_keys_are_secret_files_and_certificates_are_not() {
        let certificate = Certificate {
            name: "web".to_owned(),
            common_name: "n1".to_owned(),
            organization: String::new(),
            dns_names: Vec::new(),
            addresses: Vec::new(),
            usage: crate::Usage::Server,
            cert_path: "/etc/web/web.pem".into(),
            key_path: "/etc/web/web.key".into(),
            owner: "root".to_owned(),
            group: "web".to_owned(),
        };

        let node = NodeName::new("n1").unwrap();
        let [cert, key] = certificate_files(&certificate, &node);
        assert_eq!(cert.texts(), ["@{cert:web/n1}"]);
        assert_eq!(key.texts(), ["@{key:web/n1}"]);
        assert!(matches!(key, NodeAction::File { mode: 0o640, secret: true, .. }));
        assert!(matches!(cert, NodeAction::File { mode: 0o644, secret: false, .. }));
    }
}
