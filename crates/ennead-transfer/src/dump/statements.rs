//! Splits SQL into statements, and those into tokens. Only the beginning of one statement is in
//! memory at a time.

/// The statements that matter stay within these limits.
const TOKENS_MAX: usize = 200;
const TOKEN_BYTES_MAX: usize = 300;

/// A part of a statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Token {
    /// A keyword, a number or a name without quotes, in lower case.
    Word(String),
    /// A name in double quotes, without them.
    Name(Vec<u8>),
    /// A text in single or dollar quotes, without them.
    Literal(Vec<u8>),
    Sign(u8),
}

/// What the next byte belongs to.
#[derive(Debug, Default, PartialEq, Eq)]
enum Within {
    #[default]
    Code,
    /// The text up to `end`.
    Quotes {
        end: Vec<u8>,
        has_escapes: bool,
    },
    Comment,
    /// The rows after `COPY ... FROM stdin`.
    Rows {
        is_line_start: bool,
    },
}

/// Reads a script line by line.
#[derive(Debug, Default)]
pub(super) struct Statements {
    within: Within,
    tokens: Vec<Token>,
    quoted: Vec<u8>,
}

impl Statements {
    /// Returns whether the last statement is complete, with its rows.
    pub(super) fn is_between(&self) -> bool {
        self.within == Within::Code && self.tokens.is_empty()
    }

    /// Returns whether the next line is a row, or the end of the rows.
    pub(super) fn is_in_rows(&self) -> bool {
        matches!(self.within, Within::Rows { .. })
    }

    /// Reads a line, or a part of a very long one, and passes on each statement that ends in it.
    pub(super) fn read(&mut self, line: &[u8], mut emit: impl FnMut(&[Token])) {
        if let Within::Rows { is_line_start } = self.within {
            self.within = match line {
                b"\\.\n" | b"\\." if is_line_start => Within::Code,
                _ => Within::Rows { is_line_start: line.ends_with(b"\n") },
            };
            return;
        }

        let mut rest = line;
        while !rest.is_empty() {
            let used = match &self.within {
                Within::Code => self.read_code(rest, &mut emit),
                Within::Quotes { .. } => self.read_quoted(rest),
                Within::Comment if rest.starts_with(b"*/") => {
                    self.within = Within::Code;
                    2
                }
                Within::Comment => 1,
                Within::Rows { .. } => return,
            };
            rest = rest.get(used..).unwrap_or_default();
        }
    }

    /// Returns how many bytes it has read.
    fn read_code(&mut self, text: &[u8], emit: &mut impl FnMut(&[Token])) -> usize {
        let is_letter = |byte: &&u8| byte.is_ascii_alphanumeric() || **byte == b'_' || **byte > 127;
        let letters = |text: &[u8]| text.iter().take_while(is_letter).count();

        let (end, has_escapes, length) = match text {
            // A comment, or a command of psql.
            [] | [b'-', b'-', ..] | [b'\\', ..] => return text.len(),
            [b'/', b'*', ..] => {
                self.within = Within::Comment;
                return 2;
            }
            [b';', ..] => {
                self.end_statement(emit);
                return 1;
            }
            [b'E' | b'e', b'\'', ..] => (&b"'"[..], true, 2),
            [b'\'' | b'"', ..] => (&text[..1], false, 1),
            [b'$', tag @ ..] if tag.get(letters(tag)) == Some(&b'$') => {
                (&text[..letters(tag) + 2], false, letters(tag) + 2)
            }
            [byte, ..] if letters(text) == 0 => {
                if !byte.is_ascii_whitespace() {
                    self.push(Token::Sign(*byte));
                }
                return 1;
            }
            _ => {
                let length =
                    text.iter().take_while(|byte| is_letter(byte) || **byte == b'$').count();
                let word = String::from_utf8_lossy(&text[..length.min(TOKEN_BYTES_MAX)]);
                self.push(Token::Word(word.to_ascii_lowercase()));
                return length;
            }
        };

        self.within = Within::Quotes { end: end.to_vec(), has_escapes };
        length
    }

    /// Returns how many bytes it has read.
    fn read_quoted(&mut self, text: &[u8]) -> usize {
        let Within::Quotes { end, has_escapes } = &self.within else { return 0 };
        let (byte, length) = match text {
            [b'\\', escaped, ..] if *has_escapes => (*escaped, 2),
            [first, second, ..] if first == second && **end == [*first] => (*first, 2),
            _ if text.starts_with(end) => {
                let (length, quoted) = (end.len(), std::mem::take(&mut self.quoted));
                self.push(if end == b"\"" { Token::Name(quoted) } else { Token::Literal(quoted) });
                self.within = Within::Code;
                return length;
            }
            [byte, ..] => (*byte, 1),
            [] => return 0,
        };

        if self.quoted.len() < TOKEN_BYTES_MAX {
            self.quoted.push(byte);
        }
        length
    }

    fn push(&mut self, token: Token) {
        // The last token is always kept: it says whether rows follow.
        self.tokens.truncate(TOKENS_MAX);
        self.tokens.push(token);
    }

    fn end_statement(&mut self, emit: &mut impl FnMut(&[Token])) {
        let tokens = std::mem::take(&mut self.tokens);
        if matches!(&tokens[..], [first, .., last] if first.is("copy") && last.is("stdin")) {
            self.within = Within::Rows { is_line_start: true };
        }
        emit(&tokens);
    }
}

impl Token {
    /// Returns whether it is this word, which must be in lower case.
    pub(super) fn is(&self, word: &str) -> bool {
        matches!(self, Self::Word(text) if text == word)
    }

    /// Returns the bytes of a name or a literal.
    pub(super) fn bytes(&self) -> &[u8] {
        match self {
            Self::Word(word) => word.as_bytes(),
            Self::Name(bytes) | Self::Literal(bytes) => bytes,
            Self::Sign(_) => &[],
        }
    }

    pub(super) fn text(&self) -> String {
        String::from_utf8_lossy(self.bytes()).into_owned()
    }
}
