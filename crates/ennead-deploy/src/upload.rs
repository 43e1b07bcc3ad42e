//! Sends an image to one registry, with the requests of the OCI distribution specification.

use std::time::Duration;

use ennead_components::kubernetes::{self, PUSHER};
use ennead_host::files;
use ennead_model::{AppName, Ref, RefKind, RefResolver as _};
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use reqwest::header::{ACCEPT, CONTENT_RANGE, CONTENT_TYPE, LOCATION};
use reqwest::redirect::Policy;
use reqwest::{Certificate, Client, Identity, Method, RequestBuilder, Response, StatusCode};
use serde::Deserialize;
use tokio::io::AsyncReadExt as _;

use super::export::Export;
use super::oci::{Blob, MANIFEST_TYPE};

/// Bytes of a blob in one request.
const CHUNK: u64 = 16 << 20;
/// Timeout for a request with a chunk, which may share a slow line with several others.
const CHUNK_MAX: Duration = Duration::from_mins(30);
/// Timeout for other requests. A registry reads a whole blob when its upload ends.
const REQUEST_MAX: Duration = Duration::from_mins(5);
/// Bytes of a registry's list of repositories: enough for a thousand.
const CATALOG_MAX: usize = 100_000;
pub(crate) const BLOBS_AT_ONCE: usize = 3;

/// An application's repository in one registry.
pub(super) struct Repository<'a> {
    pub(super) client: &'a Client,
    /// `https://HOST:PORT`.
    pub(super) origin: String,
    pub(super) app: &'a AppName,
}

#[derive(Deserialize)]
struct Catalog {
    repositories: Vec<String>,
}

/// Returns a client with the certificate that may push images.
pub(super) fn client(session: &Session) -> Result<Client, CommandError> {
    let node = session.spec().fleet.running(kubernetes::NAME).next();
    let node = node.ok_or_else(|| CommandError::usage("no node runs the control plane"))?;
    let name = format!("{}/{}", PUSHER.name, node.name);
    let pem = |kind, name| session.vault().resolve(&Ref::new(kind, name)).or_exit(Exit::Internal);

    let authorities = Certificate::from_pem_bundle(pem(RefKind::Ca, "platform")?.as_bytes());
    let identity = [pem(RefKind::Cert, &name)?, pem(RefKind::Key, &name)?].join("\n");
    let client = Client::builder()
        .tls_certs_only(authorities.or_exit(Exit::Internal)?)
        .identity(Identity::from_pem(identity.as_bytes()).or_exit(Exit::Internal)?)
        .redirect(Policy::none())
        .no_proxy()
        .timeout(REQUEST_MAX);
    client.build().or_exit(Exit::Internal)
}

