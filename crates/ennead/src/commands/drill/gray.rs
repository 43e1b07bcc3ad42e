//! Runs `ennead drill gray-failure`, and shows what users saw.

use std::time::Duration;

use ennead_drill::GRAY_FAILURE;
use ennead_drill::drills::gray::{self, Options, Row};
use ennead_model::NodeName;
use ennead_platform::Global;
use serde_json::json;

use crate::cli::drill::GrayArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui::{self, Cell};

const HEADER: [&str; 10] = [
    "FAULT",
    "NODE",
    "FAILED",
    "WITHOUT RETRY",
    "LONGEST WAIT",
    "OUTAGE",
    "NO WRITES",
    "WRITES LOST",
    "POWERED OFF",
    "ALERT",
];

pub(super) async fn run(global: &Global, args: &GrayArgs) -> Result<Exit, CommandError> {
    let options = Options {
        drill: args.limit.apply_to(GRAY_FAILURE),
        faults: &args.fault,
        node: args.node.as_ref(),
        app: args.app.as_ref(),
    };
    Box::pin(gray::run(global, &options, if args.output.json { show_json } else { show })).await
}

fn show_json(rows: &[Row]) {
    let fault = |row: &Row| {
        let (impact, writes) = (row.impact.as_ref(), &row.writes);
        let requests = impact.map(|it| {
            json!({ "sent": it.sent, "failed": it.failed, "outage_s": it.outage.as_secs_f64() })
        });
        json!({ "fault": row.fault, "node": row.node, "reasons": row.reasons, "requests": requests,
            "writes": writes, "powered_off": row.powered_off, "alert": row.alert })
    };
    let passed = rows.iter().all(|row| row.reasons.is_empty());
    ui::json(&json!({ "passed": passed, "faults": rows.iter().map(fault).collect::<Vec<_>>() }));
}

fn show(rows: &[Row]) {
    let passed = rows.iter().all(|row| row.reasons.is_empty());
    ui::line(format!("{} {}", if passed { "PASS" } else { "FAIL" }, GRAY_FAILURE.name));
    ui::table(&HEADER, rows.iter().map(cells).collect());

    for row in rows {
        for reason in &row.reasons {
            ui::line(format!("  {}: {reason}", row.fault));
        }
        if let Some(error) = row.impact.as_ref().and_then(|impact| impact.error.as_ref()) {
            ui::line(format!("  {}: first error: {error}", row.fault));
        }
    }
}

fn cells(row: &Row) -> Vec<Cell> {
    let seconds = |time: Duration| format!("{:.1} s", time.as_secs_f64());
    let list = |nodes: &[NodeName]| {
        let names: Vec<&str> = nodes.iter().map(NodeName::as_str).collect();
        if names.is_empty() { "no server".to_owned() } else { names.join(", ") }
    };

    let (impact, writes) = (row.impact.as_ref(), row.writes.as_ref());
    let cells = [
        Some(row.fault.to_owned()),
        row.node.as_ref().map(ToString::to_string),
        impact.map(|it| format!("{} of {}", it.failed, it.sent)),
        impact.map(|it| it.failed_at_first.to_string()),
        impact.map(|it| seconds(it.longest_wait)),
        impact.map(|it| seconds(it.outage)),
        writes.map(|it| seconds(Duration::from_micros(it.rto_us))),
        writes.map(|it| format!("{} of {}", it.lost.len(), it.acknowledged)),
        row.powered_off.as_deref().map(list),
        impact.map(|_| row.alert.as_deref().unwrap_or("no alert").to_owned()),
    ];
    cells.iter().map(|cell| cell.as_deref().unwrap_or("-").into()).collect()
}
