//! Plans DNS records for the host names of routes.
//!
//! They are CNAME records that point to the entry's name, so they follow it when a site is lost or
//! out of use. A name that already has other records is left alone: it may still point to the old
//! host of an application that is moving here.

use ennead_components::haproxy;
use ennead_model::entry::relative;
use ennead_model::{Blocked, CloudAction, EntryDns, StepId, wildcard_domain};

use super::PlanInput;
use super::cloud::CloudPart;
use super::objects::platform_labels;
use super::step::{action_id, cloud_step, object_id};

/// Returns the ID of the step that deletes the CNAME record of a full name.
pub(super) fn deletion_id(name: &str) -> StepId {
    action_id("alias", name, "delete")
}

/// Plans the deletion of records that no route needs. An entry can take over such a name only after
/// that.
pub(super) fn plan_deletions(input: &PlanInput<'_>, part: &mut CloudPart) {
    let wanted = wanted(input);
    for (zone, facts) in &input.inventory.cloud.zones {
        for name in facts.aliases.keys() {
            let host = format!("{name}.{zone}");
            if !wanted.contains(&host.as_str()) {
                let action = CloudAction::DeleteAlias { zone: zone.clone(), name: name.clone() };
                let why = "no route needs this record";
                part.steps.push(cloud_step(deletion_id(&host), action, Vec::new(), why));
            }
        }
    }
}

/// Plans the missing records, after the steps of the entries.
pub(super) fn plan_aliases(input: &PlanInput<'_>, part: &mut CloudPart) {
    if input.options.haproxy.acme_contact.is_some() {
        let names = haproxy::public_names(input.fleet).into_iter();
        let wildcards = names.filter(|name| wildcard_domain(name).is_some());
        part.blocked.extend(wildcards.filter(|name| zone_of(input, name).is_none()).map(no_zone));
    }

    let Some(target) = target(input) else { return };
    for host in wanted(input) {
        // A zone's own name cannot have a CNAME record.
        let Some((zone, name)) = zone_of(input, host).filter(|(_, name)| *name != "@") else {
            continue;
        };
        let facts = input.inventory.cloud.zones.get(zone);
        if facts.is_some_and(|facts| {
            facts.occupied.contains(name) || facts.aliases.get(name) == Some(&target.name)
        }) {
            continue;
        }

        let needs = [object_id("zone", zone), object_id("records", &target.name)];
        let planned = part.steps.iter().chain(&part.late).map(|step| step.id.clone());
        let after = planned.filter(|id| needs.contains(id)).collect();

        let action = CloudAction::SetAlias {
            zone: zone.to_owned(),
            name: name.to_owned(),
            target: target.name.clone(),
            ttl_s: target.ttl_s,
            labels: platform_labels(&input.fleet.platform),
        };
        let why = "a route has this name";
        part.late.push(cloud_step(object_id("alias", host), action, after, why));
    }
}

/// Returns the name of the first entry of the load balancers.
fn target<'a>(input: &PlanInput<'a>) -> Option<&'a EntryDns> {
    let entries = input.fleet.entries.values();
    entries
        .filter(|entry| entry.component == *haproxy::COMPONENT.name)
        .find_map(|entry| entry.dns.as_ref())
}

/// Returns the full names that should point to the entry's.
fn wanted<'a>(input: &PlanInput<'a>) -> Vec<&'a str> {
    let names = || input.fleet.entries.values().filter_map(|entry| entry.dns.as_ref());
    let is_alias = |host: &&str| target(input).is_some() && names().all(|dns| dns.name != *host);
    input.fleet.public_hosts().into_iter().filter(is_alias).collect()
}

/// Returns the zone of a name, which exists or will be created, and the name relative to it.
fn zone_of<'a>(input: &PlanInput<'a>, name: &'a str) -> Option<(&'a str, &'a str)> {
    let new_zones =
        input.fleet.entries.values().filter_map(|entry| entry.dns.as_ref()?.make_zone.as_ref());
    let zones = input.inventory.cloud.zones.keys().chain(new_zones);
    let zones = zones.filter_map(|zone| Some((zone.as_str(), relative(name, zone)?)));
    zones.max_by_key(|(zone, _)| zone.len())
}

fn no_zone(wildcard: &str) -> Blocked {
    let why = "your Hetzner project has no DNS zone for it, so the CA's DNS challenge cannot be \
               answered";
    let hint = "list the names in `host` one by one, or see docs/guide/production.md#your-domain";
    Blocked::new(format!("certificate/{wildcard}"), why, hint)
}