impl Repository<'_> {
    /// Begins an upload, which is never used. A registry deletes nothing for a while after a write,
    /// so what it is then found to have stays until the push ends.
    pub(super) async fn announce(&self) -> Result<(), CommandError> {
        let uploads = format!("/v2/{}/blobs/uploads/", self.app);
        send(self.request(Method::POST, &uploads)).await.map(drop)
    }

    /// Returns whether it has the image.
    pub(super) async fn has(&self, export: &Export) -> Result<bool, CommandError> {
        self.exists(&format!("/v2/{}/manifests/{}", self.app, export.manifest.digest())).await
    }

    /// Stores an image under a tag. Returns how many bytes of its blobs had to be sent.
    pub(super) async fn put(&self, export: &Export, tag: &str) -> Result<u64, CommandError> {
        let others = self.other_apps().await?;
        let blobs = stream::iter(export.manifest.blobs());
        let blobs = blobs.map(|blob| self.put_blob(export, blob, &others));
        let sent: Vec<u64> = blobs.buffer_unordered(BLOBS_AT_ONCE).try_collect().await?;

        self.put_manifest(export, tag).await?;
        Ok(sent.into_iter().sum())
    }

    /// Stores an image whose blobs it has under a tag.
    pub(super) async fn put_manifest(
        &self,
        export: &Export,
        tag: &str,
    ) -> Result<(), CommandError> {
        let put = self.request(Method::PUT, &format!("/v2/{}/manifests/{tag}", self.app));
        send(put.header(CONTENT_TYPE, MANIFEST_TYPE).body(export.manifest.text())).await.map(drop)
    }

    async fn other_apps(&self) -> Result<Vec<AppName>, CommandError> {
        let mut answer = send(self.request(Method::GET, "/v2/_catalog?n=1000")).await?;
        let mut text = Vec::new();
        while text.len() < CATALOG_MAX
            && let Some(chunk) = answer.chunk().await.or_exit(Exit::ApplyFailed)?
        {
            text.extend(chunk);
        }

        let catalog: Catalog = serde_json::from_slice(&text).or_exit(Exit::ApplyFailed)?;
        let apps = catalog.repositories.into_iter().filter_map(|name| AppName::new(name).ok());
        Ok(apps.filter(|app| app != self.app).collect())
    }

    /// Sends a blob, unless the registry has it for any application. Returns the bytes sent.
    async fn put_blob(
        &self,
        export: &Export,
        blob: &Blob,
        others: &[AppName],
    ) -> Result<u64, CommandError> {
        let (digest, uploads) = (&blob.digest, format!("/v2/{}/blobs/uploads/", self.app));
        if self.exists(&format!("/v2/{}/blobs/{digest}", self.app)).await? {
            return Ok(0);
        }

        for other in others {
            if self.exists(&format!("/v2/{other}/blobs/{digest}")).await? {
                let mount =
                    self.request(Method::POST, &format!("{uploads}?mount={digest}&from={other}"));
                if send(mount).await?.status() == StatusCode::CREATED {
                    return Ok(0);
                }
            }
        }

        let path = export.path_of(blob).await?;
        let mut file = files::open_to_stream(&path).await.or_exit(Exit::Internal)?;
        let mut upload = location(&send(self.request(Method::POST, &uploads)).await?, &uploads)?;
        for start in (0..blob.size.div_ceil(CHUNK)).map(|number| number * CHUNK) {
            let mut chunk = Vec::new();
            (&mut file).take(CHUNK).read_to_end(&mut chunk).await.or_exit(Exit::Internal)?;
            let range = format!("{start}-{}", (start + CHUNK).min(blob.size) - 1);
            let patch = self.request(Method::PATCH, &upload).header(CONTENT_RANGE, range);
            let patch = patch.header(CONTENT_TYPE, "application/octet-stream");
            let answer = send(patch.timeout(CHUNK_MAX).body(chunk)).await?;
            upload = location(&answer, &uploads)?;
        }
        send(self.request(Method::PUT, &upload).query(&[("digest", digest)])).await?;
        Ok(blob.size)
    }

    async fn exists(&self, path: &str) -> Result<bool, CommandError> {
        let answer = self.request(Method::HEAD, path).header(ACCEPT, MANIFEST_TYPE).send().await;
        Ok(answer.or_exit(Exit::ApplyFailed)?.status().is_success())
    }

    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.client.request(method, format!("{}{path}", self.origin))
    }
}

async fn send(request: RequestBuilder) -> Result<Response, CommandError> {
    let answer = request.send().await.map_err(reqwest::Error::without_url);
    let mut answer = answer.or_exit(Exit::ApplyFailed)?;
    let status = answer.status();
    if status.is_success() {
        return Ok(answer);
    }

    // Only the body tells a full disk from a wrong digest.
    let body = answer.chunk().await.ok().flatten().unwrap_or_default();
    let body = String::from_utf8_lossy(&body).trim().replace(char::is_control, " ");
    Err(CommandError::failed(format!("it answers {status}: {body:.300}")))
}

/// Returns the path at which an upload continues. The registry must not redirect it outside of
/// `uploads`.
fn location(answer: &Response, uploads: &str) -> Result<String, CommandError> {
    let path = answer.headers().get(LOCATION).and_then(|value| value.to_str().ok());
    let path =
        path.filter(|path| path.starts_with(uploads) && !path.contains("/..")).map(str::to_owned);
    path.ok_or_else(|| CommandError::failed("it gave no address for the upload"))
}
