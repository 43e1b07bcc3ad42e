//! Executes the requests of deploy keys, on a control plane node.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::time::Duration;

use ennead_audit::Verdict;
use ennead_components::home::{HOLDER_PATH, LOCK_PATH};
use ennead_components::kubernetes::apps::Origin;
use ennead_components::kubernetes::deploy_keys::{Gateway, SLICE};
use ennead_components::logs::{Line, Search};
use ennead_host::clock::{self, pause_for, wait_until};
use ennead_host::{Agent, Host as _, LocalHost, environment, files, terminal};
use ennead_model::{App, AppName};
use ennead_platform::progress::tell_while;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use serde_json::{Value, json};
use tokio::signal::unix::{SignalKind, signal};

use super::uses::Use;
use super::{Grant, Request, VERSION, id, images, require_same_version};
use crate::ancestry::{ANCESTORS_MAX, HASH_DIGITS};
use crate::cluster::{Cluster, logs_command, open_here};
use crate::listing::{self, Listed};
use crate::release::{IfUnchanged, Permits, Version};
use crate::settings::Settings;
use crate::survey::Survey;
use crate::versions::{KeptVersion, Versions};
use crate::{deploy, oci, one_off, registries};

/// How often a running request checks that its key is still valid.
const RECHECK: Duration = Duration::from_secs(10);
const LINES_MAX: u32 = 10_000;
const LOCK_MAX: Duration = Duration::from_hours(2);

/// What the key's holder gets for a request.
pub enum Answer {
    /// Nothing but success.
    Done,
    /// Data for the key's client.
    Json(Value),
    /// The versions of one application.
    Versions {
        versions: Vec<KeptVersion>,
        json: bool,
    },
    /// The state of the key's applications.
    Apps {
        listed: Vec<Listed>,
        json: bool,
    },
    /// The log of an application's runs, and the command that prints the log of its replicas.
    Logs {
        of_runs: String,
        of_replicas: Vec<String>,
    },
    Lines {
        lines: BTreeSet<Line>,
        json: bool,
    },
    /// A command that takes over the connection.
    HandOver(Vec<String>),
}

async fn current(cluster: &Cluster, id: &str) -> Result<Option<Grant>, CommandError> {
    Ok(Grant::find(cluster, Some(id)).await?.pop().filter(|it| it.is_current(clock::now())))
}

fn ended() -> CommandError {
    CommandError::usage("this deploy key has expired or was removed")
        .hint("an operator makes a new one with `ennead app deploy-key add`")
}

