//! Refuses changes from a machine whose clock is wrong. That clock dates certificates, orders the
//! versions of applications, and ends people's access.

use ennead_terminal::error::CommandError;
use jiff::fmt::rfc2822::DateTimeParser;
use jiff::{SignedDuration, Timestamp};

/// Far more than a response takes, and far less than certificates tolerate.
const OFFSET_MAX: SignedDuration = SignedDuration::from_mins(10);

/// `date` is the header of a response that the cloud has just sent.
pub(super) fn require_right(now: Timestamp, date: Option<&str>) -> Result<(), CommandError> {
    match date.and_then(|it| DateTimeParser::new().parse_timestamp(it).ok()) {
        Some(right) if now.duration_since(right).abs() > OFFSET_MAX => {
            let message = format!("this machine's clock says {now:.0}, but the cloud's {right}");
            Err(CommandError::blocked(message)
                .hint("set the clock, and run the same command again"))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_is_off_in_either_direction_is_refused() {
        let is_right = |now: &str| {
            require_right(now.parse().unwrap(), Some("Sat, 09 Jan 2027 12:00:00 GMT")).is_ok()
        };
        assert!(is_right("2027-01-09T12:05:00Z"));
        assert!(!is_right("2027-01-09T13:00:00Z") && !is_right("2026-01-09T12:00:00Z"));
    }
}
