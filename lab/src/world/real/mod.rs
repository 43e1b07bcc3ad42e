//! The real world on this machine: containers, namespaces and links.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use ennead_host::files;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};
use tokio_util::sync::CancellationToken;

mod disks;
mod ending;
mod harm;
mod public_side;
mod wiring;

use wiring::Wiring;

use super::cause::Cause;
use super::limits::Limits;
use super::nspawn::{self, Container};
use super::place::{LabPlace, ids};
use super::power_cut::{self, FileSystem};
use super::process::{Process, container_init};
use super::record::{
    ServerRecord, find_server, load_server, remove_network, save_network, save_server,
};
use super::{
    API_PORT, Attachment, NetworkSeed, ServerSeed, World, WorldError, WorldEvent, cgroup,
    first_start, freezer, metadata, mounts, namespace, network, own_disk, run, throttle, volume,
};
use crate::names::NameServer;
use crate::state::{Prefix, PrefixExt as _};

/// A world whose servers are containers on this machine. Needs root.
///
/// # Guarantees
/// Dropping it does not stop any server. Opening the same place again finds them.
pub struct RealWorld {
    inner: Arc<Inner>,
    events: AsyncMutex<UnboundedReceiver<WorldEvent>>,
}

struct Inner {
    place: LabPlace,
    locks: Mutex<BTreeMap<String, Arc<AsyncMutex<()>>>>,
    watched: Mutex<BTreeSet<(u64, i32)>>,
    event_sender: UnboundedSender<WorldEvent>,
    names: NameServer,
    closed: CancellationToken,
    wires: Wiring,
    own_disks: AtomicBool,
}

impl Drop for RealWorld {
    fn drop(&mut self) {
        self.inner.closed.cancel();
    }
}

fn server_error(id: u64, verb: &'static str) -> impl FnOnce(Cause) -> WorldError {
    move |why| why.about(format!("server {id}"), verb)
}

fn network_error(id: u64, verb: &'static str) -> impl FnOnce(Cause) -> WorldError {
    move |why| why.about(format!("network {id}"), verb)
}

impl RealWorld {
    /// Opens a lab: creates its internet if necessary, serves metadata, and serves DNS at
    /// [`LabPlace::name_server`].
    ///
    /// # Errors
    /// If an operation on this machine fails, usually because of missing permissions.
    /// `ennead lab doctor` lists the requirements.
    pub async fn open(place: LabPlace) -> Result<Self, WorldError> {
        let lab = format!("lab {}", place.lab);
        let opened = Self::open_at(place).await;
        opened.map_err(|why| why.about(lab, "open"))
    }

    async fn open_at(place: LabPlace) -> Result<Self, Cause> {
        place.prepare()?;
        clear_removed(&place)?;
        network::ensure_internet(&place).await?;

        let closed = CancellationToken::new();
        let serving = metadata::serve(place.clone()).await?;
        serve_until(&closed, "the metadata service", serving);

        let names = NameServer::default();
        let serving = public_side::serve_names(&place, &names).await?;
        serve_until(&closed, "the name server", serving);

        let serving = public_side::serve_mirror(&place).await?;
        serve_until(&closed, "the package mirror", serving);

        let (event_sender, events) = unbounded_channel();
        let (locks, watched, wires) = (Mutex::default(), Mutex::default(), Wiring::default());
        let own_disks = AtomicBool::new(false);
        let inner = Inner { place, locks, watched, event_sender, names, closed, wires, own_disks };

        // Restores the rules after a crash of the daemon or a reboot of this machine.
        inner.rewire().await?;
        inner.apply_filters().await?;
        inner.heal().await?;
        Ok(Self { inner: Arc::new(inner), events: AsyncMutex::new(events) })
    }

    /// Sets whether new servers have separate disks with file systems of their type's size.
    /// Existing servers get one when they are rebuilt.
    pub fn set_own_disks(&self, own: bool) {
        self.inner.own_disks.store(own, Ordering::Relaxed);
    }

    /// Returns the location of the lab on this machine.
    pub fn place(&self) -> &LabPlace {
        &self.inner.place
    }
}

