//! Runs commands with a deploy key: builds images here, and leaves the rest to a node's gateway.

use std::process::ExitCode;

use camino::Utf8Path;
use ennead_host::ssh::{control_directory, open_shell};
use ennead_host::{Command, Host as _, Identity, SshHost, SshTarget, environment, files};
use ennead_model::{App, AppName};
use ennead_platform::Global;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::check_spec;
use tokio::io::AsyncReadExt as _;

use super::{REQUEST, Request, TOKEN, Token, VARIABLE, decode, encode};
use crate::apps::{export, find, image, oci, origin};
use crate::cli::apps::DeployArgs;
use crate::cli::logs::LogsArgs;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::{cli, ui};

const LINES: u32 = 50;

/// Runs a command with the deploy key. Returns `None` if there is no key, or keys do not support
/// the command.
pub(crate) async fn run(
    global: &Global,
    command: &cli::Command,
) -> Result<Option<ExitCode>, CommandError> {
    let Some(text) = environment::read(VARIABLE) else { return Ok(None) };

    let request = match command {
        cli::Command::Deploy(args) if args.dry_run => {
            let message = "a deploy key cannot show a plan, which needs the vault";
            let hint = format!("nothing was changed; an operator can run this without {VARIABLE}");
            return Err(CommandError::usage(message).hint(hint));
        }
        cli::Command::Deploy(args) if !args.build_only => {
            let client = Client::connect(&text).await?;
            return Ok(Some(Box::pin(deploy(global, args, &client)).await?.into()));
        }
        cli::Command::Rollback(args) => {
            Request::Rollback { app: args.app.clone(), version: args.version.clone() }
        }
        cli::Command::Apps(args) => Request::Apps { app: args.app.clone(), json: args.json },
        cli::Command::Logs(args) => logs(args)?,
        cli::Command::Run(args) => Request::Run(args.clone()),
        _ => return Ok(None),
    };

    let status = Client::connect(&text).await?.ask(&request).await?;
    if let (Request::Rollback { app, .. }, 0) = (&request, status) {
        ui::say(format!("{app} is rolled back."));
    }
    Ok(Some(status.into()))
}

fn logs(args: &LogsArgs) -> Result<Request, CommandError> {
    let is_plain = args.node.is_none() && args.level.is_none() && args.since.is_none() && !args.web;
    match args.words.as_slice() {
        [app] if is_plain => {
            let app = app.parse().or_exit(Exit::Usage)?;
            Ok(Request::Logs { app, lines: args.lines.unwrap_or(LINES), follow: args.follow })
        }
        _ => Err(CommandError::usage(
            "a deploy key reads only the lines of an application's running replicas",
        )
        .hint("ennead logs APP [--lines COUNT] [--follow]")),
    }
}

async fn deploy(global: &Global, args: &DeployArgs, client: &Client) -> Result<u8, CommandError> {
    let (spec, _) = check_spec(&global.spec)?.accepted()?;
    if args.prune || spec.platform != client.token.platform {
        let message =
            format!("this key only deploys applications of the platform {}", client.token.platform);
        return Err(CommandError::usage(message));
    }

    let names = if args.apps.is_empty() { &client.token.apps } else { &args.apps };
    let mut apps: Vec<&App> =
        names.iter().map(|name| find(&spec, name)).collect::<Result<_, _>>()?;
    apps.sort_by_key(|app| app.migrate.is_none());

    let status =
        client.ask(&Request::Check { apps: apps.iter().copied().cloned().collect() }).await?;
    if status != 0 {
        return Ok(status);
    }

    let images = image::make_all(global, &spec, &apps, None).await?;
    for (app, image) in apps.into_iter().zip(images) {
        say_with_time(&format!("{}: pushing", app.name));
        let pushed =
            tell_while(&format!("pushing {}", app.name), client.push(&app.name, &image)).await;

        let origin = origin::of(&global.spec, app).await;
        let request = Request::Deploy { app: Box::new(app.clone()), digest: pushed?, origin };
        match client.ask(&request).await? {
            0 => ui::line(format!("{} is deployed", app.name)),
            status => return Ok(status),
        }
    }
    Ok(0)
}

struct Client {
    token: Token,
    identity: Identity,
    target: SshTarget,
    host: SshHost,
}

impl Client {
    /// Connects to the first node that accepts the key. All clients try the nodes in the same
    /// order, so that they contend for the same lock.
    async fn connect(text: &str) -> Result<Self, CommandError> {
        let token: Token = decode(TOKEN, text.trim()).ok_or_else(|| {
            CommandError::usage(format!("{VARIABLE} is not a deploy key"))
                .hint("set it to the whole line that `ennead deploy-keys add` printed")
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
            .hint("it may have expired or been removed, or the nodes have new servers or keys: an operator makes a new one with `ennead deploy-keys add`")
            .hint("if the spec has `ssh_from`, it must include this machine"))
    }

    /// Sends a request, whose output goes to this terminal. Returns its exit status.
    async fn ask(&self, request: &Request) -> Result<u8, CommandError> {
        let status = open_shell(&self.target, &self.identity, &[encode(REQUEST, request)]).await;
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
