//! `ennead drill soak`: faults and operations at random, while a client writes and users send
//! requests.

mod act;
mod draw;

use std::time::Duration;

use ennead_deploy::routes::require_routes;
use ennead_model::{App, AppName, NodeName, components};
use ennead_planner::survive::{Layout, Servers, lose};
use ennead_platform::Global;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::Session;
use ennead_platform::survival::layout;
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use tokio_util::sync::CancellationToken;

use self::draw::{Kind, steps};
use crate::drills::writer::Writer;
use crate::evidence::{self, Limit};
use crate::frame::{
    audited, cancelled_during_power_cuts, healthy, require_permission, reset_guards,
};
use crate::steady::{primaries, probe_node};
use crate::traffic::addresses::Addresses;
use crate::traffic::client::{Client, SERVED_MAX};
use crate::traffic::users::{CHANGES, Page, Users};
use crate::verdict::{judge, seconds};
use crate::{SOAK, Show, Summary};

/// How long the last step and its healing may outlast the soak. After that, the writer stops by
/// itself.
const OVERTIME: Duration = Duration::from_hours(1);

struct Soak<'a> {
    global: &'a Global,
    session: &'a Session,
    layout: Layout,
    app: &'a App,
    /// The writer runs here, so this server is never taken away.
    writer: NodeName,
    users: Client,
    cancel: CancellationToken,
}

/// Takes random steps for a while. The seed decides the steps, and is random by default; the
/// application is by default the first with a route.
pub async fn run(
    global: &Global,
    duration: Duration,
    seed: Option<u64>,
    app: Option<&AppName>,
    show: Show,
) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    require_permission(&session)?;
    let writer = probe_node(&session.spec().fleet, &[]).ok_or_else(|| {
        CommandError::usage("no node is left for the client that writes")
            .hint("add a node that runs no part of the database")
    })?;

    let soak = Soak {
        global,
        session: &session,
        layout: layout(session.spec())?,
        app: super::apps::app_with_users(session.spec(), app)?,
        writer,
        users: Client::start(),
        cancel: cancelled_during_power_cuts()?,
    };

    let seed = seed.unwrap_or_else(|| rand::random::<u16>().into());
    say_with_time(&format!("the seed is {seed}: `--seed {seed}` repeats these steps"));
    healthy(&session).await?;
    require_routes(&session).await?;
    audited(&session, &SOAK, Box::pin(soak.measure(seed, duration, show))).await
}

