//! The framing of a batch of events. Each event is a JSON header line, followed by the body as received and a line
//! feed.

use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::event::DedupKey;
use pd_domain::event::options::EventOptions;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::service::heartbeat::PingKind;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// The metadata that an intake records along with an event's body.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Head {
    /// A UUID v7, assigned before the first append.
    pub id: Uuid,
    pub at: Timestamp,
    /// Length of the body in bytes.
    pub len: usize,
    /// The deduplication key that was generated for a trigger that had none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dedup_key: Option<DedupKey>,
    /// The routing key, if it came from a header or the path rather than from the body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routing_key: Option<RoutingKey>,
    /// A hash of the alert source's idempotency key, if it sent one. The hash is the same for every attempt to send
    /// this event. The first version of the format lacks this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent_as: Option<Uuid>,
    /// Set if this is a heartbeat ping. The routing key is then the heartbeat's, and the body is whatever was sent
    /// with the ping.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ping: Option<PingHead>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "directions")]
    pub event_options: Option<Arc<EventOptions>>,
    /// Whether the body is a [`ChangeReport`](pd_domain::event::change_event::ChangeReport).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_change: bool,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct PingHead {
    pub kind: PingKind,
    /// When the client created the ping, if the client reported a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub made_at: Option<Timestamp>,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Record<'a> {
    pub head: Head,
    /// The body, exactly as it was received.
    pub body: &'a [u8],
}

/// Adds an event to a batch.
pub fn encode(head: &Head, body: &[u8], batch: &mut Vec<u8>) {
    debug_assert_eq!(head.len, body.len(), "the head says how long the body is");
    serde_json::to_writer(&mut *batch, head).expect("a head has string keys, and memory does not fail");
    batch.push(b'\n');
    batch.extend_from_slice(body);
    batch.push(b'\n');
}

/// Iterates over the events in a batch, in order. If the batch is corrupt, the last item is an error with the byte
/// offset.
pub fn records(batch: &[u8]) -> impl Iterator<Item = Result<Record<'_>, String>> {
    let mut rest = batch;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let at = batch.len() - rest.len();
        match split(rest) {
            Some((record, after)) => {
                rest = after;
                Some(Ok(record))
            }
            None => {
                rest = &[];
                Some(Err(format!("the batch is corrupt at byte {at}")))
            }
        }
    })
}

fn split(rest: &[u8]) -> Option<(Record<'_>, &[u8])> {
    let end = memchr::memchr(b'\n', rest)?;
    let head: Head = serde_json::from_slice(&rest[..end]).ok()?;
    let (body, after) = rest[end + 1..].split_at_checked(head.len)?;
    let after = after.strip_prefix(b"\n")?;
    Some((Record { head, body }, after))
}

/// Iterates over the lines of an entry that has one JSON value per line.
pub fn lines(body: &[u8]) -> impl Iterator<Item = &[u8]> {
    body.split(|byte| *byte == b'\n').filter(|line| !line.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn head(len: usize) -> Head {
        Head {
            event_options: None,
            is_change: false,
            id: Uuid::from_u128(7),
            at: Timestamp::from_millis(5),
            len,
            dedup_key: Some(DedupKey::new("k")),
            routing_key: None,
            sent_as: None,
            ping: None,
        }
    }

    #[test]
    fn bodies_round_trip_byte_for_byte() {
        let bodies: [&[u8]; 4] = [b"{}", b"", b"{\"a\":\n\n1}", b"\n\n"];
        let mut batch = Vec::new();
        for body in bodies {
            encode(&head(body.len()), body, &mut batch);
        }
        let decoded: Vec<_> =
            records(&batch).map(|record| record.map(|record| (record.head, record.body))).collect();
        assert_eq!(decoded, bodies.map(|body| Ok((head(body.len()), body))));
    }

    #[test]
    fn corruption_is_reported_with_byte_offset() {
        let mut batch = Vec::new();
        encode(&head(2), b"{}", &mut batch);
        let intact_len = batch.len();
        encode(&head(2), b"{}", &mut batch);
        batch.truncate(batch.len() - 2);
        let decoded: Vec<_> = records(&batch).collect();
        assert_eq!(decoded.len(), 2);
        assert_eq!(decoded[1], Err(format!("the batch is corrupt at byte {intact_len}")));
    }
}
