//! The statements of a project's migrations that decide what its clients may do.

use std::collections::BTreeSet;

use ennead_database::lexer::Token;

use super::Migrations;
use super::adapt::{computed, for_each_statement};

impl Migrations {
    /// Returns statements, each with its file, that give existing objects the grants which the
    /// migrations would give new ones. `None` stands for a grant that cannot be repeated.
    pub fn grants(&self) -> Vec<(&str, Option<String>)> {
        let (mut steps, mut known) = (Vec::new(), BTreeSet::new());
        for migration in self.for_empty_database() {
            let file = migration.file.as_str();
            for_each_statement(&migration.adapted(), |tokens| {
                let has = |word| tokens.iter().any(|token| token.is(word));
                let is_for_clients = || {
                    let mut names = tokens.iter().filter_map(Token::name);
                    names.any(|name| name == "anon" || name == "authenticated")
                };

                if (tokens[0].is("grant") || tokens[0].is("revoke")) && has("on") {
                    if is_for_clients() {
                        steps.push((file, Some(text_of(tokens))));
                    }
                } else if let Some((kind, path)) = created(tokens) {
                    // An earlier `GRANT ... ON ALL TABLES` has not reached this one.
                    let is_first = known.insert((kind, path.last().and_then(Token::name)));
                    if is_first || !(has("replace") || has("exists")) {
                        let name = text_of(path);
                        let revoke =
                            format!("REVOKE ALL ON {kind} {name} FROM anon, authenticated");
                        steps.push((file, Some(revoke)));
                    }
                } else if has("privileges") && has("grant") && is_for_clients()
                    || computed(tokens).iter().any(|piece| piece[0].is("grant"))
                {
                    steps.push((file, None));
                }
            });
        }
        steps
    }
}

/// Returns the word of `GRANT` for what a statement creates, and its name with or without a schema.
fn created(tokens: &[Token]) -> Option<(&'static str, &[Token])> {
    let rest = tokens.split_first().filter(|(first, _)| first.is("create"))?.1;
    let (noun, rest) = skip(rest, &["or", "replace", "unlogged", "materialized"]).split_first()?;
    let kind = match noun.name()?.as_str() {
        "table" | "view" => "TABLE",
        "function" | "procedure" => "ROUTINE",
        _ => return None,
    };

    let rest = skip(rest, &["if", "not", "exists"]);
    Some((kind, rest.get(..if rest.get(1)?.is(".") { 3 } else { 1 })?))
}

fn skip<'t>(tokens: &'t [Token], words: &[&str]) -> &'t [Token] {
    &tokens[tokens.iter().take_while(|token| words.iter().any(|it| token.is(it))).count()..]
}

fn text_of(tokens: &[Token]) -> String {
    tokens.iter().map(Token::source).collect::<Vec<_>>().join(" ")
}
