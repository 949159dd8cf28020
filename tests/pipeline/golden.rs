//! Entries written by earlier releases must stay readable and must produce the same state. Never change a golden
//! file. Add a new directory for each new format instead.
//!
//! The files named `more-*` contain additional facts and commands that did not occur when the other files were
//! recorded.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use bytes::Bytes;
use pd_base::time::Timestamp;
use pd_domain::command::{Command, Operation};
use pd_domain::evolve::{evolve, snapshot};
use pd_domain::fact::Fact;
use pd_domain::notification::notice::Notice;
use pd_domain::notify;
use pd_domain::state::State;
use pd_pipeline::intake_journal::{self, IntakeRegistration};
use pd_pipeline::stage::{Body, FORMAT};
use pd_sources::events_v2;
use pd_store::journal::{Entry, JournalName, Seq};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use strum::VariantNames as _;
use uuid::Uuid;

fn golden_dir() -> PathBuf {
    pd_kit::in_repository("tests/golden/1")
}

/// Reads the lines of a golden file. A name without a directory refers to a file in the directory for format 1.
fn lines(file: &str) -> Vec<String> {
    let path = if file.contains('/') { golden_dir().with_file_name(file) } else { golden_dir().join(file) };
    let text = fs::read_to_string(path).unwrap();
    text.lines().map(str::to_owned).collect()
}

/// Parses a line of JSON from bytes, as the server does. Using `from_str` would compile a second copy of every
/// deserializer.
fn parse<T: DeserializeOwned>(line: &str) -> T {
    serde_json::from_slice(line.as_bytes()).unwrap()
}

fn stored(record: &impl Serialize) -> Value {
    serde_json::from_slice(&serde_json::to_vec(record).unwrap()).unwrap()
}

fn entry(body: &str) -> Entry {
    let body = Bytes::from(body.to_owned());
    Entry { id: Uuid::nil(), writer: Uuid::nil(), at: Timestamp::EPOCH, format: FORMAT, body }
}

/// Reads a stage's entries, and checks that writing them again gives the same JSON.
fn read_facts<F: Serialize + DeserializeOwned>(files: &[&str], log: &JournalName) -> Vec<F> {
    let mut facts = Vec::new();
    for (index, line) in files.iter().flat_map(|file| lines(file)).enumerate() {
        let body = Body::<F>::decode(log, Seq(index as u64), &entry(&line)).unwrap();
        let reencoded: Value = serde_json::from_slice(&body.encode()).unwrap();
        assert_eq!(reencoded, serde_json::from_str::<Value>(&line).unwrap(), "{log} entry {index}");
        facts.extend(body.facts);
    }
    facts
}

/// Returns the names of an enum's variants by reading its source file, so that tests notice a new variant.
fn variant_names(source: &str, enum_name: &str) -> BTreeSet<String> {
    let source = fs::read_to_string(pd_kit::in_repository(source)).unwrap();
    let body =
        source.split_once(&format!("pub enum {enum_name} {{\n")).unwrap().1.split_once("\n}\n").unwrap().0;
    let name = |line: &str| {
        let name =
            line.strip_prefix("    ").filter(|rest| rest.starts_with(|c: char| c.is_ascii_uppercase()))?;
        Some(name.split(|c: char| !c.is_alphanumeric()).next().unwrap().to_owned())
    };
    body.lines().filter_map(name).collect()
}

fn names(all: &[&str]) -> BTreeSet<String> {
    all.iter().map(|name| (*name).to_owned()).collect()
}

fn serialized_names<T: Serialize>(values: &[T]) -> BTreeSet<String> {
    let name = |value: &T| match serde_json::to_value(value).unwrap() {
        Value::Object(object) => object.keys().next().unwrap().clone(),
        other => other.as_str().unwrap().to_owned(),
    };
    values.iter().map(name).collect()
}

