//! `ennead drill gray-failure`: a server is half dead, and nobody repairs it until users are served
//! again.

mod fault;
mod look;

use std::time::Duration;

use ennead_deploy::routes::require_routes;
use ennead_host::clock::{now, pause_for};
use ennead_model::{App, AppName, Fleet, NodeName};
use ennead_platform::Global;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::{Session, cancelled_by_ctrl_c};
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use tokio_util::sync::CancellationToken;

pub use self::fault::Gray;
use super::apps::{app_with_users, wait_for_spread};
use super::writer::Writer;
use crate::evidence::{self, Case, Limit};
use crate::frame::{audited, healthy, require_permission, reset_guards, stopped};
use crate::steady::{POSTGRES, probe_node};
use crate::traffic::addresses::Addresses;
use crate::traffic::client::{Client, SERVED_MAX};
use crate::traffic::impact::Impact;
use crate::traffic::users::{Page, Users, VISITS};
use crate::verdict::judge;
use crate::{Drill, Measured};

/// More than all waits for one fault together.
const WRITING_MAX: Duration = Duration::from_mins(30);

/// What the operator has chosen.
pub struct Options<'a> {
    pub drill: Drill,
    /// Empty for all.
    pub faults: &'a [Gray],
    pub node: Option<&'a NodeName>,
    pub app: Option<&'a AppName>,
}

/// What one fault has caused. `None` stands for what was not seen.
#[derive(Debug, Default)]
pub struct Row {
    pub fault: &'static str,
    pub node: Option<NodeName>,
    /// What users saw before the repair.
    pub impact: Option<Impact>,
    pub writes: Option<Measured>,
    pub powered_off: Option<Vec<NodeName>>,
    /// The first alert that named the node.
    pub alert: Option<String>,
    /// Why it fails the drill; empty if it has passed.
    pub reasons: Vec<String>,
}

impl Row {
    /// Adds all but the writes to the fault's evidence.
    fn complete(&self, case: &mut Case, limit: Duration) {
        if let Some(node) = &self.node {
            case.title = format!("{} on {node}", self.fault);
        }
        if let Some(impact) = &self.impact {
            case.add_visitors(impact, Duration::ZERO, Limit::fixed(limit));
        }
        case.details.extend(self.alert.iter().map(|alert| format!("the alert {alert} fired")));
        self.reasons.iter().for_each(|reason| case.fail(reason));
    }
}

struct Trial<'a> {
    session: &'a Session,
    app: &'a App,
    node: Option<&'a NodeName>,
    limit: Duration,
    cancel: CancellationToken,
}

/// Causes one fault after the other, and shows a row for each.
pub async fn run(
    global: &Global,
    options: &Options<'_>,
    show: fn(&[Row]),
) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    require_permission(&session)?;
    if !session.is_lab() {
        return Err(CommandError::usage("gray-failure works in the lab only")
            .hint("set `endpoint = \"lab\"` in a copy of the spec"));
    }
    let faults = faults(&session.spec().fleet, options)?;
    let app = app_with_users(session.spec(), options.app)?;

    healthy(&session).await?;
    require_routes(&session).await?;
    let limit = Duration::from_secs(options.drill.rto_limit_s.into());
    let cancel = cancelled_by_ctrl_c()?;
    let trial = Trial { session: &session, app, node: options.node, limit, cancel };

    let rehearsal = async {
        let (mut rows, mut cases, mut is_healthy) = (Vec::new(), Vec::new(), true);
        for fault in faults {
            let mut row = Row { fault: fault.name(), ..Row::default() };
            let mut case = Case::new(fault.name().to_owned(), fault.name().to_owned());
            if !is_healthy || trial.cancel.is_cancelled() {
                row.reasons.push("not run".to_owned());
                case.leave_unproven("an earlier fault has ended the drill");
            } else {
                let measured =
                    Box::pin(trial.measure(fault, &mut row, &mut case, &mut is_healthy)).await;
                row.reasons.extend(measured.err().map(|error| error.message));
                row.complete(&mut case, limit);
            }
            rows.push(row);
            cases.push(case);
        }

        show(&rows);
        evidence::keep(&session, &options.drill, cases);
        reset_guards(&session).await.map(|()| rows.iter().all(|row| row.reasons.is_empty()))
    };
    audited(&session, &options.drill, Box::pin(rehearsal)).await
}

