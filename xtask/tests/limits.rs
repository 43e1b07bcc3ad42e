//! Checks that each unit has limits for memory and tasks, or a reason to have none.
#![expect(clippy::disallowed_methods, reason = "a test")]

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

/// The files that define a unit without limits, after the reason. Paths are below `crates/`, and
/// leave out `ennead-components/src/` and `templates/`.
const WITHOUT_LIMITS: [(&str, &str); 6] = [
    (
        "It is PostgreSQL, or restores it: no limit may kill it.",
        "postgres/drop-in.conf ennead-backup/src/restore/cluster.rs",
    ),
    (
        "It serves all applications, so a kill would harm all. Its settings bound its connections \
         or its memory.",
        "cache_proxy/proxy.service haproxy/drop-in.conf haproxy/gate.service logs/proxy.service
         logs/store.service pgbouncer/drop-in.conf pooler/pooler.service pooler/route.service
         kubelet/kube-api.service kubelet/kube-dns.service postgres/tunnel.service",
    ),
    (
        "It passes files or lines on, for all applications, in pieces of a fixed size.",
        "backup/drop-in.conf backup/ennead-backup@.service
         ennead-backup/src/repository/on_demand.rs
         journal/containers.service journal/sender.service
         registry/drop-in.conf registry/ennead-registry.service",
    ),
    (
        "It runs Kubernetes, which limits each pod.",
        "kubelet/containerd.conf kubelet/k3s.service kubelet/kube-policies.service
         kubelet/kube-proxy.service
         kubelet/kubelet.service kubernetes/k3s.service kubernetes/kube-apiserver.service
         kubernetes/kube-controller-manager.service kubernetes/kube-scheduler.service",
    ),
    (
        "It only adds to a unit that is defined elsewhere.",
        "shared/priority.rs metrics/restart.conf volume_backup/sandbox.conf
         ennead-deploy/src/deploy_keys/gateway.rs",
    ),
    (
        "It handles no data of applications, at most names and counters.",
        "shared/action.rs backup/ennead-archive-watch.service
         backup/ennead-backup-keep.service backup/ennead-backup-volume.service
         backup/ennead-copy-end.service base/apply.rs base/ennead-private-address.service
         disks/ennead-disks.service etcd/force-new-cluster.sh etcd/unit.conf
         firewall/ennead-firewall-rollback.service firewall/ennead-firewall.service
         guard/ennead-guard.service home/return-home.service keepalived/drop-in.conf
         keepalived/ennead-entry.service kubelet/kube-dns-follow.service kubelet/kube-pods.service
         kubernetes/ennead-spread.service metrics/ennead-metrics.service metrics/exporter.conf
         pgbouncer/renew.service pooler/hold.service postgres/ennead-slots.service
         postgres/ennead-rejoin.service
         postgres/ennead-survey.service prometheus/ask-database.service prometheus/grafana.conf
         tang/ennead-tang@.service valkey/ennead-sentinel.service volumes/ennead-volumes.service
         volumes/ennead-volume-flush.service
         vpn/ennead-vpn-expire.service vpn/ennead-vpn.service wireguard/ennead-wireguard.service
         ennead-node/src/guard/dead_workers.rs",
    ),
];

#[test]
fn a_unit_has_limits_or_a_reason_to_have_none() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates");
    let mut find = Command::new("find");
    find.args([
        ".",
        "-type",
        "f",
        "-path",
        "./*/src/*",
        "!",
        "-name",
        "*.snap",
        "!",
        "-name",
        "*.md",
    ]);
    let paths = String::from_utf8(find.current_dir(&crates).output().unwrap().stdout).unwrap();

    let mut unlimited = BTreeSet::new();
    for path in paths.lines() {
        let text = String::from_utf8_lossy(&std::fs::read(crates.join(path)).unwrap()).into_owned();
        let is_unit = path.ends_with(".service")
            || text.replace("&[Service]", "").contains("[Service]")
            || text.contains("systemd-run");

        if is_unit && !(text.contains("MemoryMax=") && text.contains("TasksMax=")) {
            let path = path.trim_start_matches("./").trim_start_matches("ennead-components/src/");
            unlimited.insert(path.replace("templates/", ""));
        }
    }

    let listed = WITHOUT_LIMITS.iter().flat_map(|(_, paths)| paths.split_whitespace());
    let listed: BTreeSet<String> = listed.map(str::to_owned).collect();
    let wrong: Vec<&String> = unlimited.symmetric_difference(&listed).collect();
    assert!(wrong.is_empty(), "set MemoryMax and TasksMax, or correct WITHOUT_LIMITS: {wrong:?}");
}
