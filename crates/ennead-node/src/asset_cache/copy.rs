//! Copies a replica's scripts.
//!
//! Its container gives only names. The content comes over HTTP, as for a visitor without a login.
//! So no link leads to a file of the node, and nothing is published that the application hides.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::time::Duration;

use camino::Utf8Path;
use ennead_components::scripts::Script;
use ennead_host::clock::{pause_for, timeout};
use ennead_host::files;
use ennead_model::sha256_hex;
use reqwest::{Client, Response, StatusCode};
use rustix::fs::{Dir, FileType, Mode, OFlags, open, openat};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use super::Replica;
use super::store::COMPLETE;

const COPY_MAX: Duration = Duration::from_mins(3);
const PAGE_MAX: Duration = Duration::from_secs(3);
const RETRIES: u8 = 2;
const ANSWER_MAX: Duration = Duration::from_secs(30);
const PAGE_BYTES_MAX: usize = 512 << 10;
const FILE_BYTES_MAX: usize = 16 << 20;
const VERSION_BYTES_MAX: usize = 64 << 20;
const FILES_MAX: usize = 5000;
/// How many files and directories of a container are looked at.
const ENTRIES_MAX: usize = 100_000;
/// The headers that decide whether and how a browser runs a script.
const HEADERS: [&str; 7] = [
    "content-type",
    "content-encoding",
    "content-disposition",
    "content-security-policy",
    "access-control-allow-origin",
    "cross-origin-embedder-policy",
    "cross-origin-resource-policy",
];

/// Stores a replica's scripts in a directory, and returns how many there are.
pub(super) async fn all(replica: &Replica, to: &Utf8Path) -> io::Result<usize> {
    // Each copy holds a whole file in memory.
    static TURNS: Semaphore = Semaphore::const_new(2);
    let _turn = TURNS.acquire().await.map_err(io::Error::other)?;
    timeout(COPY_MAX, Box::pin(copy(replica, to))).await.ok_or(io::ErrorKind::TimedOut)?
}

async fn copy(replica: &Replica, to: &Utf8Path) -> io::Result<usize> {
    // After a boot, Kubernetes still reports old pods, whose addresses others may have now.
    if !replica.files.exists() {
        return Err(io::Error::other(format!("its container is not at {}", replica.files)));
    }

    // Without roots, because loading them takes time, and replicas have no TLS.
    let client = Client::builder().tls_danger_accept_invalid_certs(true).no_proxy();
    let client = client.redirect(reqwest::redirect::Policy::none()).timeout(ANSWER_MAX);
    let visitor = Visitor { client: client.build().map_err(io::Error::other)?, replica };
    let page = timeout(PAGE_MAX, visitor.first_page()).await;
    let page = page.unwrap_or_else(|| Err(io::Error::other("its first page is too slow")));
    let (bases, scripts) = visitor.survey(page.as_ref().ok()).await?;

    let (mut count, mut bytes, mut outcome) = (0, 0, page.map(drop));
    let urls = scripts.iter().flat_map(|it| bases.iter().map(|base| format!("{base}{}", it.path)));
    for url in urls.collect::<Vec<_>>() {
        // A copy is served only at the path from which it came.
        let path = to.join(sha256_hex(&url));
        // An earlier attempt has stored it.
        if let Ok(stored) = path.metadata() {
            bytes += usize::try_from(stored.len()).unwrap_or(FILE_BYTES_MAX);
            count += 1;
            continue;
        }

        let answer = visitor.fetch_patiently(&url).await.unwrap_or_else(|error| {
            outcome = Err(error);
            None
        });
        let Some(answer) = answer else { continue };
        bytes += answer.len();
        if bytes > VERSION_BYTES_MAX {
            tracing::warn!(app = %replica.app, "its scripts and images are too large to keep all");
            break;
        }

        spawn_blocking(move || files::write(&path, answer)).await?.map_err(io::Error::other)?;
        count += 1;
    }

    outcome?;
    tokio::fs::write(to.join(COMPLETE), "").await?;
    Ok(count)
}

struct Page {
    status: StatusCode,
    text: String,
}

struct Visitor<'a> {
    client: Client,
    replica: &'a Replica,
}

