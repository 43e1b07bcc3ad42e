//! Reads `.env` files. Unlike the usual libraries, this replaces no `$NAME`: that would silently
//! damage passwords.

use std::collections::BTreeMap;

/// A line of such a file.
pub struct Assignment {
    pub number: usize,
    pub(super) name: String,
    /// All that follows `=` in the line.
    pub(super) raw: String,
    pub value: String,
    /// The value for Compose, in which a quoted `$` is `$$`. `None` if the line has only a name.
    pub(super) template: Option<String>,
}

impl Assignment {
    /// Returns the names that Compose would replace in the value.
    pub fn references(&self) -> impl Iterator<Item = &str> {
        let parts = self.template.as_deref().unwrap_or_default().split("$$");
        let after_dollars = parts.flat_map(|part| part.split('$').skip(1));
        let is_end = |letter: char| !letter.is_ascii_alphanumeric() && letter != '_';
        after_dollars.filter_map(move |rest| rest.trim_start_matches('{').split(is_end).next())
    }
}

/// Returns the variables of a file. The error names a line by its number, because its text may be
/// secret.
pub fn read_env(text: &str) -> Result<BTreeMap<String, Assignment>, String> {
    let pair = |line: Assignment| match line.template {
        Some(_) => Ok((line.name.clone(), line)),
        None => Err(format!("line {} is not NAME=VALUE", line.number)),
    };
    assignments(text)?.into_iter().map(pair).collect()
}

pub(super) fn assignments(text: &str) -> Result<Vec<Assignment>, String> {
    // `cat` leaves the byte order mark of each file that it joins.
    let text = text.replace("\r\n", "\n").replace('\r', "\n").replace("\n\u{feff}", "\n");
    let (mut parsed, mut rest, mut number) = (Vec::new(), text.as_str(), 1);
    while !rest.is_empty() {
        let line = rest.split('\n').next().unwrap_or_default();
        let mut length = line.len();
        if !line.trim().is_empty() && !line.trim_start().starts_with('#') {
            let assignment;
            (assignment, length) = read_assignment(line, rest, number)?;
            parsed.push(assignment);
        }
        number += 1 + rest[..length].matches('\n').count();
        rest = rest.get(length + 1..).unwrap_or_default();
    }
    Ok(parsed)
}

/// Reads the assignment at the start of `text`, whose first line is `line`. Also returns its
/// length, since a quoted value may have more lines.
fn read_assignment(line: &str, text: &str, number: usize) -> Result<(Assignment, usize), String> {
    let pair = line.split_once(['=', ':']);
    let (name, raw) = pair.unwrap_or((line, ""));
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "_.-".contains(letter);
    let name = match name.split_whitespace().collect::<Vec<_>>()[..] {
        [name] | ["export", name] if name.chars().all(is_letter) => name.to_owned(),
        _ => return Err(format!("line {number} is not NAME=VALUE")),
    };

    let start = &text[line.len() - raw.trim_start().len()..];
    let (value, template, length) =
        if let Some(quote @ ('"' | '\'')) = raw.trim_start().chars().next() {
            let unquoted = unquote(&start[1..], quote, "$").zip(unquote(&start[1..], quote, "$$"));
            let ((value, after), (template, _)) =
                unquoted.ok_or(format!("the quote in line {number} is not closed"))?;
            let end = after.split('\n').next().unwrap_or_default();
            if !end.trim().is_empty() && !end.trim_start().starts_with('#') {
                return Err(format!(
                    "line {number} has text after its closing quote: put the whole value into \
                     the other kind of quotes, or write \\{quote} inside it"
                ));
            }
            (value, template, text.len() - after.len() + end.len())
        } else {
            let comment = raw.find(" #").into_iter().chain(raw.find("\t#")).min();
            let value = raw[..comment.unwrap_or(raw.len())].trim();
            (value.to_owned(), value.to_owned(), line.len())
        };
    let template = pair.map(|_| template);
    Ok((Assignment { number, name, raw: raw.to_owned(), value, template }, length))
}

/// Returns the text before the closing quote, with `dollar` for each quoted `$`, and the text after
/// it; `None` if there is no closing quote.
fn unquote<'t>(text: &'t str, quote: char, dollar: &str) -> Option<(String, &'t str)> {
    let (mut value, mut chars) = (String::new(), text.chars());
    loop {
        match chars.next()? {
            '\\' if chars.as_str().starts_with(quote) => value.extend(chars.next()),
            '\\' if quote == '"' => match chars.next()? {
                'n' => value.push('\n'),
                'r' => value.push('\r'),
                't' => value.push('\t'),
                '\\' => value.push('\\'),
                '$' => value += dollar,
                other => value.extend(['\\', other]),
            },
            '$' if quote == '\'' => value += dollar,
            letter if letter == quote => return Some((value, chars.as_str())),
            letter => value.push(letter),
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn values_stay_as_they_are_and_errors_quote_none() {
        let text =
            "# a\nexport A=pa$$word#1 # note\nB='two\nlines'\nC=\"say \\\"hi\\\"\\n\"\n\u{feff}D=";
        let values: Vec<String> =
            super::read_env(text).unwrap().into_values().map(|it| it.value).collect();
        assert_eq!(values, ["pa$$word#1", "two\nlines", "say \"hi\"\n", ""]);
        assert_eq!(super::read_env("A=1\nhunter2").err().unwrap(), "line 2 is not NAME=VALUE");
    }
}
