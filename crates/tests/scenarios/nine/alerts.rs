//! The plan's critical alerts: a service is down, the database is offline, a disk is 90 % full.

use serde_json::Value;

use super::crm::while_writing;
use super::{MONITORS, query};
use crate::lab::{TestLab, wait_until};

/// Each Alertmanager has a receiver on its own node, because no firewall guards loopback.
pub(crate) const WEBHOOK: &str =
    "\n[components.prometheus]\nwebhooks = [\"http://127.0.0.1:9911/alerts\"]\n";
const UNIT: &str = "[Unit]
Before=prometheus-alertmanager.service
[Service]
ExecStart=python3 /root/receiver.py
StandardOutput=append:/root/received
[Install]
WantedBy=multi-user.target
";
/// Prints the whole messages that a receiver has got. A power cut leaves zeros in place of the last
/// ones, and `grep` would then take the file for binary and print nothing.
const READ: &str = r"tr '\0' '\n' < /root/received | grep '^{.*}$' || true";

/// The node whose service stops, and whose disk fills.
const NODE: &str = "crm-svc-hil-1";
const SERVICE: &str = "docker-registry.service";
/// The servers share this machine's disk, so this mounts a small one of a type that is watched.
const FILL: &str = "set -e; mkdir -p /mnt/small /srv/uploads; mount -t tmpfs -o size=8m none /mnt/small
mkdir /mnt/small/lower /mnt/small/upper /mnt/small/work
mount -t overlay -o lowerdir=/mnt/small/lower,upperdir=/mnt/small/upper,workdir=/mnt/small/work none /srv/uploads
head -c 7700K /dev/zero > /srv/uploads/video";

/// The alerts, each with a label that sets it apart from others of its name.
const EXPECTED: [(&str, &str, &str); 3] = [
    ("ServiceDown", "name", SERVICE),
    ("DatabaseWithoutPrimary", "severity", "critical"),
    ("DiskFull", "mountpoint", "/srv/uploads"),
];

/// It appends each message to `/root/received`.
pub(crate) fn install_receiver(lab: &TestLab, node: &str) {
    for (path, text) in [
        ("/root/receiver.py", crate::operator::RECEIVER),
        ("/etc/systemd/system/receiver.service", UNIT),
    ] {
        lab.place.ennead_with_input(&["ssh", node, "--", "tee", path], text).succeeds();
    }
    lab.on_ok(node, "systemctl enable --now receiver");
}

/// Causes the three alerts while the server of one Prometheus is off.
pub(super) fn expect_each_once(lab: &TestLab, lost: &str) {
    lab.wait_for_health();
    let monitors: Vec<_> = MONITORS.into_iter().filter(|it| it.0 != lost).collect();
    let firing = |monitor| {
        let fires = |(name, label, value): &&(&str, &str, &str)| {
            let alert =
                format!(r#"ALERTS{{alertname="{name}",{label}="{value}",alertstate="firing"}}"#);
            !query(lab, monitor, &alert)[0].is_null()
        };
        EXPECTED.iter().filter(fires).count()
    };
    wait_until("none of the alerts fires", || MONITORS.into_iter().all(|it| firing(it) == 0));

    // Without its replicas, the primary has no successor.
    let mut databases = lab.roles("postgres");
    databases.sort_by_key(|(_, role)| role == "primary");
    let begun = jiff::Timestamp::now();

    while_writing(lab, || {
        lab.power(&[lost], "poweroff", "off");
        lab.on_ok(NODE, &format!("{FILL}; systemctl stop {SERVICE}"));
        for (node, _) in &databases {
            lab.on_ok(node, "systemctl stop patroni");
        }

        wait_until("they fire in each Prometheus", || monitors.iter().all(|it| firing(*it) == 3));
        wait_until("they arrive", || !count(lab, &monitors, begun, "firing").contains(&0));

        for (node, _) in databases.iter().rev() {
            lab.on_ok(node, "systemctl start patroni");
        }
        lab.on_ok(NODE, &format!("umount /srv/uploads /mnt/small; systemctl start {SERVICE}"));
        // A repeated message would come before this one.
        wait_until("their ends arrive", || !count(lab, &monitors, begun, "resolved").contains(&0));

        lab.power(&[lost], "poweron", "running");
        lab.wait_for_health();
    });
    assert_eq!(count(lab, &MONITORS, begun, "firing"), [1; 3], "messages for {EXPECTED:?}");
}

/// Returns how many messages with this status the receivers have for each of [`EXPECTED`]. Counts
/// only alerts that began after `since`.
fn count(lab: &TestLab, at: &[(&str, &str)], since: jiff::Timestamp, status: &str) -> [usize; 3] {
    let mut alerts = Vec::new();
    for (node, _) in at {
        for line in lab.on_ok(node, READ).lines() {
            let message: Value = serde_json::from_str(line).unwrap();
            alerts.extend_from_slice(message["alerts"].as_array().unwrap());
        }
    }

    let start = |alert: &Value| alert["startsAt"].as_str().unwrap().parse::<jiff::Timestamp>();
    alerts.retain(|alert| alert["status"] == status && start(alert).unwrap() > since);
    EXPECTED.map(|(name, label, value)| {
        let labels = alerts.iter().map(|alert| &alert["labels"]);
        labels.filter(|labels| labels["alertname"] == name && labels[label] == value).count()
    })
}
