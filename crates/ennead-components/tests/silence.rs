//! A silent session may hold a lock, build an index or wait for a job. Only a dead peer ends it.

#[test]
fn proxies_to_the_database_and_the_caches_have_keepalives_instead_of_timeouts() {
    for template in [
        include_str!("../src/haproxy/templates/haproxy.cfg"),
        include_str!("../src/pooler/templates/route.cfg"),
        include_str!("../src/cache_proxy/templates/haproxy.cfg"),
    ] {
        // The rest is for status pages.
        let sessions = template.split("frontend status").next().unwrap_or_default();
        let has = |start: &str| sessions.lines().any(|line| line.trim().starts_with(start));

        for timeout in ["timeout client ", "timeout server ", "timeout tunnel "] {
            assert!(!has(timeout), "{timeout}in {sessions}");
        }
        assert!(has("option clitcpka") && has("option srvtcpka"), "{sessions}");
    }
}

/// Linux applies that timeout also to a peer that answers, but has no room for more data.
#[test]
fn a_database_that_reads_nothing_keeps_its_sessions() {
    let route = include_str!("../src/pooler/templates/route.cfg");
    assert!(!route.contains(" tcp-ut "));
}
