//! Messages for clients. Their memory is counted once, however many clients share it.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// What the allocator and `Arc` add to a message or a payload.
const OVERHEAD_BYTES: usize = 48;

static ALL_BYTES: AtomicUsize = AtomicUsize::new(0);

#[derive(Clone)]
pub(super) struct Message(Arc<Parts>);

struct Parts {
    is_binary: bool,
    head: Box<[u8]>,
    payload: Option<Arc<Payload>>,
    tail: &'static str,
    tally: Tally,
}

/// A text that is part of many different messages.
pub(super) struct Payload {
    text: Box<str>,
    tally: Tally,
}

/// Bytes that count in [`all_bytes`] until this is dropped.
pub(super) struct Tally(usize);

/// Returns the memory of all messages.
pub(super) fn all_bytes() -> usize {
    ALL_BYTES.load(Relaxed)
}

impl Message {
    pub(super) fn text(text: String) -> Self {
        Self::new(false, text.into(), None, "")
    }

    pub(super) fn binary(bytes: Vec<u8>) -> Self {
        Self::new(true, bytes, None, "")
    }

    pub(super) fn around(head: String, payload: Arc<Payload>, tail: &'static str) -> Self {
        Self::new(false, head.into(), Some(payload), tail)
    }

    fn new(
        is_binary: bool,
        head: Vec<u8>,
        payload: Option<Arc<Payload>>,
        tail: &'static str,
    ) -> Self {
        let tally = Tally::new(size_of::<Parts>() + OVERHEAD_BYTES + head.len());
        Self(Arc::new(Parts { is_binary, head: head.into(), payload, tail, tally }))
    }

    pub(super) fn is_binary(&self) -> bool {
        self.0.is_binary
    }

    fn pieces(&self) -> [&[u8]; 3] {
        let payload = self.0.payload.as_ref().map_or("", |payload| &payload.text);
        [&self.0.head, payload.as_bytes(), self.0.tail.as_bytes()]
    }

    /// Returns its length in bytes.
    pub(super) fn size(&self) -> usize {
        self.pieces().iter().map(|piece| piece.len()).sum()
    }

    /// Copies up to `length` bytes, beginning at `start`.
    pub(super) fn copy(&self, mut start: usize, length: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(length.min(self.size() - start));
        for piece in self.pieces() {
            let rest = piece.get(start..).unwrap_or_default();
            bytes.extend_from_slice(&rest[..rest.len().min(length - bytes.len())]);
            start = start.saturating_sub(piece.len());
        }
        bytes
    }

    /// Returns its memory in bytes, divided among all who hold it.
    pub(super) fn share(&self) -> usize {
        let of_payload = self.0.payload.as_ref().map_or(0, |it| it.tally.0 / Arc::strong_count(it));
        (self.0.tally.0 + of_payload) / Arc::strong_count(&self.0)
    }
}

impl Payload {
    pub(super) fn new(text: String) -> Arc<Self> {
        let tally = Tally::new(size_of::<Self>() + OVERHEAD_BYTES + text.len());
        Arc::new(Self { text: text.into(), tally })
    }
}

impl Tally {
    pub(super) fn new(bytes: usize) -> Self {
        ALL_BYTES.fetch_add(bytes, Relaxed);
        Self(bytes)
    }
}

impl Drop for Tally {
    fn drop(&mut self) {
        ALL_BYTES.fetch_sub(self.0, Relaxed);
    }
}
