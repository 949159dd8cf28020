//! Accepts what was translated from another sender's format: all of a request in one entry, or nothing.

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

/// How long a reader waits for what was accepted before it.
const DECISION_TIMEOUT: Duration = Duration::from_secs(5);
/// An input without an effect changes no state, so waiting for a change is not enough.
const DECISION_POLL: Duration = Duration::from_millis(20);
/// Carries what is ignored through the door.
const NO_EVENT: &[u8] = br#"{"event_action":"resolve","dedup_key":"pd/ignored"}"#;

#[derive(Clone, Debug)]
pub struct Translated {
    pub key: RoutingKey,
    /// The same on all attempts of its sender.
    pub sent_as: Option<String>,
    pub content: Content,
}

#[derive(Clone, Debug)]
pub enum Content {
    /// Events v2, without a routing key.
    Event(Vec<u8>, Option<Arc<EventOptions>>),
    Change(ChangeReport),
    /// No alarm. It is stored, so that it can be found.
    Ignored {
        about: String,
        why: String,
    },
}

impl EventIntake {
    /// After a restart during a database outage, this is the saved configuration.
    pub fn state(&self) -> Arc<State> {
        match &self.deps.buffer {
            Some(buffer) => buffer.last_known_state(),
            None => Arc::clone(&self.deps.state.borrow()),
        }
    }

    /// Looks something up; `None` only if the latest state does not have it either. Without its integration nothing can
    /// be translated, so in doubt the sender has to retry.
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

    /// The state once everything that this process has accepted is decided; `None` if that takes long.
    pub async fn decided_state(&self) -> Option<Arc<State>> {
        let (last, mut state, clock) =
            (self.ingest_records.last_written(), self.deps.state.clone(), &*self.deps.clock);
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

    /// Returns the dedup key of each event, and the id of each change. The caller has checked the keys.
    pub async fn accept_all(
        &self,
        via: &'static str,
        all: Vec<Translated>,
    ) -> Result<Vec<String>, RejectReason> {
        self.check_open()?;
        let Some(source) = all.first().map(|it| self.source_for(it.key)) else { return Ok(Vec::new()) };
        let (mut records, mut stored, mut names) = (Vec::new(), Vec::new(), Vec::new());
        for it in all {
            let origin = Origin { via, key: Some(it.key) };
            let (name, at, what) = self.encode(it, &mut records)?;
            names.push(name);
            stored.push((origin, at, what));
        }
        let count = u32::try_from(stored.len()).ok().filter(|_| records.len() <= ENTRY_BYTES_MAX);
        let count = count.ok_or_else(|| {
            RejectReason::invalid(
                StatusCode::PAYLOAD_TOO_LARGE,
                "the request is too large: send fewer alerts at a time",
            )
        })?;
        // No share is smaller than the largest single event.
        let bytes = records.len().min(events_v2::EVENT_BYTES_MAX);
        let _permit = self.admission.enter(Some(source), bytes).ok_or(IngestError::Overloaded)?;
        let first = self.writer.write_all(Some(source), records, count, self.limits.response_timeout).await?;
        for (index, (origin, at, what)) in (first.index..).zip(stored) {
            self.ingest_records.stored(at, origin, Written { index, ..first }, what);
        }
        Ok(names)
    }

    /// Stores that something came for an integration and is no alarm.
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
        it: Translated,
        records: &mut Vec<u8>,
    ) -> Result<(String, Timestamp, Stored), RejectReason> {
        match it.content {
            Content::Change(report) => {
                let body = serde_json::to_vec(&report).expect("texts only");
                let sent_as = it.sent_as.map(|id| hashed_id(&format!("{}\n{id}", it.key)));
                let head = Head { sent_as, is_change: true, ..self.new_head(Some(it.key), body.len()) };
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
                    ..self.new_head(Some(it.key), NO_EVENT.len())
                };
                intake_journal::encode(&head, NO_EVENT, records);
                Ok((String::new(), head.at, Stored::Ignored(ignored)))
            }
            Content::Event(body, event_options) => {
                let (parsed, rewritten) = events_v2::read(&body, None, true).map_err(invalid)?;
                let body = rewritten.as_deref().unwrap_or(&body);
                let (head, key) = self.head(&parsed, Some(it.key), it.sent_as.as_deref(), body.len());
                let head = Head { event_options, ..head };
                intake_journal::encode(&head, body, records);
                let what = match head.event_options.as_ref().and_then(|it| it.request.clone()) {
                    None if head.event_options.is_some_and(|it| it.is_implied) => Stored::Implied,
                    Some((id, action)) => Stored::Request {
                        id,
                        action,
                        about: parsed.excerpt.map_or_else(|| key.clone().into(), |it| it.summary),
                    },
                    None => Stored::event(&parsed, key.clone()),
                };
                Ok((key.to_string(), head.at, what))
            }
        }
    }
}
