//! Tests known cases for the cache, Kubernetes and applications.

use ennead_model::Catalogue;
use ennead_spec::{PRESETS, parse_spec};

use super::*;

fn service(name: &str, servers: &[usize], needs: Needs) -> PlacedService {
    PlacedService {
        name: name.to_owned(),
        servers: servers.to_vec(),
        needs,
        after_s: 8,
        promised: true,
    }
}

fn three(needs: Needs) -> Layout {
    let mut layout = super::layout(&[0, 1, 1], &[0, 1, 2], &[0, 1, 2], &[0, 1, 2], 1);
    layout.services = vec![service("it", &[0, 1, 2], needs)];
    layout
}

fn after(layout: &Layout, lost: &[usize]) -> Outcome {
    lose(layout, lost.iter().copied().collect()).services[0].outcome
}

#[test]
fn a_service_recovers_only_with_enough_servers() {
    let waited = Outcome::UpAfter { seconds: 8 };
    let one = three(Needs::One);
    assert_eq!([after(&one, &[]), after(&one, &[0, 1])], [Outcome::Up, waited]);
    assert_eq!(after(&one, &[0, 1, 2]), Outcome::Down);

    let most = three(Needs::Majority);
    assert_eq!([after(&most, &[0]), after(&most, &[1, 2])], [waited, Outcome::ByHand]);
}

#[test]
fn promises_cover_only_promised_services() {
    let mut layout = three(Needs::One);
    layout.services.push(service("above", &[0], Needs::One));
    layout.services[1].promised = false;

    let without = lose(&layout, Servers::one(0));
    assert_eq!(without.services[1].outcome, Outcome::Down);
    assert!(without.keeps(&layout), "nothing was promised about it");

    layout.services[1].promised = true;
    assert!(!without.keeps(&layout));

    let kept = judge(&layout, &ennead_spec::Promise::AnyOneServer);
    assert_eq!(
        kept.counterexample,
        "without n0, above would be down: 0 of 1 servers of above are left; it needs 1"
    );
}

#[test]
fn the_matrix_has_a_row_for_each_service() {
    let spec = parse_spec(PRESETS[0].text, Catalogue::embedded()).spec.unwrap();
    let matrix = matrix(&Layout::of(&spec.fleet, &spec.options).unwrap());
    let names: Vec<&str> = matrix.rows.iter().map(|row| row.service.as_str()).collect();
    assert_eq!(names[names.len() - 3..], ["applications", "cache", "kubernetes"]);
    assert!(matrix.rows.iter().all(|row| row.cells.len() == matrix.columns.len()));
}

#[test]
fn applications_are_never_better_off_than_their_database() {
    let matrix = matrix(&three(Needs::One));
    let outcomes = |name: &str| -> Vec<Outcome> {
        let row = matrix.rows.iter().find(|row| row.service == name).unwrap();
        row.cells.iter().map(|cell| cell.outcome).collect()
    };

    let (writes, apps) = (outcomes("database writes"), outcomes("it"));
    assert_eq!(apps[0], writes[0], "any server");
    assert_eq!((writes[1], apps[1]), (Outcome::DataLost { up_to_s: None }, Outcome::ByHand));
}

#[test]
fn maintenance_of_the_only_worker_loses_nothing_of_its_volumes() {
    let mut layout = super::layout(&[0, 0, 0, 0], &[0, 1, 2], &[0, 1, 2], &[0, 1, 2], 1);
    let others = layout.members;
    let needs = Needs::Volumes { watchers: others, movers: others, backups: others };
    layout.services = vec![service("it", &[3], needs)];

    assert_eq!(after(&layout, &[3]), Outcome::DataLost { up_to_s: Some(3600) });
    assert_eq!(maintain(&layout, 3).services[0].outcome, Outcome::Down);
}

#[test]
fn a_shared_volume_loses_nothing_if_one_application_asks_for_that() {
    let apps = r#"
[apps.one]
image = "one"
volumes = { plain = { path = "/plain", sync = false }, shared = { path = "/shared", sync = false } }
[apps.two]
image = "two"
volumes = { shared = "/shared" }
"#;
    let text = PRESETS.iter().find(|it| it.name == "starter").unwrap().text.to_owned() + apps;
    let spec = parse_spec(&text, Catalogue::embedded()).spec.unwrap();
    let unsynced_s = survive(&Layout::of(&spec.fleet, &spec.options).unwrap()).unsynced_s;
    let found: Vec<_> = unsynced_s.iter().map(|(name, it)| (name.as_str(), *it)).collect();
    assert_eq!(found, [("plain", 2), ("shared", 0)]);
}
