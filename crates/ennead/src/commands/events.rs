//! `ennead events`: prints the platform's timeline.

use ennead_host::clock;
use ennead_platform::Global;
use ennead_platform::logs::warn;
use ennead_platform::progress::tell_while;
use ennead_platform::session::Session;
use ennead_reports::events::{DAY, Event, Timeline};
use ennead_terminal::units::minute;

use crate::cli::EventsArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui;

pub(crate) async fn run(global: &Global, args: &EventsArgs) -> Result<Exit, CommandError> {
    let (since, until) = args.period.times()?;
    let until = until.map_or_else(clock::now, |until| until.min(clock::now()));
    let since = since.unwrap_or(until - DAY);

    let session = Session::open(global).await?;
    session.find_nodes().await?;
    let collecting = Box::pin(Timeline::collect(&session, since, until));
    let timeline = tell_while("reading the records", collecting).await;
    if args.json {
        ui::json(&timeline);
        return Ok(Exit::Done);
    }

    if timeline.events.is_empty() {
        ui::say(format!("Nothing is recorded from {} to {}.", minute(since), minute(until)));
    } else {
        let row = |event: &Event| event.cells().map(Into::into).into();
        ui::table(&["TIME", "KIND", "WHAT"], timeline.events.iter().map(row).collect());
    }
    timeline.gaps.iter().for_each(|gap| warn(gap));
    Ok(Exit::Done)
}
