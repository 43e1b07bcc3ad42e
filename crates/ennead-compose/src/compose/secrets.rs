//! Distinguishes passwords from settings, by their names and by what their values look like.

use super::Compose;
use super::long_form::text;
use super::parts::words;
use super::service::{Kind, Service};
use super::template::Text;
use crate::Table;

/// A word with one of these endings, anywhere in a name, makes its value secret.
#[rustfmt::skip]
const SECRET_ENDINGS: &[&str] = &[
    "password", "passwd", "pass", "pwd", "pw", "passphrase", "secret", "secrets", "token", "tokens",
    "key", "keys", "salt", "pepper", "credentials",
];
/// Last words of names whose values are secret.
const SECRET_LAST_WORDS: &[&str] = &["auth", "dsn", "jwt", "webhook", "license"];
/// Last words of settings about secrets, such as `TOKEN_TTL`.
#[rustfmt::skip]
const SETTING_LAST_WORDS: &[&str] = &[
    "file", "path", "dir", "length", "size", "min", "max", "ttl", "age", "seconds", "minutes",
    "hours", "days", "expiry", "expiration", "expire", "in", "lifetime", "timeout", "enabled",
    "url", "uri", "endpoint", "name", "type", "algorithm", "header", "prefix", "limit", "policy",
    "mode", "method", "provider", "rounds", "host", "port", "user", "username",
];
#[rustfmt::skip]
const OWN_KEY_WORDS: &[&str] = &[
    "secret", "key", "base", "salt", "app", "session", "cookie", "jwt", "signing", "otp",
    "nextauth",
];

pub(super) fn is_boolean(value: &str) -> bool {
    let booleans = ["true", "false", "yes", "no", "on", "off", "0", "1"];
    booleans.iter().any(|word| word.eq_ignore_ascii_case(value))
}

/// Returns whether a variable's value must stay out of the spec. For passwords in URLs, see
/// [`has_password`].
pub(super) fn is_secret(name: &str, value: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let words: Vec<&str> = name.split(|letter: char| !letter.is_ascii_alphanumeric()).collect();
    let last = words.last().copied().unwrap_or_default();

    let is_secret_word = |word: &&str| SECRET_ENDINGS.iter().any(|ending| word.ends_with(ending));
    let by_name = SECRET_LAST_WORDS.contains(&last)
        || name.ends_with("webhook_url") && value.starts_with("https://")
        || words.iter().any(is_secret_word) && !SETTING_LAST_WORDS.contains(&last);
    let is_version = ["tag", "version", "sha", "commit", "digest", "revision"].contains(&last);

    let is_address = last == "dsn" && value.contains("://") && !value.contains(['@', '?', ';']);
    let is_file = value.starts_with('/') && camino::Utf8Path::new(value).extension().is_some();
    // Longer numbers are keys rather than amounts.
    let is_number = value.len() <= 12 && value.parse::<rust_decimal::Decimal>().is_ok();
    let ends_in_secret = is_secret_word(&last) || SECRET_LAST_WORDS.contains(&last);
    let is_count = is_number && !ends_in_secret
        || value.parse::<u16>().is_ok() && ["tokens", "keys", "webhook"].contains(&last);
    let is_setting = ["", "null", "{}", "[]"].contains(&value) || is_boolean(value) || is_count;
    !is_setting && (by_name && !is_address && !is_file || is_random(value) && !is_version)
}

/// Returns whether a variable is a key that only the program knows, so that it can be random.
pub(super) fn is_own_key(service: &Service, name: &str) -> bool {
    let words = words(name);
    let is_own =
        |word: &String| OWN_KEY_WORDS.contains(&word.as_str()) || service.is_named_by(word);
    is_secret(name, "unknown") && words.iter().all(is_own)
}

fn is_random(value: &str) -> bool {
    let is_noise = |word: &str| {
        word.len() >= 20
            && word.contains(|letter: char| letter.is_ascii_digit())
            && word.contains(char::is_alphabetic)
    };
    value.contains("PRIVATE KEY")
        || !value.contains("sha256:")
            && value.split(|letter: char| !letter.is_ascii_alphanumeric()).any(is_noise)
}

