//! The names of the components, so that a misspelt one does not compile.
//!
//! They are not an enum, because a node of another version may report a component that this one
//! does not know: see [`ComponentName`](crate::ComponentName).

pub const BACKUP: &str = "backup";
pub const BASE: &str = "base";
pub const CACHE_PROXY: &str = "cache-proxy";
pub const DISKS: &str = "disks";
pub const ETCD: &str = "etcd";
pub const FIREWALL: &str = "firewall";
pub const GUARD: &str = "guard";
pub const HAPROXY: &str = "haproxy";
pub const HOME: &str = "home";
pub const JOURNAL: &str = "journal";
pub const KEEPALIVED: &str = "keepalived";
pub const KUBELET: &str = "kubelet";
pub const KUBERNETES: &str = "kubernetes";
pub const KUBERNETES_ETCD: &str = "kubernetes-etcd";
pub const LOGS: &str = "logs";
pub const METRICS: &str = "metrics";
pub const PGBOUNCER: &str = "pgbouncer";
pub const POOLER: &str = "pooler";
pub const POSTGRES: &str = "postgres";
pub const PROMETHEUS: &str = "prometheus";
pub const REGISTRY: &str = "registry";
pub const TANG: &str = "tang";
pub const VALKEY: &str = "valkey";
pub const VOLUME_BACKUP: &str = "volume-backup";
pub const VOLUMES: &str = "volumes";
pub const VPN: &str = "vpn";
pub const WIREGUARD: &str = "wireguard";
