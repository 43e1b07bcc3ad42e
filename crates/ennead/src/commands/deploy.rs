//! `ennead deploy`: builds or pulls the images of applications, and runs them.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use ennead_components::haproxy::entries;
use ennead_host::clock;
use ennead_model::{App, AppName, Node};
use ennead_spec::Spec;
use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use tokio_util::sync::CancellationToken;

use super::apps::VERSION;
use super::backup::tally;
use super::cluster::Cluster;
use super::deploy_image::{delete_old, push};
use super::deploy_nodes;
use super::deployer::{Deployer, make_image};
use super::supabase;
use crate::cli::Global;
use crate::cli_apps::DeployArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::progress::say_with_time;
use crate::session::{Session, cancelled_by_ctrl_c, check_spec};
use crate::ui;

/// The kinds of objects that an application may consist of.
const ALL_KINDS: &str = "deployment,cronjob,service,pdb,secret";
/// How many applications start in parallel. Each needs a few SSH sessions on one node, which allows ten.
const PARALLEL: usize = 4;

/// Builds and runs applications.
pub(crate) async fn run(global: &Global, args: &DeployArgs) -> Result<Exit, CommandError> {
    if args.build_only {
        return build_only(global, &args.apps).await;
    }
    let begun = clock::now();
    // This also creates passwords for new applications.
    let session = Session::open_to_change(global).await?;
    let apps = choose(session.spec(), &args.apps)?;
    tell_new_secrets(&session, &apps, begun);
    // Building needs no lock, so others can change the platform in the meantime.
    let images = make_images(global, session.spec(), &apps).await?;
    let _lock = session.lock("deploy", true).await?;
    let cluster = Cluster::open(&session).await?;
    let unknown = unknown(&session, &cluster).await?;
    let (left, kept) = if args.prune { (unknown, Vec::new()) } else { (Vec::new(), unknown) };
    if !kept.is_empty() {
        let names = kept.join(", ");
        ui::say(format!(
            "Not in this spec, but running: {names}. `ennead deploy --prune` removes them."
        ));
    }
    if apps.is_empty() && left.is_empty() {
        return Err(no_applications());
    }
    let cancel = cancelled_by_ctrl_c()?;
    let names: Vec<&str> = apps.iter().map(|app| app.name.as_str()).collect();
    let what = format!("deploy {}", names.join(" "));
    let audit = session.begin_audit(global, &what, None).await?;
    let deployer = Deployer { session: &session, cluster };
    let done = async {
        deploy_nodes::tell(&session, global, &audit, &kept, &cancel).await?;
        let supabase = supabase::ensure(&session).await?;
        deploy_all(&deployer, &apps, &images, &cancel).await?;
        for name in &left {
            say_with_time(&format!("{name}: removing it, because it is no longer in the spec"));
            deployer.remove(ALL_KINDS, name).await?;
        }
        if let Some(primary) = supabase {
            let open = supabase::open_tables(&session, &primary).await;
            supabase::warnings(&open).for_each(ui::say);
        }
        delete_old(&session, &deployer.cluster).await
    };
    let done = done.await;
    audit.end(tally(apps.len(), usize::from(done.is_err())), true).await?;
    done?;
    for app in apps {
        ui::line(format!("{} is deployed{}", app.name, address(&session, app)));
    }
    Ok(Exit::Done)
}

async fn build_only(global: &Global, names: &[AppName]) -> Result<Exit, CommandError> {
    let (spec, _) = check_spec(&global.spec)?.accepted()?;
    let apps = choose(&spec, names)?;
    if apps.is_empty() {
        return Err(no_applications());
    }
    make_images(global, &spec, &apps).await?;
    for app in apps {
        ui::line(format!("{} is built", app.name));
    }
    Ok(Exit::Done)
}

/// Returns the image of each application. Applications with the same source share one.
async fn make_images(
    global: &Global,
    spec: &Spec,
    apps: &[&App],
) -> Result<Vec<String>, CommandError> {
    let mut images: Vec<String> = Vec::new();
    for app in apps {
        let same = apps.iter().zip(&images).find(|(other, _)| other.source == app.source);
        let image = match same {
            Some((_, image)) => image.clone(),
            None => make_image(global, spec, app).await?,
        };
        images.push(image);
    }
    Ok(images)
}

