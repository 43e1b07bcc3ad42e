//! The options that choose a period.

use clap::Args;
use ennead_components::logs::Moment;
use ennead_host::clock;
use ennead_platform::restore_target::parse_time;
use jiff::{Span, SpanRelativeTo, Timestamp};

use crate::error::CommandError;

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct Period {
    /// Only from this time on: an age such as 30m or 2d, or "2026-12-17 14:05" in UTC
    #[arg(long, value_name = "TIME", value_parser = moment)]
    pub(crate) since: Option<Moment>,
    /// Only before this time, in the same forms
    #[arg(long, value_name = "TIME", value_parser = moment)]
    pub(crate) until: Option<Moment>,
}

impl Period {
    /// Returns the start and the end, where given. Fails if the period is empty.
    pub(crate) fn times(self) -> Result<(Option<Timestamp>, Option<Timestamp>), CommandError> {
        let now = clock::now();
        let [since, until] = [self.since, self.until].map(|it| it.map(|it| it.time(now)));
        if let Some(since) = since.filter(|since| until.is_some_and(|until| until <= *since)) {
            let message = format!("--since is {since:.0}, which is not before --until");
            return Err(CommandError::usage(message).hint("for example: --since 2h --until 1h"));
        }
        Ok((since, until))
    }
}

fn moment(text: &str) -> Result<Moment, &'static str> {
    // First, because `Span` would read 14:05:00 as an age of 14 hours.
    if text.split_once(':').is_some_and(|(hour, _)| hour.len() <= 2) {
        return Err("add the date, as in \"2026-12-17 14:05\"; that is in UTC");
    }
    let age =
        text.parse::<Span>().and_then(|it| it.to_duration(SpanRelativeTo::days_are_24_hours()));
    if let Some(seconds @ 1..) = age.ok().and_then(|age| u32::try_from(age.as_secs()).ok()) {
        return Ok(Moment::SecondsAgo(seconds));
    }
    parse_time(text, Timestamp::MAX).map(Moment::At).map_err(
        |_| "expected an age such as 30m, 2h or 7d, or a time such as \"2026-12-17 14:05\"",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_and_times_are_read() {
        let ages = ["45s", "30m", "1h30m", "2d", "1w"].map(moment);
        let seconds = [45, 1800, 5400, 172_800, 604_800];
        assert_eq!(ages, seconds.map(|it| Ok(Moment::SecondsAgo(it))));
        let time = "2026-12-17T13:05:00Z".parse().unwrap();
        assert_eq!(moment("2026-12-17 14:05+01"), Ok(Moment::At(time)));
        assert!(
            ["0s", "30", "-5m", "14:05 CET", "14:05:00"].iter().all(|text| moment(text).is_err())
        );
    }
}