#[test]
fn incident_facts_replay_to_expected_state() {
    let facts: Vec<Fact> = read_facts(
        &[
            "incidents.jsonl",
            "more-incidents.jsonl",
            "schedules-incidents.jsonl",
            "closes-incidents.jsonl",
            "configured-incidents.jsonl",
            "covered-incidents.jsonl",
            "2/incidents.jsonl",
            "2/taken-incidents.jsonl",
            "3/links-incidents.jsonl",
            "4/contacts-incidents.jsonl",
            "4/objects-incidents.jsonl",
            "4/webhooks-incidents.jsonl",
            "4/answers-incidents.jsonl",
            "4/notices-incidents.jsonl",
            "5/senders-incidents.jsonl",
            "5/moving-in-incidents.jsonl",
            "6/responders-incidents.jsonl",
            "6/mail-incidents.jsonl",
            "6/consent-incidents.jsonl",
            "6/answers-incidents.jsonl",
            "6/order-incidents.jsonl",
            "6/production-incidents.jsonl",
            "6/team-incidents.jsonl",
            "7/format-incidents.jsonl",
            "7/outages-incidents.jsonl",
            "7/cursors-incidents.jsonl",
            "7/catalog-incidents.jsonl",
            "7/response-incidents.jsonl",
            "7/history-incidents.jsonl",
            "8/format-incidents.jsonl",
            "8/paging-incidents.jsonl",
            "8/users-incidents.jsonl",
            "8/sources-incidents.jsonl",
            "8/chat-incidents.jsonl",
        ],
        &JournalName::incidents(),
    );
    // These come from another installation, so they are not applied.
    let outage: Vec<Fact> = read_facts(&["8/outage-incidents.jsonl"], &JournalName::incidents());
    assert_eq!(serialized_names(&[facts.clone(), outage].concat()), names(Fact::VARIANTS));
    let mut state = State::default();
    for fact in &facts {
        evolve(&mut state, fact);
    }
    let account = state.account.as_ref().unwrap();
    assert_eq!((account.epoch, state.incidents_total, state.quarantined_total), (1, 3, 1));
    assert_eq!((state.users.len(), state.services.len(), state.policies.len()), (1, 1, 1));
    assert!(state.intakes.is_empty());
    let first = state.incidents.values().next().unwrap();
    assert_eq!(first.title.as_ref(), "disk very full");
    assert_eq!(first.alerts[0].events, 4);
    assert_eq!((state.schedules.len(), state.feeds.len(), state.calendars.len()), (1, 1, 1));
    let schedule = state.schedules.values().next().unwrap();
    assert_eq!((schedule.name.as_ref(), schedule.layers.len(), schedule.overrides.len()), ("Nights", 2, 1));
    assert_eq!((state.audit.iter().count(), state.audit_total), (2, 2));
    assert_eq!((state.webhooks.len(), state.business_services.len(), state.tags.len()), (1, 1, 1));
    assert!(first.conference_bridge.is_some());
    assert_eq!(
        (state.incident_channels.len(), state.incident_of_conversation("C1")),
        (1, Some(first.number))
    );
    let restored = snapshot::restore(snapshot::records(&state));
    assert_eq!(restored, state);
}

#[test]
fn incident_snapshots_are_readable() {
    let mut records = lines("snapshot-incidents.jsonl");
    records.extend(lines("schedules-snapshot.jsonl"));
    records.extend(lines("configured-snapshot.jsonl"));
    records.extend(lines("2/snapshot-incidents.jsonl"));
    records.extend(lines("2/taken-snapshot.jsonl"));
    records.extend(lines("3/links-snapshot.jsonl"));
    records.extend(lines("6/answers-snapshot.jsonl"));
    records.extend(lines("6/production-snapshot.jsonl"));
    records.extend(lines("6/team-snapshot.jsonl"));
    records.extend(lines("7/format-snapshot.jsonl"));
    records.extend(lines("7/history-snapshot.jsonl"));
    records.extend(lines("8/format-snapshot.jsonl"));
    records.extend(lines("8/outage-snapshot.jsonl"));
    records.extend(lines("8/sources-snapshot.jsonl"));
    records.extend(lines("8/chat-snapshot.jsonl"));
    let parsed: Vec<snapshot::Record> = records.iter().map(|line| parse(line)).collect();
    let reencoded: Vec<Value> = parsed.iter().map(stored).collect();
    let before: Vec<Value> = records.iter().map(|line| parse(line)).collect();
    assert_eq!(reencoded, before);
    let state = snapshot::restore(parsed.into_iter());
    assert_eq!((state.incidents_total, state.incidents.len(), state.users.len()), (3, 3, 1));
    assert_eq!((state.schedules.len(), state.round_robin.len(), state.feeds.len()), (1, 1, 1));
    assert_eq!(state.incident_of_conversation("C1").map(|number| number.get()), Some(1));
    assert_eq!(state.late_updates[&1].message.as_ref(), "the cause was DNS");
    let deleted = state.resolve_schedule_by_id("PSCHED1".parse().unwrap()).unwrap();
    let former = deleted.on_call(Timestamp::from_millis(1_798_450_000_000)).unwrap().user;
    assert_eq!(state.user_name(former).map(|name| &**name), Some("Former User"));
    assert_eq!(state.absences.of(*state.users.keys().next().unwrap()).len(), 1);
}

#[test]
fn notify_facts_are_readable() {
    let files = [
        "notify.jsonl",
        "more-notify.jsonl",
        "2/notify.jsonl",
        "4/answers-notify.jsonl",
        "4/checks-notify.jsonl",
        "6/answers-notify.jsonl",
        "6/windows-notify.jsonl",
        "8/paging-notify.jsonl",
        "8/outage-notify.jsonl",
    ];
    let facts: Vec<notify::Fact> = read_facts(&files, &JournalName::notify());
    assert_eq!(serialized_names(&facts), variant_names("src/domain/notify/fact.rs", "Fact"));
    assert_eq!(
        notify::Fact::VARIANTS.iter().map(|name| (*name).to_owned()).collect::<BTreeSet<_>>(),
        serialized_names(&facts)
    );
}

