//! Compares applications with the platform in one request to a node, and changes nothing.
//!
//! Whatever it cannot confirm counts as changed: a rollout then repairs it, or says why it cannot.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ennead_components::home::LOCK_PATH;
use ennead_components::registry::PORT;
use ennead_host::{Agent, clock, files};
use ennead_kubernetes::api::{Selector, items};
use ennead_model::{AppName, Node, components};
use ennead_platform::database::other_version;
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use futures::future::{join, join_all};
use jiff::SignedDuration;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::app_objects::{self, Release};
use crate::cluster::{Cluster, first_to_answer, open_here};
use crate::objects::prelude::*;
use crate::objects::{Deployment, Kind, Objects};
use crate::oci::MANIFEST_TYPE;
use crate::release::{self, Version};
use crate::secrets::{Leftovers, Secrets};
use crate::settings::Settings;
use crate::{listing, migration, registries};

const KINDS: [Kind; 9] = [
    Kind::Deployment,
    Kind::ReplicaSet,
    Kind::CronJob,
    Kind::Job,
    Kind::Service,
    Kind::Secret,
    Kind::PodDisruptionBudget,
    Kind::NetworkPolicy,
    Kind::Node,
];
/// How long a node of the control plane has to itself, before the next one is asked too.
const HEAD_START: Duration = Duration::from_secs(5);
/// How long a worker may take to pull an image, and to report that it has.
const PULLED_WITHIN: SignedDuration = SignedDuration::from_mins(2);

/// What a node has found.
#[derive(Default, Serialize, Deserialize)]
pub struct Survey {
    /// All applications that ennead has deployed.
    pub(crate) deployed: BTreeSet<String>,
    /// Those whose settings are the same, and whose database, if any, is ready for them.
    pub(crate) prepared: BTreeSet<AppName>,
    /// Those for which a deploy has nothing to do.
    pub(crate) unchanged: BTreeSet<AppName>,
    /// Whether the platform's lock was taken. A rollout whose operator is gone may then have yet to
    /// replace an application that looks unchanged.
    pub(crate) is_locked: bool,
}

/// Has a node of the control plane compare these versions, and returns a connection to it.
pub(crate) async fn ask(
    session: &Session,
    versions: &[Version],
) -> Result<(Cluster, Survey), CommandError> {
    let input = json!(versions).to_string();
    let asked = first_to_answer(session, HEAD_START, |node| ask_node(session, node, &input));
    let (node, survey) = Box::pin(asked).await?;

    let survey = survey.ok_or_else(|| other_version(&node.name))?;
    let balancers = session.running(components::HAPROXY).await?;
    Ok((Cluster::through(session, node, &balancers), survey))
}

/// The survey is `None` if the node's ennead does not know the request.
async fn ask_node(
    session: &Session,
    node: &Node,
    input: &str,
) -> Result<Option<Survey>, CommandError> {
    let output = session.pool().run(&node.name, &Agent::Survey.command().stdin(input)).await;
    let output = output.or_exit(Exit::ApplyFailed)?;
    match serde_json::from_slice::<Result<Survey, CommandError>>(&output.stdout) {
        Ok(answer) => answer.map(Some),
        Err(_) if output.success() || output.status == Exit::Usage as i32 => Ok(None),
        Err(_) => Err(CommandError::failed(output.stderr_tail())),
    }
}

/// Compares versions with the platform, on this node of the control plane. The whole result is the
/// answer for the operator.
pub async fn serve(versions: &[Version]) -> Result<Survey, CommandError> {
    let (gateway, cluster) = open_here()?;
    Box::pin(Survey::of(&cluster, &gateway.registries, versions)).await
}

impl Survey {
    pub(crate) async fn of(
        cluster: &Cluster,
        registries: &[Ipv4Addr],
        versions: &[Version],
    ) -> Result<Self, CommandError> {
        let is_locked = files::try_lock(LOCK_PATH.into()).or_exit(Exit::Internal)?.is_none();
        let (live, stored) = join(
            cluster.list(&KINDS, Selector::default()),
            stored_images(cluster, registries, versions),
        )
        .await;
        let live = live?;
        let all = Objects::of(&live);
        let mut survey = Self { deployed: listing::deployed(&all), is_locked, ..Self::default() };

        let databases = versions.iter().map(|version| {
            let Version { settings, .. } = version;
            let is_same =
                Settings::stored_text(&all, &settings.app.name) == Some(settings.text().as_str());
            // With other settings, the password may be wrong.
            async move {
                if is_same { migration::is_done(cluster, &version.release()).await } else { None }
            }
        });
        let databases = join_all(databases.collect::<Vec<_>>()).await;

        for (version, is_migrated) in versions.iter().zip(databases) {
            let (Some(is_migrated), name) = (is_migrated, &version.settings.app.name) else {
                continue;
            };
            survey.prepared.insert(name.clone());
            if is_migrated && stored.contains(name) && runs(&live, &version.release()) {
                survey.unchanged.insert(name.clone());
            }
        }
        Ok(survey)
    }
}

