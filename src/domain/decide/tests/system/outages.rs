//! Tests of what the database has after servers have worked without it.

mod archived;
mod configuration;
mod delayed_commands;
mod groups;
mod pages;
mod properties;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::command::stored_object::StoredObject;
use crate::command::{IncidentChange, Operation, ServiceChange, StatusChange};
use crate::decide::input::Input;
use crate::decide::outage::{Change, ChangeKey, LocalState, Revision, SyncPoint, check_operation, merge};
use crate::decide::tests::notifications::webhook_events::subscription;
use crate::decide::tests::script_steps::key_of;
use crate::decide::tests::world::World;
use crate::event::{Event, EventAction, EventAddress, Severity};
use crate::evolve::{evolve, snapshot};
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::event_type::{EventType, IncidentEvent};
use crate::incident::{Incident, LogEntryKind, ResolveReason, Status};
use crate::notification::purpose::Purpose;
use crate::notification::webhook::Scope;
use crate::service::heartbeat::{Ping, PingKind};
use crate::service::{Grouping, UrgencyRule};
use crate::user::Urgency;

const LIVE_INTAKE: u128 = 1;

/// A server without the database.
struct Server {
    state: LocalState,
    changes: BTreeMap<ChangeKey, Change>,
    events: Vec<Input>,
}

struct Outage {
    world: World,
    servers: BTreeMap<&'static str, Server>,
    notes: usize,
    pages_in_recovery: usize,
    notices_in_recovery: usize,
    events_in_recovery: Vec<EventType>,
}

impl Outage {
    fn new() -> Self {
        let mut world = World::new();
        for node in ["a", "b", "c"] {
            world.accepts(None, Operation::ReserveNumbers { node: node.into(), highest: None });
        }
        Self {
            world,
            servers: BTreeMap::new(),
            notes: 0,
            pages_in_recovery: 0,
            notices_in_recovery: 0,
            events_in_recovery: Vec::new(),
        }
    }

    fn change_service(&mut self, change: ServiceChange) {
        self.world
            .accepts(None, Operation::UpdateService { id: self.world.service, change: Box::new(change) });
    }

    fn group_alerts(&mut self) {
        self.change_service(ServiceChange {
            grouping: Some(Some(Grouping::Time(None))),
            ..ServiceChange::default()
        });
    }

    fn follow_severity(&mut self) {
        self.change_service(ServiceChange {
            urgency_rule: Some(UrgencyRule::SeverityBased),
            ..ServiceChange::default()
        });
    }

    fn subscribe(&mut self, events: &[&str]) {
        let webhook = subscription(Scope::Account, events);
        evolve(&mut self.world.state, &Fact::ObjectSaved(Box::new(StoredObject::Webhook(webhook))));
    }

    /// Runs steps such as `a trigger`, ten seconds apart. `db` is a server that has the database. `cut` cuts off `a`,
    /// `b` and `c`, which exchange changes only in a step such as `a tells b`.
    fn run(&mut self, script: &str) {
        for step in script.split("; ") {
            self.world.now = self.world.now.plus(Duration::from_secs(10));
            match step.split(' ').collect::<Vec<_>>()[..] {
                ["cut"] => self.cut_off(&["a", "b", "c"]),
                ["cut", node] => self.cut_off(&[node]),
                [node, "recover"] => self.recover(node),
                [node, "tells", peer] => self.send_changes(node, peer),
                [node, action] => self.act(node, action, "disk"),
                [node, action, key] => self.act(node, action, key),
                _ => panic!("unknown step: {step}"),
            }
        }
    }

    fn cut_off(&mut self, nodes: &[&str]) {
        let at = self.world.now;
        let synced = SyncPoint {
            position: at.as_millis().unsigned_abs(),
            notify_position: 0,
            revision: Revision::of(&self.world.state),
            at,
        };
        let known = LocalState::new(Arc::new(self.world.state.clone()), Arc::default(), synced);
        for (node, random) in [("a", 1 << 20), ("b", 2 << 20), ("c", 3 << 20)] {
            if nodes.contains(&node) {
                let state = known.detach(node, at, random);
                self.servers.insert(node, Server { state, changes: BTreeMap::new(), events: Vec::new() });
            }
        }
    }

