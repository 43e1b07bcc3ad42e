//! Tests of conditions. They change nothing.

use std::time::Duration;

use camino::Utf8PathBuf;
use ennead_host::clock::timeout;
use ennead_host::{Command, Host, one_line};
use ennead_model::Condition;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};

use crate::action::Units;
use crate::liveness::{self, ANSWER_MAX};
use crate::problem::chain;

/// Timeout for a TCP connection. Both ends are nodes. A round trip takes up to about 0.4 s, between
/// distant continents.
const TCP_LIMIT: Duration = Duration::from_secs(2);

/// Timeout for an HTTPS response.
const HTTPS_LIMIT: Duration = Duration::from_secs(5);

/// Timeout for a command.
const COMMAND_LIMIT: Duration = Duration::from_secs(5);

/// Maximum number of characters of a response in messages.
const SEEN_CHARS: usize = 200;

/// Whether a condition holds, and what was seen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tested {
    pub holds: bool,
    /// What was seen, on one line.
    pub seen: String,
}

impl Tested {
    fn yes(seen: impl Into<String>) -> Self {
        Self { holds: true, seen: seen.into() }
    }

    fn no(seen: impl Into<String>) -> Self {
        Self { holds: false, seen: seen.into() }
    }
}

/// Tests a condition once.
pub async fn test(host: &dyn Host, condition: &Condition) -> Tested {
    test_cached(host, condition, &Units::new()).await
}

/// Like [`test`], but takes the state of units from `cached` where it can.
pub(crate) fn test_cached<'a>(
    host: &'a dyn Host,
    condition: &'a Condition,
    cached: &'a Units,
) -> BoxFuture<'a, Tested> {
    Box::pin(async move {
        match condition {
            Condition::Tcp { address } => test_tcp(address).await,
            Condition::Https { .. } => test_https(host, condition).await,
            Condition::UnitActive { unit } => all(&test_units(host, &[unit], cached).await),
            Condition::PathExists { path } => match host.facts(path).await {
                Ok(Some(_)) => Tested::yes(format!("{path} exists")),
                Ok(None) => Tested::no(format!("{path} does not exist")),
                Err(error) => Tested::no(chain(&error)),
            },
            Condition::Command { argv, user, stdout_contains } => {
                test_command(host, argv, user, stdout_contains.as_deref()).await
            }
            Condition::Answers { unit, question, address } => {
                match timeout(ANSWER_MAX, liveness::ask(*question, address)).await {
                    Some(Ok(())) => Tested::yes(format!("{unit} answers")),
                    Some(Err(error)) => Tested::no(format!("{unit} at {address}: {error}")),
                    None => Tested::no(format!("{unit} runs, but does not answer at {address}")),
                }
            }
            Condition::All { of } => {
                let unit = |part: &'a Condition| match part {
                    Condition::UnitActive { unit } => Some(unit.as_str()),
                    _ => None,
                };
                let units: Vec<&str> = of.iter().filter_map(unit).collect();

                let others = of.iter().filter(|part| unit(part).is_none());
                let others =
                    futures::future::join_all(others.map(|part| test_cached(host, part, cached)));
                let (units, others) = tokio::join!(test_units(host, &units, cached), others);
                all(&[units, others].concat())
            }
        }
    })
}

fn all(tested: &[Tested]) -> Tested {
    let seen = |holds| {
        let parts = tested.iter().filter(|part| part.holds == holds);
        parts.map(|part| part.seen.as_str()).collect::<Vec<_>>().join("; ")
    };

    if tested.iter().all(|part| part.holds) {
        Tested::yes(seen(true))
    } else {
        Tested::no(seen(false))
    }
}

async fn test_tcp(address: &str) -> Tested {
    let connect = tokio::net::TcpStream::connect(address);
    match timeout(TCP_LIMIT, connect).await {
        Some(Ok(_)) => Tested::yes(format!("{address} accepts connections")),
        Some(Err(error)) => Tested::no(format!("{address}: {error}")),
        None => Tested::no(format!("{address}: no answer within {} s", TCP_LIMIT.as_secs())),
    }
}

