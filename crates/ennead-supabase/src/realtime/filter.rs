//! Filters such as `owner=eq.7,stage=not.in.(won,lost)`.
//!
//! They are evaluated here, on values as JSON: in the database, each would cost a query, and a
//! client's regular expression could keep it busy. PostgreSQL only converts their values, once.

use std::cmp::Ordering;

use super::budget::bytes_of;
use super::comparison::{Kind, text};
use super::pattern::Pattern;
use super::table::Column;

/// The maximum size of a subscription, which has room for 100 UUIDs.
pub(super) const BYTES_MAX: usize = 5000;
const CONDITIONS_MAX: usize = 10;
const VALUES_MAX: usize = 100;
/// The values of one condition, after their conversion: `1e131071` becomes all its digits.
pub(super) const JSON_BYTES_MAX: usize = 2 * BYTES_MAX;
const PATTERNS: [&str; 4] = ["like", "ilike", "match", "imatch"];
const NULL: &str = "null";

/// A condition as the client has written it.
#[derive(Debug, PartialEq)]
pub(super) struct Written {
    pub(super) column: String,
    is_negated: bool,
    operator: String,
    values: Vec<String>,
}

/// A condition that can be evaluated.
pub(super) struct Condition {
    pub(super) column: String,
    is_negated: bool,
    kind: Kind,
    test: Test,
}

/// Values are JSON.
enum Test {
    OneOf(Vec<String>),
    Compares(String, fn(Ordering) -> bool),
    Matches(Pattern),
    /// Unlike the others, it can hold for NULL.
    Is(String),
}

/// Parses a filter. Errors are worded for the client's developer.
pub(super) fn parse(filter: &str) -> Result<Vec<Written>, String> {
    let parts = split(filter);
    if parts.len() > CONDITIONS_MAX {
        return Err(format!("a filter may have {CONDITIONS_MAX} conditions"));
    }

    let wrong = |part| format!("the filter {part} is not like COLUMN=eq.VALUE");
    parts.into_iter().map(|part| parse_condition(part).ok_or_else(|| wrong(part))).collect()
}

fn parse_condition(text: &str) -> Option<Written> {
    let (column, rest) = text.split_once('=')?;
    let negated = rest.strip_prefix("not.");
    let (operator, value) = negated.unwrap_or(rest).split_once('.')?;

    let values = if operator == "in" {
        let items = split(value.strip_prefix('(')?.strip_suffix(')')?);
        items.into_iter().map(|item| unquote(item.trim())).collect()
    } else {
        vec![unquote(value)]
    };
    let (column, operator) = (column.trim().to_owned(), operator.to_owned());
    Some(Written { column, is_negated: negated.is_some(), operator, values })
}

/// Splits at the commas that are outside quotes and parentheses.
fn split(text: &str) -> Vec<&str> {
    let (mut depth, mut is_quoted, mut is_escaped) = (0_i32, false, false);
    let is_separator = |letter: char| {
        match letter {
            _ if is_escaped => is_escaped = false,
            '\\' if is_quoted => is_escaped = true,
            '"' => is_quoted = !is_quoted,
            '(' if !is_quoted => depth += 1,
            ')' if !is_quoted => depth -= 1,
            ',' => return !is_quoted && depth == 0,
            _ => {}
        }
        false
    };
    text.split(is_separator).filter(|part| !part.trim().is_empty()).collect()
}

