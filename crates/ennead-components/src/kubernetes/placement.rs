//! Where an application's pods run.

use ennead_model::{App, Home};
use serde_json::{Value, json};

const SITE: &str = "topology.kubernetes.io/zone";
const NODE: &str = "kubernetes.io/hostname";
/// The annotation of pods that tells `spread.rs` their home site.
const HOME_ANNOTATION: &str = "ennead/home";
/// The annotation that tells `spread.rs` the `maxSkew` of the sites, if one of the pods is a
/// standby in another site.
const SKEW_ANNOTATION: &str = "ennead/site-skew";

/// Returns whether one of an application's replicas runs outside its home site, in case all others
/// are lost.
pub fn has_standby(home: &Home, app: &App) -> bool {
    home.needs_standby && app.replicas > 1 && app.schedule.is_none()
}

/// Makes a pod start at home if a worker there has room. `scheduler.yaml` lets this outweigh
/// everything else.
pub(super) fn prefer(pod: &mut Value, home: &Home) {
    let site =
        json!({ "matchExpressions": [{ "key": SITE, "operator": "In", "values": [home.site] }] });
    let preferred = json!([{ "weight": 100, "preference": site }]);
    pod["affinity"] =
        json!({ "nodeAffinity": { "preferredDuringSchedulingIgnoredDuringExecution": preferred } });
}

/// Spreads the replicas of a pod's template over workers, and over sites unless they have a home.
pub(super) fn spread(template: &mut Value, app: &App, home: Option<&Home>) {
    let over = |key: &str| {
        json!({
            "maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": { "matchLabels": { "app": app.name } }, "matchLabelKeys": ["pod-template-hash"],
        })
    };

    let mut sites = over(SITE);
    if let Some(home) = home {
        template["metadata"]["annotations"][HOME_ANNOTATION] = home.site.as_str().into();
        if has_standby(home, app) {
            // This only keeps the replicas from all being in one site. A site without a usable
            // worker does not count.
            let skew = app.replicas - 1;
            template["metadata"]["annotations"][SKEW_ANNOTATION] = skew.to_string().into();
            sites["maxSkew"] = skew.into();
            sites["whenUnsatisfiable"] = "DoNotSchedule".into();
            sites["nodeTaintsPolicy"] = "Honor".into();
        }
    }

    template["spec"]["topologySpreadConstraints"] = json!([over(NODE), sites]);
}
