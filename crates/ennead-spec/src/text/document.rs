//! The text of a spec, with all findings so far.

use std::borrow::Cow;
use std::cell::RefCell;

use ennead_model::Finding;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::place::{Lines, Places};
use super::section::Section;
use crate::supabase::complete;

/// Findings that a syntax error elsewhere in the text can cause.
const CONSEQUENCES: [&str; 6] =
    ["missing-key", "empty-fleet", "unknown-site", "unknown-tier", "site-unused", "tier-unused"];

/// A text that is being parsed.
pub(crate) struct Document<'t> {
    root: Spanned<DeTable<'t>>,
    places: Places,
    findings: RefCell<Vec<Finding>>,
}

impl<'t> Document<'t> {
    /// Reads as much of a text as possible; syntax errors become findings. `readable` is the text
    /// or, after a syntax error, the result of [`without_errors`]. The tables of `implied` are
    /// added, without positions.
    pub(crate) fn read(text: &str, readable: &'t str, implied: &'t str) -> Self {
        let (_, errors) = DeTable::parse_recoverable(text);
        let (mut root, _) = DeTable::parse_recoverable(readable);
        let places = Places::of(text, root.get_ref());
        complete(root.get_mut(), DeTable::parse_recoverable(implied).0.into_inner());
        let findings = syntax_findings(text, &errors);
        Self { root, places, findings: RefCell::new(findings) }
    }

    /// Returns the top-level table.
    pub(crate) fn root(&self) -> Section<'_, 't> {
        Section::new(self, String::new(), self.root.get_ref())
    }

    pub(crate) fn places(&self) -> &Places {
        &self.places
    }

    /// Reports a finding, with its line and column. Drops duplicates: a mistake in a tier is found
    /// again for each of its nodes.
    pub(crate) fn note(&self, finding: Finding) {
        let finding = self.places.annotate(finding);
        let mut findings = self.findings.borrow_mut();
        if !findings.contains(&finding) {
            findings.push(finding);
        }
    }

    /// Returns the findings, and the position of every path.
    ///
    /// After a syntax error, parts of the text may be missing, so findings about missing things are
    /// dropped.
    pub(crate) fn finish(self) -> (Vec<Finding>, Places) {
        let mut findings = self.findings.into_inner();
        if findings.iter().any(|finding| finding.code == "syntax") {
            findings.retain(|finding| !CONSEQUENCES.contains(&finding.code.as_str()));
        }
        (findings, self.places)
    }
}

/// Blanks the lines with syntax errors, so that the rest can be read; the parser itself gives up
/// after some errors. Returns the text unchanged if that does not help, or if such a line starts a
/// table, because its keys would then belong to the table above.
pub(crate) fn without_errors(text: &str) -> Cow<'_, str> {
    let error_offsets = |text: &str| {
        let errors = DeTable::parse_recoverable(text).1;
        let errors = errors.into_iter().filter(|error| error.message() != DUPLICATE);
        errors.map(|error| error.span().unwrap_or(0..0).start).collect::<Vec<_>>()
    };

    let errors = error_offsets(text);
    if errors.is_empty() || errors.iter().any(|at| in_header(text, *at)) {
        return Cow::Borrowed(text);
    }

    let mut at = 0;
    let mut blanked = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let next = at + line.len();
        if errors.iter().any(|error| (at..next).contains(error)) {
            blanked.extend(line.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }));
        } else {
            blanked.push_str(line);
        }
        at = next;
    }

    if error_offsets(&blanked).is_empty() { Cow::Owned(blanked) } else { Cow::Borrowed(text) }
}

