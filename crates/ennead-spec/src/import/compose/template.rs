//! Compose's `${VARIABLES}`. Secret and missing ones leave a mark in the text, so that they are known wherever they end up.

use std::collections::BTreeMap;

use super::secrets::is_secret;

pub(super) type Variables = BTreeMap<String, String>;

/// A mark is `START kind name VALUE value END`.
const START: char = '\u{1}';
const VALUE: char = '\u{2}';
const END: char = '\u{3}';

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Piece<'a> {
    Text(&'a str),
    Secret {
        name: &'a str,
        value: &'a str,
    },
    /// `${NAME:-}` without a value.
    Optional(&'a str),
    /// `${NAME}` without a value.
    Unset(&'a str),
    /// `${NAME:?}` without a value.
    Required(&'a str),
}

pub(super) fn pieces(text: &str) -> Vec<Piece<'_>> {
    let mut parts = text.split(START);
    let mut all = vec![Piece::Text(parts.next().unwrap_or_default())];
    for part in parts {
        let (mark, after) = part.split_once(END).unwrap_or((part, ""));
        let (name, value) = mark.split_once(VALUE).unwrap_or((mark, ""));
        all.push(match name.split_at_checked(1).unwrap_or_default() {
            ("o", name) => Piece::Optional(name),
            ("u", name) => Piece::Unset(name),
            ("r", name) => Piece::Required(name),
            (_, name) => Piece::Secret { name, value },
        });
        all.push(Piece::Text(after));
    }
    all.retain(|piece| *piece != Piece::Text(""));
    all
}

/// Returns the text as Compose has it, with the values of secrets.
pub(super) fn plain(text: &str) -> String {
    let value = |piece| match piece {
        Piece::Text(value) | Piece::Secret { value, .. } => value,
        _ => "",
    };
    pieces(text).into_iter().map(value).collect()
}

/// Returns the text with `${NAME}` in place of secret and missing variables.
pub(super) fn shown(text: &str) -> String {
    let show = |piece| match piece {
        Piece::Text(text) => text.to_owned(),
        Piece::Optional(_) => String::new(),
        Piece::Secret { name, .. } | Piece::Unset(name) | Piece::Required(name) => {
            format!("${{{name}}}")
        }
    };
    pieces(text).into_iter().map(show).collect()
}

/// Returns the first variable in a text that is secret or missing.
pub(super) fn hidden(text: &str) -> Option<&str> {
    pieces(text).into_iter().find_map(|piece| match piece {
        Piece::Secret { name, .. } | Piece::Unset(name) | Piece::Required(name) => Some(name),
        Piece::Text(_) | Piece::Optional(_) => None,
    })
}

fn mark(kind: char, name: &str, value: &str) -> String {
    format!("{START}{kind}{name}{VALUE}{}{END}", plain(value))
}

fn is_letter(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

/// Replaces the variables in a text. The error does not quote the text, which may be secret.
pub(super) fn interpolate(text: &str, variables: &Variables) -> Result<String, String> {
    if text.matches("${").count() > 200 || text.len() > 1 << 20 {
        return Err("a value is too long".to_owned());
    }
    let (mut done, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once('$') {
        done += before;
        let (inside, after) = if let Some(braced) = after.strip_prefix('{') {
            split_at_brace(braced).ok_or("a `${` is not closed; write `$$` for a dollar sign")?
        } else if after.starts_with(|first: char| is_letter(first) && !first.is_ascii_digit()) {
            after.split_at(after.find(|letter| !is_letter(letter)).unwrap_or(after.len()))
        } else {
            done.push('$');
            rest = after.strip_prefix('$').unwrap_or(after);
            continue;
        };
        done += &substitute(inside, variables)?;
        rest = after;
    }
    if done.len() > 1 << 20 { Err("a value is too long".to_owned()) } else { Ok(done + rest) }
}

/// Splits a text at the brace that closes one before its start.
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

/// Returns the value of what stands between `${` and `}`.
fn substitute(inside: &str, variables: &Variables) -> Result<String, String> {
    let (name, modifier) =
        inside.split_at(inside.find(|letter| !is_letter(letter)).unwrap_or(inside.len()));
    let value = variables.get(name);
    let value = value.filter(|value| !modifier.starts_with(':') || !plain(value).is_empty());
    let modifier = modifier.strip_prefix(':').unwrap_or(modifier);
    let value = match (modifier.split_at_checked(1).unwrap_or((modifier, "")), value) {
        (("" | "-" | "?", _), Some(value)) => value.clone(),
        (("+", other), Some(_)) => return interpolate(other, variables),
        (("-", "") | ("+", _), None) => return Ok(mark('o', name, "")),
        (("-", default), None) => interpolate(default, variables)?,
        (("", _), None) => return Ok(mark('u', name, "")),
        (("?", _), None) if is_secret(name, "unknown") => return Ok(mark('s', name, "")),
        (("?", _), None) => return Ok(mark('r', name, "")),
        _ => return Err(format!("Compose has no such form of ${{{name}...}}")),
    };
    Ok(if is_secret(name, &plain(&value)) { mark('s', name, &value) } else { value })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_replaced_as_compose_does() {
        let variables = [("A", "a"), ("EMPTY", ""), ("API_KEY", "hunter2")];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let text = "$A ${B:-${C:-${A}}}. ${EMPTY-x}${EMPTY:-y} ${A:+z}${B:+z} $$A $1 $API_KEY $B";
        let done = interpolate(text, &variables).unwrap();
        assert_eq!(plain(&done), "a a. y z $A $1 hunter2 ");
        assert_eq!(shown(&done), "a a. y z $A $1 ${API_KEY} ${B}");
        assert!(interpolate("${A", &variables).is_err());
    }
}