/// Returns the line of `authorized_keys` for a public key, if it is a deploy key.
pub async fn authorize(user: &str, key: &str) -> Result<Option<String>, CommandError> {
    let id = id(key);
    if user == "root" && current(&open_here()?.1, &id).await?.is_some() {
        // With `exec`, the command keeps the session's process ID, and so leads its process group.
        let limited = format!("exec systemd-run --quiet --scope --collect --slice={SLICE}");
        let command = format!("{limited} {} {id}", Agent::ServeKey);
        return Ok(Some(format!(r#"restrict,pty,command="{command}" ssh-ed25519 {key}"#)));
    }
    Ok(None)
}

/// Executes the request that the SSH server has received, for as long as its key is valid. That
/// includes the time in which the caller passes on the answer.
pub async fn serve(id: &str) -> Result<Answer, CommandError> {
    let line = environment::read("SSH_ORIGINAL_COMMAND").unwrap_or_default();
    // Clients test their connection with this.
    if line == "true" {
        return Ok(Answer::Done);
    }
    let Some(request) = Request::find_in(&line) else {
        if line.contains(VERSION) {
            require_same_version(&line)?;
        }
        return Err(CommandError::usage(
            "a deploy key opens no shell, and this is not a request that the node knows",
        )
        .hint("use the version of ennead that the platform runs"));
    };

    if request.needs_same_version() {
        require_same_version(&line)?;
    }

    let (gateway, cluster) = open_here()?;
    let grant = current(&cluster, id).await?.ok_or_else(ended)?;
    grant.permit(&request)?;

    // A separate task, because the key's holder can block this one by not reading its output.
    let (watched, id) = (open_here()?.1, id.to_owned());
    tokio::spawn(async move {
        while !matches!(current(&watched, &id).await, Ok(None)) {
            pause_for(RECHECK).await;
        }

        // This process leads its process group.
        if let Err(error) = environment::end_process_group() {
            tracing::warn!(%error, "cannot end the session of a revoked key");
        }
    });

    let handler = Handler { gateway: &gateway, cluster: &cluster, grant };
    Box::pin(handler.execute(request)).await
}

/// Executes a request that the grant permits.
struct Handler<'a> {
    gateway: &'a Gateway,
    cluster: &'a Cluster,
    grant: Grant,
}

impl Handler<'_> {
    async fn execute(&self, request: Request) -> Result<Answer, CommandError> {
        let cluster = self.cluster;
        match request {
            Request::Check { apps } => {
                for app in &apps {
                    Settings::load(cluster, &app.name).await?.require_same(app)?;
                }
            }
            Request::MissingBlobs { app, digests } => {
                let missing = images::missing_blobs(self.gateway, &app, &digests).await?;
                return Ok(Answer::Json(json!(missing)));
            }
            Request::Put { app, registry, blob } => {
                let put = images::put(self.gateway, &app, registry, blob.as_deref())?;
                return Ok(Answer::HandOver(put));
            }
            Request::Unchanged { digests } => return self.unchanged(&digests).await,
            Request::Deploy { app, digest, origin, migrate, permits } => {
                self.deploy(&app, &digest, &origin, migrate, permits).await?;
            }
            Request::Rollback { app, version } => {
                let versions = Versions::of(cluster, &app).keeping_settings();
                let change = Box::pin(versions.return_to(version.as_deref()));
                self.change(&app, format!("rollback {app}"), change).await?;
            }
            Request::Apps { app: Some(app), json } => {
                let versions = Versions::of(cluster, &app).list().await?;
                return Ok(Answer::Versions { versions, json });
            }
            Request::Apps { app: None, json } => {
                let objects = cluster.get(listing::KINDS, "app").await?;
                let mut listed = Vec::new();
                for app in &self.grant.apps {
                    let settings = Settings::load(cluster, app).await?;
                    listed.push(listing::listed(&settings.app, &objects, None));
                }
                return Ok(Answer::Apps { listed, json });
            }
            Request::Logs { app, lines, follow } => {
                let runs = format!("--selector={}={app}", one_off::APP);
                let of_runs =
                    cluster.kubectl(&["logs", "--prefix", &runs, &format!("--tail={lines}")]).await;
                let of_replicas = logs_command(&app, lines, follow);
                return Ok(Answer::Logs { of_runs: of_runs.unwrap_or_default(), of_replicas });
            }
            Request::Search { app, search, lines, json } => {
                let lines = self.search(&Search { app: Some(app), ..search }, lines).await?;
                return Ok(Answer::Lines { lines, json });
            }
            Request::Run(args) => {
                self.use_for(format!("run {}", args.app), false).store(cluster).await?;
                let run =
                    one_off::start(cluster, &args, terminal::is_typed(), Some(&self.grant.name));
                if let Some(attach) = run.await? {
                    return Ok(Answer::HandOver(attach));
                }
            }
        }
        Ok(Answer::Done)
    }

    /// Returns the newest lines of the first store that answers.
    async fn search(&self, search: &Search, count: u32) -> Result<BTreeSet<Line>, CommandError> {
        if !search.is_plain() {
            return Err(CommandError::usage("a deploy key cannot use the whole query language")
                .hint("search for words, FIELD:VALUE, or comparisons such as 'status:>=499'"));
        }
        for store in &self.gateway.log_stores {
            let ask = search.newest_at(*store, registries::curl(), count.min(LINES_MAX));
            if let Ok(answer) = LocalHost::new("this node").run_ok(&ask).await {
                let text = answer.stdout_text();
                let lines: Result<_, _> = text.lines().map(serde_json::from_str).collect();
                return lines.or_exit(Exit::Internal);
            }
        }
        Err(CommandError::failed("no log store has answered this search")
            .hint("`ennead logs APP` prints the lines of running replicas without one"))
    }

    /// The settings are the stored ones, so the answer tells nothing about their secrets.
    async fn unchanged(&self, digests: &BTreeMap<AppName, String>) -> Result<Answer, CommandError> {
        let mut versions = Vec::new();
        for (app, digest) in digests {
            let image = registries::name(app, oci::digest(digest)?);
            let settings = Settings::load(self.cluster, app).await?;
            versions.push(Version {
                settings,
                image,
                origin: Origin::default(),
                permits: Permits::default(),
            });
        }
        let survey =
            Box::pin(Survey::of(self.cluster, &self.gateway.registries, &versions)).await?;
        Ok(Answer::Json(if survey.is_locked { json!([]) } else { json!(survey.unchanged) }))
    }

    async fn deploy(
        &self,
        app: &App,
        digest: &str,
        origin: &Origin,
        migrate: bool,
        permits: Permits,
    ) -> Result<(), CommandError> {
        let name = &app.name;
        let image = registries::name(name, oci::digest(digest)?);
        let origin = attributed(origin, &self.grant);
        let command = format!("deploy {name} {}", origin.revision()).trim_end().to_owned();

        let change = async {
            // Read the settings under the lock: an operator may just have changed them.
            let settings = Settings::load(self.cluster, name).await?;
            settings.require_same(app)?;
            let if_unchanged = if migrate { IfUnchanged::Migrate } else { IfUnchanged::Keep };
            let version = Version { settings, image, origin, permits };
            deploy::in_stages(self.cluster, &[vec![version]], if_unchanged).await
        };
        let deployed = self.change(name, command, Box::pin(change)).await;

        // If the key's holder is gone, the next deploy has to report a failed migration.
        let failed_jobs = self.cluster.take_failed_jobs();
        if !failed_jobs.is_empty() && is_connected() {
            self.cluster.delete_jobs(&failed_jobs).await;
        }

        // Also after a failure, because the image has been pushed.
        registries::report_in_use(self.cluster, &self.gateway.registries).await;
        deployed
    }

    fn use_for(&self, command: String, will_end: bool) -> Use {
        Use { who: self.grant.who(), command, began: clock::now(), will_end, ended: None }
    }

    /// Makes a change under the platform's lock, and records it.
    async fn change(
        &self,
        app: &AppName,
        command: String,
        change: impl Future<Output = Result<(), CommandError>>,
    ) -> Result<(), CommandError> {
        let taken = wait_until(LOCK_MAX, Duration::from_millis(250), || async {
            let holder = || files::read_text(HOLDER_PATH.into()).ok().flatten().unwrap_or_default();
            files::try_lock(LOCK_PATH.into()).ok().flatten().ok_or_else(holder)
        });
        let _lock =
            tell_while("waiting for another change to end", taken).await.or_exit(Exit::Blocked)?;

        // A change that stopped halfway would be neither finished nor rolled back. So Ctrl-C
        // cancels only a migration.
        let mut interrupt = signal(SignalKind::interrupt()).or_exit(Exit::Internal)?;
        let cancel = self.cluster.cancel.clone();
        tokio::spawn(async move { interrupt.recv().await.map(|()| cancel.cancel()) });
        let _ignore_hangup = signal(SignalKind::hangup()).or_exit(Exit::Internal)?;

        let mut used = self.use_for(command, true);
        let since = used.began.strftime("%Y-%m-%d %H:%M:%S UTC");
        let who = format!("`{}` by {} since {since}", used.command, used.who);
        files::write(HOLDER_PATH.into(), who).or_exit(Exit::Internal)?;
        used.store(self.cluster).await?;
        used.announce(app);

        let done = change.await;
        used.ended =
            Some((clock::now(), if done.is_ok() { Verdict::Done } else { Verdict::Failed }));
        if let Err(error) = used.store(self.cluster).await {
            ui::say(format!("audit: the result is not recorded: {}", error.message));
        }
        done
    }
}

/// Returns whether the key's holder still gets this process's messages.
fn is_connected() -> bool {
    // It fails once the SSH server has closed its end.
    std::io::stderr().write_all(b"\n").is_ok()
}

/// Returns the origin that a key claims, attributed to the key and without control characters.
pub(super) fn attributed(claimed: &Origin, grant: &Grant) -> Origin {
    let hash = |text: &String| text.chars().filter(char::is_ascii_hexdigit).take(40).collect();
    let commit = hash(&claimed.commit);
    let ancestors =
        claimed.ancestors.iter().map(hash).filter(|it: &String| it.len() == HASH_DIGITS);
    let ancestors = ancestors.take(ANCESTORS_MAX).collect();
    let subject = claimed.subject.chars().filter(|it| !it.is_control()).take(200).collect();
    Origin { commit, subject, by: grant.who(), has_changes: claimed.has_changes, ancestors }
}