/// Runs a service in the background until `closed` is cancelled, and logs its failure.
fn serve_until(
    closed: &CancellationToken,
    name: &'static str,
    service: impl Future<Output = std::io::Result<()>> + Send + 'static,
) {
    let closed = closed.clone();
    tokio::spawn(async move {
        if let Some(Err(error)) = closed.run_until_cancelled(service).await {
            tracing::error!(%error, "{name} has ended");
        }
    });
}

/// Deletes the directories of removed servers that a killed daemon left behind. A directory is
/// renamed before it is deleted.
fn clear_removed(place: &LabPlace) -> Result<(), Cause> {
    for name in files::list(&place.servers())? {
        if name.starts_with(REMOVED) {
            let dir = place.servers().join(name);
            mounts::unmount_below(&dir)?;
            files::remove_all(&dir)?;
        }
    }
    Ok(())
}

const REMOVED: &str = "removed-";

impl Inner {
    /// Waits until no other operation uses an object, and locks it.
    async fn lock(&self, object: String) -> OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.locks.lock().unwrap_or_else(PoisonError::into_inner);
            locks.entry(object).or_default().clone()
        };
        lock.lock_owned().await
    }

    async fn lock_server(&self, id: u64) -> OwnedMutexGuard<()> {
        self.lock(format!("server {id}")).await
    }

    fn running(&self, id: u64) -> Result<Option<Process>, Cause> {
        nspawn::find(&self.place.server(id))
    }

    async fn clear(&self, id: u64) -> Result<(), Cause> {
        let names = self.place.names();
        let place = self.place.server(id);
        nspawn::clear(&place, &names.server(id), &names.server_cgroup(id)).await?;
        own_disk::unmount(&place).await
    }

    async fn start(&self, id: u64) -> Result<Process, Cause> {
        let record = load_server(&self.place, id)?;
        // Removes what a crashed run left behind.
        network::cut(&self.place, &record).await?;
        self.clear(id).await?;

        let started = self.boot(&record).await;
        if started.is_err() {
            self.cut_power(&record).await?;
        }
        started
    }

    async fn boot(&self, record: &ServerRecord) -> Result<Process, Cause> {
        let place = self.place.server(record.seed.id);
        let names = self.place.names();
        let name = names.server(record.seed.id);

        if record.own_disk {
            own_disk::mount(&place).await?;
        }
        let disk = record.disk(&self.place);
        disk.prepare()?;
        mounts::mount_overlay(&record.image, &disk.upper(), &disk.work(), &place.root())?;

        let prepared = first_start::prepare(&place, &name, record);
        let connected = network::connect(&self.place, record);
        let ((), private_networks) = tokio::try_join!(prepared, connected)?;
        if record.own_disk {
            // The first start is prepared only once, so a power cut must not undo it.
            power_cut::sync(&place.own_mount())?;
        }

        let services = self.place.name_server().ip();
        // A full disk must not keep a server from starting.
        if let Err(why) =
            first_start::before_every_start(&place.root(), record, &private_networks, services)
        {
            tracing::warn!(server = record.seed.name, %why, "its boot is not prepared");
        }

        self.fill_up(record).await?;
        self.forget_password(record)?;

        let container = Container {
            place: &place,
            disk: &disk,
            name: &name,
            host_name: &record.seed.name,
            group: &names.server_cgroup(record.seed.id),
            limits: Limits { memory_bytes: record.seed.memory_bytes, cores: record.seed.cores },
        };
        let started = nspawn::start(&container).await?;
        self.plug_volumes(record.seed.id).await?;
        self.slow_down(record.seed.id)?;
        Ok(started)
    }

    /// Forgets the password once it is set, so that only the server itself has it.
    fn forget_password(&self, record: &ServerRecord) -> Result<(), Cause> {
        if record.seed.root_password.is_none() {
            return Ok(());
        }

        let mut record = record.clone();
        record.seed.root_password = None;
        save_server(&self.place, &record)
    }

    /// Cuts power to a server. Its links are deleted first, so that it cannot answer while it is
    /// being killed.
    async fn cut_power(&self, record: &ServerRecord) -> Result<(), Cause> {
        network::cut(&self.place, record).await?;
        let group = self.place.names().server_cgroup(record.seed.id);
        // Processes that are waiting for a slow disk cannot be killed.
        if throttle::is_set(&group)? {
            self.throttle(record.seed.id, None)?;
        }

        // The server is powered off even if this fails.
        let lost = self.lose_unsynced_data(record);
        own_disk::end_stalls(&self.place.server(record.seed.id).dir)?;
        if freezer::is_frozen(&group)? {
            cgroup::kill_all(&group).await?;
        }
        if let Some(container) = self.running(record.seed.id)? {
            nspawn::kill(container).await?;
        }

        self.clear(record.seed.id).await?;
        // The server is off now, so a recorded request for a reboot no longer counts.
        files::remove(&self.place.server(record.seed.id).exit())?;
        volume::release_all(&self.place, record.seed.id).await.and(lost)
    }

    /// Stops the file systems of a running server. A server that has already shut down keeps all
    /// its data.
    fn lose_unsynced_data(&self, record: &ServerRecord) -> Result<(), Cause> {
        let Some(container) = self.running(record.seed.id)? else { return Ok(()) };
        let place = self.place.server(record.seed.id);

        let mut file_systems = Vec::new();
        if record.own_disk {
            file_systems.push(FileSystem::open(&place.own_mount(), &place.own_disk())?);
        }
        if let Some(init) = container_init(container.id()) {
            for usage in volume::of_server(&self.place, record.seed.id)? {
                let image = volume::file_path(&self.place, usage.volume);
                file_systems.extend(FileSystem::mounted_by(&init, &image)?);
            }
        }

        file_systems.into_iter().try_for_each(FileSystem::lose_power)
    }

    async fn attach(&self, server: u64, attachment: &Attachment) -> Result<(), Cause> {
        let mut record = load_server(&self.place, server)?;
        if record.attached_to(attachment.network).is_some_and(|it| it.attachment != *attachment) {
            record.detach(attachment.network);
        }
        let attached = record.attach(attachment);
        save_server(&self.place, &record)?;

        if self.running(server)?.is_some() {
            network::plug(&self.place, server, &attached).await?;
        }
        Ok(())
    }

    async fn detach(&self, server: u64, id: u64) -> Result<(), Cause> {
        let Some(mut record) = find_server(&self.place, server)? else { return Ok(()) };
        network::unplug(&self.place, server, id).await?;
        record.detach(id);
        save_server(&self.place, &record)
    }

    async fn create(&self, seed: &ServerSeed) -> Result<(), Cause> {
        if find_server(&self.place, seed.id)?.is_some() {
            return Ok(());
        }

        seed.public_ip.map_or(Ok(()), |address| self.check_public(address))?;
        let place = self.place.server(seed.id);
        files::make_directory(&place.root())?;
        let own_disk = self.own_disks.load(Ordering::Relaxed);
        let image = self.fresh_disk(seed, own_disk).await?;

        let record = ServerRecord {
            seed: seed.clone(),
            image,
            attached: Vec::new(),
            filter: None,
            floating: Vec::new(),
            own_disk,
        };
        save_server(&self.place, &record)
    }

    fn check_public(&self, address: Ipv4Addr) -> Result<(), Cause> {
        let public = &self.place.public;
        if public.contains(&address) && address != self.place.operator_address() {
            return Ok(());
        }
        Err(Cause(format!("{address} is not an address for servers in {public}")))
    }

    async fn remove(&self, id: u64) -> Result<(), Cause> {
        let dir = self.place.server(id).dir;
        if !files::exists(&dir)? {
            return Ok(());
        }

        match find_server(&self.place, id)? {
            Some(record) => self.cut_power(&record).await?,
            None => self.clear(id).await?,
        }

        let removed = self.place.servers().join(format!("{REMOVED}{id}"));
        files::remove_all(&removed)?;
        run::rename(&dir, &removed)?;
        // A disk may contain many files, so this takes time.
        let emptied = tokio::task::spawn_blocking(move || files::remove_all(&removed)).await;
        emptied.map_err(|error| Cause::of(&error))??;
        Ok(())
    }
}

