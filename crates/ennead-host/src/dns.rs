//! Sends DNS queries to this machine's resolvers.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use tokio::net::UdpSocket;

use crate::files;

/// How long to wait for one resolver. glibc waits five seconds, but asks again less often.
const ANSWER_MAX: Duration = Duration::from_secs(2);
/// How often each resolver is asked, as in glibc.
const TRIES: usize = 2;

/// Returns the resolvers in `/etc/resolv.conf`; none if it cannot be read.
pub fn resolvers() -> Vec<SocketAddr> {
    let text = files::read_text("/etc/resolv.conf".into()).ok().flatten().unwrap_or_default();
    let address = |line: &str| {
        let word = line.strip_prefix("nameserver")?.split_whitespace().next()?;
        Some(SocketAddr::new(word.parse().ok()?, 53))
    };
    text.lines().filter_map(address).collect()
}

/// Sends a query over UDP to one resolver after another, and returns the first response. Both are
/// in wire format.
pub async fn ask(resolvers: &[SocketAddr], query: &[u8]) -> Option<Vec<u8>> {
    for resolver in resolvers.iter().cycle().take(TRIES * resolvers.len()) {
        if let Ok(Ok(response)) = tokio::time::timeout(ANSWER_MAX, exchange(*resolver, query)).await
        {
            return Some(response);
        }
    }
    None
}

/// Returns a query for the IPv4 addresses of a name, in wire format. Source: RFC 1035, 4.1.
pub fn question(name: &str) -> Vec<u8> {
    // An ID, the flag that asks for recursion, and one question.
    let mut query = vec![0xe9, 0xad, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    for label in name.split('.') {
        query.push(u8::try_from(label.len()).unwrap_or(u8::MAX));
        query.extend(label.bytes());
    }
    query.extend([0, 0, 1, 0, 1]);
    query
}

/// Returns whether any resolver says that a name exists, or that it does not.
pub async fn resolves(name: &str) -> bool {
    for resolver in resolvers() {
        // The response codes `NOERROR` and `NXDOMAIN`.
        let answer = ask(&[resolver], &question(name)).await.unwrap_or_default();
        if answer.get(3).is_some_and(|flags| matches!(flags & 0xf, 0 | 3)) {
            return true;
        }
    }
    false
}

/// Sends a query once, and waits for its response without a limit.
pub async fn exchange(resolver: SocketAddr, query: &[u8]) -> std::io::Result<Vec<u8>> {
    let any: IpAddr = if resolver.is_ipv4() {
        Ipv4Addr::UNSPECIFIED.into()
    } else {
        Ipv6Addr::UNSPECIFIED.into()
    };

    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(resolver).await?;
    socket.send(query).await?;

    let mut response = vec![0; usize::from(u16::MAX)];
    loop {
        let length = socket.recv(&mut response).await?;
        // The first two bytes are the query's ID.
        if response.get(..2) == query.get(..2) {
            response.truncate(length);
            return Ok(response);
        }
    }
}
