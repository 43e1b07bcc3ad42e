//! Plans the cloud's other objects: floating IPs and DNS names of entries, volumes, backups.
//!
//! A plan assigns a floating IP to a node only while it is unassigned, and sets a name's addresses
//! only while it has none. After that, Keepalived decides which node holds an address, and
//! `ennead node entry` on the load balancers decides which addresses a name has. A plan must not
//! override them.

use ennead_components::postgres;
use ennead_model::{
    Blocked, CloudAction, Entry, EntryDns, FloatingIpFacts, Node, ServerFacts, SiteName, Step,
    StepAction, StepId, Volume, VolumeFacts,
};

use super::cloud::{CloudPart, owner};
use super::objects::{floating_ip_labels, floating_ip_name, platform_labels, volume_name};
use super::placed_volumes::Placement;
use super::step::{action_id, cloud_step, object_id, server_id};
use super::{PlanInput, route_dns};

/// Plans floating IPs, names and volumes, after the servers' steps.
pub(super) fn plan_other_objects(input: &PlanInput<'_>, part: &mut CloudPart) {
    route_dns::plan_deletions(input, part);
    for entry in input.fleet.entries.values() {
        for site in &entry.sites {
            plan_floating_ip(input, entry, site, part);
        }
        if let Some(dns) = &entry.dns {
            plan_name(input, entry, dns, part);
        }
    }
    route_dns::plan_aliases(input, part);
    plan_dropped_names(input, part);

    for volume in input.fleet.node_volumes() {
        plan_volume(input, volume, part);
    }
    for volume in Placement::of(input).wanted(&mut part.blocked) {
        plan_volume(input, &volume, part);
    }
}

fn plan_floating_ip(input: &PlanInput<'_>, entry: &Entry, site: &SiteName, part: &mut CloudPart) {
    let platform = &input.fleet.platform;
    let name = floating_ip_name(platform, &entry.name, site);
    let Some(site_spec) = input.fleet.sites.get(site) else { return };

    let mut after = Vec::new();
    match input.inventory.cloud.floating_ips.get(&name) {
        Some(facts) if facts.home_location != site_spec.location => {
            part.blocked.push(elsewhere(&name, facts, &site_spec.location));
            return;
        }
        Some(facts) if facts.server.is_some() => return,
        Some(_) => {}
        None => {
            let action = CloudAction::CreateFloatingIp {
                name: name.clone(),
                home_location: site_spec.location.clone(),
                labels: floating_ip_labels(platform, &entry.name, site),
            };
            let id = object_id("floating-ip", &name);
            let why = format!("entry {} has no address in site {site}", entry.name);
            part.steps.push(cloud_step(id.clone(), action, Vec::new(), why));
            part.floating_ips.insert(format!("{}/{site}", entry.name), id.clone());
            after.push(id);
        }
    }

    let Some(holder) = input.fleet.holders(entry, site).next() else { return };
    after.extend(part.last_step(&holder.name));
    let server = holder.name.to_string();
    let action = CloudAction::AssignFloatingIp { name: name.clone(), server };
    let id = action_id("floating-ip", &name, "assign");
    part.steps.push(cloud_step(id.clone(), action, after, "it is assigned to no server"));
    part.holding.insert(holder.name.clone(), id);
}

fn elsewhere(name: &str, facts: &FloatingIpFacts, wanted: &str) -> Blocked {
    Blocked {
        what: format!("floating-ip/{name}"),
        why: format!(
            "its home location is {}, but the spec wants {wanted}; a floating IP cannot move",
            facts.home_location
        ),
        hint: "set the site's location back, or give the entry or the site another name".to_owned(),
        destroys: None,
    }
}

