//! Describes what servers do, for people who do not know the components by name.

use ennead_console::view::Duty;
use ennead_model::{Role, components};
use ennead_platform::status::ComponentStatus;

/// The components' duties, the most important first. Other components only support these, and are
/// shown only if they are unhealthy.
const DUTIES: [(&str, &str); 9] = [
    (components::POSTGRES.as_str(), "Database"),
    (components::VALKEY.as_str(), "Cache"),
    (components::HAPROXY.as_str(), "Load balancer"),
    (components::KUBERNETES.as_str(), "Kubernetes"),
    (components::KUBELET.as_str(), "Applications"),
    (components::PROMETHEUS.as_str(), "Monitoring"),
    (components::BACKUP.as_str(), "Backups"),
    (components::LOGS.as_str(), "Logs"),
    (components::REGISTRY.as_str(), "Images"),
];

/// Returns the duties of a server that runs these components. Those for which it is the primary
/// come first.
pub(super) fn duties(components: &[ComponentStatus], address: Option<String>) -> Vec<Duty> {
    let duty = |(name, text): &(&str, &str)| {
        let component = components.iter().find(|it| it.name == *name)?;
        let leads = (component.role == Some(Role::Primary)).then(|| Role::Primary.to_string());
        Some(Duty { text: (*text).to_owned(), leads })
    };
    let mut duties: Vec<Duty> = DUTIES.iter().filter_map(duty).collect();
    duties.extend(address.map(|ip| Duty { text: "Public address".to_owned(), leads: Some(ip) }));
    duties.sort_by_key(|duty| duty.leads.is_none());
    duties
}
