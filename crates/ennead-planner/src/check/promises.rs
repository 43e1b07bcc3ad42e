//! Checks whether the layout keeps the spec's promises.

use ennead_components::Context;
use ennead_model::Finding;
use ennead_spec::Promise;

use crate::survive::{Layout, SERVERS_MAX, judge};

/// Returns an error for each broken promise, with the smallest loss that breaks it.
pub(super) fn check_promises(context: &Context<'_>, promises: &[Promise]) -> Vec<Finding> {
    if promises.is_empty() {
        return Vec::new();
    }

    let place = "platform.promises";
    let Some(layout) = Layout::of(context.fleet, context.options) else {
        let message = format!("promises of more than {SERVERS_MAX} servers cannot be computed");
        return vec![Finding::error("promises-unknown", place, message)];
    };

    let broken = promises.iter().map(|promise| judge(&layout, promise)).filter(|it| !it.kept);
    broken
        .map(|judged| {
            let message =
                format!("this layout cannot promise {}: {}", judged.promise, judged.counterexample);
            let hint = match (judged.remedy, judged.preset) {
                (Some(remedy), _) => format!("{remedy}; or remove the promise"),
                (None, Some(preset)) => {
                    format!("`ennead init --preset {preset}` writes a layout that can")
                }
                (None, None) => {
                    "`ennead check --survive` shows what the layout survives".to_owned()
                }
            };
            Finding::error("promise-broken", place, message).hint(hint)
        })
        .collect()
}
