//! The phases of a deploy: plan, build, compare, prepare, roll out, switch routes, clean up. A dry
//! run ends after the plan, and a deploy with nothing to do after the comparison.

use std::collections::BTreeSet;

use ennead_components::kubernetes::apps::Origin;
use ennead_components::supabase::AUTH;
use ennead_host::clock;
use ennead_model::{App, AppName, Inventory, NodeName, RunningApp};
use ennead_planner::check::unsafe_sign_in;
use ennead_platform::progress::say_with_time;
use ennead_platform::session::{OperatorVault, Session, cancelled_by_ctrl_c, check_spec};
use ennead_platform::{Global, partial_restore, supabase, volumes};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use ennead_vault::Vault;
use jiff::Timestamp;

use crate::cluster::Cluster;
use crate::deploy_keys::Grant;
use crate::objects::Kind;
use crate::on_node::{self, Order};
use crate::plan::{DeployPlan, Options, comes_first};
use crate::preview::Preview;
use crate::registries::{self, known_name};
use crate::release::{IfUnchanged, Permits, Version};
use crate::routes::{self, Stages};
use crate::survey::{self, Survey};
use crate::{ancestry, buckets, build_secrets, deploy, find, image, listing, origin, prune};

/// Chooses the applications and plans their deploy. Lists their secrets that were created after
/// `begun`, the time just before the session was opened.
pub async fn plan<'s>(
    session: &'s Session,
    options: Options<'_>,
    begun: Timestamp,
) -> Result<DeployPlan<'s>, CommandError> {
    let mut apps = choose(session.spec(), options.apps)?;
    if options.apps.is_empty() {
        volumes::skip_stranded(session, &mut apps).await?;
    }
    refuse_unsafe_sign_in(session, &apps)?;
    list_new_secrets(session.vault(), &apps, begun, options.dry_run);
    let plan = DeployPlan::new(session, apps)?;

    // A dry run lists what `up` must do first.
    if !options.dry_run {
        volumes::require_mounted(session, &plan.apps).await?;
    }
    Ok(plan)
}

fn refuse_unsafe_sign_in(session: &Session, apps: &[&App]) -> Result<(), CommandError> {
    let applies = !session.is_lab() && apps.iter().any(|app| app.name.as_str() == AUTH);
    match unsafe_sign_in(&session.spec().fleet).into_iter().next().filter(|_| applies) {
        Some(finding) => Err(CommandError::new(Exit::Findings, finding.message).hint(finding.hint)),
        None => Ok(()),
    }
}

/// Builds the plan's applications, and runs them.
pub async fn carry_out(
    global: &Global,
    session: &Session,
    plan: &mut DeployPlan<'_>,
    options: Options<'_>,
) -> Result<(), CommandError> {
    if session.find_nodes().await?.cloud.servers.is_empty() {
        let message = format!("{} has no servers yet", session.spec().platform);
        return Err(CommandError::usage(message).hint("run `ennead up` first"));
    }

    // Building needs no lock, so others can change the platform in the meantime.
    let built = image::make_all(global, session.spec(), &plan.apps, Some(session.vault())).await?;
    let mut versions = Vec::new();
    for (app, image) in plan.apps.iter().zip(&built) {
        let (settings, image) = (deploy::settings(session, app)?, known_name(&app.name, image));
        versions.push(Version {
            settings,
            image,
            origin: Origin::default(),
            permits: options.permits,
        });
    }

    say_with_time("checking the platform and its registries");
    if Box::pin(is_done(session, plan, &versions, options)).await? {
        return Ok(());
    }

    // Others may have deployed until now, so compare again.
    let _lock = session.lock("deploy", true).await?;
    let (mut cluster, survey, routes_may_differ) =
        compare(session, session.find_nodes().await?, &versions).await?;
    // A database is prepared again if its share of the connections may have changed.
    let is_prepared = |app: &&App| {
        app.database.is_some() && survey.prepared.contains(&app.name) && !routes_may_differ
    };
    let unprepared: Vec<&App> = plan.apps.iter().copied().filter(|it| !is_prepared(it)).collect();
    tokio::try_join!(
        Box::pin(partial_restore::refuse_deploy(session, &unprepared)),
        Box::pin(buckets::test_all(session, &cluster, &plan.apps, options.allow_open_backups))
    )?;
    plan_pruning(session, &survey.deployed, plan, options)?;

    let mut changes = Vec::new();
    for ((app, built), version) in plan.apps.iter().copied().zip(&built).zip(versions) {
        let must_migrate = options.migrate && app.migrate.is_some();
        if survey.unchanged.contains(&app.name) && !must_migrate {
            say_with_time(&format!("{}: unchanged", app.name));
        } else {
            changes.push(Change { app, built, version });
        }
    }

    let plan = &*plan;
    let cancel = cancelled_by_ctrl_c()?;
    cluster.cancel = cancel.clone();
    let names: Vec<&str> = plan.apps.iter().map(|app| app.name.as_str()).collect();
    let command = format!("deploy {}", names.join(" "));
    let deployed = session.audited_with(&command, plan.apps.len(), async |audit| {
        let stages = Stages { session, audit, cancel: &cancel };
        let phases = Phases { session, cluster: &cluster, plan, stages, options };

        let prepared = phases.prepare(&mut changes, routes_may_differ).await?;
        let supabase_primary = phases.roll_out(&changes, &unprepared).await?;
        phases.switch_routes(&prepared).await?;
        phases.clean_up(&prepared.to_prune, supabase_primary).await
    });
    deployed.await.map_err(with_default_hint)
}

