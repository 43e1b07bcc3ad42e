//! Moves the input and output of a running program, and notices whether it advances.

use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use crate::clock;
use crate::command::Command;
use crate::host::HostError;

const CHUNK_BYTES: usize = 1 << 16;

/// Counts the bytes that have moved through a program's standard streams.
#[derive(Default)]
pub(crate) struct Streams(AtomicUsize);

impl Streams {
    /// Writes the input and closes the pipe. If the program does not read its input, its exit
    /// status shows whether that is an error.
    pub(crate) async fn feed(&self, pipe: Option<impl AsyncWrite + Unpin>, input: &[u8]) {
        let Some(mut pipe) = pipe else { return };
        for chunk in input.chunks(CHUNK_BYTES) {
            if pipe.write_all(chunk).await.is_err() {
                return;
            }
            self.0.fetch_add(chunk.len(), Ordering::Relaxed);
        }
    }

    /// Reads until the pipe closes or breaks.
    pub(crate) async fn drain(&self, pipe: Option<impl AsyncRead + Unpin>, into: &mut Vec<u8>) {
        let Some(mut pipe) = pipe else { return };
        while let Ok(bytes @ 1..) = pipe.read_buf(into).await {
            self.0.fetch_add(bytes, Ordering::Relaxed);
        }
    }

    /// Runs the work that uses these streams within the command's deadline.
    pub(crate) async fn in_time<T>(
        &self,
        host: &str,
        command: &Command,
        work: impl Future<Output = T>,
    ) -> Result<T, HostError> {
        let never = AtomicUsize::new(0);
        let progress = if command.follows_progress { &self.0 } else { &never };
        let done = clock::while_it_advances(command.deadline, progress, Box::pin(work)).await;
        done.ok_or_else(|| HostError::Deadline {
            host: host.to_owned(),
            command: command.brief(),
            seconds: command.deadline.as_secs(),
        })
    }
}
