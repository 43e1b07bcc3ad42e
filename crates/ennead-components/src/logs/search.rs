//! Queries for a log store, in its language `LogsQL`.

use std::net::Ipv4Addr;

use ennead_host::Command;
use ennead_model::{AppName, NodeName};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

/// The socket through which root reaches the store on its node.
pub const SOCKET: &str = "/run/ennead-logs/operator.sock";
/// The fields of each line in an answer.
const FIELDS: &str = "_time, _HOSTNAME, SYSLOG_IDENTIFIER, _PID, _msg";
/// Part of a query that splits JSON lines into fields. Their own level takes precedence, because
/// the journal assigns `info` to everything that a service prints. The journal's fields about the
/// origin of a line are kept.
const UNPACK: &str =
    "| unpack_json fields (level) skip_empty_results | unpack_json keep_original_fields";
/// Part of a query that splits PostgreSQL's lines into fields. For a slow query, they have its
/// duration, its text and its plan.
const DATABASE: &str = r#"| extract_regexp if (SYSLOG_IDENTIFIER:=postgres) "^((?P<user>[^@ ]+)@(?P<database>[^ ]+) (\\[(?P<application>.*?)\\] )?)?(LOG|(?P<level>[A-Z]+)): +(duration: (?P<duration_ms>[0-9.]+) ms +plan:\\s+Query Text: (?P<statement>(?s:.+)))?" skip_empty_results"#;
/// Timeout for the store in seconds.
const ANSWER_MAX_S: &str = "25";

/// The start or end of a period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Moment {
    /// An age stays an age, so that a node can apply its own clock: the operator's may be wrong.
    SecondsAgo(u32),
    At(Timestamp),
}

impl Moment {
    pub fn time(self, now: Timestamp) -> Timestamp {
        match self {
            Self::SecondsAgo(seconds) => now - SignedDuration::from_secs(seconds.into()),
            Self::At(time) => time,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Level {
    Error,
    Warning,
    Info,
}

impl Level {
    /// Returns a regular expression for the beginnings of these levels' names. The numbers are the
    /// levels of Pino and Bunyan.
    fn names(self) -> &'static str {
        match self {
            Self::Error => "[56]0$|err|crit|fatal|panic|alert|emerg",
            Self::Warning => "[4-6]0$|warn|err|crit|fatal|panic|alert|emerg",
            Self::Info => "[3-6]0$|info|notice|warn|err|crit|fatal|panic|alert|emerg",
        }
    }
}

/// The criteria of a search.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Search {
    /// Only lines of this application.
    pub app: Option<AppName>,
    /// Only lines of this node.
    pub node: Option<NodeName>,
    /// Only lines of this level or worse.
    pub level: Option<Level>,
    pub since: Option<Moment>,
    /// Lines of that very moment are left out.
    pub until: Option<Moment>,
    /// Words and phrases that the line must contain, or `FIELD:VALUE`.
    pub words: Vec<String>,
}

/// A line of a log.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
pub struct Line {
    /// When it was written.
    #[serde(rename = "_time")]
    pub time: Timestamp,
    /// The node that wrote it.
    #[serde(rename = "_HOSTNAME", default)]
    pub node: String,
    /// The service or application that wrote it.
    #[serde(rename = "SYSLOG_IDENTIFIER", default)]
    pub program: String,
    /// The process that wrote it.
    #[serde(rename = "_PID", default)]
    pub process: String,
    #[serde(rename = "_msg", default)]
    pub text: String,
}

impl Search {
    /// Returns the query for the search page, which shows the fields of lines that are JSON.
    pub fn page_query(&self) -> String {
        let query = self.query();
        if query.contains(UNPACK) { query } else { format!("{query} {UNPACK}") }
    }

    fn query(&self) -> String {
        let fields = self.words.iter().filter_map(|word| filter(word));
        let words = self.words.iter().filter(|word| filter(word).is_none());

        let streams = [
            self.node.as_ref().map(|node| format!("_HOSTNAME=\"{node}\"")),
            self.app.as_ref().map(|app| format!("SYSLOG_IDENTIFIER=\"{app}\"")),
        ];
        let streams: Vec<String> = streams.into_iter().flatten().collect();

        let mut parts = Vec::new();
        if !streams.is_empty() {
            parts.push(format!("{{{}}}", streams.join(",")));
        }
        parts.extend(self.since.map(|since| match since {
            Moment::SecondsAgo(seconds) => format!("_time:{seconds}s"),
            Moment::At(time) => format!("_time:>={time}"),
        }));
        parts.extend(self.until.map(|until| match until {
            Moment::SecondsAgo(seconds) => format!("_time:>{seconds}s"),
            Moment::At(time) => format!("_time:<{time}"),
        }));
        parts.extend(words.map(|word| quoted(word)));

        let levels = self.level.map(|level| format!("level:~\"^(?i)({})\"", level.names()));
        let fields: Vec<String> = levels.into_iter().chain(fields).collect();
        parts.extend(fields.iter().map(|filter| prefilter(filter)));
        if parts.is_empty() {
            parts.push("*".to_owned());
        }

        if !fields.is_empty() {
            // Many applications write JSON, and so do the load balancers.
            parts.push(format!("{UNPACK} {DATABASE} | filter {}", fields.join(" ")));
        }
        parts.join(" ")
    }

