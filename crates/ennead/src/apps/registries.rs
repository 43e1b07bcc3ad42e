//! Pushes images to the platform's registries, and deletes old ones there.

use std::time::Duration;

use camino::Utf8Path;
use ennead_components::kubernetes::PUSHER;
use ennead_components::{kubernetes, registry};
use ennead_host::{Command, Host as _, LocalHost, MemoryFolder, clock, files};
use ennead_model::{App, Node, Ref, RefKind, RefResolver as _};
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use reqwest::header::ACCEPT;
use reqwest::redirect::Policy;
use reqwest::{Certificate, Identity};
use tokio::time::timeout;

use super::cluster::Cluster;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::paths;
use crate::progress::{say_with_time, tell_while};
use crate::session::Session;

const PUSH_MAX: Duration = Duration::from_mins(30);
/// Timeout for the other registries once one has the image.
const LATE_MAX: Duration = Duration::from_secs(30);
/// The media types of the manifests that buildah pushes.
const MANIFESTS: &str = "application/vnd.docker.distribution.manifest.v2+json, application/vnd.oci.image.manifest.v1+json";

/// Pushes an image, by its local ID, to every registry that lacks it. Returns the name under which workers pull it. A
/// registry that is slow or does not answer copies the image from another one later.
pub(crate) async fn push(
    session: &Session,
    app: &App,
    image: &str,
) -> Result<String, CommandError> {
    let login = login(session)?;
    // A separate tag for each version, because a registry may delete untagged images.
    let name = format!("{}:{}", app.name, clock::now().strftime("%Y%m%d-%H%M%S"));
    // The digest comes from this machine, so a registry cannot substitute another image.
    let note = paths::pushed(image);
    let known = files::read_text(&note).or_exit(Exit::Internal)?;
    let push =
        Push { session, app, image, name, known_digest: known.as_deref(), login: login.path() };
    let nodes = session.spec().fleet.running(registry::NAME).collect();
    let digest = push_to_all(app, nodes, LATE_MAX, |node| push.to(node)).await?;
    files::make_directory(note.parent().unwrap_or(&note)).or_exit(Exit::Internal)?;
    files::write(&note, digest.trim()).or_exit(Exit::Internal)?;
    Ok(format!("{}/{}@{}", registry::HOST, app.name, digest.trim()))
}

/// Runs `push` for all nodes at once, and returns the digest. Once one has it, the others get `late_max`.
pub(super) async fn push_to_all<'a, F: Future<Output = Result<String, CommandError>>>(
    app: &App,
    mut silent: Vec<&'a Node>,
    late_max: Duration,
    push: impl Fn(&'a Node) -> F,
) -> Result<String, CommandError> {
    let pushes = silent.iter().map(|&node| push(node).map(move |pushed| (node, pushed)));
    let mut pushes = pushes.collect::<FuturesUnordered<_>>();
    let pushing = format!("pushing {}", app.name);
    let (mut digest, mut failed, mut left) = (None, None, PUSH_MAX);
    while let Ok(Some((node, pushed))) = tell_while(&pushing, timeout(left, pushes.next())).await {
        match pushed {
            Ok(pushed) => {
                silent.retain(|it| it.name != node.name);
                digest = Some(pushed);
                left = late_max;
            }
            Err(error) => failed = Some(error),
        }
    }
    let Some(digest) = digest else {
        let nowhere = || CommandError::usage("no node runs a registry that answers");
        return Err(failed.unwrap_or_else(nowhere));
    };
    for node in silent {
        let (app, node) = (&app.name, &node.name);
        say_with_time(&format!(
            "{app}: the registry on {node} did not accept the image, and will copy it from another registry later"
        ));
    }
    Ok(digest)
}

/// An image on its way to the registries.
struct Push<'a> {
    session: &'a Session,
    app: &'a App,
    /// Its local ID.
    image: &'a str,
    /// Its name in the registries, with a tag.
    name: String,
    /// Its digest, if this machine has pushed it before.
    known_digest: Option<&'a str>,
    /// The folder with the certificates.
    login: &'a Utf8Path,
}