fn unquote(value: &str) -> String {
    match value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(inside) => {
            let parts: Vec<String> =
                inside.split(r"\\").map(|it| it.replace(r#"\""#, "\"")).collect();
            parts.join(r"\")
        }
        None => value.to_owned(),
    }
}

impl Written {
    /// Returns the values that have the type of the column.
    pub(super) fn typed_values(&self) -> &[String] {
        match self.operator.as_str() {
            operator if operator == "is" || PATTERNS.contains(&operator) => &[],
            "isdistinct" if self.values == [NULL] => &[],
            _ => &self.values[..self.values.len().min(VALUES_MAX)],
        }
    }

    /// Compiles the condition. `json` has the [`Written::typed_values`], converted to JSON.
    pub(super) async fn prepare(
        self,
        column: &Column,
        json: Vec<String>,
    ) -> Result<Condition, String> {
        // Ignoring case takes milliseconds for each large class, before any limit of the library
        // applies. So regular expressions are short, and take turns on another thread.
        const REGEX_BYTES_MAX: usize = 200;
        static TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

        if !matches!(self.operator.as_str(), "match" | "imatch") {
            return self.compile(column, json);
        }
        if self.values.iter().any(|regex| regex.len() > REGEX_BYTES_MAX) {
            return Err(format!("a regular expression may have {REGEX_BYTES_MAX} bytes"));
        }

        let (turn, column) = (TURN.lock().await, column.clone());
        let compiled = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            self.compile(&column, json)
        });
        compiled.await.map_err(|error| error.to_string())?
    }

    fn compile(self, column: &Column, json: Vec<String>) -> Result<Condition, String> {
        let kind = Kind::of(column);
        if self.values.len() > VALUES_MAX {
            return Err(format!("`in` may have {VALUES_MAX} values"));
        }
        if json.iter().map(String::len).sum::<usize>() > JSON_BYTES_MAX {
            let name = &column.name;
            return Err(format!(
                "written out, the values for {name} may have {JSON_BYTES_MAX} bytes"
            ));
        }

        let first = json.first().map_or(NULL, String::as_str).to_owned();
        let written = self.values.first().map_or("", String::as_str);
        let (operator, is_ordered) = (self.operator.as_str(), kind != Kind::Other);
        let ignores_case = kind == Kind::Caseless || matches!(operator, "ilike" | "imatch");

        let test = match (operator, written) {
            ("eq" | "neq" | "in", _) => Test::OneOf(json),
            ("isdistinct", _) => Test::Is(first),
            ("is", NULL | "unknown") => Test::Is(NULL.to_owned()),
            ("is", "true" | "false") => Test::Is(written.to_owned()),
            ("lt", _) if is_ordered => Test::Compares(first, Ordering::is_lt),
            ("lte", _) if is_ordered => Test::Compares(first, Ordering::is_le),
            ("gt", _) if is_ordered => Test::Compares(first, Ordering::is_gt),
            ("gte", _) if is_ordered => Test::Compares(first, Ordering::is_ge),
            ("like" | "ilike", _) => Test::Matches(Pattern::like(written, ignores_case)?),
            ("match" | "imatch", _) => Test::Matches(Pattern::regex(written, ignores_case)?),
            _ => return Err(format!("`{operator}.{written}` cannot filter {}", column.name)),
        };

        let is_negated = self.is_negated != matches!(operator, "neq" | "isdistinct");
        Ok(Condition { column: self.column, is_negated, kind, test })
    }
}

impl Condition {
    /// Returns its memory in bytes.
    pub(super) fn count_bytes(&self) -> usize {
        let test = match &self.test {
            Test::OneOf(values) => values.iter().map(bytes_of).sum(),
            Test::Compares(value, _) | Test::Is(value) => bytes_of(value),
            Test::Matches(pattern) => pattern.count_bytes(),
        };
        size_of::<Self>() + bytes_of(&self.column) + test
    }

    /// Returns whether it is `COLUMN=eq.VALUE`.
    pub(super) fn is_equality(&self) -> bool {
        !self.is_negated && matches!(&self.test, Test::OneOf(values) if values.len() == 1)
    }

    /// Returns whether it names the values that it accepts, with `eq` or `in`.
    pub(super) fn lists_values(&self) -> bool {
        !self.is_negated && matches!(&self.test, Test::OneOf(_))
    }

    /// Returns how many steps it may take for each byte of a value.
    pub(super) fn steps_per_byte(&self) -> usize {
        match &self.test {
            Test::OneOf(values) if self.kind != Kind::Text => values.len(),
            Test::OneOf(_) | Test::Compares(..) | Test::Is(_) => 1,
            Test::Matches(pattern) => pattern.steps_per_byte(),
        }
    }

    /// Returns whether it holds for the column's value, which is JSON.
    pub(super) fn holds_for(&self, column: &Column, value: &str) -> bool {
        let compare = |other: &str| self.kind.compare(column, value, other);

        let holds = match &self.test {
            Test::Is(other) if value == NULL || other == NULL => value == other,
            Test::Is(other) => compare(other).is_eq(),
            _ if value == NULL => return false,
            Test::OneOf(others) if self.kind == Kind::Text => others.iter().any(|it| it == value),
            Test::OneOf(others) => others.iter().any(|other| compare(other).is_eq()),
            Test::Compares(other, accepts) => accepts(compare(other)),
            Test::Matches(pattern) => pattern.is_match(&text(value)),
        };
        holds != self.is_negated
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commas_split_only_outside_quotes_and_lists() {
        let parsed = parse(r#"a=not.in.(x, "y,\")"),b=eq."c\\",c=gt.1.5"#).unwrap();

        let values: Vec<_> = parsed.iter().map(|it| it.values.join("|")).collect();
        assert_eq!(values, [r#"x|y,")"#, r"c\", "1.5"]);
        assert!(parsed[0].is_negated && !parsed[1].is_negated);
        assert!(parse("a=eq.1,2").is_err() && parse("").unwrap().is_empty());
    }
}
