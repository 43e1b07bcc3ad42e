//! Observes the cluster through its control plane.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use ennead_host::Host;

use super::kubectl;
use crate::component::{ComponentError, Facts, Observed};

/// Maximum number of unhealthy pods to name. The others are only counted.
const NAMED_MAX: usize = 10;

/// Namespace, name, phase, and whether each container is ready.
const COLUMNS: &str = "custom-columns=:.metadata.namespace,:.metadata.name,:.status.phase,\
                       :.status.containerStatuses[*].ready";

pub(super) async fn observe(host: &dyn Host) -> Result<Observed, ComponentError> {
    let get = ["get", "pods", "--all-namespaces", "--no-headers", "--output", COLUMNS];
    let pods = host.run_ok(&kubectl().args(get)).await?.stdout_text();
    let mut facts = BTreeMap::new();
    let unhealthy: Vec<String> = pods.lines().filter_map(unhealthy).collect();
    if !unhealthy.is_empty() {
        let more = unhealthy.len().saturating_sub(NAMED_MAX);
        let mut named = unhealthy.into_iter().take(NAMED_MAX).collect::<Vec<_>>().join(", ");
        if more > 0 {
            write!(named, " and {more} more").unwrap_or_default();
        }
        facts.insert("unhealthy_pods".to_owned(), named);
    }
    Ok(Observed { facts, ..Observed::default() })
}

/// Returns `NAMESPACE/NAME (why)` if the pod on this line is unhealthy.
fn unhealthy(line: &str) -> Option<String> {
    let mut words = line.split_whitespace();
    let (namespace, name, phase) = (words.next()?, words.next()?, words.next()?);
    let ready = words.next().unwrap_or_default();
    let why = match phase {
        "Succeeded" => return None,
        "Running" if !ready.contains("false") => return None,
        "Running" => "not ready",
        other => other,
    };
    Some(format!("{namespace}/{name} ({why})"))
}

pub(super) fn warnings(_node: &str, facts: &Facts) -> Vec<String> {
    Vec::from_iter(facts.get("unhealthy_pods").map(|pods| format!("unhealthy pods: {pods}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_is_unhealthy_until_all_its_containers_are_ready_or_it_is_done() {
        assert_eq!(unhealthy("shop  web-1  Running   true,true"), None);
        assert_eq!(unhealthy("shop  job-1  Succeeded false"), None);
        assert_eq!(unhealthy("shop web-2 Running true,false").unwrap(), "shop/web-2 (not ready)");
        assert_eq!(unhealthy("shop web-3 Pending <none>").unwrap(), "shop/web-3 (Pending)");
    }
}
