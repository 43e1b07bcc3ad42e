//! Object storage: buckets over HTTPS, at an address that servers and this machine can reach.
//!
//! `SeaweedFS` stores the objects and checks signatures. Some of its ports need no key, so it runs
//! in a network namespace without links. The daemon terminates TLS, and passes the bytes to its S3
//! port.

mod faults;
mod pause;
mod program;
mod server;
mod tls;

use std::net::Ipv4Addr;
use std::sync::Arc;

use camino::Utf8PathBuf;
pub use ennead_hcloud::lab::{Key, Settings};
use ennead_host::files;
use tokio::sync::Mutex;

use self::faults::Faults;
use self::pause::Clients;
use self::server::Server;
use self::tls::Front;
use crate::engine::Engine;
use crate::state::{Code, Refusal};
use crate::world::LabPlace;
use crate::world::cause::Cause;
use crate::world::place::services_of;

/// A lab's object storage. Nothing is installed or started before it has settings.
#[derive(Debug)]
pub struct ObjectStorage {
    address: Ipv4Addr,
    dir: Utf8PathBuf,
    /// The network namespaces of the lab's internet, and of the server.
    internet: String,
    namespace: String,
    /// Whether all keys and buckets are in one project, regardless of the project that each key
    /// names.
    is_one_project: bool,
    clients: Clients,
    faults: Arc<Faults>,
    running: Mutex<Running>,
}

#[derive(Debug, Default)]
struct Running {
    server: Option<Server>,
    front: Option<Front>,
}

impl ObjectStorage {
    /// Returns the storage of a lab. If it had settings before, it starts again in the background.
    pub fn open(place: &LabPlace, is_one_project: bool) -> Arc<Self> {
        let storage = Arc::new(Self {
            address: services_of(place.public),
            dir: place.state.join("s3"),
            internet: place.names().internet(),
            namespace: place.names().objects(),
            is_one_project,
            clients: Clients::default(),
            faults: Arc::default(),
            running: Mutex::default(),
        });

        let resuming = Arc::clone(&storage);
        tokio::spawn(async move {
            if let Err(why) = resuming.resume().await {
                tracing::error!(%why, "the S3 server does not start");
            }
        });
        storage
    }

    /// Applies this engine's faults of buckets from now on.
    pub(crate) fn obey(&self, engine: &Arc<Engine>) {
        self.faults.engine.get_or_init(|| Arc::downgrade(engine));
    }

    async fn resume(&self) -> Result<(), Cause> {
        let mut running = self.running.lock().await;
        let Some(text) = files::read_text(&self.settings_path())? else { return Ok(()) };
        let settings = serde_json::from_str(&text).map_err(|error| Cause::of(&error))?;
        self.start(&mut running, &settings).await
    }

    /// Serves these buckets from now on, and returns the endpoint. The server restarts only if the
    /// keys have changed.
    ///
    /// # Errors
    /// `invalid_input` for bad settings; `service_error` if the server cannot be installed or
    /// started.
    pub async fn serve(&self, settings: &Settings) -> Result<String, Refusal> {
        check(settings)?;
        let started = self.start(&mut *self.running.lock().await, settings).await;
        started.map_err(|why| {
            Refusal::new(Code::ServiceError, format!("the lab's S3 server: {why}"))
        })?;
        Ok(format!("https://{}", self.address))
    }

    async fn start(&self, running: &mut Running, settings: &Settings) -> Result<(), Cause> {
        let _client = self.clients.enter();
        files::make_private_directory(&self.dir)?;

        let mut keys = settings.keys.clone();
        if self.is_one_project {
            for key in &mut keys {
                key.project.clear();
            }
        }

        let mut server = running.server.take();
        if let Some(outdated) = server.take_if(|server| !server.runs_with(&keys)) {
            outdated.stop().await?;
        }
        let server = match server {
            Some(server) => server,
            None => Server::start(&self.dir, &self.namespace, &keys, &self.clients).await?,
        };
        running.server.insert(server).create_buckets().await?;

        let config = tls::config(settings)?;
        if let Some(front) = &running.front {
            front.replace(config);
        } else {
            let front = Front::open(
                &self.internet,
                self.address,
                &self.namespace,
                config,
                self.clients.clone(),
                Arc::clone(&self.faults),
            );
            running.front = Some(front.await?);
        }

        let text = serde_json::to_string(settings).map_err(|error| Cause::of(&error))?;
        Ok(files::write_private(&self.settings_path(), text)?)
    }

    fn settings_path(&self) -> Utf8PathBuf {
        self.dir.join("settings.json")
    }
}

fn check(settings: &Settings) -> Result<(), Refusal> {
    // Without any key, SeaweedFS lets everybody in.
    if settings.keys.is_empty() {
        return Err(Refusal::invalid("keys", "must not be empty"));
    }

    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '.';
    let is_name = |name: &str| {
        (3..=63).contains(&name.len())
            && name.chars().all(is_allowed)
            && name.trim_matches(['-', '.']) == name
    };
    if let Some(Key { bucket, .. }) = settings.keys.iter().find(|key| !is_name(&key.bucket)) {
        let message =
            format!("{bucket:?} is not a bucket's name: use 3 to 63 of a-z, 0-9, - and .");
        return Err(Refusal::new(Code::InvalidInput, message));
    }

    tls::config(settings).map(drop).map_err(|why| Refusal::invalid("certificate", why.0))
}