fn plan_name(input: &PlanInput<'_>, entry: &Entry, dns: &EntryDns, part: &mut CloudPart) {
    let platform = &input.fleet.platform;
    let mut after = Vec::new();
    let zones = &input.inventory.cloud.zones;
    let matching = zones.keys().filter(|zone| dns.relative_to(zone).is_some());
    let zone = match matching.max_by_key(|zone| zone.len()).or(dns.make_zone.as_ref()) {
        Some(zone) => zone.clone(),
        None => return part.blocked.push(no_zone(entry, dns)),
    };
    let Some(name) = dns.relative_to(&zone).map(str::to_owned) else { return };

    if let Some(facts) = zones.get(&zone) {
        if let Some(records) = facts.records.get(&name) {
            if !records.ours {
                part.blocked.push(taken(input, entry, dns, &zone));
            } else if records.ttl_s != Some(dns.ttl_s) {
                let action = CloudAction::SetRecordsTtl { zone, name, ttl_s: dns.ttl_s };
                let id = action_id("records", &dns.name, "ttl");
                let why = "its TTL differs from the spec";
                part.steps.push(cloud_step(id, action, Vec::new(), why));
            }
            return;
        }
    } else {
        let labels = platform_labels(platform);
        let id = object_id("zone", &zone);
        if !part.steps.iter().any(|step| step.id == id) {
            let action = CloudAction::CreateZone { name: zone.clone(), labels };
            let why = format!("{} is in none of your DNS zones at Hetzner", dns.name);
            part.steps.push(cloud_step(id.clone(), action, Vec::new(), why));
        }
        after.push(id);
    }

    let of_site = |site: &SiteName| floating_ip_name(platform, &entry.name, site);
    let floating_ips: Vec<String> = match input.fleet.preferred_site(entry) {
        Some(site) => vec![of_site(site)],
        None => entry.sites.iter().map(of_site).collect(),
    };
    let creation_id = |name: &String| object_id("floating-ip", name);
    after.extend(part.planned(floating_ips.iter().map(creation_id).collect()));
    after.extend(part.planned(vec![route_dns::deletion_id(&dns.name)]));

    let labels = platform_labels(platform);
    let action = CloudAction::CreateRecords { zone, name, ttl_s: dns.ttl_s, floating_ips, labels };
    let why = format!("users of {} need its DNS name", entry.name);
    part.late.push(cloud_step(object_id("records", &dns.name), action, after, why));
}

/// Plans the deletion of the platform's address records whose names have left the spec.
///
/// If a route has the former name of an entry, its records stay until an alias replaces them.
fn plan_dropped_names(input: &PlanInput<'_>, part: &mut CloudPart) {
    let mut wanted = input.fleet.public_hosts();
    let entries = input.fleet.entries.values();
    wanted.extend(entries.filter_map(|entry| Some(entry.dns.as_ref()?.name.as_str())));

    // An entry's new name must exist, and the aliases must point to it, before the old one goes.
    let after: Vec<StepId> = part.late.iter().map(|step| step.id.clone()).collect();
    for (zone, facts) in &input.inventory.cloud.zones {
        for (name, records) in &facts.records {
            let full_name = full_name(name, zone);
            if records.ours && !wanted.contains(full_name.as_str()) {
                let action = CloudAction::DeleteRecords { zone: zone.clone(), name: name.clone() };
                let id = action_id("records", &full_name, "delete");
                let why = "this name is no longer in the spec";
                part.late.push(cloud_step(id, action, after.clone(), why));
            }
        }
    }
}

/// Returns the full form of a name that is relative to a zone.
pub(super) fn full_name(name: &str, zone: &str) -> String {
    if name == "@" { zone.to_owned() } else { format!("{name}.{zone}") }
}

/// Returns the steps that delete DNS records. A floating IP is deleted only after them, because
/// somebody else can then rent its address.
pub(super) fn deletions_of_names<'a>(steps: impl Iterator<Item = &'a Step>) -> Vec<StepId> {
    let deletes_name = |step: &&Step| {
        let StepAction::Cloud { action } = &step.action else { return false };
        matches!(action, CloudAction::DeleteRecords { .. } | CloudAction::DeleteAlias { .. })
    };
    steps.filter(deletes_name).map(|step| step.id.clone()).collect()
}

fn no_zone(entry: &Entry, dns: &EntryDns) -> Blocked {
    Blocked {
        what: format!("records/{}", dns.name),
        why: "your Hetzner project has no DNS zone for it".to_owned(),
        hint: format!(
            "use a name in a spare domain, and set make_zone in [entries.{}] to that domain; see \
             docs/guide/production.md#your-domain",
            entry.name
        ),
        destroys: None,
    }
}

fn taken(input: &PlanInput<'_>, entry: &Entry, dns: &EntryDns, zone: &str) -> Blocked {
    let what = format!("records/{}", dns.name);
    let why = format!("this name is taken in the zone {zone}, by {}", owner(input, &what));
    Blocked::new(what, why, format!("give entries.{}.dns another name", entry.name))
}

