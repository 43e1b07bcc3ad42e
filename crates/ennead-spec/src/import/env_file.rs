//! Reads `.env` files. Unlike the usual libraries, it replaces no `$NAME`: that would silently damage passwords.

use std::collections::BTreeMap;

/// Returns the variables of a file. The error names a line by its number, because its text may be secret.
pub fn read_env(text: &str) -> Result<BTreeMap<String, String>, String> {
    let mut variables = BTreeMap::new();
    let mut lines = text.lines().enumerate();
    while let Some((at, line)) = lines.next() {
        let line = line.trim_start();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let is_name = |name: &str| {
            !name.is_empty() && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_')
        };
        let pair =
            line.trim_start_matches("export ").split_once('=').filter(|it| is_name(it.0.trim()));
        let (name, rest) = pair.ok_or(format!("line {} is not NAME=VALUE", at + 1))?;
        let rest = rest.trim_start();
        let value = match rest.chars().next() {
            Some(quote @ ('"' | '\'')) => {
                let mut rest = rest.chars().skip(1).collect::<String>();
                loop {
                    if let Some(value) = unquote(&rest, quote) {
                        break value;
                    }
                    let (_, more) = lines
                        .next()
                        .ok_or(format!("the quote in line {} is not closed", at + 1))?;
                    rest = format!("{rest}\n{more}");
                }
            }
            _ => rest.split(" #").next().unwrap_or_default().trim_end().to_owned(),
        };
        variables.insert(name.trim().to_owned(), value);
    }
    Ok(variables)
}

/// Returns the text before the closing quote; `None` if there is none.
fn unquote(text: &str, quote: char) -> Option<String> {
    let (mut value, mut chars) = (String::new(), text.chars());
    loop {
        match chars.next()? {
            '\\' if quote == '"' => match chars.next()? {
                'n' => value.push('\n'),
                it @ ('"' | '\\' | '$') => value.push(it),
                other => value.extend(['\\', other]),
            },
            it if it == quote => return Some(value),
            it => value.push(it),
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