/// The golden file lists its records in the order in which the state writes them.
#[test]
fn notify_snapshots_are_readable() {
    let read = |lines: &[String]| -> notify::state::State {
        notify::snapshot::restore(lines.iter().map(|line| parse(line)))
    };
    let write = |state: &notify::state::State| -> Vec<Value> {
        notify::snapshot::records(state).map(|record| stored(&record)).collect()
    };
    let records = lines("4/answers-snapshot-notify.jsonl");
    let state = read(&records);
    assert_eq!((state.pages.len(), state.notifications.len(), state.awaited_reports.len()), (3, 1, 2));
    let before: Vec<Value> = records.iter().map(|line| parse(line)).collect();
    assert_eq!(write(&state), before);
    // The record below is in an earlier format, in which a bundling window held back every notification.
    let window = r#"{"Window":[["email","PUJ8JN8"],1795304352000]}"#;
    let state = read(&[window.to_owned()]);
    assert_eq!(state.bundle_windows.len(), 2);
    assert!(write(&state).contains(&serde_json::from_str(window).unwrap()));
    let sent = lines("8/outage-snapshot-notify.jsonl");
    assert!(write(&read(&sent)).contains(&parse(&sent[0])));
}

#[test]
fn commands_are_readable() {
    let commands: Vec<Command> = [
        "commands.jsonl",
        "more-commands.jsonl",
        "schedules-commands.jsonl",
        "configured-commands.jsonl",
        "owned-commands.jsonl",
        "2/commands.jsonl",
        "3/links-commands.jsonl",
        "4/contacts-commands.jsonl",
        "4/objects-commands.jsonl",
        "4/webhooks-commands.jsonl",
        "4/answers-commands.jsonl",
        "5/moving-in-commands.jsonl",
        "6/consent-commands.jsonl",
        "6/answers-commands.jsonl",
        "6/production-commands.jsonl",
        "6/team-commands.jsonl",
        "6/app-commands.jsonl",
        "7/credentials-commands.jsonl",
        "7/catalog-commands.jsonl",
        "7/response-commands.jsonl",
        "8/archived-commands.jsonl",
        "8/outage-commands.jsonl",
        "8/users-commands.jsonl",
        "8/sources-commands.jsonl",
        "8/expected-commands.jsonl",
        "8/chat-commands.jsonl",
    ]
    .iter()
    .flat_map(|file| lines(file))
    .map(|line| parse(&line))
    .collect();
    let operations: Vec<_> = commands.iter().map(|command| &command.operation).collect();
    assert_eq!(serialized_names(&operations), names(Operation::VARIANTS));
}

#[test]
fn chat_commands_cover_every_incident_channel_change() {
    let mut changes = Vec::new();
    for line in lines("8/chat-commands.jsonl") {
        if let Operation::ChangeIncidentChannel { change, .. } = parse::<Command>(&line).operation {
            changes.push(change);
        }
    }
    let variants = variant_names("src/domain/notification/incident_channel.rs", "IncidentChannelChange");
    assert_eq!(serialized_names(&changes).len(), variants.len());
}

#[test]
fn golden_notices_deserialize_and_cover_every_variant() {
    let notices: Vec<Notice> = [
        "6/team-notices.jsonl",
        "7/credentials-notices.jsonl",
        "7/response-notices.jsonl",
        "7/history-notices.jsonl",
        "8/cover-notices.jsonl",
        "8/teams-notices.jsonl",
    ]
    .into_iter()
    .flat_map(lines)
    .map(|line| parse(&line))
    .collect();
    assert_eq!(
        serialized_names(&notices).len(),
        variant_names("src/domain/notification/notice.rs", "Notice").len()
    );
}

#[test]
fn intake_journals_are_readable() {
    let batch = fs::read(golden_dir().join("events.bin")).unwrap();
    let events: Vec<_> = intake_journal::records(&batch).map(Result::unwrap).collect();
    assert_eq!(events.len(), 6);
    for event in &events {
        assert_eq!(event.head.len, event.body.len());
        events_v2::read(event.body, None, event.head.routing_key.is_some()).unwrap();
    }
    let mut reencoded = Vec::new();
    for event in &events {
        intake_journal::encode(&event.head, event.body, &mut reencoded);
    }
    assert_eq!(reencoded, batch);
    for line in lines("index.jsonl") {
        serde_json::from_str::<IntakeRegistration>(&line).unwrap();
    }
}

#[test]
fn format_8_privacy_fields_are_reencoded_unchanged() {
    assert_eq!(read_facts::<Fact>(&["8/privacy-incidents.jsonl"], &JournalName::incidents()).len(), 3);
}