#[async_trait]
impl World for RealWorld {
    async fn create_network(&self, seed: &NetworkSeed) -> Result<(), WorldError> {
        let _lock = self.inner.lock(format!("network {}", seed.id)).await;
        let create = async {
            let range = Prefix::parse(&seed.ip_range)
                .ok_or_else(|| Cause(format!("{} is not a prefix", seed.ip_range)))?;
            save_network(&self.inner.place, seed)?;
            network::ensure_network(&self.inner.place.names(), seed.id, range).await?;
            self.inner.rewire().await
        };
        create.await.map_err(network_error(seed.id, "create"))
    }

    async fn delete_network(&self, id: u64) -> Result<(), WorldError> {
        let _lock = self.inner.lock(format!("network {id}")).await;
        let delete = async {
            let router = self.inner.place.names().network(id);
            self.inner.wires.forget(&router).await?;
            namespace::remove(&router).await?;
            remove_network(&self.inner.place, id)
        };
        delete.await.map_err(network_error(id, "delete"))
    }

    async fn create_server(&self, seed: &ServerSeed) -> Result<(), WorldError> {
        let _lock = self.inner.lock_server(seed.id).await;
        let create = async {
            self.inner.create(seed).await?;
            self.inner.rewire().await
        };
        create.await.map_err(server_error(seed.id, "create"))
    }

