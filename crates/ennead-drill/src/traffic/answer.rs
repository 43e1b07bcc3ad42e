//! Decides whether the answer to a user's request counts as a success.

use std::fmt;

use ennead_components::haproxy::NO_APPLICATION;
use reqwest::{RequestBuilder, StatusCode};

/// What a request got.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Answer {
    Status(StatusCode),
    /// The load balancer's own 404.
    NoRoute,
}

impl Answer {
    /// Sends a request. Fails if its connection is refused, breaks or times out.
    pub(crate) async fn to(request: RequestBuilder) -> reqwest::Result<Self> {
        let response = request.send().await?;
        let status = response.status();

        // No other body is read, because an application's may never end.
        let has_its_length = response.content_length() == Some(NO_APPLICATION.len() as u64);
        if status == StatusCode::NOT_FOUND
            && has_its_length
            && response.bytes().await? == NO_APPLICATION
        {
            return Ok(Self::NoRoute);
        }
        Ok(Self::Status(status))
    }

    /// Fails for a server error, and for the statuses with which a load balancer turns a request
    /// away before the application sees it. Whether the page exists is up to the application.
    pub(crate) fn require_service(self) -> Result<(), String> {
        let Self::Status(status) = self else { return Ok(()) };
        if status == StatusCode::TOO_MANY_REQUESTS {
            return Err(format!(
                "{self}; if that is the load balancers' rate limit, raise `requests_max` in \
                 [components.haproxy]"
            ));
        }

        let has_failed = status.is_server_error() || status == StatusCode::REQUEST_TIMEOUT;
        if has_failed { Err(self.to_string()) } else { Ok(()) }
    }

    /// Fails unless this is the answer that users got before the fault.
    pub(crate) fn require(self, expected: Self) -> Result<(), String> {
        self.require_service()?;
        if self == expected { Ok(()) } else { Err(format!("{self}; before the fault: {expected}")) }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(status) => write!(f, "status {status}"),
            Self::NoRoute => f.write_str("status 404 from the load balancer, which has no route"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::TcpListener;

    use super::super::users::Page;
    use super::*;

    /// Returns what a user makes of this response of a server.
    async fn answer(status: u16, body: &str) -> Answer {
        ennead_host::tls::install_provider();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let browser = reqwest::Client::builder().no_proxy().build().unwrap();
        let request = browser.get(format!("http://{}/", listener.local_addr().unwrap()));

        let serve = async {
            let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
            while !lines.next_line().await.unwrap().unwrap().is_empty() {}
            let text =
                format!("HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{body}", body.len());
            lines.get_mut().write_all(text.as_bytes()).await.unwrap();
        };
        tokio::join!(Answer::to(request), serve).0.unwrap()
    }

    #[tokio::test]
    async fn only_the_answer_from_before_the_fault_is_a_success() {
        let mut answers = vec![answer(404, NO_APPLICATION).await];
        for status in [200, 401, 404] {
            answers.push(answer(status, &"x".repeat(NO_APPLICATION.len())).await);
        }

        for (first, before) in answers.iter().enumerate() {
            for (second, now) in answers.iter().enumerate() {
                assert_eq!(now.require(*before).is_ok(), first == second, "{before}, then {now}");
            }
        }
    }

    #[tokio::test]
    async fn a_request_that_is_turned_away_has_failed() {
        for status in [408, 429, 500, 503] {
            let answer = answer(status, "").await;
            assert!(answer.require(answer).is_err(), "{answer}");
        }
    }

    #[tokio::test]
    async fn a_drill_of_an_application_does_not_start_without_its_route() {
        let (lost, missing) = (answer(404, NO_APPLICATION).await, answer(404, "").await);
        let page = Page { host: Some("example.com".to_owned()), path: "/shop", needs_route: true };

        let error = page.require_route(Ipv4Addr::LOCALHOST, lost).unwrap_err();

        assert!(error.message.ends_with("for https://example.com/shop"), "{}", error.message);
        assert!(page.require_route(Ipv4Addr::LOCALHOST, missing).is_ok());
        assert!(Page::of_entry().require_route(Ipv4Addr::LOCALHOST, lost).is_ok());
    }
}
