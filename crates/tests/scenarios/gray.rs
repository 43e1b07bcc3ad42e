//! Half-dead servers, with two sites a continent apart. Each drill prints what users saw.

use std::net::TcpStream;
use std::time::Duration;

use serde_json::Value;

use super::availability::writes;
use super::checks::Checks;
use super::home::{AWAY, are_at_home};
use super::lab::{TestLab, wait_until};
use ennead_tests::{Answer, command_output};

/// The load balancers of the home site. Both run the database.
const NEAR: [&str; 2] = ["crm-ctrl-ash-1", "crm-ctrl-ash-2"];

pub(super) fn add(checks: &mut Checks) {
    let mtu = "gray-failure --app visits --fault mtu";
    checks.around_drill("the primary's private side drops large packets", mtu, |lab, drill| {
        wait_until("the primaries are at home", || are_at_home(lab));
        assert!(drill().out.contains("no server"), "a server has lost power");
        assert!(lab.run("alerts").out.contains("MtuTooSmall"));
    });
    for (name, arguments) in [
        ("the primary's private side flaps", "gray-failure --app visits --fault flapping"),
        ("the holder's HAProxy is frozen", "gray-failure --app visits --fault frozen-haproxy"),
        ("the primary's private side is cut", "gray-failure --app visits --fault private-cut"),
        ("the primary loses packets", "gray-failure --app visits --fault loss"),
        ("the primary's disk stalls", "gray-failure --app visits --fault stalled-disk"),
    ] {
        checks.around_drill(name, arguments, |lab, drill| {
            wait_until("the primaries are at home", || are_at_home(lab));
            assert!(!drill().out.contains("no alert"), "no alert has named the server");
        });
    }

    let public_cut = "gray-failure --app visits --fault public-cut";
    checks.around_drill("the primary's public side is cut", public_cut, move_with_pooled_clients);

    checks.run("a cut-off spare load balancer takes no address", |lab| {
        let [holder, spare] = primary_on_holder(lab);
        lab.drill(&format!("gray-failure --app visits --fault private-cut --node {spare}"));
        assert_eq!(holder_and_spare(lab)[0], holder);
    });
    checks.run("a holder that hears no other server gives the address up", |lab| {
        wait_until("the primaries are at home", || are_at_home(lab));
        let [holder, spare] = holder_and_spare(lab);
        // A primary would be fenced.
        if lab.primary() == holder {
            lab.place.ennead(&["database", "switchover", "--to", spare]).succeeds();
        }
        let since = jiff::Timestamp::now().as_second();
        lab.drill(&format!("gray-failure --app visits --fault one-way --node {holder}"));

        assert_eq!(holder_and_spare(lab)[0], spare);
        let log = lab.on_ok(holder, &format!("journalctl --unit ennead-entry --since @{since}"));
        assert!(log.contains("Alone") && log.contains("is_closed: true"), "{log}");
    });
    checks.run("a saturated public link powers nothing off", saturate);
    checks.run("a site without tunnels closes", |lab| {
        let on_both = |script: &str| [AWAY, "crm-app-hil-1"].map(|node| lab.on_ok(node, script));
        let rule = r#"type filter hook input priority -200; iifname "wg*" drop;"#;
        let cut = format!("nft 'table inet cut {{ chain input {{ {rule} }}; }}'");
        expect_to_close(lab, || on_both(&cut), || on_both("nft delete table inet cut"));
    });
}

/// The guards move the primary, whose shutdown is slow: it waits for the replica that is cut off.
fn move_with_pooled_clients(lab: &TestLab, drill: &dyn Fn() -> Answer) {
    wait_until("the primaries are at home", || are_at_home(lab));
    // Earlier checks have used up their one switchover.
    lab.on_ok(AWAY, "ennead node guard --forget-acts");
    let since = jiff::Timestamp::now().as_second();
    let log = |node, unit| lab.on_ok(node, &format!("journalctl --unit {unit} --since @{since}"));

    assert!(!drill().out.contains("no alert"), "no alert has named the server");

    let guards = [NEAR[0], NEAR[1], AWAY].map(|node| log(node, "ennead-guard")).concat();
    assert!(guards.contains("requested a switchover"), "{guards}");
    let pooler = log("crm-app-ash-1", "ennead-pooler");
    assert!(!pooler.contains("shutting down"), "a login has reached the old primary:\n{pooler}");
}

/// Expects that the far site refuses connections between a fault and its repair.
fn expect_to_close<T>(lab: &TestLab, cause: impl Fn() -> T, repair: impl Fn() -> T) {
    let addresses = lab.addresses();
    let open = || addresses.iter().filter(|it| TcpStream::connect((it.as_str(), 443)).is_ok());
    wait_until("the primaries are at home", || are_at_home(lab));

    cause();
    wait_until("one site refuses connections", || open().count() == 1);
    wait_until("the other one serves", || open().any(|it| writes(it)));
    repair();
    wait_until("both sites serve", || addresses.iter().all(|it| writes(it)));
    lab.wait_for_health();
}

/// Returns the home site's load balancers, first the one with the address.
fn holder_and_spare(lab: &TestLab) -> [&'static str; 2] {
    let url = format!("{}/floating_ips", lab.place.endpoint());
    let answer = command_output("curl", &["-s", "--oauth2-bearer", &lab.place.token(), &url]);
    let answer: Value = serde_json::from_str(&answer).unwrap();

    let [one, other] = NEAR;
    let (id, ..) = lab.place.servers().into_iter().find(|(_, name, _)| name == one).unwrap();
    let holds = answer["floating_ips"].as_array().unwrap().iter().any(|ip| ip["server"] == id);
    if holds { NEAR } else { [other, one] }
}

/// Like [`holder_and_spare`], and makes the holder the primary.
fn primary_on_holder(lab: &TestLab) -> [&'static str; 2] {
    let nodes = holder_and_spare(lab);
    if lab.primary() != nodes[0] {
        lab.place.ennead(&["database", "switchover", "--to", nodes[0]]).succeeds();
        lab.wait_for_health();
    }
    nodes
}

fn saturate(lab: &TestLab) {
    let [primary, _] = primary_on_holder(lab);
    // Their limit must not be what holds the guards back.
    lab.on_ok(primary, "ennead node guard --forget-acts");
    let boots = || -> Vec<String> {
        let nodes = lab.place.servers().into_iter();
        nodes.map(|(_, node, _)| lab.on_ok(&node, "cut -d' ' -f22 /proc/1/stat")).collect()
    };
    let timeline = || {
        let sql = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)";
        u32::from_str_radix(lab.sql_on(&lab.primary(), sql).trim(), 16).unwrap()
    };
    let (before, first) = (boots(), timeline());

    let fault = ["lab", "fault", "saturate", "--servers", primary, "--percent", "60"];
    lab.place.ennead(&fault).succeeds();
    std::thread::sleep(Duration::from_mins(1));
    lab.run("lab fault clear").succeeds();

    lab.wait_for_health();
    assert_eq!(boots(), before, "a server has lost power");
    assert!(timeline() <= first + 1, "the primary has changed more than once");
}
