//! UDP echoes between guards: a request has eight bytes, and the answer repeats them and adds a
//! mark.
//!
//! The mark makes answers longer than requests, and only requests are answered, so two guards can
//! never answer each other forever. Only a running daemon can answer; a frozen node is silent.

use std::collections::hash_map::RandomState;
use std::hash::{BuildHasher as _, Hasher as _};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;
use tokio::net::UdpSocket;

/// Length of a request in bytes.
const NONCE: usize = 8;

/// The last byte of an answer.
const MARK: u8 = b'!';

/// Takes a datagram from an address.
pub(crate) type Receive<'a> = &'a (dyn Fn(SocketAddr, &[u8]) + Sync);

/// A guard's UDP port: a real one, or that of a simulation.
#[async_trait]
pub(crate) trait Port: Send + Sync {
    async fn send(&self, bytes: &[u8], to: SocketAddrV4) -> std::io::Result<()>;

    /// Like [`answer`].
    async fn serve(&self, other: Receive<'_>) -> std::io::Result<()>;
}

#[async_trait]
impl Port for UdpSocket {
    async fn send(&self, bytes: &[u8], to: SocketAddrV4) -> std::io::Result<()> {
        self.send_to(bytes, to).await.map(drop)
    }

    async fn serve(&self, other: Receive<'_>) -> std::io::Result<()> {
        answer(self, other).await
    }
}

/// Answers echo requests until the future is dropped. `other` gets all other datagrams.
///
/// # Errors
/// The socket's error.
pub(crate) async fn answer(
    socket: &UdpSocket,
    other: impl Fn(SocketAddr, &[u8]),
) -> std::io::Result<()> {
    let mut bytes = vec![0_u8; usize::from(u16::MAX)];
    loop {
        let (length, from) = match socket.recv_from(&mut bytes).await {
            Ok(received) => received,
            // An earlier answer was sent to a closed port.
            Err(error) if error.kind() == std::io::ErrorKind::ConnectionRefused => continue,
            Err(error) => return Err(error),
        };

        if length != NONCE {
            other(from, &bytes[..length]);
            continue;
        }

        bytes[NONCE] = MARK;
        if let Err(error) = socket.send_to(&bytes[..=NONCE], from).await {
            tracing::debug!(%error, %from, "an echo request was not answered");
        }
    }
}

/// Sends echo requests.
#[derive(Debug)]
pub(crate) struct Asker {
    own: Ipv4Addr,
    port: u16,
    random: RandomState,
    count: AtomicU64,
}

impl Asker {
    /// Prepares requests from this address to guards that listen on this port.
    pub(crate) fn new(own: Ipv4Addr, port: u16) -> Self {
        Self { own, port, random: RandomState::new(), count: AtomicU64::new(0) }
    }

    /// Requests an echo from one guard and waits for the answer. The caller must set a timeout.
    ///
    /// # Errors
    /// The socket's error.
    pub(crate) async fn ask(&self, node: Ipv4Addr) -> std::io::Result<()> {
        let socket = UdpSocket::bind(SocketAddrV4::new(self.own, 0)).await?;
        let to = SocketAddr::V4(SocketAddrV4::new(node, self.port));
        let question = self.nonce();
        socket.send_to(&question, to).await?;

        let mut bytes = [0_u8; NONCE + 2];
        loop {
            let (length, from) = socket.recv_from(&mut bytes).await?;
            if from == to && is_answer(bytes.get(..length), question) {
                return Ok(());
            }
        }
    }

    /// Returns an unpredictable nonce: the hash of a counter with this process's random keys.
    fn nonce(&self) -> [u8; NONCE] {
        let mut hasher = self.random.build_hasher();
        hasher.write_u64(self.count.fetch_add(1, Ordering::Relaxed));
        hasher.finish().to_be_bytes()
    }
}

fn is_answer(received: Option<&[u8]>, question: [u8; NONCE]) -> bool {
    received.and_then(<[u8]>::split_last) == Some((&MARK, question.as_slice()))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    const LOOPBACK: Ipv4Addr = Ipv4Addr::LOCALHOST;

    async fn bound() -> (UdpSocket, u16) {
        let socket = UdpSocket::bind((LOOPBACK, 0)).await.unwrap();
        let port = socket.local_addr().unwrap().port();
        (socket, port)
    }

    #[tokio::test]
    async fn a_guard_answers() {
        let (socket, port) = bound().await;
        let task = tokio::spawn(async move { answer(&socket, |_, _| ()).await });
        Asker::new(LOOPBACK, port).ask(LOOPBACK).await.unwrap();
        task.abort();
    }

    #[tokio::test]
    async fn an_answer_is_never_answered() {
        let (socket, port) = bound().await;
        let task = tokio::spawn(async move { answer(&socket, |_, _| ()).await });
        let (other, _) = bound().await;
        for datagram in [&b"12345678!"[..], b"1234567", b"1234567812345678", b"12345678"] {
            other.send_to(datagram, (LOOPBACK, port)).await.unwrap();
        }

        let mut bytes = [0; 32];
        // Only the last datagram is a request, and the loopback interface preserves their order.
        let (length, _) = other.recv_from(&mut bytes).await.unwrap();
        assert_eq!(&bytes[..length], b"12345678!");

        let more = timeout(Duration::from_millis(50), other.recv_from(&mut bytes)).await;
        assert!(more.is_err());
        task.abort();
    }

    #[tokio::test]
    async fn an_answer_from_elsewhere_or_to_another_question_does_not_count() {
        let (node_socket, port) = bound().await;
        let (elsewhere, _) = bound().await;
        let asker = Asker::new(LOOPBACK, port);
        let asking = tokio::spawn(async move { asker.ask(LOOPBACK).await });

        let mut bytes = [0; 32];
        let (length, from) = node_socket.recv_from(&mut bytes).await.unwrap();
        assert_eq!(length, NONCE);
        let mut correct = bytes[..length].to_vec();
        correct.push(MARK);

        elsewhere.send_to(&correct, from).await.unwrap();
        node_socket.send_to(b"12345678!", from).await.unwrap();
        node_socket.send_to(&bytes[..length], from).await.unwrap();
        tokio::task::yield_now().await;
        assert!(!asking.is_finished());

        node_socket.send_to(&correct, from).await.unwrap();
        asking.await.unwrap().unwrap();
    }
}
