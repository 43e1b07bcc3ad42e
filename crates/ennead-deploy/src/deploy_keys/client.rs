//! The client of a deploy key: builds images here, and leaves the rest to a node's gateway.

use std::collections::BTreeSet;

use camino::Utf8Path;
use ennead_host::ssh::{control_directory, open_shell};
use ennead_host::{Command, Host as _, Identity, SshHost, SshTarget, files};
use ennead_model::{App, AppName};
use ennead_planner::version::OWN;
use ennead_platform::Global;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::check_spec;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use futures::future::join_all;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use tokio::io::AsyncReadExt as _;

use super::{REQUEST, Request, TOKEN, Token, VARIABLE, VERSION, decode, encode};
use crate::export::Export;
use crate::plan::Options;
use crate::upload::BLOBS_AT_ONCE;
use crate::{find, image, origin};

/// Builds and deploys the named applications, or all of the key's, and calls `on_deployed` after
/// each. Returns the node's exit status. A key may not prune.
pub async fn deploy(
    global: &Global,
    Options { apps: names, prune, migrate, permits, .. }: Options<'_>,
    client: &Client,
    on_deployed: impl Fn(&AppName),
) -> Result<u8, CommandError> {
    let (spec, _) = check_spec(&global.spec)?.accepted()?;
    if prune || spec.platform != client.token.platform {
        let message =
            format!("this key only deploys applications of the platform {}", client.token.platform);
        return Err(CommandError::usage(message));
    }

    let names = if names.is_empty() { client.token.apps.as_slice() } else { names };
    let mut apps: Vec<&App> =
        names.iter().map(|name| find(&spec, name)).collect::<Result<_, _>>()?;
    apps.sort_by_key(|app| app.migrate.is_none());

    let status =
        client.ask(&Request::Check { apps: apps.iter().copied().cloned().collect() }).await?;
    if status != 0 {
        return Ok(status);
    }

    let images = image::make_all(global, &spec, &apps, None).await?;
    let mut exports = Vec::new();
    for (app, image) in apps.iter().zip(&images) {
        exports.push(tell_while(&format!("compressing {}", app.name), Export::of(image)).await?);
    }

    let unchanged = client.unchanged(&apps, &exports).await;
    for (app, export) in apps.into_iter().zip(exports) {
        if unchanged.contains(&app.name) && !(migrate && app.migrate.is_some()) {
            say_with_time(&format!("{}: unchanged", app.name));
            on_deployed(&app.name);
            continue;
        }

        say_with_time(&format!("{}: pushing", app.name));
        let pushing = Box::pin(client.push(&app.name, export));
        let digest = tell_while(&format!("pushing {}", app.name), pushing).await?;

        let origin = origin::of(&global.spec, app).await;
        let request =
            Request::Deploy { app: Box::new(app.clone()), digest, origin, migrate, permits };
        match client.ask(&request).await? {
            0 => on_deployed(&app.name),
            status => return Ok(status),
        }
    }
    Ok(0)
}

/// A deploy key's connection to a node.
pub struct Client {
    token: Token,
    identity: Identity,
    target: SshTarget,
    host: SshHost,
}

impl Client {
    /// Connects to the first node that accepts the key. All clients try the nodes in the same
    /// order, so that they contend for the same lock.
    pub async fn connect(text: &str) -> Result<Self, CommandError> {
        let token: Token = decode(TOKEN, text.trim()).ok_or_else(|| {
            CommandError::usage(format!("{VARIABLE} is not a deploy key"))
                .hint("set it to the whole line that `ennead app deploy-key add` printed")
        })?;

        let identity = Identity::new(&token.private_key.clone().into());
        let mut problems = Vec::new();
        for target in token.nodes.clone() {
            match SshHost::connect(&control_directory(), &target, &identity).await {
                Ok(host) => return Ok(Self { token, identity, target, host }),
                Err(error) => problems.push(error.to_string()),
            }
        }

        Err(CommandError::usage(format!("no node accepts the deploy key: {}", problems.join("; ")))
            .hint("it may have expired or been removed, or the nodes have new servers or keys: an operator makes a new one with `ennead app deploy-key add`")
            .hint("if the spec has `ssh_from`, it must include this machine"))
    }

