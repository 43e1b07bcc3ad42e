//! The lab's daemon as a process: starts it in the background, finds it again, and stops it.
//!
//! The lab's servers keep running without it. The settings that must survive a restart are in
//! `lab.json` in the lab's directory: the port, the public prefix, whether servers are only
//! simulated, and others.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_hcloud::lab::{AskError, LabClient, S3_ADDRESS_FILE};
use ennead_host::clock::wait_until;
use ennead_host::{Command, Host as _, LocalHost, Run, files, procfs};
use ennead_model::sha256_hex;
use serde::{Deserialize, Serialize};

use crate::commands::{ServeArgs, program};
use crate::distance::Distance;
use crate::pace::Pace;
use crate::s3::ObjectStorage;
use crate::serve::{Bound, ServeOptions, serve};
use crate::state::{Limits, Prefix, PrefixExt as _};
use crate::world::cause::Cause;
use crate::world::memory::MemoryWorld;
use crate::world::names::LabNames;
use crate::world::place::{MARK, name_server_of, services_of};
use crate::world::process::Process;
use crate::world::{LabPlace, RealWorld, World, cgroup, network};

/// How long the daemon may take to answer after it starts.
const START_DEADLINE: Duration = Duration::from_secs(30);

/// How long the daemon may take to finish active work after it was told to stop. Then it is killed.
const STOP_DEADLINE: Duration = Duration::from_mins(1);

/// Number of prefixes with 256 addresses each in 198.18.0.0/15, which is reserved for network
/// tests. Source: RFC 2544, appendix C.2.2.
const PREFIXES: u32 = 512;
const FIRST_PREFIX: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 0);

/// The settings that survive restarts.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LabConfig {
    /// The lab's name.
    pub lab: String,
    /// The range of public addresses, for example `198.18.7.0/24`.
    pub public_prefix: String,
    /// Whether its servers are only simulated.
    pub remember_only: bool,
    /// The port on loopback; 0 before the first start.
    pub port: u16,
    /// Quotas of the account.
    #[serde(default)]
    pub limits: Limits,
    /// How long actions take.
    #[serde(default)]
    pub pace: Pace,
    /// Distances between locations.
    #[serde(default)]
    pub distance: Vec<Distance>,
    /// Whether servers can reach this machine's network, and through it the internet.
    #[serde(default)]
    pub egress: bool,
    /// Whether new servers have separate disks with the size of their type.
    #[serde(default)]
    pub own_disks: bool,
    /// Whether every key opens every bucket.
    #[serde(default)]
    pub one_project: bool,
}

impl LabConfig {
    /// Returns the address of the lab's name server, for UDP and TCP; `None` if servers are only
    /// simulated, because nothing could use it then.
    pub fn name_server(&self) -> Option<SocketAddr> {
        let public = Prefix::parse(&self.public_prefix).filter(|_| !self.remember_only);
        public.map(name_server_of)
    }
}

/// A lab's directory and name.
#[derive(Debug, Clone)]
pub struct Lab {
    /// Its name, unique on this machine.
    pub name: String,
    /// Its directory, as an absolute path.
    pub dir: Utf8PathBuf,
}

impl Lab {
    /// Refers to a lab in a directory of labs. The default directory is in the user's home
    /// directory.
    ///
    /// # Errors
    /// If the directory is relative, and the current directory is unknown.
    pub fn new(name: &str, labs: Option<&Utf8Path>) -> std::io::Result<Self> {
        let dir = ennead_hcloud::lab::directory(name, labs)?;
        Ok(Self { name: name.to_owned(), dir: without_links(&dir)? })
    }

    /// Returns the directory with this lab and its siblings.
    pub(crate) fn labs(&self) -> &Utf8Path {
        self.dir.parent().unwrap_or(&self.dir)
    }

    /// Returns whether this machine has a link to a lab of this name, wherever its directory is.
    pub(crate) fn is_linked(&self) -> Result<bool, Cause> {
        network::link_exists(&LabNames::new(&self.name).host_link())
    }

    /// Returns the configuration; `None` if the lab does not exist.
    pub(crate) fn config(&self) -> Result<Option<LabConfig>, Cause> {
        let path = self.config_path();
        let Some(text) = files::read_text(&path)? else { return Ok(None) };
        let config = serde_json::from_str(&text);
        config.map(Some).map_err(|error| Cause(format!("{path}: {error}")))
    }

