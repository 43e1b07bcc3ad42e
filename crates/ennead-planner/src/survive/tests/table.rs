//! Tests the known behaviour of real clusters, and of the platform with nine servers.

use ennead_model::Catalogue;
use ennead_spec::{Promise, parse_spec, preset};

use super::*;
use crate::survive::times::{
    CHECK_DOWN_MS, CHECK_FAST_MS, CHECK_MS, CHECK_TIMEOUT_MS, FALL, RISE, SENDER_TIMEOUT_S,
};

/// The plan's layout as it stands there, with three instances of the database.
fn crm(synchronous: usize, text: impl Fn(&str) -> String) -> Layout {
    let plan =
        preset("default").unwrap().text.replace(r#"add = ["postgres", "pgbouncer", "guard"]"#, "");
    let text = text(&plan);
    let spec = parse_spec(&text, Catalogue::embedded()).spec.unwrap();
    let mut layout = Layout::of(&spec.fleet, &spec.options).unwrap();
    layout.synchronous = synchronous;
    layout
}

fn nine(synchronous: usize) -> Layout {
    crm(synchronous, str::to_owned)
}

/// The plain layout with one and two servers per tier, and three voters on the database nodes.
fn baseline() -> Layout {
    crm(1, |text| text.split("# etcd runs on the voters").next().unwrap().to_owned())
}

fn servers(layout: &Layout, names: &[&str]) -> Servers {
    let index = |name: &&str| layout.names.iter().position(|it| it.as_str() == *name).unwrap();
    names.iter().map(index).collect()
}

fn broken(layout: &Layout) -> Vec<String> {
    judge_all(layout).into_iter().filter(|it| !it.kept).map(|it| it.promise.to_string()).collect()
}

#[test]
fn the_plain_layout_does_not_survive_two_servers_or_its_larger_site() {
    let layout = baseline();
    assert_eq!(layout.voters.len(), 3);
    assert_eq!(broken(&layout), ["any-two-servers", "any-site", "site:ash"]);

    // Two of three voters are lost.
    let two = lose(&layout, servers(&layout, &["crm-ctrl-ash-1", "crm-ctrl-ash-2"]));
    assert_eq!(two.coordination.outcome, Outcome::ByHand);
    assert_eq!(two.writes.outcome, Outcome::DataLost { up_to_s: None });
    assert!(lose(&layout, servers(&layout, &["crm-ctrl-ash-1", "crm-app-ash-1"])).keeps(&layout));
}

#[test]
fn three_instances_do_not_survive_any_two_servers() {
    for synchronous in [1, 2] {
        assert_eq!(broken(&nine(synchronous)), ["any-two-servers", "any-site", "site:ash"]);
    }

    // With two confirmations, the last one has every commit, but no replica.
    let lost = servers(&nine(2), &["crm-ctrl-ash-1", "crm-ctrl-ash-2"]);
    assert_eq!(lose(&nine(2), lost).writes.why, Reason::Alone);
}

#[test]
fn the_default_keeps_every_commit_without_ashburn_only_with_three_confirmations() {
    let spec = parse_spec(preset("default").unwrap().text, Catalogue::embedded()).spec.unwrap();
    let mut layout = Layout::of(&spec.fleet, &spec.options).unwrap();
    assert_eq!(broken(&layout), ["any-site", "site:ash"]);

    let ash = layout.sites.iter().find(|(site, _)| site.as_str() == "ash").unwrap().1;
    assert_eq!(lose(&layout, ash).writes.outcome, Outcome::DataLost { up_to_s: None });
    layout.synchronous = 3;
    assert_eq!(lose(&layout, ash).writes.outcome, Outcome::ReadOnly);
}

#[test]
fn a_witness_in_a_third_site_and_two_confirmations_lose_no_commit_with_any_site() {
    let witness = |text: &str| {
        let text = text.replace(
            "\"crm-svc-ash-1\",\n  \"crm-svc-ash-2\",\n]",
            "\"crm-svc-hil-1\", \"crm-witness\"]",
        );
        text + "[sites.fsn]\nlocation = \"fsn1\"\nprivate_prefix = \"10.3.0.0/24\"\n\
                [nodes.crm-witness]\nsite = \"fsn\"\ntier = \"services\"\naddress = \"10.3.0.31\"\n"
    };

    let layout = crm(2, witness);
    let ash = layout.sites.iter().find(|(site, _)| site.as_str() == "ash").unwrap().1;
    assert_eq!(lose(&layout, ash).writes.why, Reason::Alone);

    // If all three sites are separated, none has a majority, and nothing is promised.
    let (name, sides) = layout.partitions().pop().unwrap();
    assert_eq!(name, "ash | fsn | hil");
    let apart = part(&layout, &sides);
    assert_eq!(apart.coordination.why, Reason::NoSide);
    assert_eq!(apart.writes.outcome, Outcome::ReadOnly);

    // With one confirmation, Hillsboro cannot prove that it has every commit.
    let layout = crm(1, witness);
    let lost = lose(&layout, ash);
    assert_eq!(lost.coordination.outcome, Outcome::UpAfter { seconds: 2 });
    assert_eq!(lost.writes.outcome, Outcome::DataLost { up_to_s: None });
    assert_eq!(
        lost.writes.reason(&layout),
        "it takes 2 replicas to prove that no commit is missing, and with 1 left, none is \
         promoted (the worst case: primary on crm-ctrl-ash-1)"
    );
}

#[test]
fn writes_resume_within_a_lease_and_within_half_of_it_with_guards() {
    let guarded = nine(1);
    let alone = Layout { guards: Servers::NONE, ..guarded.clone() };
    for (layout, seconds) in [(guarded, 14), (alone, 27)] {
        for index in layout.all.iter() {
            let outcomes = lose(&layout, Servers::one(index));
            assert!(outcomes.keeps(&layout), "{}", layout.name(index));
            let member = layout.members.has(index);
            let expected = if member { Outcome::UpAfter { seconds } } else { Outcome::Up };
            assert_eq!(outcomes.writes.outcome, expected, "{}", layout.name(index));
        }
    }
}

#[test]
fn a_primary_without_a_replica_takes_no_writes() {
    let layout = layout(&[0, 0, 0, 0, 0], &[2, 3, 4], &[0, 1], &[2, 3], 1);
    let outcomes = follow(&layout, &[Event::lose(Servers::one(1))]);
    for writes in [outcomes[0].writes, maintain(&layout, 1).writes] {
        assert_eq!((writes.outcome, writes.why), (Outcome::ReadOnly, Reason::Alone));
    }
}

#[test]
fn the_platform_survives_the_loss_or_isolation_of_hillsboro() {
    let layout = nine(1);
    let hil = layout.sites.iter().find(|(site, _)| site.as_str() == "hil").unwrap().1;
    assert!(lose(&layout, hil).keeps(&layout));

    let cut = part(&layout, &[hil, layout.all.minus(hil)]);
    assert_eq!(cut.writes.outcome, Outcome::UpAfter { seconds: 27 });
    assert_eq!(cut.writes.primary.map(|it| layout.name(it)), Some("crm-ctrl-hil-1"));
    assert!(cut.keeps(&layout));
}

#[test]
fn a_cut_inside_the_larger_site_goes_to_the_side_with_the_majority() {
    let layout = baseline();
    let apart = servers(&layout, &["crm-ctrl-ash-1", "crm-app-ash-1", "crm-svc-ash-1"]);
    let cut = part(&layout, &[apart, layout.all.minus(apart)]);
    assert!(cut.keeps(&layout), "{cut:?}");
    assert_eq!(cut.entry.why, Reason::Left("load balancers", 3, 4));
}

#[test]
fn losses_one_after_another_lose_no_commit_but_at_once_they_may() {
    let layout = nine(1);
    let [one, two] = ["crm-ctrl-ash-1", "crm-ctrl-ash-2"].map(|it| servers(&layout, &[it]));
    assert_eq!(lose(&layout, one.or(two)).writes.outcome, Outcome::DataLost { up_to_s: None });

    let after = follow(&layout, &[Event::lose(one), Event::lose(two)]);
    assert_eq!((after[1].writes.outcome, after[1].writes.why), (Outcome::ReadOnly, Reason::Alone));

    // The first one lacks what the other two have committed since.
    let three = servers(&layout, &["crm-ctrl-hil-1"]);
    let back = Event { lost: three, back: one };
    let after = follow(&layout, &[Event::lose(one), Event::lose(two), back]);
    assert_eq!(after[2].writes.outcome, Outcome::DataLost { up_to_s: None });
}

#[test]
fn voters_apart_from_the_database_leave_the_primary_in_place() {
    let layout = layout(&[0; 6], &[0, 1, 2], &[3, 4, 5], &[3, 4], 1);
    let voters = [0, 1].into_iter().collect();
    let lost = lose(&layout, voters);
    assert_eq!((lost.coordination.outcome, lost.writes.why), (Outcome::ByHand, Reason::Failsafe));
    assert!(lost.keeps(&layout));

    // If a single instance does not answer, the primary steps down.
    let lost = lose(&layout, Servers::one(4).or(voters));
    assert_eq!((lost.writes.outcome, lost.writes.why), (Outcome::ReadOnly, Reason::NoLock));
    assert_eq!(lost.reads.outcome, Outcome::Down);
}

#[test]
fn an_instance_without_a_pooler_cannot_be_reached() {
    let mut layout = nine(1);
    layout.poolers = layout.poolers.minus(servers(&layout, &["crm-ctrl-hil-1"]));
    let lost = lose(&layout, servers(&layout, &["crm-ctrl-ash-1"]));
    assert_eq!(lost.writes.outcome, Outcome::ByHand);
}

#[test]
fn a_broken_promise_is_an_error_with_its_counterexample() {
    let seed = preset("seed").unwrap().text;
    let broken = |text: &str| {
        let findings = crate::check::check(&parse_spec(text, Catalogue::embedded()));
        let broken = findings.into_iter().filter(|it| it.code == "promise-broken");
        broken.map(|it| (it.severity, it.message)).collect::<Vec<_>>()
    };

    assert_eq!(broken(seed), []);

    let errors = broken(&seed.replace("\"any-one-server\"", "\"any-two-servers\""));
    let [(ennead_model::Severity::Error, message)] = errors.as_slice() else {
        panic!("{errors:?}")
    };
    let expected = "this layout cannot promise any-two-servers: without seed-1 and seed-2, you \
                    would have to recover database writes by hand, and could lose the last \
                    commits: it takes 2 replicas";
    assert!(message.starts_with(expected), "{message}");
    assert!(message.contains("(line "), "{message}");
}

#[test]
fn the_smallest_loss_is_reported() {
    let layout = layout(&[0; 3], &[0], &[0, 1, 2], &[0, 1, 2], 1);
    let two = judge(&layout, &Promise::AnyTwoServers);
    assert_eq!(two.summary, "without n0, database writes would stop");
}

#[test]
fn the_settings_are_those_of_the_templates() {
    let haproxy = include_str!("../../../../ennead-components/src/haproxy/templates/haproxy.cfg");
    let checks = format!(
        "inter {}s fastinter {}ms downinter {}s fall {} rise {} ",
        CHECK_MS / 1000,
        CHECK_FAST_MS,
        CHECK_DOWN_MS / 1000,
        FALL,
        RISE
    );
    assert!(haproxy.contains(&checks), "{checks}");
    assert!(haproxy.contains(&format!("timeout check {}s\n", CHECK_TIMEOUT_MS / 1000)));

    let patroni = include_str!("../../../../ennead-components/src/postgres/templates/config.yml");
    assert!(patroni.contains(&format!("wal_sender_timeout: {SENDER_TIMEOUT_S}s\n")));
}
