//! `ennead check --survive`: shows which failures the layout survives.

use ennead_planner::plan::lost_site::lacks;
use ennead_planner::survive::{Kept, Matrix, Outcome, Survival, survive};
use ennead_platform::survival::layout;
use ennead_spec::{Promise, Spec};

use crate::error::CommandError;
use crate::ui::{self, Cell, Tone};

/// Computes which failures the platform survives.
pub(super) fn compute(spec: &Spec) -> Result<Survival, CommandError> {
    Ok(survive(&layout(spec)?))
}

/// Prints the promises that hold, those that do not, and what each kind of loss does to services.
pub(super) fn print(spec: &Spec, survival: &Survival) {
    let promises = worth_saying(survival);
    let (kept, broken): (Vec<&Kept>, Vec<&Kept>) = promises.iter().partition(|it| it.kept);

    if !kept.is_empty() {
        ui::line("This layout serves its users again by itself, after:");
        for it in kept {
            let name = ui::paint(&it.promise.to_string(), Tone::Good);
            ui::line(format!("  {:<32} {name}", it.promise.failure()));
        }
        ui::line("");
    }

    for it in broken {
        let name = ui::paint(&it.promise.to_string(), Tone::Bad);
        ui::line(format!("This layout cannot promise {name}: {}.", it.summary));
        if let Some(site) = &survival.larger_site
            && it.promise == Promise::Site(site.clone())
        {
            ui::line(format!(
                "  {site} has etcd's majority, so 99.99 % availability depends on it."
            ));
        }
        if let Some(preset) = it.preset {
            ui::line(format!("  The preset `{preset}` survives that."));
        }
        ui::line("");
    }

    table(&survival.matrix);
    ui::line("");
    ui::line(
        "Each cell is the worst case, and its time an upper limit. `ennead drill` measures it.",
    );
    by_hand(spec, survival);
    ui::line("");
    losses(survival);
}

/// Names the commands for the cells that say "by hand".
fn by_hand(spec: &Spec, survival: &Survival) {
    let mut cells = survival.matrix.rows.iter().flat_map(|row| &row.cells);
    if !cells.any(|cell| matches!(cell.outcome, Outcome::ByHand | Outcome::DataLost { .. })) {
        return;
    }

    if let Some(larger) = &survival.larger_site
        && let Some(other) = spec.fleet.sites_except(larger).first()
        && lacks(&spec.fleet, &spec.options, other).is_empty()
    {
        ui::line(format!("By hand, without {larger}: `ennead site promote {other}`."));
    }
    ui::line(
        "By hand, without most servers: `ennead node recover-etcd`, `ennead database promote`.",
    );
}

/// Prints what each store can lose.
fn losses(survival: &Survival) {
    ui::line("What each store can lose:");
    ui::line("  The database: no acknowledged commit, wherever it recovers by itself.");
    let mut cells = survival.matrix.rows.iter().flat_map(|row| &row.cells);
    if cells.any(|cell| cell.outcome == Outcome::DataLost { up_to_s: None }) {
        ui::line(
            "    Where its last writes are lost, that is a replica's lag, which has no bound: no \
             commit waits for that replica.",
        );
    }

    if survival.has_cache {
        ui::line(
            "  The cache: its last writes in any failover, because none waits for a replica. In a \
             partition, that is up to 5 s.",
        );
    }
    for (volume, seconds) in &survival.unsynced_s {
        let loss = match seconds {
            0 => "no finished write".to_owned(),
            _ => format!("up to {seconds} s of writes, because of `sync = false`"),
        };
        ui::line(format!("  The volume {volume}, if its worker loses power: {loss}."));
    }
}

/// Returns the promises without those that only repeat another, or do not apply to the layout.
fn worth_saying(survival: &Survival) -> Vec<&Kept> {
    let all = &survival.promises;
    let holds = |promise: Promise| all.iter().any(|it| it.promise == promise && it.kept);
    let sites = all.iter().filter(|it| matches!(it.promise, Promise::Site(_))).count();

    let says_something = |it: &&Kept| match it.promise {
        Promise::AnyOneServer | Promise::Maintenance => true,
        Promise::AnyTwoServers => holds(Promise::AnyOneServer),
        Promise::AnySite => it.kept,
        Promise::Site(_) => !holds(Promise::AnySite),
        Promise::Partition => sites > 1,
    };
    let mut chosen: Vec<&Kept> = all.iter().filter(says_something).collect();
    chosen.sort_by_key(|it| &it.promise);
    chosen
}

fn table(matrix: &Matrix) {
    let columns = matrix.columns.iter().map(|column| column.to_uppercase());
    let header: Vec<String> = std::iter::once("SERVICE".to_owned()).chain(columns).collect();
    let rows = matrix.rows.iter().map(|row| {
        let cells = row.cells.iter().map(|cell| Cell(cell.outcome.to_string(), tone(cell.outcome)));
        std::iter::once(row.service.as_str().into()).chain(cells).collect()
    });
    ui::table(&header.iter().map(String::as_str).collect::<Vec<_>>(), rows.collect());
}

fn tone(outcome: Outcome) -> Tone {
    match outcome {
        Outcome::Up => Tone::Good,
        Outcome::UpAfter { .. } => Tone::Warn,
        Outcome::ReadOnly | Outcome::ByHand | Outcome::DataLost { .. } | Outcome::Down => Tone::Bad,
    }
}
