//! A platform keeps its backups only in a bucket, so its database nodes make and test them.

use super::checks::Checks;
use super::lab::{Platform, TestLab, wait_until};
use super::recover::wait_for_a_backup;
use ennead_tests::{Answer, Place, larger_seed, preset};

const BUCKET: &str = "\n[components.backup]\nbucket = \"backup\"\n\n[buckets.backup]\n";
/// The node that makes the backups while it runs.
const FIRST: &str = "seed-1";

const TWO_BUCKETS: &str = r#"
[components.backup]
bucket = "backup"

[buckets.backup]
[buckets.files]

[apps.shop]
image = "example.com/shop:1"
bucket = "files"
"#;

pub(super) fn checks() -> Checks {
    let mut checks = Checks::on(Platform::new(&format!("{}{BUCKET}", larger_seed())));
    checks.run("`up` refuses an application's key that opens the backups", refuse_an_open_key);
    checks.require("the platform comes up and makes a backup", |lab| {
        lab.expect_up();
        wait_for_a_backup(lab);
        sql(lab, "CREATE TABLE notes AS SELECT 'keep me' AS note");
        // Afterwards, no backup runs whose lease would outlast a power cut.
        lab.run("backup create").succeeds();
    });

    checks.run("a backup is made while the first node is off", back_up_without_the_first_node);
    checks.run("a database node tests the newest backup", |lab| {
        lab.run("backup test").succeeds().prints("is whole");
    });
    checks.run("a table comes back from the bucket", |lab| {
        let time = sql(lab, "SELECT clock_timestamp() AT TIME ZONE 'UTC'");
        sql(lab, "DROP TABLE notes");
        let restore = ["restore", "--table", "public.notes", "--superuser", "--to", time.trim()];
        lab.place.ennead(&restore).succeeds();
        assert_eq!(sql(lab, "TABLE notes"), "keep me\n");
    });

    checks.run("a backup is made and restored while a third of the requests get 503", |lab| {
        with_fault(lab, "busy-buckets --one-in 3", "backup create").succeeds();
        with_fault(lab, "busy-buckets --one-in 3", "backup test").succeeds().prints("is whole");
    });
    // A backup takes a quarter of an hour at this pace.
    checks.run("backups are listed while each request takes 6 s", |lab| {
        with_fault(lab, "slow-buckets --ms 6000", "backup list").prints("restores to any time");
    });
    checks.run("a bucket that is down does not look empty", |lab| {
        let listed = with_fault(lab, "busy-buckets", "backup list");
        let listed = listed.prints("503").prints("if the repository is slow or down, try again");
        assert!(!listed.out.contains("no backup"), "{listed:?}");
    });
    checks
}

/// Runs a command while the buckets have a fault.
fn with_fault(lab: &TestLab, fault: &str, line: &str) -> Answer {
    lab.run(&format!("lab fault api {fault}")).succeeds();
    let answer = lab.run(line);
    lab.run("lab fault clear").succeeds();
    answer
}

/// Uses a lab of its own, whose buckets are all in one project.
fn refuse_an_open_key(_: &TestLab) {
    let platform = preset("compact").split("[apps.").next().unwrap();
    let place = Place::with_lab("project", &[platform, TWO_BUCKETS].concat(), &["--one-project"]);

    // Right after this check, `up` changes the cloud. The fault stops it there, so it boots no
    // servers.
    let up = |arguments: &[&str]| {
        let fault =
            "lab fault api refuse --method POST --path /networks --code unauthorized --times 99";
        place.ennead(&fault.split(' ').collect::<Vec<_>>()).succeeds();
        place.ennead(&[&["up"], arguments].concat())
    };

    up(&[]).expect_error("shop could delete the backups").expect_hint("another project");
    up(&["--allow-open-backups"]).expect_error("unauthorized");

    place.run("lab up --one-project=false").succeeds();
    up(&[]).expect_error("unauthorized").says("testing that the key of shop is refused");
}

#[track_caller]
fn sql(lab: &TestLab, text: &str) -> String {
    lab.sql_on(&lab.primary(), text)
}

#[track_caller]
fn count_backups(lab: &TestLab) -> usize {
    let listed = lab.run("backup list --json").succeeds().json();
    listed[0]["backups"].as_array().unwrap().len()
}

fn back_up_without_the_first_node(lab: &TestLab) {
    let before = count_backups(lab);
    lab.power(&[FIRST], "poweroff", "off");
    wait_until("another node is the primary", || lab.primary() != FIRST);

    let made = lab.run("backup create");

    // Before any verdict, so that later checks have all nodes.
    lab.power(&[FIRST], "poweron", "running");
    made.succeeds();
    lab.wait_for_health();
    assert!(count_backups(lab) > before);
}
