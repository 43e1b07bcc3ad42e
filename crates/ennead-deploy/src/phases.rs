//! The phases of a deploy: plan, build, prepare, roll out, switch routes, clean up. A dry run ends
//! after the plan.

use ennead_host::clock;
use ennead_model::{App, AppName, NodeName, RunningApp};
use ennead_platform::progress::say_with_time;
use ennead_platform::session::{OperatorVault, Session, cancelled_by_ctrl_c, check_spec};
use ennead_platform::{Global, partial, supabase, volumes};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use ennead_vault::Vault;
use jiff::Timestamp;

use crate::cluster::Cluster;
use crate::deploy_keys::Grant;
use crate::objects::Kind;
use crate::plan::{DeployPlan, comes_first};
use crate::preview::Preview;
use crate::routes::{self, Stages};
use crate::{bucket, build_secrets, deploy, find, image, listing, open_backups, prune, registries};

/// What the operator asks of a deploy.
#[derive(Debug, Clone, Copy)]
pub struct Options<'a> {
    /// The applications to deploy; all if there is none.
    pub apps: &'a [AppName],
    /// Whether to remove running applications that the spec lacks.
    pub prune: bool,
    /// Whether to skip the test that the applications' keys do not open the backups.
    pub allow_open_backups: bool,
    /// Whether the plan is only shown.
    pub dry_run: bool,
}

/// Chooses the applications and plans their deploy. Lists their secrets that were created after
/// `begun`, the time just before the session was opened.
pub async fn plan<'s>(
    session: &'s Session,
    options: Options<'_>,
    begun: Timestamp,
) -> Result<DeployPlan<'s>, CommandError> {
    let apps = choose(session.spec(), options.apps)?;
    list_new_secrets(session.vault(), &apps, begun, options.dry_run);
    let plan = DeployPlan::new(session, apps)?;

    // A dry run lists what `up` must do first.
    if !options.dry_run {
        volumes::require_mounted(session, &plan.apps).await?;
    }
    Ok(plan)
}

/// Builds the plan's applications, and runs them.
pub async fn carry_out(
    global: &Global,
    session: &Session,
    plan: &mut DeployPlan<'_>,
    options: Options<'_>,
) -> Result<(), CommandError> {
    // Building needs no lock, so others can change the platform in the meantime.
    let built = image::make_all(global, session.spec(), &plan.apps, Some(session.vault())).await?;
    crate::stand_ins::refuse(session.spec(), &plan.apps, &built).await?;

    say_with_time("checking the platform and its registries");
    let _lock = session.lock("deploy", true).await?;
    partial::refuse_deploy(session, &plan.apps).await?;
    let mut cluster = Cluster::open(session).await?;
    bucket::try_all(session, &cluster, &plan.apps).await?;
    if !options.allow_open_backups {
        open_backups::refuse(session, cluster.host.as_ref(), Some("nobody"), &plan.apps).await?;
    }
    plan_pruning(session, &cluster, plan, options).await?;

    let plan = &*plan;
    let cancel = cancelled_by_ctrl_c()?;
    cluster.cancel = cancel.clone();
    let names: Vec<&str> = plan.apps.iter().map(|app| app.name.as_str()).collect();
    let command = format!("deploy {}", names.join(" "));
    let deployed = session.audited_with(&command, plan.apps.len(), async |audit| {
        let stages = Stages { session, audit, cancel: &cancel };
        let phases = Phases { session, cluster: &cluster, plan, stages };

        let prepared = phases.prepare(&built).await?;
        let supabase_primary = phases.roll_out(&prepared.images).await?;
        phases.switch_routes(&prepared).await?;
        phases.clean_up(&prepared.to_prune, supabase_primary).await
    });
    deployed.await.map_err(with_default_hint)
}

