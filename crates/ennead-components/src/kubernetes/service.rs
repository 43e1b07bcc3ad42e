//! The Service through which load balancers and other applications reach an application.

use ennead_model::{App, Backends};
use serde_json::{Value, json};

/// Name of the container's HTTP port. Services refer to it, so that each version can use a
/// different number.
pub(super) const PORT_NAME: &str = "http";

/// Returns the service of an application; `None` if it has no ports. Other applications reach the
/// service by name, and load balancers through a port of each worker that has a replica. The next
/// higher port answers health checks, which tell load balancers whether a worker has a replica.
/// Kubernetes offers such a port only for services of the type `LoadBalancer`.
pub fn service(app: &App) -> Option<Value> {
    if app.port.is_none() && app.ports.is_empty() {
        return None;
    }

    let mut http = json!({ "port": 80, "targetPort": PORT_NAME });
    let mut spec = json!({
        "type": "ClusterIP", "selector": { "app": app.name },
        "trafficDistribution": "PreferSameZone",
    });
    // As with Compose, `http://NAME:PORT` works too.
    let own = app.port.filter(|port| *port != 80 && !app.ports.contains(port));
    let own = own.map(|port| json!({ "name": "own", "port": port, "targetPort": PORT_NAME }));
    if own.is_some() || !app.ports.is_empty() {
        // Kubernetes requires names as soon as there are several ports.
        http["name"] = PORT_NAME.into();
    }

    if app.sticky {
        // For users' requests, the client is the load balancer, which has chosen the worker. Only
        // new connections renew the time, so it is the longest that Kubernetes allows.
        spec["sessionAffinity"] = "ClientIP".into();
        spec["sessionAffinityConfig"] = json!({ "clientIP": { "timeoutSeconds": 86_400 } });
    }

    if let Some(Backends::App(port)) = app.route.as_ref().map(|route| &route.backends) {
        http["nodePort"] = (*port).into();
        spec["type"] = "LoadBalancer".into();
        spec["externalTrafficPolicy"] = "Local".into();
        spec["healthCheckNodePort"] = (port + 1).into();
        // Otherwise, each of `ports` would get a random port on the workers, which could be one
        // that load balancers send another application's users to.
        spec["allocateLoadBalancerNodePorts"] = false.into();
    }

    let tcp = |port| json!({ "name": format!("tcp-{port}"), "port": port, "targetPort": port });
    spec["ports"] =
        app.port.map(|_| http).into_iter().chain(own).chain(app.ports.iter().map(tcp)).collect();
    Some(json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": { "name": app.name, "labels": { "app": app.name } }, "spec": spec,
    }))
}
