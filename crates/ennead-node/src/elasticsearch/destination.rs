//! Sends lines with the bulk API, and checks the answer for each.

use std::time::Duration;

use ennead_components::elasticsearch::Settings;
use ennead_host::with_causes;
use percent_encoding::percent_decode_str;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE};
use reqwest::{Certificate, Client, Method, StatusCode};
use serde_json::Value;

use super::document::{Line, stream, template};

const CONNECT_MAX: Duration = Duration::from_secs(10);
/// The destination itself waits a minute for a shard.
const ANSWER_MAX: Duration = Duration::from_secs(90);
const ANSWER_BYTES_MAX: usize = 4 << 20;
/// The reasons of errors are left out, because they quote the lines.
const BULK: &str = "_bulk?filter_path=items.*.status,items.*.error.type,items.*.failure_store";

pub(super) struct Destination<'a> {
    settings: &'a Settings,
    secret: String,
    client: Client,
    /// False after each failure, because the destination may come back empty.
    has_template: bool,
    /// Why a line was last replaced by a simpler form.
    pub(super) refusal: Option<String>,
}

/// The answer for one item of a bulk request.
#[derive(serde::Deserialize)]
struct Outcome {
    status: u16,
    #[serde(default)]
    error: Value,
    failure_store: Option<FailureStore>,
}

/// Elasticsearch reports success for a line that it has only put aside, where no search finds it.
#[derive(serde::Deserialize, PartialEq)]
#[serde(rename_all = "snake_case")]
enum FailureStore {
    Used,
    #[serde(other)]
    Unused,
}

#[derive(serde::Deserialize)]
struct Item {
    create: Outcome,
}

#[derive(serde::Deserialize)]
struct Answer {
    items: Vec<Item>,
}

impl Outcome {
    fn is_put_aside(&self) -> bool {
        self.failure_store == Some(FailureStore::Used)
    }

    /// With 409, the destination has this ID already.
    fn has_arrived(&self) -> bool {
        matches!(self.status, 200 | 201 | 409) && !self.is_put_aside()
    }

    /// Returns whether the line itself may be the cause. Mappings refuse with 400. Pipelines also
    /// do with 500, or with 403 if they send the line to another index.
    fn blames_the_line(&self) -> bool {
        matches!(self.status, 400 | 403 | 500) || self.is_put_aside()
    }

    fn describe(&self) -> String {
        if self.is_put_aside() {
            return "a place in the failure store".to_owned();
        }
        let kind = self.error["type"].as_str().unwrap_or("no reason");
        format!("{} ({:.60})", self.status, kind.replace(char::is_control, "?"))
    }
}

impl<'a> Destination<'a> {
    pub(super) fn new(settings: &'a Settings, secret: &str) -> reqwest::Result<Self> {
        let mut client = Client::builder()
            .http1_only()
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(CONNECT_MAX)
            .timeout(ANSWER_MAX);
        if let Some(pem) = &settings.ca {
            client = client.tls_certs_only(Certificate::from_pem_bundle(pem.as_bytes())?);
        }

        // The vault takes only the characters of URLs, and says to percent-encode all others.
        let secret = percent_decode_str(secret).decode_utf8_lossy().into_owned();
        Ok(Self { settings, secret, client: client.build()?, has_template: false, refusal: None })
    }

    /// Sends all lines. After an error, those are left that may not have arrived.
    pub(super) async fn deliver(&mut self, lines: &mut Vec<Line>) -> Result<(), String> {
        if !std::mem::take(&mut self.has_template) {
            self.offer_template().await?;
        }

        let (mut lines_max, mut is_second_try) = (lines.len(), false);
        while !lines.is_empty() {
            let mut body = String::new();
            let counts: Vec<usize> =
                lines.iter().take(lines_max).map(|line| line.append_to(&mut body)).collect();

            match self.send_bulk(body).await? {
                (StatusCode::OK, answer) => {
                    self.settle(lines, &counts, &answer)?;
                    (lines_max, is_second_try) = (counts.len() * 2, false);
                }
                // A web application firewall refuses a whole request for the text of one line.
                (code @ (StatusCode::FORBIDDEN | StatusCode::PAYLOAD_TOO_LARGE), _) => {
                    if counts.len() > 1 {
                        lines_max = counts.len() / 2;
                    } else if std::mem::take(&mut is_second_try) {
                        self.replace_first(lines, code).await?;
                    } else if self.send_bulk(String::new()).await?.0 == code {
                        return Err(format!("the destination answers {code}"));
                    } else {
                        // It takes requests, but may have refused all a moment ago.
                        is_second_try = true;
                    }
                }
                (code, _) => return Err(format!("the destination answers {code}")),
            }
        }

        self.has_template = true;
        Ok(())
    }