/// Returns whether the platform already is as the deploy would leave it. This takes no lock, and
/// changes nothing but the objects with which buckets are tested.
async fn is_done(
    session: &Session,
    plan: &mut DeployPlan<'_>,
    versions: &[Version],
    options: Options<'_>,
) -> Result<bool, CommandError> {
    // An image that this machine has never exported is new. A project's files and settings are
    // compared while they are applied.
    let has_new_image = versions.iter().any(|version| version.image.is_empty());
    if has_new_image || versions.is_empty() || options.migrate || plan.project.is_some() {
        return Ok(false);
    }

    // Kubernetes may be silent because of another change, for which the lock waits.
    let cloud = session.observe_cloud().await?;
    let Ok((cluster, survey, false)) = compare(session, cloud, versions).await else {
        return Ok(false);
    };
    let has_others =
        survey.deployed.iter().any(|it| !session.spec().fleet.apps.contains_key(&**it));
    if survey.is_locked || survey.unchanged.len() < versions.len() || options.prune && has_others {
        return Ok(false);
    }

    plan_pruning(session, &survey.deployed, plan, options)?;
    tokio::try_join!(
        Box::pin(routes::wait_for_requests(&cluster, &plan.apps)),
        Box::pin(buckets::test_all(session, &cluster, &plan.apps, options.allow_open_backups))
    )?;
    for app in &plan.apps {
        say_with_time(&format!("{}: unchanged", app.name));
    }
    Ok(true)
}

/// Compares the versions with Kubernetes, and at the same time the spec with the nodes. The last
/// value is [`routes::may_differ`].
async fn compare(
    session: &Session,
    cloud: Inventory,
    versions: &[Version],
) -> Result<(Cluster, Survey, bool), CommandError> {
    let (surveyed, routes_may_differ) = tokio::join!(
        Box::pin(survey::ask(session, versions)),
        Box::pin(routes::may_differ(session, cloud))
    );
    surveyed.map(|(cluster, survey)| (cluster, survey, routes_may_differ))
}

/// Adds the `deployed` applications that the spec lacks to the plan. Fails if there is nothing to
/// do.
fn plan_pruning(
    session: &Session,
    deployed: &BTreeSet<String>,
    plan: &mut DeployPlan<'_>,
    options: Options<'_>,
) -> Result<(), CommandError> {
    let unknown = deployed.iter().filter(|name| !session.spec().fleet.apps.contains_key(&***name));
    let unknown: Vec<String> = unknown.cloned().collect();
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
    global: &Global,
    session: &Session,
    mut plan: DeployPlan<'_>,
    options: Options<'_>,
    json: bool,
) -> Result<String, CommandError> {
    let cluster = Cluster::open(session).await?;
    let running = cluster.get(&[Kind::Deployment, Kind::CronJob], "app").await?;
    plan_pruning(session, &listing::deployed(&running), &mut plan, options)?;

    let preview = Preview::of(global, session, &cluster, &plan).await?;
    Ok(if json { preview.json() } else { preview.text() })
}

/// The phases that change the platform, under its lock.
struct Phases<'a> {
    session: &'a Session,
    cluster: &'a Cluster,
    plan: &'a DeployPlan<'a>,
    stages: Stages<'a>,
    options: Options<'a>,
}

/// An application that is rolled out.
struct Change<'a> {
    app: &'a App,
    /// Its image's ID on this machine.
    built: &'a str,
    version: Version,
}

/// What [`Phases::prepare`] leaves for the later phases.
struct Prepared {
    routes_differ: bool,
    to_prune: Vec<RunningApp>,
}

