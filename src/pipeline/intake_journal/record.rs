//! The framing of a batch of events: a head line of JSON, then the body as it was received, then a line feed.

use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::event::DedupKey;
use pd_domain::event::options::EventOptions;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::service::heartbeat::PingKind;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// What a door knows of an event besides its body.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Head {
    /// UUID v7, fixed before the first append.
    pub id: Uuid,
    pub at: Timestamp,
    /// Length of the body in bytes.
    pub len: usize,
    /// Generated for a trigger without one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dedup_key: Option<DedupKey>,
    /// From a header or the path, not from the body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routing_key: Option<RoutingKey>,
    /// The id that its sender uses for all attempts to send it, if it gives one. Not in the first format.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent_as: Option<Uuid>,
    /// Set for a heartbeat's ping: the routing key is the heartbeat's, and the body whatever came with it.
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
    /// When the sender created it, if it says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub made_at: Option<Timestamp>,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Record<'a> {
    pub head: Head,
    /// As received.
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

/// The events of a batch, in order. If the batch is damaged, the last item is an error that says where.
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
    let end = rest.iter().position(|byte| *byte == b'\n')?;
    let head: Head = serde_json::from_slice(&rest[..end]).ok()?;
    let (body, after) = rest[end + 1..].split_at_checked(head.len)?;
    let after = after.strip_prefix(b"\n")?;
    Some((Record { head, body }, after))
}

/// The lines of an entry that has one JSON value per line.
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
    fn bodies_come_back_to_the_byte() {
        let bodies: [&[u8]; 4] = [b"{}", b"", b"{\"a\":\n\n1}", b"\n\n"];
        let mut batch = Vec::new();
        for body in bodies {
            encode(&head(body.len()), body, &mut batch);
        }
        let back: Vec<_> = records(&batch).map(|record| record.map(|r| (r.head, r.body))).collect();
        assert_eq!(back, bodies.map(|body| Ok((head(body.len()), body))));
    }

    #[test]
    fn damage_is_told_with_its_place() {
        let mut batch = Vec::new();
        encode(&head(2), b"{}", &mut batch);
        let whole = batch.len();
        encode(&head(2), b"{}", &mut batch);
        batch.truncate(batch.len() - 2);
        let back: Vec<_> = records(&batch).collect();
        assert_eq!(back.len(), 2);
        assert_eq!(back[1], Err(format!("the batch is corrupt at byte {whole}")));
    }
}