/// Queries all units with one call, because each call is expensive for systemd.
async fn test_units(host: &dyn Host, units: &[&str], cached: &Units) -> Vec<Tested> {
    let tested = |unit: &str, state: &str| {
        let seen = format!("{unit} is {state}");
        if state == "active" { Tested::yes(seen) } else { Tested::no(seen) }
    };

    let from_cache = units.iter().map(|unit| Some(tested(unit, cached.get(*unit)?.word())));
    if let Some(from_cache) = from_cache.collect() {
        return from_cache;
    }

    let query = Command::new("systemctl").arg("is-active").args(units.iter().copied());
    let output = match host.run(&query.deadline(COMMAND_LIMIT)).await {
        Ok(output) => output.stdout_text(),
        Err(error) => return vec![Tested::no(chain(&error))],
    };

    let mut states = output.lines();
    units.iter().map(|unit| tested(unit, states.next().unwrap_or("unknown").trim())).collect()
}

async fn test_command(
    host: &dyn Host,
    argv: &[String],
    user: &str,
    contains: Option<&str>,
) -> Tested {
    let command = Command::from_argv(argv).user(user).deadline(COMMAND_LIMIT);
    let output = match host.run(&command).await {
        Ok(output) => output,
        Err(error) => return Tested::no(chain(&error)),
    };

    let command = command.brief();
    if !output.success() {
        let stderr = short(&output.stderr_tail());
        return Tested::no(format!("`{command}` ended with status {}: {stderr}", output.status));
    }

    let stdout = output.stdout_text();
    match contains {
        Some(text) if !stdout.contains(text) => {
            Tested::no(format!("`{command}` printed {:?}, without {text:?}", short(&stdout)))
        }
        _ => Tested::yes(format!("`{command}` succeeded")),
    }
}

async fn test_https(host: &dyn Host, condition: &Condition) -> Tested {
    let Condition::Https { url, method, ca, identity, status, body_contains } = condition else {
        return Tested::no("no address was given");
    };

    let response = timeout(HTTPS_LIMIT, request(host, url, method, ca, identity.as_ref()));
    let (code, body) = match response.await {
        Some(Ok(answer)) => answer,
        Some(Err(why)) => return Tested::no(format!("{method} {url}: {why}")),
        None => {
            let limit = HTTPS_LIMIT.as_secs();
            return Tested::no(format!("{method} {url}: no answer within {limit} s"));
        }
    };

    if !status.contains(&code) {
        return Tested::no(format!("{method} {url} answered {code}: {}", short(&body)));
    }

    match body_contains {
        Some(text) if !body.contains(text.as_str()) => {
            Tested::no(format!("{method} {url} answered {:?}, without {text:?}", short(&body)))
        }
        _ => Tested::yes(format!("{method} {url} answered {code}")),
    }
}

pub(crate) async fn request(
    host: &dyn Host,
    url: &str,
    method: &str,
    ca: &Utf8PathBuf,
    identity: Option<&(Utf8PathBuf, Utf8PathBuf)>,
) -> Result<(u16, String), String> {
    ennead_host::tls::install_provider();

    let read = async |path: &Utf8PathBuf| match host.read(path).await {
        Ok(Some(bytes)) => Ok(bytes),
        Ok(None) => Err(format!("{path} does not exist")),
        Err(error) => Err(chain(&error)),
    };
    let describe = |error: reqwest::Error| chain(&error.without_url());

    let roots = reqwest::Certificate::from_pem_bundle(&read(ca).await?).map_err(describe)?;
    let mut client = reqwest::Client::builder().tls_certs_only(roots).no_proxy();
    client = client.redirect(reqwest::redirect::Policy::none());
    if let Some((certificate, key)) = identity {
        let pem = [read(certificate).await?, read(key).await?].join(&b'\n');
        client = client.identity(reqwest::Identity::from_pem(&pem).map_err(describe)?);
    }

    let method =
        reqwest::Method::from_bytes(method.as_bytes()).map_err(|error| error.to_string())?;
    let answer =
        client.build().map_err(describe)?.request(method, url).send().await.map_err(describe)?;
    let code = answer.status().as_u16();
    Ok((code, answer.text().await.map_err(describe)?))
}

fn short(text: &str) -> String {
    one_line(text).chars().take(SEEN_CHARS).collect()
}
