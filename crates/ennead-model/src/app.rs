//! Applications: what `ennead deploy` builds and runs on Kubernetes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::mount::Mount;
use crate::names::{AppName, BucketName, DatabaseName, VolumeName};
use crate::route::Route;

/// The source of an application's image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppSource {
    /// A Dockerfile.
    Build(Build),
    /// An image in another registry.
    Image(String),
}

/// How an image is built.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Build {
    /// The build context, relative to the spec's directory.
    #[serde(rename = "folder")]
    pub dir: String,
    /// The Dockerfile's path in this directory, if it is not `Dockerfile`.
    pub dockerfile: Option<String>,
    /// The stage to build, instead of the last one.
    pub target: Option<String>,
    /// Values for the Dockerfile's `ARG`s.
    pub args: BTreeMap<String, String>,
    /// The IDs of the secrets that `RUN --mount=type=secret` can use.
    #[serde(default)]
    pub secrets: Vec<String>,
}

/// How an application connects to its database.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Pooling {
    /// Direct sessions with PostgreSQL, which end when the primary changes.
    #[default]
    None,
    /// Connections to a pooler, which outlive the primary but keep nothing from one transaction to
    /// the next.
    Transaction,
}

/// An application.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct App {
    pub name: AppName,
    /// What its image is made from.
    pub source: AppSource,
    /// The shell command that runs instead of the image's own.
    pub command: Option<String>,
    /// The arguments for the image's ENTRYPOINT, instead of its CMD.
    #[serde(default)]
    pub args: Vec<String>,
    /// Its schedule in cron syntax. `None` if it always runs.
    pub schedule: Option<String>,
    /// The time zone of its schedule; `None` for UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// How often a scheduled run that fails is started again.
    #[serde(default)]
    pub retries: u32,
    /// Its HTTP port. `None` for a worker, which receives no requests.
    pub port: Option<u16>,
    /// The TCP ports that other applications reach under its name.
    #[serde(default)]
    pub ports: Vec<u16>,
    /// Which users' requests it receives.
    pub route: Option<Route>,
    /// Whether only people on the VPN, and other internal applications, can reach it.
    #[serde(default)]
    pub internal: bool,
    /// The path for health checks, which answers with success if a replica can serve requests. If
    /// it is `None`, `/` is requested, and any response except a server error is accepted.
    pub health: Option<String>,
    /// The path of its metrics for Prometheus.
    pub metrics: Option<String>,
    /// The port of these metrics, if it is not `port`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metrics_port: Option<u16>,
    /// Number of replicas.
    pub replicas: u32,
    /// Whether a client's requests stay with one replica.
    #[serde(default)]
    pub sticky: bool,
    /// How long a replica may go on after SIGTERM, before it is killed.
    #[serde(default = "stop_seconds")]
    pub stop_seconds: u32,
    /// Memory of each replica, in MiB.
    pub memory_mib: u32,
    /// CPU time that each replica gets even on a busy worker, in thousandths of a core. It may use
    /// more.
    pub cpu_millis: u32,
    /// Disk for the files and the log of each replica, in GiB.
    pub disk_gib: u32,
    /// Its persistent volumes. With any, it has at most one replica.
    #[serde(default)]
    pub volumes: BTreeMap<VolumeName, Mount>,
    /// The volumes of its image whose files may be lost.
    #[serde(default)]
    pub ephemeral: Vec<String>,
    /// Configuration files: from the path in a replica to the path relative to the spec's
    /// directory.
    #[serde(default)]
    pub files: BTreeMap<String, String>,
    /// Environment variables. Values may contain references to secrets, like orders.
    pub environment: BTreeMap<String, String>,
    /// Environment variables whose values are in the vault.
    pub secrets: Vec<String>,
    /// The database that `DATABASE_URL` points to.
    pub database: Option<DatabaseName>,
    #[serde(default)]
    pub pooling: Pooling,
    /// Whether it must use TLS with that database. If not, its worker encrypts its sessions.
    #[serde(default = "requires_tls")]
    pub database_tls: bool,
    /// The C library locale by which that database sorts text. `None` accepts any.
    #[serde(default)]
    pub collation: Option<String>,
    /// The extensions that a deploy creates in that database.
    #[serde(default)]
    pub extensions: Vec<String>,
    /// The name of its cache. Applications with the same name share their keys.
    pub cache: Option<AppName>,
    /// The bucket that the `AWS_*` variables point to.
    #[serde(default)]
    pub bucket: Option<BucketName>,
    /// The shell command that runs once before a new version starts.
    pub migrate: Option<String>,
    /// How long queries may queue up behind a migration, in seconds; 0 for no limit. `None` for the
    /// default.
    #[serde(default)]
    pub lock_timeout_s: Option<u32>,
}

const fn stop_seconds() -> u32 {
    App::STOP_SECONDS
}

const fn requires_tls() -> bool {
    true
}

/// What nodes know about an application that is still running but is no longer in the spec.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunningApp {
    pub name: AppName,
    /// Only the route's name and backends are known.
    pub route: Option<Route>,
    pub database: Option<DatabaseName>,
    pub cache: Option<AppName>,
}

impl App {
    /// A stopping replica still serves requests for this long. Load balancers and workers usually
    /// stop sending them within one second. But they learn of the stop through Kubernetes' control
    /// plane, which comes last when the CPUs are busy.
    pub const DRAIN_SECONDS: u32 = 5;
    /// The default of `stop_seconds`, and the most that a replica gets if something cannot wait.
    pub const STOP_SECONDS: u32 = 60;
    pub const STOP_SECONDS_MAX: u32 = 3600;

    /// Returns whether it receives requests from the internet.
    pub fn is_public(&self) -> bool {
        self.route.is_some() && !self.internal
    }

    /// Returns how much longer than by default a replica may take to stop.
    pub fn extra_stop_seconds(&self) -> u32 {
        self.stop_seconds.saturating_sub(Self::STOP_SECONDS)
    }

    /// Returns for how many old versions, still finishing after their deploys, `check` counts
    /// memory and connections.
    pub fn finishing_versions(&self) -> u32 {
        let overlaps = self.volumes.is_empty() && self.schedule.is_none();
        if overlaps && self.extra_stop_seconds() > 0 { 2 } else { 0 }
    }

    pub fn database_name(&self) -> Option<&str> {
        self.database.as_ref().map(DatabaseName::as_str)
    }

    /// Returns the path for health checks.
    pub fn health(&self) -> &str {
        self.health.as_deref().unwrap_or("/")
    }

    /// Returns the IDs of the secrets for its build.
    pub fn build_secrets(&self) -> &[String] {
        match &self.source {
            AppSource::Build(build) => &build.secrets,
            AppSource::Image(_) => &[],
        }
    }

    /// Returns whether both applications can use the same image. A build with secrets produces a
    /// separate image for each application.
    pub fn shares_image_with(&self, other: &Self) -> bool {
        self.source == other.source && self.build_secrets().is_empty()
    }

    /// Returns its secret variables, and the secrets for its build that are not among them.
    pub fn all_secrets(&self) -> impl Iterator<Item = &String> {
        let for_build = self.build_secrets().iter().filter(|id| !self.secrets.contains(id));
        self.secrets.iter().chain(for_build)
    }

    /// Returns the name of one of its secrets in the vault.
    pub fn secret_name(&self, variable: &str) -> String {
        format!("{}-{}", self.name, variable.to_ascii_lowercase().replace('_', "-"))
    }
}
