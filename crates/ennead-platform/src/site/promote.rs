//! Makes one site serve alone.

use std::collections::BTreeSet;

use ennead_backup::wal::later_commits::{self, Later, Position};
use ennead_components::backup::{Store, repositories};
use ennead_host::Host as _;
use ennead_model::{Blocked, Inventory, NodeName, Plan, SiteName, Step, components};
use ennead_planner::plan::lost_site::{
    Successor, fence_plan, label_plan, lacks, still_serves, take_over_plan,
};
use ennead_terminal::confirm::require_name;
use ennead_terminal::error::{CommandError, OrExit as _, chain};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{require_newest, require_site, write_lost_sites};
use crate::Global;
use crate::operation::{Run, announce, refuse};
use crate::progress::{say_with_time, tell_while};
use crate::session::{Session, cancelled_by_ctrl_c};

/// What the operator asks for.
#[derive(Debug, Clone, Copy)]
pub struct Promotion<'a> {
    /// The site that goes on.
    pub site: &'a SiteName,
    /// The name that the operator gave with `--confirm`.
    pub confirm: Option<&'a str>,
    /// The name that the operator gave with `--unfenced`.
    pub unfenced: Option<&'a str>,
    pub dry_run: bool,
}

/// What a promotion gives up.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Loss {
    /// Later commits are lost. `None` if that is unknown, or no replica was promoted.
    pub last_commit: Option<Timestamp>,
}

/// The site's replica with the most WAL, and what the backups add to it.
struct Replica {
    node: NodeName,
    position: Position,
    later: Later,
}

/// What was observed, and the plans that follow from it.
struct Survey {
    inventory: Inventory,
    replica: Option<Replica>,
    fence: Plan,
    label: Plan,
    take_over: Plan,
}

/// Does all that visitors need. `up` must do the rest. With `dry_run`, returns the plan instead.
pub async fn promote(
    global: &Global,
    request: Promotion<'_>,
) -> Result<(Loss, Plan), CommandError> {
    let Promotion { site, confirm, dry_run, .. } = request;
    let session = Session::open_with_lost_sites(global, dry_run).await?;
    require_able(&session, site)?;
    let _lock = if dry_run { None } else { Some(session.lock("site promote", false).await?) };

    let survey = Survey::of(&session, site, None).await?;
    let mut plan = survey.whole_plan();
    let serves = session.decide(&survey.inventory, &[], |input| still_serves(input, site));
    if dry_run {
        survey.say_loss();
        if let Some(serves) = serves {
            ui::say(format!("Right now, it would be refused: {}: {}.", serves.what, serves.why));
        }
        if let Some(replica) = &survey.replica {
            session
                .pool()
                .run(&replica.node, &later_commits::discard())
                .await
                .or_exit(Exit::ApplyFailed)?;
        }
        return Ok((survey.loss(), plan));
    }

    plan.blocked.splice(..0, serves);
    if !plan.blocked.is_empty() {
        refuse(&plan)?;
    }
    require_newest(&session, &BTreeSet::new()).await?;
    let lost = session.spec().fleet.sites_except(site);
    if !plan.steps.is_empty() || lost != session.spec().fleet.lost_sites {
        announce(&plan);
        survey.say_loss();
        say_other_instances(&session, &survey.inventory, site);
        require_name(site.as_str(), confirm)?;
    }

    let cancel = cancelled_by_ctrl_c()?;
    let mut run = Run::begin(&session, &format!("site promote {site}"), &plan, &cancel).await?;
    let mut loss = Loss::default();
    let done = async {
        let survey = fence(&session, &mut run, request, survey).await?;
        if cancel.is_cancelled() {
            return Err(CommandError::failed("stopped before the promotion")
                .hint("run the same command again, or undo it with `ennead up`"));
        }

        loss = survey.loss();
        write_lost_sites(&session, &lost)?;
        run.walk(&survey.label).await?;
        run.walk(&survey.take_over).await
    };
    let done = Box::pin(done).await;
    run.end(done).await?;

    say_with_time(&format!("{site} serves; monitoring, backups and the rest follow"));
    Ok((loss, plan))
}

