//! Two sites a continent apart: primaries, and the requests that need them, stay in the home site.

use super::checks::Checks;
use super::lab::{TestLab, wait_until};
use ennead_tests::{command_output, static_busybox};
use std::collections::BTreeSet;

/// Each replica answers with the name of its pod.
const DOCKERFILE: &str = r#"FROM scratch
COPY busybox /busybox
CMD ["/busybox", "sh", "-c", "/busybox hostname > /index.html; /busybox httpd -f & wait"]
"#;
pub(super) const APPS: &str = r#"
[apps.api]
source = "pages"
port = 80
host = "api.example.com"
database = "shop"
replicas = 4
memory_mib = 16

[apps.frontend]
source = "pages"
port = 80
host = "www.example.com"
memory_mib = 16
"#;
pub(super) const AWAY: &str = "crm-ctrl-hil-1";
const WORKERS: [&str; 2] = ["crm-app-ash-1", "crm-app-hil-1"];

pub(super) fn add(checks: &mut Checks) {
    checks.run("both primaries start at home", |lab| {
        assert!(are_at_home(lab), "{}", lab.status());
        assert_eq!(
            lab.sql_on(&lab.primary(), "SELECT timeline_id FROM pg_control_checkpoint()").trim(),
            "1"
        );
    });

    checks.require("two applications are deployed", |lab| {
        std::fs::create_dir_all(lab.place.path().join("pages")).unwrap();
        std::fs::copy(static_busybox(), lab.place.path().join("pages/busybox")).unwrap();
        lab.place.put("pages/Dockerfile", DOCKERFILE);
        lab.run("deploy api frontend").succeeds();
    });

    checks.run("requests for data go home, and one replica stands by", |lab| {
        let [home, away] = WORKERS;
        let on_each = WORKERS.map(|worker| pods(lab, "api", worker).len());
        assert_eq!(on_each, [3, 1], "replicas on {home} and {away}");
        for address in lab.addresses() {
            assert_eq!(answers(&address, "api"), pods(lab, "api", home));
        }
    });
    checks.run("a frontend answers where the request enters", |lab| {
        let actual: BTreeSet<_> =
            lab.addresses().iter().map(|address| answers(address, "www")).collect();
        assert_eq!(actual, WORKERS.map(|worker| pods(lab, "frontend", worker)).into());
    });

    checks.run("switchovers stay at home", |lab| {
        for _ in 0..3 {
            lab.run("database switchover").succeeds();
            assert_ne!(lab.primary(), AWAY);
        }
    });
    checks.run("primaries that are away come home without a command", come_home);
    checks.run("the standby serves when the home site has no worker", |lab| {
        let [home, away] = WORKERS;
        let standby = pods(lab, "api", away);
        lab.place.ennead(&["lab", "fault", "freeze", "--servers", home]).succeeds();
        for address in lab.addresses() {
            wait_until("the standby answers", || answers(&address, "api").is_superset(&standby));
        }
        lab.run("lab fault clear").succeeds();
    });
}

fn come_home(lab: &TestLab) {
    lab.run("redis-cli -- SET kept yes").succeeds();

    // This setting keeps the instances at home from winning, until their next start.
    let priority = |node: &str, value: u32| {
        let client = "valkey-cli --tls --cacert /etc/ennead/ca.pem --user admin \
            -p $(sed -n 's/^tls-port //p' /etc/valkey/valkey-visits.conf)";
        lab.on_ok(node, &format!("REDISCLI_AUTH=$(cat /etc/valkey/admin.password) {client} CONFIG SET replica-priority {value}"));
    };
    let cache = || {
        lab.roles("valkey").into_iter().find(|(_, role)| role == "primary").map(|(node, _)| node)
    };

    priority(AWAY, 1);
    wait_until("the cache's primary is away", || {
        let primary = cache();
        let is_away = primary.as_deref() == Some(AWAY);
        if let Some(primary) = primary.filter(|_| !is_away) {
            lab.on_ok(&primary, "systemctl restart valkey-server@visits");
        }
        is_away
    });
    priority(AWAY, 100);

    lab.place.ennead(&["database", "switchover", "--to", AWAY]).succeeds();
    let status = lab.run("status").out;
    assert!(
        status.contains(&format!("postgres is on {AWAY}, outside the home site ash")),
        "{status}"
    );

    wait_until("both are at home", || are_at_home(lab));
    assert!(lab.run("redis-cli -- GET kept").out.contains("yes"));
}

pub(super) fn are_at_home(lab: &TestLab) -> bool {
    ["postgres", "valkey"].into_iter().all(|component| {
        let roles = lab.roles(component);
        let primaries: Vec<_> = roles.iter().filter(|(_, role)| role == "primary").collect();
        matches!(primaries[..], [(node, _)] if node != AWAY)
    })
}

fn pods(lab: &TestLab, app: &str, worker: &str) -> BTreeSet<String> {
    let filters =
        [format!("--selector=app={app}"), format!("--field-selector=spec.nodeName={worker}")];
    let get = [
        "kubectl",
        "--",
        "get",
        "pods",
        "-o",
        "jsonpath={.items[*].metadata.name}",
        &filters[0],
        &filters[1],
    ];
    lab.place.ennead(&get).succeeds().out.split_whitespace().map(str::to_owned).collect()
}

/// Returns the different answers to many requests through an entry's address.
fn answers(address: &str, name: &str) -> BTreeSet<String> {
    let resolve = format!("{name}.example.com:443:{address}");
    let urls = format!("https://{name}.example.com/?[1-40]");
    let curl =
        ["-sk", "--noproxy", "*", "--max-time", "10", "--fail-early", "--resolve", &resolve, &urls];
    command_output("curl", &curl).lines().map(str::to_owned).collect()
}
