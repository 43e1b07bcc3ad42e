//! Pushes images to the platform's registries, and tells them which ones are still in use.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_components::kubernetes::PUSHER;
use ennead_components::leaf::CA_PATH;
use ennead_components::registry::{self, IN_USE_REPOSITORY, IN_USE_TYPE, PORT};
use ennead_host::{Command, Host, clock};
use ennead_kubernetes::api::Selector;
use ennead_model::{App, AppName, Node};
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::units::size;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use reqwest::Client;
use serde_json::Value;
use tokio::time::timeout;

use super::cluster::Cluster;
use super::export::Export;
use super::objects::Kind;
use super::oci::{Manifest, recall};
use super::upload::{self, Repository};

/// Each request has a timeout of its own, so this limits only a push that makes progress.
const PUSH_MAX: Duration = Duration::from_hours(6);
/// Timeout for the other registries once one has the image.
const LATE_MAX: Duration = Duration::from_secs(30);

/// Pushes an image, by its local ID, to every registry that lacks it. Returns the name under which
/// workers pull it. A registry that is slow or does not answer copies the image from another one
/// later.
pub async fn push(session: &Session, app: &App, image: &str) -> Result<String, CommandError> {
    let client = upload::client(session)?;
    // A separate tag for each version, because a registry may delete untagged images.
    let tag = clock::now().strftime(registry::TAG_FORMAT).to_string();

    let export = tell_while(&format!("compressing {}", app.name), Export::of(image)).await;
    let mut export = export.map_err(|error| CommandError {
        message: format!("{}: cannot export its image: {}", app.name, error.message),
        ..error
    })?;

    loop {
        let push = Push { session, client: &client, app, export: &export, tag: &tag };
        let nodes = session.spec().fleet.running(registry::NAME).collect();
        match push_to_all(app, nodes, LATE_MAX, |node| push.to(node)).await {
            // The digest comes from this machine, so a registry cannot substitute another image.
            Ok(()) => return Ok(name(&app.name, &export.manifest.digest())),
            Err(error) => export = export.corrected().ok_or(error)?,
        }
    }
}

/// Returns the name that [`push`] would return; empty if this machine has never exported the image.
pub(crate) fn known_name(app: &AppName, image: &str) -> String {
    recall(image).map_or_default(|manifest: Manifest| name(app, &manifest.digest()))
}

/// Returns the name under which workers pull an image.
pub(crate) fn name(app: &AppName, digest: &str) -> String {
    format!("{}/{app}@{digest}", registry::HOST)
}

/// Runs `push` for all nodes at once. Once one has the image, the others get `late_max`.
pub(super) async fn push_to_all<'a, F: Future<Output = Result<(), CommandError>>>(
    app: &App,
    mut pending: Vec<&'a Node>,
    late_max: Duration,
    push: impl Fn(&'a Node) -> F,
) -> Result<(), CommandError> {
    let pushes = pending.iter().map(|&node| push(node).map(move |pushed| (node, pushed)));
    let mut pushes = pushes.collect::<FuturesUnordered<_>>();
    let pushing = format!("pushing {}", app.name);

    let (mut is_pushed, mut failed, mut limit) = (false, None, PUSH_MAX);
    while let Ok(Some((node, pushed))) = tell_while(&pushing, timeout(limit, pushes.next())).await {
        match pushed {
            Ok(()) => {
                pending.retain(|it| it.name != node.name);
                is_pushed = true;
                limit = late_max;
            }
            Err(error) => failed = Some(error),
        }
    }

    if !is_pushed {
        let nowhere = || CommandError::usage("no node runs a registry that answers");
        return Err(failed.unwrap_or_else(nowhere));
    }
    for node in pending {
        let (app, node) = (&app.name, &node.name);
        say_with_time(&format!(
            "{app}: the registry on {node} did not accept the image, and will copy it from another registry later"
        ));
    }
    Ok(())
}

/// An image on its way to the registries.
struct Push<'a> {
    session: &'a Session,
    client: &'a Client,
    app: &'a App,
    export: &'a Export,
    tag: &'a str,
}