/// Returns whether a text has a password in a URL, after `password=` or `password:`, or after an
/// option such as `--token`. A variable in its place does not count.
pub(super) fn has_password(text: &str) -> bool {
    let is_value = |value: &str| !value.is_empty() && !value.starts_with(['$', '-', '{']);
    let in_url = |rest: &str| {
        let login = rest.split(['/', ' ', '\n']).next().and_then(|host| host.rsplit_once('@'));
        let parts = login.and_then(|(login, _)| login.split_once(':'));
        parts.is_some_and(|(_, password)| is_value(password))
    };

    let in_line = |line: &str| {
        let line = line.replace(['"', '\''], "").replace(" =", "=").replace("= ", "=");
        let line = line.replace(": ", "=");
        let words: Vec<&str> = line.split([' ', ';', '&', '?', ',']).collect();
        let options = words.windows(2).map(|pair| (pair[0], pair[1]));
        let options = options.filter(|(name, _)| name.starts_with("--") && !name.contains('='));
        let mut pairs = words.iter().filter_map(|word| word.split_once('=')).chain(options);
        pairs.any(|(name, value)| is_value(value) && is_secret(name, value))
    };

    text.split("://").skip(1).any(in_url)
        || text.lines().filter(|line| !line.trim_start().starts_with('#')).any(in_line)
}

/// Returns whether a file's comment at a variable asks for a form that random secrets do not have.
fn prescribes_form(file: &str, name: &str) -> bool {
    let mut comment = String::new();
    for line in file.lines().map(|line| line.trim_start_matches([' ', '-'])) {
        let (code, remark) = line.split_once('#').unwrap_or((line, ""));
        comment = format!("{comment} {remark}");
        if code.strip_prefix(name).is_some_and(|rest| rest.starts_with(['=', ':'])) {
            return words(&comment).iter().any(|word| ["hex", "64"].contains(&word.as_str()));
        } else if !line.starts_with('#') {
            comment.clear();
        }
    }
    false
}

impl Compose<'_> {
    /// Returns the texts of the files that can have a service's variables, with their comments.
    pub(super) fn files_of(&self, service: &Service) -> Vec<String> {
        let paths = service.list("env_file").iter().map(|file| text(&file["path"]));
        let paths = paths.chain(self.files.iter().map(|file| file.as_str())).chain([".env"]);
        paths.filter_map(|path| self.project.text(path)).collect()
    }

    /// Asks for the secrets for which the project shows that a random value may not do.
    pub(super) fn ask_about_forms(&self, service: &Service, table: &mut Table) {
        let files = self.files_of(service);

        let mut names = Vec::new();
        for (name, value) in &service.environment {
            let is_random = table.secrets.contains(name)
                || table.environment.get(name).is_some_and(|it| it.starts_with("@{secret:"));
            let (source, plain) = (value.secret().unwrap_or(name), value.plain());
            let has_form = plain.starts_with("base64:")
                || plain.len() >= 64 && plain.chars().all(|letter| letter.is_ascii_hexdigit())
                // Nobody makes up so long a password: it is an encoded key.
                || plain.len() > 256
                || files.iter().any(|file| prescribes_form(file, source));
            names.extend((is_random && has_form).then_some(name));
        }
        table.ask_about(&names, |list| {
            format!(
                "the project shows a certain length or form for {list}, but secrets are 32 random \
                 characters until you set them: give them values with `ennead secret import`"
            )
        });
    }

    /// Returns whether a text contains the password of a server. Ignores a password that is also a
    /// name in the project, such as `postgres`, because the two cannot be told apart.
    pub(super) fn has_servers_password(&self, text: &Text) -> bool {
        self.services.iter().any(|server| {
            // Other servers get the secrets that the text refers to.
            let text = if server.kind() == Kind::Database { text.plain() } else { text.shown() };
            let has_word = |word: &str| {
                text.match_indices(word).any(|(at, _)| {
                    // An option may stand right before it, as in `-pSECRET`.
                    let before = text[..at].trim_end_matches("-p");
                    let is_joined = before.len() == at && before.ends_with(char::is_alphanumeric)
                        || text[at + word.len()..].starts_with(char::is_alphanumeric);
                    !is_joined || word.len() > 8
                })
            };

            let names = server.environment.keys().map(String::as_str);
            let (secret, plain): (Vec<&str>, _) =
                names.partition(|name| name.ends_with("PASSWORD"));
            let is_name = |value: &str| {
                ["", "null", "postgres", "root", "admin"].contains(&value)
                    || is_boolean(value)
                    || self.called(value).is_some()
                    || plain.iter().any(|name| server.variable(name).as_deref() == Some(value))
            };

            let mut passwords = secret.iter().filter_map(|name| server.variable(name));
            passwords.any(|password| !is_name(&password) && has_word(&password))
        })
    }
}
