//! The names of the components, so that a misspelt one does not compile.
//!
//! They are not an enum, because a node of another version may report a component that this one
//! does not know.

use crate::ComponentName;

pub const BACKUP: &ComponentName = &ComponentName::known("backup");
pub const BASE: &ComponentName = &ComponentName::known("base");
pub const CACHE_PROXY: &ComponentName = &ComponentName::known("cache-proxy");
pub const DISKS: &ComponentName = &ComponentName::known("disks");
pub const ELASTICSEARCH: &ComponentName = &ComponentName::known("elasticsearch");
pub const ETCD: &ComponentName = &ComponentName::known("etcd");
pub const FIREWALL: &ComponentName = &ComponentName::known("firewall");
pub const GUARD: &ComponentName = &ComponentName::known("guard");
pub const HAPROXY: &ComponentName = &ComponentName::known("haproxy");
pub const HEARTBEATS: &ComponentName = &ComponentName::known("heartbeats");
pub const HOME: &ComponentName = &ComponentName::known("home");
pub const JOURNAL: &ComponentName = &ComponentName::known("journal");
pub const KEEPALIVED: &ComponentName = &ComponentName::known("keepalived");
pub const KUBELET: &ComponentName = &ComponentName::known("kubelet");
pub const KUBERNETES: &ComponentName = &ComponentName::known("kubernetes");
pub const KUBERNETES_ETCD: &ComponentName = &ComponentName::known("kubernetes-etcd");
pub const LOGS: &ComponentName = &ComponentName::known("logs");
pub const MESH: &ComponentName = &ComponentName::known("mesh");
pub const METRICS: &ComponentName = &ComponentName::known("metrics");
pub const PGBOUNCER: &ComponentName = &ComponentName::known("pgbouncer");
pub const POOLER: &ComponentName = &ComponentName::known("pooler");
pub const POSTGRES: &ComponentName = &ComponentName::known("postgres");
pub const PROMETHEUS: &ComponentName = &ComponentName::known("prometheus");
pub const REGISTRY: &ComponentName = &ComponentName::known("registry");
pub const TANG: &ComponentName = &ComponentName::known("tang");
pub const VALKEY: &ComponentName = &ComponentName::known("valkey");
pub const VOLUME_BACKUP: &ComponentName = &ComponentName::known("volume-backup");
pub const VOLUMES: &ComponentName = &ComponentName::known("volumes");
pub const VPN: &ComponentName = &ComponentName::known("vpn");
pub const WIREGUARD: &ComponentName = &ComponentName::known("wireguard");
