//! Tests that hints, alerts, pages and scenarios name only commands and options that exist.
//!
//! Values are not checked, because most are placeholders, and a mention may be incomplete.

#![expect(clippy::disallowed_methods, reason = "tests that read the repository")]

use clap::CommandFactory as _;
use clap::error::{ContextKind, ErrorKind};

use super::{Cli, guesses, split_at_command};

/// What stands for a value that is not known before the text is printed.
const PLACEHOLDER: &str = "{}";

/// Directories that hold nothing of ours.
const FOREIGN: [&str; 4] = [".git", "target", "node_modules", "third-party"];

/// Files that may use former names. The templates have them in comments, and any change to those
/// would be rolled out to every running platform.
const EXEMPT: [&str; 4] = [
    "tests/cli/grammar.rs",
    "base/templates/apt.conf",
    "base/templates/policy-rc.d",
    "postgres/templates/config.yml",
];

/// Adds the text files below a directory, each with its path.
fn read_all(directory: &str, files: &mut Vec<(String, String)>) {
    for entry in std::fs::read_dir(directory).unwrap().map(Result::unwrap) {
        let name = entry.file_name().into_string().unwrap();
        let path = format!("{directory}/{name}");
        if FOREIGN.contains(&name.as_str()) || EXEMPT.iter().any(|end| path.ends_with(end)) {
            continue;
        }

        if entry.file_type().unwrap().is_dir() {
            read_all(&path, files);
        } else if let Ok(text) = std::fs::read_to_string(&path) {
            files.push((path, text));
        }
    }
}

/// The real parsers, except that they accept any value.
struct Parsers {
    operator: clap::Command,
    agent: clap::Command,
}

impl Parsers {
    fn new() -> Self {
        let agent = with_any_values(super::agent::AgentCli::command());
        Self { operator: with_any_values(Cli::command()), agent }
    }

    /// Returns whether a word begins a command, or a known guess.
    fn knows(&self, word: &str) -> bool {
        self.operator.find_subcommand(word).is_some()
            || guesses::explain(&[word.to_owned()]).is_some()
    }

    /// Returns what is wrong with the arguments.
    fn mistake(&mut self, words: &[String]) -> Option<String> {
        if let Some(error) = guesses::explain(words) {
            return Some(error.message);
        }

        let is_agent = super::agent::is_called(words);
        let parser = if is_agent { &mut self.agent } else { &mut self.operator };
        let line = std::iter::once("ennead").chain(words.iter().map(String::as_str));
        let error = parser.try_get_matches_from_mut(line).err()?;

        let culprit =
            error.get(ContextKind::InvalidSubcommand).or(error.get(ContextKind::InvalidArg));
        let is_placeholder = culprit.is_some_and(|word| word.to_string() == PLACEHOLDER);
        let is_incomplete = matches!(
            error.kind(),
            ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
                | ErrorKind::MissingSubcommand
                | ErrorKind::MissingRequiredArgument
                | ErrorKind::InvalidValue
        );
        if !error.use_stderr() || is_placeholder || is_incomplete {
            return None;
        }
        error.to_string().lines().next().map(str::to_owned)
    }
}

fn with_any_values(command: clap::Command) -> clap::Command {
    let accept = |arg: clap::Arg| {
        if arg.get_action().takes_values() {
            arg.value_parser(clap::value_parser!(String))
        } else {
            arg
        }
    };
    command.mut_args(accept).mut_subcommands(with_any_values)
}

