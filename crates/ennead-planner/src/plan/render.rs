//! Renders a plan as text.
//!
//! If anything is blocked, the text shows only that, because nothing else happens until it is
//! resolved. Otherwise, it shows the steps in the cloud, the connections to nodes, and each
//! component's steps with their causes, their dependencies and what users can notice. The plan's
//! JSON always contains everything. Neither contains secrets: orders contain only references, and
//! the text does not show orders.

use std::collections::{BTreeMap, BTreeSet};

use ennead_model::{CloudAction, ComponentName, Notice, Plan, Risk, Step, StepAction};

/// Returns the plan as text that ends with a newline.
pub fn render_plan(plan: &Plan) -> String {
    let mut text = String::new();
    if !plan.blocked.is_empty() {
        render_blocked(plan, &mut text);
        return text;
    }
    if plan.steps.is_empty() {
        line(&mut text, "nothing to do");
        return text;
    }

    let head = format!("plan for {}, generation {}", plan.platform, plan.generation);
    line(&mut text, &head);

    let (operation, others): (Vec<Step>, Vec<Step>) =
        plan.steps.iter().cloned().partition(|step| step.task.is_some());
    if !others.is_empty() {
        let plan = &Plan { steps: others, ..plan.clone() };
        render_cloud(plan, &mut text);
        render_reach(plan, &mut text);
        render_components(plan, &mut text);
        render_total(plan, &mut text);
        if !operation.is_empty() {
            line(&mut text, "\nthen one node after another, which users can notice");
        }
    }

    render_operation(&operation, &mut text);
    text
}

fn line(text: &mut String, content: &str) {
    text.push_str(content.trim_end());
    text.push('\n');
}

fn render_blocked(plan: &Plan, text: &mut String) {
    for blocked in &plan.blocked {
        line(text, &format!("blocked: {}: {}", blocked.what, blocked.why));
        line(text, &format!("   hint: {}", blocked.hint));
    }

    let others = match plan.steps.len() {
        0 => String::new(),
        count => format!("; {} would follow", step_count(count)),
    };
    line(text, &format!("nothing is done while anything is blocked{others}"));
}

fn step_count(steps: usize) -> String {
    if steps == 1 { "1 step".to_owned() } else { format!("{steps} steps") }
}

/// Renders one line for each node, with its steps in order.
fn render_operation(steps: &[Step], text: &mut String) {
    let tasks: Vec<_> = steps.iter().filter_map(|step| Some((step.task.as_ref()?, step))).collect();
    for tasks in tasks.chunk_by(|one, next| one.0.node == next.0.node) {
        let mut names: Vec<String> =
            tasks.iter().map(|(task, _)| task.name.replace('-', " ")).collect();
        names.dedup();

        // Every operation may interrupt something, so only what is known is worth a remark.
        let mut known: BTreeSet<&Notice> = tasks.iter().flat_map(|it| &it.1.notices).collect();
        known.remove(&Notice::Interruption);
        let (task, step) = tasks[0];
        let remark = noticed(known);
        line(text, &format!("  {}: {}: {}{remark}", task.node, step.why, names.join(", ")));
    }
}

fn render_cloud(plan: &Plan, text: &mut String) {
    let steps: Vec<&Step> =
        plan.steps.iter().filter(|s| matches!(s.action, StepAction::Cloud { .. })).collect();
    if steps.is_empty() {
        return;
    }

    line(text, &format!("\ncloud ({})", steps.len()));
    for step in steps {
        let mark = if step.risk == Risk::Destroys { '-' } else { '+' };
        line(text, &format!("  {mark} {}{}", step.summary(), remarks(step)));
        if step.risk == Risk::Destroys {
            line(text, &format!("      {}", step.why));
        }
    }
}

/// Renders one line for all nodes with the same reason.
fn render_reach(plan: &Plan, text: &mut String) {
    let mut by_why: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for step in &plan.steps {
        if let StepAction::Reach { node } = &step.action {
            by_why.entry(&step.why).or_default().push(node.as_str());
        }
    }
    let count: usize = by_why.values().map(Vec::len).sum();
    if count == 0 {
        return;
    }

    line(text, &format!("\nreach over SSH ({count})"));
    for (why, nodes) in by_why {
        line(text, &format!("  {}: {why}", nodes.join(", ")));
    }
}

