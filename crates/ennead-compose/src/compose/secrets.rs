//! Distinguishes passwords from settings, by their names and by what their values look like.

use super::Compose;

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
    "url", "uri", "endpoint", "name", "type", "algorithm", "header", "prefix",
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
    !value.is_empty() && !is_boolean(value) && (by_name || is_random(value) && !is_version)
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

impl Compose<'_> {
    /// Returns whether a text contains the password of a server. Ignores a password that is also a
    /// name in the project, such as `postgres`, because the two cannot be told apart.
    pub(super) fn has_servers_password(&self, text: &str) -> bool {
        self.services.iter().any(|server| {
            let names = server.environment.keys().map(String::as_str);
            let (secret, plain): (Vec<&str>, _) =
                names.partition(|name| name.ends_with("PASSWORD"));
            let is_name = |value: &str| {
                ["", "postgres", "root", "admin"].contains(&value)
                    || is_boolean(value)
                    || self.called(value).is_some()
                    || plain.iter().any(|name| server.variable(name).as_deref() == Some(value))
            };

            let mut passwords = secret.iter().filter_map(|name| server.variable(name));
            passwords.any(|password| !is_name(&password) && text.contains(&password))
        })
    }
}