impl Phases<'_> {
    /// Prepares the nodes while it pushes the images, and completes the versions. Ctrl-C or a
    /// failed preparation ends the push, but the steps that change nodes are never dropped halfway.
    async fn prepare(
        &self,
        changes: &mut [Change<'_>],
        routes_may_differ: bool,
    ) -> Result<Prepared, CommandError> {
        let Self { session, cluster, plan, stages, .. } = self;
        let to_prune = prune::describe(cluster, &plan.to_prune).await?;

        let stop = stages.cancel.child_token();
        let preparing = async {
            if !routes_may_differ {
                return Ok(false);
            }
            let prepared = Box::pin(stages.prepare(cluster, &plan.not_in_spec, &to_prune)).await;
            prepared.inspect_err(|_| stop.cancel())
        };
        // One after the other, so that layers which several images share are sent once.
        let pushing = Box::pin(async {
            for Change { app, built, version } in changes {
                let origin = origin::of(session.spec_path(), app);
                let (image, origin) = tokio::join!(registries::push(session, app, built), origin);
                (version.image, version.origin) = (image?, origin);
            }
            Ok::<(), CommandError>(())
        });
        let (prepared, pushed) = tokio::join!(preparing, stop.run_until_cancelled(pushing));

        let routes_differ = prepared?;
        pushed.ok_or_else(|| {
            CommandError::failed("stopped before all images were pushed")
                .hint("run the same command again to continue")
        })??;
        Ok(Prepared { routes_differ, to_prune })
    }

    /// Creates the databases of the `unprepared` applications, migrates, and replaces the running
    /// versions. Returns the primary if the applications use Supabase's database.
    async fn roll_out(
        &self,
        changes: &[Change<'_>],
        unprepared: &[&App],
    ) -> Result<Option<NodeName>, CommandError> {
        let Self { session, plan, stages, .. } = self;
        let (first, others): (Vec<_>, Vec<_>) = changes.iter().partition(|it| comes_first(it.app));
        let (early, late): (Vec<_>, Vec<_>) =
            plan.apps.iter().copied().partition(|app| comes_first(app));

        // The node would refuse an older commit only after the project's settings are applied.
        if plan.project.is_some() {
            let running = self.cluster.get(&[Kind::Deployment, Kind::CronJob], "app").await?;
            for change in changes {
                ancestry::succeed(&mut change.version.clone(), &running)?;
            }
        }

        // Only if these applications need that database: its owner can make this step fail, and
        // that must not block deploys of other applications.
        let primary =
            if plan.project.is_some() { supabase::ensure(session, &early).await? } else { None };
        // Not earlier: an extension's schema would make Supabase's database look finished.
        deploy::ensure_databases(session, unprepared).await?;

        if let Some((project, primary)) = plan.project.as_ref().zip(primary.as_ref()) {
            self.send(&[first]).await?;
            let Permits { no_migration, blocking, .. } = self.options.permits;
            if !no_migration {
                Box::pin(project.apply(session, primary, blocking, stages.cancel)).await?;
            }
            supabase::set_passwords(session, primary, &late).await?;
            self.send(&[others]).await?;
        } else {
            self.send(&[first, others]).await?;
        }
        Ok(primary)
    }

    /// Has the platform roll out these stages.
    async fn send(&self, stages: &[Vec<&Change<'_>>]) -> Result<(), CommandError> {
        let apps: Vec<&App> = stages.iter().flatten().map(|change| change.app).collect();
        if apps.is_empty() {
            return Ok(());
        }

        let versions =
            |stage: &Vec<&Change<'_>>| stage.iter().map(|it| it.version.clone()).collect();
        let if_unchanged =
            if self.options.migrate { IfUnchanged::Migrate } else { IfUnchanged::Keep };
        let order = Order::Deploy { stages: stages.iter().map(versions).collect(), if_unchanged };

        let sent = on_node::require(self.session, self.cluster, &order).await;
        if sent.is_err() {
            routes::wait_after_downtime(self.cluster, &apps).await;
        }
        sent
    }

    /// Moves the routes, and waits until requests reach the applications.
    async fn switch_routes(&self, prepared: &Prepared) -> Result<(), CommandError> {
        if prepared.routes_differ {
            self.cluster.wait_for_workers(&self.session.spec().fleet, &self.plan.apps).await;
            self.stages.switch(!prepared.to_prune.is_empty()).await?;
        }
        routes::wait_for_requests(self.cluster, &self.plan.apps).await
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

        // The rollout has reported, but before these were removed.
        if !to_prune.is_empty() {
            let nodes = session.spec().fleet.running(ennead_components::registry::NAME);
            let addresses: Vec<_> = nodes.map(|node| node.address).collect();
            registries::report_in_use(cluster, &addresses).await;
        }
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
        "add [apps.NAME] with `source`, the directory of a Dockerfile; see docs/guide/applications.md",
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