/// Turns the parser's errors into findings. In a duplicate table, every key is a duplicate too, so
/// only the table is reported.
fn syntax_findings(text: &str, errors: &[toml::de::Error]) -> Vec<Finding> {
    let lines = Lines::of(text);
    let at = |error: &toml::de::Error| error.span().unwrap_or(0..0).start;
    let is_duplicate = |error: &&toml::de::Error| error.message() == DUPLICATE;

    let duplicate_tables: Vec<usize> = errors
        .iter()
        .filter(is_duplicate)
        .filter_map(|error| header_start(text, at(error)).filter(|_| in_header(text, at(error))))
        .collect();
    let is_consequence = |error: &&toml::de::Error| {
        let header = header_start(text, at(error));
        is_duplicate(error)
            && !in_header(text, at(error))
            && header.is_some_and(|header| duplicate_tables.contains(&header))
    };

    let mut errors: Vec<_> = errors.iter().filter(|error| !is_consequence(error)).collect();
    errors.sort_by_key(|error| at(error));
    errors.into_iter().map(|error| syntax_finding(text, &lines, error)).collect()
}

fn syntax_finding(text: &str, lines: &Lines<'_>, error: &toml::de::Error) -> Finding {
    let span = error.span().unwrap_or(0..0);
    let position = lines.position(span.start);
    let message = one_line(error.message());

    if message == DUPLICATE {
        let key: String = text.get(span.clone()).unwrap_or_default().chars().take(80).collect();
        let header = header_start(text, span.start).and_then(|start| text.get(start..));
        let header = header.and_then(|header| header.lines().next()).unwrap_or_default();
        let path = header.trim().trim_start_matches('[').split(']').next().unwrap_or_default();
        let path = one_line(path);
        let place = match (in_header(text, span.start), path.is_empty()) {
            (true, _) => path,
            (false, true) => key.clone(),
            (false, false) => format!("{path}.{key}"),
        };

        let message = format!("duplicate key {key:?} ({position})");
        return Finding::error("duplicate-name", place, message)
            .hint("keep one of the two; of two tables, move the keys into one");
    }

    let general = "the file is TOML: key = \"value\", and [table.name] above the keys of a table";
    let start = text.get(..span.start).and_then(|before| before.rfind('\n')).map_or(0, |at| at + 1);
    Finding::error("syntax", position.to_string(), format!("{message} ({position})"))
        .hint(text[start..].lines().next().and_then(look_alike).unwrap_or(general))
}

/// Explains a character that word processors and web pages put in, and that looks like TOML's own.
fn look_alike(line: &str) -> Option<&'static str> {
    let unquoted = line.split('"').step_by(2).flat_map(str::chars);
    unquoted.take_while(|letter| *letter != '#').find_map(|letter| match letter {
        '“' | '”' | '„' | '‘' | '’' | '«' | '»' => {
            Some("replace the typographic quotes with \"")
        }
        '\u{a0}' | '\u{202f}' | '\u{3000}' => {
            Some("replace the no-break or wide space with a space")
        }
        '\u{200b}' | '\u{feff}' => Some("the line has an invisible character: type it again"),
        _ => None,
    })
}

/// The parser's message for a duplicate name.
const DUPLICATE: &str = "duplicate key";

/// Returns the start of the `[table]` line that a byte belongs to.
fn header_start(text: &str, offset: usize) -> Option<usize> {
    let mut start = None;
    let mut at = 0;
    for line in text.split_inclusive('\n') {
        if at > offset {
            break;
        }
        if line.trim_start().starts_with('[') {
            start = Some(at);
        }
        at += line.len();
    }
    start
}

fn in_header(text: &str, offset: usize) -> bool {
    let line = header_start(text, offset).and_then(|start| text.get(start..offset));
    line.is_some_and(|line| !line.contains('\n'))
}

/// Returns a library's message on one line.
pub(crate) fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the kind of a value with its article.
pub(crate) fn type_word(value: &DeValue<'_>) -> &'static str {
    match value {
        DeValue::String(_) => "a string",
        DeValue::Integer(_) => "a whole number",
        DeValue::Float(_) => "a number with a fraction",
        DeValue::Boolean(_) => "true or false",
        DeValue::Datetime(_) => "a date",
        DeValue::Array(_) => "a list",
        DeValue::Table(_) => "a table",
    }
}
