//! Tests that a reaction is promised only if somebody is left to carry it out.

use std::fmt::Write as _;

use ennead_model::Catalogue;
use ennead_spec::{Promise, parse_spec};

use super::*;

const DATABASE: &str = "etcd postgres pgbouncer haproxy keepalived guard";
const ENTRY: &str = "[entries.public]\ncomponent = 'haproxy'\ndns = 'app.example.com'\n";
const APP: &str = "[apps.shop]\nimage = 'shop'\nport = 80\npath = '/'\n";

/// Returns a spec with the nodes `n0`, `n1` and so on, each given as its location and the
/// components that it runs. `DB` stands for [`DATABASE`].
fn text(nodes: &[&str], rest: &str) -> String {
    let mut text = "format_version = 1\n[platform]\nname = 'shop'\npromises = ['any-one-server']\n\
                    [tiers.all]\nserver_type = 'ccx23'\ncomponents = []\n"
        .to_owned();
    let mut sites = Vec::new();
    for (at, node) in nodes.iter().enumerate() {
        let (site, add) = node.split_once(' ').unwrap();
        if !sites.contains(&site) {
            let prefix = format!("10.{}.0.0/24", sites.len());
            writeln!(text, "[sites.{site}]\nlocation = '{site}'\nprivate_prefix = '{prefix}'")
                .unwrap();
            sites.push(site);
        }

        let add = add.replace("DB", DATABASE).replace(' ', "', '");
        let network = sites.iter().position(|it| *it == site).unwrap();
        writeln!(text, "[nodes.n{at}]\nsite = '{site}'\ntier = 'all'\nadd = ['{add}']").unwrap();
        writeln!(text, "address = '10.{network}.0.1{at}'").unwrap();
    }
    text + rest
}

fn of(nodes: &[&str], rest: &str) -> Layout {
    let parsed = parse_spec(&text(nodes, rest), Catalogue::embedded());
    let spec = parsed.spec.unwrap_or_else(|| panic!("{:?}", parsed.findings));
    Layout::of(&spec.fleet, &spec.options).unwrap()
}

fn without(layout: &Layout, lost: &[usize]) -> Outcomes {
    lose(layout, lost.iter().copied().collect())
}

fn after(seconds: u32) -> Outcome {
    Outcome::UpAfter { seconds }
}

#[test]
fn without_the_only_token_no_address_moves_and_nothing_is_fenced() {
    let nodes = ["nbg1 DB kubernetes", "nbg1 DB kubelet", "nbg1 DB kubelet"];
    let layout = of(&nodes, ENTRY);
    let (first, second) = (without(&layout, &[0]), without(&layout, &[1]));
    assert_eq!((first.entries[0].outcome, first.writes.outcome), (Outcome::ByHand, after(27)));
    assert_eq!((second.entries[0].outcome, second.writes.outcome), (after(7), after(14)));
    assert!(judge(&layout, &Promise::Maintenance).kept);

    let findings = crate::check::check(&parse_spec(&text(&nodes, ENTRY), Catalogue::embedded()));
    let broken = findings.iter().find(|it| it.code == "promise-broken").unwrap();
    assert!(broken.message.contains("no load balancer with the Hetzner token"), "{broken:?}");
    assert!(broken.hint.starts_with("list haproxy and keepalived on another"), "{broken:?}");
}

#[test]
fn dns_changes_only_with_a_token() {
    let layout = of(&["hil DB", "ash DB kubelet", "ash DB kubelet"], ENTRY);
    assert_eq!(without(&layout, &[0]).entries[0].outcome, Outcome::ByHand);
}

#[test]
fn an_address_needs_keepalived() {
    let layout = of(&["nbg1 etcd postgres pgbouncer haproxy"; 3], ENTRY);
    let broken = judge(&layout, &Promise::AnyOneServer);
    assert_eq!(broken.summary, "even when nothing is lost, public address would be down");
}

#[test]
fn witnesses_in_the_primarys_site_alone_do_not_fence() {
    let layout = of(&["ash DB", "ash DB", "ash DB", "hil postgres pgbouncer"], "");
    assert_eq!(without(&layout, &[0]).writes.outcome, after(27));
}

