//! The first day outside the lab: the lab is a foreign endpoint, and the bucket and the mail server
//! are real ones that make up nothing.

mod providers;

use self::providers::{SECRET, create_bucket, lock_bucket, rclone, request};
use super::checks::Checks;
use super::first_run::while_servers_trust;
use super::lab::{Platform, TestLab, wait_until};
use super::recover::wait_for_a_backup;
use ennead_tests::{Answer, Exit, larger_seed};

const PROVIDERS: &str = r#"
[components.backup]
bucket = "backup"

[buckets.backup]
endpoint = "https://ADDRESS:7443"
bucket = "first"
region = "default"
key = "COMPANY"

[components.prometheus]
email = { to = "ops@example.org", from = "alerts@example.com", server = "ADDRESS:2587" }
webhooks = ["https://ADDRESS:7443/{secret}"]
"#;
const HOOK_SECRET: &str = "a-path-that-leads-nowhere";

pub(super) fn checks() -> Checks {
    let spec = larger_seed().replace("\"10.1.0.13\"", "\"10.1.0.13\"\nadd = [\"prometheus\"]");
    let mut checks = Checks::on(Platform::new(&spec));
    checks.require("nothing is bought until the secrets are set and the bucket answers", prepare);
    checks.run("`check --live` reads the bucket's lock", read_the_lock);
    checks.require("the platform comes up, and backs up to radosgw", |lab| {
        up(lab, "up --yes").succeeds();
        wait_for_a_backup(lab);
        sql(lab, "CREATE TABLE notes AS SELECT 'keep me' AS note");
        lab.run("backup create").succeeds();
    });

    checks.run("`alerts test` prints the answers of Postfix and of a webhook", test_alerts);
    checks.run("a later `up` only warns of an unset secret", |lab| {
        lab.place.put("ennead.toml", &(lab.place.spec() + "pagerduty = true\n"));
        let answer = up(lab, "up --yes");
        lab.put_spec_back(&lab.place.spec().replace("pagerduty = true\n", ""));
        answer.succeeds().says("warning: secrets: alerts-pagerduty");
    });
    checks.run("old backups expire in a locked bucket", expire);
    checks.run("a whole platform comes back after an intruder has used its key", lose_everything);
    checks
}

/// Runs a command on a machine that trusts the providers.
fn run(lab: &TestLab, line: &str) -> Answer {
    let mut command = lab.place.command(&line.split(' ').collect::<Vec<_>>());
    let answer: Answer =
        command.env("CURL_CA_BUNDLE", "providers/cert.pem").output().unwrap().into();
    print!("$ ennead {line}\n{}{}", answer.err, answer.out);
    answer
}

fn up(lab: &TestLab, line: &str) -> Answer {
    while_servers_trust(lab, &providers::certificate(lab), || run(lab, line))
}

#[track_caller]
fn sql(lab: &TestLab, text: &str) -> String {
    lab.sql_on(&lab.primary(), text)
}

#[track_caller]
fn set(lab: &TestLab, name: &str, value: &str) {
    lab.place.ennead_with_input(&["secret", "set", name], value).succeeds();
}