    fn act(&mut self, node: &str, action: &str, key: &str) {
        let world = &mut self.world;
        let server = self.servers.get_mut(node);
        let state = server.as_ref().map_or(&world.state, |server| &server.state.incidents);
        let open =
            state.open_alerts.iter().find(|((_, open), _)| open.as_str() == key).map(|(_, number)| *number);
        let open = open.or(state.open_keys.values().next().copied());
        let intake = if server.is_some() { node.as_bytes()[0].into() } else { LIVE_INTAKE };
        let inputs = match (action, open) {
            ("trigger" | "resolve", _) => {
                vec![world.event(action.parse().unwrap(), key, intake, Duration::ZERO)]
            }
            ("typo", _) => {
                let Input::Event(event) = world.event(EventAction::Trigger, key, intake, Duration::ZERO)
                else {
                    unreachable!()
                };
                vec![Input::Event(Event { routing_key: "f".repeat(32).parse().unwrap(), ..event })]
            }
            ("warn", _) => {
                let mut input = world.event(EventAction::Trigger, key, intake, Duration::ZERO);
                let Input::Event(Event { digest: Some(digest), .. }) = &mut input else { unreachable!() };
                digest.severity = Severity::Warning;
                vec![input]
            }
            ("ping" | "fail", _) => {
                let kind = if action == "ping" { PingKind::Success } else { PingKind::Fail };
                let address = EventAddress { intake: world.id(), seq: 0, index: 0 };
                vec![Input::Ping(Ping { key: key_of(key), kind, at: world.now, address, detail: None })]
            }
            ("undo", _) => vec![world.command(Some("ann"), Operation::Undo)],
            ("timeout", _) => {
                world.now = world.now.plus(Duration::from_mins(30));
                Vec::new()
            }
            ("wait", _) | (_, None) => Vec::new(),
            ("note", Some(incident)) => {
                self.notes += 1;
                vec![world.command(
                    Some("ann"),
                    Operation::AddNote { incident, content: self.notes.to_string().into() },
                )]
            }
            ("snooze", Some(number)) => {
                let snooze = Operation::Snooze {
                    incidents: vec![number],
                    duration: Duration::from_mins(20),
                    if_open: false,
                };
                vec![world.command(Some("ann"), snooze)]
            }
            ("lower" | "raise", Some(number)) => {
                let urgency = Some(if action == "lower" { Urgency::Low } else { Urgency::High });
                let change = IncidentChange { urgency, ..IncidentChange::of(number) };
                vec![world.command(Some("ann"), Operation::UpdateIncidents(vec![change]))]
            }
            ("escalate", Some(number)) => {
                let change = IncidentChange { escalation_level: Some(2), ..IncidentChange::of(number) };
                vec![world.command(Some("ann"), Operation::UpdateIncidents(vec![change]))]
            }
            (_, Some(number)) => {
                let status =
                    Some(if action == "ack" { StatusChange::Acknowledged } else { StatusChange::Resolved });
                let change = IncidentChange { status, ..IncidentChange::of(number) };
                vec![world.command(Some("ann"), Operation::UpdateIncidents(vec![change]))]
            }
        };
        let Some(server) = server else { return drop(world.decide(&inputs)) };
        let step = server.state.decide(&inputs, &[], world.now, true);
        server.state = step.state;
        server.changes.extend(step.changes.into_iter().map(|change| (change.key(), change)));
        server.events.extend(inputs.into_iter().filter(|input| matches!(input, Input::Event(_))));
    }

    fn send_changes(&mut self, from: &str, to: &str) {
        let mut changes = Vec::from_iter(self.servers[from].changes.values().cloned());
        if let Some(peer) = self.servers.get(to) {
            changes.extend(self.servers[from].state.missed_by(peer.state.synced));
        }
        Change::sort(&mut changes);
        for change in &changes {
            let Some(server) = self.servers.get_mut(to) else {
                self.world.state = merge(&self.world.state, change, &[], self.world.now).state;
                continue;
            };
            let step = server.state.merge(change, self.world.now);
            server.state = step.state;
            server.changes.extend(step.changes.into_iter().map(|change| (change.key(), change)));
        }
    }

