//! The backups of volumes, in the scenario `volumes`.

use super::checks::Checks;
use super::lab::{TestLab, wait_until};
use super::volumes::{WORKERS, expect_file, get, holder, store};

/// Sends a request to a repository with the login that is on the volume `notes`. Prints the status.
const AS_THE_WORKER: &str = r#"key=$(tr -d '"' < /mnt/ennead-volumes/notes/encrypted/backup-key)
login=$(printf 'login\n%s' "$key" | sha256sum | cut -d' ' -f1)
ask() { curl -s -o /dev/null -w '%{http_code} ' --cacert /etc/ennead/ca.pem -u "notes:$login" -X "$1" "https://10.1.0.21:8433/$2"; }"#;

/// Restores every complete backup of `notes` with restic itself, and has SQLite check each.
const CHECK_ALL: &str = r#"set -e
export RESTIC_PASSWORD=$(tr -d '"' < /mnt/ennead-volumes/notes/encrypted/backup-key)
export RESTIC_REPOSITORY=/var/lib/pgbackrest/.volumes/notes
for id in $(restic --no-lock --no-cache snapshots --tag frozen --json | grep -o '"short_id":"[^"]*' | cut -d'"' -f4); do
  restic --no-lock --no-cache --quiet restore "$id" --target "/var/lib/ennead-volumes/spare/$id"
done
chmod -R a+rwX /var/lib/ennead-volumes/spare/"#;

const INTEGRITY: &str = "import glob, sqlite3
for path in glob.glob('/spare/*/notes.db'):
    print(sqlite3.connect(path).execute('PRAGMA integrity_check').fetchone()[0])";

pub(super) fn add(checks: &mut Checks) {
    checks.run("backups of a busy SQLite database are whole", back_up_while_writing);
    checks.run("a deleted file and a whole volume are restored", restore);
    checks.run("a restore follows no link out of the volume", restore_through_a_link);
    checks.run("a worker can only add to the backups of its volume", attack_the_repository);
    checks.run("the weekly test and the alerts notice a damaged backup of a volume", damage);
}

fn back_up(lab: &TestLab) {
    lab.run("backup create --volume notes").succeeds();
}

fn in_pod(lab: &TestLab, script: &str) -> String {
    lab.place.ennead(&["app", "exec", "notebook", "--", "sh", "-ec", script]).succeeds().out
}

fn back_up_while_writing(lab: &TestLab) {
    (0..5).for_each(|_| back_up(lab));
    let worker = holder(lab);
    print!(
        "{}",
        lab.on_ok(&worker, "journalctl -u 'ennead-volume-backup@notes' -o cat | grep waited")
    );

    lab.on_ok(&worker, CHECK_ALL);
    let verdicts = lab.place.ennead(&[
        "app",
        "run",
        "reader",
        "--memory-mib=128",
        "--",
        "python",
        "-c",
        INTEGRITY,
    ]);
    let verdicts = verdicts.succeeds().out;
    assert!(verdicts.lines().count() >= 5 && verdicts.lines().all(|it| it == "ok"), "{verdicts}");
    lab.on_ok(&worker, "rm -r /var/lib/ennead-volumes/spare/*/");
}

fn restore(lab: &TestLab) {
    let restore =
        |more: &[&str]| lab.place.ennead(&[&["restore", "--volume", "notes"], more].concat());

    store(lab, "a*", "kept");
    store(lab, "also", "old");
    back_up(lab);
    in_pod(lab, "rm '/data/files/a*'");
    store(lab, "also", "new");
    store(lab, "later", "newer than the backup");

    restore(&["--confirm", "spare"]).expect_error("not confirmed");
    restore(&["--path", "/data/../etc", "--confirm", "notes"]).expect_error("is not in the volume");
    restore(&["--path", "files/later", "--confirm", "notes"])
        .expect_error("does not have /files/later");
    restore(&["--path", "/data/files/a*", "--confirm", "notes"]).succeeds();
    expect_file(lab, "a*", "kept");
    assert_eq!([get(lab, "also"), get(lab, "later")], ["new", "newer than the backup"]);

    restore(&["--confirm", "notes"]).succeeds();
    expect_file(lab, "also", "old");
    assert_eq!(get(lab, "later"), "missing");

    let backups = lab.run("backup list --volume notes --json").json();
    let replaced = backups.as_array().unwrap().last().unwrap();
    restore(&["--to", replaced["time"].as_str().unwrap(), "--confirm", "notes"]).succeeds();
    expect_file(lab, "later", "newer than the backup");

    restore(&["--id", "0", "--confirm", "notes"]).expect_error("has no backup 0");
    restore(&["--id", replaced["id"].as_str().unwrap(), "--confirm", "notes"]).succeeds();
    expect_file(lab, "later", "newer than the backup");
}

