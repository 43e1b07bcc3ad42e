//! Finds the point in the backups to which a restore returns.

use ennead_backup::restore::cluster::archive_last_changes;
use ennead_backup::wal::archive::Timelines;
use ennead_components::backup::arguments::Target;
use ennead_model::components;
use ennead_terminal::error::{CommandError, chain};
use ennead_terminal::ui;
use futures::future::join_all;
use jiff::Timestamp;
use jiff::fmt::temporal::Pieces;
use jiff::tz::TimeZone;

use super::backups::{host, repositories};
use super::database;
use crate::progress::{say_with_time, tell_while};
use crate::session::Session;

/// Finds the timeline for a time, after the primary has archived its newest WAL. Queries all
/// repositories, because one that was unavailable may lack WAL.
pub async fn target(
    session: &Session,
    time: Option<Timestamp>,
) -> Result<Option<Target>, CommandError> {
    let spec = session.spec();
    // Fail if the platform has no backups.
    repositories(spec)?;

    // If the bucket is the only repository, every database node has its settings.
    let mut nodes = ennead_components::wal_archive::repository_nodes(&spec.fleet);
    if nodes.is_empty() {
        nodes.extend(spec.fleet.running(components::POSTGRES));
    }
    let names: Vec<_> = nodes.into_iter().map(|node| node.name.clone()).collect();
    let Some(time) = time else { return Ok(None) };

    let (platform, pool) = (&session.spec().platform, session.pool());
    // A primary that answers too late may have WAL that no repository has.
    let warn = |error: &CommandError| {
        ui::say(format!("continuing without the newest WAL: {}", error.message));
    };
    if let Ok(primary) = database::primary(session).await.inspect_err(warn) {
        let doing = format!("sending the newest WAL of {primary} to the repositories");
        let archived = async {
            let host = host(pool, &primary).await?;
            archive_last_changes(&host, platform).await.map_err(|error| chain(&error))
        };
        say_with_time(&doing);
        // This fails for a new platform's database, because repositories accept only the WAL of the
        // original one.
        if let Err(error) = tell_while(&doing, archived).await {
            ui::say(format!("continuing without this WAL: {error}"));
        }
    }

    let answers = join_all(names.iter().map(|name| async move {
        let host = host(pool, name).await?;
        Timelines::of(&host, platform, time).await.map_err(|error| chain(&error))
    }));
    let (mut all, mut silent) = (Timelines::default(), Vec::new());
    for answer in tell_while("reading the lists of backups", answers).await {
        match answer {
            Ok(timelines) => all.add(timelines),
            Err(why) => silent.push(why),
        }
    }

    if silent.len() < names.len() {
        return Ok(Some(all.target(time)));
    }
    let message = format!("no node with backups answers: {}", silent.join("; "));
    Err(CommandError::failed(message).hint("see `ennead status`"))
}

/// Parses a time as ennead or psql prints it. It is in UTC unless it has an offset or a zone.
pub fn parse_time(text: &str, now: Timestamp) -> Result<Timestamp, CommandError> {
    let time = Pieces::parse(text.trim().trim_end_matches(" UTC")).and_then(|pieces| {
        let zone = match pieces.to_numeric_offset() {
            Some(offset) => offset.to_time_zone(),
            None => pieces.to_time_zone()?.unwrap_or(TimeZone::UTC),
        };
        zone.to_timestamp(pieces.date().to_datetime(pieces.time().unwrap_or_default()))
    });
    let hint =
        "write it as \"2026-12-17 14:05\" in UTC, or with an offset: 2026-12-17T14:05:00+01:00";
    match time {
        Ok(time) if time < now => Ok(time),
        Ok(time) => Err(CommandError::usage(format!("{time} is not in the past")).hint(hint)),
        Err(_) => Err(CommandError::usage(format!("{text:?} is not a time")).hint(hint)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_printed_form_is_read_and_no_zone_is_dropped() {
        let read = |text| parse_time(text, Timestamp::MAX).ok().map(|it| it.to_string());
        for text in [
            "2026-12-17 13:05",
            "2026-12-17 13:05 UTC",
            "2026-12-17 13:05:00 UTC",
            "2026-12-17T13:05:00Z",
            "2026-12-17 14:05:00.000+01",
            "2026-12-17 18:35:00+05:30",
            "2026-12-17T14:05[Europe/Berlin]",
        ] {
            assert_eq!(read(text).as_deref(), Some("2026-12-17T13:05:00Z"), "{text}");
        }
        for text in ["2026-12-17 14:05 CET", "2026-12-17T14:05[Berlin]"] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