fn plan_volume(input: &PlanInput<'_>, volume: &Volume, part: &mut CloudPart) {
    let platform = &input.fleet.platform;
    let name = volume_name(platform, &volume.name);
    let Some(node) = input.fleet.nodes.get(&volume.node) else { return };
    let Some(site) = input.fleet.site_of(node) else { return };

    let mut after = Vec::new();
    if let Some(facts) = input.inventory.cloud.volumes.get(&name) {
        let server = input.inventory.cloud.servers.get(node.name.as_str());
        // A server that is about to be deleted releases the volume.
        let is_deleted = |(name, server): (&String, &ServerFacts)| {
            Some(server.id) == facts.server
                && *name != node.name.as_str()
                && input.allow_destroy.contains(name.as_str())
        };
        let is_released = input.inventory.cloud.servers.iter().any(is_deleted);
        let facts = &VolumeFacts { server: facts.server.filter(|_| !is_released), ..facts.clone() };

        if let Some(blocked) = refuse_volume(input, &name, volume, &site.location, facts, server) {
            part.blocked.push(blocked);
            return;
        }

        if facts.size_gb < u64::from(volume.size_gb) {
            let action = CloudAction::GrowVolume { name: name.clone(), size_gb: volume.size_gb };
            let id = action_id("volume", &name, "grow");
            let (after, why) = (part.last_step(&node.name), format!("it has {} GB", facts.size_gb));
            part.steps.push(cloud_step(id.clone(), action, after.into_iter().collect(), why));
            // The order that grows the volume's file system must wait for this step.
            part.last.insert(node.name.clone(), id.clone());
            part.holding.insert(node.name.clone(), id);
        }
        if facts.server.is_some() {
            return;
        }
    } else {
        let action = CloudAction::CreateVolume {
            name: name.clone(),
            size_gb: volume.size_gb,
            location: site.location.clone(),
            labels: platform_labels(platform),
        };
        let id = object_id("volume", &name);
        part.steps.push(cloud_step(id.clone(), action, Vec::new(), "the volume does not exist"));
        part.volumes.insert(volume.name.to_string(), id.clone());
        after.push(id);
    }

    after.extend(part.last_step(&node.name));
    let action = CloudAction::AttachVolume { name: name.clone(), server: node.name.to_string() };
    let id = action_id("volume", &name, "attach");
    let why = format!("it is not attached to {}", node.name);
    part.steps.push(cloud_step(id.clone(), action, after, why));
    part.last.insert(node.name.clone(), id.clone());
    part.holding.insert(node.name.clone(), id);
}

/// The part of the spec that asks for a volume.
#[derive(Clone, Copy)]
enum Origin<'a> {
    Disk,
    Database,
    Scratch,
    /// The first application that names it.
    App(&'a str),
}

impl<'a> Origin<'a> {
    fn of(input: &PlanInput<'a>, volume: &Volume) -> Self {
        let mut apps = input.fleet.apps.values();
        if let Some(app) = apps.find(|app| app.volumes.contains_key(&volume.name)) {
            return Self::App(app.name.as_str());
        }

        if input.fleet.scratch_volumes.contains(volume) {
            return Self::Scratch;
        }

        let of_database = postgres::volumes(input.fleet, &input.options.postgres);
        if of_database.contains(volume) { Self::Database } else { Self::Disk }
    }
}

/// Returns why an existing volume cannot match the spec, if there is a reason. `server` is its
/// node's server.
fn refuse_volume(
    input: &PlanInput<'_>,
    name: &str,
    volume: &Volume,
    location: &str,
    facts: &VolumeFacts,
    server: Option<&ServerFacts>,
) -> Option<Blocked> {
    let what = format!("volume/{name}");
    let origin = Origin::of(input, volume);

    if facts.location != location {
        let why = format!(
            "it is in {}, but its node is in {location}; a volume cannot move",
            facts.location
        );
        let (node, there) = (&volume.node, &facts.location);
        let hint = match origin {
            Origin::Disk => format!(
                "set disks.{}.node to a node in {there}, or give the disk another name",
                volume.name
            ),
            Origin::Database | Origin::Scratch => {
                format!("keep {node} in {there}, or give the node another name")
            }
            Origin::App(_) => "see docs/guide/storage.md#move-to-another-location".to_owned(),
        };
        return Some(Blocked::new(what, why, hint));
    }

    if facts.size_gb > u64::from(volume.size_gb) {
        let (has, wanted) = (facts.size_gb, volume.size_gb);
        let why = format!("it has {has} GB, but the spec wants {wanted}; a volume cannot shrink");
        let key = match origin {
            Origin::Disk => format!("disks.{}.size_gb", volume.name),
            Origin::Database => "components.postgres.disk_gb".to_owned(),
            Origin::App(app) => format!("apps.{app}.volumes.{}.size_gb", volume.name),
            Origin::Scratch => {
                let hint = format!(
                    "set components.postgres.expected_gb back; for a smaller volume, remove that \
                     setting, run `ennead up --confirm {name}`, and set it again"
                );
                return Some(Blocked::new(what, why, hint));
            }
        };
        return Some(Blocked::new(what, why, format!("set {key} back to {has}")));
    }

    let attached = facts.server.filter(|at| server.is_none_or(|server| server.id != *at))?;
    let why = format!(
        "it is attached to the server with ID {attached}, but the spec wants {}; detaching it from a \
         running system loses unwritten data",
        volume.node
    );
    let detach = "unmount and detach it, then run the same command again";
    let hint = match origin {
        Origin::Disk => format!("set disks.{}.node back, or {detach}", volume.name),
        Origin::Database | Origin::Scratch | Origin::App(_) => detach.to_owned(),
    };
    Some(Blocked::new(what, why, hint))
}