    /// Creates the lab if it does not exist, and changes its settings for the daemon's next start.
    /// Returns whether anything has changed.
    pub(crate) async fn configure(&self, args: &ServeArgs) -> Result<bool, Cause> {
        let before = self.config()?;
        let config = match before.clone() {
            Some(config) if config.remember_only != args.remember_only => {
                let kind = if config.remember_only { "simulates servers" } else { "boots servers" };
                let remove = format!("`{} down`", program());
                return Err(Cause(format!(
                    "lab {} {kind}; remove it with {remove} first",
                    self.name
                )));
            }
            Some(config) => config,
            None if !args.remember_only && self.is_linked()? => {
                return Err(Cause(format!(
                    "a lab {} runs already, in another directory or for another account; choose \
                     another name with --lab, or end its servers with `{} down`",
                    self.name,
                    program()
                )));
            }
            None => LabConfig {
                lab: self.name.clone(),
                public_prefix: free_prefix(&self.name, args.remember_only).await?,
                remember_only: args.remember_only,
                own_disks: !args.remember_only,
                ..LabConfig::default()
            },
        };

        let config = args.apply(config)?;
        let has_changed = before.as_ref() != Some(&config);
        if has_changed {
            files::make_private_directory(&self.dir)?;
            files::write(&self.dir.join(MARK), format!("{}\n", self.name))?;
            self.save(&config)?;
        }
        if let Some(public) = Prefix::parse(&config.public_prefix).filter(|_| !args.remember_only) {
            files::write(&self.dir.join(S3_ADDRESS_FILE), services_of(public).to_string())?;
        }
        Ok(has_changed)
    }

    /// Sends a request to the lab's own routes, for example `GET` to `/faults`, and returns the
    /// response's JSON.
    pub async fn ask(
        &self,
        method: reqwest::Method,
        path: &str,
        body: Option<&serde_json::Value>,
    ) -> Result<serde_json::Value, AskError> {
        let read = |name: &str| {
            let text = files::read_text(&self.dir.join(name)).ok().flatten();
            text.map(|text| text.trim().to_owned())
                .ok_or_else(|| AskError::NotRunning(self.name.clone()))
        };
        let client = LabClient::new(&read("endpoint")?, &read("token")?);
        if !self.daemon().is_ok_and(|daemon| daemon.is_some()) {
            return Err(AskError::NotRunning(self.name.clone()));
        }

        client.ask(method, path, body).await
    }

    fn save(&self, config: &LabConfig) -> Result<(), Cause> {
        let text = serde_json::to_string_pretty(config).map_err(|error| Cause::of(&error))?;
        Ok(files::write(&self.config_path(), text)?)
    }

    /// Returns the lab's daemon, if it is running.
    pub(crate) fn daemon(&self) -> Result<Option<Process>, Cause> {
        let text = files::read_text(&self.daemon_path())?;
        text.and_then(|text| Run::parse(&text)).map_or(Ok(None), |run| Process::of(&run))
    }

    /// Serves the lab in this process until `shutdown` completes.
    pub(crate) async fn serve(
        &self,
        image: Option<Utf8PathBuf>,
        port: u16,
        shutdown: impl Future<Output = ()> + Send + 'static,
    ) -> Result<Bound, Cause> {
        // Held until the process ends, so that two daemons never serve the same lab.
        let lock = files::try_lock(&self.dir.join("daemon.lock"))?;
        let busy = || Cause(format!("another daemon serves lab {}", self.name));
        std::mem::forget(lock.ok_or_else(busy)?);

        let config = self.config()?;
        let mut config = config.ok_or_else(|| Cause(format!("there is no lab {}", self.name)))?;
        let public_prefix = Prefix::parse(&config.public_prefix)
            .ok_or_else(|| Cause(format!("{} is not a prefix", config.public_prefix)))?;

        let mut s3 = None;
        let world: Arc<dyn World> = match image {
            Some(image) if !config.remember_only => {
                let public = public_prefix;
                let place =
                    LabPlace { lab: self.name.clone(), state: self.dir.clone(), image, public };
                let world =
                    RealWorld::open(place.clone()).await.map_err(|error| Cause::of(&error))?;
                s3 = Some(ObjectStorage::open(&place, config.one_project));

                world.set_distances(&config.distance).await.map_err(|error| Cause::of(&error))?;
                world.set_egress(config.egress).await.map_err(|error| Cause::of(&error))?;
                world.set_own_disks(config.own_disks);
                Arc::new(world)
            }
            _ => Arc::new(MemoryWorld::new()),
        };

        let port = if port == 0 { config.port } else { port };
        let options = ServeOptions {
            bind: (Ipv4Addr::LOCALHOST, port).into(),
            state_dir: Some(self.dir.clone()),
            public_prefix,
            limits: config.limits,
            pace: config.pace,
            s3,
            distances: config.distance.clone(),
            ..ServeOptions::default()
        };
        let bound = serve(options, world, shutdown).await.map_err(|error| Cause::of(&error))?;

        config.port = bound.address.port();
        self.save(&config)?;
        files::write(&self.daemon_path(), Run::of_this_process()?)?;
        Ok(bound)
    }

