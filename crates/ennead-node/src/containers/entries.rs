//! Joins the lines of an error.

use std::collections::BTreeMap;

use super::kind::{self, Kind, Level};

/// An exception's message can look like any output. So a line that is not indented belongs to an
/// error only if it follows the error's first line, or an indented one, within this time.
const BURST_MS: i64 = 50;
/// A longer error goes on in another entry. It must fit into one datagram.
const BYTES_MAX: usize = 64 << 10;
/// An entry that keeps growing is written after so many ticks.
const TICKS_MAX: u8 = 10;

pub(super) struct Line<'a> {
    /// The log file, of which each container has its own.
    pub(super) file: &'a str,
    pub(super) is_stderr: bool,
    /// When the container wrote it.
    pub(super) at_ms: i64,
    pub(super) text: &'a str,
}

pub(super) struct Entry {
    pub(super) file: String,
    pub(super) level: Level,
    pub(super) text: String,
    /// The time of its first line, or of its last indented one.
    at_ms: i64,
    ticks: u8,
    has_grown: bool,
}

/// The last entry of each stream, which the next line may continue.
pub(super) struct Entries<W> {
    open: BTreeMap<(String, bool), Entry>,
    write: W,
}

impl Entry {
    fn new(line: &Line<'_>, kind: Kind) -> Self {
        let level = match kind {
            Kind::Record(level) => level,
            Kind::Exception | Kind::Frame => Level::Error,
            Kind::Json | Kind::Indented | Kind::Plain => Level::Info,
        };
        let (file, text) = (line.file.to_owned(), line.text.to_owned());
        Self { file, level, text, at_ms: line.at_ms, ticks: 0, has_grown: true }
    }

    /// Appends a line if it belongs to this entry, and returns whether it does.
    fn take(&mut self, line: &Line<'_>, kind: Kind) -> bool {
        let is_error = self.level == Level::Error;
        let belongs = match kind {
            Kind::Json | Kind::Record(_) => false,
            Kind::Frame => true,
            Kind::Indented => is_error,
            Kind::Exception | Kind::Plain => is_error && line.at_ms - self.at_ms <= BURST_MS,
        };
        if !belongs || self.text.len() + line.text.len() >= BYTES_MAX {
            return false;
        }

        self.text.extend(["\n", line.text]);
        (self.level, self.has_grown) = (Level::Error, true);
        if matches!(kind, Kind::Frame | Kind::Indented) {
            self.at_ms = line.at_ms;
        }
        true
    }
}

impl<W: FnMut(Entry)> Entries<W> {
    pub(super) fn new(write: W) -> Self {
        Self { open: BTreeMap::new(), write }
    }

    pub(super) fn add(&mut self, line: &Line<'_>) {
        let (kind, stream) = (kind::of(line.text), (line.file.to_owned(), line.is_stderr));
        if self.open.get_mut(&stream).is_some_and(|entry| entry.take(line, kind)) {
            return;
        }

        // A container's lines keep their order, but its other stream does not cut a traceback.
        let mut ended = Vec::from_iter(self.open.remove(&stream));
        let other = (line.file.to_owned(), !line.is_stderr);
        let has_ended = |it: &Entry| it.level != Level::Error || line.at_ms - it.at_ms > BURST_MS;
        if self.open.get(&other).is_some_and(has_ended) {
            ended.extend(self.open.remove(&other));
        }
        self.write_all(ended);

        if kind == Kind::Json {
            (self.write)(Entry::new(line, kind));
        } else {
            self.open.insert(stream, Entry::new(line, kind));
        }
    }

    /// Writes the entries that have not grown since the last tick.
    pub(super) fn tick(&mut self) {
        let mut ended = Vec::new();
        for (stream, entry) in std::mem::take(&mut self.open) {
            if entry.has_grown && entry.ticks < TICKS_MAX {
                let ticks = entry.ticks + 1;
                self.open.insert(stream, Entry { ticks, has_grown: false, ..entry });
            } else {
                ended.push(entry);
            }
        }
        self.write_all(ended);
    }

    pub(super) fn finish(mut self) {
        let ended = std::mem::take(&mut self.open).into_values().collect();
        self.write_all(ended);
    }

    fn write_all(&mut self, mut ended: Vec<Entry>) {
        // The store would show a warning in place of an empty line.
        ended.retain(|entry| !entry.text.is_empty());
        ended.sort_by_key(|entry| entry.at_ms);
        ended.into_iter().for_each(&mut self.write);
    }
}

#[cfg(test)]
mod tests {
    use super::{BYTES_MAX, Entries, Entry, Level, Line};

    /// Returns the errors among texts that are written a second apart. Another replica writes too.
    fn errors(texts: &[&str]) -> Vec<String> {
        let mut written = Vec::new();
        let mut entries = Entries::new(|entry: Entry| written.push(entry));
        for (second, lines) in (0..).zip(texts) {
            for text in lines.lines() {
                let line = Line { file: "a", is_stderr: true, at_ms: second * 1000, text };
                entries.add(&line);
                entries.add(&Line { file: "b", text: "  other", ..line });
            }
        }
        entries.tick();
        entries.tick();
        written.into_iter().filter(|it| it.level == Level::Error).map(|it| it.text).collect()
    }

    #[test]
    fn an_error_and_its_traceback_are_one_entry() {
        for error in [
            "ERROR:root:failed\nTraceback (most recent call last):\n  File \"a.py\", line 4, in f\n    f()\nDoesNotExist: no\n[SQL: SELECT]",
            "request failed: Error: no\n    at f (/a.js:2:34) {\n  errno: -2\n}",
            "panic: no\n\ngoroutine 1 [running]:\nmain.main()\n\t/a.go:38 +0xb3",
            "2026/12/20 04:45:28 http: panic serving\ngoroutine 7 [running]:\nmain.f()\n\t/a.go:3",
            "SEVERE: failed\njava.io.IOException\n\tat A.main(A.java:2)\nCaused by: a.B: ERROR: no\n\t... 8 more",
        ] {
            assert_eq!(errors(&["before", error, "after"]), [error]);
            assert_eq!(errors(&[&format!("INFO: a\n{error}\n{{\"order\": 7}}")]), [error]);
        }
    }

    #[test]
    fn an_endless_traceback_is_split_and_loses_nothing() {
        let text = format!("Error: deep{}", "\n    at f (/a.js:1:1)".repeat(5000));
        let parts = errors(&[&text]);
        assert!(parts.iter().all(|part| part.len() <= BYTES_MAX));
        assert_eq!(parts.join("\n"), text);
    }
}
