//! Tests of what the database has after servers have worked without it.

mod archived;
mod configuration;
mod delayed_commands;
mod groups;
mod merges;
mod pages;
mod properties;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use uuid::Uuid;

use crate::command::stored_object::StoredObject;
use crate::command::{IncidentChange, Operation, ServiceChange, StatusChange};
use crate::decide::input::Input;
use crate::decide::outage::{Change, ChangeKey, LocalState, Revision, SyncPoint, check_operation, merge};
use crate::decide::tests::notifications::webhook_events::subscription;
use crate::decide::tests::script_steps::key_of;
use crate::decide::tests::world::World;
use crate::event::source_order::SourceOrder;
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

impl Server {
    fn decide(&mut self, inputs: Vec<Input>, now: Timestamp) {
        let step = self.state.decide(&inputs, &[], now, true);
        self.state = step.state;
        self.changes.extend(step.changes.into_iter().map(|change| (change.key(), change)));
        self.events.extend(inputs.into_iter().filter(|input| matches!(input, Input::Event(_))));
    }
}

struct Outage {
    world: World,
    servers: BTreeMap<&'static str, Server>,
    /// Whether events carry their order, as those from Alertmanager do.
    is_source_ordered: bool,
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
            is_source_ordered: false,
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
                let mut input = world.event(action.parse().unwrap(), key, intake, Duration::ZERO);
                if let Input::Event(event) = &mut input
                    && self.is_source_ordered
                {
                    Arc::make_mut(event.options.get_or_insert_default()).order =
                        Some(SourceOrder::Changed(world.now));
                }
                vec![input]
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
            ("ping" | "start" | "fail", _) => {
                let kind = match action {
                    "ping" => PingKind::Success,
                    "start" => PingKind::Start,
                    _ => PingKind::Fail,
                };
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
        server.decide(inputs, world.now);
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
