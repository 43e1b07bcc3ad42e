//! Plans the deletion of all objects of the platform. Servers come first, because the cloud refuses
//! to delete objects that are in use.

use ennead_model::plan::PLAN_FORMAT_VERSION;
use ennead_model::{CloudAction, Inventory, Plan, Step, StepId};

use super::ips_dns_and_volumes::{deletions_of_names, full_name};
use super::objects::is_ours;
use super::step::{action_id, cloud_step, server_id};

/// Returns the plan that deletes all objects of the platform in the inventory, data included. It
/// needs no permission; the command line asks the operator to confirm.
pub fn down_plan(platform: &str, inventory: &Inventory) -> Plan {
    let cloud = &inventory.cloud;
    let why = "the platform is taken down";

    let ours = cloud.servers.iter().filter(|(_, server)| is_ours(&server.labels, platform));
    let mut steps: Vec<Step> = ours
        .map(|(name, _)| {
            let action = CloudAction::DeleteServer { name: name.clone() };
            cloud_step(server_id(name, "delete"), action, Vec::new(), why)
        })
        .collect();

    let servers: Vec<StepId> = steps.iter().map(|step| step.id.clone()).collect();
    let mut delete = |kind: &str, name: &String, action: CloudAction| {
        steps.push(cloud_step(action_id(kind, name, "delete"), action, servers.clone(), why));
    };

    for name in cloud.placement_groups.keys() {
        delete("placement-group", name, CloudAction::DeletePlacementGroup { name: name.clone() });
    }
    for name in cloud.firewalls.keys() {
        delete("firewall", name, CloudAction::DeleteFirewall { name: name.clone() });
    }
    for name in cloud.volumes.keys() {
        delete("volume", name, CloudAction::DeleteVolume { name: name.clone() });
    }

    for (zone, facts) in &cloud.zones {
        for (name, _) in facts.records.iter().filter(|(_, records)| records.ours) {
            let full_name = full_name(name, zone);
            let (zone, name) = (zone.clone(), name.clone());
            delete("records", &full_name, CloudAction::DeleteRecords { zone, name });
        }
        for name in facts.aliases.keys() {
            let action = CloudAction::DeleteAlias { zone: zone.clone(), name: name.clone() };
            delete("alias", &format!("{name}.{zone}"), action);
        }
    }

    for name in cloud.networks.keys() {
        delete("network", name, CloudAction::DeleteNetwork { name: name.clone() });
    }
    for name in cloud.ssh_keys.keys() {
        delete("ssh-key", name, CloudAction::DeleteSshKey { name: name.clone() });
    }

    let after = [servers, deletions_of_names(steps.iter())].concat();
    for name in cloud.floating_ips.keys() {
        let action = CloudAction::DeleteFloatingIp { name: name.clone() };
        let id = action_id("floating-ip", name, "delete");
        steps.push(cloud_step(id, action, after.clone(), why));
    }

    // Names are deleted before their zone.
    let earlier: Vec<StepId> = steps.iter().map(|step| step.id.clone()).collect();
    for (name, _) in cloud.zones.iter().filter(|(_, facts)| facts.ours) {
        let action = CloudAction::DeleteZone { name: name.clone() };
        steps.push(cloud_step(action_id("zone", name, "delete"), action, earlier.clone(), why));
    }

    Plan {
        format_version: PLAN_FORMAT_VERSION,
        platform: platform.to_owned(),
        generation: inventory.generation(),
        steps,
        blocked: Vec::new(),
    }
}
