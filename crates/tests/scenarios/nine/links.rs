//! What somebody who reads the private networks would see.

use super::crm;
use crate::lab::{TestLab, wait_until};

/// What requests, answers, queries and logs would contain.
const MARKS: &str = "only-for-tests ada@example.com 'Ada Winter' Called. HTTP/1. SELECT crm-api";
const OUTPUT: &str = "/run/capture.out";

pub(super) fn expect_nothing_readable(lab: &TestLab) {
    let nodes: Vec<String> = lab.place.servers().into_iter().map(|(_, name, _)| name).collect();
    let script = include_str!("capture.py");
    for node in &nodes {
        let options =
            format!("--collect --unit=capture --property=StandardOutput=truncate:{OUTPUT}");
        lab.on_ok(node, &format!("cat > /run/capture.py << 'END'\n{script}END"));
        lab.on_ok(node, &format!("systemd-run {options} python3 /run/capture.py {MARKS}"));
        wait_until("the capture runs", || lab.on(node, &format!("grep ready {OUTPUT}")).code == 0);
    }

    crm::open_a_session(lab);
    for address in lab.addresses() {
        crm::write(lab, &address).unwrap();
    }
    crm::expect_a_counted_job(lab);
    lab.run("backup create").succeeds();
    lab.run("app restart crm-frontend").succeeds();

    for node in &nodes {
        let result = lab.on(node, &format!("systemctl stop capture; tail -n 1 {OUTPUT}")).json();
        println!("{node}: {result}");
        assert_eq!(result["seen"], serde_json::json!([]), "{node}");
        assert!(result["packets"].as_u64().unwrap() > 20, "{node}");
    }
}
