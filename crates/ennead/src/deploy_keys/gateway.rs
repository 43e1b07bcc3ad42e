//! Executes the requests of deploy keys, on a control plane node.

use std::process::ExitCode;
use std::time::Duration;

use ennead_audit::Verdict;
use ennead_components::home::{HOLDER_PATH, LOCK_PATH};
use ennead_components::kubernetes::apps::Origin;
use ennead_components::kubernetes::deploy_keys::{GATEWAY_PATH, Gateway};
use ennead_components::registry;
use ennead_host::clock::{self, pause_for, wait_until};
use ennead_host::{Command, Host as _, LocalHost, environment, files, terminal};
use ennead_model::App;
use ennead_platform::progress::tell_while;
use tokio::signal::unix::{SignalKind, signal};

use super::uses::Use;
use super::{Grant, Request, id, images};
use crate::apps::cluster::{Cluster, logs_command};
use crate::apps::objects::Kind;
use crate::apps::release::IfUnchanged;
use crate::apps::settings::Settings;
use crate::apps::versions::Versions;
use crate::apps::{listing, oci, one_off};
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::output::{print_apps, print_versions};
use crate::ui;

/// How often a running request checks that its key is still valid.
const RECHECK: Duration = Duration::from_secs(10);
const LOCK_MAX: Duration = Duration::from_hours(2);

fn open() -> Result<(Gateway, Cluster), CommandError> {
    let text = files::read_text(GATEWAY_PATH.into()).or_exit(Exit::Internal)?;
    let gateway: Gateway =
        serde_json::from_str(&text.unwrap_or_default()).or_exit(Exit::Internal)?;
    let cluster = Cluster::here(gateway.node.clone());
    Ok((gateway, cluster))
}

async fn current(cluster: &Cluster, id: &str) -> Result<Option<Grant>, CommandError> {
    Ok(Grant::find(cluster, Some(id)).await?.pop().filter(|it| it.is_current(clock::now())))
}

fn ended() -> CommandError {
    CommandError::usage("this deploy key has expired or was removed")
        .hint("an operator makes a new one with `ennead deploy-keys add`")
}

/// Prints the line of `authorized_keys` for a public key, if it is a deploy key.
pub(crate) async fn authorize(user: &str, key: &str) -> Result<(), CommandError> {
    let id = id(key);
    if user == "root" && current(&open()?.1, &id).await?.is_some() {
        ui::line(format!(
            r#"restrict,pty,command="/usr/local/bin/ennead node serve-key {id}" ssh-ed25519 {key}"#
        ));
    }
    Ok(())
}

/// Executes the request that the SSH server has received, for as long as its key is valid.
pub(crate) async fn serve(id: &str) -> Result<ExitCode, CommandError> {
    let line = environment::read("SSH_ORIGINAL_COMMAND").unwrap_or_default();
    // Clients test their connection with this.
    if line == "true" {
        return Ok(Exit::Done.into());
    }
    let Some(request) = Request::find_in(&line) else {
        return Err(CommandError::usage(
            "a deploy key opens no shell, and this is not a request that the node knows",
        )
        .hint("use the version of ennead that the platform runs"));
    };

    let (gateway, cluster) = open()?;
    let grant = current(&cluster, id).await?.ok_or_else(ended)?;
    grant.permit(&request)?;

    // A separate task, because the key's holder can block this one by not reading its output.
    let (watched, id) = (open()?.1, id.to_owned());
    tokio::spawn(async move {
        while !matches!(current(&watched, &id).await, Ok(None)) {
            pause_for(RECHECK).await;
        }

        // This process leads its process group.
        let end = Command::new("sh").args(["-c", &format!("kill -TERM -{}", std::process::id())]);
        if let Err(error) = LocalHost::new("this node").run(&end).await {
            tracing::warn!(%error, "cannot end the session of a revoked key");
        }
    });

    let handler = Handler { gateway: &gateway, cluster: &cluster, grant };
    Box::pin(handler.execute(request)).await.map(ExitCode::from)
}

/// Executes a request that the grant permits.
struct Handler<'a> {
    gateway: &'a Gateway,
    cluster: &'a Cluster,
    grant: Grant,
}