/// Returns the faults to cause: by default, all that the node can have.
fn faults(fleet: &Fleet, options: &Options<'_>) -> Result<Vec<Gray>, CommandError> {
    let refuse = |why: String| CommandError::usage(why).hint("`ennead status` shows each node");
    let fits = |fault: &Gray| options.node.is_none_or(|node| fault.fits(fleet, node));
    match options.node {
        Some(node) if !fleet.nodes.contains_key(node) => {
            Err(refuse(format!("the platform has no node {node}")))
        }
        Some(node) if !options.faults.iter().all(fits) => {
            Err(refuse(format!("{node} has no HAProxy to freeze")))
        }
        _ if options.faults.is_empty() => Ok(Gray::ALL.into_iter().filter(fits).collect()),
        _ => Ok(options.faults.to_vec()),
    }
}

/// Returns a node that the fault spares, if possible one without a part of the database.
fn writing_node(fleet: &Fleet, hit: &NodeName) -> Result<NodeName, CommandError> {
    let others = fleet.nodes.values().filter(|node| node.name != *hit);
    let other = others.min_by_key(|node| node.components.contains(POSTGRES));
    probe_node(fleet, std::slice::from_ref(hit))
        .or_else(|| other.map(|node| node.name.clone()))
        .ok_or_else(|| CommandError::usage("no node is left for the client that writes"))
}

impl Trial<'_> {
    /// Fills in a row as far as it gets, and notes whether the platform has healed.
    async fn measure(
        &self,
        fault: Gray,
        row: &mut Row,
        case: &mut Case,
        is_healthy: &mut bool,
    ) -> Result<(), CommandError> {
        let session = self.session;
        reset_guards(session).await?;
        wait_for_spread(session, self.app).await?;
        let node = match self.node {
            Some(node) => node.clone(),
            None => Box::pin(look::worst_node(session, fault)).await?,
        };
        row.node = Some(node.clone());

        let before = look::boots(session).await?;
        let writing = writing_node(&session.spec().fleet, &node)?;
        let writer = Writer::start(session, &writing, WRITING_MAX).await?;
        writer.written().await?;
        let addresses = Addresses::new(&session.public_addresses().await?);
        let users = Users::meet(Page::of(self.app), &addresses, VISITS, SERVED_MAX).await?;

        let client = Client::start();
        let disruption = async {
            let served = self.cancel.run_until_cancelled(client.served_since(Duration::ZERO));
            served.await.ok_or_else(stopped)??;
            say_with_time(&format!("{} on {node}", fault.name()));
            fault
                .during(session, &node, Box::pin(self.endure(fault, &node, &client, &writer, row)))
                .await
        };
        let ended = tokio::select! {
            ended = Box::pin(disruption) => ended,
            error = users.visit(session, &client) => Err(error),
        };
        row.reasons.extend(ended.err().map(|error| error.message));

        // The writer goes on, because writes may be lost when an old primary comes back.
        let healed = healthy(session).await;
        *is_healthy = healed.is_ok();
        match writer.check().await {
            Ok((writes, history)) => {
                case.add_writes(&writes, history, Limit::fixed(self.limit));
                row.reasons.extend(judge(row.writes.insert(writes), self.limit));
            }
            Err(why) => row.reasons.push(why),
        }
        healed?;

        let mut restarted = look::boots(session).await?;
        restarted.retain(|node, boot| before.get(node) != Some(&*boot));
        row.powered_off = Some(restarted.into_keys().collect());
        Ok(())
    }

    /// Waits for an alert, and until both clients are served in spite of the fault.
    async fn endure(
        &self,
        fault: Gray,
        node: &NodeName,
        client: &Client,
        writer: &Writer<'_>,
        row: &mut Row,
    ) {
        let served = async {
            let alert = Box::pin(look::alert(self.session, fault, node, now()));
            let lasting = futures::future::join(alert, pause_for(fault.lasts()));
            row.alert = tell_while("waiting for reactions and an alert", lasting).await.0;
            writer.written().await?;
            client.served_since(client.clock.elapsed()).await
        };
        let served = self.cancel.run_until_cancelled(Box::pin(served)).await;

        let impact = client.impact();
        let worst = impact.outage.max(impact.longest_wait);
        row.impact = Some(impact);
        row.reasons.extend(match served {
            None => Some(stopped().message),
            Some(Err(error)) => Some(format!("users suffered until the repair: {}", error.message)),
            Some(Ok(())) => (worst > self.limit)
                .then(|| format!("users suffered for more than {} s", self.limit.as_secs())),
        });

        // A network that flaps serves users between its cuts, but the fault is not over then.
        if fault == Gray::Flapping && !self.cancel.is_cancelled() {
            let replica = Box::pin(look::require_replica(self.session, node)).await;
            row.reasons.extend(replica.err().map(|error| error.message));
        }
    }
}
