//! Recognises the usual plain formats of Python, Node.js, Go and Java.

/// Only so many characters of a line count, so that a long one costs no more time.
const HEAD_CHARS: usize = 160;
/// A level is among the first words of a line, after a time, a thread or a logger's name.
const HEAD_WORDS: usize = 6;

/// The journal's priorities. None is worse than an error: the journal would sync its disk for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Level {
    Error = 3,
    Warning = 4,
    Info = 6,
    Debug = 7,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Stays as it is, because a search reads its fields.
    Json,
    /// The first line of a logger's message.
    Record(Level),
    /// Names an exception, or announces its traceback.
    Exception,
    /// Part of a stack, which shows that the line before it was an error.
    Frame,
    Indented,
    Plain,
}

pub(super) fn of(line: &str) -> Kind {
    if line.starts_with("{\"") || line.starts_with('{') && line.ends_with('}') {
        return Kind::Json;
    }

    let head = head_without_colours(line);
    let text = head.trim_start();
    // Some loggers align their levels with one space.
    let is_indented = head.starts_with("  ") || head.starts_with('\t');
    let is_frame = if is_indented {
        text.starts_with("at ") && text.contains(['(', '/'])
            || text.starts_with("File \"") && text.contains("\", line ")
    } else {
        text.starts_with("goroutine ") && text.ends_with("]:")
    };

    if is_frame {
        Kind::Frame
    } else if is_exception(text) {
        Kind::Exception
    } else if is_indented {
        Kind::Indented
    } else if let Some(level) = level(text) {
        Kind::Record(level)
    } else if text.trim_start_matches('[').starts_with(|it: char| it.is_ascii_digit()) {
        // A time, or a client's address.
        Kind::Record(Level::Info)
    } else {
        Kind::Plain
    }
}

fn head_without_colours(line: &str) -> String {
    let (mut head, mut is_escape) = (String::new(), false);
    for letter in line.chars().take(HEAD_CHARS) {
        if is_escape || letter == '\u{1b}' {
            is_escape = !letter.is_ascii_alphabetic();
        } else {
            head.push(letter);
        }
    }
    head
}

fn is_exception(text: &str) -> bool {
    let name = text.split([' ', ':']).next().unwrap_or_default();
    name.ends_with("Error")
        || name.ends_with("Exception")
        || text.starts_with("Caused by: ")
        || text.ends_with("Traceback (most recent call last):")
}

/// Returns the first level that a line names. In lower case, it must stand out from a sentence.
fn level(text: &str) -> Option<Level> {
    let words = text.split([' ', '\t', ':', '|', ']']).filter(|word| {
        word.trim_start_matches('[').starts_with(|it: char| it.is_ascii_alphabetic())
    });

    words.take(HEAD_WORDS).enumerate().find_map(|(index, word)| {
        let marked = word.strip_prefix("level=").or_else(|| word.strip_prefix('['));
        // Celery writes `ERROR/MainProcess`.
        let name = marked.unwrap_or(word).split('/').next()?;
        let upper = name.to_ascii_uppercase();
        let level = match upper.as_str() {
            "ERROR" | "ERR" | "SEVERE" | "CRITICAL" | "FATAL" | "PANIC" => Level::Error,
            "WARNING" | "WARN" => Level::Warning,
            "INFO" | "NOTICE" => Level::Info,
            "DEBUG" => Level::Debug,
            _ => return None,
        };
        (index == 0 || marked.is_some() || name == upper).then_some(level)
    })
}

#[cfg(test)]
mod tests {
    use super::{Kind, Level, of};

    #[test]
    fn a_level_is_told_from_a_word() {
        for line in [
            "ERROR:root:payment refused",
            "2026-12-20 04:45:28,050 - shop - CRITICAL - gone",
            "[2026-12-20 04:45:28,050: ERROR/MainProcess] Task failed",
            "time=2026-12-20T04:45:28.050Z level=error msg=refused",
            "2026/12/20 04:45:28 error: refused",
            "04:45:28.050 [main] ERROR com.example.Shop -- refused",
            "[Nest] 7  - 12/20/2026, 4:45:28 AM \u{1b}[31m  ERROR\u{1b}[39m refused",
        ] {
            assert_eq!(of(line), Kind::Record(Level::Error), "{line}");
        }

        assert_eq!(of("INFO:root:saw ERROR in a file"), Kind::Record(Level::Info));
        assert_eq!(of("no error here"), Kind::Plain);
        assert_eq!(of("GET /ERROR?level=error 200"), Kind::Plain);
    }
}
