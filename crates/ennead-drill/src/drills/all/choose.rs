//! Chooses the cases of `drill all` among those that `check --survive` computes. Pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ennead_model::{App, Fleet, Node, NodeName, components};
use ennead_planner::survive::{
    Layout, Needs, Outcome, Outcomes, Servers, lose, maintain, part, subsets,
};
use ennead_spec::Promise;

use crate::fault::{Fault, Target};

/// What a case does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trial {
    Fault(Fault),
    /// Every node is updated and reboots, one after the other.
    Reboot {
        nodes: usize,
    },
    RestoreTest,
    /// Nothing, for this reason.
    Impossible(String),
}

/// A case before it runs.
#[derive(Debug, Clone)]
pub struct Choice {
    /// A word for `--only`.
    pub name: String,
    pub title: String,
    /// The promises that it is for; none for the restore test.
    pub promises: Vec<Promise>,
    pub trial: Trial,
    /// The computed pause of writes, in seconds.
    pub writes_s: u32,
    /// The computed pause for visitors, in seconds.
    pub visitors_s: u32,
}

impl Choice {
    fn without_times(name: String, title: String, trial: Trial) -> Self {
        Self { name, title, promises: Vec::new(), trial, writes_s: 0, visitors_s: 0 }
    }

    /// Estimates how long it takes, from runs in the lab.
    pub fn minutes(&self) -> usize {
        match self.trial {
            Trial::Fault(_) => 2 + self.visitors_s.max(self.writes_s) as usize / 60,
            Trial::Reboot { nodes } => 2 * nodes,
            Trial::RestoreTest => 2,
            Trial::Impossible(_) => 0,
        }
    }
}

pub(super) struct Chooser<'a> {
    pub(super) fleet: &'a Fleet,
    pub(super) layout: &'a Layout,
    /// What visitors ask for.
    pub(super) app: Option<&'a App>,
}

