//! Plans operations that recover lost data.
//!
//! A restored database is built beside the running one and replaces it only when it is complete.
//! The node reports the progress, so running the same command again continues an interrupted
//! restore. `restore/cluster.rs` of `ennead-backup` lists the steps, and what a crash
//! leaves at each.

use ennead_components::backup::arguments::{Restore, Target, goal};
use ennead_components::backup::names::RESTORE_UNIT;
use ennead_components::backup::{self, Store, repositories};
use ennead_components::postgres::{self, Alone, HandOver, Late};
use ennead_components::{ALL, ComponentAction as _, Context, InstanceStatus as _, Subject, etcd};
use ennead_model::{
    Blocked, CloudAction, ComponentName, Condition, Gate, Known, Node, NodeName, Plan, Role,
    ServerFacts, Step, StepAction, components,
};

use super::PlanInput;
use super::sequence::{Gates, Steps};
use super::update_and_maintenance::{current_fleet, part};

/// Timeout in seconds for restoring a large backup.
const RESTORE_S: u32 = ennead_components::COPY_DEADLINE_S;
/// Timeout in seconds for switching a server off.
const POWER_OFF_S: u32 = 120;

/// Restores the whole database to an earlier time, or to the newest WAL in a repository.
pub fn restore_plan(input: &PlanInput<'_>, target: Option<Target>) -> Plan {
    let fleet = current_fleet(input, ALL);
    let mut steps = Steps::new(input, &fleet);
    let databases = databases(&mut steps);
    let goal = goal(target);
    // Any of them may have an interrupted restore, which must not begin again.
    for node in &databases {
        steps.require_status(components::BACKUP, node);
    }
    if !steps.blocked.is_empty() {
        return steps.plan();
    }

    let Some(Leader { node: leader, is_restored, leads }) =
        choose_leader(&steps, &databases, &goal)
    else {
        return steps.plan();
    };

    let others: Vec<&Node> = databases.into_iter().filter(|it| it.name != leader.name).collect();
    for node in &others {
        // If it is the primary, it has continued with the old data.
        if is_restored && !leads && steps.may_lead(components::POSTGRES, node) {
            steps.require_status(components::POSTGRES, node);
            return steps.plan();
        }
    }
    let restore = Restore::of(&steps.context, target);

    steps.why = format!("the database goes back to {goal}");
    if !is_restored {
        steps.run(leader, &backup::Action::BeginRestore(restore.clone()));
        steps.run(leader, &backup::Action::FinishRestore(restore.clone())).after(has_ended(leader));
    }

    if !is_restored || !leads {
        // Stop the primary last, or a replica would take over.
        for node in &others {
            steps.run(node, &backup::Action::StopDatabase(restore.clone()));
        }
        steps.run(leader, &backup::Action::ReplaceDatabase(restore.clone()));
    }

    "the restored database may have older passwords".clone_into(&mut steps.why);
    let roles = vec![postgres::bootstrap()];
    let order = steps.one_time_order(&leader.name, components::POSTGRES, roles);
    steps.send(leader, "set-passwords", order);

    "it follows the restored database".clone_into(&mut steps.why);
    for node in &others {
        steps.run(node, &backup::Action::StartDatabase(restore.clone()));
    }

    for node in &others {
        steps.run(node, &postgres::Action::CatchUp);
    }

    // Only now: a backup reads from a replica, which until then may be on the abandoned timeline.
    "the restored database needs new backups".clone_into(&mut steps.why);
    for (node, backup) in full_backups(&steps) {
        steps.run(node, &backup);
    }

    "the restore is finished".clone_into(&mut steps.why);
    steps.run(leader, &backup::Action::CleanUp(restore));
    steps.plan()
}

/// The node on which the database is restored.
struct Leader<'a> {
    node: &'a Node,
    /// Whether an interrupted run has already put the restored database in place.
    is_restored: bool,
    /// Whether it is the primary now.
    leads: bool,
}

