//! What `up` does before it buys anything outside the lab: it checks, shows the bill, and asks.

use std::collections::{BTreeMap, BTreeSet};

use ennead_model::{Catalogue, CloudInventory, Fleet, Inventory, Node, Plan, Severity};
use ennead_planner::check::{check_spec, has_errors, must_stop_any_command};
use ennead_planner::cost::{Bill, Item, PriceList, bill_of, cents, items, items_in};
use ennead_planner::plan::needs_stock;
use ennead_spec::Places;
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;

use super::operation::confirm;
use super::prices;
use crate::progress::tell_while;
use crate::session::Session;
use crate::{Global, findings};

/// Fails if the cloud would stop `up`, or the operator does not agree to the bill. With `yes`, it
/// does not ask.
pub async fn approve(
    global: &Global,
    session: &Session,
    cloud: &CloudInventory,
    yes: bool,
) -> Result<(), CommandError> {
    let mut spec = session.spec().clone();
    // `--endpoint` may have pointed a spec for the lab to the real cloud.
    spec.cloud.endpoint = Some(session.endpoint().to_owned());

    let mut problems = check_spec(&spec, &Places::default());
    problems.retain(|it| it.severity != Severity::Error || must_stop_any_command(it));
    problems.extend(tell_while("asking the cloud", session.check_purchase(cloud)).await?);
    findings::say(&problems, Severity::Warning);
    if has_errors(&problems) {
        return Err(CommandError::new(Exit::Findings, "nothing was bought or changed")
            .hint("fix the errors above, then run the same command again"));
    }

    // A repair must not depend on the price list. The bill names its source.
    let prices = prices::current(global, session.spec()).await;
    let prices = prices.unwrap_or_else(|_| PriceList::from_table(Catalogue::embedded()));
    change_of_bill(cloud, &spec.fleet, &prices).iter().for_each(ui::say);
    if yes { Ok(()) } else { confirm(&spec.platform) }
}

/// Fails if a plan gives up a server whose successor is sold out. Also in the lab.
pub async fn require_stock(
    session: &Session,
    inventory: &Inventory,
    plan: &Plan,
) -> Result<(), CommandError> {
    let nodes: Vec<Node> = session
        .decide(inventory, &[], |input| needs_stock(input, plan).into_iter().cloned().collect());
    if nodes.is_empty() {
        return Ok(());
    }

    let sold_out = tell_while("asking the cloud", session.check_stock(&nodes)).await?;
    if sold_out.is_empty() {
        return Ok(());
    }
    findings::say(&sold_out, Severity::Warning);
    Err(CommandError::new(Exit::Findings, "no server was deleted or switched off").hint(
        "run the same command again when the type is in stock, or choose another in the spec",
    ))
}

/// Describes how the monthly bill changes: a line for each item whose quantity changes, and the
/// totals.
fn change_of_bill(cloud: &CloudInventory, fleet: &Fleet, prices: &PriceList) -> Vec<String> {
    let (before, after) = (items_in(cloud), items(fleet));
    let line = |item: &Item| {
        let count = |all: &BTreeMap<Item, u64>| i128::from(all.get(item).copied().unwrap_or(0));
        let more = count(&after) - count(&before);
        let each = prices.monthly.get(item).map(|each| format!("{} each", cents(*each)));
        let each = each.unwrap_or_else(|| "price unknown".to_owned());
        (more != 0).then(|| format!("{more:+5} {item}: {each}"))
    };
    let all: BTreeSet<&Item> = before.keys().chain(after.keys()).collect();
    let mut lines: Vec<String> = all.into_iter().filter_map(line).collect();

    let total = |bill: Bill| {
        format!("{}{}", if bill.at_least { "at least " } else { "" }, cents(bill.monthly))
    };
    lines.push(format!(
        "The monthly bill goes from {} to {} {} without VAT and traffic, at the prices of {} from {}.",
        total(bill_of(before, prices)),
        total(bill_of(after, prices)),
        prices.currency,
        prices.as_of,
        prices.source
    ));
    lines
}

#[cfg(test)]
mod tests {
    use ennead_model::ServerFacts;
    use ennead_spec::{parse_spec, preset};

    use super::*;

    #[test]
    fn only_what_changes_is_listed_and_the_totals_include_the_rest() {
        let catalogue = Catalogue::embedded();
        let fleet = parse_spec(preset("seed").unwrap().text, catalogue).spec.unwrap().fleet;
        let server = |(name, server_type): (&str, &str)| {
            let (server_type, location) = (server_type.to_owned(), "fsn1".to_owned());
            (name.to_owned(), ServerFacts { server_type, location, ..ServerFacts::default() })
        };
        let servers =
            [("seed-1", "cpx22"), ("seed-2", "cpx22"), ("old", "cx23")].map(server).into();
        let cloud = CloudInventory { servers, ..CloudInventory::default() };

        let lines = change_of_bill(&cloud, &fleet, &PriceList::from_table(catalogue));
        let items =
            ["   +1 server cpx22 in fsn1: 22.99 each", "   -1 server cx23 in fsn1: 6.49 each"];
        assert_eq!(lines[..2], items);
        assert!(lines[2].contains("from 54.27 to 70.77 USD"), "{lines:?}");
    }
}
