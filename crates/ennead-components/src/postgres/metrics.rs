//! Metrics that Patroni does not provide.

use super::plan::USER;
use super::{PLATFORM, SOCKET_DIRECTORY};
use crate::Exporter;
use crate::monitoring::web_argument;

/// The exporter's port.
pub(super) const PORT: u16 = 9187;
pub(super) const EXPORTER: &str = "prometheus-postgres-exporter";
/// Its own collector for queries would miss one that has only just become slow.
const QUERIES_PATH: &str = "/etc/ennead/postgres-exporter.yml";

/// Returns the exporter. It needs no password on the socket, and may only read statistics.
pub(super) fn exporter() -> Exporter {
    let mut arguments = vec![web_argument(), format!("--extend.query-path={QUERIES_PATH}")];
    // These export hundreds of values that no alert and no dashboard uses.
    let unused = ["locks", "roles", "stat_user_tables", "statio_user_tables"];
    arguments.extend(unused.map(|name| format!("--no-collector.{name}")));
    Exporter {
        package: EXPORTER.to_owned(),
        port: PORT,
        arguments,
        login: format!(
            "DATA_SOURCE_NAME='host={SOCKET_DIRECTORY} user=postgres dbname={PLATFORM} role=pg_monitor'"
        ),
        user: USER.to_owned(),
        file: Some((QUERIES_PATH, include_str!("templates/exporter.yml"))),
    }
}
