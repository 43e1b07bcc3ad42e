//! Carries out the commands of a scenario.

use std::fmt::Write as _;

use camino::Utf8Path;
use ennead_components::Options;
use ennead_components::kubernetes::minor::{self, Minor};
use ennead_executor::walk::{StepResult, WalkReport};
use ennead_model::{Catalogue, Fleet, Known, NodeName, Plan, SiteName};
use ennead_planner::plan::{
    PlanInput, lost_site, maintenance_plan, next_plan, node_by_node, promote_plan,
    recover_etcd_plan, rejoin_site, render_plan, replace_plan, restore_plan, rounds_max,
    switchover_plan, update_plan, whole_plan,
};
use ennead_spec::parse_spec;
use toml::{Table, Value};

use crate::simulation::{Operator, run};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

type CommandOutput = Result<String, Box<dyn std::error::Error>>;

/// The state of a scenario: a spec as a TOML table, and a simulated world.
pub(crate) struct Storyteller {
    document: Table,
    operator: Operator,
    /// The whole fleet, while the operator's lacks a site.
    with_lost_sites: Option<Fleet>,
}

impl Default for Storyteller {
    fn default() -> Self {
        let fleet = Fleet::default();
        let components = ennead_components::ALL.to_vec();
        let operator = Operator::new(fleet, Options::default(), components);
        Self { document: Table::new(), operator, with_lost_sites: None }
    }
}

