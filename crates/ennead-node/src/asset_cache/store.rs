//! Keeps scripts as `APPLICATION/VERSION/DIGEST`, and gives them to load balancers.
//!
//! The digest is that of a script's path, so no text of a visitor arrives here. Each file is a
//! whole HTTP response.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use camino::{Utf8DirEntry, Utf8Path, Utf8PathBuf};
use ennead_host::clock::{pause_for, wait_until};
use ennead_host::files;
use ennead_model::AppName;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch::Sender;
use tokio::time::timeout;

use super::is_word;

/// How long a version's scripts outlast its replicas.
pub(super) const KEPT_FOR: Duration = Duration::from_hours(2);
/// The file that says that a version's copy has ended.
pub(super) const COMPLETE: &str = ".complete";
/// The file that was written when a version last had a replica.
const SEEN: &str = ".seen";
const APP_BYTES_MAX: u64 = 512 << 20;
/// How long a request waits for a copy. Load balancers wait a little longer.
const COPY_WAIT: Duration = Duration::from_secs(10);
const CONNECTION_MAX: Duration = Duration::from_mins(5);

#[derive(Clone)]
pub(super) struct Store {
    root: Utf8PathBuf,
    /// The versions that are being copied.
    copying: Sender<BTreeSet<Utf8PathBuf>>,
}

impl Store {
    pub(super) fn new(root: Utf8PathBuf) -> Self {
        Self { root, copying: Sender::new(BTreeSet::new()) }
    }

    /// Returns the directory of a version.
    pub(super) fn version(&self, app: &AppName, version: &str) -> Utf8PathBuf {
        self.root.join(app.as_str()).join(version)
    }

    /// Returns whether the caller must copy a version, and then call [`Self::end`].
    pub(super) fn begin(&self, version: &Utf8Path) -> bool {
        !version.join(COMPLETE).exists()
            && self.copying.send_if_modified(|all| all.insert(version.to_owned()))
    }

    pub(super) fn end(&self, version: &Utf8Path) {
        self.copying.send_if_modified(|all| all.remove(version));
    }

    /// Removes versions that ended long ago, and the oldest ones of an application with too much.
    pub(super) fn sweep(&self, kept_for: Duration) {
        for app in children(&self.root) {
            let mut bytes = 0;
            for (age, version) in versions(&app) {
                let sizes = children(&version).filter_map(|it| Some(it.metadata().ok()?.len()));
                bytes += sizes.map(|it| it.next_multiple_of(4096)).sum::<u64>();
                if (age >= kept_for || bytes > APP_BYTES_MAX)
                    && let Err(error) = files::remove_all(&version)
                {
                    tracing::warn!(%error, "old scripts stay");
                }
            }
        }
    }

    /// Returns the file for the path `/APPLICATION/DIGEST`. A new replica serves pages while its
    /// scripts are copied, so this waits for them.
    async fn find(&self, path: &str) -> Option<Utf8PathBuf> {
        let (app, digest) = path.strip_prefix('/')?.split_once('/').filter(|it| is_word(it.1))?;
        let app = self.root.join(AppName::new(app).ok()?.as_str());

        let look = || {
            let may_come = self.copying.borrow().iter().any(|it| it.starts_with(&app));
            let mut paths = versions(&app).into_iter().map(|(_, version)| version.join(digest));
            let found = paths.find(|it| it.exists());
            let waits = found.is_none() && may_come;
            std::future::ready(if waits { Err(String::new()) } else { Ok(found) })
        };
        wait_until(COPY_WAIT, Duration::from_millis(100), look).await.ok()?
    }

    /// Never returns.
    pub(super) async fn serve(self, listener: TcpListener) {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => {
                    // Only the load balancer can act on a broken connection.
                    tokio::spawn(timeout(CONNECTION_MAX, self.clone().answer(stream)));
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a load balancer's connection");
                    pause_for(Duration::from_secs(1)).await;
                }
            }
        }
    }

    async fn answer(self, stream: TcpStream) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let (input, mut output) = stream.into_split();
        let mut lines = BufReader::new(input.take(64 << 10)).lines();
        let Some(request) = lines.next_line().await? else { return Ok(()) };
        // With unread headers, closing would reset the connection.
        while lines.next_line().await?.is_some_and(|it| !it.is_empty()) {}

        let status = match self.find(request.split(' ').nth(1).unwrap_or_default()).await {
            Some(path) if request.starts_with("GET ") => {
                let mut file = tokio::fs::File::open(path).await?;
                return tokio::io::copy(&mut file, &mut output).await.map(drop);
            }
            Some(_) => "200 OK",
            None => "404 Not Found",
        };
        let head = format!(
            "HTTP/1.1 {status}\r\ncontent-length: 0\r\ncache-control: no-store\r\n\
             connection: close\r\n\r\n"
        );
        output.write_all(head.as_bytes()).await
    }
}

/// Notes that a version has a replica now.
pub(super) async fn mark_seen(version: &Utf8Path) -> io::Result<()> {
    tokio::fs::create_dir_all(version).await?;
    tokio::fs::write(version.join(SEEN), "\n").await
}

fn children(directory: &Utf8Path) -> impl Iterator<Item = Utf8PathBuf> {
    directory.read_dir_utf8().into_iter().flatten().flatten().map(Utf8DirEntry::into_path)
}

/// Returns an application's versions, each with the time since it last ran, the latest first.
fn versions(app: &Utf8Path) -> Vec<(Duration, Utf8PathBuf)> {
    let with_age = |version: Utf8PathBuf| {
        let seen = version.join(SEEN).metadata().and_then(|it| it.modified());
        (seen.map_or(Duration::MAX, |it| it.elapsed().unwrap_or_default()), version)
    };
    let mut versions: Vec<_> = children(app).map(with_age).collect();
    versions.sort();
    versions
}
