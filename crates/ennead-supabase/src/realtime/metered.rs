//! Reserves memory for what a connection has read, before that is a whole message.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::budget::{Account, Reservation};

/// What a socket may read without a reservation.
const FREE_BYTES: usize = 4 << 10;
/// The read buffer, which stays as large as the largest message, and the parsed request.
const COPIES: usize = 2;

pub(super) struct Metered<T> {
    connection: T,
    pub(super) account: Arc<Account>,
    /// The bytes since the last whole message. The reader of messages resets it.
    pub(super) unparsed: Arc<AtomicUsize>,
    memory: Reservation,
}

impl<T> Metered<T> {
    pub(super) fn new(connection: T, account: Arc<Account>) -> Self {
        Self { connection, unparsed: Arc::default(), memory: Reservation::new(&account), account }
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for Metered<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.connection).poll_read(context, buffer))?;

        let read = buffer.filled().len() - before;
        let unparsed = self.unparsed.fetch_add(read, Relaxed) + read;
        if unparsed > FREE_BYTES && COPIES * unparsed > self.memory.bytes() {
            self.memory.set(COPIES * unparsed).map_err(io::Error::other)?;
        }
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for Metered<T> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(context)
    }
}