fn render_components(plan: &Plan, text: &mut String) {
    let mut groups: Vec<(&str, Vec<&Step>)> = Vec::new();
    for step in &plan.steps {
        let Some(component) = step.component() else { continue };
        match groups.iter_mut().find(|(name, _)| *name == component.as_str()) {
            Some((_, steps)) => steps.push(step),
            None => groups.push((component.as_str(), vec![step])),
        }
    }

    for (component, steps) in groups {
        line(text, &format!("\n{component} ({}){}", steps.len(), waits(plan, component, &steps)));
        let says = |step: &Step| format!("{}{}", step.why, remarks(step));
        for alike in steps.chunk_by(|one, next| says(one) == says(next)) {
            let nodes: Vec<&str> = alike.iter().filter_map(|s| Some(s.node()?.as_str())).collect();
            line(text, &format!("  ~ {}: {}", nodes.join(", "), says(alike[0])));
        }
    }
}

/// Returns the dependencies of a component's steps, for its heading.
fn waits(plan: &Plan, component: &str, steps: &[&Step]) -> String {
    let mut earlier: Vec<&str> = Vec::new();
    let mut in_a_row = false;

    let after: BTreeSet<_> = steps.iter().flat_map(|step| &step.after).collect();
    let before = plan.steps.iter().filter(|step| after.contains(&step.id));
    for name in before.filter_map(|step| Some(step.component()?.as_str())) {
        if name == component {
            in_a_row = true;
        } else if !earlier.contains(&name) {
            earlier.push(name);
        }
    }

    earlier.sort_unstable();
    let mut parts = vec![String::new()];
    if !earlier.is_empty() {
        parts.push(format!("after {} on all nodes", earlier.join(" and ")));
    }
    if in_a_row {
        parts.push("one after another".to_owned());
    }
    parts.join(", ")
}

/// Returns a remark with what users can notice; empty if that is nothing.
fn noticed<'a>(notices: impl IntoIterator<Item = &'a Notice>) -> String {
    let all: Vec<String> = notices.into_iter().map(Notice::to_string).collect();
    if all.is_empty() { String::new() } else { format!(" [{}]", all.join("; ")) }
}

/// Returns the step's harm and gates, for the end of its line.
fn remarks(step: &Step) -> String {
    let harm = match step.risk {
        Risk::None | Risk::Restart => noticed(&step.notices),
        Risk::Destroys => " [destroys]".to_owned(),
    };

    let mut gates: Vec<&str> = step.gates.iter().map(|gate| gate.node.as_str()).collect();
    gates.sort_unstable();
    gates.dedup();
    let gates = match gates.as_slice() {
        [] => String::new(),
        nodes => format!(", when healthy: {}", nodes.join(", ")),
    };
    format!("{harm}{gates}")
}

fn render_total(plan: &Plan, text: &mut String) {
    let mut parts = vec![step_count(plan.steps.len())];
    match plan.steps.iter().filter(|step| step.risk == Risk::Destroys).count() {
        0 => {}
        destroys if plan.steps.iter().all(deletes_only_servers) => {
            parts.push(format!("{destroys} permanently destroy a server and its disk"));
        }
        destroys => parts.push(format!("{destroys} permanently destroy something")),
    }

    let total = parts.join(", ");
    match plan.steps.iter().filter(|step| !step.notices.is_empty()).count() {
        0 => line(text, &format!("\n{total}; users notice none")),
        count => line(text, &format!("\n{total}; users can notice {count}:")),
    }

    let mut sources: BTreeMap<&Notice, BTreeSet<&str>> = BTreeMap::new();
    for step in &plan.steps {
        let other =
            if matches!(step.action, StepAction::Cloud { .. }) { "cloud" } else { "ennead" };
        let source = step.component().map_or(other, ComponentName::as_str);
        for notice in &step.notices {
            sources.entry(notice).or_default().insert(source);
        }
    }
    for (notice, names) in sources {
        line(text, &format!("  {notice} ({})", Vec::from_iter(names).join(", ")));
    }
}

fn deletes_only_servers(step: &Step) -> bool {
    let StepAction::Cloud { action } = &step.action else { return true };
    !action.destroys() || matches!(action, CloudAction::DeleteServer { .. })
}
