//! Which links are encrypted, as far as the platform shows it.

use ennead_console::audit_report::Section;
use ennead_model::{Inventory, components};
use ennead_platform::database::query;
use ennead_platform::session::Session;

const ABOUT: &str = "As observed now. The private networks are Hetzner's.";
/// Sessions from loopback come out of a TLS tunnel on the same node.
const SESSIONS: &str =
    "SELECT CASE WHEN backend_type = 'walsender' THEN 'replicas' ELSE 'clients' END,
    count(*) FILTER (WHERE ssl), count(*) FROM pg_stat_activity JOIN pg_stat_ssl USING (pid)
    WHERE NOT client_addr << '127.0.0.0/8' GROUP BY 1 ORDER BY 1";

pub(super) async fn section(session: &Session, inventory: &Inventory) -> Section {
    let mut section = Section::new("Which links are encrypted", ABOUT, &["Link", "Encryption"]);
    let fleet = &session.spec().fleet;

    for node in fleet.running(components::POSTGRES).map(|it| &it.name) {
        match query(session, node, SESSIONS).await {
            Ok(answer) => {
                for line in answer.lines() {
                    let [who, secured, all] = line.split('|').collect::<Vec<_>>()[..] else {
                        continue;
                    };
                    let link = format!("PostgreSQL on {node}, {who}");
                    section.rows.push(vec![link, format!("TLS on {secured} of {all} connections")]);
                }
            }
            Err(error) => section.gaps.push(format!("{node} is not known: {}.", error.message)),
        }
    }

    let tunnels = [
        ("Between sites", components::WIREGUARD, fleet.sites.len() > 1),
        ("Within a site, unless it has TLS", components::MESH, fleet.nodes.len() > 1),
    ];
    for (link, component, _) in tunnels.into_iter().filter(|(_, _, exists)| *exists) {
        let instances = fleet.nodes.keys().map(|it| inventory.observation(it.as_str(), component));
        let healthy = instances.flatten().filter(|it| it.is_healthy()).count();
        let text = format!("WireGuard, healthy on {healthy} of {} servers", fleet.nodes.len());
        section.rows.push(vec![link.to_owned(), text]);
    }
    section
}
