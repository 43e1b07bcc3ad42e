//! HTTP challenges (RFC 8555, HTTP-01).
//!
//! The CA may query any load balancer in any site, and expects `TOKEN.THUMBPRINT`. The thumbprint
//! belongs to the platform's account. It is public, so HAProxy knows it and can answer every
//! challenge itself.

use std::net::SocketAddr;
use std::time::Duration;

use camino::Utf8Path;
use ennead_components::haproxy::THUMBPRINT_PATH;
use ennead_host::clock::now;
use ennead_host::files;
use tokio::net::lookup_host;

use crate::haproxy::ask;
use crate::problem::chain;

/// The path that the CA requests, followed by a token.
const PATH: &str = "/.well-known/acme-challenge/";
/// Timeout for a response from one address.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// Passes the thumbprint to HAProxy, now and for its next start.
pub(super) async fn set_thumbprint(socket: &Utf8Path, thumbprint: &str) -> Result<(), String> {
    // The thumbprint comes from etcd, and HAProxy would run anything after a `;` as a command.
    if !thumbprint.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c)) {
        return Err("the thumbprint in etcd is malformed".to_owned());
    }

    let path = Utf8Path::new(THUMBPRINT_PATH);
    let line = format!("thumbprint {thumbprint}\n");
    if files::read_text(path).map_err(|error| chain(&error))?.as_deref() != Some(&line) {
        files::write(path, &line).map_err(|error| chain(&error))?;
    }

    let send_command =
        async |command: String| ask(socket, &command).await.map_err(|error| chain(&error));
    if send_command(format!("show map {path}")).await?.contains(line.trim()) {
        return Ok(());
    }

    send_command(format!("clear map {path}")).await?;
    let reply = send_command(format!("add map {path} {line}")).await?;
    let reply = reply.trim();
    if reply.is_empty() { Ok(()) } else { Err(format!("HAProxy refused the thumbprint: {reply}")) }
}

/// Checks that a name points to the platform. The CA allows only a few failures, so this comes
/// first.
///
/// # Errors
/// The problem, as text to append to the name.
pub(super) async fn require_here(name: &str, thumbprint: &str) -> Result<(), String> {
    let elsewhere = |what: &str| Err(format!("does not point to this platform: {what}"));
    let addresses = lookup_host((name, 80)).await.into_iter().flatten();

    let (mut is_here, mut silent) = (false, None);
    for address in addresses {
        let ip = address.ip();
        match answer(name, address, thumbprint).await {
            Ok(()) => is_here = true,
            Err(Some(what)) => return elsewhere(&format!("{ip} {what}")),
            // The CA falls back to IPv4, and this node may have no IPv6.
            Err(None) if ip.is_ipv6() => silent = Some(ip),
            Err(None) => return elsewhere(&format!("{ip} does not answer")),
        }
    }

    match silent {
        _ if is_here => Ok(()),
        Some(ip) => elsewhere(&format!("{ip} does not answer")),
        None => elsewhere("it has no address in DNS"),
    }
}

/// Requests a challenge from one address of a name, as the CA does. Returns the problem with the
/// response, or `None` if there was no response.
async fn answer(name: &str, address: SocketAddr, thumbprint: &str) -> Result<(), Option<String>> {
    let own_host = name.to_owned();
    let redirects = reqwest::redirect::Policy::custom(move |attempt| {
        let is_own = attempt.url().host_str() == Some(&own_host) && attempt.previous().len() < 5;
        if is_own { attempt.follow() } else { attempt.stop() }
    });

    let client = reqwest::Client::builder()
        .resolve(name, SocketAddr::new(address.ip(), 0))
        // The name may not have a valid certificate yet. The CA does not check it either.
        .tls_danger_accept_invalid_certs(true)
        .redirect(redirects)
        .no_proxy()
        .timeout(ANSWER_MAX)
        .build()
        .map_err(|error| Some(chain(&error)))?;

    // Each request uses a new token, so that no cache can answer it.
    let token = format!("ennead-{}", now().as_millisecond());
    let sent = client.get(format!("http://{name}{PATH}{token}")).send().await;
    let mut answer = sent.map_err(|_| None)?;
    let status = answer.status();
    let text = answer.chunk().await.map_err(|_| None)?.unwrap_or_default();

    if text.trim_ascii_end() == format!("{token}.{thumbprint}").as_bytes() {
        return Ok(());
    }
    Err(Some(format!(
        "answers http://{name}{PATH}... with status {} and the wrong text",
        status.as_u16()
    )))
}
