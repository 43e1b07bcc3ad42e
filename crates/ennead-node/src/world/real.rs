//! The node on which this process runs.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::time::Duration;

use async_trait::async_trait;
use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::postgres::{self, HeldClients};
use ennead_components::wireguard;
use ennead_database::Disk;
use ennead_guard::config::Etcd as EtcdConfig;
use ennead_hcloud::{Client, RetryPolicy};
use ennead_host::{Command, Host as _, HostError, LocalHost, Output, clock, files};
use ennead_kubernetes::client::ApiError;
use ennead_kubernetes::objects::{Kind, List, Objects};
use jiff::Timestamp;
use secrecy::SecretString;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, lookup_host};
use tokio::task::spawn_blocking;

use super::{Held, Machine, Network, Ping, ProxyRequest, World, icmp};
use crate::etcd::TlsFiles;
use crate::haproxy::{self, HaproxyError};
use crate::problem::chain;

/// The system's disk, and the database's, which may be a volume.
const DISKS: [&str; 2] = ["/var/lib", DATABASE_DISK];
const DATABASE_DISK: &str = "/var/lib/postgresql";
const PACKET_BYTES_MAX: usize = 1024;
const DOWNLOAD_BYTES_MAX: u64 = 1 << 16;
/// Permission bits of all users except the owner and the group.
const OTHERS: u32 = 0o007;
/// Timeout for a request to another load balancer, which has to wait for the cloud's action.
const PROXY_MAX: Duration = Duration::from_secs(30);
/// How long a dead one delays the request to the next.
const PROXY_CONNECT_MAX: Duration = Duration::from_secs(1);
const KUBERNETES_MAX: Duration = Duration::from_secs(6);

#[derive(Debug)]
pub(crate) struct RealWorld;

impl World for RealWorld {}

#[async_trait]
impl Machine for RealWorld {
    fn now(&self) -> Timestamp {
        clock::now()
    }

    async fn run(&self, command: &Command) -> Result<Output, HostError> {
        LocalHost::new("this node").run_ok(command).await
    }

    fn read(&self, path: &Utf8Path) -> Option<String> {
        files::read_text(path).ok().flatten()
    }

    fn exists(&self, path: &Utf8Path) -> bool {
        path.exists()
    }

    fn list(&self, directory: &Utf8Path) -> Result<Vec<String>, HostError> {
        files::list(directory)
    }

    fn write(&self, path: &Utf8Path, text: String) -> Result<(), HostError> {
        files::write(path, text)
    }

    fn write_in_background(&self, path: &Utf8Path, text: String) {
        let path = path.to_owned();
        spawn_blocking(move || {
            if let Err(error) = files::write(&path, text) {
                tracing::warn!(%error, "{path} was not written");
            }
        });
    }

    async fn test_disks(&self) -> Option<Disk> {
        let writes = spawn_blocking(|| {
            for directory in DISKS {
                // An error is an answer too. If PostgreSQL gets one, it stops, and Patroni reacts.
                let _ = files::test_write(directory.into());
            }
            let space = rustix::fs::statvfs(DATABASE_DISK).ok()?;
            Some(Disk {
                size: space.f_blocks * space.f_frsize,
                free: space.f_bavail * space.f_frsize,
            })
        });
        // It fails only while the process ends.
        writes.await.ok()?
    }

    async fn ask_haproxy(&self, socket: &Utf8Path, command: &str) -> Result<String, HaproxyError> {
        haproxy::ask(socket, command).await
    }

    fn source_for(&self, address: Ipv4Addr) -> Option<Ipv4Addr> {
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
        // Selects the route and sends nothing. Other ports would select the site's tunnel, whose
        // route outlives the private network.
        socket.connect((address, wireguard::PORT)).ok()?;
        match socket.local_addr().ok()? {
            SocketAddr::V4(source) => Some(*source.ip()),
            SocketAddr::V6(_) => None,
        }
    }
}

#[async_trait]
impl Network for RealWorld {
    async fn connect(&self, host: &str, port: u16) -> io::Result<()> {
        TcpStream::connect((host, port)).await.map(drop)
    }

