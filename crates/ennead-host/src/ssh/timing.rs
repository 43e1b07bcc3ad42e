//! Logs each remote command with its node and duration, for `-v`.

use std::sync::atomic::{AtomicU32, Ordering};

use crate::clock::Stopwatch;
use crate::command::Command;

/// A longer argument is a script or data, and is not shown.
const ARGUMENT_CHARS_MAX: usize = 70;

/// The longest chain of commands so far, in which each began after the one before had ended.
static IN_A_ROW: AtomicU32 = AtomicU32::new(0);

/// A command that has begun. It is logged when this is dropped.
#[derive(Debug)]
pub(super) struct Timed {
    node: String,
    command: String,
    /// Its place in the chain. Commands that run at the same time have the same.
    round: u32,
    watch: Stopwatch,
}

impl Timed {
    pub(super) fn begin(node: &str, command: &Command) -> Self {
        let round = IN_A_ROW.load(Ordering::Relaxed) + 1;
        Self { node: node.to_owned(), command: summary(command), round, watch: Stopwatch::start() }
    }
}

impl Drop for Timed {
    fn drop(&mut self) {
        let Self { node, command, round, watch } = self;
        IN_A_ROW.fetch_max(*round, Ordering::Relaxed);
        let seconds = watch.elapsed().as_secs_f64();
        tracing::info!(target: "ennead::ssh", "#{round} {node} {seconds:.2} s: {command}");
    }
}

/// Returns the program and its short arguments. Secrets travel in its input, which is left out.
fn summary(command: &Command) -> String {
    let mut line = String::new();
    for word in [&command.program].into_iter().chain(&command.args) {
        let is_short = word.len() <= ARGUMENT_CHARS_MAX && !word.contains(char::is_control);
        line.push_str(if is_short { word } else { "..." });
        line.push(' ');
    }
    line.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_input_nor_scripts_are_shown() {
        let command = Command::new("sh").args(["-c", "one\ntwo", "shop"]).stdin("password");
        assert_eq!(summary(&command), "sh -c ... shop");
    }
}
