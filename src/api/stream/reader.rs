//! A single stream connection, which first sends the data that the client is missing and then sends live changes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use bytes::Bytes;
use pd_domain::access::token::Token;
use pd_wire::stream::Hello;
use tokio::sync::mpsc;

use super::frames::{CHUNK_BYTES, EventRenderer, Frames, Item, single_event};
use super::hub::StreamStart;
use super::position::Position;
use crate::deps::Deps;
use crate::rest::links::Links;
use crate::rest::query::Query;

/// Capacity of a reader's queue, in chunks and in bytes. A client that falls further behind is disconnected, and
/// resumes from its last event ID.
const QUEUE_CHUNKS: usize = 1_024;
const QUEUE_BYTES: usize = 4 << 20;
/// Maximum time between two writes to the connection.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// An empty SSE comment, sent when there is nothing else to send.
pub(super) const KEEP_ALIVE: Bytes = Bytes::from_static(b":\n\n");

/// The hub's end of a reader's queue.
#[derive(Debug)]
pub(super) struct QueueSender {
    queue: mpsc::Sender<Bytes>,
    waiting: Arc<AtomicUsize>,
}

/// The reader's end of its queue.
#[derive(Debug)]
pub(super) struct QueueReceiver {
    queue: mpsc::Receiver<Bytes>,
    waiting: Arc<AtomicUsize>,
}

pub(super) fn queue() -> (QueueSender, QueueReceiver) {
    let (send, receive) = mpsc::channel(QUEUE_CHUNKS);
    let queued_bytes = Arc::default();
    (
        QueueSender { queue: send, waiting: Arc::clone(&queued_bytes) },
        QueueReceiver { queue: receive, waiting: queued_bytes },
    )
}

impl QueueSender {
    /// Queues bytes. Returns `false` if the reader has disconnected or is too slow, in which case nothing more may
    /// be sent to it.
    pub(super) fn send(&self, bytes: &Bytes) -> bool {
        let before = self.waiting.fetch_add(bytes.len(), SeqCst);
        before + bytes.len() <= QUEUE_BYTES && self.queue.try_send(bytes.clone()).is_ok()
    }

    pub(super) fn is_closed(&self) -> bool {
        self.queue.is_closed()
    }
}

impl QueueReceiver {
    async fn next(&mut self) -> Option<Bytes> {
        let bytes = self.queue.recv().await?;
        self.waiting.fetch_sub(bytes.len(), SeqCst);
        Some(bytes)
    }
}

pub(super) struct Reader {
    parts: Deps,
    links: Links,
    token: Arc<Token>,
    query: Query,
    /// Pre-rendered events that are sent before everything else.
    first: VecDeque<Bytes>,
    /// The items that the client is still missing, or `None` once it has everything up to `at`.
    backlog: Option<std::vec::IntoIter<Item>>,
    at: Position,
    live: QueueReceiver,
}

impl Reader {
    pub(super) fn new(
        deps: Deps,
        links: Links,
        token: Arc<Token>,
        hello: &Hello,
        start: StreamStart,
    ) -> Self {
        let first = [single_event("hello", hello)].into_iter().chain(start.first).collect();
        Self {
            parts: deps,
            links,
            token,
            query: Query::default(),
            first,
            backlog: Some(start.backlog.into_iter()),
            at: start.at,
            live: start.live,
        }
    }

    /// Returns the next chunk, or `None` to close the connection.
    pub(super) async fn next(&mut self) -> Option<Bytes> {
        // Check the token after waiting for the chunk, so that changes made after a revocation are never sent.
        self.next_chunk().await.filter(|_| self.is_token_valid())
    }

    async fn next_chunk(&mut self) -> Option<Bytes> {
        if self.live.queue.is_closed() {
            return None;
        }
        if let Some(bytes) = self.first.pop_front() {
            return Some(bytes);
        }
        if let Some(backlog) = self.backlog.take() {
            return Some(self.next_backlog_chunk(backlog));
        }
        tokio::select! {
            biased;
            bytes = self.live.next() => bytes,
            () = self.parts.clock.sleep(KEEP_ALIVE_INTERVAL) => Some(KEEP_ALIVE),
        }
    }

    /// Renders the next chunk of the backlog from the current state.
    fn next_backlog_chunk(&mut self, mut backlog: std::vec::IntoIter<Item>) -> Bytes {
        let state = self.parts.state_reader.current().state;
        let mut frames = Frames::default();
        if let Some(renderer) = EventRenderer::new(&self.parts, &state, &self.links, &self.query) {
            for item in backlog.by_ref() {
                renderer.add(&mut frames, item);
                if frames.len() >= CHUNK_BYTES {
                    self.backlog = Some(backlog);
                    return frames.finish();
                }
            }
        }
        frames.add("synced", &serde_json::json!({}));
        frames.end_at(self.at);
        frames.finish()
    }

    fn is_token_valid(&self) -> bool {
        let state = self.parts.incidents.borrow();
        state.tokens.get(&self.token.id).is_some_and(|token| token.is_valid(&state, self.parts.clock.now()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn send_fails_when_reader_is_slow_or_disconnected() {
        let (sender, mut stalled) = queue();
        let piece = Bytes::from(vec![0; QUEUE_BYTES / 4]);
        assert_eq!((0..6).take_while(|_| sender.send(&piece)).count(), 4);

        let (sender, mut receiver) = queue();
        for _ in 0..20 {
            assert!(sender.send(&piece));
            assert_eq!(receiver.next().await.map(|bytes| bytes.len()), Some(piece.len()));
        }
        let small = Bytes::from_static(b"x");
        assert_eq!((0..2 * QUEUE_CHUNKS).take_while(|_| sender.send(&small)).count(), QUEUE_CHUNKS);
        drop(receiver);
        assert!(sender.is_closed() && !sender.send(&small));
        assert_eq!(stalled.next().await.map(|bytes| bytes.len()), Some(piece.len()));
    }
}