    /// Sends a note in place of the first line, which was refused by itself. If the destination
    /// takes no note either, the line stays.
    async fn replace_first(
        &mut self,
        lines: &mut Vec<Line>,
        code: StatusCode,
    ) -> Result<(), String> {
        let [_, note] = lines[0].simpler_items();
        let (StatusCode::OK, answer) = self.send_bulk(note).await? else {
            return Err(format!("the destination answers {code}"));
        };
        self.settle(lines, &[1], &answer)?;
        self.refusal = Some(code.to_string());
        Ok(())
    }

    async fn send_bulk(&self, body: String) -> Result<(StatusCode, Vec<u8>), String> {
        let path = format!("{}/{BULK}", stream(self.settings));
        self.call(Method::POST, &path, "application/x-ndjson", body).await
    }

    /// Removes the lines that have arrived. `counts` has the number of items of each that was sent.
    fn settle(
        &mut self,
        lines: &mut Vec<Line>,
        counts: &[usize],
        json: &[u8],
    ) -> Result<(), String> {
        let answer = serde_json::from_slice::<Answer>(json).ok();
        let answer = answer.filter(|it| it.items.len() == counts.iter().sum::<usize>());
        let items = answer.ok_or("the destination does not answer like Elasticsearch")?.items;

        let (mut rest, mut kept, mut result) = (items.as_slice(), Vec::new(), Ok(()));
        for (mut line, count) in lines.drain(..counts.len()).zip(counts) {
            let (own, later) = rest.split_at(*count);
            rest = later;

            let first = &own[0].create;
            match own.iter().position(|it| it.create.has_arrived()) {
                Some(0) => {}
                Some(_) => self.refusal = Some(first.describe()),
                None => {
                    let is_suspect = first.blames_the_line();
                    if line.is_suspect || !is_suspect {
                        result = Err(format!("lines are refused with {}", first.describe()));
                    }
                    line.is_suspect = is_suspect;
                    kept.push(line);
                }
            }
        }

        lines.splice(..0, kept);
        result
    }

    /// Installs the index template, unless one has its name, or the login may only write lines.
    async fn offer_template(&self) -> Result<(), String> {
        let path = format!("_index_template/{}?create=true", stream(self.settings));
        let body = template(self.settings).to_string();
        let (code, _) = self.call(Method::PUT, &path, "application/json", body).await?;

        match code.as_u16() {
            200 | 400 => {}
            403..=405 => tracing::info!("the index template is not installed: {code}"),
            _ => return Err(format!("the destination answers {code}")),
        }
        Ok(())
    }

    async fn call(
        &self,
        method: Method,
        path: &str,
        format: &str,
        body: String,
    ) -> Result<(StatusCode, Vec<u8>), String> {
        let request = self.client.request(method, format!("{}/{path}", self.settings.url));
        let request = match &self.settings.user {
            Some(user) => request.basic_auth(user, Some(&self.secret)),
            None => request.header(AUTHORIZATION, format!("ApiKey {}", self.secret)),
        };

        let describe = |error: reqwest::Error| with_causes(&error.without_url());
        let request = request.header(CONTENT_TYPE, format).body(body);
        let mut response = request.send().await.map_err(describe)?;

        let mut answer = Vec::new();
        while answer.len() <= ANSWER_BYTES_MAX
            && let Some(chunk) = response.chunk().await.map_err(describe)?
        {
            answer.extend_from_slice(&chunk);
        }
        Ok((response.status(), answer))
    }
}
