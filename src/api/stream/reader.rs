//! One connection: first what its client does not have yet, then changes as they happen.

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

/// Limits of a reader's queue, in chunks and in bytes. A slower client is disconnected, and resumes by its last event
/// id.
const QUEUE_CHUNKS: usize = 1_024;
const QUEUE_BYTES: usize = 4 << 20;
/// Interval at which something is sent at least.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// An empty comment, sent when there is nothing else.
pub(super) const KEEP_ALIVE: Bytes = Bytes::from_static(b":\n\n");

/// The hub's end of a reader's queue.
#[derive(Debug)]
pub(super) struct QueueSender {
    queue: mpsc::Sender<Bytes>,
    waiting: Arc<AtomicUsize>,
}

/// The reader's end.
#[derive(Debug)]
pub(super) struct QueueReceiver {
    queue: mpsc::Receiver<Bytes>,
    waiting: Arc<AtomicUsize>,
}

pub(super) fn queue() -> (QueueSender, QueueReceiver) {
    let ((send, receive), waiting) = (mpsc::channel(QUEUE_CHUNKS), Arc::default());
    (QueueSender { queue: send, waiting: Arc::clone(&waiting) }, QueueReceiver { queue: receive, waiting })
}

impl QueueSender {
    /// Queues bytes; `false`: the reader has disconnected or is too slow, and must not be sent anything more.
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
    /// Sent before everything else.
    first: VecDeque<Bytes>,
    /// What the client does not have yet; `None` once it has everything up to `at`.
    backlog: Option<std::vec::IntoIter<Item>>,
    at: Position,
    live: QueueReceiver,
}

impl Reader {
    pub(super) fn new(
        parts: Deps,
        links: Links,
        token: Arc<Token>,
        hello: &Hello,
        joined: StreamStart,
    ) -> Self {
        let first = [single_event("hello", hello)].into_iter().chain(joined.first).collect();
        Self {
            parts,
            links,
            token,
            query: Query::default(),
            first,
            backlog: Some(joined.backlog.into_iter()),
            at: joined.at,
            live: joined.live,
        }
    }

    /// The next bytes; `None`: the connection ends.
    pub(super) async fn next(&mut self) -> Option<Bytes> {
        // Checked after the wait, so that nothing is sent that happened after a revocation.
        self.next_chunk().await.filter(|_| self.is_token_valid())
    }

    async fn next_chunk(&mut self) -> Option<Bytes> {
        if self.live.queue.is_closed() {
            return None;
        }
        if let Some(bytes) = self.first.pop_front() {
            return Some(bytes);
        }
        if let Some(unknown) = self.backlog.take() {
            return Some(self.next_backlog_chunk(unknown));
        }
        tokio::select! {
            biased;
            bytes = self.live.next() => bytes,
            () = self.parts.clock.sleep(KEEP_ALIVE_INTERVAL) => Some(KEEP_ALIVE),
        }
    }

    /// The next part of what the client does not have, in its current state.
    fn next_backlog_chunk(&mut self, mut unknown: std::vec::IntoIter<Item>) -> Bytes {
        let state = self.parts.state_reader.current().state;
        let mut frames = Frames::default();
        if let Some(shower) = EventRenderer::new(&self.parts, &state, &self.links, &self.query) {
            for item in unknown.by_ref() {
                shower.add(&mut frames, item);
                if frames.len() >= CHUNK_BYTES {
                    self.backlog = Some(unknown);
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
    async fn who_does_not_read_is_ended() {
        let (outlet, mut inlet) = queue();
        let piece = Bytes::from(vec![0; QUEUE_BYTES / 4]);
        assert_eq!((0..6).take_while(|_| outlet.send(&piece)).count(), 4);

        let (outlet, mut reading) = queue();
        for _ in 0..20 {
            assert!(outlet.send(&piece));
            assert_eq!(reading.next().await.map(|bytes| bytes.len()), Some(piece.len()));
        }
        let small = Bytes::from_static(b"x");
        assert_eq!((0..2 * QUEUE_CHUNKS).take_while(|_| outlet.send(&small)).count(), QUEUE_CHUNKS);
        drop(reading);
        assert!(outlet.is_closed() && !outlet.send(&small));
        assert_eq!(inlet.next().await.map(|bytes| bytes.len()), Some(piece.len()));
    }
}