#[test]
fn an_address_moves_to_another_site_of_its_zone_with_etcds_majority() {
    let entry = "[entries.public]\ncomponent = 'haproxy'\nsites = ['nbg1']\n";
    let layout = of(&["nbg1 DB", "fsn1 DB", "hel1 DB"], entry);
    assert_eq!(without(&layout, &[0]).entries[0].outcome, after(15));
    assert_eq!(maintain(&layout, 0).entries[0].outcome, after(15));
    assert_eq!(without(&layout, &[0, 1]).entries[0].outcome, Outcome::Down);
    assert!(judge(&layout, &Promise::AnySite).kept && judge(&layout, &Promise::Partition).kept);
    assert_eq!(survive(&layout).larger_site, None);
}

#[test]
fn an_entry_that_prefers_home_does_not_notice_the_other_site() {
    let layout = of(&["hil DB", "ash DB", "ash DB"], &format!("{ENTRY}prefer_home = true\n"));
    assert_eq!(without(&layout, &[0]).entries[0].outcome, Outcome::Up);
    assert_eq!(without(&layout, &[1]).entries[0].outcome, after(7));
    assert_eq!(survive(&layout).larger_site.unwrap().as_str(), "ash");
}

#[test]
fn a_new_replica_needs_a_control_plane_and_a_registry() {
    let apps = |first: &str, second: &str, replicas: u32| {
        let nodes = [first, "nbg1 DB", "nbg1 DB", second, "nbg1 kubelet"];
        let layout = of(&nodes, &format!("{APP}replicas = {replicas}\n"));
        assert!(judge(&layout, &Promise::Maintenance).kept);
        without(&layout, &[3]).services[0].outcome
    };

    assert_eq!(apps("nbg1 DB kubernetes registry", "nbg1 kubelet", 1), after(60));
    assert_eq!(apps("nbg1 DB kubernetes", "nbg1 kubelet registry", 1), Outcome::Down);
    assert_eq!(apps("nbg1 DB registry", "nbg1 kubelet kubernetes", 1), Outcome::Down);
    assert_eq!(apps("nbg1 DB", "nbg1 kubelet kubernetes registry", 2), after(3));
}

#[test]
fn a_new_replica_needs_room() {
    let nodes =
        ["nbg1 DB kubernetes registry", "nbg1 DB", "nbg1 DB", "nbg1 kubelet", "nbg1 kubelet"];
    let two_of = |memory_mib: u32| {
        let app = format!("{APP}replicas = 1\nmemory_mib = {memory_mib}\n");
        let layout =
            of(&nodes, &[app.clone(), app.replace("shop", "wiki").replace('/', "/w")].concat());
        without(&layout, &[3]).services[0].outcome
    };
    assert_eq!([6000, 9000].map(two_of), [after(60), Outcome::Down]);
}

#[test]
fn calls_between_applications_need_a_control_plane_to_avoid_a_lost_worker() {
    let nodes =
        ["nbg1 DB", "nbg1 DB", "nbg1 DB", "nbg1 kubelet kubernetes", "nbg1 kubelet registry"];
    let layout = of(&nodes, &APP.replace("path = '/'\n", ""));
    assert_eq!(without(&layout, &[3]).services[0].why, Reason::DeadReplica(0));
    assert_eq!(without(&layout, &[4]).services[0].outcome, after(3));
}

#[test]
fn an_application_with_data_is_away_from_home_only_as_a_standby() {
    let apps = |home_workers: usize, keys: &str| {
        let mut nodes = vec!["nbg1 DB kubernetes registry", "fsn1 DB", "hel1 DB", "fsn1 kubelet"];
        nodes.extend(vec!["nbg1 kubelet"; home_workers]);
        without(&of(&nodes, &[APP, keys].concat()), &[0, 4, 5]).services[0].outcome
    };

    assert_eq!(apps(2, ""), after(3));
    assert_eq!(apps(2, "database = 'shop'\n"), Outcome::Down);
    // The promise covers the only worker at home, so there is a standby.
    assert_eq!(apps(1, "database = 'shop'\n"), after(3));
}
