//! Accepts inputs that were translated from another alert source's format. A request's inputs are stored
//! atomically, in one entry.

use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use pd_base::clock::within;
use pd_base::time::Timestamp;
use pd_domain::event::change_event::ChangeReport;
use pd_domain::event::ellipsis;
use pd_domain::event::options::{EventOptions, Ignored};
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::state::State;
use pd_sources::events_v2;
use pd_store::journal::{ENTRY_BYTES_MAX, JournalName};

use super::events::{hashed_id, invalid};
use super::ingest_records::{Origin, Stored, TEXT_CHARS_MAX};
use super::{EventIntake, IngestError, RejectReason, Written};
use crate::intake_journal::{self, Head};

/// How long a read waits for previously accepted inputs to be decided.
const DECISION_TIMEOUT: Duration = Duration::from_secs(5);
/// How often to check whether inputs have been decided. Waiting for a state change is not enough, because an input
/// that has no effect does not change the state.
const DECISION_POLL: Duration = Duration::from_millis(20);
/// The placeholder body that is stored for an ignored input.
const NO_EVENT: &[u8] = br#"{"event_action":"resolve","dedup_key":"pd/ignored"}"#;

#[derive(Clone, Debug)]
pub struct Translated {
    pub key: RoutingKey,
    /// The alert source's idempotency key, which is the same for every attempt.
    pub sent_as: Option<String>,
    pub content: Content,
}

#[derive(Clone, Debug)]
pub enum Content {
    /// An Events API v2 body without a routing key, and its event options.
    Event(Vec<u8>, Option<Arc<EventOptions>>),
    Change(ChangeReport),
    /// An input that is not an alert. It is stored anyway, so that it can be looked up later.
    Ignored {
        about: String,
        why: String,
    },
}

impl EventIntake {
    /// Returns the last known state. If the server restarted during a database outage, this is the configuration
    /// that the outage buffer saved to disk.
    pub fn state(&self) -> Arc<State> {
        match &self.deps.buffer {
            Some(buffer) => buffer.last_known_state(),
            None => Arc::clone(&self.deps.state.borrow()),
        }
    }

    /// Searches this process's state with `find`, falling back to the latest state. Returns `None` only if neither
    /// has a match.
    ///
    /// If the latest state is unavailable, returns an error that makes the alert source retry, because an input
    /// cannot be translated without its integration.
    pub async fn look_up<T>(&self, find: impl Fn(&State) -> Option<T>) -> Result<Option<T>, RejectReason> {
        if let Some(found) = find(&self.state()) {
            return Ok(Some(found));
        }
        let latest = self.deps.latest.latest().await.filter(|state| state.account.is_some());
        Ok(find(
            &*latest
                .ok_or_else(|| RejectReason::unavailable("the configuration is temporarily unavailable"))?,
        ))
    }

    /// Returns the state once everything that this process has accepted is decided, or `None` on timeout.
    pub async fn decided_state(&self) -> Option<Arc<State>> {
        let last = self.ingest_records.last_written();
        let mut state = self.deps.state.clone();
        let clock = &*self.deps.clock;
        let decided = async {
            while last.is_some_and(|last| !self.is_decided(last)) {
                within(clock, DECISION_POLL, state.changed()).await.transpose().ok()?;
            }
            self.deps.latest.latest().await
        };
        within(clock, DECISION_TIMEOUT, decided).await?
    }

    pub(super) fn is_decided(&self, written: Written) -> bool {
        self.deps.latest.consumed(&JournalName::intake_events(written.intake)) > written.seq
    }

