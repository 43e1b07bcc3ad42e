//! Variables that hold one part of an address, such as `DB_HOST` and `DB_PASSWORD`. Their names
//! share a stem.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    Host,
    Url,
    Port,
    User,
    Password,
    Name,
    TlsMode,
    Tls,
}

#[rustfmt::skip]
const ENDINGS: [(Part, &[&str]); 8] = [
    (Part::Host, &["hostname", "host", "hosts", "server", "servers", "address", "addr",
        "seeds", "service"]),
    (Part::Url, &["url", "uri", "dsn", "endpoint", "connectionstring", "connectionuri",
        "connectionurl"]),
    (Part::Port, &["port"]),
    (Part::User, &["username", "user", "login"]),
    (Part::Password, &["password", "passwd", "pass", "pwd"]),
    (Part::Name, &["databasename", "dbname", "database", "name", "db", "index"]),
    (Part::TlsMode, &["sslmode", "tlsmode"]),
    (Part::Tls, &["sslenabled", "tlsenabled", "enablessl", "usessl", "usetls", "ssl", "tls"]),
];

/// Returns the words of a name, in lowercase.
pub(super) fn words(name: &str) -> Vec<String> {
    let words = name.split(|letter: char| !letter.is_ascii_alphanumeric());
    words.filter(|word| !word.is_empty()).map(str::to_ascii_lowercase).collect()
}

/// Returns each way to read a variable's name as a stem and a part. Stems have only lowercase
/// letters and digits.
pub(super) fn readings(name: &str) -> Vec<(String, Part)> {
    let name =
        name.to_ascii_lowercase().replace(|letter: char| !letter.is_ascii_alphanumeric(), "");
    let stem = |ending: &str| name.strip_suffix(ending).map(str::to_owned);
    let endings = ENDINGS.iter().flat_map(|&(part, list)| list.iter().map(move |end| (part, *end)));
    endings.filter_map(|(part, ending)| Some((stem(ending)?, part))).collect()
}

/// Returns the stems of a name if it names a host or a URL.
pub(super) fn address_stems(name: &str) -> Vec<String> {
    let addresses =
        readings(name).into_iter().filter(|(_, part)| matches!(part, Part::Host | Part::Url));
    addresses.map(|(stem, _)| stem).collect()
}

/// Returns whether two names belong together like `QUEUE_PORT` and `QUEUE_HOST`.
pub(super) fn is_port_of(port: &str, host: &str) -> bool {
    address_stems(host).into_iter().any(|stem| readings(port).contains(&(stem, Part::Port)))
}

pub(super) fn is_address(name: &str) -> bool {
    !address_stems(name).is_empty()
}
