//! The parts of a statement.

use std::borrow::Cow;
use std::ops::Range;

/// What a token is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A keyword, a number, or a name without quotes.
    Word,
    /// In double quotes.
    QuotedName,
    /// In single quotes, with or without an `E` before them.
    Text,
    /// In dollar quotes, which are this many bytes long.
    Body(usize),
    /// A command of psql, to the end of its line.
    Command,
    /// Any other single character.
    Symbol,
}

/// A part of a statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Token {
    pub kind: Kind,
    /// Its bytes in the whole script.
    pub span: Range<usize>,
    /// These bytes, or only the first of them in a stream.
    pub(super) source: Vec<u8>,
}

impl Token {
    /// Returns whether it is this keyword or symbol, in any case.
    pub fn is(&self, wanted: &str) -> bool {
        matches!(self.kind, Kind::Word | Kind::Symbol)
            && self.source.eq_ignore_ascii_case(wanted.as_bytes())
    }

    /// Returns it as it is written.
    pub fn source(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.source)
    }

    /// Returns what it stands for, in the script's encoding: a word in lower case, a name or a text
    /// without its quotes, and nothing for other kinds. An escape such as `\n` only loses its `\`.
    pub fn bytes(&self) -> Vec<u8> {
        match (self.kind, &self.source[..]) {
            (Kind::Word, word) => word.to_ascii_lowercase(),
            (Kind::Text, [b'E' | b'e', quote, rest @ ..]) => unquote(rest, *quote, true),
            (Kind::Text | Kind::QuotedName, [quote, rest @ ..]) => unquote(rest, *quote, false),
            (Kind::Body(length), body) => {
                let Some((quote, rest)) = body.split_at_checked(length) else { return Vec::new() };
                rest.strip_suffix(quote).unwrap_or(rest).to_vec()
            }
            _ => Vec::new(),
        }
    }

    /// Returns [`Token::bytes`] as UTF-8.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.bytes()).into_owned()
    }

    /// Returns the name that it stands for, if it is one.
    pub fn name(&self) -> Option<String> {
        matches!(self.kind, Kind::Word | Kind::QuotedName).then(|| self.text())
    }

    /// Returns what is written between its single or dollar quotes, and where that is in the
    /// script.
    pub fn content(&self) -> Option<(&str, Range<usize>)> {
        let length = match self.kind {
            Kind::Body(length) => length,
            Kind::Text if self.source.starts_with(b"'") => 1,
            _ => return None,
        };
        let (quote, rest) = self.source.split_at_checked(length)?;
        let content = str::from_utf8(rest.strip_suffix(quote)?).ok()?;
        Some((content, self.span.start + length..self.span.end - length))
    }
}

/// Returns the value of a text that has lost its opening quote.
fn unquote(mut rest: &[u8], quote: u8, has_escapes: bool) -> Vec<u8> {
    let mut value = Vec::new();
    loop {
        let (byte, tail) = match rest {
            [b'\\', escaped, tail @ ..] if has_escapes => (*escaped, tail),
            [first, second, tail @ ..] if *first == quote && *second == quote => (quote, tail),
            [byte, tail @ ..] if *byte != quote => (*byte, tail),
            _ => return value,
        };
        value.push(byte);
        rest = tail;
    }
}