fn restore_through_a_link(lab: &TestLab) {
    in_pod(lab, "mkdir -p /data/trap/deep; echo planted > /data/trap/deep/planted");
    back_up(lab);
    let worker = holder(lab);
    lab.on_ok(&worker, "mkdir -p /srv/deep; touch /srv/deep/kept");
    in_pod(lab, "rm -r /data/trap; ln -s /srv /data/trap");

    // This restore may fail. What matters is that the worker's own directory stays untouched.
    lab.run("restore --volume notes --path=trap/deep/planted --confirm=notes");
    lab.run("restore --volume notes --confirm=notes").succeeds();
    assert_eq!(lab.on_ok(&worker, "ls /srv/deep"), "kept\n");
    assert_eq!(in_pod(lab, "cat /data/trap/deep/planted"), "planted\n");
}

fn attack_the_repository(lab: &TestLab) {
    back_up(lab);
    let snapshots = lab.on_ok(WORKERS[0], "ls /var/lib/pgbackrest/.volumes/notes/snapshots");
    let snapshot = format!("notes/snapshots/{}", snapshots.lines().next().unwrap());

    let requests =
        [("GET", &*snapshot), ("DELETE", &snapshot), ("POST", &snapshot), ("GET", "spare/config")];
    let requests = requests.map(|(method, path)| format!("ask {method} {path}")).join("\n");
    assert_eq!(
        lab.on_ok(&holder(lab), &format!("{AS_THE_WORKER}\n{requests}")),
        "200 403 403 401 "
    );

    // If it broke into the server, it would find no process that has the backups' secrets.
    let server = "$(systemctl show --value -p MainPID ennead-volume-backups)";
    let processes = format!("cd /proc/{server}/root/proc && echo [0-9]*");
    assert_eq!(lab.on_ok(WORKERS[0], &processes).trim(), "1");
}

fn damage(lab: &TestLab) {
    back_up(lab);
    lab.run("backup test").succeeds();

    let pack =
        lab.on_ok(WORKERS[1], "find /var/lib/pgbackrest/.volumes/notes/data -type f | head -n 1");
    let pack = pack.trim();
    lab.on_ok(
        WORKERS[1],
        &format!("cp {pack} /root/pack; printf damage | dd of={pack} conv=notrunc"),
    );

    let proof = lab.run("backup test").expect_error(WORKERS[1]);
    assert!(proof.out.contains("the volume notes"), "{}", proof.out);

    lab.on_ok(WORKERS[1], "systemctl start ennead-metrics");
    wait_until("the alert fires", || lab.run("alerts").out.contains("VolumeBackupDamaged"));

    lab.on_ok(WORKERS[1], &format!("cat /root/pack > {pack}"));
    lab.run("backup test").succeeds();
}

pub(super) fn lose_all(lab: &TestLab) {
    let bucket = "[components.backup]\nbucket = \"backup\"\n[buckets.backup]\n";
    lab.place.put("ennead.toml", &(lab.place.spec() + bucket));
    lab.expect_up();
    store(lab, "final", "in the bucket");
    lab.run("backup create --all-volumes").succeeds();

    // The second node takes over the bucket when the first stops answering.
    let copy = "systemctl start ennead-volume-repository@copy &&
                cat /var/lib/pgbackrest/.volumes/.copy.json";
    assert!(lab.on_ok(WORKERS[1], copy).contains(r#""has_left_bucket":true"#));
    lab.on_ok(WORKERS[0], "systemctl stop ennead-volume-backups");
    assert!(lab.on_ok(WORKERS[1], copy).contains(r#""has_left_bucket":false"#));

    lab.run("down --confirm starter").succeeds();

    lab.run("up --restore").succeeds();
    lab.run("deploy").succeeds();
    expect_file(lab, "final", "in the bucket");
}