impl Push<'_> {
    /// Pushes the image to one registry, through SSH because registries listen only on the private
    /// networks.
    async fn to(&self, node: &Node) -> Result<(), CommandError> {
        let host = self.session.pool().host(&node.name).await.or_exit(Exit::ApplyFailed)?;
        let forward = host.forward(node.address, PORT).await.or_exit(Exit::ApplyFailed)?;
        let (app, node) = (&self.app.name, &node.name);
        let origin = format!("https://127.0.0.1:{}", forward.port());
        let repository = Repository { client: self.client, origin, app };

        let pushed = async {
            repository.announce().await?;
            if repository.has(self.export).await? {
                // This counts as a new push, so the image stays until it is deployed.
                repository.put_manifest(self.export, self.tag).await?;
            } else {
                let sent = repository.put(self.export, self.tag).await?;
                say_with_time(&format!("{app}: pushed to {node} ({} sent)", size(sent)));
            }
            Ok(())
        };
        let pushed = pushed.await.map_err(|error: CommandError| {
            let message =
                format!("{app}: cannot push to the registry on {node}: {}", error.message);
            CommandError::failed(message).hint("see `ennead status`")
        });
        forward.close().await;
        pushed
    }
}

/// Returns `curl` with the certificate that may push images, for a node of the control plane.
pub(crate) fn curl() -> Command {
    Command::new("curl")
        .args(["--silent", "--show-error", "--connect-timeout", "5", "--cacert", CA_PATH])
        .args(["--cert", PUSHER.cert_path().as_str(), "--key", PUSHER.key_path().as_str()])
}

/// Returns whether a registry has each of these URLs; `None` if it does not answer.
pub(crate) async fn exist(
    host: &dyn Host,
    urls: Vec<String>,
    media_type: &str,
) -> Option<Vec<bool>> {
    let head = curl().args(["--head", "--fail-early", "--max-time", "10", "--header"]);
    let head = head.arg(format!("Accept: {media_type}")).args(urls);
    let text = host.run_ok(&head).await.ok()?.stdout_text();
    let statuses = text.lines().filter(|line| line.starts_with("HTTP/"));
    Some(statuses.map(|status| status.contains(" 200")).collect())
}

/// Adds the images that an object names anywhere, each followed by a space.
fn add_images(value: &Value, to: &mut String) {
    if let Some(image) = value["image"].as_str() {
        to.extend([image, " "]);
    }
    let fields = value.as_object().into_iter().flat_map(|fields| fields.values());
    for part in fields.chain(value.as_array().into_iter().flatten()) {
        add_images(part, to);
    }
}

/// Tells the registries which images Kubernetes uses, so that they delete the others. Running
/// versions have an object there, as do the versions that `ennead app rollback` can return to.
/// Only prints failures, because they must not change the result of a deploy.
pub(crate) async fn report_in_use(cluster: &Cluster, registries: &[Ipv4Addr]) {
    let kinds = [
        Kind::Deployment,
        Kind::ReplicaSet,
        Kind::StatefulSet,
        Kind::DaemonSet,
        Kind::CronJob,
        Kind::Job,
        Kind::Pod,
    ];
    let mut images = String::new();
    match cluster.list(&kinds, Selector::EVERYWHERE).await {
        Ok(objects) => add_images(&objects.into(), &mut images),
        Err(error) => {
            say_with_time(&format!("old images stay until the next deploy: {}", error.message));
            return;
        }
    }
    let list = registry::in_use_list(&images);

    let report = async |address: &Ipv4Addr| {
        let put = curl()
            .args(["--fail", "--max-time", "20", "-X", "PUT", "--data-binary", "@-", "-H"])
            .arg(format!("Content-Type: {IN_USE_TYPE}"))
            .arg(format!("https://{address}:{PORT}/v2/{IN_USE_REPOSITORY}/manifests/latest"));
        if let Err(error) = cluster.host.run_ok(&put.stdin(list.as_str())).await {
            tracing::info!(%error, "a registry did not get the list of images in use");
            say_with_time(&format!(
                "the registry at {address} does not answer, and keeps its old images until the next deploy"
            ));
        }
    };
    join_all(registries.iter().map(report)).await;
}
