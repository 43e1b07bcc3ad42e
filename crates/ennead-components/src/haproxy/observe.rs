//! Observes where a load balancer sends connections.

/// Returns whether a load balancer with these statistics has a server for the requests of a route.
pub fn serves(statistics: &str, route: &str) -> bool {
    let backend = format!("route_{route},BACKEND,");
    let mut lines = statistics.lines();
    lines.any(|line| line.starts_with(&backend) && line.split(',').any(|field| field == "UP"))
}