impl Storyteller {
    /// Carries out a command, and returns the output that the operator would see.
    pub(crate) fn execute(&mut self, command: &str) -> CommandOutput {
        let words: Vec<&str> = command.split_whitespace().collect();
        match words.as_slice() {
            ["spec", path] => {
                let text = ennead_host::files::read_text(&Utf8Path::new(ROOT).join(path))?;
                self.document = text.ok_or("there is no such file")?.parse()?;
                return self.read_spec();
            }
            ["option", path, "=", ..] => {
                let value = command.split_once(" = ").map_or("", |(_, value)| value);
                let read: Table = format!("value = {value}").parse()?;
                let value = read.get("value").ok_or("there is no value")?.clone();
                set(&mut self.document, path, value)?;
                return self.read_spec();
            }
            ["drop", node] => {
                remove_node(&mut self.document, node)?;
                return self.read_spec();
            }
            ["add", node, site, tier, address] => {
                let text = format!("site = {site:?}\ntier = {tier:?}\naddress = {address:?}");
                let node_table: Table = text.parse()?;
                set(&mut self.document, &format!("nodes.{node}"), Value::Table(node_table))?;
                return self.read_spec();
            }
            ["plan"] => return Ok(render_plan(&self.decide(whole_plan))),
            ["up"] => return self.up(false),
            ["up", "--yes"] => return self.up(true),
            ["up", "--confirm", node] => {
                self.operator.allow_destroy.insert(NodeName::new(*node)?);
                return self.up(false);
            }
            ["maintenance", node, options @ ..] => {
                let node = NodeName::new(*node)?;
                let decide = |input: &PlanInput<'_>| {
                    maintenance_plan(input, &node, options.contains(&"--end"))
                };
                return self.operate(decide, node_by_node);
            }
            ["replace", node] => {
                let node = NodeName::new(*node)?;
                let output = self.operate(|input| replace_plan(input, &node), node_by_node)?;
                let has_stopped =
                    ["killed", "failed", "blocked"].iter().any(|it| output.contains(it));
                return Ok(if has_stopped { output } else { output + &self.up(false)? });
            }
            ["update"] => return self.operate(update_plan, node_by_node),
            [.., "killed", "after", "each", "effect"] => {
                let command = command.trim_end_matches(" killed after each effect");
                return self.killed_after_each_effect(command);
            }
            ["restore", time] => {
                let target = serde_json::json!({ "time": time, "timeline": 1, "end": 9 });
                let target = serde_json::from_value(target)?;
                return self.operate(|input| restore_plan(input, Some(target)), at_once);
            }
            ["promote", node] => {
                let node = NodeName::new(*node)?;
                return self.operate(|input| promote_plan(input, &node), at_once);
            }
            ["switchover" | "promote", node, "while", late, "is", "late"] => {
                return self.plan_while_late(words[0], &NodeName::new(*node)?, late);
            }
            ["site", words @ ..] => return self.site(words),
            ["recover-etcd", node] => {
                let node = NodeName::new(*node)?;
                return self.operate(|input| recover_etcd_plan(input, &node), at_once);
            }
            _ => {}
        }
        self.change_world(&words).map(|()| String::new())
    }

    fn site(&mut self, words: &[&str]) -> CommandOutput {
        match words {
            ["promote", site, "with", node] => self.promote_site(&site.parse()?, &node.parse()?),
            ["rejoin", site] => self.rejoin_site(&site.parse()?),
            _ => Err(format!("unknown command {words:?}").into()),
        }
    }

    fn promote_site(&mut self, site: &SiteName, node: &NodeName) -> CommandOutput {
        let input = |plan: fn(&PlanInput<'_>, &SiteName) -> Plan| {
            self.operate(|it| plan(it, site), at_once)
        };
        let refused = self.decide(|it| Plan {
            blocked: Vec::from_iter(lost_site::still_serves(it, site)),
            ..lost_site::fence_plan(it, site)
        });
        if !refused.blocked.is_empty() {
            return Ok(render_plan(&refused));
        }

        let mut output = input(lost_site::fence_plan)? + &input(lost_site::label_plan)?;
        let successor = Some(lost_site::Successor { node, has_fetched: true });
        let take_over = self.decide(|it| lost_site::take_over_plan(it, site, successor));

        let mut whole = self.operator.fleet.clone();
        whole.lost_sites = whole.sites_except(site);
        self.operator.fleet = whole.without(&whole.lost_sites);
        self.with_lost_sites = Some(whole);
        output += &self.operate(|_| take_over, at_once)?;
        Ok(output + &self.up(false)?)
    }

    fn rejoin_site(&mut self, site: &SiteName) -> CommandOutput {
        self.read_spec()?;
        let cleared =
            self.operate(|it| rejoin_site::clear_plan(it, site), at_once)? + &self.up(false)?;
        Ok(cleared + &self.operate(|it| rejoin_site::finish_plan(it, site), at_once)?)
    }

    /// Plans a switchover or a promotion to a node, while the database on another node has not
    /// reported its role.
    fn plan_while_late(&self, command: &str, to: &NodeName, late: &str) -> CommandOutput {
        let mut inventory = self.operator.world.inventory();
        if let Some(Known::Known(facts)) = inventory.nodes.get_mut(late) {
            let instance = facts.components.get_mut("postgres").ok_or("it has no postgres")?;
            (instance.role, instance.health) = (None, Known::unknown("it is busy"));
        }

        let decide = |input: &PlanInput<'_>| match command {
            "promote" => promote_plan(input, to),
            _ => switchover_plan(input, Some(to)),
        };
        Ok(render_plan(&self.operator.decide(&inventory, decide)))
    }

    fn change_world(&self, words: &[&str]) -> Result<(), Box<dyn std::error::Error>> {
        let world = &self.operator.world;
        match words {
            ["lose", node] => world.power_off(&NodeName::new(*node)?),
            ["migrate", node] => world.migrate(&NodeName::new(*node)?),
            ["silence", node] => world.silence(&NodeName::new(*node)?),
            ["answer", node] => world.unsilence(&NodeName::new(*node)?),
            ["break", component, "on", node] => {
                world.break_instance(&NodeName::new(*node)?, component);
            }
            ["drift", component, "on", node, what @ ..] => {
                world.drift(&NodeName::new(*node)?, component, &what.join(" "));
            }
            ["fail", effect @ ..] => world.fail(&effect.join(" ")),
            ["mend", effect @ ..] => world.mend(&effect.join(" ")),
            ["rebuild", "ennead"] => world.rebuild_ennead(),
            ["updates"] => world.publish_updates(),
            ["label", node, "with", "ennead", version] => world.label_version(node, Some(version)),
            ["label", node, "without", "ennead"] => world.label_version(node, None),
            ["kubernetes", "is", "off", "by", minors] => {
                let Minor(wanted) = minor::wanted(&self.operator.options);
                world.install_kubernetes(Minor(wanted.saturating_add_signed(minors.parse()?)));
            }
            ["foreign", name] => world.add_foreign(name),
            _ => return Err(format!("unknown command {words:?}").into()),
        }
        Ok(())
    }

    fn read_spec(&mut self) -> CommandOutput {
        let parsed = parse_spec(&self.document.to_string(), Catalogue::embedded());
        let mut output = String::new();
        for finding in
            parsed.findings.iter().filter(|f| f.severity == ennead_model::Severity::Error)
        {
            writeln!(output, "{finding}")?;
        }

        if let Some(spec) = parsed.spec {
            self.operator.fleet = spec.fleet;
            self.with_lost_sites = None;
            self.operator.options = spec.options;
        }
        Ok(output)
    }

    fn decide(&self, decide: impl FnOnce(&PlanInput<'_>) -> Plan) -> Plan {
        let mut inventory = self.operator.world.inventory();
        if let Some(whole) = &self.with_lost_sites {
            lost_site::hide_lost(whole, &mut inventory.cloud);
            inventory.nodes.retain(|name, _| self.operator.fleet.nodes.contains_key(name));
        }
        self.operator.decide(&inventory, decide)
    }

    fn up(&self, may_switch_off: bool) -> CommandOutput {
        let mut output = String::new();
        for _ in 0..=rounds_max(&self.operator.fleet, &self.operator.world.inventory()) {
            let plan = self.decide(|input| next_plan(input, may_switch_off));
            if plan.steps.is_empty() || !plan.blocked.is_empty() {
                output.push_str(&render_plan(&plan));
                break;
            }
            if !self.walk(&node_by_node(&plan), &mut output)? {
                break;
            }
        }

        self.write_violations(&mut output)?;
        Ok(output)
    }

    /// Shows the plan of an operation and carries it out.
    fn operate(
        &self,
        decide: impl FnOnce(&PlanInput<'_>) -> Plan,
        parts: fn(&Plan) -> Vec<Plan>,
    ) -> CommandOutput {
        let plan = self.decide(decide);
        let mut output = render_plan(&plan);
        if plan.blocked.is_empty() && !plan.steps.is_empty() {
            self.walk(&parts(&plan), &mut output)?;
            self.write_violations(&mut output)?;
        }
        Ok(output)
    }

    /// Returns whether all steps succeeded.
    fn walk(&self, parts: &[Plan], output: &mut String) -> Result<bool, std::fmt::Error> {
        for part in parts {
            let Some(report) = run(self.operator.walk(part)) else {
                writeln!(output, "killed")?;
                return Ok(false);
            };
            write_report(output, part, &report)?;
            if !report.is_done() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn write_violations(&self, output: &mut String) -> std::fmt::Result {
        self.operator
            .world
            .violations()
            .iter()
            .try_for_each(|it| writeln!(output, "FORBIDDEN: {it}"))
    }

    /// Repeats a command from the same state until it completes, and kills it one effect later each
    /// time. After each kill, the same command must finish the work.
    fn killed_after_each_effect(&mut self, command: &str) -> CommandOutput {
        let before = self.operator.world.clone();
        for effects in 0.. {
            self.operator.world = before.clone().kill_after(effects);
            let output = self.execute(command)?;
            let world = std::mem::take(&mut self.operator.world);
            self.operator.world = world.restarted();
            if !output.contains("killed") {
                return Ok(format!("killed after each of {effects} effects, and finished\n"));
            }

            // Once the old server is gone, `replace` advises `up`.
            let is_gone = command.starts_with("replace") && output.contains("steps done");
            let rest = self.execute(if is_gone { "up" } else { command })?;

            // `restore` and `replace` would start again, so only check that there is nothing left
            // to do.
            let again = if command.starts_with("re") { "plan" } else { command };
            let remaining = self.execute(again)? + &self.execute("plan")?;
            if remaining != "nothing to do\nnothing to do\n" || rest.contains("FORBIDDEN") {
                return Ok(format!("killed after {effects} effects\n{output}{rest}{remaining}"));
            }
        }
        Ok(String::new())
    }
}

fn at_once(plan: &Plan) -> Vec<Plan> {
    vec![plan.clone()]
}

fn write_report(output: &mut String, plan: &Plan, report: &WalkReport) -> std::fmt::Result {
    write!(output, "{} of {} steps done", report.done(), plan.steps.len())?;
    writeln!(output, ", {} changed, generation {}", report.changed(), plan.generation)?;
    for step in report.failed() {
        if let StepResult::Failed { error, hint } = &step.result {
            writeln!(output, "failed: {}: {error}", step.id)?;
            if !hint.is_empty() {
                writeln!(output, "   hint: {hint}")?;
            }
        }
    }
    for step in report.not_started() {
        if let StepResult::NotStarted { because } = &step.result {
            writeln!(output, "not started: {}: {because}", step.id)?;
        }
    }
    Ok(())
}

/// Sets a value by its dotted path, and creates missing tables.
fn set(document: &mut Table, path: &str, value: Value) -> Result<(), Box<dyn std::error::Error>> {
    let mut table = document;
    let mut parts: Vec<&str> = path.split('.').collect();
    let last = parts.pop().ok_or("an empty path")?;

    for part in parts {
        let inner = table.entry(part).or_insert_with(|| Value::Table(Table::new()));
        table = inner.as_table_mut().ok_or_else(|| format!("{part} is not a table"))?;
    }

    table.insert(last.to_owned(), value);
    Ok(())
}

/// Removes a node from the spec, and from etcd's voters.
fn remove_node(document: &mut Table, node: &str) -> Result<(), Box<dyn std::error::Error>> {
    let nodes = document.get_mut("nodes").and_then(Value::as_table_mut).ok_or("no nodes")?;
    nodes.remove(node).ok_or_else(|| format!("there is no node {node}"))?;

    let etcd = document.get_mut("components").and_then(|c| c.get_mut("etcd"));
    if let Some(voters) = etcd.and_then(|e| e.get_mut("voters")).and_then(Value::as_array_mut) {
        voters.retain(|voter| voter.as_str() != Some(node));
    }
    Ok(())
}
