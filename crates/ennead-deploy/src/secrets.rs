//! Gives earlier versions today's secrets, so that a rollback never brings back a replaced one.
//!
//! Each version has a Secret in Kubernetes, with its secret variables and its files. Today's values
//! are those of the last deploy, in [`Settings`]: one that is only in the vault may not work yet.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::kubernetes::database_tls::SWITCHES;
use ennead_components::leaf::CA_PATH;
use ennead_kubernetes::api::Write;
use ennead_model::{App, AppName, sha256_hex};
use ennead_platform::progress::say_with_time;
use ennead_terminal::error::CommandError;
use serde_json::json;

use super::app_objects::file_key;
use super::app_objects::manifest::{self, Item, Manifest};
use super::cluster::Cluster;
use super::objects::prelude::*;
use super::objects::{Kind, Objects, Template};
use super::settings::Settings;
use crate::replaced_variables::COPY_PREFIX;

/// The length of the digest at the end of a Secret's name.
const DIGITS: usize = 16;

/// The content of a Secret, by key.
pub(super) type Values = BTreeMap<String, String>;

/// The secrets of one version.
pub(super) struct Secrets {
    pub(super) values: Values,
    /// The path in a replica for each key that holds a file.
    files: BTreeMap<String, String>,
}

/// What becomes of an earlier version's secrets.
#[derive(Default)]
pub(super) struct Renewal {
    pub(super) old: Values,
    /// Today's values, and the old ones for keys in `lacking`.
    pub(super) new: Values,
    /// The keys for which there is no value today, with the variable's name or the file's path.
    pub(super) lacking: BTreeMap<String, String>,
    /// Whether `new` has other keys or other files than today's version.
    pub(super) differs_from_today: bool,
}

impl Settings {
    /// Puts these secrets into the stored settings. Even if their deploy then fails or is killed,
    /// neither a rollback nor a deploy key brings back the values that they replace. Returns
    /// whether exactly these settings were stored already.
    pub(super) async fn store_secrets(&self, cluster: &Cluster) -> Result<bool, CommandError> {
        let name = &self.app.name;
        let objects = cluster.get(&[Kind::Secret], &format!("app={name}")).await?;
        let Some(stored) = Self::find(&objects, name) else { return Ok(false) };

        // A deploy that fails must not move the previous version to other data.
        let mut today = Secrets::of(&self.app, &self.secrets);
        let data = |app: &App| json!([app.database, app.pooling, app.cache, app.bucket]);
        if data(&self.app) != data(&stored.app) {
            today.values.retain(|variable, _| self.app.secrets.contains(variable));
        }

        let secrets = Secrets::of(&stored.app, &stored.secrets).renew(&today).new;
        if secrets == stored.secrets {
            return Ok(Self::stored_text(&objects, name) == Some(self.text().as_str()));
        }
        Self { secrets, ..stored }.store(cluster).await?;
        Ok(false)
    }
}

impl Secrets {
    pub(super) fn of(app: &App, values: &Values) -> Self {
        let files =
            app.files.keys().enumerate().map(|(index, path)| (file_key(index), path.clone()));
        Self { values: values.clone(), files: files.collect() }
    }

    /// Reads the secrets of a template's pods; `None` if they have no Secret among `objects`.
    fn of_pods(template: &Template, objects: &Objects) -> Option<Self> {
        let secret = objects.secret(template.secret()?)?;
        let keys = secret.data.iter().flat_map(BTreeMap::keys);
        let values = keys.filter_map(|key| Some((key.clone(), secret.text(key)?.to_owned())));

        let mounts = template.container()?.volume_mounts.iter().flatten();
        let files = mounts.filter(|mount| mount.name == "files");
        let files = files.filter_map(|it| Some((it.sub_path.clone()?, it.mount_path.clone())));
        Some(Self { values: values.collect(), files: files.collect() })
    }

    /// Returns the names of the variables that have other values there.
    pub(super) fn variables_that_differ(&self, other: &Values) -> Vec<String> {
        let variables = self.values.iter().filter(|(key, _)| !self.files.contains_key(*key));
        let differing = variables.filter(|(key, own)| other.get(*key).is_some_and(|it| it != *own));
        differing.map(|(key, _)| key.clone()).collect()
    }

    /// Replaces each variable with today's. A file is a setting, and stays as it was, unless it
    /// contains a replaced value: then it becomes today's file at the same path.
    pub(super) fn renew(&self, today: &Self) -> Renewal {
        let (mut new, mut lacking) = (self.values.clone(), BTreeMap::new());
        let mut replaced = Vec::new();

        for (key, old) in self.values.iter().filter(|(key, _)| !self.files.contains_key(*key)) {
            let name = key.strip_prefix(COPY_PREFIX).unwrap_or(key);
            if SWITCHES.contains(&name) {
                continue;
            }
            match today.values.get(key).or(today.values.get(name)) {
                Some(value) if value == old => continue,
                Some(value) => new.insert(key.clone(), value.clone()),
                // The platform sets some variables only while it has no public certificate.
                None if old == CA_PATH => continue,
                None => lacking.insert(key.clone(), name.to_owned()),
            };
            replaced.extend(Some(old.as_str()).filter(|old| !old.is_empty()));
        }

        for (key, path) in &self.files {
            let text = self.values.get(key);
            if text.is_some_and(|text| !replaced.iter().any(|old| text.contains(old))) {
                continue;
            }
            let same_path = today.files.iter().find(|(_, other)| *other == path);
            match same_path.and_then(|(key, _)| today.values.get(key)) {
                Some(text) => new.insert(key.clone(), text.clone()),
                None => lacking.insert(key.clone(), path.clone()),
            };
        }

        Renewal { old: self.values.clone(), differs_from_today: new != today.values, new, lacking }
    }
}

