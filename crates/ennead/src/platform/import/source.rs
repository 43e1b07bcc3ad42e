//! What is imported, and what it needs.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::postgres::SORT_ORDER;
use percent_encoding::percent_decode_str;
use reqwest::Url;

use crate::error::CommandError;

/// The parameters of a connection, by libpq's names. They include the password.
pub(crate) struct Source(BTreeMap<String, String>);

impl Source {
    /// Reads a URL. Errors do not show it.
    pub(crate) fn from_url(text: &str) -> Result<Self, CommandError> {
        let url = Url::parse(text.trim())
            .ok()
            .filter(|url| ["postgres", "postgresql"].contains(&url.scheme()));
        let parameters = url.as_ref().and_then(|url| {
            let host = url.host_str()?.trim_matches(['[', ']']);
            let parts = [
                ("host", host),
                ("user", url.username()),
                ("password", url.password().unwrap_or_default()),
                ("dbname", url.path().trim_start_matches('/')),
            ];
            let parts = parts.into_iter().filter(|(_, value)| !value.is_empty());
            let mut parameters: BTreeMap<_, _> =
                parts.map(|(key, value)| (key.to_owned(), decoded(value))).collect();
            parameters.insert("port".to_owned(), url.port().unwrap_or(5432).to_string());
            parameters.insert("connect_timeout".to_owned(), "10".to_owned());
            // Others, such as `passfile`, would name files on the node.
            let options =
                url.query_pairs().filter(|(key, _)| ["sslmode", "options"].contains(&&**key));
            parameters.extend(options.map(|(key, value)| (key.into_owned(), value.into_owned())));
            parameters.values().all(|value| !value.contains(char::is_control)).then_some(parameters)
        });
        parameters.map(Self).ok_or_else(|| {
            CommandError::usage(
                "standard input has no URL such as postgresql://USER:PASSWORD@HOST/DATABASE",
            )
            .hint("to import a dump, name its file after the database")
        })
    }

    /// Reads the output of [`Source::connection_string`].
    pub(crate) fn from_connection_string(text: &str) -> Self {
        let pairs = text.lines().filter_map(|line| line.strip_suffix('\'')?.split_once("='"));
        let unquoted = |value: &str| value.replace("\\'", "'").replace("\\\\", "\\");
        Self(pairs.map(|(key, value)| (key.to_owned(), unquoted(value))).collect())
    }

    /// Returns the parameters as a subscription takes them, one on each line.
    pub(super) fn connection_string(&self) -> String {
        let line = |(key, value): (&String, &String)| {
            format!("{key}='{}'\n", value.replace('\\', "\\\\").replace('\'', "\\'"))
        };
        self.0.iter().map(line).collect()
    }

    /// Returns its section in libpq's file of services.
    pub(super) fn service(&self) -> String {
        let lines = self.0.iter().map(|(key, value)| format!("{key}={value}\n"));
        ["[source]\n".to_owned()].into_iter().chain(lines).collect()
    }
}

fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// How to undo what `--finish` does to a source.
pub(crate) const OPEN_SOURCE: &str = "to open it again, run there: BEGIN READ WRITE; DROP SCHEMA ennead_moved CASCADE; \
                                      ALTER DATABASE ... RESET default_transaction_read_only; COMMIT";

/// What `inspect.sh` has found.
#[derive(Debug, Default)]
pub(crate) struct Facts {
    pub(crate) bytes: u64,
    /// PostgreSQL's major version; 0 for a dump.
    pub(super) version: u32,
    /// Each with its schema.
    pub(crate) extensions: Vec<(String, String)>,
    /// The options of `CREATE DATABASE` that give its sort order.
    pub(super) order: String,
    /// The name of that order; `None` if a dump does not tell.
    pub(crate) order_name: Option<String>,
    /// The C library's locales that it uses.
    pub(super) locales: BTreeSet<String>,
    /// The roles that its policies name.
    pub(super) roles: Vec<String>,
    /// The role with which the application logged in there, if the operator has named it.
    pub(super) app_role: Option<String>,
    /// What would differ here, depending on that role.
    pub(super) depends_on_role: Vec<String>,
    /// Whether row-level security may apply to the application.
    pub(crate) has_policies: bool,
    /// The names of the settings of the database and its roles.
    pub(super) settings: BTreeSet<String>,
    /// Why it cannot be imported as it is.
    pub(super) no_import: Vec<String>,
    /// Why it cannot be followed.
    pub(crate) no_follow: Vec<String>,
}

impl Facts {
    pub(crate) fn new(app_role: Option<String>) -> Self {
        Self { order: SORT_ORDER.to_owned(), app_role, ..Self::default() }
    }