    fn recover(&mut self, node: &str) {
        let Some(server) = self.servers.remove(node) else { return };
        let world = &mut self.world;
        let mut changes = Vec::from_iter(server.changes.into_values());
        Change::sort(&mut changes);
        let mut facts = Vec::new();
        for change in &changes {
            let decision = merge(&world.state, change, &[], world.now);
            facts.extend(decision.facts);
            world.state = decision.state;
        }
        for change in &changes {
            assert_eq!(
                merge(&world.state, change, &[], world.now).facts,
                [],
                "a repeated merge should do nothing"
            );
        }
        assert!(snapshot::restore(snapshot::records(&world.state)) == world.state, "an index is wrong");

        let intake = world.id();
        let mut replay =
            vec![Input::IntakeRegistered { intake, process: Uuid::nil(), at: world.now, is_replay: true }];
        replay.extend(server.events);
        for input in &mut replay {
            if let Input::Event(event) = input {
                event.address.intake = intake;
            }
        }
        facts.extend(world.decide(&replay));
        for fact in facts {
            match &fact {
                Fact::UserPaged(paged) if matches!(paged.purpose, Purpose::Notice(_)) => {
                    self.notices_in_recovery += 1
                }
                Fact::UserPaged(_) => self.pages_in_recovery += 1,
                _ => {}
            }
            let Fact::EventsPublished { events, .. } = fact else { continue };
            for published in events {
                if let Purpose::Event(event) = published.1 {
                    self.events_in_recovery.push(event.what);
                }
            }
        }
    }

    /// Describes each incident's status, level and number of triggers.
    fn incidents(&self) -> String {
        let describe = |incident: &Arc<Incident>| {
            let status = match incident.status {
                Status::Resolved { reason: ResolveReason::Merged { into }, .. } => format!("in #{into}"),
                Status::Triggered => format!("level {}", incident.escalation.level),
                Status::Acknowledged if incident.snoozed => "snoozed".to_owned(),
                _ => incident.status.as_str().to_owned(),
            };
            format!(
                "#{} {status} x{}",
                incident.number,
                incident.alerts.first().map_or(0, |alert| alert.events)
            )
        };
        self.world.state.incidents.values().map(describe).collect::<Vec<_>>().join(", ")
    }
}

