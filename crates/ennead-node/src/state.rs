//! A node's state, below `/var/lib/ennead`: its identity, the newest generation that it accepted,
//! what was applied for each component, and which files each unit runs with. The node's copy of the
//! audit log is in the same directory.

use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::clock::wait_until;
use ennead_host::{FileWrite, Host, HostError, files};
use ennead_model::{NodeName, NodeOrder};
use serde::{Deserialize, Serialize};

use crate::problem::Problem;
use crate::record::Record;

/// Directory of a node's state.
pub const STATE_DIRECTORY: &str = "/var/lib/ennead";

/// Timeout for locking a component or the node. It is long, because the holder may be installing
/// packages from a slow mirror. A holder that makes no progress gives up much sooner.
const LOCK_DEADLINE: Duration = Duration::from_hours(6);

/// The state directory of a node.
#[derive(Debug, Clone)]
pub struct StateDirectory {
    path: Utf8PathBuf,
    uses_locks: bool,
}

/// The node's identity, written with the first order that it accepts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) platform: String,
    pub(crate) node: NodeName,
}

/// A lock between the orders on this node; released when dropped.
pub(crate) struct LockGuard {
    _lock: Option<files::FileLock>,
}

impl StateDirectory {
    /// Uses the state directory of this machine, with locks so that orders wait for each other.
    pub fn new(path: impl Into<Utf8PathBuf>) -> Self {
        Self { path: path.into(), uses_locks: true }
    }

    /// Like [`Self::new`], but without locks, for a machine that only one process uses, such as a
    /// simulated one.
    pub fn without_locks(path: impl Into<Utf8PathBuf>) -> Self {
        Self { path: path.into(), uses_locks: false }
    }

    fn components(&self) -> Utf8PathBuf {
        self.path.join("components")
    }

    fn record(&self, component: &str) -> Utf8PathBuf {
        self.components().join(format!("{component}.json"))
    }

    fn unit(&self, unit: &str) -> Utf8PathBuf {
        self.path.join("units").join(unit)
    }

    pub(crate) async fn prepare(&self, host: &dyn Host) -> Result<(), HostError> {
        for path in [self.path.clone(), self.components(), self.path.join("units")] {
            if host.facts(&path).await?.is_none() {
                host.make_directory(&path, "root", "root", 0o700).await?;
            }
        }
        Ok(())
    }

    /// Waits for the lock with this name.
    pub(crate) async fn lock(&self, what: &str) -> Result<LockGuard, Problem> {
        if !self.uses_locks {
            return Ok(LockGuard { _lock: None });
        }

        let path = self.path.join(format!("{what}.lock"));
        let taken = wait_until(LOCK_DEADLINE, Duration::from_millis(20), || async {
            match files::try_lock(&path) {
                Ok(Some(lock)) => Ok(Ok(lock)),
                Ok(None) => Err("another order holds it".to_owned()),
                Err(error) => Ok(Err(error)),
            }
        })
        .await;

        match taken {
            Ok(Ok(lock)) => Ok(LockGuard { _lock: Some(lock) }),
            Ok(Err(error)) => Err(error.into()),
            Err(late) => Err(Problem::new(format!("cannot lock {path}: {late}"))
                .hint("another run is changing this node; look for `ennead node apply` there")),
        }
    }

    /// Refuses an order for another node, or one that is older than the last accepted one.
    /// Otherwise, stores the node's identity and the generation.
    pub(crate) async fn accept(&self, host: &dyn Host, order: &NodeOrder) -> Result<(), Problem> {
        let path = self.path.join("node");
        let identity = Identity { platform: order.platform.clone(), node: order.node.clone() };
        match self.load::<Identity>(host, &path).await? {
            Some(stored) if stored == identity => {}
            Some(stored) => {
                let error = format!(
                    "this is {} of platform {}; the order is for {} of platform {}",
                    stored.node, stored.platform, identity.node, identity.platform
                );
                return Err(Problem::new(error).hint(format!(
                    "check the address; if the node was renamed on purpose, delete {path} on it"
                )));
            }
            None => self.save(host, &path, &identity).await?,
        }

        let newest = self.generation(host).await?;
        if order.generation < newest {
            let given = order.generation;
            return Err(Problem::new(format!("generation {given} is older than {newest}"))
                .hint("a newer run has changed this node: run the same command again"));
        }

        if order.generation > newest {
            let text = format!("{}\n", order.generation);
            self.write(host, &self.path.join("generation"), text).await?;
        }
        Ok(())
    }

    /// Returns the newest generation that the node accepted; 0 if there is none.
    pub(crate) async fn generation(&self, host: &dyn Host) -> Result<u64, HostError> {
        let bytes = host.read(&self.path.join("generation")).await?.unwrap_or_default();
        // An unreadable number counts as 0. The next order replaces it.
        Ok(String::from_utf8_lossy(&bytes).trim().parse().unwrap_or(0))
    }

    /// Returns what was applied for a component.
    pub(crate) async fn read_record(
        &self,
        host: &dyn Host,
        component: &str,
    ) -> Result<Option<Record>, Problem> {
        self.load(host, &self.record(component)).await
    }

    /// Stores what was applied for a component.
    pub(crate) async fn write_record(
        &self,
        host: &dyn Host,
        component: &str,
        record: &Record,
    ) -> Result<(), Problem> {
        self.save(host, &self.record(component), record).await
    }

    /// Removes the record of a component.
    pub(crate) async fn remove_record(
        &self,
        host: &dyn Host,
        component: &str,
    ) -> Result<(), HostError> {
        host.remove(&self.record(component)).await.map(drop)
    }

    /// Returns the digest of the files that a unit last loaded.
    pub(crate) async fn read_unit(
        &self,
        host: &dyn Host,
        unit: &str,
    ) -> Result<Option<String>, HostError> {
        let bytes = host.read(&self.unit(unit)).await?;
        Ok(bytes.map(|bytes| String::from_utf8_lossy(&bytes).trim().to_owned()))
    }

    /// Stores the digest of the files that a unit loaded.
    pub(crate) async fn write_unit(
        &self,
        host: &dyn Host,
        unit: &str,
        digest: &str,
    ) -> Result<(), HostError> {
        self.write(host, &self.unit(unit), format!("{digest}\n")).await
    }

    async fn load<T: for<'de> Deserialize<'de>>(
        &self,
        host: &dyn Host,
        path: &Utf8Path,
    ) -> Result<Option<T>, Problem> {
        let Some(bytes) = host.read(path).await? else { return Ok(None) };
        serde_json::from_slice(&bytes).map(Some).map_err(|error| {
            Problem::new(format!("{path} is malformed: {error}"))
                .hint(format!("delete {path} on the node; the next run writes it again"))
        })
    }

    async fn save<T: Serialize>(
        &self,
        host: &dyn Host,
        path: &Utf8Path,
        value: &T,
    ) -> Result<(), Problem> {
        let text = serde_json::to_string_pretty(value)
            .map_err(|error| Problem::new(format!("cannot write {path}: {error}")))?;
        Ok(self.write(host, path, text + "\n").await?)
    }

    async fn write(&self, host: &dyn Host, path: &Utf8Path, text: String) -> Result<(), HostError> {
        let (owner, group) = ("root".to_owned(), "root".to_owned());
        let content = text.into_bytes();
        host.write(&FileWrite { path: path.to_owned(), content, owner, group, mode: 0o600 }).await
    }
}
