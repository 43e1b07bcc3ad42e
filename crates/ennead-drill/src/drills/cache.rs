//! `ennead drill cache-node-loss`: the first cache's primary loses power while a client writes.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ennead_components::{PODS_ADDRESS, kubelet, valkey};
use ennead_host::clock::now;
use ennead_host::{Command, Host};
use ennead_model::{Node, NodeName, Ref, RefKind, RefResolver as _};
use ennead_platform::Global;
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use crate::frame::{audited, healthy, require_permission};
use crate::traffic::client::Client;
use crate::{Drill, Show, Summary};

/// How long the client waits for an answer.
const ANSWER_DEADLINE: Duration = Duration::from_secs(3);

/// Cuts power to a node, waits until writes succeed again, switches the node on, and waits until
/// the platform is healthy.
pub async fn run(
    global: &Global,
    drill: &Drill,
    target: Option<&NodeName>,
    show: Show,
) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    require_permission(&session)?;
    let fleet = &session.spec().fleet;
    let Some(cache) = valkey::caches(fleet).into_iter().next() else {
        return Err(CommandError::usage("the drill needs a cache, but no application has one")
            .hint("set `cache = true` for an application, then run `ennead deploy`"));
    };

    say_with_time("waiting until the platform is healthy");
    healthy(&session).await?;

    let inventory = session.observe().await?;
    let is_lost = |node: &&Node| {
        let observed = inventory.observation(node.name.as_str(), valkey::NAME);
        let is_primary = observed.is_some_and(|it| valkey::leads(it, &cache));
        target.map_or(is_primary, |target| node.name == *target)
    };
    let lost = fleet.running(valkey::NAME).find(is_lost).map(|it| &it.name);
    let client = fleet.running(kubelet::NAME).map(|it| &it.name).find(|node| Some(*node) != lost);
    let (Some(lost), Some(client)) = (lost, client) else {
        return Err(CommandError::usage(
            "the drill needs a node with valkey, and another one with kubelet",
        )
        .hint("`ennead status` shows what each node runs"));
    };

    audited(&session, drill, Box::pin(rehearse(&session, drill, cache.port, lost, client, show)))
        .await
}

async fn rehearse(
    session: &Session,
    drill: &Drill,
    port: u16,
    lost: &NodeName,
    client: &NodeName,
    show: Show,
) -> Result<bool, CommandError> {
    let host = session.pool().host(client).await.or_exit(Exit::DrillFailed)?;
    let secret = Ref::new(RefKind::Secret, valkey::ADMIN_SECRET);
    let password = session.vault().resolve(&secret).or_exit(Exit::Internal)?;
    let key = format!("ennead-drill-{}", now().as_second());

    // Like a pod: without TLS, through the worker's own proxy.
    let send = async |command: &str| {
        let lines = format!("AUTH admin {password}\r\n{command}\r\nQUIT\r\n");
        let port = port.to_string();
        let nc = Command::new("busybox").args(["nc", "-w", "2", PODS_ADDRESS, &port]);
        let output = host.run(&nc.stdin(lines).deadline(ANSWER_DEADLINE)).await;
        output.map(|it| it.stdout_text()).map_err(|error| error.to_string())
    };

    let written = Mutex::new((0_u32, BTreeSet::new()));
    let write = async || {
        let number = {
            let mut written = written.lock().unwrap_or_else(PoisonError::into_inner);
            written.0 += 1;
            written.0
        };

        let answer = send(&format!("SADD {key} {number}")).await?;
        if !answer.contains("\n:1\r\n") {
            let error = answer.lines().nth(1).unwrap_or("no primary accepts writes");
            return Err(error.to_owned());
        }

        written.lock().unwrap_or_else(PoisonError::into_inner).1.insert(number.to_string());
        Ok(())
    };

    let (requests, nodes) = (Client::start(), [lost.clone()]);
    let (impact, ()) = tokio::select! {
        ended = requests.lose_power(session, &nodes, async |_| Ok(())) => ended?,
        never = requests.repeat(write) => never,
    };
    healthy(session).await?;

    let stored = send(&format!("SMEMBERS {key}\r\nDEL {key}")).await;
    let stored = stored.map_err(|error| CommandError::new(Exit::DrillFailed, error))?;
    let stored: BTreeSet<&str> = stored.lines().collect();
    let written = written.into_inner().unwrap_or_else(PoisonError::into_inner).1;
    let missing = written.iter().filter(|it| !stored.contains(it.as_str())).count();

    let passed = impact.is_within(drill);
    let mut summary = Summary::of(&impact, drill, passed);
    summary.details.push(format!("{missing} of {} acknowledged writes were lost", written.len()));
    summary.conclude(session, drill, show);
    Ok(passed)
}