fn prepare(lab: &TestLab) {
    providers::start(lab);
    lab.place.put("token", &lab.place.token());
    lab.place.edit_spec("endpoint = \"lab\"", &format!("endpoint = {:?}", lab.place.endpoint()));
    lab.place.edit_spec("token_env = \"HCLOUD_TOKEN\"", "token_file = \"token\"");
    let tables = PROVIDERS.replace("ADDRESS", &providers::address(lab));
    lab.place.put("ennead.toml", &(lab.place.spec() + &tables));

    let unset = || {
        let listed = lab.run("secret list --json").succeeds().json();
        let unset = listed.as_array().unwrap().iter().filter(|it| it["unset"] == true);
        unset.map(|it| it["name"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let is_refused = |text: &str| {
        run(lab, "check --live").fails_with(Exit::Findings).prints(text);
        run(lab, "up --yes").fails_with(Exit::Findings).says(text);
        assert_eq!(lab.place.servers(), []);
    };

    is_refused("ennead secret set backup-s3");
    assert_eq!(unset(), ["alerts-webhook", "backup-s3"]);
    set(lab, "backup-s3", "mistyped");
    is_refused("403 SignatureDoesNotMatch");
    set(lab, "backup-s3", SECRET);
    is_refused("create the bucket first at your provider");
    create_bucket(lab, "first");
    lock_bucket(lab, "first", "COMPLIANCE", 21);
    is_refused("ennead secret set alerts-webhook");

    set(lab, "alerts-webhook", HOOK_SECRET);
    assert_eq!(unset(), Vec::<String>::new());
    run(lab, "check --live").succeeds().prints("for 21 days, in compliance mode");
}

fn read_the_lock(lab: &TestLab) {
    let spec = lab.place.spec();
    let expect = |bucket: &str, text: &str| {
        lab.place.put("ennead.toml", &spec.replace("\"first\"", &format!("{bucket:?}")));
        let answer = run(lab, "check --live");
        lab.place.put("ennead.toml", &spec);
        answer.fails_with(Exit::Findings).prints(&format!("error: buckets.backup: {text}"));
    };

    assert_eq!(request(lab, "PUT", "plain", "", &[]), "200");
    expect("plain", "it has no object lock");
    create_bucket(lab, "weak");
    expect("weak", "its object lock has no default retention");
    lock_bucket(lab, "weak", "GOVERNANCE", 30);
    expect("weak", "its object lock is in governance mode");
    lock_bucket(lab, "weak", "COMPLIANCE", 14);
    expect("weak", "its object lock lasts 14 days, but backups need 21");
}

fn test_alerts(lab: &TestLab) {
    // radosgw takes the webhook's path for a bucket's name, and repeats it in its refusal.
    let answer = run(lab, "alerts test").fails_with(Exit::Findings);
    let answer = answer.prints("email: accepted").prints("webhooks 1: failed");
    assert!(answer.out.contains("status code 40") && !answer.out.contains(HOOK_SECRET));
    let log = lab.place.get("providers/mail.log");
    assert!(log.contains("is testing the alerts") && log.contains("helo=<example.com>"), "{log}");

    let spec = lab.place.spec().replace("webhooks =", "# webhooks =");
    let send_to = |address: &str| {
        lab.put_spec_back(&spec.replace("ops@example.org", address));
        up(lab, "up --yes").succeeds();
        run(lab, "alerts test")
    };
    send_to("ops@example.net").fails_with(Exit::Findings).prints("Relay access denied");
    send_to("ops@example.org").succeeds().prints("email: accepted");
}

fn labels(lab: &TestLab) -> Vec<String> {
    let listed = lab.run("backup list --json").succeeds().json();
    let backups = listed[0]["backups"].as_array().unwrap().iter();
    backups.map(|it| it["label"].as_str().unwrap().to_owned()).collect()
}

/// pgBackRest counts whole days, and the bucket refuses a wrong clock. So it keeps a number of
/// backups here, and not a time.
fn expire(lab: &TestLab) {
    let before = labels(lab);
    let by_count = "sed -i 's/full-type=time/full-type=count/; s/retention-full=.*/retention-full=1/' \
                    /etc/pgbackrest/s3.conf";
    lab.on_ok("seed-1", by_count);
    let made = lab.run("backup create --full");
    up(lab, "up --yes").succeeds();
    made.succeeds();

    let after = labels(lab);
    assert!(after.len() == 1 && !before.contains(&after[0]), "{before:?} {after:?}");
    let files = |options: &[&str]| rclone(lab, &[&["ls", "s3:first"], options].concat()).succeeds();
    let directory = format!("{}/", before[0]);
    assert!(!files(&[]).out.contains(&directory), "the expired backup is still there");
    assert!(files(&["--s3-versions"]).out.contains(&directory), "the lock has not kept it");
    lab.run("backup verify").succeeds();
}

/// Follows "Lock the bucket" in `docs/guide/restore.md`.
fn lose_everything(lab: &TestLab) {
    sql(lab, "INSERT INTO notes VALUES ('me too')");
    let segment = sql(lab, "SELECT pg_walfile_name(pg_switch_wal())");
    wait_until("the bucket has the last write", || {
        rclone(lab, &["ls", "s3:first"]).out.contains(segment.trim())
    });
    run(lab, "down --confirm seed").succeeds();
    assert_eq!(lab.place.servers(), []);
    let before = jiff::Timestamp::now().to_string();

    // The intruder overwrites the list of backups, deletes all files, and then their versions.
    assert_eq!(request(lab, "PUT", "first/seed/backup/seed/backup.info", "mine now", &[]), "200");
    rclone(lab, &["delete", "s3:first"]).succeeds();
    let listed = request(lab, "GET", "first?versions=", "", &[]);
    for version in listed.split("<Version>").skip(1) {
        let field =
            |name: &str| version.split(&format!("{name}>")).nth(1).unwrap().trim_end_matches("</");
        let path = format!("first/{}?versionId={}", field("Key"), field("VersionId"));
        let answer =
            request(lab, "DELETE", &path, "", &["x-amz-bypass-governance-retention: true"]);
        assert!(answer.ends_with("403"), "{path}: {answer}");
    }
    assert!(listed.contains("<Version>") && rclone(lab, &["ls", "s3:first"]).out.is_empty());

    create_bucket(lab, "second");
    lock_bucket(lab, "second", "COMPLIANCE", 21);
    let (from, to) = (format!("s3,version_at='{before}':first/seed"), "s3:second/seed");
    rclone(lab, &["copy", &from, to]).succeeds();
    lab.place.edit_spec("\"first\"", "\"second\"");

    up(lab, "up --restore --yes").succeeds();
    assert_eq!(sql(lab, "TABLE notes"), "keep me\nme too\n");
}
