//! Converts the entries of intake journals into inputs for the incidents stage.

use bytes::Bytes;
use pd_base::encoding::{self, truncate_middle};
use pd_domain::command::Command;
use pd_domain::decide::input::{FailedTrigger, Input, Poison};
use pd_domain::event::change_event::IncomingChange;
use pd_domain::event::{DedupKey, Event, EventAddress, RawBody, ellipsis};
use pd_domain::service::heartbeat::{DETAIL_CHARS_MAX, Ping};
use pd_sources::events_v2;
use pd_store::journal::{Entry, IntakeJournal, JournalName, Seq};
use uuid::Uuid;

use crate::intake_journal::{self, IntakeRegistration, Record};
use crate::stage::{Error, SourceInput};

pub(super) fn intake_inputs(
    log: &JournalName,
    seq: Seq,
    entry: &Entry,
) -> Result<Vec<SourceInput<Input>>, Error> {
    if entry.format != intake_journal::FORMAT {
        let reason = format!(
            "the entry has format version {}, but this release supports version {}",
            entry.format,
            intake_journal::FORMAT
        );
        return Err(Error::Unreadable { log: log.clone(), seq, reason });
    }
    match log.intake() {
        Some((intake, IntakeJournal::Events)) => Ok(events(intake, seq, entry)),
        Some((intake, IntakeJournal::Commands)) => Ok(commands(intake, seq, entry)),
        None => registrations(log, seq, entry),
    }
}

fn registrations(log: &JournalName, seq: Seq, entry: &Entry) -> Result<Vec<SourceInput<Input>>, Error> {
    intake_journal::lines(&entry.body)
        .map(|line| match serde_json::from_slice::<IntakeRegistration>(line) {
            Ok(IntakeRegistration { intake, process, at, is_replay, .. }) => Ok(SourceInput {
                accepted_at: at,
                input: Some(Input::IntakeRegistered { intake, process, at, is_replay }),
            }),
            Err(error) => Err(Error::Unreadable { log: log.clone(), seq, reason: error.to_string() }),
        })
        .collect()
}

fn commands(intake: Uuid, seq: Seq, entry: &Entry) -> Vec<SourceInput<Input>> {
    (0..)
        .zip(intake_journal::lines(&entry.body))
        .map(|(index, line)| match serde_json::from_slice::<Command>(line) {
            Ok(command) => SourceInput {
                accepted_at: command.accepted_at,
                input: Some(Input::Command(Box::new(command))),
            },
            Err(error) => {
                let id = serde_json::from_slice::<CommandId>(line).map(|command| command.id).ok();
                let address = EventAddress { intake, seq: seq.0, index };
                let reason = format!("cannot parse the command: {error}");
                let poison =
                    Poison { command_id: Some(id.unwrap_or(Uuid::nil())), ..Poison::new(address, reason) };
                SourceInput { accepted_at: entry.at, input: Some(Input::Poison(poison)) }
            }
        })
        .collect()
}

/// The part of a command that is needed to respond to the client that submitted it.
#[derive(serde::Deserialize)]
struct CommandId {
    id: Uuid,
}

pub(crate) fn events(intake: Uuid, seq: Seq, entry: &Entry) -> Vec<SourceInput<Input>> {
    (0..)
        .zip(intake_journal::records(&entry.body))
        .map(|(index, record)| {
            let address = EventAddress { intake, seq: seq.0, index };
            match record {
                Ok(record) => {
                    let accepted_at = record.head.at;
                    let other = ping(address, &record).or_else(|| change(&record));
                    let input = other.unwrap_or_else(|| event(address, record, &entry.body));
                    SourceInput { accepted_at, input: Some(input) }
                }
                Err(error) => {
                    let poison = Poison::new(address, error);
                    SourceInput { accepted_at: entry.at, input: Some(Input::Poison(poison)) }
                }
            }
        })
        .collect()
}

/// Converts a record into a heartbeat ping, or returns `None` if it is not one.
fn ping(address: EventAddress, record: &Record<'_>) -> Option<Input> {
    let head = &record.head;
    let ping_head = head.ping.as_ref()?;
    // If the body is a JSON string, use its unquoted content.
    let decoded = encoding::decode(record.body, None).text;
    let text = serde_json::from_str::<String>(&decoded).unwrap_or_else(|_| decoded.into_owned());
    let detail = Some(text.trim()).filter(|text| !text.is_empty());
    Some(Input::Ping(Ping {
        address,
        at: ping_head.made_at.map_or(head.at, |at| at.min(head.at)),
        key: head.routing_key?,
        kind: ping_head.kind,
        // Truncate in the middle, because the cause of a failure is often at the end.
        detail: detail.map(|text| ellipsis(&truncate_middle(text, DETAIL_CHARS_MAX), DETAIL_CHARS_MAX)),
    }))
}

/// Converts a record into a change event, or returns `None` if it is not one.
fn change(Record { head, body }: &Record<'_>) -> Option<Input> {
    Some(Input::Change(Box::new(IncomingChange {
        routing_key: head.routing_key.filter(|_| head.is_change)?,
        id: head.sent_as.unwrap_or(head.id),
        accepted_at: head.at,
        report: serde_json::from_slice(body).ok()?,
    })))
}

fn event(address: EventAddress, record: Record<'_>, entry: &Bytes) -> Input {
    let head = record.head;
    let poison = |routing_key, reason: String| {
        Input::Poison(Poison {
            routing_key,
            trigger: salvage_trigger(record.body),
            ..Poison::new(address, reason)
        })
    };
    let (parsed, rewritten) = match events_v2::read(record.body, None, head.routing_key.is_some()) {
        Ok(read) => read,
        // Intakes validate events with the same parser, so an event that fails here must have been accepted by a
        // different release.
        Err(error) => return poison(head.routing_key, format!("cannot parse the event: {error}")),
    };
    let Some(routing_key) = parsed.routing_key.or(head.routing_key) else {
        return poison(None, "the event has no routing key".to_owned());
    };
    let Some(dedup_key) = parsed.dedup_key.or(head.dedup_key) else {
        return poison(Some(routing_key), "the event has no dedup key".to_owned());
    };
    Input::Event(Event {
        address,
        accepted_at: head.at,
        sent_as: head.sent_as,
        routing_key,
        action: parsed.action,
        dedup_key,
        digest: parsed.excerpt,
        assumptions: parsed.assumed,
        options: head.event_options,
        body: RawBody(rewritten.unwrap_or_else(|| entry.slice_ref(record.body))),
    })
}

/// Extracts as many trigger details as possible from an event that this release cannot parse.
fn salvage_trigger(body: &[u8]) -> Option<FailedTrigger> {
    let event: serde_json::Value = serde_json::from_slice(body).ok()?;
    if matches!(event["event_action"].as_str(), Some("acknowledge" | "resolve")) {
        return None;
    }
    let summary = event["payload"]["summary"].as_str().filter(|summary| !summary.trim().is_empty())?;
    let dedup_key = event["dedup_key"].as_str().map(DedupKey::new);
    Some(FailedTrigger { summary: summary.into(), dedup_key })
}
