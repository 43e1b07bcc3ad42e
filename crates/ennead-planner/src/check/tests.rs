//! Tests the findings of `check` about layouts, in the order of its output.

use ennead_model::Catalogue;
use ennead_spec::{PRESETS, Places, Preset, parse_spec};

use super::*;

/// Codes of the checks in this directory. Components have their own codes, which their tests cover.
const STRUCTURAL: [&str; 7] = [
    "options-idle",
    "single-site",
    "site-full",
    "voters-even",
    "voters-few",
    "voters-many",
    "voters-one-site",
];

/// Creates a spec with `layout[i]` nodes in site `i`.
fn text(layout: &[usize], components: &str, rest: &str) -> String {
    use std::fmt::Write as _;
    let mut text = "format_version = 1\n[platform]\nname = \"demo\"\n".to_owned();
    let server_type = "ccx13";
    writeln!(text, "[tiers.all]\nserver_type = {server_type:?}\ncomponents = {components}")
        .unwrap();

    let mut number = 0;
    for (index, count) in layout.iter().enumerate() {
        let location = ["fsn1", "nbg1", "hel1"][index];
        writeln!(text, "[sites.s{index}]\nlocation = {location:?}").unwrap();
        writeln!(text, "private_prefix = \"10.{index}.0.0/24\"").unwrap();
        for _ in 0..*count {
            number += 1;
            writeln!(text, "[nodes.n{number}]\nsite = \"s{index}\"\ntier = \"all\"").unwrap();
            writeln!(text, "address = \"10.{index}.0.{}\"", number + 10).unwrap();
        }
    }

    text + rest
}

fn messages(text: &str) -> Vec<String> {
    let parsed = parse_spec(text, Catalogue::embedded());
    assert_eq!(parsed.findings, []);
    let findings = check_spec(&parsed.spec.unwrap(), &Places::default());
    let structural = findings.iter().filter(|it| STRUCTURAL.contains(&it.code.as_str()));
    structural.map(|it| format!("{}: {}", it.severity, it.message)).collect()
}

