//! Load balancers exchange their reports in a header of HAProxy's answer to probes. That works over
//! either network, and a report also proves that the sender's HAProxy answers.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use ennead_components::haproxy::{PUBLIC_STATUS_PORT, PUBLIC_UNIT, REPORT_MAP};
use tokio::time::timeout;

use super::health::Report;
use crate::haproxy::{Haproxy, HaproxyError};
use crate::world::World;

pub(super) const ANSWER_MAX: Duration = Duration::from_secs(2);
/// HAProxy repeats the last report of a dead daemon. It counts for this many seconds.
const REPORT_AGE_MAX_S: u64 = 20;

/// Returns whether HAProxy at this address answers an HTTP request.
pub(super) async fn answers(world: &dyn World, address: Ipv4Addr) -> bool {
    probe(world, address).await.is_some()
}

/// Returns whether this node's HAProxy works. A flood makes it answer late, and would follow the
/// address. But unlike a frozen HAProxy, a busy one uses CPU time.
pub(super) async fn is_alive(world: &dyn World) -> bool {
    const BUSY_US: u64 = 50_000;
    let before = cpu_time_us(world);
    // Unlike port 80, this one has connections of its own.
    ask_http(world, Ipv4Addr::LOCALHOST, PUBLIC_STATUS_PORT, "/healthz").await.is_some()
        || cpu_time_us(world).zip(before).is_some_and(|(after, before)| after > before + BUSY_US)
}

fn cpu_time_us(world: &dyn World) -> Option<u64> {
    ["/sys/fs/cgroup/unified", "/sys/fs/cgroup"].into_iter().find_map(|root| {
        let path = format!("{root}/system.slice/{PUBLIC_UNIT}/cpu.stat");
        let text = world.read(path.as_str().into())?;
        text.lines().next()?.strip_prefix("usage_usec ")?.parse().ok()
    })
}

/// Returns the report from this address, which may be empty; `None` if HAProxy does not answer.
pub(super) async fn probe(world: &dyn World, address: Ipv4Addr) -> Option<Report> {
    // The path for the platform's own probes, which are not logged.
    let answer = ask_http(world, address, 80, "/.well-known/ennead").await?;
    Some(parse(&answer, world.now().as_second()).unwrap_or_default())
}

async fn ask_http(world: &dyn World, address: Ipv4Addr, port: u16, path: &str) -> Option<String> {
    let request = format!("HEAD {path} HTTP/1.0\r\n\r\n");
    let exchange = world.request(SocketAddrV4::new(address, port), &request);
    let answer = timeout(ANSWER_MAX, exchange).await.ok()?.ok()?;
    answer.starts_with("HTTP/").then_some(answer)
}

fn parse(answer: &str, now_s: i64) -> Option<Report> {
    let json = answer.lines().find_map(|line| line.strip_prefix("ennead-report: "))?;
    let (at_s, report): (i64, Report) = serde_json::from_str(json).ok()?;
    (at_s.abs_diff(now_s) <= REPORT_AGE_MAX_S).then_some(report)
}

/// Gives this node's report to its HAProxy.
pub(super) async fn publish(world: &dyn World, report: Report) -> Result<(), HaproxyError> {
    let haproxy = Haproxy::public(world);
    let entry =
        format!("map {REPORT_MAP} report {}", serde_json::json!([world.now().as_second(), report]));
    // After each start or reload, the map is empty.
    if !haproxy.ask(&format!("set {entry}")).await?.trim().is_empty() {
        haproxy.ask(&format!("add {entry}")).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_fresh_report_counts() {
        let report = Report { claims: true, ..Report::default() };
        let json = serde_json::json!([100, report]);
        let answer = format!("HTTP/1.1 200 OK\r\nennead-report: {json}\r\n\r\n");
        assert_eq!(parse(&answer, 101), Some(report));
        assert_eq!(parse(&answer, 121), None);
        assert_eq!(parse("HTTP/1.1 200 OK\r\n\r\n", 100), None);
    }
}
