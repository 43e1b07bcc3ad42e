//! Staging grows into the European preset under writes, and then loses its home site and links.

use std::collections::BTreeMap;

use serde_json::Value;

use super::checks::Checks;
use super::core::{VISITS, deploy, visit_at};
use super::lab::{Platform, TestLab, wait_until};
use super::visitor::while_writing;
use ennead_tests::{command_output, preset};

const CONTROL: [&str; 3] = ["crm-ctrl-fsn-1", "crm-ctrl-hel-1", "crm-ctrl-nbg-1"];

fn spec(name: &str) -> String {
    [preset(name), VISITS, "cache = true\n"].concat()
}

pub(super) fn checks() -> Checks {
    let platform = Platform::with_options(&spec("staging"), &["--distance", "real"]);
    let mut checks = Checks::on(platform);
    checks.require("staging comes up", TestLab::expect_up);
    checks.require("an application is deployed", deploy);

    checks.require("staging grows into three sites under writes", |lab| {
        lab.run("redis-cli -- SET kept yes").succeeds();
        while_writing(lab, || {
            lab.place.put("ennead.toml", &spec("europe"));
            lab.expect_up();
            lab.run("deploy visits").succeeds();
        });
        lab.expect_settled();
        assert!(lab.run("redis-cli -- GET kept").out.contains("yes"));
    });

    checks.run("the home site is lost, and its address moves", |lab| lose(lab, "nbg"));

    checks.run("a site that is cut off does not fight for its address", |lab| {
        assert_eq!(moves_in_a_partition(lab, "fsn1,hel1"), 1);
    });
    checks.run("two sites that only miss each other do not fight either", |lab| {
        // Both may still reach etcd through the third site, but only one reaches the primary.
        assert_eq!(moves_in_a_partition(lab, "fsn1"), 1);
    });

    checks.run("with prefer_home, other sites are named only during maintenance", prefer_home);
    checks
}

/// Cuts the power of a site. All addresses must write again, whatever DNS says.
fn lose(lab: &TestLab, site: &str) {
    let servers = lab.place.servers();
    let names = servers.iter().map(|(_, name, _)| name.as_str());
    let lost: Vec<&str> = names.filter(|name| name.contains(site)).collect();

    while_writing(lab, || {
        lab.power(&lost, "poweroff", "off");
        expect_writes(lab);
    });
    while_writing(lab, || {
        lab.power(&lost, "poweron", "running");
        wait_until_all_is_back(lab);
    });
    spread_replicas(lab);
}

/// Gives each site a replica again. By themselves, they would spread only after ten minutes.
fn spread_replicas(lab: &TestLab) {
    lab.run("app restart visits").succeeds();
}

/// Cuts Nuremberg off from other locations, and returns how often an address moves meanwhile.
fn moves_in_a_partition(lab: &TestLab, others: &str) -> usize {
    let moves = || -> usize {
        let count = |node| lab.on_ok(node, "journalctl --unit ennead-entry --output cat");
        CONTROL.map(count).iter().map(|log| log.matches("took the address").count()).sum()
    };
    let before = moves();

    let mut during = 0;
    while_writing(lab, || {
        let fault = ["lab", "fault", "partition", "--from", "nbg1", "--to", others];
        lab.place.ennead(&fault).succeeds();
        // A fight would show within this time: each node checks its addresses every ten seconds.
        let end = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(60);
        wait_until("a minute has passed", || jiff::Timestamp::now() > end);
        expect_writes(lab);
        during = moves() - before;
        lab.run("lab fault clear").succeeds();
    });

    wait_until_all_is_back(lab);
    spread_replicas(lab);
    during
}

fn prefer_home(lab: &TestLab) {
    lab.place.edit_spec("[entries.public]", "[entries.public]\nprefer_home = true");
    lab.expect_up();
    let [home, away] = ["nbg", "fsn"].map(|site| addresses(lab)[site].0.clone());
    wait_until("only the home site is named", || named(lab) == [home.as_str()]);

    lab.run("node maintenance crm-ctrl-nbg-1").succeeds();
    assert_eq!(named(lab), [away.as_str()]);
    lab.run("node maintenance crm-ctrl-nbg-1 --end").succeeds();
    wait_until("only the home site is named again", || named(lab) == [home.as_str()]);
}

fn expect_writes(lab: &TestLab) {
    for address in lab.addresses() {
        wait_until("the address writes", || visit_at(&address, 2).ends_with(" visits\n"));
    }
}

fn wait_until_all_is_back(lab: &TestLab) {
    wait_until("each address is in its site", || {
        addresses(lab).iter().all(|(site, (_, holder))| holder.contains(site))
    });
    lab.wait_for_health();
    wait_until("the primary is at home", || lab.primary().contains("nbg"));
}

/// Returns each site's floating IP and its holder, as the cloud reports them.
fn addresses(lab: &TestLab) -> BTreeMap<String, (String, String)> {
    let servers = lab.place.servers();
    let mut addresses = BTreeMap::new();
    for address in ask(lab, "floating_ips")["floating_ips"].as_array().unwrap() {
        let site = address["name"].as_str().unwrap().rsplit('-').next().unwrap();
        let holder = servers.iter().find(|(id, ..)| address["server"] == *id);
        let holder = holder.map_or_default(|(_, name, _)| name.clone());
        addresses.insert(site.to_owned(), (address["ip"].as_str().unwrap().to_owned(), holder));
    }
    addresses
}

/// Returns the addresses in the entry's DNS record.
pub(super) fn named(lab: &TestLab) -> Vec<String> {
    let answer = ask(lab, "zones/example.com/rrsets/app/A");
    let records = answer["rrset"]["records"].as_array().unwrap();
    records.iter().map(|it| it["value"].as_str().unwrap().to_owned()).collect()
}

fn ask(lab: &TestLab, path: &str) -> Value {
    let url = format!("{}/{path}", lab.place.endpoint());
    let answer = command_output("curl", &["-s", "--oauth2-bearer", &lab.place.token(), &url]);
    serde_json::from_str(&answer).unwrap()
}