    /// Stores the inputs in one entry, and returns the dedup key of each event and the ID of each change. The
    /// caller must have checked the routing keys.
    pub async fn accept_all(
        &self,
        via: &'static str,
        inputs: Vec<Translated>,
    ) -> Result<Vec<String>, RejectReason> {
        self.check_open()?;
        let Some(source) = inputs.first().map(|input| self.source_for(input.key)) else {
            return Ok(Vec::new());
        };
        let mut records = Vec::new();
        let mut stored = Vec::new();
        let mut names = Vec::new();
        for input in inputs {
            let origin = Origin { via, key: Some(input.key) };
            let (name, at, kind) = self.encode(input, &mut records)?;
            names.push(name);
            stored.push((origin, at, kind));
        }
        let count = u32::try_from(stored.len()).ok().filter(|_| records.len() <= ENTRY_BYTES_MAX);
        let count = count.ok_or_else(|| {
            RejectReason::invalid(
                StatusCode::PAYLOAD_TOO_LARGE,
                "the request is too large: send fewer alerts at a time",
            )
        })?;
        // Count the request as no larger than one maximum-size event, so that it fits even in the smallest share of
        // the queue.
        let bytes = records.len().min(events_v2::EVENT_BYTES_MAX);
        let _permit = self.admission.enter(Some(source), bytes).ok_or(IngestError::Overloaded)?;
        let first = self.writer.write_all(Some(source), records, count, self.limits.response_timeout).await?;
        for (index, (origin, at, kind)) in (first.index..).zip(stored) {
            self.ingest_records.stored(at, origin, Written { index, ..first }, kind);
        }
        Ok(names)
    }

    /// Records that an integration received something that is not an alert.
    pub async fn accept_ignored(
        &self,
        via: &'static str,
        key: RoutingKey,
        about: &str,
        why: &str,
    ) -> Result<(), RejectReason> {
        let content = Content::Ignored { about: about.to_owned(), why: why.to_owned() };
        self.accept_all(via, vec![Translated { key, sent_as: None, content }]).await.map(drop)
    }

    fn encode(
        &self,
        input: Translated,
        records: &mut Vec<u8>,
    ) -> Result<(String, Timestamp, Stored), RejectReason> {
        match input.content {
            Content::Change(report) => {
                let body = serde_json::to_vec(&report).expect("texts only");
                let sent_as = input.sent_as.map(|id| hashed_id(&format!("{}\n{id}", input.key)));
                let head = Head { sent_as, is_change: true, ..self.new_head(Some(input.key), body.len()) };
                intake_journal::encode(&head, &body, records);
                Ok((sent_as.unwrap_or(head.id).to_string(), head.at, Stored::Change(report.summary)))
            }
            Content::Ignored { about, why } => {
                let ignored =
                    Ignored { about: ellipsis(&about, TEXT_CHARS_MAX), why: ellipsis(&why, TEXT_CHARS_MAX) };
                let event_options =
                    EventOptions { ignored: Some(ignored.clone()), ..EventOptions::default() };
                let head = Head {
                    event_options: Some(Arc::new(event_options)),
                    ..self.new_head(Some(input.key), NO_EVENT.len())
                };
                intake_journal::encode(&head, NO_EVENT, records);
                Ok((String::new(), head.at, Stored::Ignored(ignored)))
            }
            Content::Event(body, event_options) => {
                let (parsed, rewritten) = events_v2::read(&body, None, true).map_err(invalid)?;
                let body = rewritten.as_deref().unwrap_or(&body);
                let (head, key) = self.head(&parsed, Some(input.key), input.sent_as.as_deref(), body.len());
                let head = Head { event_options, ..head };
                intake_journal::encode(&head, body, records);
                let stored = match head.event_options.as_ref().and_then(|options| options.request.clone()) {
                    None if head.event_options.is_some_and(|options| options.is_implied) => Stored::Implied,
                    Some((id, action)) => Stored::Request {
                        id,
                        action,
                        about: parsed.excerpt.map_or_else(|| key.clone().into(), |excerpt| excerpt.summary),
                    },
                    None => Stored::event(&parsed, key.clone()),
                };
                Ok((key.to_string(), head.at, stored))
            }
        }
    }
}
