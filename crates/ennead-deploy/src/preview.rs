//! Shows the plan of a deploy as text, in the style of `ennead plan`.
//!
//! It only reads, and builds nothing. The text names settings and secrets, but has no values.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::kubernetes::apps::Origin;
use ennead_model::{App, AppName, AppSource, RunningApp, Step};
use ennead_platform::session::Session;
use ennead_platform::{Global, volumes};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use serde::Serialize;
use serde_json::json;

use super::cluster::Cluster;
use super::objects::prelude::*;
use super::objects::{Kind, Objects};
use super::plan::{DeployPlan, comes_first};
use super::settings::Settings;
use super::{deploy, image, prune, release, routes};

/// A plan, and the state of the platform that it would apply to.
pub(crate) struct Preview<'a> {
    pub(super) spec: &'a Spec,
    pub(super) plan: &'a DeployPlan<'a>,
    /// What `up` must do before the deploy: a name, and what happens to it.
    pub(super) left_to_up: Vec<(String, String)>,
    /// The objects of all applications in Kubernetes.
    pub(super) running: Objects,
    /// What the plan's applications would get.
    pub(super) settings: Vec<Settings>,
    /// The Supabase project's migrations that the database lacks.
    pub(super) pending_files: Vec<&'a str>,
    pub(super) to_prune: Vec<RunningApp>,
    /// The changes to nodes and DNS records.
    pub(super) steps: Vec<Step>,
    /// The applications whose last image a build would give again.
    pub(super) unchanged: BTreeSet<&'a AppName>,
}

/// A line of the text.
#[derive(Serialize)]
struct Row {
    /// `+` adds, `~` changes and `-` removes.
    mark: char,
    name: String,
    detail: String,
}

impl Row {
    fn new(mark: char, name: impl AsRef<str>, detail: impl Into<String>) -> Self {
        Self { mark, name: name.as_ref().to_owned(), detail: detail.into() }
    }
}

impl<'a> Preview<'a> {
    /// Observes the platform. Fails if it finds something that would stop the deploy even after
    /// `up`.
    pub(crate) async fn of(
        global: &Global,
        session: &'a Session,
        cluster: &Cluster,
        plan: &'a DeployPlan<'a>,
    ) -> Result<Self, CommandError> {
        let to_prune = prune::describe(cluster, &plan.to_prune).await?;
        let inventory = Box::pin(session.observe()).await?;
        let steps = routes::preview(session, cluster, &inventory, &plan.not_in_spec);
        let steps = Box::pin(steps).await?;

        let mut left_to_up = Vec::new();
        for found in Box::pin(volumes::left_to_up(session, &plan.apps)).await? {
            let action = if found.size_gb.is_none() { "buy and mount" } else { "mount" };
            left_to_up.push((found.name.to_string(), format!("{action} the volume")));
        }
        for (component, node) in routes::missing_proxies(&session.spec().fleet, &inventory) {
            left_to_up.push((node.to_string(), format!("install {component}")));
        }

        let mut pending_files = Vec::new();
        if let Some(project) = &plan.project {
            let pending = Box::pin(project.preview(session)).await?;
            pending_files.extend(pending.into_iter().map(|migration| migration.file.as_str()));
        }

        let kinds = [Kind::Deployment, Kind::ReplicaSet, Kind::CronJob, Kind::Secret];
        let running = cluster.get(&kinds, "app").await?;
        let settings = plan.apps.iter().map(|app| deploy::settings(session, app));
        let settings = settings.collect::<Result<_, _>>()?;
        let spec = session.spec();

        let mut unchanged = BTreeSet::new();
        for &app in &plan.apps {
            let image = Box::pin(image::unchanged(global, spec, app, Some(session.vault()))).await;
            unchanged.extend(image.map(|_| &app.name));
        }
        Ok(Self {
            spec,
            plan,
            left_to_up,
            running,
            settings,
            pending_files,
            to_prune,
            steps,
            unchanged,
        })
    }