/// Chooses the node on which the database is restored; `None` if there are no nodes.
fn choose_leader<'a>(steps: &Steps<'_>, databases: &[&'a Node], goal: &str) -> Option<Leader<'a>> {
    let Context { fleet, inventory, .. } = steps.context;
    let has_primary = databases.iter().any(|node| steps.leads(components::POSTGRES, node));

    let mut candidates = Vec::new();
    for &node in databases {
        let instance = inventory.observation(node.name.as_str(), components::BACKUP);
        let status =
            instance.and_then(|it| backup::Status::of(it).into_known()).unwrap_or_default();
        let has_replaced = status.restored_to.as_deref() == Some(goal);
        let is_restoring = status.restoring_to.as_deref() == Some(goal);
        let leads = steps.leads(components::POSTGRES, node);
        // If another node is the primary, it may have continued with the old data.
        let is_restored = has_replaced && (leads || !has_primary);
        let may_lead = !fleet.maintenance.contains(&node.name);

        let rank = (
            is_restored,
            leads,
            is_restoring,
            may_lead,
            fleet.is_at_home(components::POSTGRES, node),
        );
        candidates.push((rank, Leader { node, is_restored, leads }));
    }

    // Of equals, `max_by_key` returns the last, and the first is wanted.
    let (_, leader) = candidates.into_iter().rev().max_by_key(|(rank, _)| *rank)?;
    Some(leader)
}

/// Promotes a replica although it may lack the last writes, because the other instances cannot be
/// recovered.
pub fn promote_plan(input: &PlanInput<'_>, node: &NodeName) -> Plan {
    let fleet = current_fleet(input, ALL);
    let mut steps = Steps::new(input, &fleet);
    let primary = fleet
        .running(components::POSTGRES)
        .find(|node| steps.answers(&node.name) && steps.leads(components::POSTGRES, node));
    if let Some(primary) = primary {
        if primary.name != *node {
            refuse(&mut steps, primary.name.as_str(), "it is the primary", "see `ennead status`");
        }
        return steps.plan();
    }

    // Only nodes that do not answer at all are switched off. One that answers but has not reported
    // its role could be a second primary.
    let others =
        fleet.running(components::POSTGRES).map(|it| it.name.clone()).filter(|it| it != node);
    let late =
        others.filter(|it| steps.answers(it) && input.inventory.is_late(it, components::POSTGRES));
    if let Some(late) = Late::of(late) {
        let hint = format!("{}; if it stays unresponsive, switch its server off first", Late::HINT);
        refuse(&mut steps, "postgres", &late.to_string(), &hint);
        return steps.plan();
    }

    if let Some(node) = survivor(&mut steps, components::POSTGRES, node) {
        steps.why = format!("it continues with the data that {} has", node.name);
        steps.run(node, &postgres::Action::Promote(Subject::of(node)));
    }
    steps.plan()
}

/// Lets a primary whose commits wait for a replica go on without one.
pub fn write_alone_plan(input: &PlanInput<'_>) -> Plan {
    let fleet = current_fleet(input, ALL);
    let mut steps = Steps::new(input, &fleet);
    let Some(primary) = require_primary(&mut steps) else { return steps.plan() };

    let instance = input.inventory.observation(primary.name.as_str(), components::POSTGRES);
    let status = instance.and_then(|it| postgres::Status::of(it).into_known());
    if status.is_some_and(|it| it.alone == Some(Alone::Waits)) {
        "until a replica is back, only its disk has the last writes".clone_into(&mut steps.why);
        steps.run(primary, &postgres::Action::WriteAlone);
    }
    steps.plan()
}

fn require_primary<'a>(steps: &mut Steps<'a>) -> Option<&'a Node> {
    let Context { fleet, inventory, .. } = steps.context;
    let primary =
        fleet.running(components::POSTGRES).find(|it| steps.leads(components::POSTGRES, it));
    if primary.is_none() {
        match Late::find(fleet, inventory) {
            Some(late) => refuse(steps, "postgres", &late.to_string(), Late::HINT),
            None => refuse(steps, "postgres", "it has no primary", "see `ennead status`"),
        }
    }
    primary
}