impl Chooser<'_> {
    /// Returns the cases for these promises, and a restore test. The mildest come first.
    pub(super) fn choose(&self, promises: &[Promise]) -> Vec<Choice> {
        let mut promises = promises.to_vec();
        promises.sort();

        let mut all: Vec<Choice> = Vec::new();
        for promise in promises {
            let mut choices = self.for_promise(&promise);
            if choices.is_empty() {
                let trial = Trial::Impossible("this layout cannot have such a failure".to_owned());
                choices.push(Choice::without_times(promise.to_string(), promise.failure(), trial));
            }
            for choice in choices {
                match all.iter_mut().find(|it| it.name == choice.name) {
                    Some(same) if same.promises.contains(&promise) => {}
                    Some(same) => same.promises.push(promise.clone()),
                    None => all.push(Choice { promises: vec![promise.clone()], ..choice }),
                }
            }
        }

        let title = "The newest backup is restored and checked".to_owned();
        all.push(Choice::without_times("restore".to_owned(), title, Trial::RestoreTest));
        all
    }

    /// Returns how many failures a promise covers.
    pub(super) fn existing(&self, promise: &Promise) -> usize {
        let servers = self.layout.all.len();
        match promise {
            Promise::AnyOneServer | Promise::Maintenance => servers,
            Promise::AnyTwoServers => servers * servers.saturating_sub(1) / 2,
            Promise::AnySite => self.layout.sites.len(),
            Promise::Site(_) => 1,
            Promise::Partition => {
                self.layout.partitions().iter().filter(|it| it.1.len() == 2).count()
            }
        }
    }

    fn for_promise(&self, promise: &Promise) -> Vec<Choice> {
        let sites = self.layout.sites.iter().map(|(site, lost)| {
            let fault = Fault::SiteLoss { site: Some(site.clone()) };
            let (name, title) = (format!("site:{site}"), format!("Site {site} loses power"));
            (site, self.choice(name, title, Trial::Fault(fault), &lose(self.layout, *lost)))
        });
        match promise {
            Promise::AnyOneServer => self.one_of_each_kind(),
            Promise::AnyTwoServers => self.worst_pairs(),
            Promise::AnySite => sites.map(|it| it.1).collect(),
            Promise::Site(wanted) => sites.filter(|it| it.0 == wanted).map(|it| it.1).collect(),
            Promise::Partition => self.worst_partition().into_iter().collect(),
            Promise::Maintenance => {
                let each = self.layout.all.iter().map(|server| maintain(self.layout, server));
                let title = "Every server is updated and reboots in turn".to_owned();
                let worst = each.reduce(|one, other| one.worse(&other));
                let trial = Trial::Reboot { nodes: self.layout.all.len() };
                Vec::from_iter(
                    worst.map(|it| self.choice("maintenance".to_owned(), title, trial, &it)),
                )
            }
        }
    }

    /// Servers are of one kind if they are in the same tier, and both or neither run PostgreSQL.
    fn one_of_each_kind(&self) -> Vec<Choice> {
        let mut kinds: BTreeMap<_, Vec<Servers>> = BTreeMap::new();
        for (index, node) in self.fleet.nodes.values().enumerate() {
            let kind = (!node.components.contains(components::POSTGRES), &node.tier);
            kinds.entry(kind).or_default().push(Servers::one(index));
        }
        let worst = kinds.values().filter_map(|kind| self.worst(kind, |it| self.for_visitors(it)));
        worst.map(|lost| self.power_loss("server", lost)).collect()
    }

    /// The worst pair for writes, the worst for the public address, and the worst for applications.
    fn worst_pairs(&self) -> Vec<Choice> {
        let pairs = subsets(self.layout.all, 2);
        let is_worker = |node: &&Node| node.components.contains(components::KUBELET);
        let mut of_workers = pairs.clone();
        of_workers.retain(|pair| self.nodes(*pair).filter(is_worker).count() == 2);

        let address =
            |it: &Outcomes| it.entries.iter().map(|it| it.outcome).max().unwrap_or(Outcome::Up);
        let worst = [
            self.worst(&pairs, |it| it.writes.outcome),
            self.worst(&pairs, address),
            self.worst(&of_workers, |it| self.for_visitors(it)),
        ];
        worst.into_iter().flatten().map(|lost| self.power_loss("pair", lost)).collect()
    }

    /// Of losses that are equally bad, it takes servers of one site, and then those that run most.
    fn worst(&self, losses: &[Servers], harm: impl Fn(&Outcomes) -> Outcome) -> Option<Servers> {
        let rank = |lost: &&Servers| {
            let in_one_site = self.layout.sites.iter().any(|(_, site)| lost.within(*site));
            let running: usize = self.nodes(**lost).map(|node| node.components.len()).sum();
            Reverse((harm(&lose(self.layout, **lost)), in_one_site, running))
        };
        losses.iter().min_by_key(rank).copied()
    }

    fn power_loss(&self, kind: &str, lost: Servers) -> Choice {
        let names: Vec<NodeName> = self.nodes(lost).map(|node| node.name.clone()).collect();
        let name =
            format!("{kind}:{}", names.iter().map(NodeName::as_str).collect::<Vec<_>>().join("+"));
        let verb = if lost.len() == 1 { "loses" } else { "lose" };
        let title = format!("{} {verb} power", self.layout.list(lost));
        let fault = Fault::PowerLoss { targets: names.into_iter().map(Target::Node).collect() };
        self.choice(name, title, Trial::Fault(fault), &lose(self.layout, lost))
    }

    /// Cuts off one site that has no majority, if possible one with a database.
    fn worst_partition(&self) -> Option<Choice> {
        let layout = self.layout;
        let cut = |site: Servers| part(layout, &[site, layout.all.minus(site)]);
        let sites = layout.sites.iter().filter(|(_, site)| *site != layout.all);
        let (site, servers) = sites.min_by_key(|(_, site)| {
            (
                layout.decides(*site),
                Reverse((cut(*site).writes.outcome, self.for_visitors(&cut(*site)))),
            )
        })?;

        let fault = Fault::Partition { sites: Some((site.clone(), None)) };
        let title = format!("Site {site} is cut off from the others");
        Some(self.choice(format!("partition:{site}"), title, Trial::Fault(fault), &cut(*servers)))
    }

    fn nodes(&self, servers: Servers) -> impl Iterator<Item = &Node> {
        servers.iter().filter_map(|index| self.fleet.node(self.layout.name(index)))
    }

    /// Returns the worst outcome among the services that visitors need.
    fn for_visitors(&self, outcomes: &Outcomes) -> Outcome {
        let mut needed = vec![outcomes.entry];
        needed.extend(outcomes.entries.first());
        if let Some(app) = self.app {
            needed.extend(app.database.as_ref().map(|_| outcomes.writes));
            for (service, verdict) in self.layout.services.iter().zip(&outcomes.services) {
                let is_needed = match service.needs {
                    Needs::One => true,
                    Needs::Volumes { .. } => !app.volumes.is_empty(),
                    Needs::Majority => service.is_cache() && app.cache.is_some(),
                };
                needed.extend(is_needed.then_some(verdict));
            }
        }
        needed.iter().map(|verdict| verdict.outcome).max().unwrap_or(Outcome::Up)
    }

    fn choice(&self, name: String, title: String, mut trial: Trial, outcomes: &Outcomes) -> Choice {
        let mut seconds = |outcome, who: &str| match outcome {
            Outcome::Up => 0,
            Outcome::UpAfter { seconds } => seconds,
            _ => {
                trial = Trial::Impossible(format!(
                    "{who} would not recover by themselves: see `ennead check --survive`"
                ));
                0
            }
        };
        let visitors_s = seconds(self.for_visitors(outcomes), "the services that visitors need");
        let writes_s = seconds(outcomes.writes.outcome, "writes");
        Choice { name, title, promises: Vec::new(), trial, writes_s, visitors_s }
    }
}