    async fn request(&self, to: SocketAddrV4, request: &str) -> io::Result<String> {
        let mut stream = TcpStream::connect(to).await?;
        stream.write_all(request.as_bytes()).await?;
        let mut answer = vec![0; PACKET_BYTES_MAX];
        let length = stream.read(&mut answer).await?;
        Ok(String::from_utf8_lossy(&answer[..length]).into_owned())
    }

    async fn download(&self, from: SocketAddrV4) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        TcpStream::connect(from).await?.take(DOWNLOAD_BYTES_MAX).read_to_end(&mut bytes).await?;
        Ok(bytes)
    }

    async fn resolve(&self, name: &str) -> io::Result<Vec<IpAddr>> {
        Ok(lookup_host((name, 0)).await?.map(|address| address.ip()).collect())
    }

    fn ping(&self, own: Ipv4Addr, other: Ipv4Addr) -> io::Result<Box<dyn Ping>> {
        Ok(Box::new(icmp::open(own, other)?))
    }

    async fn list_services(&self, login: &[Utf8PathBuf; 2]) -> Result<Objects, ApiError> {
        let client = ennead_kubernetes::client::Client::of_worker(login, KUBERNETES_MAX)?;

        // With this version, the API server answers from its memory.
        let query = [("resourceVersion", "0")];
        let get =
            |path: &'static str| client.send::<List>(reqwest::Method::GET, path, &query, None);
        let (services, slices) = tokio::try_join!(
            get("/api/v1/services"),
            get("/apis/discovery.k8s.io/v1/endpointslices")
        )?;
        let endpoint_slices = Objects::of_kind(Kind::EndpointSlice, &slices.items).endpoint_slices;
        Ok(Objects { endpoint_slices, ..Objects::of_kind(Kind::Service, &services.items) })
    }

    async fn hold_clients(&self) -> Result<HeldClients, String> {
        postgres::hold_clients(&LocalHost::new("this node")).await.map_err(|error| chain(&error))
    }

    async fn cloud_token(&self, path: &Utf8Path) -> Result<SecretString, String> {
        let path = path.to_owned();
        spawn_blocking(move || read_token(&path)).await.map_err(|error| error.to_string())?
    }

    fn cloud(
        &self,
        endpoint: &str,
        token: &SecretString,
        policy: RetryPolicy,
    ) -> Result<Client, String> {
        Client::new(endpoint, token, policy).map_err(|error| chain(&error))
    }

    async fn ask_token_proxy(
        &self,
        login: &EtcdConfig,
        proxy: &str,
        request: ProxyRequest,
    ) -> Result<Held, String> {
        // The client allows a third of its timeout for connecting.
        let http = TlsFiles::read(login)?.http(PROXY_CONNECT_MAX * 3)?;
        let request = match request {
            ProxyRequest::Show(id) => http.get(format!("{proxy}/addresses/{id}")),
            ProxyRequest::Take(id) => http.post(format!("{proxy}/addresses/{id}")),
        };

        let answer = request.timeout(PROXY_MAX).send().await.map_err(|error| chain(&error))?;
        let status = answer.status();
        if !status.is_success() {
            let why = answer.text().await.unwrap_or_default();
            return Err(format!("{proxy} answered {status}: {why}"));
        }
        answer.json().await.map_err(|error| chain(&error))
    }
}

fn read_token(path: &Utf8Path) -> Result<SecretString, String> {
    let missing = || format!("{path} does not exist: write the cloud's token into it, mode 0600");
    let facts = files::facts(path).map_err(|error| chain(&error))?.ok_or_else(missing)?;
    if facts.mode & OTHERS != 0 {
        let mode = facts.mode;
        return Err(format!(
            "{path} has mode {mode:04o}, so others can read the token: run `chmod 0600 {path}` on \
             the node"
        ));
    }

    let text = files::read_text(path).map_err(|error| chain(&error))?.ok_or_else(missing)?;
    Ok(SecretString::from(text.trim().to_owned()))
}
