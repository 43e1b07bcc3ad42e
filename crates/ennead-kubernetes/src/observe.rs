//! Observes the cluster through its control plane.

use ennead_components::component::ComponentError;
use ennead_components::kubernetes::status::{AppStatus, PodStatus, Status};
use ennead_host::Host;

use crate::api::{Api, Kind, Selector};
use crate::objects::prelude::*;
use crate::objects::{Objects, Pod, timestamp};

pub async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    let (api, kinds) = (Api::of(host)?, [Kind::Pod, Kind::Deployment, Kind::CronJob, Kind::Job]);
    let mut status = status_of(&api.get(&kinds, Selector::EVERYWHERE).await?);

    // Events are many, and only an unfinished run makes others be skipped.
    if status.apps.values().any(|app| app.run_failed.is_some() && !app.runs.is_empty()) {
        let skips = Selector { fields: "reason=JobAlreadyActive", ..Selector::EVERYWHERE };
        for event in api.get(&[Kind::Event], skips).await?.events {
            let name = event.name().to_owned();
            let app =
                status.apps.entry(event.involved_object.name.unwrap_or_default()).or_default();
            app.skipped.extend(event.last_timestamp.map(|time| (name, timestamp(&time))));
        }
    }
    Ok(status)
}

fn why_unhealthy(pod: &Pod) -> Option<&str> {
    // It need not be ready while it finishes its work.
    if pod.ends().is_some_and(|end| end > ennead_host::clock::now()) {
        return None;
    }

    match pod.phase() {
        "Succeeded" => None,
        "Running" if pod.statuses().iter().all(|it| it.ready) => None,
        "Running" => Some("not ready"),
        other => Some(other),
    }
}

fn status_of(all: &Objects) -> Status {
    let mut status = Status::default();
    for pod in &all.pods {
        let (namespace, name) = (pod.metadata.namespace.or_empty(), pod.name());
        let unhealthy = why_unhealthy(pod).map(|why| format!("{namespace}/{name} ({why})"));
        status.unhealthy_pods.extend(unhealthy);
        let Some(app) = app_of(&mut status, pod) else { continue };
        app.pods.insert(name.to_owned(), pod_status(pod));
    }

    for deployment in &all.deployments {
        let (name, ready, wanted) = (deployment.name(), deployment.ready(), deployment.wanted());
        if ready < wanted {
            status.short_of_replicas.push(format!("{name} ({ready} of {wanted} ready)"));
        }
        let Some(app) = app_of(&mut status, deployment) else { continue };
        *app.replicas.get_or_insert(0) += wanted;
        *app.available.get_or_insert(0) += deployment.available();
    }

    for cron_job in &all.cron_jobs {
        let Some(app) = app_of(&mut status, cron_job) else { continue };
        let runs = all.jobs.iter().filter(|job| job.app() == Some(cron_job.name()));
        let last_failure = runs.filter(|job| job.has_failed()).filter_map(JobExt::started).max();
        let last_success = cron_job.status.or_empty().last_successful_time.as_ref();
        app.run_failed = Some(last_failure > last_success.map(timestamp));
    }

    for job in all.jobs.iter().filter(|job| !job.has_ended()) {
        let Some(app) = app_of(&mut status, job) else { continue };
        app.runs.extend(job.started().map(|time| (job.name().to_owned(), time)));
    }
    status
}

fn app_of<'a>(status: &'a mut Status, object: &dyn Object) -> Option<&'a mut AppStatus> {
    Some(status.apps.entry(object.app()?.to_owned()).or_default())
}

fn pod_status(pod: &Pod) -> PodStatus {
    let containers = pod.statuses();
    let mut ends = containers.iter().filter_map(|it| it.last_state.or_empty().terminated.as_ref());
    PodStatus {
        restarts: containers.iter().map(|it| it.restart_count.unsigned_abs()).sum(),
        is_evicted: pod.status.or_empty().reason.or_empty() == "Evicted",
        ran_out_of_memory: ends.any(|end| end.reason.or_empty() == "OOMKilled"),
    }
}

#[cfg(test)]
mod tests {
    use ennead_components::status::{InstanceStatus as _, Metrics};
    use ennead_host::FakeHost;
    use jiff::Timestamp;
    use serde_json::{Value, json};

    use super::*;

    fn object(kind: &str, name: &str, status: &Value) -> Value {
        let labels = json!({ "app": name.split('-').next() });
        let metadata = json!({ "namespace": "default", "name": name, "labels": labels });
        json!({ "kind": kind, "metadata": metadata, "spec": { "replicas": 2 }, "status": status })
    }

    #[tokio::test]
    async fn one_list_gives_the_warnings_and_the_metrics() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let killed = json!([{ "restartCount": 3, "lastState": { "terminated": { "reason": "OOMKilled" } } }]);
        let failed = json!({ "type": "Failed", "status": "True" });
        let items = [
            object("Deployment", "web", &json!({ "readyReplicas": 1, "availableReplicas": 1 })),
            object("Pod", "web-1", &json!({ "phase": "Running", "containerStatuses": killed })),
            object("CronJob", "mail", &json!({ "lastSuccessfulTime": at(1) })),
            object("Job", "mail-2", &json!({ "startTime": at(2), "conditions": [failed] })),
            object("Job", "mail-3", &json!({ "startTime": at(3) })),
        ];
        let event = json!({
            "kind": "Event", "involvedObject": { "name": "mail" }, "lastTimestamp": at(4),
        });
        let host = FakeHost::new("n1").answer("sh", 0, &json!({ "items": items }).to_string());
        let host = host.answer("sh", 0, &json!({ "items": [event] }).to_string());

        let (status, mut metrics) = (observe(&host).await.unwrap(), Metrics::default());
        status.metrics(&mut metrics);

        assert_eq!(status.short_of_replicas, ["web (1 of 2 ready)"]);
        assert_eq!(status.warnings("n1"), ["unhealthy pods: default/web-1 (not ready)"]);
        let expected = r#"ennead_app_out_of_memory{app="web",pod="web-1"} 1
ennead_app_replicas_available{app="web"} 1
ennead_app_replicas{app="web"} 2
ennead_app_restarts_total{app="web",pod="web-1"} 3
ennead_app_run_failed{app="mail"} 1
ennead_app_run_skipped_seconds{app="mail",event=""} 4
ennead_app_run_started_seconds{app="mail",run="mail-3"} 3
"#;
        assert_eq!(metrics.to_string(), expected);
    }
}
