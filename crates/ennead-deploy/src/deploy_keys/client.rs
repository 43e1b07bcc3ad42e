//! The client of a deploy key: builds images here, and leaves the rest to a node's gateway.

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
use tokio::io::AsyncReadExt as _;

use super::{REQUEST, Request, TOKEN, Token, VARIABLE, VERSION, decode, encode};
use crate::{export, find, image, oci, origin};

/// Builds and deploys the named applications, or all of the key's, and calls `on_deployed` after
/// each. Returns the node's exit status. A key may not `prune`.
pub async fn deploy(
    global: &Global,
    names: &[AppName],
    prune: bool,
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
    crate::stand_ins::refuse(&spec, &apps, &images).await?;
    for (app, image) in apps.into_iter().zip(images) {
        say_with_time(&format!("{}: pushing", app.name));
        let pushed =
            tell_while(&format!("pushing {}", app.name), client.push(&app.name, &image)).await;

        let origin = origin::of(&global.spec, app).await;
        let request = Request::Deploy { app: Box::new(app.clone()), digest: pushed?, origin };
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

    /// Sends an image to every registry that answers, and returns its digest.
    async fn push(&self, app: &AppName, image: &str) -> Result<String, CommandError> {
        let (layout, manifest, digests) = export::Layout::whole(image).await?;

        let request = Request::MissingBlobs { app: app.clone(), digests };
        let request = Command::new(encode(REQUEST, &request));
        let answer = self.host.run(&request).await.or_exit(Exit::ApplyFailed)?;
        let mut problem = format!("no registry answers. {}", answer.stderr_tail());
        let missing: Vec<Option<Vec<String>>> =
            serde_json::from_slice(&answer.stdout).unwrap_or_default();

        let mut is_pushed = false;
        for (registry, blobs) in missing.into_iter().enumerate() {
            let Some(blobs) = blobs else { continue };
            let put = async {
                for blob in blobs.into_iter().map(Some).chain([None]) {
                    let path = oci::blob_path(&layout.path, blob.as_ref().unwrap_or(&manifest))?;
                    self.send(&Request::Put { app: app.clone(), registry, blob }, &path).await?;
                }
                Ok::<(), CommandError>(())
            };
            match put.await {
                Ok(()) => is_pushed = true,
                Err(error) => problem = error.message,
            }
        }

        let message = format!("{app}: the image was not pushed: {problem}");
        if is_pushed { Ok(manifest) } else { Err(CommandError::failed(message)) }
    }

    /// Sends a request with a file as its input.
    async fn send(&self, request: &Request, path: &Utf8Path) -> Result<(), CommandError> {
        let mut file = files::open_to_stream(path).await.or_exit(Exit::Internal)?;
        let command = Command::new(encode(REQUEST, request));
        let mut child = self.host.spawn(&command).await.or_exit(Exit::ApplyFailed)?;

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
