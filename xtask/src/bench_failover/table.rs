//! Formats the table with the results.

use anyhow::Context as _;
use serde_json::Value;

use super::rows::Row;

pub(super) const COLUMNS: &str = "| fault | latency | runs | RTO p50 | p95 | max | goal p50 | goal p95 | acknowledged writes lost | goal lost | goals | date |\n|---|---|---|---|---|---|---|---|---|---|---|---|";

/// Returns the line of a row, from the output of `ennead drill NAME --json`.
pub(super) fn line(row: &Row, latency_ms: u32, summary: &Value) -> anyhow::Result<String> {
    let count = |key: &str| summary[key].as_u64().with_context(|| format!("no {key} reported"));
    let (requested, runs) = (count("runs_asked")?, count("runs")?);
    let (lost, acknowledged) = (count("lost")?, count("acknowledged")?);
    let rto = |key: &str| summary["rto_s"][key].as_f64();

    let is_met = summary["passed"] == true
        && runs == requested
        && lost == 0
        && rto("p50").is_some_and(|p50| p50 <= row.p50_s)
        && rto("p95").is_some_and(|p95| p95 <= row.p95_s);

    let seconds = |key: &str| rto(key).map_or_else(|| "-".to_owned(), |it| format!("{it:.2} s"));
    let started = summary["started"].as_str().unwrap_or_default();
    let date = started.split('T').next().unwrap_or_default();
    Ok(format!(
        "{}{} | {} | {} | {} | {} s | {} s | {lost} of {acknowledged} | 0 | {} | {date} |",
        first_cells(row, latency_ms),
        if runs == requested { runs.to_string() } else { format!("{runs} of {requested}") },
        seconds("p50"),
        seconds("p95"),
        seconds("max"),
        row.p50_s,
        row.p95_s,
        if is_met { "met" } else { "**missed**" },
    ))
}

/// Returns the line of a row that could not be measured.
pub(super) fn failed_line(row: &Row, latency_ms: u32, why: &str) -> String {
    let why = why.replace(['\n', '|'], " ");
    format!(
        "{}0 | - | - | - | {} s | {} s | - | 0 | **not measured**: {why} | - |",
        first_cells(row, latency_ms),
        row.p50_s,
        row.p95_s
    )
}

fn first_cells(row: &Row, latency_ms: u32) -> String {
    format!("| {} | {latency_ms} ms | ", row.fault)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::bench_failover::rows::ROWS;

    fn summary(p50: f64, max: f64, lost: u64) -> Value {
        json!({"passed": lost == 0, "runs_asked": 20, "runs": 20, "lost": lost, "acknowledged": 900,
               "started": "2026-11-23T13:15:02Z", "rto_s": {"p50": p50, "p95": max, "max": max}})
    }

    #[test]
    fn a_missed_goal_is_shown_and_never_hidden() {
        let row = &ROWS[0];
        let met = line(row, 30, &summary(1.5, 3.0, 0)).unwrap();
        assert_eq!(
            met,
            "| power loss of the primary | 30 ms | 20 | 1.50 s | 3.00 s | 3.00 s | 2.5 s | 3.2 s | 0 of 900 | 0 | met | 2026-11-23 |"
        );

        let mut few = summary(1.5, 3.0, 0);
        few["runs"] = json!(3);
        for missed in [summary(2.6, 3.0, 0), summary(1.5, 3.3, 0), summary(1.5, 3.0, 1), few] {
            assert!(line(row, 30, &missed).unwrap().contains("**missed**"), "{missed}");
        }

        assert!(line(row, 30, &json!({})).is_err());
        assert!(failed_line(row, 30, "no\nanswer").contains("**not measured**: no answer"));
    }
}