/// Returns the arguments of every command in a text. In backquotes, everything that follows the
/// program's name counts. Elsewhere it may be a sentence, so its first word must be a command.
fn commands_in(text: &str, parsers: &Parsers) -> Vec<Vec<String>> {
    const BEFORE_COMMANDS: [&str; 8] = ["\"", "\n", ": ", "  ", "$ ", "$", "&& ", "bin/"];

    let text: String = text.split("\\\n").map(str::trim_start).collect();
    let text = text.replace("\\\"", "'").replace("\\`", "`");

    let mut commands = Vec::new();
    for (at, name) in text.match_indices("ennead ") {
        let (before, after) = (&text[..at], &text[at + name.len()..]);
        if before.ends_with('`') || before.ends_with("<code>") {
            commands.push(words_of(up_to(after, &["`", "</"])));
        } else if BEFORE_COMMANDS.iter().any(|it| before.ends_with(it)) {
            let mut line = up_to(after, &["`", "\n", "\\", ",", ";", ")", "  "]);
            // The end of the string that contains the command.
            if before.ends_with('"') || line.matches('"').count() % 2 == 1 {
                line = up_to(line, &["\""]);
            }

            let words = words_of(line);
            if split_at_command(&words).1.first().is_some_and(|word| parsers.knows(word)) {
                commands.push(words);
            }
        }
    }
    commands
}

/// Returns the text before the first of these ends.
fn up_to<'a>(text: &'a str, ends: &[&str]) -> &'a str {
    let end = ends.iter().filter_map(|end| text.find(end)).min();
    &text[..end.unwrap_or(text.len())]
}

/// Splits a command like a shell, up to where the next one begins.
fn words_of(line: &str) -> Vec<String> {
    let line = line.replace("{{ ", "{").replace(" }}", "}").replace(['[', ']'], "");
    let split = shlex::split(&line);
    let split = split.unwrap_or_else(|| line.split_whitespace().map(str::to_owned).collect());

    let mut words = Vec::new();
    for word in split {
        if word.starts_with(['&', '|', '>']) || word == "<" || word.starts_with("2>") {
            break;
        }
        // A comment's marker, where the command continues on the next line.
        if word.starts_with("//") {
            continue;
        }
        let is_placeholder = word.starts_with(['{', '$', '<'])
            || word == "..."
            || word.chars().all(|char| char.is_ascii_uppercase());
        words.push(if is_placeholder { PLACEHOLDER.to_owned() } else { word });
    }
    words
}

/// Returns the arrays in Rust code that begin with a command. An expression becomes a placeholder.
fn arrays_in(code: &str, parsers: &Parsers) -> Vec<Vec<String>> {
    /// Arrays that follow these are for other programs, or list something else.
    const BEFORE_OTHERS: [&str; 5] =
        [" in ", "kubectl(&", "kubectl(&[&", "components = ", "add = "];

    let mut arrays = Vec::new();
    for (at, _) in code.match_indices('[') {
        let (before, rest) = (&code[..at], code[at + 1..].trim_start());
        let is_index = before.ends_with(|char: char| char.is_alphanumeric() || ")]".contains(char));
        if is_index || !rest.starts_with('"') || BEFORE_OTHERS.iter().any(|it| before.ends_with(it))
        {
            continue;
        }

        let mut words = Vec::new();
        for item in rest.split(']').next().unwrap().split(',').map(str::trim) {
            match item.strip_prefix('"').and_then(|item| item.strip_suffix('"')) {
                Some(literal) => words.push(literal.to_owned()),
                None if item.is_empty() => {}
                None => words.push(PLACEHOLDER.to_owned()),
            }
        }
        if words.first().is_some_and(|word| parsers.knows(word)) {
            arrays.push(words);
        }
    }
    arrays
}

/// Checks what `find` finds in the files below some directories, and returns how much that was.
fn check(directories: &[&str], find: fn(&str, &Parsers) -> Vec<Vec<String>>) -> usize {
    let mut files = Vec::new();
    for directory in directories {
        read_all(directory, &mut files);
    }

    let mut parsers = Parsers::new();
    let mut mistakes = Vec::new();
    let mut count = 0;
    for (path, text) in files {
        for words in find(&text, &parsers) {
            count += 1;
            if let Some(mistake) = parsers.mistake(&words) {
                mistakes.push(format!("{path}: {}: {mistake}", words.join(" ")));
            }
        }
    }

    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
    count
}

#[test]
fn every_mentioned_command_exists() {
    let count = check(&["../.."], commands_in);
    assert!(count > 1000, "only {count} commands were found");
}

#[test]
fn every_command_that_scenarios_run_exists() {
    let count = check(&["../tests/scenarios"], arrays_in);
    assert!(count > 300, "only {count} commands were found");
}
