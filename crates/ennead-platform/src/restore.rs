//! Restores the whole database.

use std::collections::BTreeSet;

use ennead_backup::restore::cluster::{ClusterRestore, in_use, report};
use ennead_components::backup::arguments::{Restore, Target, goal};
use ennead_components::kubernetes::apps::database_secret;
use ennead_database::superuser::{OldPassword, Request};
use ennead_model::{Plan, Step, components};
use ennead_planner::plan::{PlanInput, restore_plan, restores, until_it_leads};
use ennead_terminal::error::{CommandError, OrExit};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use tokio_util::sync::CancellationToken;

use super::operation::{self, Run};
use super::{database, passwords, supabase, unlogged};
use crate::Global;
use crate::progress::{say_with_time, tell_while};
use crate::session::Session;

/// Restores the newest backup into a new database, after all servers were lost.
pub async fn onto_empty(
    global: &Global,
    allow_older: bool,
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let session = Session::open_to_change(global).await?;
    if allow_older {
        session.allow_older();
    }

    let plan = decide(&session, None).await?;
    if !plan.blocked.is_empty() {
        return operation::refuse(&plan).map(drop);
    }
    if restores(&plan) {
        require_empty(&session, &plan).await?;
    }
    execute(&session, &plan, None, cancel).await
}

/// Observes the platform, and plans to restore the database to a target, or as far as possible.
pub async fn decide(session: &Session, target: Option<Target>) -> Result<Plan, CommandError> {
    let decide = |input: &PlanInput<'_>| restore_plan(input, target);
    Ok(session.decide(&session.observe().await?, &[], decide))
}

/// Fails if the new database is already in use, or if there is nothing to restore.
async fn require_empty(session: &Session, plan: &Plan) -> Result<(), CommandError> {
    let Some(leader) = plan.steps.first().and_then(Step::node) else { return Ok(()) };
    let host = session.pool().host(leader).await.or_exit(Exit::ApplyFailed)?;
    if let Some(used) = in_use(&host).await.or_exit(Exit::ApplyFailed)? {
        let message = format!("database {used} has tables, so no backup was restored");
        return Err(CommandError::blocked(message)
            .hint("`ennead restore` restores the database to an earlier time"));
    }

    let context = session.spec().context();
    let restore = ClusterRestore::from(Restore::of(&context, None));
    let has_survivor = tell_while("reading the lists of backups", restore.has_survivor(&host));
    if !Box::pin(has_survivor).await.or_exit(Exit::ApplyFailed)? {
        let message = "no backup survived; the platform runs with an empty database";
        return Err(CommandError::failed(message).hint(
            "backups survive their servers only on additional disks and at S3: see [disks] and [buckets]",
        ));
    }
    Ok(())
}

/// Executes the plan of a restore, and sets the applications' current passwords.
pub async fn execute(
    session: &Session,
    plan: &Plan,
    target: Option<Target>,
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let Some(leader) = plan.steps.last().and_then(Step::node) else { return Ok(()) };
    let goal = goal(target);
    let (first, rest) = until_it_leads(plan);

    let mut run = Run::begin(session, &format!("restore --to {goal}"), plan, cancel).await?;
    let mut old = None;
    let all = async {
        run.walk(&first).await?;
        // The applications' passwords may be newer than the backup.
        tell_while("setting passwords", set_passwords(session)).await?;

        let host = session.pool().host(leader).await.or_exit(Exit::ApplyFailed)?;
        if let Some(report) = report(&host).await.or_exit(Exit::ApplyFailed)? {
            let newest = report.newest.and_then(Result::ok).unwrap_or_default();
            say_with_time(&format!("the newest change in the restored database is from {newest}"));
            old = report.old;
        }
        if session.spec().fleet.running(components::POSTGRES).count() > 1 {
            say_with_time(
                "writes wait for the first replica; `ennead database write-alone` lets them go on",
            );
        }
        run.walk(&rest).await
    };
    let done = all.await;
    run.end(done).await?;

    // Only now, because its commits wait for a replica too. An error would invite another restore.
    let renewed = tell_while("renewing Supabase's schemas", supabase::renew_schemas(session)).await;
    if let Err(error) = renewed {
        let (word, why) = (ui::paint("warning", ui::Tone::Warn), error.message);
        ui::say(format!("{word}: Supabase's schemas are those of the backup: {why}"));
        ui::say("Run `ennead deploy` once the primary has a replica.");
    }

    say_with_time(&format!("{} is back at {goal}", session.spec().platform));
    unlogged::warnings(session, leader).await.iter().for_each(ui::say);
    if let Some(old) = old {
        ui::say(format!("The old data is kept. To remove it: ennead ssh {leader} -- rm -r {old}"));
    }
    Ok(())
}

/// Makes the applications' current passwords the only ones that work: the restored database may
/// still have revoked ones. Also makes the next deploy migrate.
async fn set_passwords(session: &Session) -> Result<(), CommandError> {
    let apps = session.spec().fleet.apps.values();
    let primary = database::primary(session).await?;
    database::ask(session, &primary, &Request::forget_migrations(None)).await?;
    for name in apps.filter_map(|app| app.database.as_ref()).collect::<BTreeSet<_>>() {
        let password = session.secret(&database_secret(name))?;
        database::ensure(session, &primary, name, &password, OldPassword::Revoke).await?;
    }
    if supabase::is_in_spec(session) {
        let apps: Vec<_> = session.spec().fleet.apps.values().collect();
        supabase::set_passwords(session, &primary, &apps).await?;
    }

    let others = passwords::unknown_roles(session).await?;
    if !others.is_empty() {
        ui::say(format!(
            "The vault does not know these roles, so their passwords are those in the backup: {}. \
             `\\password ROLE` in `ennead psql` sets another.",
            others.join(", ")
        ));
    }
    Ok(())
}
