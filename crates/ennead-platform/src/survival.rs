//! What a layout survives.

use ennead_planner::survive::{Event, Layout, SERVERS_MAX, Servers, follow};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;

/// Returns the properties of a spec that determine which failures it survives.
pub fn layout(spec: &Spec) -> Result<Layout, CommandError> {
    Layout::of(&spec.fleet, &spec.options).ok_or_else(|| {
        let message =
            format!("cannot compute what a platform with more than {SERVERS_MAX} servers survives");
        CommandError::usage(message)
    })
}

/// Returns the servers that must not also fail while the servers in `lost` are down.
pub fn needed(spec: &Spec, lost: &[&str]) -> Result<Vec<String>, CommandError> {
    let layout = layout(spec)?;
    let is_lost = |server: &usize| lost.contains(&layout.name(*server));
    let lost: Servers = layout.all.iter().filter(is_lost).collect();

    let survives = |server: &usize| {
        let losses = [Event::lose(lost), Event::lose(Servers::one(*server))];
        follow(&layout, &losses).last().is_some_and(|after| after.keeps(&layout))
    };
    let needed = layout.all.minus(lost).iter().filter(|server| !survives(server));
    Ok(needed.map(|server| layout.name(server).to_owned()).collect())
}
