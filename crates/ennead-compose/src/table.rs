//! The table of an imported application.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use toml::Value;

const COLUMNS: usize = 100;
const QUESTION_LINES_MAX: usize = 5;
/// The room for names in one question.
const LIST_BYTES_MAX: usize = 240;

#[derive(Debug, Default)]
pub(super) struct Table {
    settings: Vec<(&'static str, Value)>,
    pub(super) environment: BTreeMap<String, String>,
    pub(super) secrets: BTreeSet<String>,
    /// Paths beside the spec, by their path in the container.
    pub(super) files: BTreeMap<String, String>,
    /// Paths in the container, by the names of their volumes.
    pub(super) volumes: BTreeMap<String, String>,
    /// Paths in the container whose files may be lost.
    pub(super) ephemeral: Vec<String>,
    pub(super) undecided: Vec<String>,
    pub(super) notes: Vec<String>,
}

/// Adds a sentence once, without control characters, which an untrusted file could otherwise send
/// to the terminal.
fn add(sentences: &mut Vec<String>, sentence: &str) {
    let sentence = sentence.replace(char::is_control, " ");
    if !sentences.contains(&sentence) {
        sentences.push(sentence);
    }
}

/// Returns how many lines a text takes if it is wrapped between words.
fn lines(text: &str) -> usize {
    let (mut lines, mut column) = (1, 0);
    for width in text.split(' ').map(|word| word.chars().count()) {
        if column > 0 && column + width > COLUMNS {
            (lines, column) = (lines + 1, 0);
        }
        lines += width.saturating_sub(1) / COLUMNS;
        column += width.saturating_sub(1) % COLUMNS + 2;
    }
    lines
}

/// Returns a question as a line of `undecided`. One that is too long loses its middle, because its
/// end says what to do.
fn question_line(question: &str) -> String {
    let letters: Vec<char> = question.chars().collect();
    let mut line = format!("  {},", Value::from(question));
    let mut kept = (letters.len() / 2).min(COLUMNS * QUESTION_LINES_MAX / 2);
    while lines(&line) > QUESTION_LINES_MAX {
        kept = kept.saturating_sub(5);
        let (start, end) = (&letters[..kept], &letters[letters.len() - kept..]);
        let short = format!("{}...{}", String::from_iter(start), String::from_iter(end));
        line = format!("  {},", Value::from(short));
    }
    line
}

impl Table {
    pub(super) fn set(&mut self, key: &'static str, value: impl Into<Value>) {
        self.settings.retain(|(other, _)| *other != key);
        self.settings.push((key, value.into()));
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.settings.iter().any(|(other, _)| *other == key)
    }

    pub(super) fn variable(&mut self, name: &str, value: String) {
        self.environment.insert(name.to_owned(), value);
    }

    /// Makes `check` refuse the application until the operator has dealt with something.
    pub(super) fn ask(&mut self, question: impl AsRef<str>) {
        add(&mut self.undecided, question.as_ref());
    }

    /// Asks one question about all names, or several if they do not fit into one.
    pub(super) fn ask_about(
        &mut self,
        names: &[impl AsRef<str>],
        question: impl Fn(&str) -> String,
    ) {
        let mut list = String::new();
        for name in names.iter().map(AsRef::as_ref) {
            if !list.is_empty() && list.len() + name.len() > LIST_BYTES_MAX {
                self.ask(question(&std::mem::take(&mut list)));
            }
            list += if list.is_empty() { "" } else { ", " };
            list += name;
        }
        if !list.is_empty() {
            self.ask(question(&list));
        }
    }

    pub(super) fn note(&mut self, note: impl AsRef<str>) {
        add(&mut self.notes, note.as_ref());
    }

    pub(super) fn render(mut self, name: &str) -> String {
        if !self.secrets.is_empty() {
            self.set("secrets", self.secrets.iter().cloned().collect::<Vec<_>>());
        }
        if !self.volumes.is_empty() {
            self.set("volumes", self.volumes.clone());
        }

        if !self.ephemeral.is_empty() {
            self.set("ephemeral", self.ephemeral.clone());
        }

        let mut text = format!("[apps.{name}]\n");
        for (key, value) in &self.settings {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{key} = {value}");
        }

        if !self.undecided.is_empty() {
            text += "undecided = [\n";
            for question in self.undecided {
                let _ = writeln!(text, "{}", question_line(&question));
            }
            text += "]\n";
        }

        for (key, pairs) in [("environment", self.environment), ("files", self.files)] {
            let pairs: toml::Table =
                pairs.into_iter().map(|(key, value)| (key, value.into())).collect();
            if !pairs.is_empty() {
                let _ = write!(text, "\n[apps.{name}.{key}]\n{pairs}");
            }
        }
        text + "\n"
    }
}
