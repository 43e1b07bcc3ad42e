//! What `drill load` sends: the requests, and the headers of its users.

use reqwest::Method;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

const METHODS: [Method; 6] =
    [Method::GET, Method::HEAD, Method::POST, Method::PUT, Method::PATCH, Method::DELETE];

/// A request of the mix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    pub(crate) method: Method,
    /// Begins with a slash, and may have a query.
    pub(crate) path: String,
    /// JSON, unless a header names another type. Empty if there is none.
    pub(crate) body: String,
}

impl Request {
    /// Returns a `GET` request.
    pub fn get(path: &str) -> Result<Self, String> {
        if !path.starts_with('/') {
            // It may be the rest of a header that the shell has split, so it is not quoted.
            return Err("each path must begin with /".to_owned());
        }
        Ok(Self { method: Method::GET, path: path.to_owned(), body: String::new() })
    }
}

/// Parses lines of the form `METHOD PATH [BODY]`. Empty lines and those that begin with `#` are
/// skipped.
pub fn parse_requests(text: &str) -> Result<Vec<Request>, String> {
    let mut requests = Vec::new();
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }

        let (method, rest) = first_word(line);
        let (path, body) = first_word(rest);
        let method = METHODS.into_iter().find(|it| it == method);
        let Some(method) = method.filter(|_| path.starts_with('/')) else {
            return Err(format!("line {number} is not like `GET /path` or `POST /path BODY`"));
        };
        // People copy these lines from logs.
        let (version, rest) = first_word(body);
        let body = if version.starts_with("HTTP/") { rest } else { body }.to_owned();
        if !body.is_empty() && method.is_safe() {
            return Err(format!("line {number} has a space in its path: write it as %20"));
        }
        requests.push(Request { method, path: path.to_owned(), body });
    }

    if requests.is_empty() { Err("it has no request".to_owned()) } else { Ok(requests) }
}

fn first_word(text: &str) -> (&str, &str) {
    let (word, rest) = text.split_once([' ', '\t']).unwrap_or((text, ""));
    (word, rest.trim_start())
}

/// Parses lines of the form `Name: value`, and skips comments. An empty line begins the headers of
/// another user. An error never quotes the text, which is secret.
pub fn parse_users(text: &str) -> Result<Vec<HeaderMap>, String> {
    let (mut users, mut headers) = (Vec::new(), HeaderMap::new());
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        if line.is_empty() {
            users.push(std::mem::take(&mut headers));
        }
        if line.is_empty() || line.starts_with('#') {
            continue;
        }

        let header = line.split_once(':').and_then(|(name, value)| {
            Some((name.parse::<HeaderName>().ok()?, value.trim().parse::<HeaderValue>().ok()?))
        });
        let Some((name, mut value)) = header else {
            return Err(format!("line {number} is not like `Name: value`"));
        };
        value.set_sensitive(true);
        headers.append(name, value);
    }

    users.push(headers);
    users.retain(|headers| !headers.is_empty());
    if users.is_empty() { Err("it has no header".to_owned()) } else { Ok(users) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mix_has_reads_and_writes() {
        let mix =
            parse_requests("# Pages\nGET  /a?b=c HTTP/1.1\n\nPOST\t/notes {\"text\": \"a b\"}\r\n")
                .unwrap();
        let write = Request {
            method: Method::POST,
            path: "/notes".into(),
            body: r#"{"text": "a b"}"#.into(),
        };
        assert_eq!(mix, [Request::get("/a?b=c").unwrap(), write]);

        for wrong in ["GET /\n/a", "GET /\nGET a", "GET /\nget /a", "GET /\nGET /?q=a b"] {
            assert!(parse_requests(wrong).unwrap_err().starts_with("line 2 "), "{wrong}");
        }
    }

    #[test]
    fn users_are_paragraphs_and_no_error_shows_a_cookie() {
        let users =
            parse_users("#anna: manager\nCookie: s=a:b\nX-Team: 1\n\n\nCookie: s=c\n").unwrap();
        assert_eq!((users.len(), users[0].len()), (2, 2));
        assert_eq!(users[0]["cookie"], "s=a:b");
        assert!(!format!("{users:?}").contains("s=c"));

        assert_eq!(parse_users("session=secret").unwrap_err(), "line 1 is not like `Name: value`");
    }
}