/// Adds the running applications that the spec lacks to the plan. A deploy looks for them only once
/// it has the lock, because others may deploy while it builds. Fails if there is nothing to do.
async fn plan_pruning(
    session: &Session,
    cluster: &Cluster,
    plan: &mut DeployPlan<'_>,
    options: Options<'_>,
) -> Result<(), CommandError> {
    let running = cluster.get(&[Kind::Deployment, Kind::CronJob], "app").await?;
    let unknown = listing::unknown(session.spec(), &running);
    if options.prune {
        plan.to_prune = unknown;
    } else if !unknown.is_empty() {
        let names = unknown.join(", ");
        ui::say(format!(
            "Not in this spec, but running: {names}. `ennead deploy --prune` removes them."
        ));
        plan.not_in_spec = unknown;
    }

    if plan.apps.is_empty() && plan.to_prune.is_empty() {
        return Err(no_applications());
    }
    Ok(())
}

/// Compares the plan with the platform, and returns the result as text. It leaves out the checks
/// that write: to a bucket, or to the audit log.
pub async fn dry_run(
    session: &Session,
    mut plan: DeployPlan<'_>,
    options: Options<'_>,
) -> Result<String, CommandError> {
    let cluster = Cluster::open(session).await?;
    plan_pruning(session, &cluster, &mut plan, options).await?;

    Ok(Preview::of(session, &cluster, &plan).await?.text())
}

/// The phases that change the platform, under its lock.
struct Phases<'a> {
    session: &'a Session,
    cluster: &'a Cluster,
    plan: &'a DeployPlan<'a>,
    stages: Stages<'a>,
}

/// What [`Phases::prepare`] leaves for the later phases.
struct Prepared {
    /// The name of each application's image in the registries.
    images: Vec<String>,
    routes_differ: bool,
    to_prune: Vec<RunningApp>,
}

impl Phases<'_> {
    /// Prepares the nodes while it pushes the images. Ctrl-C or a failed preparation ends the push,
    /// but the steps that change nodes are never dropped halfway.
    async fn prepare(&self, built: &[String]) -> Result<Prepared, CommandError> {
        let Self { session, cluster, plan, stages } = self;
        let to_prune = prune::describe(cluster, &plan.to_prune).await?;

        let stop = stages.cancel.child_token();
        let preparing = Box::pin(stages.prepare(cluster, &plan.not_in_spec, &to_prune));
        let preparing = async { preparing.await.inspect_err(|_| stop.cancel()) };
        let pushing = Box::pin(registries::push_each(session, &plan.apps, built));
        let (prepared, pushed) = tokio::join!(preparing, stop.run_until_cancelled(pushing));

        let routes_differ = prepared?;
        let images = pushed.ok_or_else(|| {
            CommandError::failed("stopped before all images were pushed")
                .hint("run the same command again to continue")
        })??;
        Ok(Prepared { images, routes_differ, to_prune })
    }

    /// Migrates, and replaces the running versions. Returns the primary if the applications use
    /// Supabase's database.
    async fn roll_out(&self, images: &[String]) -> Result<Option<NodeName>, CommandError> {
        let Self { session, cluster, plan, stages } = self;
        let apps = plan.apps.iter().copied().zip(images.iter().map(String::as_str));
        let (first, others): (Vec<_>, Vec<_>) = apps.partition(|(app, _)| comes_first(app));
        let (early, late): (Vec<_>, Vec<_>) =
            plan.apps.iter().copied().partition(|app| comes_first(app));

        // Only if these applications need that database: its owner can make this step fail, and
        // that must not block deploys of other applications.
        let primary =
            if plan.project.is_some() { supabase::ensure(session, &early).await? } else { None };
        deploy::all(session, cluster, &first, stages.cancel).await?;
        if let Some((project, primary)) = plan.project.as_ref().zip(primary.as_ref()) {
            Box::pin(project.apply(session, primary, stages.cancel)).await?;
            supabase::set_passwords(session, primary, &late).await?;
        }
        deploy::all(session, cluster, &others, stages.cancel).await?;
        Ok(primary)
    }

    /// Moves the routes, and waits until requests reach the applications.
    async fn switch_routes(&self, prepared: &Prepared) -> Result<(), CommandError> {
        if prepared.routes_differ {
            self.stages.switch(!prepared.to_prune.is_empty()).await?;
        }
        for app in &self.plan.apps {
            routes::wait_for_requests(self.cluster, app).await?;
        }
        Ok(())
    }

    /// Prunes applications, warns of what Supabase leaves unprotected, and has old images deleted.
    async fn clean_up(
        &self,
        to_prune: &[RunningApp],
        supabase_primary: Option<NodeName>,
    ) -> Result<(), CommandError> {
        let Self { session, cluster, .. } = self;
        for app in to_prune {
            Grant::withdraw(cluster, &app.name).await?;
            prune::remove(session, cluster, app).await?;
        }

        if let Some(primary) = supabase_primary {
            let open = supabase::open_objects(session, &primary).await;
            supabase::warnings(&open).for_each(ui::say);
        }

        let nodes = session.spec().fleet.running(ennead_components::registry::NAME);
        let addresses: Vec<_> = nodes.map(|node| node.address).collect();
        registries::report_in_use(cluster, &addresses).await;
        Ok(())
    }
}