#[test]
fn recovery_pages_only_for_what_nobody_has_seen() {
    for (script, incidents, pages) in [
        ("cut; a trigger; a trigger", "#101 level 1 x2", 0),
        ("db trigger; cut; a timeout", "#1 level 2 x1", 0),
        ("cut; a trigger; a ack; a trigger", "#101 acknowledged x2", 0),
        ("cut; a trigger; a close", "#101 resolved x1", 0),
        ("cut; a trigger; a resolve; a trigger; a ack", "#101 resolved x1, #111 acknowledged x1", 0),
        ("db trigger; cut; a trigger; b trigger; db trigger", "#1 level 1 x4", 0),
        ("db trigger; cut; a ack; b timeout", "#1 acknowledged x1", 0),
        ("db trigger; cut; b ack; a timeout", "#1 acknowledged x1", 0),
        ("db trigger; cut; a close; b ack", "#1 resolved x1", 0),
        ("cut; a trigger; b trigger; b ack", "#101 in #102 x1, #102 acknowledged x1", 0),
        ("cut; a trigger; b trigger; a close", "#101 resolved x1, #102 resolved x1", 0),
        ("cut; a trigger; b resolve", "#101 resolved x1", 0),
        ("cut; a trigger; db resolve", "#101 resolved x1", 0),
        ("cut; a trigger; a close; b trigger", "#101 resolved x1, #102 level 1 x1", 0),
        ("db trigger; cut; a close; db trigger", "#1 level 1 x2", 1),
        ("cut; a trigger; b trigger; b ack; a escalate", "#101 level 2 x1, #102 in #101 x1", 0),
        ("db trigger; db ack; cut; a close; db trigger", "#1 level 1 x2", 1),
        ("db trigger; db ack; cut; a resolve; db trigger", "#1 level 1 x2", 1),
        ("db trigger; db ack; cut; db close; a trigger", "#1 resolved x1, #2 level 1 x1", 1),
        ("db trigger; cut; a snooze; b ack", "#1 snoozed x1", 0),
        ("db trigger; cut; b snooze; a ack", "#1 snoozed x1", 0),
        ("db trigger; cut; a snooze; b ack; a timeout", "#1 level 1 x1", 0),
        ("cut; a trigger; b trigger; a snooze; b ack", "#101 in #102 x1, #102 snoozed x1", 0),
        ("db trigger; cut; a close; a trigger; b close", "#1 resolved x1, #101 level 1 x1", 0),
        ("db trigger; cut; b close; b trigger; a close", "#1 resolved x1, #102 level 1 x1", 0),
        ("db trigger; cut; a resolve; a trigger; db close", "#1 resolved x1, #101 level 1 x1", 0),
        (
            "cut; a trigger; b trigger; a close; a trigger; b close",
            "#101 resolved x1, #102 resolved x1, #111 level 1 x1",
            0,
        ),
        (
            "cut; a trigger; b trigger; b close; b trigger; a close",
            "#101 resolved x1, #102 resolved x1, #112 level 1 x1",
            0,
        ),
        // The database keeps #101, and `b` keeps #102.
        (
            "cut; a trigger; b trigger; a tells db; b tells db; b timeout; a tells b",
            "#101 level 2 x1, #102 in #101 x1",
            1,
        ),
        (
            "db trigger; cut; a resolve; a trigger; b trigger; a tells b; b tells a",
            "#1 level 1 x2, #101 in #1 x1",
            0,
        ),
        ("db trigger; cut; a snooze; db timeout; db ack", "#1 acknowledged x1", 0),
        ("db trigger; cut; b trigger; c resolve; c tells a", "#1 resolved x2", 0),
        (
            "db trigger; cut; c resolve; c tells db; a close; b trigger; c tells b; b tells a",
            "#1 resolved x1, #2 level 1 x1",
            1,
        ),
        ("db trigger; cut; a resolve; db trigger; a resolve; b trigger", "#1 resolved x2, #2 level 1 x1", 2),
        (
            "cut; a trigger; b trigger; b ack; a ack; b tells a; b trigger; a tells b",
            "#101 acknowledged x2, #102 in #101 x1",
            0,
        ),
        ("db trigger; cut; b resolve; a trigger; c resolve; c tells b", "#1 resolved x2", 0),
        (
            "db trigger; cut; b resolve; a trigger; b trigger; b resolve; b tells db",
            "#1 resolved x1, #102 resolved x1",
            0,
        ),
        ("cut; a typo; a typo; a close", "#101 resolved x0", 0),
        ("db trigger; cut; a ack; a tells b; b undo", "#1 level 1 x1", 0),
    ] {
        let mut outage = Outage::new();
        outage.run(&format!("{script}; a recover; b recover"));
        assert_eq!((outage.incidents().as_str(), outage.pages_in_recovery), (incidents, pages), "{script}");
    }
}

#[test]
fn response_to_a_warning_does_not_silence_a_critical_alert() {
    for script in [
        "b trigger; a ack",
        "b trigger; a snooze",
        "a ack; b trigger",
        "b trigger; a warn; a ack",
        "b trigger; a raise; a lower; a ack",
    ] {
        for first in ["a", "b"] {
            let mut outage = Outage::new();
            outage.follow_severity();
            outage.subscribe(&["acknowledged", "unacknowledged"]);
            outage.run(&format!("db warn; cut; {script}; {first} recover; a recover; b recover"));
            let incident = &outage.world.state.incidents[&IncidentNumber::new(1)];
            let result = (&incident.status, incident.urgency, incident.alerts[0].severity());
            assert_eq!(result, (&Status::Triggered, Urgency::High, Severity::Critical), "{script}; {first}");
            assert_eq!(outage.events_in_recovery, [EventType::Unacknowledged], "{script}; {first}");
        }
    }
}

#[test]
fn trigger_is_not_lost_in_a_duplicate_that_the_database_has_resolved() {
    for exchange in ["a tells b", "b tells db; a tells b"] {
        let mut outage = Outage::new();
        outage.run(&format!(
            "cut; a trigger; db trigger; db close; b trigger; {exchange}; a recover; b recover"
        ));
        assert_eq!(outage.world.state.open_alerts.len(), 1, "{exchange}: {}", outage.incidents());
    }
}