impl Visitor<'_> {
    async fn get(&self, path: &str) -> io::Result<Response> {
        let path = path.trim_start_matches('/');
        let request = self.client.get(format!("http://{}/{path}", self.replica.address));
        let request = request
            .header("Host", self.replica.host.as_str())
            .header("User-Agent", "ennead")
            .header("X-Forwarded-Proto", "https")
            // An application may show more to private addresses.
            .header("X-Forwarded-For", "192.0.2.1");
        let response = request.send().await.map_err(io::Error::other)?;

        let status = response.status();
        if status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error() {
            return Err(io::Error::other(format!("it answers {status} for {}", response.url())));
        }
        Ok(response)
    }

    async fn first_page(&self) -> io::Result<Page> {
        let mut response = self.get(&format!("{}/", self.replica.base)).await?;
        let mut body = Vec::new();
        read(&mut response, &mut body, PAGE_BYTES_MAX).await?;
        Ok(Page { status: response.status(), text: String::from_utf8_lossy(&body).into_owned() })
    }

    /// Returns the paths below which scripts may be served, and the scripts. Those of the first
    /// page come first, because visitors may be waiting for them.
    async fn survey(&self, page: Option<&Page>) -> io::Result<(Vec<String>, Vec<Script>)> {
        let text = page.map_or("", |it| it.text.as_str());
        let mentioned: BTreeSet<Script> = scripts_in(text).map(|(_, script)| script).collect();

        // A redirect, a login or an error may hide a frontend.
        let is_open = |it: &Page| it.status.is_success() || it.status == StatusCode::NOT_FOUND;
        if mentioned.is_empty() && page.is_some_and(is_open) {
            return Ok((Vec::new(), Vec::new()));
        }

        let root = self.replica.files.clone();
        let mut known = spawn_blocking(move || list(&root)).await?;
        let mut bases = vec![self.replica.base.clone()];

        // Visitors may have written the page's text and images, so only these tags add anything.
        let tags = text.split('<').filter_map(|it| Some(it.split_once('>')?.0));
        let tags = tags.filter(|it| it.starts_with("script ") || it.starts_with("link "));
        // React preloads each image with a link.
        for (base, script) in tags.filter(|it| !it.contains("as=\"image\"")).flat_map(scripts_in) {
            // Any other file may be an upload, which must not stay public once it is deleted.
            if !matches!(script.path.rsplit('.').next(), Some("js" | "mjs" | "css")) {
                continue;
            }
            if bases.len() == 1 && base != bases[0] && !base.contains(':') {
                bases.push(base);
            }
            // A server may have its scripts in its binary.
            known.insert(script);
        }

        let scripts = known.intersection(&mentioned).chain(known.difference(&mentioned));
        Ok((bases, scripts.take(FILES_MAX).cloned().collect()))
    }

    /// Like [`Self::fetch`], but tries again after a failure.
    async fn fetch_patiently(&self, path: &str) -> io::Result<Option<Vec<u8>>> {
        let mut retries = 0..RETRIES;
        loop {
            let outcome = self.fetch(path).await;
            if outcome.is_ok() || retries.next().is_none() {
                return outcome;
            }
            pause_for(Duration::from_secs(1)).await;
        }
    }

    /// Returns the whole HTTP response for a script; `None` if it is not for every visitor.
    async fn fetch(&self, path: &str) -> io::Result<Option<Vec<u8>>> {
        let mut response = self.get(path).await?;
        let kind = response.headers().get("content-type");
        let is_page = kind.is_none_or(|it| it.as_bytes().starts_with(b"text/html"));
        let is_private = response.headers().get_all("cache-control").iter().any(|it| {
            String::from_utf8_lossy(it.as_bytes()).to_ascii_lowercase().contains("private")
        });
        if response.status() != StatusCode::OK || is_page || is_private {
            return Ok(None);
        }

        let mut body = Vec::new();
        if !read(&mut response, &mut body, FILE_BYTES_MAX).await? {
            return Ok(None);
        }
        let mut lines = vec![format!("HTTP/1.1 200 OK\r\ncontent-length: {}", body.len())];
        lines.extend(HEADERS.into_iter().filter_map(|name| {
            Some(format!("{name}: {}", response.headers().get(name)?.to_str().ok()?))
        }));
        lines.push("x-content-type-options: nosniff".into());
        lines.push("cache-control: private, max-age=3600\r\nconnection: close\r\n\r\n".into());
        Ok(Some([lines.join("\r\n").into_bytes(), body].concat()))
    }
}

/// Returns the scripts that a text names, each after the path below which it is served.
fn scripts_in(text: &str) -> impl Iterator<Item = (String, Script)> {
    text.split(['"', '\'', ' ', '\n', '=', '>', '?']).filter_map(|word| {
        let path = format!("/{}", word.trim_start_matches(['.', '/']));
        Script::at(&path).map(|(base, script)| (base.to_owned(), script))
    })
}

/// Reads a body until it ends or is over the limit. Returns whether it has ended.
async fn read(response: &mut Response, to: &mut Vec<u8>, limit: usize) -> io::Result<bool> {
    while to.len() <= limit {
        let Some(chunk) = response.chunk().await.map_err(io::Error::other)? else {
            return Ok(true);
        };
        to.extend_from_slice(&chunk);
    }
    Ok(false)
}

/// Follows no link: the application can replace any directory with one to the worker's files.
fn open_beneath(root: &Utf8Path, directory: &str) -> rustix::io::Result<Dir> {
    let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let mut opened = open(root.as_str(), flags, Mode::empty())?;
    for name in directory.split('/').skip(1) {
        opened = openat(&opened, name, flags, Mode::empty())?;
    }
    Dir::new(opened)
}

/// Returns the scripts among a container's files. No page names those that are loaded lazily.
fn list(root: &Utf8Path) -> BTreeSet<Script> {
    let (mut found, mut left) = (BTreeSet::new(), ENTRIES_MAX);
    let mut directories = VecDeque::from([String::new()]);

    while let Some(directory) = directories.pop_front() {
        // The application may just have removed it.
        let Ok(entries) = open_beneath(root, &directory) else { continue };
        for entry in entries.take(left).flatten() {
            left -= 1;
            let name = entry.file_name().to_string_lossy();
            let path = format!("{directory}/{name}");
            if matches!(&*name, "." | ".." | "node_modules") || path.len() > 400 {
                continue;
            }

            if entry.file_type() == FileType::Directory {
                directories.push_back(path);
            } else if let Some((_, script)) = Script::at(&path.replace("/.next/", "/_next/")) {
                found.insert(script);
            }
        }
    }
    found
}