    /// Returns whether no word uses more of the query language than a comparison. Others could
    /// reach the lines of other applications.
    pub fn is_plain(&self) -> bool {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "_.-/:=<>".contains(c);
        let mut operations = self.words.iter().filter(|word| filter(word).as_ref() == Some(word));
        operations.all(|word| word.chars().all(is_plain))
    }

    /// Returns the command that prints the newest lines, on a node that stores the logs.
    pub fn newest(&self, count: u32) -> Command {
        let [program, arguments @ ..] = curl();
        send(Command::new(program).args(arguments), &self.query(), count)
    }

    /// Like [`Self::newest`], from another node, and only lines of pods: an application may have a
    /// service's name. `curl` must have the certificate of deploys.
    pub fn newest_at(&self, store: Ipv4Addr, curl: Command, count: u32) -> Command {
        let url = format!("https://{store}:{}/select/logsql/query", super::PORT);
        let curl = curl.args(["--fail-with-body", "--max-time", ANSWER_MAX_S, &url]);
        send(curl, &format!("POD:* {}", self.query()), count)
    }
}

fn send(curl: Command, query: &str, count: u32) -> Command {
    let query = format!("{query} | sort by (_time desc) limit {count} | fields {FIELDS}");
    // On standard input, so that it does not appear in lists of processes: a query may contain
    // customers' data.
    curl.args(["--data-urlencode", "query@-"]).stdin(query)
}

/// Returns the command that queries the store on its node, without the query.
pub(super) fn curl() -> [&'static str; 9] {
    let url = "http://127.0.0.1/select/logsql/query";
    [
        "curl",
        "--silent",
        "--show-error",
        "--fail-with-body",
        "--max-time",
        ANSWER_MAX_S,
        "--unix-socket",
        SOCKET,
        url,
    ]
}

/// Returns the filter for a word such as `FIELD:VALUE`; `None` for plain text, such as a URL or
/// `error: no space`.
fn filter(word: &str) -> Option<String> {
    let (name, value) = word.split_once(':')?;
    let is_name = |c: char| c.is_ascii_alphanumeric() || "_.-".contains(c);
    let begins = name.starts_with(|it: char| it.is_ascii_alphabetic() || it == '_');
    if !begins || !name.chars().all(is_name) || value.is_empty() || value.starts_with([' ', ':']) {
        return None;
    }

    // `>=500`, `~"^a"` and `in(a, b)` are operators of the language.
    let has_operator = value.starts_with(['=', '!', '<', '>', '~', '"']) || value.contains('(');
    match value.starts_with("//") {
        true => None,
        false if has_operator => Some(word.to_owned()),
        false => Some(format!("{name}:{}", quoted(value))),
    }
}

/// Returns a fast filter for the lines that may match a filter of fields. JSON with a field
/// contains the field's name, which the store finds in its index, so it has to parse far fewer
/// lines. PostgreSQL's few lines always pass.
fn prefilter(filter: &str) -> String {
    let name = filter.split(':').next().unwrap_or_default();
    let last = name.rsplit('.').next().unwrap_or_default();
    format!("({filter} or \"{last}\" or {{SYSLOG_IDENTIFIER=\"postgres\"}})")
}

/// Quotes a text for the query. A `*` at the end matches the rest of a word.
fn quoted(text: &str) -> String {
    let (text, rest) = text.strip_suffix('*').map_or((text, ""), |text| (text, "*"));
    format!("\"{}\"{rest}", text.replace('\\', "\\\\").replace('"', "\\\""))
}

#[cfg(test)]
mod tests {
    use super::{DATABASE, Search, UNPACK};

    #[test]
    fn only_comparisons_are_plain() {
        let is_plain =
            |word: &str| Search { words: vec![word.into()], ..Search::default() }.is_plain();
        assert!(["status:>=500", "a\" or *", "path:/a b | c"].into_iter().all(is_plain));
        assert!(!["a:>1 or *", "a:in(*)", "a:\"b\"|union(*)"].into_iter().any(is_plain));
    }

    #[test]
    fn text_and_fields_are_distinguished() {
        let query = |words: &[&str]| {
            let words = words.iter().map(|&word| word.to_owned()).collect();
            Search { words, ..Search::default() }.query()
        };

        assert_eq!(query(&[]), "*");
        assert_eq!(query(&["can't open \"x\"", "time*"]), r#""can't open \"x\"" "time"*"#);
        assert_eq!(query(&["https://shop", "error: none"]), r#""https://shop" "error: none""#);

        let database = r#"{SYSLOG_IDENTIFIER="postgres"}"#;
        let prefilters = format!(
            r#"(status:>=500 or "status" or {database}) (http.path:"/a"* or "path" or {database})"#
        );
        assert_eq!(
            query(&["refused", "status:>=500", "http.path:/a*"]),
            format!(
                r#""refused" {prefilters} {UNPACK} {DATABASE} | filter status:>=500 http.path:"/a"*"#
            )
        );
    }
}