#[test]
fn three_voters_in_three_sites_have_no_findings() {
    assert_eq!(messages(&text(&[1, 1, 1], r#"["etcd", "haproxy"]"#, "")), Vec::<String>::new());
}

#[test]
fn an_even_number_of_voters_is_an_error() {
    let messages = messages(&text(&[2, 1, 1], r#"["etcd"]"#, ""));
    let even = "error: etcd has 4 voters, an even number: the majority is 3, so it survives the \
                loss of 1, no more than with 3";
    assert_eq!(messages, [even]);
}

#[test]
fn one_voter_is_a_warning() {
    let messages = messages(&text(&[2], "[]", "[components.etcd]\nvoters = [\"n1\"]\n"));
    let few = "warning: etcd has one voter: if it fails, the whole cluster stops";
    assert_eq!(messages, [few]);
}

#[test]
fn voters_in_one_of_several_sites_are_a_warning() {
    let voters = "[components.etcd]\nvoters = [\"n1\", \"n2\", \"n3\"]\n";
    let messages = messages(&text(&[3, 1], r#"["etcd"]"#, voters));
    let one = "warning: all voters of etcd are in site s0";
    assert_eq!(messages, [one]);
}

#[test]
fn a_component_in_one_of_several_sites_is_a_warning() {
    let site = text(&[1, 1, 1], r#"["etcd"]"#, "[nodes.m]\nsite = \"s1\"\ntier = \"all\"\n")
        + "address = \"10.1.0.99\"\nadd = [\"haproxy\"]\nremove = [\"etcd\"]\n";
    let site = site.replace("[nodes.n2]", "[nodes.n2]\nadd = [\"haproxy\"]");
    assert_eq!(messages(&site), ["warning: haproxy runs in site s1 alone"]);
}

#[test]
fn options_of_a_component_that_runs_nowhere_are_a_warning() {
    let text = text(&[1, 1, 1], r#"["etcd"]"#, "[components.haproxy]\n");
    let parsed = parse_spec(&text, Catalogue::embedded());
    let findings = check(&parsed);
    let idle = findings.iter().find(|finding| finding.code == "options-idle").unwrap();
    assert!(
        idle.message.starts_with("no node runs haproxy, so these options have no effect (line")
    );
}

#[test]
fn a_site_has_room_for_a_hundred_nodes() {
    let messages = messages(&text(&[101], "[]", ""));
    let full = "error: 101 nodes, but a network takes at most 100 servers";
    assert!(messages.iter().any(|line| line == full), "{messages:?}");
}

#[test]
fn an_unknown_voter_is_reported_with_its_line() {
    let voters = "[components.etcd]\nvoters = [\"n1\", \"n2\", \"stranger\"]\n";
    let parsed = parse_spec(&text(&[1, 1, 1], r#"["etcd"]"#, voters), Catalogue::embedded());
    let findings = check(&parsed);
    let has_line = |it: &Finding| it.message.contains("stranger") && it.message.contains("(line ");
    assert!(findings.iter().any(has_line), "{findings:?}");
    assert!(has_errors(&findings));
}

const CRM: &str = include_str!("../../../../apps/crm/apps.toml");

/// Returns the errors and warnings about a text.
fn complaints(text: &str) -> Vec<Finding> {
    let mut findings = check(&parse_spec(text, Catalogue::embedded()));
    findings.retain(|it| it.severity > Severity::Note);
    findings
}

fn presets_with_applications() -> impl Iterator<Item = &'static Preset> {
    PRESETS.iter().filter(|preset| preset.name != "seed")
}

#[test]
fn presets_have_no_warnings_alone_or_with_the_crm() {
    for preset in PRESETS {
        assert_eq!(complaints(preset.text), [], "{}", preset.name);
    }
    for preset in presets_with_applications() {
        assert_eq!(complaints(&[preset.text, CRM].concat()), [], "{}", preset.name);
    }
}

#[test]
fn the_commented_supabase_of_each_preset_fits_beside_the_crm() {
    for preset in presets_with_applications() {
        let (platform, block) = preset.text.split_once("# [supabase]").expect(preset.name);
        let mut text = format!("{platform}[supabase]{}{CRM}", block.replace("\n# ", "\n"));
        if platform.contains(r#"# It needs server_type = "cpx32" in [tiers.application]."#) {
            let tier = |kind: &str| format!("[tiers.application]\nserver_type = {kind:?}");
            text = text.replace(&tier("cpx22"), &tier("cpx32"));
        }

        // Only the user can name a mail server.
        let mut found = complaints(&text);
        found.retain(|it| it.code != "supabase-mail");
        assert_eq!(found, [], "{}", preset.name);
    }
}

#[test]
fn the_crm_has_a_replica_for_each_worker_and_keeps_its_connections_beside_supabase() {
    let crm = |platform: &str| {
        let spec = parse_spec(&[platform, CRM].concat(), Catalogue::embedded()).spec.unwrap();
        let context = spec.context();
        let connections = ennead_components::postgres::shares(&context).named["crm"];
        (spec.fleet.apps["crm-api"].replicas, connections)
    };

    let five = include_str!("../../../../examples/quickstart.toml");
    for (text, replicas) in [(PRESETS[0].text, 3), (five, 2)] {
        let (platform, block) = text.split_once("# [supabase]").unwrap();
        let with_supabase = format!("{platform}[supabase]{}", block.replace("\n# ", "\n"));
        assert_eq!([crm(text), crm(&with_supabase)], [(replicas, 240); 2]);
    }
}

#[test]
fn compact_stays_within_the_budget_of_the_plan() {
    // 270 USD, less 5 for each of its floating IPs, whose price the built-in list lacks.
    let text = ennead_spec::preset("compact").unwrap().text;
    assert_eq!(complaints(&text.replace("[platform]", "[platform]\nbudget_per_month = 260")), []);
}

#[test]
fn errors_come_first_and_include_those_of_the_parser() {
    let text = text(&[2], r#"["etcd"]"#, "").replace("10.0.0.12", "10.0.0.11");
    let findings = check(&parse_spec(&text, Catalogue::embedded()));
    assert_eq!(findings[0].severity, Severity::Error);
    assert!(findings.iter().any(|finding| finding.code == "duplicate-address"));
    assert!(findings.is_sorted_by_key(|finding| Reverse(finding.severity)));
}

#[test]
fn ssh_open_to_every_address_is_a_warning_except_in_a_lab() {
    let severity = |text: &str| {
        let findings = check(&parse_spec(text, Catalogue::embedded()));
        findings.iter().find(|it| it.code == "ssh-from-everywhere").map(|it| it.severity)
    };

    let cloud = "[cloud]\nimage = \"debian-13\"\nendpoint = \"https://api.hetzner.cloud/v1\"\n";
    let production = text(&[1], "[]", cloud);
    let with = |list: &str| format!("{production}[components.firewall]\nssh_from = [{list}]\n");

    assert_eq!(severity(&production), Some(Severity::Warning));
    assert_eq!(severity(&with("\"0.0.0.0/0\"")), Some(Severity::Warning));
    assert_eq!(severity(&with("\"203.0.113.0/24\"")), None);
    assert_eq!(severity(&text(&[1], "[]", "")), Some(Severity::Note));
}

#[test]
fn a_server_that_is_too_small_for_its_components_is_an_error() {
    let messages = |options: &str| {
        let text = text(&[1, 1, 1], r#"["etcd", "postgres", "pgbouncer"]"#, options);
        let findings = check(&parse_spec(&text, Catalogue::embedded()));
        findings.into_iter().find(|it| it.code == "server-too-small").map(|it| it.message)
    };

    assert_eq!(messages(""), None);
    // A ccx13 has 8 GB, of which programs can use 93 %, and 80 GB: 74 GiB.
    let memory = messages("[components.pgbouncer]\nclients_max = 200000\n").unwrap();
    assert!(memory.contains("MiB of memory, but a ccx13 has 7618: pgbouncer 6445, "), "{memory}");

    let disk = messages("[components.etcd]\nquota_mib = 40960\n").unwrap();
    assert!(
        disk.contains("GiB of disk, but a ccx13 has 74: etcd 80, postgres 11, base 3"),
        "{disk}"
    );
}

#[test]
fn the_hints_for_a_large_database_lead_to_a_spec_with_room() {
    let hints = |keys: &str, tables: &str| {
        let text = PRESETS[0]
            .text
            .replace("[components.postgres]", &format!("{tables}[components.postgres]\n{keys}"));
        let all = check(&parse_spec(&text, Catalogue::embedded())).into_iter();
        let codes = ["postgres-too-large", "postgres-no-restore", "backup-too-large"];
        let lacking = all.filter(|it| codes.contains(&it.code.as_str()));
        lacking.map(|it| it.hint).collect::<Vec<_>>().join("\n")
    };
    let disks = |size: u32| {
        let disk = |node| format!("[disks.{node}-backups]\nnode = {node:?}\nsize_gb = {size}\n");
        ["crm-svc-hil-1", "crm-svc-ash-1"].map(disk).concat()
    };
    assert_eq!(hints("", ""), "");
    // Twice this fits on 160 GB, but not beside the journal of a load balancer.
    assert!(hints("expected_gb = 60", "").contains("disk_gb = 140"));

    let first = hints("expected_gb = 2000", "");
    assert!(first.contains("disk_gb = 4500") && first.contains("size_gb = 8700"), "{first}");
    assert_eq!(hints("expected_gb = 2000\ndisk_gb = 4500", &disks(8700)), "");

    // Its backups outgrow the largest volume.
    let larger = "expected_gb = 3000\ndisk_gb = 6700";
    let second = hints(larger, "");
    assert!(second.contains("retention_days = 9") && second.contains("size_gb = 8900"), "{second}");
    let followed = format!("[components.backup]\nretention_days = 9\n{}", disks(8900));
    assert_eq!(hints(larger, &followed), "");
}

#[test]
fn an_empty_list_of_promises_sums_up_the_single_copies() {
    let codes = |platform: &str| {
        let text = text(&[1], r#"["etcd", "postgres", "pgbouncer", "haproxy", "valkey"]"#, "");
        let text = text.replace("[platform]", platform);
        let all = check(&parse_spec(&text, Catalogue::embedded())).into_iter().map(|it| it.code);
        let is_ours =
            |it: &String| SINGLE_COPIES.contains(&it.as_str()) || it == "nothing-promised";
        all.filter(is_ours).collect::<Vec<_>>()
    };

    assert_eq!(codes("[platform]"), ["haproxy-single", "postgres-single", "valkey-few"]);
    assert_eq!(codes("[platform]\npromises = []"), ["nothing-promised"]);
}