    async fn attach(&self, server: u64, attachment: &Attachment) -> Result<(), WorldError> {
        let _lock = self.inner.lock_server(server).await;
        self.inner.attach(server, attachment).await.map_err(server_error(server, "attach"))
    }

    async fn detach(&self, server: u64, network: u64) -> Result<(), WorldError> {
        let _lock = self.inner.lock_server(server).await;
        self.inner.detach(server, network).await.map_err(server_error(server, "detach"))
    }

    async fn start(&self, server: u64) -> Result<(), WorldError> {
        let _lock = self.inner.lock_server(server).await;
        let start = async {
            let container = match self.inner.running(server)? {
                Some(container) => container,
                None => self.inner.start(server).await?,
            };
            self.inner.watch(server, container);
            Ok(())
        };
        start.await.map_err(server_error(server, "start"))
    }

    async fn power_off(&self, server: u64) -> Result<(), WorldError> {
        let _lock = self.inner.lock_server(server).await;
        let off = async {
            match find_server(&self.inner.place, server)? {
                Some(record) => self.inner.cut_power(&record).await,
                None => Ok(()),
            }
        };
        off.await.map_err(server_error(server, "power off"))
    }

    async fn shutdown(&self, server: u64) -> Result<(), WorldError> {
        let _lock = self.inner.lock_server(server).await;
        let place = self.inner.place.server(server);
        nspawn::ask_to_power_off(&place).await.map_err(server_error(server, "shut down"))
    }

    async fn delete_server(&self, server: u64) -> Result<(), WorldError> {
        let _lock = self.inner.lock_server(server).await;
        let delete = async {
            self.inner.remove(server).await?;
            self.inner.apply_filters().await?;
            self.inner.rewire().await
        };
        delete.await.map_err(server_error(server, "delete"))
    }

    async fn running(&self) -> Result<Vec<u64>, WorldError> {
        let lab = format!("lab {}", self.inner.place.lab);
        let all = ids(&self.inner.place.servers()).map_err(|why| why.about(lab, "list"))?;

        let mut running = Vec::new();
        for id in all {
            let _lock = self.inner.lock_server(id).await;
            let adopt = async {
                match self.inner.running(id)? {
                    Some(container) => {
                        self.inner.watch(id, container);
                        running.push(id);
                    }
                    // The daemon was stopped during the server's reboot.
                    None if self.inner.was_rebooting(id)? => {
                        let container = self.inner.start(id).await?;
                        self.inner.watch(id, container);
                        running.push(id);
                    }
                    None if files::exists(&self.inner.place.server(id).run())? => {
                        if let Some(record) = find_server(&self.inner.place, id)? {
                            self.inner.cut_power(&record).await?;
                        }
                    }
                    None => {}
                }
                Ok(())
            };
            adopt.await.map_err(server_error(id, "adopt"))?;
        }
        Ok(running)
    }

    async fn api_listener(&self) -> Result<Option<std::net::TcpListener>, WorldError> {
        let place = &self.inner.place;
        let listened = public_side::listen(place, API_PORT).await;
        listened.map(Some).map_err(|why| why.about(format!("lab {}", place.lab), "open the API"))
    }

    async fn next_event(&self) -> WorldEvent {
        match self.events.lock().await.recv().await {
            Some(event) => event,
            // Impossible, because this world also holds a sender.
            None => std::future::pending().await,
        }
    }
}