fn say_other_instances(session: &Session, inventory: &Inventory, site: &SiteName) {
    let others = session.spec().fleet.running(components::POSTGRES).filter(|it| it.site != *site);
    for node in others.filter(|it| inventory.answers(&it.name)) {
        ui::say(format!(
            "{} still answers, and may have later commits. To go on with those instead, see \
             docs/guide/restore.md#most-servers-are-gone",
            node.name
        ));
    }
}

fn require_able(session: &Session, site: &SiteName) -> Result<(), CommandError> {
    let spec = session.spec();
    require_site(spec, site)?;
    if spec.fleet.lost_sites.contains(site) {
        return Err(CommandError::blocked(format!("{site} was given up, so its data is outdated"))
            .hint(format!("`ennead site rejoin {site}` brings it back")));
    }

    let missing = lacks(&spec.fleet, &spec.options, site);
    if missing.is_empty() {
        return Ok(());
    }
    let message = format!("{site} cannot serve alone, because it lacks {}", missing.join(", "));
    Err(CommandError::blocked(message).hint("see docs/guide/restore.md#most-servers-are-gone"))
}

/// Switches the other sites off, and returns the state after that. If the cloud does not confirm
/// it, the operator must accept the risk.
async fn fence(
    session: &Session,
    run: &mut Run<'_>,
    Promotion { site, unfenced, .. }: Promotion<'_>,
    before: Survey,
) -> Result<Survey, CommandError> {
    if before.fence.steps.is_empty() {
        return Ok(before);
    }
    if let Err(error) = run.walk(&before.fence).await {
        ui::say(format!("{}: {}", ui::paint("warning", ui::Tone::Warn), error.message));
    }

    // A site that has returned in the meantime may have sent more WAL.
    let after = Survey::of(session, site, Some(&before)).await?;
    if let Some(blocked) = after.take_over.blocked.first() {
        return Err(not_promoted(site, blocked));
    }
    if after.loss().last_commit != before.loss().last_commit {
        after.say_loss();
    }

    let tasks = after.fence.steps.iter().filter_map(|step| step.task.as_ref());
    let running: BTreeSet<&str> = tasks.map(|task| task.node.as_str()).collect();
    if running.is_empty() {
        return Ok(after);
    }

    if let Some(serves) = session.decide(&after.inventory, &[], |it| still_serves(it, site)) {
        return Err(not_promoted(site, &serves));
    }

    ui::say(format!(
        "Hetzner has not confirmed that these servers are off and detached: {}. If they still run, \
         or start again, they have a second primary until they reach Hetzner's API and switch \
         themselves off. Their jobs would run twice, and their writes would be lost.",
        Vec::from_iter(running).join(", ")
    ));
    // An earlier run has passed this point.
    if after.label.steps.is_empty() {
        return Ok(after);
    }

    let platform = &session.spec().platform;
    require_name(platform, unfenced).map_err(|_| {
        CommandError::usage(format!("not confirmed; {site} is not promoted"))
            .hint(format!("to accept that risk, type {platform}, or pass --unfenced {platform}"))
            .hint("to wait for the lost site instead, run `ennead up` when it is back")
    })?;
    Ok(after)
}

fn not_promoted(site: &SiteName, Blocked { what, why, hint, .. }: &Blocked) -> CommandError {
    CommandError::blocked(format!("{site} is not promoted; {what}: {why}"))
        .hint(hint)
        .hint("other servers may be off and detached now; `ennead up` undoes that")
}

