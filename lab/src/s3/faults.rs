//! Passes requests to the S3 server, unless a fault delays or refuses them.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{OnceLock, Weak};

use ennead_host::clock::pause_for;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::engine::Engine;

const METHODS: [&str; 5] = ["GET /", "PUT /", "HEAD /", "POST /", "DELETE /"];
const SLOW_DOWN: &str = "<Error><Code>SlowDown</Code></Error>";

/// The faults of buckets.
#[derive(Debug, Default)]
pub(super) struct Faults {
    /// It starts after the storage.
    pub(super) engine: OnceLock<Weak<Engine>>,
    requests: AtomicU64,
}

impl Faults {
    /// Copies bytes in both directions until one side closes.
    pub(super) async fn pass(
        &self,
        mut client: impl AsyncRead + AsyncWrite + Unpin,
        mut server: TcpStream,
    ) -> io::Result<()> {
        let (mut request, mut response) = (vec![0; 64 << 10], vec![0; 64 << 10]);
        // S3's clients send no request before they have the last response.
        let mut is_answered = true;
        loop {
            tokio::select! {
                count = client.read(&mut request) => {
                    let bytes = &request[..count?];
                    if bytes.is_empty() {
                        return Ok(());
                    }
                    let is_new = is_answered && METHODS.iter().any(|it| bytes.starts_with(it.as_bytes()));
                    if is_new && self.refuses().await {
                        return refuse(client).await;
                    }
                    is_answered = false;
                    server.write_all(bytes).await?;
                }
                count = server.read(&mut response) => {
                    let bytes = &response[..count?];
                    if bytes.is_empty() {
                        return client.shutdown().await;
                    }
                    is_answered = true;
                    client.write_all(bytes).await?;
                    client.flush().await?;
                }
            }
        }
    }

    /// Delays a request, and returns whether it must be refused.
    async fn refuses(&self) -> bool {
        let Some(engine) = self.engine.get().and_then(Weak::upgrade) else { return false };
        let number = self.requests.fetch_add(1, Ordering::Relaxed);
        let (delay, is_refused) = engine.faults().bucket_request(number);
        if !delay.is_zero() {
            pause_for(delay).await;
        }
        is_refused
    }
}

async fn refuse(mut client: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    let length = SLOW_DOWN.len();
    let head = format!("HTTP/1.1 503 Slow Down\r\nContent-Length: {length}\r\nConnection: close");
    client.write_all(format!("{head}\r\n\r\n{SLOW_DOWN}").as_bytes()).await?;
    client.shutdown().await?;
    // Closing with an unread body would reset the connection before the client has the response.
    tokio::io::copy(&mut client, &mut tokio::io::sink()).await.map(drop)
}
