//! The effects of a walk on a real platform, through the cloud's API and SSH.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use ennead_components::{COPY_DEADLINE_S, PROGRESS_DIR};
use ennead_executor::cloud::apply_cloud;
use ennead_executor::nodes::{NodeError, NodePool, Reached};
use ennead_executor::walk::{EffectError, Effects};
use ennead_hcloud::Client;
use ennead_host::clock::{Stopwatch, strictly};
use ennead_host::{Command, Host as _, environment};
use ennead_model::RefResolver as _;
use ennead_model::{
    CloudAction, Condition, NodeAction, NodeName, NodeOrder, NodeReport, Outcome, Outline, RefKind,
};
use ennead_planner::plan::objects::{floating_ip_name, volume_name};
use ennead_terminal::error::{CommandError, chain};
use ennead_vault::Resolver;
use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use tokio::time::timeout;

use super::Session;
use crate::artifacts;

/// The node has a timeout for each action of an order. This one only ends an order whose node hangs
/// but keeps its connection.
const ORDER_MAX: Duration = Duration::from_secs(2 * COPY_DEADLINE_S as u64);

/// Timeout for connecting to a node that has just answered.
const RECONNECT: Duration = Duration::from_secs(30);

/// How long to wait for the build to fail, for example because a compiler is missing.
const MISSING_AFTER: Duration = Duration::from_secs(1);

/// If this variable is set, no resolver caches the lab's names, so an address may move without
/// waiting for its TTL. The scenarios set it.
const NO_RESOLVERS: &str = "ENNEAD_LAB_NO_RESOLVERS";

/// Everything that a walk needs. Parts are shared with the session.
pub(crate) struct RealEffects<'a> {
    session: &'a Session,
    client: &'a Client,
    pool: Arc<NodePool>,
    resolver: Arc<Resolver>,
    last_errors: Mutex<BTreeMap<NodeName, String>>,
    watch: Stopwatch,
    /// Time from the start of the walk until the last node answered.
    answered: Mutex<Option<Duration>>,
}

/// The build that [`Session::make_artifacts`] starts. Every step that waits for it gets its result.
pub(super) type Artifacts = Shared<BoxFuture<'static, Result<(), EffectError>>>;

impl Session {
    /// Starts to build the artifacts that nodes need and this machine lacks. Only orders that need
    /// them wait for the build.
    ///
    /// # Errors
    /// The build fails within [`MISSING_AFTER`], for example because a compiler is missing.
    pub async fn make_artifacts(&self) -> Result<(), CommandError> {
        let spec = self.spec.clone();
        let making = tokio::spawn(async move {
            let made = artifacts::ensure_for(&spec).await;
            made.map_err(|error| EffectError::new(error.message).hint(error.hints.join("; or ")))
        });
        let making =
            async { making.await.unwrap_or_else(|error| Err(EffectError::new(error.to_string()))) };

        let making = self.artifacts.get_or_init(|| making.boxed().shared());
        match timeout(MISSING_AFTER, making.clone()).await {
            Ok(Err(error)) => Err(CommandError::usage(error.error).hint(error.hint)),
            Ok(Ok(())) | Err(_) => Ok(()),
        }
    }
}

impl<'a> RealEffects<'a> {
    pub(crate) fn new(session: &'a Session) -> Self {
        Self {
            session,
            client: &session.client,
            pool: Arc::clone(&session.pool),
            resolver: Arc::clone(&session.resolver),
            last_errors: Mutex::default(),
            watch: Stopwatch::start(),
            answered: Mutex::default(),
        }
    }

    /// Requests the public address of a node whose server was just created.
    async fn learn_address(&self, node: &NodeName) -> Result<(), EffectError> {
        if self.resolver.public_ip(node.as_str()).is_some() {
            return Ok(());
        }

        let server = self.client.server_named(node.as_str()).await.map_err(effect_error)?;
        let found = server.and_then(|server| {
            let address = server.public_net.ipv4?.ip.parse().ok()?;
            Some((server.id, server.labels, address))
        });
        let (id, labels, address) = found
            .ok_or_else(|| EffectError::new(format!("{node}: its server has no IPv4 address")))?;
        self.session.introduce(node, id, &labels, address);
        Ok(())
    }

    /// Requests those floating IPs in an order that were just created.
    async fn learn_floating_ips(&self, order: &NodeOrder) -> Result<(), EffectError> {
        for reference in order.references().map_err(effect_error)? {
            let floating = matches!(reference.kind, RefKind::FloatingIp | RefKind::FloatingIpId);
            let place = &reference.name;
            if !floating || self.resolver.resolve(&reference).is_ok() {
                continue;
            }

            let Some((entry, site)) = place.split_once('/') else { continue };
            let (Ok(entry), Ok(site)) = (entry.parse(), site.parse()) else { continue };
            let name = floating_ip_name(&self.session.spec.platform, &entry, &site);
            let created = self.client.floating_ip_named(&name).await.map_err(effect_error)?;
            let address = created.and_then(|it| Some((it.ip.parse().ok()?, it.id)));
            if let Some((address, id)) = address {
                self.resolver.learn_floating_ip(place, address, id);
            }
        }
        Ok(())
    }

