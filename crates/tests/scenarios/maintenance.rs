//! Takes load balancers out of use while visitors send requests that they never repeat.

use std::sync::atomic::{AtomicBool, Ordering};

use serde::Deserialize;

use super::core::sql;
use super::lab::TestLab;
use ennead_tests::command_output;

/// Makes each request last half a second, so that every move finds some in progress.
const SLOW: &str = "CREATE OR REPLACE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN PERFORM pg_sleep(0.5); RETURN NULL; END';
    CREATE OR REPLACE TRIGGER slow AFTER INSERT ON visits EXECUTE FUNCTION slow()";

/// curl's exit code if no connection was made.
const NOT_CONNECTED: i32 = 7;

/// A request, as curl reports it. Times are in seconds from its start.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct Visit {
    exitcode: i32,
    http_code: String,
    time_connect: f64,
    time_total: f64,
}

impl Visit {
    pub(super) fn is_served(&self) -> bool {
        self.exitcode == 0 && self.http_code == "200"
    }

    /// Returns whether the first packet went unanswered. TCP resends it after a second.
    fn has_waited(&self) -> bool {
        (if self.is_served() { self.time_connect } else { self.time_total }) >= 1.0
    }
}

/// Checks what the guide promises for an entry with one address: requests in progress finish,
/// new connections wait, and they are refused only while the address has no holder.
pub(super) fn move_the_address(lab: &TestLab) {
    assert_eq!(lab.addresses().len(), 1);
    let holder = lab.roles("keepalived").into_iter().find(|(_, role)| role == "master");

    for visits in maintain(lab, &[&holder.unwrap().0]) {
        let failed: Vec<_> = visits.iter().filter(|visit| !visit.is_served()).collect();
        println!("{} of {} connections were refused", failed.len(), visits.len());
        assert!(failed.iter().all(|visit| visit.exitcode == NOT_CONNECTED), "{failed:#?}");
        assert!(visits.iter().any(Visit::has_waited), "no connection has waited: {visits:#?}");

        // The address moves away once, and may move back at the end.
        let gaps = visits.windows(2).filter(|it| it[0].is_served() && !it[1].is_served()).count();
        assert!(gaps <= 2 && visits.last().is_some_and(Visit::is_served), "{visits:#?}");
    }
}

/// Takes each of these nodes out of use and back. Returns the requests of each visitor.
pub(super) fn maintain(lab: &TestLab, nodes: &[&str]) -> Vec<Vec<Visit>> {
    sql(lab, SLOW);
    let (addresses, is_over) = (lab.addresses().join(","), AtomicBool::new(false));
    let browse = || {
        let mut visits = vec![visit(&addresses)];
        while !is_over.load(Ordering::Relaxed) {
            visits.push(visit(&addresses));
        }
        visits
    };

    std::thread::scope(|scope| {
        let visitors = [(); 3].map(|()| scope.spawn(browse));
        let maintain = |node: &&str| {
            let begun = lab.place.ennead(&["node", "maintenance", node]);
            let meanwhile = visit(&addresses);
            (begun, meanwhile, lab.place.ennead(&["node", "maintenance", node, "--end"]))
        };

        let results: Vec<_> = nodes.iter().map(maintain).collect();
        is_over.store(true, Ordering::Relaxed);

        for (begun, meanwhile, ended) in results {
            begun.succeeds();
            assert!(meanwhile.is_served(), "the address has no new holder: {meanwhile:?}");
            ended.succeeds();
        }
        visitors.map(|visitor| visitor.join().unwrap()).into()
    })
}

/// Visits like a browser: tries the next address only if it cannot connect, and sends its request
/// once. It never asks DNS again, so it keeps using the address that moves.
fn visit(addresses: &str) -> Visit {
    let resolve = format!("app.example.com:443:{addresses}");
    let options = ["-sk", "--noproxy", "*", "--max-time", "60", "--resolve", &resolve];
    let report = r#"{"exitcode": %{exitcode}, "http_code": "%{http_code}",
        "time_connect": %{time_connect}, "time_total": %{time_total}}"#;
    let request = ["-o", "/dev/null", "--write-out", report, "https://app.example.com/visits"];
    serde_json::from_str(&command_output("curl", &[&options[..], &request].concat())).unwrap()
}
