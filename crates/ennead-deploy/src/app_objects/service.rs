//! The Service through which load balancers and other applications reach an application.

use ennead_model::{App, Backends};
use k8s_openapi::api::core::v1::{
    ClientIPConfig, Service, ServicePort, ServiceSpec, SessionAffinityConfig,
};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::manifest::{app_labels, labelled};

/// Name of the container's HTTP port. Services refer to it, so that each version can use a
/// different number.
pub(super) const PORT_NAME: &str = "http";

/// Returns the service of an application; `None` if it has no ports. Other applications reach the
/// service by name, and load balancers through a port of each worker that has a replica. The next
/// higher port answers health checks, which tell load balancers whether a worker has a replica.
/// Kubernetes offers such a port only for services of the type `LoadBalancer`.
pub fn service(app: &App) -> Option<Service> {
    if app.port.is_none() && app.ports.is_empty() {
        return None;
    }

    let mut spec = ServiceSpec {
        type_: Some("ClusterIP".into()),
        selector: Some(app_labels(&app.name)),
        traffic_distribution: Some("PreferSameZone".into()),
        ..Default::default()
    };
    let to_http = |name, port| forward(name, port, IntOrString::String(PORT_NAME.into()));
    // As with Compose, `http://NAME:PORT` works too.
    let own = app.port.filter(|port| *port != 80 && !app.ports.contains(port));
    let own = own.map(|port| to_http(Some("own"), port));
    // Kubernetes requires names as soon as there are several ports.
    let mut http = to_http((own.is_some() || !app.ports.is_empty()).then_some(PORT_NAME), 80);

    if app.sticky {
        // For users' requests, the client is the load balancer, which has chosen the worker. Only
        // new connections renew the time, so it is the longest that Kubernetes allows.
        let client_ip = Some(ClientIPConfig { timeout_seconds: Some(86_400) });
        spec.session_affinity = Some("ClientIP".into());
        spec.session_affinity_config = Some(SessionAffinityConfig { client_ip });
    }

    if let Some(Backends::App(port)) = app.route.as_ref().map(|route| &route.backends) {
        http.node_port = Some(i32::from(*port));
        spec.type_ = Some("LoadBalancer".into());
        spec.external_traffic_policy = Some("Local".into());
        spec.health_check_node_port = Some(i32::from(*port) + 1);
        // Otherwise, each of `ports` would get a random port on the workers, which could be one
        // that load balancers send another application's users to.
        spec.allocate_load_balancer_node_ports = Some(false);
    }

    let tcp = app.ports.iter().map(|&port| {
        forward(Some(format!("tcp-{port}").as_str()), port, IntOrString::Int(port.into()))
    });
    spec.ports = Some(app.port.map(|_| http).into_iter().chain(own).chain(tcp).collect());
    let metadata = labelled(app.name.as_str(), app_labels(&app.name));
    Some(Service { metadata, spec: Some(spec), status: None })
}

fn forward(name: Option<&str>, port: u16, target: IntOrString) -> ServicePort {
    let name = name.map(str::to_owned);
    ServicePort { name, port: port.into(), target_port: Some(target), ..Default::default() }
}
