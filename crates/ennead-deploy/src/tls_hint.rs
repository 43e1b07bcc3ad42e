//! Recognizes a pod that failed because it logged in to its database without TLS.
//!
//! Only the text of its log can tell. That text is a stranger's, so it decides nothing but a hint.

use ennead_model::AppName;

use super::cluster::Cluster;

/// More than a deploy shows, because a stack trace may follow the refusal.
const LINES: &str = "--tail=500";

/// Returns the hint for a failed pod; empty if its log has no such refusal, or cannot be read.
pub(super) async fn of(cluster: &Cluster, app: &AppName, pod: &str) -> String {
    if pod.is_empty() {
        return String::new();
    }

    // A container that has just restarted may not have tried yet.
    for container in ["--previous=false", "--previous=true"] {
        let log = cluster.kubectl(&["logs", pod, LINES, container]).await.unwrap_or_default();
        if has_refusal(&log) {
            return format!(
                "the database refused a login without TLS: turn TLS on in the application, or \
                 set `database_tls = false` in [apps.{app}], without `pooling`"
            );
        }
    }
    String::new()
}

fn has_refusal(log: &str) -> bool {
    let by_postgres =
        |line: &str| line.contains("no pg_hba.conf entry") && line.contains("no encryption");
    let by_pgbouncer = log.contains("SSL required");
    // With `sslmode=prefer`, a client whose password is wrong tries again without TLS.
    let has_other_cause = log.contains("authentication failed");
    (by_pgbouncer || log.lines().any(by_postgres)) && !has_other_cause
}

#[cfg(test)]
mod tests {
    use super::has_refusal;

    #[test]
    fn a_wrong_password_is_not_blamed_on_tls() {
        let plain = r#"FATAL:  no pg_hba.conf entry for host "10.1.0.21", user "a", no encryption"#;
        let password = r#"FATAL:  password authentication failed for user "a""#;

        assert!(has_refusal(plain) && has_refusal("pq: SSL required"));
        assert!(!has_refusal(&format!("{password}\n{plain}")));
    }
}