    /// Starts the daemon in the background with the command `serve`, and waits until the daemon
    /// answers.
    pub(crate) async fn start(&self, serve: &Command) -> Result<(), Cause> {
        let log = self.dir.join("daemon.log");
        // Runs in its own session, so that Ctrl-C in the terminal that started it does not end it.
        let command = Command::new("setsid").arg(&serve.program).args(&serve.args);
        let process = crate::world::run::detached(&command, &log)?;

        let answers = wait_until(START_DEADLINE, Duration::from_millis(20), || async {
            match self.daemon().map_err(|why| why.to_string())? {
                Some(_) => Ok(Ok(())),
                None if Process::hold(process).is_none() => Ok(Err("the daemon ended")),
                None => Err("the daemon does not answer yet".to_owned()),
            }
        });

        let answered = answers.await.map_err(|error| Cause::of(&error))?;
        answered.map_err(|why| {
            let text = files::read_text(&log).ok().flatten().unwrap_or_default();
            let last: Vec<&str> = text.lines().rev().take(3).collect();
            let last: Vec<&str> = last.into_iter().rev().collect();
            Cause(format!("{why}; its log {log} ends with: {}", last.join(" | ")))
        })
    }

    /// Stops the daemon; servers keep running. No-op if it is not running.
    pub(crate) async fn stop(&self) -> Result<(), Cause> {
        let Some(process) = self.daemon()? else { return Ok(()) };

        process.terminate();
        let ended = tokio::time::timeout(STOP_DEADLINE, process.ended()).await;
        if let Ok(ended) = ended {
            return ended;
        }

        if let Some(process) = self.daemon()? {
            process.kill();
            process.ended().await?;
        }
        Ok(())
    }

    /// Returns the memory that the daemon uses, in bytes; `None` if it is not running.
    pub(crate) fn daemon_memory_bytes(&self) -> Result<Option<u64>, Cause> {
        let Some(process) = self.daemon()? else { return Ok(None) };
        Ok(procfs::status(process.id()).and_then(|status| status.vmrss).map(|kib| kib << 10))
    }

    /// Returns the memory that a server's programs use, in bytes, without the page cache.
    pub(crate) fn server_memory_bytes(&self, server: u64) -> Option<u64> {
        let names = LabNames::new(&self.name);
        cgroup::memory_bytes(&names.server_cgroup(server))
    }

    fn config_path(&self) -> Utf8PathBuf {
        self.dir.join("lab.json")
    }

    fn daemon_path(&self) -> Utf8PathBuf {
        self.dir.join("daemon")
    }
}

/// Resolves the symbolic links in the part of a path that exists. The kernel lists mounts by such
/// paths, and some machines keep `/home` elsewhere.
fn without_links(path: &Utf8Path) -> std::io::Result<Utf8PathBuf> {
    match (path.parent(), path.file_name()) {
        (Some(parent), Some(name)) if !path.exists() => Ok(without_links(parent)?.join(name)),
        _ => path.canonicalize_utf8(),
    }
}

/// Returns a /24 of 198.18.0.0/15 for which this machine has no route. The lab's name determines
/// where the search starts. For simulated servers, any will do.
async fn free_prefix(name: &str, is_simulated: bool) -> Result<String, Cause> {
    let list = Command::new("ip").args(["-4", "-o", "route", "show"]);
    let routes = match LocalHost::new("lab").run_ok(&list).await {
        Ok(output) => output.stdout_text(),
        Err(_) if is_simulated => String::new(),
        Err(error) => return Err(error.into()),
    };

    let start = u32::from_str_radix(sha256_hex(name).get(..6).unwrap_or("0"), 16).unwrap_or(0);
    (0..PREFIXES)
        .map(|step| (start + step) % PREFIXES)
        .map(|number| Ipv4Addr::from(u32::from(FIRST_PREFIX) + (number << 8)))
        .map(|address| format!("{address}/24"))
        .find(|prefix| !routes.lines().any(|line| line.starts_with(prefix.as_str())))
        .ok_or_else(|| Cause("every prefix of 198.18.0.0/15 already has a route".to_owned()))
}
