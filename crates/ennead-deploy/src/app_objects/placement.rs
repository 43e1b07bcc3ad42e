//! Where an application's pods run.

use ennead_components::kubernetes::placement::{
    HOME_ANNOTATION, SITE, SKEW_ANNOTATION, has_standby,
};
use ennead_kubernetes::objects::annotate;
use ennead_model::{App, Home};
use k8s_openapi::api::core::v1::{
    NodeAffinity, NodeSelectorRequirement, NodeSelectorTerm, PodSpec, PreferredSchedulingTerm,
    TopologySpreadConstraint,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::manifest::{app_labels, selector, words};

pub(super) const NODE: &str = "kubernetes.io/hostname";

/// Makes a pod start at home if a worker there has room. `scheduler.yaml` lets this outweigh
/// everything else.
pub(super) fn prefer(pod: &mut PodSpec, home: &Home) {
    let values = Some(words(&[home.site.as_str()]));
    let site = NodeSelectorRequirement { key: SITE.into(), operator: "In".into(), values };
    let preference = NodeSelectorTerm { match_expressions: Some(vec![site]), match_fields: None };
    let preferred = vec![PreferredSchedulingTerm { weight: 100, preference }];
    pod.affinity.get_or_insert_default().node_affinity = Some(NodeAffinity {
        preferred_during_scheduling_ignored_during_execution: Some(preferred),
        ..Default::default()
    });
}

/// Spreads the replicas of a pod's template over workers, and over sites unless they have a home.
pub(super) fn spread(metadata: &mut ObjectMeta, pod: &mut PodSpec, app: &App, home: Option<&Home>) {
    let over = |key: &str| TopologySpreadConstraint {
        max_skew: 1,
        topology_key: key.to_owned(),
        when_unsatisfiable: "ScheduleAnyway".into(),
        label_selector: Some(selector(app_labels(&app.name))),
        match_label_keys: Some(words(&["pod-template-hash"])),
        ..Default::default()
    };

    let mut sites = over(SITE);
    if let Some(home) = home {
        annotate(metadata, HOME_ANNOTATION, home.site.as_str());
        if has_standby(home, app) {
            // This only keeps the replicas from all being in one site. A site without a usable
            // worker does not count.
            let skew = app.replicas - 1;
            annotate(metadata, SKEW_ANNOTATION, &skew.to_string());
            sites.max_skew = skew.cast_signed();
            sites.when_unsatisfiable = "DoNotSchedule".into();
            sites.node_taints_policy = Some("Honor".into());
        }
    }

    pod.topology_spread_constraints = Some(vec![over(NODE), sites]);
}
