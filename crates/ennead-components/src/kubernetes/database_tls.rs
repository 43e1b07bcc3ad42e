//! What `database_tls` changes in a pod.
//!
//! The addresses stay the same. `kubelet/templates/runc` marks the link of a pod that mounts
//! `/ennead/no-database-tls`, and the worker's firewall diverts its sessions into a TLS tunnel.
//!
//! A `NetworkPolicy` could not keep the other pods out: policies only add up, so one that allows
//! all other ports would undo the operator's own.

use ennead_model::App;

use crate::leaf::CA_PATH;

/// The variables that turn TLS on or off. They must match the pod's mount, so an earlier version
/// keeps its own values.
pub const SWITCHES: [&str; 2] = ["PGSSLMODE", "PGSSL"];

/// Returns the variables about TLS. They are not in the URL: some libraries reject a URL with these
/// options, and most read the variables.
pub(super) fn variables(app: &App) -> Vec<(&'static str, &'static str)> {
    // Node.js ignores the system's CAs.
    let mut variables = vec![("PGSSLROOTCERT", CA_PATH), ("NODE_EXTRA_CA_CERTS", CA_PATH)];
    if app.database_tls {
        variables.extend(SWITCHES.map(|name| (name, "verify-full")));
    } else {
        // For Postgres.js, any value of `PGSSL` turns TLS on.
        variables.push(("PGSSLMODE", "disable"));
    }
    variables
}