impl Push<'_> {
    /// Pushes the image to one registry, through SSH because registries listen only on the private networks. Returns
    /// the image's digest.
    async fn to(&self, node: &Node) -> Result<String, CommandError> {
        let host = self.session.pool().host(&node.name).await.or_exit(Exit::ApplyFailed)?;
        let forward =
            host.forward(node.address, registry::PORT).await.or_exit(Exit::ApplyFailed)?;
        let address = format!("127.0.0.1:{}", forward.port());
        let pushed = match self.known_digest {
            Some(digest) if self.is_at(&address, digest).await == Some(true) => {
                Ok(digest.to_owned())
            }
            _ => self.upload(node, &address).await,
        };
        forward.close().await;
        pushed
    }

    /// Returns whether a registry has the image; `None` if it cannot be asked.
    async fn is_at(&self, address: &str, digest: &str) -> Option<bool> {
        let read = |name| files::read_text(&self.login.join(name)).ok().flatten();
        let authorities = Certificate::from_pem_bundle(read("ca.crt")?.as_bytes()).ok()?;
        let identity = [read("client.cert")?, read("client.key")?].join("\n");
        let client = reqwest::Client::builder()
            .tls_certs_only(authorities)
            .identity(Identity::from_pem(identity.as_bytes()).ok()?)
            .redirect(Policy::none())
            .no_proxy()
            .timeout(LATE_MAX);
        let url = format!("https://{address}/v2/{}/manifests/{digest}", self.app.name);
        let answer = client.build().ok()?.head(url).header(ACCEPT, MANIFESTS).send().await.ok()?;
        Some(answer.status().is_success())
    }

    async fn upload(&self, node: &Node, address: &str) -> Result<String, CommandError> {
        say_with_time(&format!("{}: pushing to {}", self.app.name, node.name));
        let digest = self.login.join(format!("digest-{}", node.name));
        let push = Command::new("buildah")
            .args(["push", "--cert-dir", self.login.as_str(), "--digestfile", digest.as_str()])
            .args([self.image, &format!("docker://{address}/{}", self.name)])
            .deadline(PUSH_MAX);
        let pushed = LocalHost::new("this machine").run_ok(&push).await;
        pushed.or_exit(Exit::ApplyFailed).map_err(|error| {
            error.hint(format!(
                "the registry on {} did not accept the image; see `ennead status`",
                node.name
            ))
        })?;
        files::read_text(&digest).or_exit(Exit::Internal).map(Option::unwrap_or_default)
    }
}

/// Deletes images that no Kubernetes object uses. Running versions have such an object, and so do those to which
/// `ennead rollback` can return.
pub(crate) async fn delete_old(session: &Session, cluster: &Cluster) -> Result<(), CommandError> {
    let kinds = "deployments,replicasets,statefulsets,daemonsets,cronjobs,jobs,pods";
    let named =
        cluster.kubectl(&["get", kinds, "--all-namespaces", "-o", "jsonpath={..image}"]).await?;
    for node in session.spec().fleet.running(registry::NAME) {
        let delete = registry::delete_except(&named);
        if let Err(error) = session.run_on(&node.name, delete).await {
            say_with_time(&format!(
                "old images stay on {} until the next deploy: {}",
                node.name, error.message
            ));
        }
    }
    Ok(())
}

/// Writes the certificate that pushes images to a folder in memory, for buildah.
fn login(session: &Session) -> Result<MemoryFolder, CommandError> {
    let of_platform = session.spec().fleet.running(kubernetes::NAME).next();
    let node = of_platform.ok_or_else(|| CommandError::usage("no node runs the control plane"))?;
    let name = format!("{}/{}", PUSHER.name, node.name);
    let folder = MemoryFolder::make().or_exit(Exit::Internal)?;
    let parts = [
        ("ca.crt", RefKind::Ca, "platform"),
        ("client.cert", RefKind::Cert, &name),
        ("client.key", RefKind::Key, &name),
    ];
    for (file, kind, name) in parts {
        let text = session.vault().resolve(&Ref::new(kind, name)).or_exit(Exit::Internal)?;
        files::write_private(&folder.path().join(file), &text).or_exit(Exit::Internal)?;
    }
    Ok(folder)
}
