//! Replaces the running version of an application with a new image.

use std::time::Duration;

use ennead_components::Context;
use ennead_components::kubernetes::apps::{self, Release};
use ennead_host::clock;
use ennead_model::reference::resolve_text;
use ennead_model::{App, AppSource, Inventory, Ref, RefKind, RefResolver as _};
use ennead_spec::Spec;
use serde_json::Value;

use super::cluster::Cluster;
use super::database;
use super::deploy_image::{build, pull, refuse_volumes};
use super::deploy_nodes;
use super::rollout::of_job;
use super::versions::Versions;
use crate::cli::Global;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::progress::say_with_time;
use crate::session::Session;
use crate::ui;

const MIGRATION_MAX: Duration = Duration::from_mins(30);
/// Maximum number of attempts at a migration while a table is locked, and the first pause. Later pauses are longer.
const MIGRATION_TRIES: u32 = 8;
const MIGRATION_PAUSE: Duration = Duration::from_secs(2);

/// Number of lines shown of a failed replica's log.
const LOG_LINES: &str = "--tail=20";

/// Builds or pulls the image of an application on this machine.
pub(super) async fn make_image(
    global: &Global,
    spec: &Spec,
    app: &App,
) -> Result<String, CommandError> {
    let built = match &app.source {
        AppSource::Build(source) => {
            let folder = global.spec.parent().unwrap_or(".".into()).join(&source.folder);
            say_with_time(&format!("{}: building {folder}", app.name));
            build(&spec.platform, app, source, &folder).await?
        }
        AppSource::Image(image) => {
            say_with_time(&format!("{}: pulling {image}", app.name));
            pull(app, image).await?
        }
    };
    refuse_volumes(app, &built).await?;
    Ok(built)
}

/// Deploys applications to the cluster.
pub(super) struct Deployer<'a> {
    pub(super) session: &'a Session,
    pub(super) cluster: Cluster<'a>,
}

impl Deployer<'_> {
    /// Replaces the running version with an image from the registries.
    pub(super) async fn deploy(&self, app: &App, image: &str) -> Result<(), CommandError> {
        if let Some(name) = &app.database {
            let password = self.secret(&apps::database_secret(name))?;
            database::ensure(self.session, name, &password).await?;
        }
        let release = self.release(app, image)?;
        if let Some(job) = apps::migration(&release) {
            say_with_time(&format!("{}: migrating the database", app.name));
            self.migrate(app, &job).await?;
        }
        self.cluster.apply(&apps::manifest(&release)).await?;
        if app.schedule.is_some() {
            // Kubernetes starts it on schedule.
            return self.remove("deployment,service,pdb", app.name.as_str()).await;
        }
        say_with_time(&format!("{}: starting", app.name));
        let versions = Versions::of(&self.cluster, &app.name);
        let is_first = !versions.note().await?;
        self.cluster.put(&apps::deployment(&release), is_first).await?;
        self.expect_serving(app, &versions).await?;
        // Only now do all replicas have the port that the service uses.
        match apps::service(app) {
            Some(service) => {
                self.cluster.apply(&service).await?;
                deploy_nodes::expect_requests(self.session, app).await?;
            }
            None => self.remove("service", app.name.as_str()).await?,
        }
        self.remove("cronjob", app.name.as_str()).await
    }

    /// Deletes an application's objects of these kinds.
    pub(super) async fn remove(&self, kinds: &str, app: &str) -> Result<(), CommandError> {
        let selector = format!("app={app}");
        self.cluster.ask(&["delete", kinds, "-l", &selector, "--wait=false"]).await.map(drop)
    }

    fn secret(&self, name: &str) -> Result<String, CommandError> {
        self.session.vault().resolve(&Ref::new(RefKind::Secret, name)).or_exit(Exit::Internal)
    }

    fn release<'r>(&self, app: &'r App, image: &'r str) -> Result<Release<'r>, CommandError> {
        let (spec, inventory) = (self.session.spec(), Inventory::empty());
        let context = Context { fleet: &spec.fleet, options: &spec.options, inventory: &inventory };
        let own =
            app.secrets.iter().map(|name| Ok((name.clone(), self.secret(&app.secret_name(name))?)));
        let mut secrets: std::collections::BTreeMap<_, _> =
            own.collect::<Result<_, CommandError>>()?;
        let of_vault = |name: &str| self.secret(name).unwrap_or_default();
        secrets.extend(apps::platform_variables(&context, app, of_vault));
        for (name, value) in &app.environment {
            let resolved = resolve_text(value, self.session.vault()).or_exit(Exit::Internal)?;
            if resolved != *value {
                secrets.insert(name.clone(), resolved);
            }
        }
        let version = clock::now().strftime("%Y-%m-%d %H:%M:%S UTC").to_string();
        Ok(Release { app, image, version, host: apps::host(&context, app), secrets })
    }

    /// Runs the migration while the old version serves requests. If a table is locked, the migration gives up and is
    /// retried, so that users' queries do not queue up behind it.
    async fn migrate(&self, app: &App, job: &Value) -> Result<(), CommandError> {
        let name = apps::migration_name(app);
        let selector = format!("job-name={name}");
        let mut tries = 1;
        loop {
            self.cluster.ask(&["delete", "job", &name, "--ignore-not-found", "--wait"]).await?;
            self.cluster.apply(job).await?;
            let kinds = "jobs,pods";
            let ended =
                self.cluster.follow(&app.name, kinds, &selector, MIGRATION_MAX, of_job).await;
            let Err(failure) = ended else { return Ok(()) };
            let log = self.log(&failure.pod).await;
            if log.contains("lock timeout") && tries < MIGRATION_TRIES {
                say_with_time(&format!(
                    "{}: a table that the migration changes is in use; trying again",
                    app.name
                ));
                clock::pause_for(MIGRATION_PAUSE * tries).await;
                tries += 1;
                continue;
            }
            show(app, &log);
            // Delete the job, or Kubernetes could retry it later.
            self.cluster.ask(&["delete", "job", &name, "--wait=false"]).await?;
            let message = format!("{}: the migration failed: {}", app.name, failure.why);
            return Err(CommandError::new(Exit::ApplyFailed, message)
                .hint("the previous version still runs, if there is one"));
        }
    }

    /// Waits until only the new version is running. If it fails, rolls back to the last version that served requests,
    /// or removes the application if there is none.
    async fn expect_serving(&self, app: &App, versions: &Versions<'_>) -> Result<(), CommandError> {
        let Err(failure) = versions.expect_serving().await else { return Ok(()) };
        show(app, &self.log(&failure.pod).await);
        let hint = if versions.go_back().await? {
            "the previous version still runs"
        } else {
            self.remove("deployment,service,pdb", app.name.as_str()).await?;
            "it was removed, because no earlier version has served requests"
        };
        let message = format!("{}: the new version does not run: {}", app.name, failure.why);
        Err(CommandError::new(Exit::ApplyFailed, message).hint(hint))
    }

    /// Returns the last lines of a pod's log.
    async fn log(&self, pod: &str) -> String {
        if pod.is_empty() {
            return String::new();
        }
        let text = self.cluster.ask(&["logs", pod, LOG_LINES]).await.unwrap_or_default();
        if !text.trim().is_empty() {
            return text;
        }
        self.cluster.ask(&["logs", pod, LOG_LINES, "--previous"]).await.unwrap_or_default()
    }
}

/// Prints log lines with the application's name, because several applications are deployed in parallel.
fn show(app: &App, log: &str) {
    log.lines().for_each(|line| ui::say(format!("  {}: {line}", app.name)));
}
