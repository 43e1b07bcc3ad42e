//! The report of a first run: how each step ended, and all that its commands printed.

use std::time::Duration;

use camino::Utf8PathBuf;
use ennead_host::redaction::Redaction;
use ennead_host::{Output, clock, files};
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui::{self, Cell, Tone};
use secrecy::{ExposeSecret as _, SecretString};

use super::platform::Platform;
use crate::operator;

/// How a step ended, with what it found or why.
pub(super) enum Ending {
    Passed(String),
    Skipped(&'static str),
    Failed(String),
}

impl Ending {
    fn words(&self) -> (&'static str, Tone, &str) {
        match self {
            Self::Passed(note) => ("passed", Tone::Good, note),
            Self::Skipped(why) => ("skipped", Tone::Warn, why),
            Self::Failed(why) => ("FAILED", Tone::Bad, why),
        }
    }
}

struct Row {
    title: &'static str,
    ending: Ending,
    took: Duration,
}

pub(super) struct Report<'a> {
    platform: &'a Platform,
    rows: Vec<Row>,
    /// Each command with its output, in Markdown.
    transcript: Vec<String>,
    /// Secrets to redact. Commands print none, but the report goes to strangers.
    secrets: Redaction,
}

impl<'a> Report<'a> {
    pub(super) fn new(platform: &'a Platform) -> Self {
        let secrets = Redaction::of_words(platform.token.expose_secret());
        Self { platform, rows: Vec::new(), transcript: Vec::new(), secrets }
    }

    /// Runs `ennead WORDS`, and records its output, whatever its exit code.
    pub(super) async fn run(&mut self, words: &[&str]) -> Result<Output, String> {
        let begun = clock::now().strftime("%H:%M:%S");
        self.transcript.push(format!("## {begun} {}\n", operator::name(words)));
        let output = operator::ennead(&self.platform.global, words).await?;

        let printed = String::from_utf8_lossy(&output.stderr).into_owned() + &output.stdout_text();
        let status = output.status;
        self.transcript
            .push(format!("````\n{}\n````\n\nExit code {status}.\n", printed.trim_end()));
        Ok(output)
    }

    /// Like [`Report::run`], for a command that must succeed. Returns its standard output.
    pub(super) async fn run_ok(&mut self, words: &[&str]) -> Result<String, String> {
        let output = self.run(words).await?;
        if output.success() {
            return Ok(output.stdout_text());
        }
        ui::say(output.stderr_tail());
        Err(format!("{} ended with exit code {}", operator::name(words), output.status))
    }

    pub(super) fn end_step(&mut self, title: &'static str, ending: Ending, took: Duration) {
        let (word, tone, note) = ending.words();
        let separator = if note.is_empty() { "" } else { ": " };
        say_with_time(&format!("{}{separator}{note}", ui::paint(word, tone)));
        self.rows.push(Row { title, ending, took });
    }

    pub(super) fn has_failures(&self) -> bool {
        self.rows.iter().any(|row| matches!(row.ending, Ending::Failed(_)))
    }

    /// Adds the vault's secrets to those that are redacted. If there is no vault, no command had
    /// any.
    pub(super) async fn learn_secrets(&mut self) {
        let Ok(session) = Session::open_to_delete(&self.platform.global).await else { return };
        let secrets = session.vault().secret_texts();
        let secrets = secrets.iter().map(|(_, text)| text).chain([&self.platform.token]);
        let secrets: Vec<&str> = secrets.map(SecretString::expose_secret).collect();
        self.secrets = Redaction::of_words(&secrets.join(" "));
    }

    /// Returns how each step ended.
    pub(super) fn cells(&self) -> Vec<Vec<Cell>> {
        let cells = |row: &Row| {
            let (word, tone, note) = row.ending.words();
            let took = format!("{} s", row.took.as_secs());
            vec![row.title.into(), Cell(word.to_owned(), tone), took.into(), note.into()]
        };
        self.rows.iter().map(cells).collect()
    }

    /// Writes the report beside the spec, and returns its path.
    pub(super) fn write(&self) -> Result<Utf8PathBuf, CommandError> {
        let Platform { global, directory, own_spec: spec, .. } = self.platform;
        let cloud = global.endpoint.as_deref().unwrap_or("the lab");
        let (version, today) = (env!("CARGO_PKG_VERSION"), clock::now().strftime("%Y-%m-%d"));
        let mut lines = vec![
            format!("# First run of ennead {version} at {cloud}, {today}\n"),
            "| step | result | seconds | note |\n|---|---|---|---|".to_owned(),
        ];
        for Row { title, ending, took } in &self.rows {
            let (word, _, note) = ending.words();
            lines.push(format!("| {title} | {word} | {} | {note} |", took.as_secs()));
        }

        lines.push(format!("\n## The spec\n\n```toml\n{spec}```\n"));
        lines.extend(self.transcript.iter().cloned());

        let path = directory.join("report.md");
        files::write(&path, self.secrets.apply(&lines.join("\n"))).or_exit(Exit::Internal)?;
        Ok(path)
    }
}