impl Soak<'_> {
    /// Runs the steps under both clients, shows the result, and returns whether the drill passed.
    async fn measure(
        &self,
        seed: u64,
        duration: Duration,
        show: Show,
    ) -> Result<bool, CommandError> {
        let addresses = Addresses::new(&self.session.public_addresses().await?);
        let users = Users::meet(Page::of(self.app), &addresses, CHANGES, SERVED_MAX).await?;

        let writer = Writer::start(self.session, &self.writer, duration + OVERTIME).await?;

        let ended = tokio::select! {
            ended = Box::pin(self.walk(seed, duration, &writer)) => ended,
            error = users.visit(self.session, &self.users) => Err(error),
            never = self.users.tell_failures() => never,
        };

        let mut reasons: Vec<String> = ended.err().map(|error| error.message).into_iter().collect();
        let measured = writer.check().await;
        match &measured {
            // A writer that is cut off cannot write. The other drills limit how long writes stop.
            Ok((measured, _)) => reasons.extend(judge(measured, Duration::MAX)),
            Err(why) => reasons.push(why.clone()),
        }

        let impact = self.users.impact();
        let mut summary = Summary {
            title: format!("soak, seed {seed}"),
            passed: reasons.is_empty(),
            details: reasons,
            impact: impact.clone(),
        };
        if let Ok((measured, _)) = &measured {
            let (lost, acknowledged) = (measured.lost.len(), measured.acknowledged);
            summary.details.push(format!("{lost} of {acknowledged} acknowledged writes lost"));
            summary
                .details
                .push(format!("writes stopped for {} at most", seconds(measured.rto_us)));
        }

        summary.details.push(format!("{} of {} requests failed", impact.failed, impact.sent));
        summary.details.push(impact.of_visitors());
        show(&summary);

        let mut case = summary.case(&SOAK);
        if let Ok((measured, history)) = measured {
            case.add_writes(&measured, history, Limit::NONE);
        }
        evidence::keep(self.session, &SOAK, vec![case]);
        Ok(summary.passed)
    }

    /// Takes steps until the time is over, and waits until the platform has healed.
    async fn walk(
        &self,
        seed: u64,
        duration: Duration,
        writer: &Writer<'_>,
    ) -> Result<(), CommandError> {
        let (fleet, layout) = (&self.session.spec().fleet, &self.layout);
        let is_possible = |kind: &Kind| match kind {
            Kind::Freeze | Kind::Partition | Kind::Gray(_) => self.session.is_lab(),
            Kind::Switchover => layout.members.len() > 1,
            Kind::Backup | Kind::CutInBackup => fleet.running(components::BACKUP).next().is_some(),
            Kind::PowerLoss | Kind::Maintenance | Kind::Deploy | Kind::CutInDeploy => true,
        };
        let kinds: Vec<Kind> = draw::KINDS.into_iter().filter(is_possible).collect();
        self.heal(writer).await?;

        // The servers that have been away since the platform was last seen healthy; `None` if
        // nothing has happened.
        let mut healing: Option<Servers> = None;
        for (step, number) in steps(seed, layout, &kinds, self.set_of(&self.writer)).zip(1..) {
            if self.users.clock.elapsed() >= duration || self.cancel.is_cancelled() {
                break;
            }

            let mut away = self.servers_of(step.away).await?;
            let is_survived = |before: Servers| {
                away.is_some_and(|away| {
                    away.is_empty() || lose(layout, away.or(before)).keeps(layout)
                })
            };
            if !step.hurries || !healing.is_none_or(is_survived) || away.is_none() {
                self.heal(writer).await?;
                (healing, away) = (None, self.servers_of(step.away).await?);
            }

            let away =
                away.ok_or_else(|| failed("no instance has answered as the only primary"))?;
            let when = if healing.is_some() { ", at once" } else { "" };
            say_with_time(&format!("step {number}{when}: {}", self.describe(step, away)));
            self.act(step, away, healing.is_some()).await?;
            healing = Some(healing.unwrap_or_default().or(away));
        }

        self.heal(writer).await?;
        reset_guards(self.session).await?;
        if self.cancel.is_cancelled() { Err(failed("the drill was stopped")) } else { Ok(()) }
    }

    /// Returns a step's servers; `None` if the step targets the primary and there is not exactly
    /// one.
    async fn servers_of(&self, away: Option<Servers>) -> Result<Option<Servers>, CommandError> {
        if away.is_some() {
            return Ok(away);
        }
        let nodes = primaries(&self.session.spec().fleet, &self.session.observe().await?);
        Ok(nodes.first().filter(|_| nodes.len() == 1).map(|node| self.set_of(node)))
    }

    fn set_of(&self, node: &NodeName) -> Servers {
        self.layout.names.iter().position(|it| it == node).into_iter().collect()
    }

    /// Waits until everything is healthy, and both clients are served.
    async fn heal(&self, writer: &Writer<'_>) -> Result<(), CommandError> {
        healthy(self.session).await?;
        let served = async {
            writer.written().await?;
            let served = self.users.served_since(self.users.clock.elapsed()).await;
            served.map_err(|error| {
                failed(format!("{} does not answer: {}", self.app.name, error.message))
            })
        };
        tell_while("waiting until writes and requests succeed", served).await
    }
}

fn failed(why: impl Into<String>) -> CommandError {
    CommandError::new(Exit::DrillFailed, why.into())
}
