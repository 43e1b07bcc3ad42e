//! Compose's `${VARIABLES}`. Secret and missing variables are tracked into every value that uses
//! them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::secrets::is_secret;

pub(super) type Variables = BTreeMap<String, Text>;

const BYTES_MAX: usize = 1 << 20;

/// A value whose variables have been replaced.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Text {
    pub(super) pieces: Vec<Piece>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Piece {
    Literal(String),
    /// A variable's name and its value.
    Secret(String, String),
    /// `${NAME:-}` without a value.
    Optional,
    /// `${NAME}` or `${NAME:?}` without a value.
    Unset(String),
}

impl Text {
    /// Adds a piece, and joins literal ones.
    fn push(&mut self, piece: Piece) {
        match (self.pieces.last_mut(), piece) {
            (_, Piece::Literal(more)) if more.is_empty() => {}
            (Some(Piece::Literal(last)), Piece::Literal(more)) => *last += &more,
            (_, piece) => self.pieces.push(piece),
        }
    }

    /// Returns it as Compose has it, with the values of secrets.
    pub(super) fn plain(&self) -> String {
        let values = self.pieces.iter().map(|piece| match piece {
            Piece::Literal(value) | Piece::Secret(_, value) => value.as_str(),
            Piece::Optional | Piece::Unset(_) => "",
        });
        values.collect()
    }

    /// Returns it with `${NAME}` in place of secret and missing variables.
    pub(super) fn shown(&self) -> String {
        let shown = self.pieces.iter().map(|piece| match piece {
            Piece::Literal(text) => text.clone(),
            Piece::Optional => String::new(),
            Piece::Secret(name, _) | Piece::Unset(name) => format!("${{{name}}}"),
        });
        shown.collect()
    }

    /// Returns its variables that are secret or missing.
    pub(super) fn hidden(&self) -> impl Iterator<Item = &str> {
        self.pieces.iter().filter_map(|piece| match piece {
            Piece::Secret(name, _) | Piece::Unset(name) => Some(name.as_str()),
            Piece::Literal(_) | Piece::Optional => None,
        })
    }

    /// Returns the name of the secret variable, if the text consists of nothing else.
    pub(super) fn secret(&self) -> Option<&str> {
        if let [Piece::Secret(name, _)] = &self.pieces[..] { Some(name) } else { None }
    }
}

impl From<Piece> for Text {
    fn from(piece: Piece) -> Self {
        Self { pieces: vec![piece] }
    }
}

fn is_letter(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

/// Replaces the variables in a text. The error does not quote the text, which may be secret.
pub(super) fn interpolate(text: &str, variables: &Variables) -> Result<Text, String> {
    if text.matches("${").count() > 200 || text.len() > BYTES_MAX {
        return Err("a value is too long".to_owned());
    }

    let (mut result, mut rest) = (Text::default(), text);
    while let Some((before, after)) = rest.split_once('$') {
        result.push(Piece::Literal(before.to_owned()));
        let (inside, after) = if let Some(braced) = after.strip_prefix('{') {
            split_at_brace(braced).ok_or("a `${` is not closed; write `$$` for a dollar sign")?
        } else if after.starts_with(|first: char| is_letter(first) && !first.is_ascii_digit()) {
            after.split_at(after.find(|letter| !is_letter(letter)).unwrap_or(after.len()))
        } else {
            result.push(Piece::Literal("$".to_owned()));
            rest = after.strip_prefix('$').unwrap_or(after);
            continue;
        };
        substitute(inside, variables)?.pieces.into_iter().for_each(|piece| result.push(piece));
        rest = after;
    }
    result.push(Piece::Literal(rest.to_owned()));

    let fits = result.pieces.len() <= 1000 && result.plain().len() <= BYTES_MAX;
    if fits { Ok(result) } else { Err("a value is too long".to_owned()) }
}

/// Splits the text after an opening brace at the matching closing brace.
fn split_at_brace(text: &str) -> Option<(&str, &str)> {
    let mut depth = 1;
    let (at, _) = text.char_indices().find(|(_, letter)| {
        match letter {
            '{' => depth += 1,
            '}' => depth -= 1,
            _ => {}
        }
        depth == 0
    })?;
    Some((&text[..at], &text[at + 1..]))
}

/// Returns the value of the expression between `${` and `}`.
fn substitute(inside: &str, variables: &Variables) -> Result<Text, String> {
    let (name, modifier) =
        inside.split_at(inside.find(|letter| !is_letter(letter)).unwrap_or(inside.len()));
    let value = variables.get(name);
    let value = value.filter(|value| !modifier.starts_with(':') || !value.plain().is_empty());
    let modifier = modifier.strip_prefix(':').unwrap_or(modifier);
    let secret = |value| Text::from(Piece::Secret(name.to_owned(), value));

    let value = match (modifier.split_at_checked(1).unwrap_or((modifier, "")), value) {
        (("" | "-" | "?", _), Some(value)) => value.clone(),
        (("+", other), Some(_)) => return interpolate(other, variables),
        (("-", "") | ("+", _), None) => Piece::Optional.into(),
        (("-", default), None) => interpolate(default, variables)?,
        (("?", _), None) if is_secret(name, "unknown") => secret(String::new()),
        (("" | "?", _), None) => Piece::Unset(name.to_owned()).into(),
        _ => return Err(format!("Compose has no such form of ${{{name}...}}")),
    };
    Ok(if is_secret(name, &value.plain()) { secret(value.plain()) } else { value })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_replaced_as_compose_does() {
        let variables = [("A", "a"), ("EMPTY", ""), ("API_KEY", "hunter2")];
        let literal = |text: &str| Piece::Literal(text.to_owned()).into();
        let variables = variables.map(|(name, value)| (name.to_owned(), literal(value))).into();
        let text = "$A ${B:-${C:-${A}}}. ${EMPTY-x}${EMPTY:-y} ${A:+z}${B:+z} $$A $1 $API_KEY $B";

        let result = interpolate(text, &variables).unwrap();
        assert_eq!(result.plain(), "a a. y z $A $1 hunter2 ");
        assert_eq!(result.shown(), "a a. y z $A $1 ${API_KEY} ${B}");
        assert!(interpolate("${A", &variables).is_err());
    }
}
