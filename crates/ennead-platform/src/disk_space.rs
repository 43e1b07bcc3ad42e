//! Keeps imports and restores from filling a disk, which would stop the database for all
//! applications.

use std::time::Duration;

use ennead_components::postgres::data_directory;
use ennead_database::Disk;
use ennead_host::clock::pause_for;
use ennead_model::{NodeName, components};
use ennead_terminal::error::CommandError;
use ennead_terminal::units::size;
use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use tokio::time::timeout;

use crate::session::Session;

const PERIOD: Duration = Duration::from_secs(2);
/// How long to wait for a node. One that is down must not prevent a restore.
const ANSWER_MAX: Duration = Duration::from_secs(15);

/// A directory on a node.
struct Place<'a> {
    node: &'a NodeName,
    directory: String,
}

/// The disks to which some work writes.
pub struct Disks<'a> {
    session: &'a Session,
    places: Vec<Place<'a>>,
}

impl<'a> Disks<'a> {
    /// Returns the disks of the primary and of all replicas.
    pub fn of_database(session: &'a Session) -> Self {
        let directory = data_directory(session.spec().options.postgres.version);
        let nodes = session.spec().fleet.running(components::POSTGRES);
        let places = nodes.map(|node| Place { node: &node.name, directory: directory.clone() });
        Self { session, places: places.collect() }
    }

    /// Returns the disk that has a directory.
    pub(crate) fn of_directory(session: &'a Session, node: &'a NodeName, directory: &str) -> Self {
        Self { session, places: vec![Place { node, directory: directory.to_owned() }] }
    }

    /// Fails unless each disk has room for this many bytes. `what` names them.
    pub async fn require_room(&self, what: &str, bytes: u64) -> Result<(), CommandError> {
        let found = join_all(self.places.iter().map(|place| self.shortage(place, bytes))).await;
        let shortages: Vec<String> = found.into_iter().flatten().collect();
        if shortages.is_empty() {
            return Ok(());
        }

        let message = format!("there is no room for {what}, which needs {}", size(bytes));
        let error = shortages.into_iter().fold(CommandError::blocked(message), CommandError::hint);
        Err(error.hint(Disk::MAKE_ROOM))
    }

    /// Returns the result of `work`, or drops it and fails as soon as a disk is nearly full.
    pub async fn watch<T>(&self, work: impl Future<Output = T>) -> Result<T, CommandError> {
        // Each by itself, so that a node which does not answer delays no other.
        let watches = self.places.iter().map(|place| self.until_nearly_full(place));
        let mut watches: FuturesUnordered<_> = watches.collect();

        tokio::select! {
            done = work => Ok(done),
            Some(shortage) = watches.next() => {
                let error = CommandError::failed("stopped, because a disk is nearly full");
                Err(error.hint(shortage).hint(Disk::MAKE_ROOM))
            }
        }
    }

    async fn until_nearly_full(&self, place: &Place<'_>) -> String {
        loop {
            pause_for(PERIOD).await;
            if let Some(shortage) = self.shortage(place, 0).await {
                return shortage;
            }
        }
    }

    /// Returns the disks of the nodes that answer.
    pub(crate) async fn measure(&self) -> Vec<(NodeName, Disk)> {
        let measure = async |place: &Place<'_>| Some((place.node.clone(), self.disk(place).await?));
        join_all(self.places.iter().map(measure)).await.into_iter().flatten().collect()
    }

    /// Describes a disk that has no room for this many bytes; `None` also if that is not known.
    async fn shortage(&self, place: &Place<'_>, bytes: u64) -> Option<String> {
        let Place { node, directory } = place;
        let disk = self.disk(place).await.filter(|disk| !disk.fits(bytes))?;
        Some(format!(
            "{node} has {} free in {directory}, and {} must stay free",
            size(disk.free),
            size(disk.reserve())
        ))
    }

    async fn disk(&self, Place { node, directory }: &Place<'_>) -> Option<Disk> {
        let measure = async {
            let host = self.session.pool().host(node).await.map_err(|error| error.to_string())?;
            Disk::of(&host, directory).await.map_err(|error| error.to_string())
        };

        match timeout(ANSWER_MAX, Box::pin(measure)).await {
            Ok(Ok(disk)) => Some(disk),
            unknown => {
                tracing::debug!("cannot measure {directory} on {node}: {unknown:?}");
                None
            }
        }
    }
}
