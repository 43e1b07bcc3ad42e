//! An application's users may choose a request's URL, parameters and headers.

use super::*;

#[test]
fn fuzz_webhooks() {
    let seeds = [
        r#"https://example.com:8443/a/../b?c=%20#d {"a":"b","c":[1],"Host":null}"#,
        r#"http://[::ffff:10.0.0.1]/ {"Content-Type":"text/plain","b":{"c":1.5}}"#,
    ];
    // The size is the limit of `net._excess`.
    crate::fuzz::run(&seeds, 64 << 10, |input| {
        let text = as_text(input);
        let (url, object) = text.split_once(' ').unwrap_or((&text, "{}"));
        let [method, url, params, headers] = ["GET", url, object, object].map(str::to_owned);
        let request = Request { method, url, params, headers, body: None, timeout: Duration::ZERO };

        assert!(request.url().ok().is_none_or(|url| url.has_host()));
        assert!(!request.headers().is_ok_and(|headers| headers.contains_key(header::HOST)));
    });
}

#[test]
fn text_in_parameters_is_not_parsed_again() {
    let value = r#"{"$serde_json::private::RawValue":"[1]"}"#;
    let found: Vec<_> = pairs(&format!(r#"{{"a":{value}}}"#)).unwrap().collect();
    assert_eq!(found, [("a".to_owned(), value.to_owned())]);
}