/// Moves the primary to a replica: to `to`, or else to the one that Patroni chooses.
pub fn switchover_plan(input: &PlanInput<'_>, to: Option<&NodeName>) -> Plan {
    let fleet = current_fleet(input, ALL);
    let mut steps = Steps::new(input, &fleet);
    let Some(primary) = require_primary(&mut steps) else { return steps.plan() };

    if to == Some(&primary.name) {
        return steps.plan();
    }

    let may_lead = |node: &Node| {
        let instance = input.inventory.observation(node.name.as_str(), components::POSTGRES);
        node.name != primary.name
            && to.is_none_or(|to| *to == node.name)
            && !fleet.maintenance.contains(&node.name)
            && instance.is_some_and(ennead_model::Observation::is_healthy)
    };
    let wanted = fleet.running(components::POSTGRES).map(|it| it.name.clone());
    let wanted = wanted.filter(|it| to.is_none_or(|to| to == it));
    let late = Late::of(wanted.filter(|it| input.inventory.is_late(it, components::POSTGRES)));

    if fleet.running(components::POSTGRES).any(may_lead) {
        "a switchover was requested".clone_into(&mut steps.why);
        let hand_over = HandOver { to: to.cloned(), ..HandOver::of(primary) };

        // A node records each order on its disk, so a full one is not asked. It may not come back
        // as a replica either.
        let has_room = |node: &Node| {
            let facts = input.inventory.nodes.get(&node.name).and_then(Known::known);
            facts.is_none_or(|it| it.disk_free_bytes >= it.disk_bytes / 100)
        };
        match fleet.running(components::POSTGRES).find(|it| may_lead(it) && has_room(it)) {
            Some(replica) if !has_room(primary) => {
                steps.run(replica, &postgres::Action::SwitchOver(hand_over));
            }
            _ => {
                steps.run(primary, &postgres::Action::HandOverPrimary(hand_over));
            }
        }
    } else if let Some(late) = late {
        refuse(&mut steps, "postgres", &late.to_string(), "see `ennead status`, and try again");
    } else if let Some(to) = to {
        refuse(
            &mut steps,
            to.as_str(),
            "it is not a healthy replica in use",
            "see `ennead status`",
        );
    } else {
        refuse(&mut steps, "postgres", "no healthy replica is in use", "see `ennead status`");
    }
    steps.plan()
}

/// Rebuilds etcd from one member's data after a majority is permanently lost.
pub fn recover_etcd_plan(input: &PlanInput<'_>, node: &NodeName) -> Plan {
    let fleet = current_fleet(input, ALL);
    let mut steps = Steps::new(input, &fleet);

    let role = |node: &Node| {
        input.inventory.observation(node.name.as_str(), components::ETCD)?.role.as_ref()
    };
    let has_leader = |node: &Node| matches!(role(node), Some(Role::Leader | Role::Follower));
    if fleet.running(components::ETCD).any(has_leader) {
        return steps.plan();
    }

    for member in fleet.running(components::ETCD) {
        if steps.may_lead(components::ETCD, member) {
            steps.require_status(components::ETCD, member);
            return steps.plan();
        }
    }

    let Some(node) = survivor(&mut steps, components::ETCD, node) else { return steps.plan() };
    if role(node).is_none() {
        refuse(&mut steps, node.name.as_str(), "etcd does not answer there", "see `ennead status`");
    }

    // Stop the other members: together with recreated ones, they could otherwise form the old
    // cluster again.
    steps.why = format!("etcd continues with the data that {} has", node.name);
    for other in fleet.running(components::ETCD).filter(|it| it.name != node.name) {
        if steps.answers(&other.name) {
            steps.run(other, &etcd::Action::SetAside(Subject::of(other)));
        }
    }

    steps.run(node, &etcd::Action::ContinueAlone(Subject::of(node)));
    steps.plan()
}

