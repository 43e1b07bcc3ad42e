//! Reads `.env` files. Unlike the usual libraries, `read_env` replaces no `$NAME`: that would
//! silently damage passwords.

use std::collections::BTreeMap;

/// A line of such a file.
pub(super) struct Assignment {
    pub(super) number: usize,
    pub(super) name: String,
    /// All that follows `=` in the line.
    pub(super) raw: String,
    value: String,
    /// The value for Compose, in which a quoted `$` is `$$`. `None` if the line has only a name.
    pub(super) template: Option<String>,
}

/// Returns the variables of a file. The error names a line by its number, because its text may be
/// secret.
pub fn read_env(text: &str) -> Result<BTreeMap<String, String>, String> {
    let pair = |line: Assignment| match line.template {
        Some(_) => Ok((line.name, line.value)),
        None => Err(format!("line {} is not NAME=VALUE", line.number)),
    };
    assignments(text)?.into_iter().map(pair).collect()
}

pub(super) fn assignments(text: &str) -> Result<Vec<Assignment>, String> {
    let mut parsed = Vec::new();
    let mut lines = text.trim_start_matches('\u{feff}').lines().zip(1..);
    while let Some((line, number)) = lines.next() {
        let line = line.trim_start().trim_start_matches("export ");
        if line.is_empty() || line.starts_with('#') {
            continue;
        }

        let pair = line.split_once(['=', ':']);
        let (name, raw) = pair.unwrap_or((line, ""));
        let name = name.trim().to_owned();
        let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "_.-".contains(letter);
        if name.is_empty() || !name.chars().all(is_letter) {
            return Err(format!("line {number} is not NAME=VALUE"));
        }

        let (value, template) = if let Some(quote @ ('"' | '\'')) = raw.trim_start().chars().next()
        {
            let mut rest = raw.trim_start()[1..].to_owned();
            loop {
                if let Some(both) = unquote(&rest, quote, "$").zip(unquote(&rest, quote, "$$")) {
                    break both;
                }
                let (more, _) =
                    lines.next().ok_or(format!("the quote in line {number} is not closed"))?;
                rest = format!("{rest}\n{more}");
            }
        } else {
            let value = raw.trim_start().split(" #").next().unwrap_or_default().trim_end();
            (value.to_owned(), value.to_owned())
        };

        parsed.push(Assignment {
            number,
            name,
            raw: raw.to_owned(),
            value,
            template: pair.map(|_| template),
        });
    }
    Ok(parsed)
}

/// Returns the text before the closing quote, with `dollar` for each quoted `$`; `None` if there is
/// no closing quote.
fn unquote(text: &str, quote: char, dollar: &str) -> Option<String> {
    let (mut value, mut chars) = (String::new(), text.chars().peekable());
    loop {
        match chars.next()? {
            '\\' if chars.next_if_eq(&quote).is_some() => value.push(quote),
            '\\' if quote == '"' => match chars.next()? {
                'n' => value.push('\n'),
                'r' => value.push('\r'),
                't' => value.push('\t'),
                '\\' => value.push('\\'),
                '$' => value += dollar,
                other => value.extend(['\\', other]),
            },
            '$' if quote == '\'' => value += dollar,
            letter if letter == quote => return Some(value),
            letter => value.push(letter),
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn values_stay_as_they_are_and_errors_quote_none() {
        let text = "# a\nexport A=pa$$word#1 # note\nB='two\nlines'\nC=\"say \\\"hi\\\"\\n\"\nD=";
        let values: Vec<String> = super::read_env(text).unwrap().into_values().collect();
        assert_eq!(values, ["pa$$word#1", "two\nlines", "say \"hi\"\n", ""]);
        assert_eq!(super::read_env("A=1\nhunter2").unwrap_err(), "line 2 is not NAME=VALUE");
    }
}
