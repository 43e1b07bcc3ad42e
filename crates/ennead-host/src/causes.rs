//! Errors on one line.

use std::error::Error;

/// Returns an error and its causes on one line, without repetitions.
pub fn with_causes(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let message = cause.to_string();
        if !text.contains(&message) {
            text = format!("{text}: {message}");
        }
        source = cause.source();
    }
    text
}

/// Joins the lines of a text, so that an error takes one line in logs and tables.
pub fn one_line(text: &str) -> String {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    lines.collect::<Vec<_>>().join(" | ")
}

/// Returns what a failed program's output says about the failure, on one line: the lines from its
/// first `ERROR:`, or else the last ones.
pub fn gist(output: &str) -> String {
    const LINES_MAX: usize = 5;
    let lines: Vec<&str> = output.lines().filter(|line| !line.trim().is_empty()).collect();
    let error = lines.iter().position(|line| line.contains("ERROR:"));
    let start = error.unwrap_or(lines.len().saturating_sub(LINES_MAX));
    let lines: Vec<&str> = lines.into_iter().skip(start).take(LINES_MAX).collect();

    // pgBackRest begins with its exit status, as in `ERROR: [056]: `.
    let text = one_line(&lines.join("\n"));
    match text.split_once("]: ") {
        Some((level, message)) if level.contains("ERROR: [") => message.to_owned(),
        _ => text,
    }
}