    /// Adds the output of `inspect.sh`.
    pub(super) fn read(&mut self, text: &str) {
        for line in text.lines() {
            match line.split('\t').collect::<Vec<_>>()[..] {
                ["bytes", bytes] => self.bytes = bytes.parse().unwrap_or_default(),
                ["version", version] => self.version = version.parse().unwrap_or_default(),
                ["extension", name, schema] => self.add_extension(name, schema),
                ["locale", name] => drop(self.locale(name)),
                ["role", role] => self.roles.push(role.to_owned()),
                ["no-follow", why] => self.no_follow.push(why.to_owned()),
                ["setting", name] => drop(self.settings.insert(plain(name))),
                ["hidden", table] => self.no_import.push(format!(
                    "row-level security hides rows of {table} from the source's user: use one with BYPASSRLS"
                )),
                ["closed"] => self.no_import.push(format!("an earlier import has closed the source; {OPEN_SOURCE}")),
                ["no-app-role"] => self.no_import.push("the source has no such role as --app-role names".to_owned()),
                ["secured", table] => {
                    self.has_policies = true;
                    self.depends_on_role.push(format!("{table} has row-level security"));
                }
                ["role-with-settings", role] => self.depends_on_role.push(format!("the role {role} has settings")),
                ["keyless", table] => self.no_follow.push(format!(
                    "{table} has no primary key; add one, or run `ALTER TABLE {table} REPLICA IDENTITY FULL` in the source"
                )),
                ["incomparable", table] => self.no_follow.push(format!(
                    "{table} has no primary key, and a column whose values cannot be compared, such as json; add a primary key"
                )),
                ["order", provider, name, characters] => {
                    self.order = match provider {
                        "i" => format!("LOCALE_PROVIDER icu ICU_LOCALE '{}'", plain(name)),
                        "b" => format!("LOCALE_PROVIDER builtin BUILTIN_LOCALE '{}'", plain(name)),
                        _ => format!("LOCALE_PROVIDER libc LC_COLLATE '{}' LC_CTYPE '{}'", self.locale(name), self.locale(characters)),
                    };
                    self.order_name = Some(name.to_owned());
                }
                _ => {}
            }
        }
    }

    /// Notes an extension. The superuser creates it, so its name and its schema must be plain.
    fn add_extension(&mut self, name: &str, schema: &str) {
        if is_identifier(name) && is_identifier(schema) {
            self.extensions.push((name.to_owned(), schema.to_owned()));
            return;
        }
        self.no_import.push(format!(
            "the extension {:.63} is in a schema whose name has other characters than letters, \
             digits, _ and -: rename that schema in the source",
            plain(name)
        ));
    }

    /// Notes a locale, and returns its name on the platform, where all text is UTF-8.
    fn locale(&mut self, name: &str) -> String {
        let name = plain(name);
        match name.split_once('.').map_or(name.as_str(), |(language, _)| language) {
            "C" | "POSIX" if !name.contains('.') => "C".to_owned(),
            "C" | "" => "C.UTF-8".to_owned(),
            language => {
                self.locales.insert(format!("{language}.UTF-8"));
                format!("{language}.UTF-8")
            }
        }
    }
}

/// Returns whether a name has 1 to 63 letters, digits, `_` and `-`, as in `uuid-ossp`.
fn is_identifier(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    (1..=63).contains(&name.len()) && name.chars().all(is_allowed)
}

/// Keeps the characters of a locale's or a setting's name. It comes from the source, and a superuser's statement gets it.
fn plain(name: &str) -> String {
    name.chars().filter(|c| c.is_ascii_alphanumeric() || "._-@=".contains(*c)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_chooses_only_plain_schemas_for_extensions() {
        let mut facts = Facts::default();
        facts.read("extension\tuuid-ossp\tpublic\nextension\tcitext\tpublic\0'`id`\n");
        assert_eq!(facts.extensions, [("uuid-ossp".to_owned(), "public".to_owned())]);
        assert!(
            matches!(&facts.no_import[..], [why] if why.contains("citext") && !why.contains('`'))
        );
    }

    #[test]
    fn a_password_survives_urls_and_subscriptions() {
        let source = Source::from_url(
            "postgres://u:a+b%40%27%5C&c@db.example.com/shop?sslmode=require&passfile=/x\n",
        )
        .unwrap();
        let service = Source::from_connection_string(&source.connection_string()).service();
        assert_eq!(
            service,
            "[source]\nconnect_timeout=10\ndbname=shop\nhost=db.example.com\npassword=a+b@'\\&c\nport=5432\nsslmode=require\nuser=u\n"
        );
        assert!(Source::from_url("postgres://u:a%0Apassfile=x@h/d").is_err());
    }
}