/// Returns whether Kubernetes has all that a rollout of this release leaves, and nothing that it
/// removes.
fn runs(live: &[Value], release: &Release<'_>) -> bool {
    let app = release.app;
    let is_own = |object: &&Value| {
        object["metadata"]["labels"]["app"] == app.name.as_str()
            || [Kind::Job, Kind::Node].iter().any(|kind| object["kind"] == json!(kind))
    };
    let own = Objects::of(&live.iter().filter(is_own).cloned().collect::<Vec<_>>());

    let service = app_objects::service(app).filter(|_| app.schedule.is_none()).map(|it| json!(it));
    let manifest = json!(app_objects::manifest(release));
    // The fingerprint covers a cron job, in which Kubernetes rewrites quantities.
    let wanted = items(&manifest).iter().filter(|it| it["kind"] != json!(Kind::CronJob));
    let has_all = wanted.chain(&service).all(|wanted| live.iter().any(|it| is_as(it, wanted)));

    let is_settled = |deployment: &Deployment| {
        let since = app_objects::version_at(clock::now() - PULLED_WITHIN);
        deployment.version().is_some_and(|version| version < since.as_str())
    };
    let lacks_image = own.deployments.first().is_some_and(is_settled)
        && release::are_images_known(&own)
        && !release::workers_without_image(&own, release).is_empty();

    has_all
        && release::runs(&own, release)
        && own.deployments.len() + own.cron_jobs.len() == 1
        && own.services.len() == usize::from(service.is_some())
        && !lacks_image
        && Leftovers::of(&own, &app.name, &Secrets::of(app, &release.secrets)).is_empty()
}

/// Returns whether a live object has all fields of the wanted one.
///
/// This compares JSON, because Kubernetes fills in defaults at every depth, so typed objects are
/// never equal. A list of fields to compare would miss each field that a manifest gains later.
fn is_as(live: &Value, wanted: &Value) -> bool {
    let mut wanted = wanted.clone();
    let Some(fields) = wanted.as_object_mut() else { return false };
    // A list names the version once, for all its items.
    fields.remove("apiVersion");
    if let Some(Value::Object(mut texts)) = fields.remove("stringData") {
        for text in texts.values_mut() {
            *text = STANDARD.encode(text.as_str().unwrap_or_default()).into();
        }
        fields.insert("data".to_owned(), texts.into());
    }
    contains(live, &wanted)
}

fn contains(live: &Value, wanted: &Value) -> bool {
    match (wanted, live) {
        (Value::Object(fields), _) => fields.iter().all(|(key, it)| contains(&live[key], it)),
        (Value::Array(wanted), Value::Array(live)) => {
            live.len() == wanted.len() && live.iter().zip(wanted).all(|(a, b)| contains(a, b))
        }
        _ => live == wanted,
    }
}

/// Returns the applications whose images are in all registries that answer, if any does.
async fn stored_images<'a>(
    cluster: &Cluster,
    registries: &[Ipv4Addr],
    versions: &'a [Version],
) -> BTreeSet<&'a AppName> {
    let digest =
        |version: &'a Version| Some((&version.settings.app.name, version.image.split_once('@')?.1));
    let images: Vec<(&AppName, &str)> = versions.iter().filter_map(digest).collect();
    if images.is_empty() {
        return BTreeSet::new();
    }

    let ask = |registry: &Ipv4Addr| {
        let url = |(app, digest): &(&AppName, &str)| {
            format!("https://{registry}:{PORT}/v2/{app}/manifests/{digest}")
        };
        let urls = images.iter().map(url).collect();
        registries::exist(cluster.host.as_ref(), urls, MANIFEST_TYPE)
    };
    let answers = join_all(registries.iter().map(ask).collect::<Vec<_>>()).await;
    let answers: Vec<Vec<bool>> = answers.into_iter().flatten().collect();

    let mut stored = BTreeSet::new();
    for (index, (app, _)) in images.iter().enumerate() {
        if !answers.is_empty() && answers.iter().all(|exist| exist.get(index) == Some(&true)) {
            stored.insert(*app);
        }
    }
    stored
}
