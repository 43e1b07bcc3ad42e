//! The matrix: a row for each service, a column for each kind of loss, and the worst case in each
//! cell.

use serde::Serialize;

use super::layout::Layout;
use super::loss::{lose, part};
use super::outcome::{Outcome, Outcomes, Reason, SERVICES, Verdict};
use super::promises::subsets;
use super::report::Entry;
use super::sequence::maintain;
use super::services::Needs;

/// A service's outcomes for every kind of loss.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MatrixRow {
    pub service: String,
    /// Whether promises cover it. They do not cover reads, or a cache that nothing uses. They
    /// cover etcd and Kubernetes' control plane only as far as other services depend on them.
    pub promised: bool,
    /// The worst case of each kind, in the order of [`Matrix::columns`].
    pub cells: Vec<Entry>,
}

/// The matrix of services and kinds of loss.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Matrix {
    /// The kinds of loss.
    pub columns: Vec<String>,
    /// The services: those in [`SERVICES`], then the entries, then applications, cache and
    /// Kubernetes.
    pub rows: Vec<MatrixRow>,
}

/// Computes the matrix.
#[must_use]
pub fn matrix(layout: &Layout) -> Matrix {
    let mut columns = vec!["any server".to_owned(), "any two".to_owned()];
    let mut kinds: Vec<Outcomes> = (1..=2)
        .filter_map(|size| worst(subsets(layout.all, size).iter().map(|set| lose(layout, *set))))
        .collect();
    columns.truncate(kinds.len());

    for (site, lost) in layout.sites.iter().filter(|_| layout.sites.len() > 1) {
        columns.push(format!("site {site}"));
        kinds.push(lose(layout, *lost));
    }

    // As in the promise, a partition has two sides.
    let mut cuts = layout.partitions();
    cuts.retain(|(_, sides)| sides.len() == 2);
    if let Some(outcomes) = worst(cuts.iter().map(|(_, sides)| part(layout, sides))) {
        columns.push("partition".to_owned());
        kinds.push(outcomes);
    }

    if let Some(outcomes) = worst(layout.all.iter().map(|server| maintain(layout, server))) {
        columns.push("maintenance".to_owned());
        kinds.push(outcomes);
    }

    let base = SERVICES.into_iter().enumerate().map(|(at, name)| {
        let promised = matches!(at, 1 | 3);
        let verdicts = kinds.iter().filter_map(|kind| kind.verdicts().get(at).copied());
        row(layout, name, promised, verdicts)
    });
    let others = layout.services.iter().enumerate().map(|(at, service)| {
        let is_application = service.needs != Needs::Majority;
        let verdicts = kinds.iter().filter_map(|kind| {
            let own = *kind.services.get(at)?;
            Some(if is_application { own.worse(wait_for_database(layout, kind)) } else { own })
        });
        row(layout, &service.name, service.promised, verdicts)
    });
    let entries = layout.entries.iter().enumerate().map(|(at, entry)| {
        let verdicts = kinds.iter().filter_map(|kind| kind.entries.get(at).copied());
        row(layout, &entry.name, true, verdicts)
    });

    Matrix { columns, rows: base.chain(entries).chain(others).collect() }
}

/// Returns what happens to an application whose replicas run, but need to write to the database.
fn wait_for_database(layout: &Layout, kind: &Outcomes) -> Verdict {
    let outcome = match kind.writes.outcome {
        _ if layout.members.is_empty() => Outcome::Up,
        // The database's own row says what it loses.
        Outcome::DataLost { .. } => Outcome::ByHand,
        Outcome::ReadOnly => Outcome::Down,
        outcome => outcome,
    };
    Verdict::new(outcome, Reason::WaitForDatabase)
}

fn worst(cases: impl Iterator<Item = Outcomes>) -> Option<Outcomes> {
    cases.reduce(|one, other| one.worse(&other))
}

fn row(
    layout: &Layout,
    service: &str,
    promised: bool,
    verdicts: impl Iterator<Item = Verdict>,
) -> MatrixRow {
    let cell = |verdict: Verdict| Entry {
        service: service.to_owned(),
        outcome: verdict.outcome,
        reason: verdict.reason(layout),
    };
    MatrixRow { service: service.to_owned(), promised, cells: verdicts.map(cell).collect() }
}
