//! The table of an imported application.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use toml::Value;

#[derive(Debug, Default)]
pub(super) struct Table {
    settings: Vec<(&'static str, Value)>,
    pub(super) environment: BTreeMap<String, String>,
    pub(super) secrets: BTreeSet<String>,
    /// Paths beside the spec, by their path in the container.
    pub(super) files: BTreeMap<String, String>,
    /// Paths in the container, by the names of their volumes.
    pub(super) volumes: BTreeMap<String, String>,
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

        let mut text = format!("[apps.{name}]\n");
        for (key, value) in &self.settings {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{key} = {value}");
        }

        if !self.undecided.is_empty() {
            text += "undecided = [\n";
            for question in self.undecided {
                let _ = writeln!(text, "  {},", Value::from(question));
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
