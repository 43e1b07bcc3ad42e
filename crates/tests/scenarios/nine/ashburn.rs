//! The loss that the plan does not survive by itself, and the way back.

use std::sync::atomic::AtomicBool;

use super::WORKERS;
use super::crm::{sql, while_writing, write};
use crate::europe::named;
use crate::lab::{TestLab, wait_until};
use crate::visitor::{Stop, write_until};
use crate::worst_day::destroy;
use ennead_tests::{Answer, Exit};

const SURVIVOR: &str = "crm-ctrl-hil-1";
const PROMOTE: &str = "site promote hil --confirm hil";
const UNFENCED: [&str; 7] = ["site", "promote", "hil", "--confirm", "hil", "--unfenced", "crm"];
const PARTITION: &str = "lab fault partition --from ash --to hil";
/// The first three are a majority of its etcd.
const ASHBURN: [&str; 6] =
    ["crm-ctrl-ash-1", "crm-ctrl-ash-2", "crm-svc-ash-1", BURNT, WORKERS[0], WORKERS[1]];
/// Its database node does not survive.
const BURNT: &str = "crm-svc-ash-2";

/// The drill counts lost writes. The visitor shows for how long the CRM is down.
pub(super) fn visit_during(lab: &TestLab, drill: &dyn Fn() -> Answer) {
    let (spec, hillsboro, stop) = (lab.place.spec(), hillsboro(lab), AtomicBool::new(false));
    let preview = lab.run("site promote hil --dry-run").succeeds().says("would be refused");
    print!("{}{}", preview.err, preview.out);
    preview.prints("promote, write alone");

    std::thread::scope(|scope| {
        scope.spawn(|| write_until(&stop, |address| write(lab, address), &hillsboro));
        let _stop = Stop(&stop);
        drill();
    });

    assert_eq!(lab.place.spec(), spec);
    assert!(lab.primary().contains("-ash-"));
    wait_until("DNS names both sites", || named(lab).len() == 2);
    wait_until("both sites write", || lab.addresses().iter().all(|it| write(lab, it).is_ok()));
}

fn hillsboro(lab: &TestLab) -> String {
    lab.addresses().remove(1)
}

/// Hillsboro's replica lags: only the backups have one commit, and only Ashburn has another.
pub(super) fn promote_without_the_cloud(lab: &TestLab) {
    let (spec, primary) = (lab.place.spec(), lab.primary());
    lab.sql_on(&primary, "DROP TABLE IF EXISTS last; CREATE TABLE last (what text)");

    let block = "nft add table inet lag '{ chain wal { type filter hook input priority 0; \
                 tcp sport 5432 ip saddr 10.2.0.0/24 drop; }; }'";
    lab.on_ok(SURVIVOR, block);
    lab.sql_on(&primary, "INSERT INTO last VALUES ('archived')");
    let segment = lab.sql_on(&primary, "SELECT pg_walfile_name(pg_switch_wal())");
    let find = format!("find /var/lib/pgbackrest -name '{}*'", segment.trim());
    wait_until("Hillsboro's backups have it", || !lab.on_ok("crm-svc-hil-1", &find).is_empty());

    lab.run(PARTITION).succeeds();
    lab.sql_on(&primary, "INSERT INTO last VALUES ('only in Ashburn')");
    lab.run(PROMOTE).fails_with(Exit::Blocked).says("still serves");

    lab.run("lab fault dead-host --servers ash").succeeds();
    lab.run(PROMOTE).fails_with(Exit::Usage).says("The backups have commits").says("--unfenced");
    assert_eq!(lab.place.spec(), spec);

    let mut first = lab.place.start(&UNFENCED);
    first.wait_for(&format!("done {SURVIVOR}: rebuild etcd"));
    first.kill();

    let is_off = || {
        lab.place.servers().iter().all(|(_, name, state)| name.contains("-hil-") || state == "off")
    };
    lab.run("lab fault clear").succeeds();
    wait_until("the cloud has finished its power-offs", is_off);
    lab.on_ok(SURVIVOR, "nft delete table inet lag");

    // Ashburn is back in the middle, still cut off, with its own etcd and primary.
    lab.run(PARTITION).succeeds();
    lab.power(&ASHBURN, "poweron", "running");
    wait_until("Ashburn has switched itself off", is_off);
    lab.run("lab fault clear").succeeds();

    let mut second = lab.place.start(&UNFENCED);
    second.wait_for("converge firewall");
    second.kill();
    lab.place.ennead(&UNFENCED).succeeds();

    assert_eq!(lab.sql_on(SURVIVOR, "SELECT what FROM last").trim(), "archived");
    assert_eq!(named(lab), [hillsboro(lab)]);
    wait_until("the visitor writes", || write(lab, &hillsboro(lab)).is_ok());
    lab.place.put("before.toml", &spec);
}

pub(super) fn work_without_ashburn(lab: &TestLab) {
    lab.wait_for_health();
    print!("{}", lab.run("status").prints("these promises do not hold: any-one-server").out);
    wait_until("`up` has nothing to do", || lab.run("up --json").succeeds().json()["steps"] == 0);
    lab.run("deploy").succeeds();
    lab.run("backup create").succeeds();
    lab.run("redis-cli SET job alone").succeeds().prints("OK");
    lab.run("logs promote --since 1h").succeeds().prints("site promote");

    // As a colleague who has not got the new spec yet.
    let current = lab.place.spec();
    lab.place.put("ennead.toml", &lab.place.get("before.toml"));
    lab.run("up").fails_with(Exit::Blocked).prints("site rejoin ash");

    let returning = &ASHBURN[..3];
    lab.power(returning, "poweron", "running");
    for node in returning {
        wait_until("its etcd waits", || lab.on(node, "systemctl list-jobs").out.contains("etcd"));
        lab.on(node, "/etc/ennead/private-address").says("is not on this node");
    }
    lab.place.put("ennead.toml", &current);
    assert_eq!(named(lab), [hillsboro(lab)]);
}

pub(super) fn rejoin(lab: &TestLab) {
    destroy(lab, &[BURNT]);
    wait_until("the visitor writes", || write(lab, &hillsboro(lab)).is_ok());
    let written = write(lab, &hillsboro(lab)).unwrap();
    lab.run("site rejoin ash --confirm ash").succeeds().says(BURNT);

    assert_eq!(lab.place.spec(), lab.place.get("before.toml"));
    assert!(lab.primary().contains("-ash-"));
    assert!(sql(lab, "SELECT id FROM public.activities").contains(&written));
    lab.run("redis-cli GET job").succeeds().prints("alone");
    while_writing(lab, || drop(lab.run("deploy").succeeds()));
    lab.expect_settled();

    let read = "/etc/patroni/read-kept $(ls -d /var/lib/postgresql/kept/* | tail -n 1) \
                psql -qAt -d app -c 'SELECT what FROM public.last'";
    assert_eq!(lab.on_ok("crm-ctrl-ash-1", read), "archived\nonly in Ashburn\n");
    lab.run("status").prints("#read-the-lost-commits");
    lab.run("backup create").succeeds();
}
