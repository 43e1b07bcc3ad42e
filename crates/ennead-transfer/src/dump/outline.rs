//! What a scratch instance needs before it can load a dump.

use std::collections::BTreeSet;

use ennead_database::lexer::{Kind, Token};
use ennead_database::superuser::Extension;
use ennead_database::{Error, Identifier, Locale, SortOrder};
use serde::{Deserialize, Serialize};

use crate::Facts;

/// The dump's databases, extensions and roles.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outline {
    /// Whether it has the custom format.
    pub(crate) is_archive: bool,
    /// Whether its encoding is `SQL_ASCII`, in which `COPY` accepts any bytes.
    pub(crate) has_any_bytes: bool,
    pub(crate) databases: Vec<Database>,
    /// Each with its schema.
    pub(crate) extensions: Vec<(String, String)>,
    /// The owners, and the roles with settings or policies.
    pub(crate) roles: BTreeSet<String>,
}

/// What `CREATE DATABASE` says.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Database {
    pub(crate) name: String,
    options: Vec<(String, String)>,
}

impl Outline {
    pub(super) fn add(&mut self, statement: &[Token]) {
        let words: Vec<String> = statement
            .iter()
            .map(|token| if token.kind == Kind::Word { token.text() } else { String::new() })
            .collect();
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let text = |index: usize| statement.get(index).map_or_default(Token::text);

        match words[..] {
            ["create", "database", _, ..] => {
                let pairs = statement.windows(3).filter(|it| it[1].is("="));
                let options = pairs.map(|pair| (pair[0].text(), pair[2].text())).collect();
                self.databases.push(Database { name: text(2), options });
            }
            ["create", "extension", "if", "not", "exists", _, "with", "schema", _, ..] => {
                self.extensions.push((text(5), text(8)));
            }
            ["create", "extension", "if", "not", "exists", _] => {
                self.extensions.push((text(5), "public".to_owned()));
            }
            ["alter", .., "owner", "to", _] => self.roles.extend([text(words.len() - 1)]),
            ["alter", "role", _, "in", "database", ..] => self.roles.extend([text(2)]),
            ["set", "client_encoding", _, _] => self.has_any_bytes |= text(3) == "SQL_ASCII",
            ["create", "policy", ..] => {
                let head = statement.iter().take_while(|it| !it.is("using") && !it.is("with"));
                let roles = head.skip_while(|token| !token.is("to")).skip(1).step_by(2);
                self.roles.extend(roles.map(Token::text));
            }
            _ => {}
        }
    }

    /// Returns what the dump needs from the platform.
    pub(crate) fn facts(&self) -> Result<Facts, Error> {
        if self.databases.len() > 1 {
            return Err(Error::new(
                "the file has several databases; dump and import each by itself",
            ));
        }

        let mut facts = Facts::default();
        for (name, schema) in self.extensions.iter().filter(|(name, _)| name != "plpgsql") {
            let (name, schema) = (Identifier::new(name)?, Identifier::new(schema)?);
            facts.extensions.push(Extension { name, schema });
        }
        facts.order = self.databases.first().map(Database::order).transpose()?;
        Ok(facts)
    }
}

impl Database {
    fn order(&self) -> Result<SortOrder, Error> {
        let option = |name: &str| {
            self.options.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
        };
        let locale = |name| Locale::new(option(name).or_else(|| option("locale")).unwrap_or("C"));

        Ok(match option("locale_provider") {
            Some("icu") => SortOrder::Icu(locale("icu_locale")?),
            Some("builtin") => SortOrder::Builtin(locale("builtin_locale")?),
            _ => SortOrder::Libc { collate: locale("lc_collate")?, ctype: locale("lc_ctype")? },
        })
    }
}

#[cfg(test)]
mod tests {
    use ennead_database::lexer::Statements;

    use super::*;

    #[test]
    fn only_statements_count_and_no_comment_is_needed() {
        let dump = r#"CREATE DATABASE "my ""shop" WITH TEMPLATE = template0 LOCALE_PROVIDER = icu LOCALE = 'C' ICU_LOCALE = 'de';
\connect -reuse-previous=on "dbname='my shop"
CREATE EXTENSION IF NOT EXISTS "uuid-ossp" WITH SCHEMA public; -- it's here
CREATE FUNCTION f() RETURNS void AS $_$ BEGIN $$;
ALTER TABLE a OWNER TO in_body; $_$;
COPY a (b) FROM stdin;
'; ALTER TABLE a OWNER TO in_rows;
\.
INSERT INTO a VALUES (E'\'', 'it''s;
CREATE EXTENSION IF NOT EXISTS dblink WITH SCHEMA public;');
ALTER TABLE a OWNER TO "Ann";
CREATE POLICY own ON a FOR SELECT TO web, clerk USING (true);
"#;
        let (mut statements, mut outline) = (Statements::default(), Outline::default());

        for line in dump.split_inclusive('\n') {
            statements.read(line.as_bytes(), |statement| outline.add(statement));
        }

        assert!(statements.is_between());
        assert_eq!(outline.databases[0].name, "my \"shop");
        assert_eq!(outline.facts().unwrap().order.unwrap().name(), "de");
        assert_eq!(outline.extensions, [("uuid-ossp".to_owned(), "public".to_owned())]);
        assert_eq!(Vec::from_iter(outline.roles), ["Ann", "clerk", "web"]);
    }
}