impl Handler<'_> {
    async fn execute(&self, request: Request) -> Result<u8, CommandError> {
        let cluster = self.cluster;
        let hand_over =
            async |argv: Vec<String>| terminal::hand_over(&argv).await.or_exit(Exit::Internal);
        match request {
            Request::Check { apps } => {
                for app in &apps {
                    Settings::load(cluster, &app.name).await?.require_same(app)?;
                }
            }
            Request::MissingBlobs { app, digests } => {
                ui::json(&images::missing_blobs(self.gateway, &app, &digests).await?);
            }
            Request::Put { app, registry, blob } => {
                let put = images::put(self.gateway, &app, registry, blob.as_deref())?;
                return hand_over(put).await;
            }
            Request::Deploy { app, digest, origin } => self.deploy(&app, &digest, &origin).await?,
            Request::Rollback { app, version } => {
                let versions = Versions::of(cluster, &app).keeping_settings();
                let change = async {
                    versions.return_to(version.as_deref()).await?;
                    versions.settle().await
                };
                self.change(format!("rollback {app}"), change).await?;
            }
            Request::Apps { app: Some(app), json } => {
                print_versions(&Versions::of(cluster, &app).list().await?, json);
            }
            Request::Apps { app: None, json } => {
                let objects =
                    cluster.get(&[Kind::Deployment, Kind::CronJob, Kind::Pod], "app").await?;
                let mut listed = Vec::new();
                for app in &self.grant.apps {
                    let settings = Settings::load(cluster, app).await?;
                    listed.push(listing::listed(&settings.app, &objects, None));
                }
                print_apps(&listed, json);
            }
            Request::Logs { app, lines, follow } => {
                let runs = format!("--selector={}={app}", one_off::APP);
                let of_runs =
                    cluster.kubectl(&["logs", "--prefix", &runs, &format!("--tail={lines}")]).await;
                of_runs.unwrap_or_default().lines().for_each(ui::line);
                return hand_over(logs_command(&app, lines, follow)).await;
            }
            Request::Run(args) => {
                self.use_for(format!("run {}", args.app), false).store(cluster).await?;
                let run =
                    one_off::start(cluster, &args, terminal::is_typed(), Some(&self.grant.name));
                if let Some(attach) = run.await? {
                    return hand_over(attach).await;
                }
            }
        }
        Ok(0)
    }

    async fn deploy(&self, app: &App, digest: &str, origin: &Origin) -> Result<(), CommandError> {
        let name = &app.name;
        let image = format!("{}/{name}@{}", registry::HOST, oci::digest(digest)?);
        let origin = attributed(origin, &self.grant);
        let command = format!("deploy {name} {}", origin.revision()).trim_end().to_owned();

        let change = async {
            // Read the settings under the lock: an operator may just have changed them.
            let settings = Settings::load(self.cluster, name).await?;
            settings.require_same(app)?;
            settings.roll_out(self.cluster, &image, origin, IfUnchanged::Keep).await
        };
        self.change(command, Box::pin(change)).await
    }

    fn use_for(&self, command: String, will_end: bool) -> Use {
        Use { who: self.grant.who(), command, began: clock::now(), will_end, ended: None }
    }

    /// Makes a change under the platform's lock, and records it.
    async fn change(
        &self,
        command: String,
        change: impl Future<Output = Result<(), CommandError>>,
    ) -> Result<(), CommandError> {
        let taken = wait_until(LOCK_MAX, Duration::from_millis(250), || async {
            let holder = || files::read_text(HOLDER_PATH.into()).ok().flatten().unwrap_or_default();
            files::try_lock(LOCK_PATH.into()).ok().flatten().ok_or_else(holder)
        });
        let _lock =
            tell_while("waiting for another change to end", taken).await.or_exit(Exit::Blocked)?;

        // A change that stopped halfway would be neither finished nor rolled back.
        let _ignore_interrupt = signal(SignalKind::interrupt()).or_exit(Exit::Internal)?;
        let _ignore_hangup = signal(SignalKind::hangup()).or_exit(Exit::Internal)?;

        let mut used = self.use_for(command, true);
        let since = used.began.strftime("%Y-%m-%d %H:%M:%S UTC");
        let who = format!("`ennead {}` by {} since {since}", used.command, used.who);
        files::write(HOLDER_PATH.into(), who).or_exit(Exit::Internal)?;
        used.store(self.cluster).await?;

        let done = change.await;
        used.ended =
            Some((clock::now(), if done.is_ok() { Verdict::Done } else { Verdict::Failed }));
        if let Err(error) = used.store(self.cluster).await {
            ui::say(format!("audit: the result is not recorded: {}", error.message));
        }
        done
    }
}

/// Returns the origin that a key claims, attributed to the key and without control characters.
pub(super) fn attributed(claimed: &Origin, grant: &Grant) -> Origin {
    let commit = claimed.commit.chars().filter(char::is_ascii_hexdigit).take(40).collect();
    let subject = claimed.subject.chars().filter(|it| !it.is_control()).take(200).collect();
    Origin { commit, subject, by: grant.who(), has_changes: claimed.has_changes }
}
