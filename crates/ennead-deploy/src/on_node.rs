//! Runs a rollout on a node of the control plane, and shows its progress here.
//!
//! The operator sends one line with an [`Order`], and a second one after Ctrl-C. The node prints
//! its progress to standard error. To standard output, it prints an empty line once it has read the
//! order, and an [`Answer`] at the end. Nothing ends it when the connection breaks, so it still
//! finishes or rolls back.

use ennead_components::home::LOCK_PATH;
use ennead_host::clock::timeout;
use ennead_host::{Agent, Command, files};
use ennead_model::{App, AppName, NodeName};
use ennead_platform::progress::{TELL_EVERY, say_with_time};
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};

use crate::cluster::{Cluster, open_here};
use crate::release::{IfUnchanged, Permits, Version};
use crate::versions::{self, Versions};
use crate::{deploy, find, origin, registries, routes};

/// What an operator has a node do, under the platform's lock.
#[derive(Serialize, Deserialize)]
pub(crate) enum Order {
    /// Each stage begins when the one before has succeeded.
    Deploy {
        stages: Vec<Vec<Version>>,
        if_unchanged: IfUnchanged,
    },
    Rollback {
        app: AppName,
        version: Option<String>,
    },
}

#[derive(Serialize, Deserialize)]
struct Answer {
    result: Result<(), CommandError>,
    /// The migrations that the result reports. The operator deletes them, so that they stay for the
    /// next deploy if nobody has seen it.
    failed_jobs: Vec<String>,
}

/// Carries out the order on standard input, on this node. Returns the answer for the operator.
/// Calls `on_order` once it has read the order, to print the empty line.
pub async fn serve(on_order: fn()) -> Result<Value, CommandError> {
    let mut line = String::new();
    std::io::stdin().read_line(&mut line).or_exit(Exit::Internal)?;
    // The parser's error could quote a secret.
    let order: Order = serde_json::from_str(&line)
        .map_err(|_| CommandError::usage("standard input is not an order for this version"))?;
    on_order();

    let (gateway, cluster) = match open_here() {
        Ok(opened) => opened,
        Err(error) => return Ok(json!(Answer { result: Err(error), failed_jobs: Vec::new() })),
    };
    let cancel = cluster.cancel.clone();
    // Threads, because neither wait can be cancelled.
    std::thread::spawn(move || {
        if let Ok(1..) = std::io::stdin().read_line(&mut String::new()) {
            cancel.cancel();
        }
    });
    // The operator's lock ends with the connection. This process then has it until it exits.
    std::thread::spawn(|| std::mem::forget(files::lock(LOCK_PATH.into())));

    let result = match order {
        Order::Rollback { app, version } => {
            Box::pin(Versions::of(&cluster, &app).return_to(version.as_deref())).await
        }
        Order::Deploy { stages, if_unchanged } => {
            let deployed = Box::pin(deploy::in_stages(&cluster, &stages, if_unchanged)).await;
            // Also after a failure, because the images have been pushed.
            registries::report_in_use(&cluster, &gateway.registries).await;
            deployed
        }
    };

    if let Err(error) = &result {
        let log = Command::new("logger").args(["--tag", "ennead-deploy", "--priority", "err"]);
        // Only a copy, for an operator who is gone.
        let _ = cluster.host.run(&log.stdin(error.message.as_str())).await;
    }
    Ok(json!(Answer { result, failed_jobs: cluster.take_failed_jobs() }))
}

/// Has the cluster's node carry out an order. Returns `None` if its ennead does not know the order.
async fn send(
    session: &Session,
    cluster: &Cluster,
    order: &Order,
) -> Result<Option<()>, CommandError> {
    let node = &cluster.server.name;
    let host = session.pool().host(node).await.or_exit(Exit::ApplyFailed)?;
    let mut child = host.spawn(&Agent::RollOut.command()).await.or_exit(Exit::ApplyFailed)?;
    let (Some(mut stdin), Some(mut stdout), Some(stderr)) =
        (child.stdin.take(), child.stdout.take(), child.stderr.take())
    else {
        return Err(CommandError::new(Exit::Internal, "the connection has no streams"));
    };

    // If writing or reading fails, there is no answer.
    let write = async {
        let _ = stdin.write_all(format!("{}\n", json!(order)).as_bytes()).await;
        cluster.cancel.cancelled().await;
        let _ = stdin.write_all(b"stop\n").await;
        std::future::pending::<()>().await;
    };
    let mut text = Vec::new();
    let read = async {
        // Another version of ennead prints only an error about its usage, which is no progress.
        if let Ok(first) = stdout.read_u8().await {
            text.push(first);
            let _ = tokio::join!(stdout.read_to_end(&mut text), show(node, stderr));
        }
    };
    tokio::select! { () = read => {}, () = write => {} }

    if let Ok(Answer { result, failed_jobs }) = serde_json::from_slice(&text) {
        cluster.delete_jobs(&failed_jobs).await;
        return result.map(Some);
    }
    if child.wait().await == Exit::Usage as i32 {
        return Ok(None);
    }
    Err(CommandError::failed(format!("the connection to {node} broke during the rollout"))
        .hint(format!("unless {node} is down, the rollout goes on there: see `ennead app list`"))
        .hint("run the same command again to finish"))
}

/// Prints a node's progress.
async fn show(node: &NodeName, stderr: impl tokio::io::AsyncRead + Unpin) {
    let mut lines = BufReader::new(stderr).lines();
    loop {
        // The node reports at the same interval, and should have the word.
        match timeout(TELL_EVERY + TELL_EVERY / 10, lines.next_line()).await {
            Some(Ok(Some(line))) => ui::say(line),
            Some(_) => return,
            None => say_with_time(&format!("waiting for the rollout on {node}")),
        }
    }
}

/// Like [`send`], for an order that needs a node with this version of ennead.
pub(crate) async fn require(
    session: &Session,
    cluster: &Cluster,
    order: &Order,
) -> Result<(), CommandError> {
    let sent = Box::pin(send(session, cluster, order)).await?;
    sent.ok_or_else(|| ennead_platform::database::other_version(&cluster.server.name))
}

/// Has the platform replace the running version with an image from the registries.
pub async fn deploy_one(
    session: &Session,
    cluster: &Cluster,
    app: &App,
    image: &str,
    if_unchanged: IfUnchanged,
) -> Result<(), CommandError> {
    deploy::ensure_databases(session, &[app]).await?;
    let origin = origin::of(session.spec_path(), app).await;
    let (settings, permits) = (deploy::settings(session, app)?, Permits::default());
    let version = Version { settings, image: image.to_owned(), origin, permits };
    let order = Order::Deploy { stages: vec![vec![version]], if_unchanged };
    require(session, cluster, &order).await
}

/// Rolls an application back to a version, or else to the last one that served requests.
pub async fn roll_back(
    session: &Session,
    app: &AppName,
    version: Option<&str>,
) -> Result<(), CommandError> {
    let order = Order::Rollback { app: app.clone(), version: version.map(str::to_owned) };
    let work = async |versions: &Versions<'_>| {
        let sent = Box::pin(send(session, versions.cluster, &order)).await;
        if matches!(sent, Ok(None)) {
            // A rollback must also work before an upgrade.
            return Box::pin(versions.return_to(version)).await;
        }
        routes::wait_after_downtime(versions.cluster, &[find(session.spec(), app)?]).await;
        sent.map(drop)
    };
    versions::change(session, app, "rollback", work).await
}
