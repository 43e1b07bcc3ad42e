//! `${NAME}` in the values of an application's environment.

use ennead_model::{App, Finding};

use super::apps::platform_variables;
use crate::Context;

/// The variable with the application's own port.
pub const PORT: &str = "PORT";

/// A part of a value.
#[derive(Debug, PartialEq, Eq)]
pub enum Piece<'a> {
    Text(&'a str),
    /// The name between `${` and `}`.
    Variable(&'a str),
}

/// Splits a value. `$${` is the text `${`, and so is a `${` that is never closed.
pub fn pieces(mut value: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    while let Some((before, after)) = value.split_once("${") {
        if let Some(text) = before.strip_suffix('$') {
            pieces.extend([Piece::Text(text), Piece::Text("${")]);
            value = after;
        } else if let Some((name, rest)) = after.split_once('}') {
            pieces.extend([Piece::Text(before), Piece::Variable(name)]);
            value = rest;
        } else {
            break;
        }
    }
    pieces.push(Piece::Text(value));
    pieces
}

/// Reports references to variables that the application does not get, which would arrive as literal
/// text. Also reports empty values that would hide the platform's.
pub(super) fn check(context: &Context<'_>, app: &App) -> Vec<Finding> {
    let mut available: Vec<String> =
        platform_variables(context, app, |_| String::new()).into_keys().collect();
    available.extend(app.port.map(|_| PORT.to_owned()));
    available.extend(app.secrets.iter().cloned());

    let hint = if available.is_empty() {
        "`database`, `cache`, `port` and `secrets` set variables; write $${ for the text ${"
            .to_owned()
    } else {
        format!("it has {}; write $${{ for the text ${{", available.join(", "))
    };

    let mut findings = Vec::new();
    for (key, value) in &app.environment {
        let place = format!("apps.{}.environment", app.name);
        if value.is_empty() && available.contains(key) && !app.secrets.contains(key) {
            let message =
                format!("{key} is empty, and would hide the value that the platform sets");
            let hint = "remove it to get the platform's value, or give it one of your own";
            findings.push(Finding::error("empty-variable", &place, message).hint(hint));
        }

        for piece in pieces(value) {
            let Piece::Variable(name) = piece else { continue };
            if !available.iter().any(|other| other == name) {
                let message =
                    format!("{key} contains ${{{name:.60}}}, which the platform does not set");
                findings.push(Finding::error("unknown-variable", &place, message).hint(&hint));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::Piece::{Text, Variable};

    #[test]
    fn only_closed_and_unescaped_names_are_variables() {
        let expected = [Text("a$b "), Variable("A"), Text(" "), Text("${"), Text("B} ${C")];
        assert_eq!(super::pieces("a$b ${A} $${B} ${C"), expected);
    }
}
