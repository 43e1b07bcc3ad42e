//! Sends DNS queries to this machine's resolvers.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use hickory_proto::ProtoError;
use hickory_proto::op::{Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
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

/// Returns a recursive query for the records of a name.
pub fn query(name: &str, kind: RecordType) -> Result<Message, ProtoError> {
    let mut query = Message::new(rand::random(), MessageType::Query, OpCode::Query);
    query.metadata.recursion_desired = true;
    query.add_query(Query::query(Name::from_ascii(format!("{name}."))?, kind));
    Ok(query)
}

/// Like [`ask`], for parsed messages.
pub async fn send(resolvers: &[SocketAddr], query: &Message) -> Option<Message> {
    Message::from_vec(&ask(resolvers, &query.to_vec().ok()?).await?).ok()
}

/// Returns whether a response says that a name exists, or that it does not.
pub fn is_conclusive(response: &Message) -> bool {
    matches!(response.response_code, ResponseCode::NoError | ResponseCode::NXDomain)
}

/// Returns whether any resolver has a conclusive response about a name.
pub async fn resolves(name: &str) -> bool {
    let Ok(query) = query(name, RecordType::A) else { return false };
    for resolver in resolvers() {
        if send(&[resolver], &query).await.is_some_and(|response| is_conclusive(&response)) {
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