impl Renewal {
    /// Finds out which secrets the pods of a template would get today.
    pub(super) async fn of(
        cluster: &Cluster,
        app: &AppName,
        template: &Template,
    ) -> Result<Self, CommandError> {
        let objects = cluster.get(&[Kind::Secret], &format!("app={app}")).await?;
        let Some(old) = Secrets::of_pods(template, &objects) else { return Ok(Self::default()) };

        let today = Settings::load(cluster, app).await?;
        Ok(old.renew(&Secrets::of(&today.app, &today.secrets)))
    }

    /// Makes a template use the new values. They get a Secret of their own, so that replicas with
    /// the old ones are replaced, and can still restart if the new ones do not work.
    pub(super) async fn apply(
        &self,
        cluster: &Cluster,
        app: &AppName,
        template: &mut Template,
    ) -> Result<(), CommandError> {
        if self.new == self.old {
            return Ok(());
        }

        let name = format!("{app}-{:.DIGITS$}", sha256_hex(json!(self.new).to_string()));
        template.set_secret(&name);
        cluster.apply(&json!(manifest::secret(app, &name, &self.new))).await
    }
}

/// Removes replaced values from Kubernetes, once today's are in use. Only prints a failure, because
/// the application runs, and a rollback does not depend on this.
pub(super) async fn forget_old(cluster: &Cluster, app: &AppName, today: &Secrets) {
    if let Err(error) = try_to_forget(cluster, app, today).await {
        say_with_time(&format!(
            "{app}: its old secrets stay in Kubernetes until the next deploy: {}",
            error.message
        ));
    }
}

async fn try_to_forget(
    cluster: &Cluster,
    app: &AppName,
    today: &Secrets,
) -> Result<(), CommandError> {
    let kinds = [Kind::Deployment, Kind::ReplicaSet, Kind::CronJob, Kind::Secret];
    let mut objects = cluster.get(&kinds, &format!("app={app}")).await?;
    // Migrations and one-off commands lack the label.
    objects.jobs = cluster.get(&[Kind::Job], "").await?.jobs;

    let Leftovers { renewed, unused } = Leftovers::of(&objects, app, today);
    if !renewed.is_empty() {
        // Unlike `kubectl apply`, this also drops the annotation with a copy of the old values.
        let list = json!(Manifest::of(renewed));
        cluster.write(Write::Replace, &list).await?;
    }
    for name in unused {
        cluster.delete(Kind::Secret, name).await?;
    }
    Ok(())
}

/// The Secrets of an application that have values which are no longer needed.
pub(super) struct Leftovers<'a> {
    /// Those of earlier versions, with today's values.
    renewed: Vec<Item>,
    /// The names of those that no version has.
    unused: Vec<&'a str>,
}

impl<'a> Leftovers<'a> {
    /// `objects` has the application's workloads and Secrets, and all jobs.
    pub(super) fn of(objects: &'a Objects, app: &AppName, today: &Secrets) -> Self {
        let sets =
            objects.replica_sets.iter().filter(|set| set.wanted() > 0).map(Workload::template);
        let jobs = objects.jobs.iter().filter(|it| !it.has_ended()).map(Workload::template);
        let templates = objects.workloads().map(Workload::template).chain(sets).chain(jobs);
        let in_use: BTreeSet<&str> = templates.filter_map(Template::secret).collect();

        let (mut renewed, mut unused) = (Vec::new(), Vec::new());
        for name in objects.secrets.iter().map(Object::name) {
            if !is_of_version(app, name) || in_use.contains(name) {
                continue;
            }

            let mut templates = objects.replica_sets.iter().map(Workload::template);
            let template = templates.find(|template| template.secret() == Some(name));
            let Some(old) = template.and_then(|it| Secrets::of_pods(it, objects)) else {
                unused.push(name);
                continue;
            };

            // A variable keeps its name, so that a rollback knows that the version needs it.
            let Renewal { mut new, lacking, .. } = old.renew(today);
            for key in lacking.into_keys() {
                new.remove(&key);
                if !old.files.contains_key(&key) {
                    new.insert(key, String::new());
                }
            }
            if new != old.values {
                renewed.push(manifest::secret(app, name, &new));
            }
        }
        Self { renewed, unused }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.renewed.is_empty() && self.unused.is_empty()
    }
}

/// Returns whether ennead has made a Secret for a version. Others may have the same label.
fn is_of_version(app: &AppName, name: &str) -> bool {
    let digest = name.strip_prefix(&format!("{app}-")).unwrap_or_default();
    digest.len() == DIGITS && digest.chars().all(|it| it.is_ascii_hexdigit())
}

#[cfg(test)]
#[path = "secrets_tests.rs"]
mod tests;