#[cfg(test)]
mod tests {
    use ennead_model::Catalogue;
    use ennead_spec::{parse_spec, preset};

    use super::*;

    fn chosen(text: &str) -> Vec<String> {
        let spec = parse_spec(text, Catalogue::embedded()).spec.unwrap();
        let layout = Layout::of(&spec.fleet, &spec.options).unwrap();
        let app = spec.fleet.apps.values().find(|app| app.is_public());
        let choices = Chooser { fleet: &spec.fleet, layout: &layout, app }.choose(&spec.promises);
        let line = |it: &Choice| match it.trial {
            Trial::Impossible(_) => format!("{} is impossible", it.name),
            _ => format!("{} {} {}", it.name, it.writes_s, it.visitors_s),
        };
        choices.iter().map(line).collect()
    }

    #[test]
    fn the_plan_loses_each_kind_of_server_its_worst_pairs_a_site_and_the_link() {
        let apps = include_str!("../../../../../apps/crm/apps.toml");
        let cases = chosen(&[preset("default").unwrap().text, apps].concat());
        // The computed seconds for writes, and for visitors.
        let expected = [
            "server:crm-ctrl-ash-1 14 14",
            "server:crm-svc-ash-2 14 14",
            "server:crm-app-ash-1 0 60",
            "server:crm-svc-ash-1 0 13",
            "pair:crm-ctrl-hil-1+crm-svc-hil-1 27 125",
            "pair:crm-ctrl-ash-1+crm-ctrl-ash-2 17 125",
            "pair:crm-app-ash-1+crm-app-ash-2 0 60",
            "site:hil 27 125",
            "partition:hil 27 125",
            "maintenance 8 13",
            "restore 0 0",
        ];
        assert_eq!(cases, expected);
    }

    #[test]
    fn a_promise_that_the_layout_breaks_is_not_tried() {
        let starter = preset("starter").unwrap().text;
        let cases = chosen(
            &starter.replace("\"any-one-server\", \"maintenance\"", "\"any-site\", \"partition\""),
        );
        assert_eq!(cases, ["site:main is impossible", "partition is impossible", "restore 0 0"]);
    }
}