/// Adds a hint to failures that have none, because the steps' messages do not mention a server that
/// fails midway.
fn with_default_hint(error: CommandError) -> CommandError {
    if error.exit == Exit::ApplyFailed && error.hints.is_empty() {
        return error.hint("run the same command again when `ennead status` shows no problem");
    }
    error
}

/// Builds the images of the named applications, or of all, without a platform. Returns their names.
pub async fn build_only(global: &Global, names: &[AppName]) -> Result<Vec<AppName>, CommandError> {
    let (spec, _) = check_spec(&global.spec)?.accepted()?;
    let apps = choose(&spec, names)?;
    if apps.is_empty() {
        return Err(no_applications());
    }

    let needs_vault = !apps.iter().all(|app| build_secrets::are_in_environment(app));
    let begun = clock::now();
    let vault = needs_vault.then(|| OperatorVault::of(global, &spec).open(false)).transpose()?;
    if let Some(vault) = &vault {
        list_new_secrets(vault, &apps, begun, false);
    }

    image::make_all(global, &spec, &apps, vault.as_ref()).await?;
    Ok(apps.iter().map(|app| app.name.clone()).collect())
}

/// Returns the named applications, or all. Those with a migration come first, because others may
/// use the same database.
fn choose<'s>(spec: &'s Spec, names: &[AppName]) -> Result<Vec<&'s App>, CommandError> {
    let all = &spec.fleet.apps;
    for name in names {
        find(spec, name)?;
    }

    let mut apps: Vec<&App> =
        all.values().filter(|app| names.is_empty() || names.contains(&app.name)).collect();
    if apps.is_empty() && spec.fleet.running(ennead_components::kubernetes::NAME).next().is_none() {
        return Err(no_applications());
    }
    apps.sort_by_key(|app| app.migrate.is_none());
    Ok(apps)
}

fn no_applications() -> CommandError {
    CommandError::usage("the spec has no applications").hint(
        "add [apps.NAME] with `source`, the directory of a Dockerfile; see docs/guide/deploy.md",
    )
}

/// Lists secrets that were just created with random values, because the operator must set keys for
/// external services.
fn list_new_secrets(vault: &Vault, apps: &[&App], begun: Timestamp, dry_run: bool) {
    let state = if dry_run { "would get a random value" } else { "has a random value now" };
    let is_new = |name: &str| {
        vault.secrets().any(|secret| secret.name == name && secret.since >= Some(begun))
    };

    for (app, variable) in apps.iter().flat_map(|app| app.all_secrets().map(move |it| (app, it))) {
        let name = app.secret_name(variable);
        if is_new(&name) {
            ui::say(format!(
                "{}: {variable} {state}; to set it: ennead secret set {name}",
                app.name
            ));
        }
    }
}