    /// Requests those volumes in an order that were just created.
    async fn learn_volumes(&self, order: &NodeOrder) -> Result<(), EffectError> {
        for reference in order.references().map_err(effect_error)? {
            if reference.kind != RefKind::VolumeId || self.resolver.resolve(&reference).is_ok() {
                continue;
            }

            let Ok(volume) = reference.name.parse() else { continue };
            let name = volume_name(&self.session.spec.platform, &volume);
            if let Some(created) = self.client.volume_named(&name).await.map_err(effect_error)? {
                self.resolver.learn_volume(&reference.name, created.id);
            }
        }
        Ok(())
    }

    /// Returns the time from the start of the walk until the last node answered.
    pub(crate) fn answered(&self) -> Option<Duration> {
        self.answered.lock().ok().and_then(|answered| *answered)
    }

    fn record_error(&self, node: &NodeName, error: &NodeError) {
        if let Ok(mut errors) = self.last_errors.lock() {
            errors.insert(node.clone(), chain(error));
        }
    }
}

#[async_trait]
impl Effects for RealEffects<'_> {
    async fn cloud(&self, action: &CloudAction) -> Result<bool, EffectError> {
        let platform = &self.session.spec.platform;
        let mut action = action.clone();
        if let CloudAction::WithdrawAddress { wait_s, .. } = &mut action
            && self.session.is_lab()
            && environment::read(NO_RESOLVERS).is_some()
        {
            *wait_s = 0;
        }

        let outcome = apply_cloud(self.client, platform, &action, self.resolver.as_ref()).await;
        let outcome =
            outcome.map_err(|error| EffectError::new(chain(&error)).hint(error.hint()))?;
        if let CloudAction::SetMaintenance { server, operation } = &action {
            self.session.follow_label(server, operation.as_deref());
        }
        Ok(outcome == Outcome::Changed)
    }

    async fn reach(&self, node: &NodeName) -> Result<(), EffectError> {
        self.learn_address(node).await?;

        // On a busy machine too, the reason must be known before a Ctrl-C ends the step.
        let mut answer = strictly(self.pool.answers(node, FIRST_TRY)).await;
        while let Err(error) = answer {
            self.record_error(node, &error);
            if !error.may_pass() {
                return Err(node_error(&error));
            }
            answer = self.pool.answers(node, REACH_TRY).await;
        }

        if let Ok(mut answered) = self.answered.lock() {
            *answered = Some(self.watch.elapsed());
        }
        Ok(())
    }

    async fn install(&self, node: &NodeName) -> Result<bool, EffectError> {
        let mut reached = self.pool.reach(node, RECONNECT).await;
        // cloud-init may restart the SSH server of a new node once.
        if reached.as_ref().is_err_and(NodeError::may_pass) {
            reached = self.pool.reach(node, RECONNECT).await;
        }
        reached.map(|it| it == Reached::Pushed).map_err(|error| node_error(&error))
    }

    async fn prepare(&self, order: &NodeOrder) -> Result<(), EffectError> {
        let needs_any = order.actions.iter().any(|it| matches!(it, NodeAction::Artifact { .. }));
        match self.session.artifacts.get().filter(|_| needs_any) {
            Some(artifacts) => artifacts.clone().await,
            None => Ok(()),
        }
    }

    async fn converge(&self, order: &NodeOrder) -> Result<NodeReport, EffectError> {
        self.learn_floating_ips(order).await?;
        self.learn_volumes(order).await?;

        let fingerprints = self.resolver.fingerprints();
        let mut resolved = order.resolve(self.resolver.as_ref()).map_err(effect_error)?;
        resolved.digest = Some(order.digest_with(&fingerprints).map_err(effect_error)?);
        resolved.outline = Some(Box::new(Outline::of(order, &fingerprints)));
        let report = self.pool.converge(&resolved, ORDER_MAX).await;
        report.map_err(|error| node_error(&error))
    }

    async fn test(&self, node: &NodeName, condition: &Condition) -> (bool, String) {
        match self.pool.test(node, condition).await {
            Ok(tested) => (tested.holds, tested.seen),
            Err(error) => (false, chain(&error)),
        }
    }

    async fn progress(&self, order: &NodeOrder) -> Option<String> {
        // The file is removed, so that the line of an earlier copy is not shown again.
        let take = Command::new("sh").args(["-c", r#"cat "$0" && rm "$0""#]);
        let take = take.arg(format!("{PROGRESS_DIR}/{}", order.component));
        Some(self.session.host(&order.node).run_ok(&take).await.ok()?.stdout_text())
    }

    async fn last_seen(&self, node: &NodeName) -> Option<String> {
        self.last_errors.lock().ok()?.get(node).cloned()
    }
}

/// Timeout for one attempt to reach a node. It is longer than the timeout for a connection, and
/// shorter than the time in which steps must end after Ctrl-C.
const REACH_TRY: Duration = Duration::from_secs(6);

/// Timeout for the first attempt. It is shorter, so that a node that does not answer is reported
/// early.
const FIRST_TRY: Duration = Duration::from_secs(2);

fn effect_error(error: impl std::error::Error + 'static) -> EffectError {
    EffectError::new(chain(&error))
}

fn node_error(error: &NodeError) -> EffectError {
    EffectError::new(chain(error)).hint(error.hint())
}