/// Deploys applications in parallel, except for those that share a database. After a failure, no more are started.
async fn deploy_all(
    deployer: &Deployer<'_>,
    apps: &[&App],
    images: &[String],
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let mut groups: BTreeMap<&str, Vec<(&App, String)>> = BTreeMap::new();
    for (app, built) in apps.iter().zip(images) {
        say_with_time(&format!("{}: pushing", app.name));
        // Push one image at a time, so that each registry is forwarded to its usual local port. With another port,
        // buildah would upload all layers again.
        let image = push(deployer.session, app, built).await?;
        let group = app.database.as_deref().unwrap_or(app.name.as_str());
        groups.entry(group).or_default().push((app, image));
    }
    let has_failed = Cell::new(false);
    let deploys = groups.into_values().map(async |group| {
        for (app, image) in group {
            if has_failed.get() {
                break;
            }
            if cancel.is_cancelled() {
                has_failed.set(true);
                return Err(CommandError::new(
                    Exit::ApplyFailed,
                    format!("stopped before {}", app.name),
                )
                .hint("run the same command again to continue"));
            }
            deployer.deploy(app, &image).await.inspect_err(|_| has_failed.set(true))?;
        }
        Ok(())
    });
    let ended: Vec<_> = stream::iter(deploys).buffer_unordered(PARALLEL).collect().await;
    let mut errors = ended.into_iter().filter_map(Result::err);
    let Some(first) = errors.next() else { return Ok(()) };
    errors.for_each(|error: CommandError| ui::say(format!("also failed: {}", error.message)));
    Err(first)
}

/// Returns the named applications, or all. Those with a migration come first, because others may use the same database.
fn choose<'s>(spec: &'s Spec, names: &[AppName]) -> Result<Vec<&'s App>, CommandError> {
    let all = &spec.fleet.apps;
    for name in names {
        find_in(spec, name)?;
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
    CommandError::new(Exit::Usage, "the spec has no applications")
        .hint("add [apps.NAME] with `source`, the folder of a Dockerfile; see docs/guide/deploy.md")
}

/// Returns the running applications that are not in the spec. They may be in a colleague's spec.
pub(super) async fn unknown(
    session: &Session,
    cluster: &Cluster<'_>,
) -> Result<Vec<String>, CommandError> {
    let seen = cluster.get("deployments,cronjobs", "app").await?;
    let apps = &session.spec().fleet.apps;
    let mut unknown = BTreeSet::new();
    for object in seen["items"].as_array().into_iter().flatten() {
        // Objects that do not belong to ennead may have the same label.
        let places = [&object["metadata"], &object["spec"]["template"]["metadata"]];
        let is_ours = places.iter().any(|place| place["annotations"][VERSION].is_string());
        let name = object["metadata"]["labels"]["app"].as_str().unwrap_or_default();
        if is_ours && apps.keys().all(|app| app.as_str() != name) {
            unknown.insert(name.to_owned());
        }
    }
    Ok(unknown.into_iter().collect())
}

/// Lists secrets that were just created with random values, because the operator must set keys for external services.
fn tell_new_secrets(session: &Session, apps: &[&App], begun: Timestamp) {
    let vault = session.vault();
    let is_new = |name: &str| vault.secrets().any(|it| it.name == name && it.since >= Some(begun));
    for (app, variable) in apps.iter().flat_map(|app| app.secrets.iter().map(move |it| (app, it))) {
        let name = app.secret_name(variable);
        if is_new(&name) {
            ui::say(format!(
                "{}: {variable} has a random value now; to set it: ennead secrets set {name}",
                app.name
            ));
        }
    }
}

/// Returns an application in the spec.
pub(super) fn find<'s>(session: &'s Session, name: &AppName) -> Result<&'s App, CommandError> {
    find_in(session.spec(), name)
}

fn find_in<'s>(spec: &'s Spec, name: &AppName) -> Result<&'s App, CommandError> {
    let all = &spec.fleet.apps;
    all.get(name).ok_or_else(|| {
        let names: Vec<&str> = all.keys().map(AppName::as_str).collect();
        CommandError::new(Exit::Usage, format!("the spec has no application {name}"))
            .hint(format!("it has: {}", names.join(", ")))
    })
}

fn address(session: &Session, app: &App) -> String {
    let Some(route) = &app.route else { return String::new() };
    let names = || {
        let mut entries = session.spec().fleet.entries.values();
        entries.find_map(|entry| Some(entry.dns.as_ref()?.name.as_str()))
    };
    if app.internal && route.host.is_none() {
        let fleet = &session.spec().fleet;
        let mut balancers = fleet.nodes.values().filter(|it| entries(fleet, it).next().is_some());
        let address = |node: &Node| format!(": https://{}{} in the VPN", node.address, route.path);
        return balancers.next().map(address).unwrap_or_default();
    }
    match route.host.as_deref().or_else(names) {
        Some(host) => format!(": https://{host}{}", route.path),
        None => String::new(),
    }
}
