//! Returns to an earlier version: its image and its settings, with today's secrets.

use std::collections::BTreeSet;

use ennead_platform::progress::say_with_time;
use ennead_terminal::error::CommandError;
use serde_json::{Value, json};

use super::{ROLLED_BACK, SERVED, Versions, distinct, served};
use crate::objects::prelude::*;
use crate::objects::{Kind, Objects, ReplicaSet, Template};
use crate::rollout::TEMPLATE_HASH;
use crate::secrets::{Renewal, Secrets, Values, forget_old};
use crate::settings::Settings;
use crate::waves::Waves;

impl Versions<'_> {
    /// Returns the version whose time of deployment or commit starts with this text.
    fn choose<'o>(
        &self,
        objects: &'o Objects,
        wanted: &str,
    ) -> Result<&'o ReplicaSet, CommandError> {
        let fits = |set: &&ReplicaSet| {
            let commit = set.origin().commit;
            let is_commit =
                !commit.is_empty() && (commit.starts_with(wanted) || wanted.starts_with(&commit));
            is_commit || set.version().is_some_and(|it| it.starts_with(wanted))
        };

        let problem = match distinct(objects, objects.replica_sets.iter().filter(fits))[..] {
            [set] if !objects.is_current(set) => return Ok(set),
            [_] => format!("{} already runs version {wanted}", self.app),
            [] => format!("{} has no version {wanted:?}", self.app),
            _ => format!("{} has several versions that begin with {wanted:?}", self.app),
        };
        Err(CommandError::usage(problem)
            .hint(format!("`ennead app list {}` lists its versions", self.app)))
    }

    /// Makes later rollbacks skip the current version.
    async fn mark_faulty(&self, objects: &Objects) -> Result<(), CommandError> {
        for set in objects.replica_sets.iter().filter(|set| has_current_version(objects, set)) {
            if let Some(time) = served(set) {
                self.cluster
                    .annotate(Kind::ReplicaSet, set.name(), (ROLLED_BACK, Some(time)))
                    .await?;
            }
            self.cluster.annotate(Kind::ReplicaSet, set.name(), (SERVED, None)).await?;
        }
        Ok(())
    }

    /// Replaces the newest version, which has failed, with the last other one that served requests.
    /// That gets today's secrets if it runs with them. Waits until it serves, and returns the
    /// secrets that it has; `None` if no other version has served requests.
    pub(crate) async fn undo_deploy(&self) -> Result<Option<Values>, CommandError> {
        let Self { cluster, app, .. } = *self;
        let objects = self.fetch().await?;
        let Some(good) = last_good(&objects) else { return Ok(None) };
        self.mark_faulty(&objects).await?;

        // No problem with the secrets may keep the application from returning.
        let template = good.template();
        let renewal = Renewal::of(cluster, app, template).await.unwrap_or_default();
        let failed = objects.deployments.first().map(|it| settings(it.template()));
        self.end_failed_replica(&objects).await;

        // If nothing else differs, the new secrets have just failed.
        if renewal.new != renewal.old && failed != Some(settings(template)) {
            say_with_time(&format!("{app}: starting the previous version with the new secrets"));
            match self.switch_and_settle(template, &renewal).await {
                Ok(()) => return Ok(Some(renewal.new)),
                Err(error) => say_with_time(&error.message),
            }
        }

        say_with_time(&format!("{app}: returning to the previous version"));
        self.switch_to(template).await?;
        self.settle().await?;
        Ok(Some(renewal.old))
    }

    /// Returns to a version, or else to the last one that served requests, and waits until it
    /// serves them again. It keeps its image and its settings, but gets today's secrets.
    pub(crate) async fn return_to(&self, version: Option<&str>) -> Result<(), CommandError> {
        let app = self.app;
        self.mark_serving().await?;
        let objects = self.fetch().await?;
        let set = match version {
            Some(version) => self.choose(&objects, version)?,
            None => last_good(&objects).ok_or_else(|| {
                CommandError::usage(format!("{app} has no earlier version that served requests"))
            })?,
        };

        let renewal = Renewal::of(self.cluster, app, set.template()).await?;
        self.permit(&objects, set, &renewal)?;
        if version.is_none() {
            self.mark_faulty(&objects).await?;
        }
        if let Ok(today) = Settings::load(self.cluster, app).await {
            self.cluster.limit_finishing(&today.app).await;
        }
        self.switch_and_settle(set.template(), &renewal).await
    }

    async fn switch_and_settle(
        &self,
        template: &Template,
        renewal: &Renewal,
    ) -> Result<(), CommandError> {
        let mut template = Box::new(template.clone());
        renewal.apply(self.cluster, self.app, &mut template).await?;
        Box::pin(self.restart_with(&template)).await?;

        if renewal.new != renewal.old
            && let Ok(today) = Settings::load(self.cluster, self.app).await
        {
            forget_old(self.cluster, self.app, &Secrets::of(&today.app, &today.secrets)).await;
        }
        Ok(())
    }

    /// Fails if a version cannot get today's secrets, or if a deploy key may not return to it.
    fn permit(
        &self,
        objects: &Objects,
        set: &ReplicaSet,
        renewal: &Renewal,
    ) -> Result<(), CommandError> {
        let app = self.app;
        if !renewal.lacking.is_empty() {
            let names: BTreeSet<&str> = renewal.lacking.values().map(String::as_str).collect();
            let names = Vec::from_iter(names).join(", ");
            let message = format!("that version needs secrets that {app} no longer has: {names}");
            return Err(CommandError::blocked(message).hint(format!(
                "a rollback never restores old secrets: deploy that version's commit with the \
                 settings that [apps.{app}] had then"
            )));
        }

        let current = objects.deployments.first().map(|it| settings(&without_image(it.template())));
        let is_same = current == Some(settings(&without_image(set.template())));
        if !self.keeps_settings || is_same && !renewal.differs_from_today {
            return Ok(());
        }

        let message =
            format!("that version of {app} has other settings, which a deploy key cannot restore");
        Err(CommandError::blocked(message)
            .hint("deploy its commit again, or ask an operator to roll back"))
    }

    pub(super) async fn switch_to(&self, template: &Template) -> Result<(), CommandError> {
        let mut template = Box::new(template.clone());
        template.remove_label(TEMPLATE_HASH);
        let mut patch =
            vec![json!({ "op": "replace", "path": "/spec/template", "value": template })];

        // The workers may have less room than at the last deploy.
        let kinds = [Kind::Deployment, Kind::Secret];
        let objects = self.cluster.get(&kinds, &format!("app={}", self.app)).await?;
        if let Some(settings) =
            Settings::find(&objects, self.app).filter(|_| !objects.stops_first())
        {
            let surge = Waves::of(self.cluster, &[&settings]).await.surge();
            patch.push(json!({ "op": "replace", "path": Waves::PATH, "value": surge }));
        }
        self.cluster.patch(Kind::Deployment, self.app.as_str(), &patch.into()).await
    }
}

fn has_current_version(objects: &Objects, set: &ReplicaSet) -> bool {
    let current = objects.deployments.first().and_then(Workload::version);
    objects.is_current(set) || current.is_some() && set.version() == current
}

/// Returns the version that served requests last, except for the current one.
fn last_good(objects: &Objects) -> Option<&ReplicaSet> {
    let others = objects.replica_sets.iter().filter(|set| !has_current_version(objects, set));
    others.filter(|set| served(set).is_some()).max_by_key(|&set| served(set))
}

/// Returns a template for a comparison: without its Secret and its annotations.
fn settings(template: &Template) -> Value {
    let mut template = template.clone();
    template.remove_label(TEMPLATE_HASH);
    template.set_secret("");
    json!([template.metadata.or_empty().labels, template.spec])
}

fn without_image(template: &Template) -> Template {
    let mut template = template.clone();
    let pod = template.spec.get_or_insert_default();
    let filler = pod.init_containers.iter_mut().flatten().take(1);
    for container in pod.containers.iter_mut().take(1).chain(filler) {
        container.image = None;
    }
    template
}