#[test]
fn resolve_of_an_archived_duplicate_still_counts() {
    let mut outage = Outage::new();
    outage.run("cut; db trigger; a trigger; db close");
    let state = &mut outage.world.state;
    let archived = Incident::clone(&state.incidents[&IncidentNumber::new(1)]);
    evolve(state, &Fact::IncidentArchived { number: archived.number, revision: archived.revision });
    let change = outage.servers["a"].state.copy_of(IncidentNumber::new(101)).unwrap();
    *state = merge(state, &change, &[archived], outage.world.now).state;
    assert_eq!(outage.incidents(), "#101 resolved x1");
}

#[test]
fn acknowledgment_of_a_critical_alert_survives_an_urgency_change_on_another_server() {
    for (script, urgency) in [
        ("db warn; cut; a trigger; a ack; b trigger", Urgency::High),
        ("db trigger; cut; a ack; b lower", Urgency::Low),
    ] {
        for first in ["a", "b"] {
            let mut outage = Outage::new();
            outage.follow_severity();
            outage.run(&format!("{script}; {first} recover; a recover; b recover"));
            let incident = &outage.world.state.incidents[&IncidentNumber::new(1)];
            assert_eq!(
                (&incident.status, incident.urgency),
                (&Status::Acknowledged, urgency),
                "{script}; {first}"
            );
        }
    }
}

#[test]
fn delayed_reservation_does_not_release_the_numbers_used_meanwhile() {
    let mut outage = Outage::new();
    outage.run("cut; a trigger x; b trigger y; a recover");
    outage.world.accepts(None, Operation::ReserveNumbers { node: "b".into(), highest: Some(0) });
    outage.run("db trigger z; db ack z; b recover");
    assert_eq!(outage.incidents(), "#101 level 1 x1, #102 level 1 x1, #104 acknowledged x1");
}

#[test]
fn duplicate_that_both_sides_merge_is_logged_once() {
    let mut outage = Outage::new();
    outage.run("cut; a trigger; b trigger; a tells db; b tells db; a tells b; b recover; a recover");
    let entries = outage.world.state.incidents.values().flat_map(|incident| &incident.timeline);
    let merges = entries.filter(|entry| {
        matches!(entry.what, LogEntryKind::MergedFrom { .. } | LogEntryKind::Resolved { .. })
    });
    assert_eq!(merges.count(), 2, "expected one entry in each incident");
}

#[test]
fn subscribers_get_the_status_again_if_their_last_event_was_overruled() {
    for (script, expected) in [
        ("a close; b ack", &[EventType::Resolved][..]),
        ("b ack; a timeout", &[EventType::Acknowledged]),
        // Nothing is delivered in these tests, so the acknowledgment could still arrive last.
        ("a ack; b close", &[EventType::Resolved]),
        ("a ack; a close", &[]),
    ] {
        let mut outage = Outage::new();
        outage.subscribe(&["acknowledged", "resolved"]);
        outage.run(&format!("db trigger; cut; {script}; a recover; b recover"));
        assert_eq!(outage.events_in_recovery, expected, "{script}");
    }
}

#[test]
fn webhook_event_finds_its_note_after_timelines_are_merged() {
    let mut outage = Outage::new();
    outage.run("db trigger; cut; a note; b note");
    let number = IncidentNumber::new(1);
    let local = Arc::clone(&outage.servers["b"].state.incidents.incidents[&number]);
    let (entry, note) = local.log_entries().last().unwrap();
    let event = IncidentEvent { what: EventType::Annotated, entry, part: 0, at: Some(note.at) };
    outage.run("a recover; b recover");
    assert_eq!(event.find_entry(&outage.world.state.incidents[&number]), Some((entry + 1, note)));
}

#[test]
fn normal_numbering_skips_the_numbers_of_a_server_that_is_still_cut_off() {
    let mut outage = Outage::new();
    outage.run("cut; a trigger x; b trigger y; a recover; db trigger z; b recover");
    assert_eq!(outage.incidents(), "#101 level 1 x1, #102 level 1 x1, #104 level 1 x1");
    assert_eq!(outage.world.state.incidents_opened(), 3);
}

#[test]
fn configuration_cannot_change_without_the_database() {
    let world = World::new();
    let rejection = check_operation(&world.state, None, &Operation::DeleteService { id: world.service });
    assert!(rejection.unwrap_err().contains("the database is unavailable"));
}
