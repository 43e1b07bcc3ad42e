//! `ennead check --cost`: shows the platform's monthly cost, and that of comparable servers at
//! other clouds.

use std::collections::BTreeMap;

use ennead_model::{Catalogue, Fleet};
use ennead_planner::cost::{self, Bill, Elsewhere, PriceList, cents};
use ennead_platform::{Global, prices};
use ennead_spec::Spec;
use serde::Serialize;

use crate::error::CommandError;
use crate::ui::{self, Cell, Tone};

/// The output of `--json`.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    bill: Bill,
    /// Free outgoing traffic of one server in TB a month, by `TYPE in LOCATION`. Unknown amounts
    /// are absent.
    included_traffic_tb: BTreeMap<String, f64>,
    elsewhere: Vec<Elsewhere>,
}

/// Computes the cost of a platform. Contacts the cloud only if `live` is set.
pub(super) async fn compute(
    global: &Global,
    spec: &Spec,
    live: bool,
) -> Result<Report, CommandError> {
    let catalogue = Catalogue::embedded();
    let prices =
        if live { prices::current(global, spec).await? } else { PriceList::from_table(catalogue) };
    Ok(Report {
        bill: cost::bill(&spec.fleet, &prices),
        included_traffic_tb: included_traffic(&spec.fleet, catalogue),
        elsewhere: cost::elsewhere(&spec.fleet, catalogue),
    })
}

fn included_traffic(fleet: &Fleet, catalogue: &Catalogue) -> BTreeMap<String, f64> {
    let amounts = fleet.nodes.values().filter_map(|node| {
        let (name, location) = (&node.server_type, &fleet.site_of(node)?.location);
        let included = catalogue.server_type(name)?.included_traffic_tb.get(location)?;
        Some((format!("{name} in {location}"), (*included)?))
    });
    amounts.collect()
}

/// Prints the report as text.
pub(super) fn print(report: &Report) {
    let bill = &report.bill;
    let amount = |amount: Option<_>| match amount {
        Some(amount) => Cell::from(cents(amount)),
        None => Cell("?".to_owned(), Tone::Warn),
    };
    let mut rows: Vec<Vec<Cell>> = Vec::new();
    for line in &bill.lines {
        let (item, count) = (line.item.to_string(), line.count.to_string());
        rows.push(vec![item.into(), count.into(), amount(line.each), amount(line.monthly)]);
    }
    let total = if bill.at_least { "total, at least" } else { "total" };
    rows.push(vec![total.into(), "".into(), "".into(), amount(Some(bill.monthly))]);
    ui::table(&["ITEM", "COUNT", "EACH", "A MONTH"], rows);

    ui::line("");
    ui::line(format!(
        "{} without VAT, prices of {} from {}.",
        bill.currency, bill.as_of, bill.source
    ));
    ui::line(
        "Outgoing traffic costs extra beyond what a server includes, also between network zones.",
    );
    for (server, included) in &report.included_traffic_tb {
        ui::line(format!("  A {server} includes {included} TB a month."));
    }

    for offer in &report.elsewhere {
        let servers: Vec<String> =
            offer.servers.iter().map(|(name, count)| format!("{count} {name}")).collect();
        ui::line(format!(
            "{}: {} USD for {} with disks, prices of {}.",
            offer.cloud,
            cents(offer.monthly_usd),
            servers.join(", "),
            offer.as_of
        ));
    }
}
