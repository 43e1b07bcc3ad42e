//! `ennead check --survive`: shows which failures the layout survives.

use ennead_planner::survive::{Matrix, Outcome, Survival, survive};
use ennead_platform::survival::layout;
use ennead_spec::Spec;

use crate::error::CommandError;
use crate::ui::{self, Cell, Tone};

/// Computes which failures the platform survives.
pub(super) fn compute(spec: &Spec) -> Result<Survival, CommandError> {
    Ok(survive(&layout(spec)?))
}

/// Prints how each fault affects each service, which of two sites matters, what volumes lose, and
/// each promise that the layout breaks.
pub(super) fn print(survival: &Survival) {
    table(&survival.matrix);
    ui::line("");

    if let Some(site) = &survival.larger_site {
        ui::line(format!(
            "With two sites, 99.99 % availability depends on the larger one, {site}: it has \
             etcd's majority, so the other cannot take over by itself."
        ));
    }

    for (volume, seconds) in &survival.unsynced_s {
        let loss = match seconds {
            0 => "no finished write".to_owned(),
            _ => format!("up to {seconds} s of unsynced writes; `sync = true` prevents that"),
        };
        ui::line(format!("If its worker loses power, the volume {volume} loses {loss}."));
    }

    for broken in survival.promises.iter().filter(|it| !it.kept) {
        let preset = broken.preset.map(|name| format!(" The preset `{name}` can."));
        let name = ui::paint(&broken.promise, Tone::Bad);
        let preset = preset.unwrap_or_default();
        ui::line(format!("This layout cannot promise {name}: {}.{preset}", broken.summary));
    }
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