/// Plans whether the cloud backs up a node's disk, after its server's steps.
pub(super) fn plan_backups(
    input: &PlanInput<'_>,
    node: &Node,
    facts: Option<&ServerFacts>,
    part: &mut CloudPart,
) {
    let has_backups = facts.is_some_and(|facts| facts.backups);
    if has_backups == node.backups {
        return;
    }

    let name = &node.name;
    if !node.backups && !input.allow_destroy.contains(name) {
        part.blocked.push(Blocked {
            what: format!("server/{name}"),
            why: "the spec wants no backups of it, and disabling them deletes the existing ones"
                .to_owned(),
            hint: format!(
                "set backups = true, or permit the loss with `ennead up --confirm {name}`"
            ),
            destroys: Some(name.to_string()),
        });
    }

    let action = CloudAction::SetBackups { server: name.to_string(), enabled: node.backups };
    let after = part.last_step(name).into_iter().collect();
    let id = server_id(name.as_str(), "backups");
    let why = if node.backups { "it has no backups" } else { "its backups are no longer wanted" };
    part.steps.push(cloud_step(id.clone(), action, after, why));
    part.holding.insert(name.clone(), id);
}

/// Plans the deletion of floating IPs and volumes that are no longer in the spec. Each deletion is
/// blocked until the operator names the object, because its address or data cannot be restored.
pub(super) fn plan_dropped_objects(
    input: &PlanInput<'_>,
    part: &CloudPart,
) -> (Vec<Step>, Vec<Blocked>) {
    let fleet = input.fleet;
    let cloud = &input.inventory.cloud;
    let (mut steps, mut blocked) = (Vec::new(), Vec::new());

    let addresses = fleet.entries.values().flat_map(|entry| {
        entry.sites.iter().map(|site| floating_ip_name(&fleet.platform, &entry.name, site))
    });
    let addresses: Vec<String> = addresses.collect();
    let volumes: Vec<String> =
        fleet.all_volumes().map(|(name, _)| volume_name(&fleet.platform, name)).collect();

    let dropped = cloud.floating_ips.iter().filter(|(name, _)| !addresses.contains(*name));
    let dropped = dropped.map(|(name, facts)| {
        let lost = format!(
            "its address {} is lost, and clients that use it can no longer connect",
            facts.ip
        );
        ("floating-ip", name, lost, CloudAction::DeleteFloatingIp { name: name.clone() })
    });
    let data = cloud.volumes.iter().filter(|(name, _)| !volumes.contains(*name));
    let data = data.map(|(name, _)| {
        let action = CloudAction::DeleteVolume { name: name.clone() };
        ("volume", name, "its data is lost".to_owned(), action)
    });

    let names = deletions_of_names(part.steps.iter().chain(&part.late));
    for (kind, name, lost, action) in dropped.chain(data) {
        let why = format!("it is no longer in the spec; {lost}");
        if !input.allow_destroy.contains(name.as_str()) {
            blocked.push(Blocked {
                what: format!("{kind}/{name}"),
                why: format!("{why}: deleting it cannot be undone"),
                hint: format!(
                    "put it back into the spec (a new name is a new {}), or permit the loss with \
                     `ennead up --confirm {name}`",
                    if kind == "volume" { "volume" } else { "address" }
                ),
                destroys: Some(name.clone()),
            });
        }

        steps.push(cloud_step(action_id(kind, name, "delete"), action, names.clone(), why));
    }
    (steps, blocked)
}
