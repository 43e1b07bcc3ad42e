//! Asks a worker's kernel for echoes, which it sends however busy its processes are.
//!
//! This counts requests instead of time, and late answers count too. So a pause of this process
//! makes no worker look silent. While all answers arrive, most rounds send no request.

use std::collections::VecDeque;
use std::net::Ipv4Addr;

use crate::world::{Ping, World};

pub(super) const PER_SECOND: u32 = 8;
/// While no answer is missing, only one of this many rounds sends a request.
const CALM_ROUNDS: usize = 4;
/// A worker is unreachable after this many rounds without an answer: 1.5 s.
const UNREACHABLE_ROUNDS: usize = 12;
/// It is lossy if [`LOST_MIN`] answers are missing in this many rounds: a tenth in 10 s.
const ROUNDS_KEPT: usize = 80;
const LOST_MIN: usize = 8;
/// A worker that is unreachable twice within this many rounds counts as lossy for as many: 60 s.
const QUIET_ROUNDS: usize = 480;

/// A worker's network, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    Healthy,
    /// It loses packets, or has recently. It gets new traffic only if no better worker can serve.
    Lossy,
    /// The guards blame its network. It may answer this node and yet reach no database, so open
    /// connections are closed if a better worker can serve.
    Partitioned,
    /// All open connections to its applications are closed.
    Unreachable,
}

#[derive(Default)]
pub(super) struct Pinger {
    ping: Option<Box<dyn Ping>>,
    /// The number of answers in each round, newest first.
    answers: VecDeque<usize>,
    /// The rounds since it was last unreachable; `None` after [`QUIET_ROUNDS`].
    since_outage: Option<usize>,
    is_flapping: bool,
    rounds: usize,
    /// Whether the last round has sent no request. It then counts as answered.
    has_skipped: bool,
}

impl Pinger {
    /// Collects the answers, and sends the next request.
    pub(super) fn round(&mut self, world: &dyn World, own: Ipv4Addr, worker: Ipv4Addr) -> State {
        // After a boot, the address or the route may be missing.
        if self.ping.is_none() {
            let opened = world.ping(own, worker);
            self.ping = opened.inspect_err(|error| tracing::debug!(%worker, %error)).ok();
        }
        let answers = self.ping.as_mut().map_or(0, |ping| ping.count_answers());
        let state = self.note(answers + usize::from(self.has_skipped));

        let is_calm = self.answers.iter().sum::<usize>() >= ROUNDS_KEPT;
        self.rounds += 1;
        self.has_skipped = is_calm && !self.rounds.is_multiple_of(CALM_ROUNDS);
        if let Some(ping) = self.ping.as_mut().filter(|_| !self.has_skipped) {
            ping.send();
        }
        state
    }

    fn note(&mut self, answers: usize) -> State {
        // No connection can hang on a worker that has never answered.
        if answers > 0 || !self.answers.is_empty() {
            self.answers.push_front(answers);
            self.answers.truncate(ROUNDS_KEPT);
        }

        if self.answers.iter().take_while(|it| **it == 0).count() >= UNREACHABLE_ROUNDS {
            self.is_flapping |= self.since_outage.is_some_and(|rounds| rounds > 0);
            self.since_outage = Some(0);
            return State::Unreachable;
        }

        self.since_outage = self.since_outage.map(|it| it + 1).filter(|it| *it < QUIET_ROUNDS);
        self.is_flapping &= self.since_outage.is_some();
        if self.is_flapping || self.answers.iter().sum::<usize>() + LOST_MIN <= self.answers.len() {
            State::Lossy
        } else {
            State::Healthy
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unbroken_silence_after_an_answer_is_silence() {
        let flap = format!("{}{}", "0".repeat(20), "1".repeat(100));
        for (rounds, expected) in [
            ("0".repeat(99), State::Healthy),
            (format!("1{}", "0".repeat(11)), State::Lossy),
            (format!("1{}", "0".repeat(12)), State::Unreachable),
            (format!("1{}", "0".repeat(200)), State::Unreachable),
            (format!("1{}1", "0".repeat(200)), State::Lossy),
            (format!("1{}{}", "0".repeat(200), "1".repeat(80)), State::Healthy),
            (format!("1{}", flap.repeat(2)), State::Lossy),
            (format!("1{}{}", flap.repeat(2), "1".repeat(400)), State::Healthy),
            ("11110".repeat(20), State::Lossy),
            ("00005".repeat(20), State::Healthy),
        ] {
            let (mut pinger, mut state) = (Pinger::default(), State::Healthy);
            for digit in rounds.bytes() {
                state = pinger.note(usize::from(digit - b'0'));
            }
            assert_eq!(state, expected, "{rounds}");
        }
    }
}