    /// Sends a request, whose output goes to this terminal. Returns its exit status.
    pub async fn ask(&self, request: &Request) -> Result<u8, CommandError> {
        let words = [encode(REQUEST, request), encode(VERSION, &OWN)];
        let status = open_shell(&self.target, &self.identity, &words).await;
        Ok(u8::try_from(status.or_exit(Exit::ApplyFailed)?).unwrap_or(u8::MAX))
    }

    /// Returns the applications for which a deploy of these images has nothing to do. An error
    /// shows again in their deploy.
    async fn unchanged(&self, apps: &[&App], exports: &[Export]) -> BTreeSet<AppName> {
        let digests = apps.iter().zip(exports);
        let digests = digests.map(|(app, it)| (app.name.clone(), it.manifest.digest())).collect();
        let answer = self.host.run(&command(&Request::Unchanged { digests })).await;
        answer.ok().and_then(|it| serde_json::from_slice(&it.stdout).ok()).unwrap_or_default()
    }

    /// Sends an image to every registry that answers, and returns its digest.
    async fn push(&self, app: &AppName, mut export: Export) -> Result<String, CommandError> {
        loop {
            match self.push_once(app, &export).await {
                Ok(()) => return Ok(export.manifest.digest()),
                Err(error) => export = export.corrected().ok_or(error)?,
            }
        }
    }

    async fn push_once(&self, app: &AppName, export: &Export) -> Result<(), CommandError> {
        let digests = export.manifest.blobs().iter().map(|blob| blob.digest.clone()).collect();
        let request = command(&Request::MissingBlobs { app: app.clone(), digests });
        let answer = self.host.run(&request).await.or_exit(Exit::ApplyFailed)?;
        let missing: Vec<Option<Vec<String>>> =
            serde_json::from_slice(&answer.stdout).unwrap_or_default();

        let answering = missing.iter().enumerate().filter_map(|(at, it)| Some((at, it.as_ref()?)));
        let pushes = answering.map(|(registry, blobs)| self.put(app, export, registry, blobs));
        let mut problem = format!("no registry answers. {}", answer.stderr_tail());
        for pushed in join_all(pushes).await {
            match pushed {
                Ok(()) => return Ok(()),
                Err(error) => problem = error.message,
            }
        }
        Err(CommandError::failed(format!("{app}: the image was not pushed: {problem}")))
    }

    /// Sends the `missing` blobs of an image to one registry, and then its manifest.
    async fn put(
        &self,
        app: &AppName,
        export: &Export,
        registry: usize,
        missing: &[String],
    ) -> Result<(), CommandError> {
        let put = |blob| Request::Put { app: app.clone(), registry, blob };
        let blobs = export.manifest.blobs().into_iter().filter(|it| missing.contains(&it.digest));
        let sent = blobs.map(|blob| async move {
            self.send(&put(Some(blob.digest.clone())), &export.path_of(blob).await?).await
        });
        stream::iter(sent).buffer_unordered(BLOBS_AT_ONCE).try_collect::<()>().await?;

        let manifest = command(&put(None)).stdin(export.manifest.text());
        let answer = self.host.run(&manifest).await.or_exit(Exit::ApplyFailed)?;
        if answer.success() { Ok(()) } else { Err(CommandError::failed(answer.stderr_tail())) }
    }

    /// Sends a request with a file as its input.
    async fn send(&self, request: &Request, path: &Utf8Path) -> Result<(), CommandError> {
        let mut file = files::open_to_stream(path).await.or_exit(Exit::Internal)?;
        let mut child = self.host.spawn(&command(request)).await.or_exit(Exit::ApplyFailed)?;

        let mut why = String::new();
        // If either fails, the exit status shows it.
        if let Some(mut stdin) = child.stdin.take() {
            let _ = tokio::io::copy_buf(&mut file, &mut stdin).await;
        }
        if let Some(stderr) = &mut child.stderr {
            let _ = stderr.read_to_string(&mut why).await;
        }
        if child.wait().await == 0 { Ok(()) } else { Err(CommandError::failed(why)) }
    }
}

/// Returns the command that makes the gateway execute a request.
fn command(request: &Request) -> Command {
    Command::new(encode(REQUEST, request))
}