impl Survey {
    /// Keeps the WAL that was fetched for an `earlier` survey.
    async fn of(
        session: &Session,
        site: &SiteName,
        earlier: Option<&Self>,
    ) -> Result<Self, CommandError> {
        let inventory = session.observe().await?;
        let fetched_to = earlier.and_then(|it| Some(&it.replica.as_ref()?.node));
        let finding = Box::pin(best_replica(session, &inventory, site, fetched_to));
        let replica = tell_while("looking for the last commit", finding).await?;

        let successor = replica
            .as_ref()
            .map(|it| Successor { node: &it.node, has_fetched: it.later.last_commit.is_some() });
        let fence = session.decide(&inventory, &[], |input| fence_plan(input, site));
        let label = session.decide(&inventory, &[], |input| label_plan(input, site));
        let take_over = session.decide(&inventory, &[], |it| take_over_plan(it, site, successor));
        Ok(Self { inventory, replica, fence, label, take_over })
    }

    /// Returns all steps for display, those of each lost server together.
    fn whole_plan(&self) -> Plan {
        let mut steps: Vec<Step> = [&self.fence.steps[..], &self.label.steps].concat();
        steps.sort_by_key(|step| step.task.as_ref().map(|task| task.node.clone()));
        steps.extend(self.take_over.steps.iter().cloned());
        Plan { steps, ..self.take_over.clone() }
    }

    fn loss(&self) -> Loss {
        let last = |it: &Replica| it.later.last_commit.or(it.position.last_commit);
        Loss { last_commit: self.replica.as_ref().and_then(last) }
    }

    fn say_loss(&self) {
        let Some(Replica { node, position, later }) = &self.replica else { return };
        let time = |time: Timestamp| time.strftime("%Y-%m-%d %H:%M:%S UTC");

        ui::say(match position.last_commit {
            Some(last) => format!("The last commit on {node} is from {}.", time(last)),
            None => format!("{node} has replayed no commit since it started."),
        });
        ui::say(match later.last_commit {
            Some(last) => format!("The backups have commits until {}; it gets those.", time(last)),
            None => "No backup that is within reach has a later one.".to_owned(),
        });
        for (repository, why) in &later.unreadable {
            ui::say(format!("The repository {repository} cannot be read: {why}"));
        }

        ui::say("Later commits are lost, and so are the caches' last writes.");
        if self.take_over.steps.iter().any(|step| step.id.0 == format!("{node}/write-alone")) {
            ui::say(format!(
                "{node} will write alone: only its disk has each new commit at first."
            ));
        }
    }
}

/// Returns `None` if the site has the primary, or no instance.
async fn best_replica(
    session: &Session,
    inventory: &Inventory,
    site: &SiteName,
    fetched_to: Option<&NodeName>,
) -> Result<Option<Replica>, CommandError> {
    let spec = session.spec();
    let failed = |node: &NodeName, error| {
        CommandError::failed(format!("cannot find the last commit on {node}: {}", chain(&error)))
            .hint("see `ennead status`; repair its database, or see docs/guide/restore.md")
    };

    let mut positions = Vec::new();
    for node in spec.fleet.running(components::POSTGRES) {
        if node.site == *site && inventory.answers(&node.name) {
            let position = later_commits::position(&session.host(&node.name)).await;
            let Some(position) = position.map_err(|error| failed(&node.name, error))? else {
                return Ok(None);
            };
            positions.push((node.name.clone(), position));
        }
    }
    let Some((node, position)) = positions.into_iter().max_by_key(|(_, it)| it.end) else {
        return Ok(None);
    };

    let mut within_reach = repositories(&spec.fleet, &spec.options.backup);
    within_reach.retain(|it| it.store == Store::S3 || inventory.answers(&it.node.name));
    let within_reach = within_reach.iter().map(|it| (it.number, it.name.to_owned())).collect();

    let (host, version) = (session.host(&node), spec.options.postgres.version);
    if fetched_to != Some(&node) {
        // A run that was killed may have left a part of a file.
        host.run_ok(&later_commits::discard()).await.or_exit(Exit::ApplyFailed)?;
    }
    let later = later_commits::fetch(&host, &spec.platform, version, within_reach, position).await;
    let later = later.map_err(|error| failed(&node, error))?;
    Ok(Some(Replica { node, position, later }))
}