/// Returns the surviving node, and plans to switch off the nodes that do not answer, because they
/// may still be running and diverge from it.
fn survivor<'a>(
    steps: &mut Steps<'a>,
    component: &'static ComponentName,
    node: &NodeName,
) -> Option<&'a Node> {
    let fleet = steps.context.fleet;
    let survivor =
        fleet.running(component).find(|other| other.name == *node && steps.answers(node));
    if survivor.is_none() {
        let why = format!("no {component} answers there");
        refuse(steps, node.as_str(), &why, "see `ennead status`");
        return None;
    }

    "it does not answer, but may be running".clone_into(&mut steps.why);
    for other in fleet.running(component) {
        let server = steps.context.inventory.cloud.servers.get(other.name.as_str());
        if !steps.answers(&other.name) && server.is_some_and(|server| server.status != "off") {
            let action = CloudAction::PowerOff { server: other.name.to_string() };
            steps.in_cloud(other, "switch-off", action, POWER_OFF_S);
        }
    }

    survivor
}

fn refuse(steps: &mut Steps<'_>, what: &str, why: &str, hint: &str) {
    steps.blocked.push(Blocked::new(what, why, hint));
}

/// Returns whether a plan restores a backup. Otherwise it only finishes an interrupted restore.
pub fn restores(plan: &Plan) -> bool {
    plan.steps
        .iter()
        .any(|step| matches!(backup_action(step), Some(backup::Action::BeginRestore(_))))
}

/// Splits the plan of a restore at the moment when the restored database becomes the primary.
pub fn until_it_leads(plan: &Plan) -> (Plan, Plan) {
    let leads = plan
        .steps
        .iter()
        .position(|step| matches!(backup_action(step), Some(backup::Action::ReplaceDatabase(_))));
    let (first, rest) = plan.steps.split_at(leads.map_or(0, |replace| replace + 1));
    (part(plan, first), part(plan, rest))
}

/// Returns the database nodes that answer. Blocks the plan unless all others are off, because they
/// could become primary with the old data.
fn databases<'a>(steps: &mut Steps<'a>) -> Vec<&'a Node> {
    let Context { fleet, inventory, .. } = steps.context;
    let (answering, silent): (Vec<&Node>, Vec<&Node>) =
        fleet.running(components::POSTGRES).partition(|node| steps.answers(&node.name));

    for node in silent {
        let server = inventory.cloud.servers.get(node.name.as_str());
        if server.is_some_and(ServerFacts::is_running) {
            let hint =
                "repair it or switch its server off: its database could continue with the old data";
            refuse(steps, node.name.as_str(), "it does not answer", hint);
        }
    }

    if answering.is_empty() {
        let hint = "`ennead up` creates missing servers again";
        refuse(steps, "postgres", "no database node answers", hint);
    }

    answering
}

/// Returns a gate that waits until the restore's unit has ended, successfully or not.
fn has_ended(node: &Node) -> Gates {
    let argv = ["systemctl", "show", "--property", "ActiveState", RESTORE_UNIT]
        .map(str::to_owned)
        .to_vec();
    let stdout_contains = Some("=inactive".to_owned());
    let condition = Condition::Command { argv, user: "root".to_owned(), stdout_contains };
    let gate =
        Gate { node: node.name.clone(), condition, why: "the backup is restored".to_owned() };
    Gates { all: vec![gate], timeout_s: RESTORE_S }
}

/// Returns the action that starts new backups for each node that answers and has a repository.
fn full_backups<'a>(steps: &Steps<'a>) -> Vec<(&'a Node, backup::Action)> {
    let Context { fleet, options, .. } = steps.context;
    let all = repositories(fleet, &options.backup);

    let mut actions = Vec::new();
    for node in fleet.running(components::BACKUP) {
        let local = all.iter().filter(|repository| {
            let maker = repository.makers.iter().find(|maker| steps.answers(&maker.name));
            maker.is_some_and(|maker| maker.name == node.name)
        });
        let stores: Vec<Store> = local.map(|repository| repository.store).collect();

        if !stores.is_empty() {
            let stanza = fleet.platform.clone();
            actions.push((node, backup::Action::BeginFullBackup { stanza, stores }));
        }
    }
    actions
}

fn backup_action(step: &Step) -> Option<backup::Action> {
    let StepAction::Converge { order } = &step.action else { return None };
    backup::Action::from_node_action(&order.component, order.actions.first()?)
}