    /// Returns the rows of each phase.
    fn sections(&self) -> [(&'static str, Vec<Row>); 7] {
        let step = |step: &Step| Row::new('~', step.summary(), &step.why);
        let pruned = |app: &RunningApp| Row::new('-', &app.name, "its data and secrets stay");
        let first = self.left_to_up.iter().map(|(name, action)| Row::new('+', name, action));
        [
            ("first run `ennead up`, which will", first.collect()),
            ("build", self.builds()),
            ("migrate", self.migrations()),
            ("roll out", self.rollouts()),
            ("routes, compared with each application's last deploy", self.routes()),
            ("nodes and DNS", self.steps.iter().map(step).collect()),
            ("prune", self.to_prune.iter().map(pruned).collect()),
        ]
    }

    pub(crate) fn json(&self) -> String {
        let phase = |(phase, changes)| json!({ "phase": phase, "changes": changes });
        format!("{:#}", json!(self.sections().map(phase)))
    }

    /// Returns the text, with a section for each phase that has something to do.
    pub(crate) fn text(&self) -> String {
        let mut lines = vec![format!("plan for {}", self.spec.platform)];
        for (title, rows) in self.sections() {
            let Some(width) = rows.iter().map(|row| row.name.len()).max() else { continue };
            lines.push(format!("\n{title} ({})", rows.len()));
            for Row { mark, name, detail } in rows {
                lines.push(format!("  {mark} {name:width$}  {detail}").trim_end().to_owned());
            }
        }
        lines.join("\n")
    }

    fn builds(&self) -> Vec<Row> {
        let mut rows = Vec::new();
        for (index, app) in self.plan.apps.iter().enumerate() {
            if self.unchanged.contains(&app.name) {
                continue;
            }
            let same = self.plan.apps[..index].iter().find(|other| app.shares_image_with(other));
            let detail = match (same, &app.source) {
                (Some(other), _) => format!("use the image of {}", other.name),
                (None, AppSource::Build(build)) => format!("build {}", build.dir),
                (None, AppSource::Image(image)) => format!("pull {image}"),
            };
            rows.push(Row::new('~', &app.name, detail));
        }
        rows
    }

    fn migrations(&self) -> Vec<Row> {
        let of_app = |app: &App| {
            let command = app.migrate.as_ref()?;
            Some(Row::new(
                '~',
                &app.name,
                format!("run `{command}`, unless the database has had it"),
            ))
        };
        let apps = self.plan.apps.iter().copied();
        let (first, others): (Vec<&App>, Vec<&App>) = apps.partition(|app| comes_first(app));

        let mut rows: Vec<Row> = first.into_iter().filter_map(of_app).collect();
        for file in &self.pending_files {
            rows.push(Row::new('+', "supabase", format!("apply {file}")));
        }
        rows.extend(others.into_iter().filter_map(of_app));
        rows
    }

    fn rollouts(&self) -> Vec<Row> {
        let mut all: Vec<&Settings> = self.settings.iter().collect();
        all.sort_by_key(|settings| !comes_first(&settings.app));
        all.into_iter().map(|settings| self.rollout(settings)).collect()
    }

    fn rollout(&self, wanted: &Settings) -> Row {
        let app = &wanted.app;
        if !self.is_deployed(app) {
            return Row::new('+', &app.name, "new");
        }

        let action = if app.schedule.is_some() {
            "use the new version from the next scheduled run on"
        } else if self.runs_with(wanted) {
            let detail = "same settings; replace the running version only if the image has changed";
            return Row::new('~', &app.name, detail);
        } else if app.volumes.is_empty() {
            "replace the running version"
        } else {
            "stop the running version, then start the new one"
        };

        let stored = Settings::find(&self.running, &app.name);
        let changed = stored.map_or_default(|stored| changes(&stored, wanted));
        if changed.is_empty() {
            return Row::new('~', &app.name, action);
        }
        Row::new('~', &app.name, format!("{action}; changed: {}", changed.join(", ")))
    }

    fn is_deployed(&self, app: &App) -> bool {
        self.running.workloads().any(|it| it.app() == Some(app.name.as_str()))
    }

    /// Returns whether a deploy would keep the replicas, assuming that the build produces the image
    /// that they already run.
    fn runs_with(&self, wanted: &Settings) -> bool {
        let name = wanted.app.name.as_str();
        let Some(deployment) = self.running.deployment(name) else { return false };
        let Some(image) = deployment.template().image() else { return false };

        let objects = Objects {
            deployments: vec![deployment.clone()],
            replica_sets: self.running.replica_sets(name).cloned().collect(),
            ..Objects::default()
        };
        release::runs(&objects, &wanted.release(image, Origin::default()))
    }

    /// Load balancers get all routes of the spec, also those of applications that are not deployed.
    fn routes(&self) -> Vec<Row> {
        let mut components = self.steps.iter().filter_map(Step::component);
        if !components.any(|component| component == routes::BALANCER) {
            return Vec::new();
        }

        let changed = self.spec.fleet.apps.values().filter_map(|app| self.route(app));
        let pruned = self.to_prune.iter().filter(|app| app.route.is_some());
        changed.chain(pruned.map(|app| Row::new('-', &app.name, ""))).collect()
    }

    /// Returns how an application's route has changed; `None` if it has not, or that is not known.
    fn route(&self, app: &App) -> Option<Row> {
        let old = match Settings::find(&self.running, &app.name).map(|stored| stored.app) {
            Some(old) if old.route == app.route && old.internal == app.internal => return None,
            Some(old) => addresses(&old),
            None if self.is_deployed(app) => return None,
            None => None,
        };

        let (mark, detail) = match (old, addresses(app)) {
            (None, None) => return None,
            (None, Some(new)) => ('+', new),
            (Some(old), None) => ('-', old),
            (Some(old), Some(new)) if old == new => ('~', format!("{new}, with other settings")),
            (Some(old), Some(new)) => ('~', format!("{new}, instead of {old}")),
        };
        Some(Row::new(mark, &app.name, detail))
    }
}

/// Returns the names of what has changed since an operator's last deploy.
fn changes(stored: &Settings, wanted: &Settings) -> Vec<String> {
    let differing = |old: &BTreeMap<String, String>, new: &BTreeMap<String, String>| {
        let names = old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name));
        names.cloned().collect::<BTreeSet<_>>()
    };
    let mut names = stored.changed_keys(&wanted.app);
    names.retain(|key| key != "environment");
    let mut variables = differing(&stored.app.environment, &wanted.app.environment);
    variables.extend(differing(&stored.secrets, &wanted.secrets));
    names.extend(variables);

    for (name, differs) in [
        ("host name", stored.host != wanted.host),
        ("home site", stored.home != wanted.home),
        ("the platform's CA", stored.authorities != wanted.authorities),
    ] {
        names.extend(differs.then(|| name.to_owned()));
    }
    names
}

/// Returns the host names and the path of an application's route.
fn addresses(app: &App) -> Option<String> {
    let route = app.route.as_ref()?;
    let urls: Vec<String> = route.hosts.iter().map(|it| format!("{it}{}", route.path)).collect();
    let urls = if urls.is_empty() { route.path.clone() } else { urls.join(" ") };
    Some(if app.internal { format!("{urls} in the VPN") } else { urls })
}
