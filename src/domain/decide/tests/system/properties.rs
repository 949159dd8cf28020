//! Property tests that check invariants over random inputs.

use std::collections::BTreeSet;
use std::time::Duration;

use proptest::prelude::*;
use uuid::Uuid;

use crate::command::{NewIncident, Operation, StatusChange};
use crate::decide::decide;
use crate::decide::input::{Input, Poison};
use crate::decide::tests::paging::page_outcome::{message_command, settle};
use crate::decide::tests::script::change;
use crate::decide::tests::world::{World, key};
use crate::event::{DedupKey, EventAction, EventAddress};
use crate::evolve::snapshot::{Record, records, restore};
use crate::fact::Fact;
use crate::id::{IncidentNumber, IntegrationId, UserId};
use crate::incident::{Incident, LogEntryKind, PageState, Status};
use crate::state::State;
use crate::user::Urgency;

#[derive(Clone, Debug)]
pub(crate) enum Step {
    Event(EventAction, u8, u128, u64),
    Status(u64, StatusChange),
    Assign(u64, u8),
    Level(u64, u8),
    CreateIncident(Option<u8>),
    Note(u64),
    Snooze(u64, u64),
    Merge(u64, u64),
    Urgency(u64, bool),
    Undo(u8),
    /// A user's action on an incident, such as requesting a responder. The remaining fields select the incident
    /// number, the user, and the timeline entry that the action applies to.
    User(UserStep, u64, u8, u32),
    Settle(usize, bool, bool),
    Message(u8, usize),
    DropContacts(u8),
    DeleteUser(u8),
    DeleteService,
    Archive(u64),
    Poison(bool),
    Restored,
    Wait(u64),
    /// Starts a new batch.
    NewBatch,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum UserStep {
    RequestResponder,
    Join,
    Decline,
    CancelResponders,
    Subscribe,
    Unsubscribe,
    UpdateStatus,
    Edit,
    Delete,
    Link,
    Unlink,
}

fn event() -> impl Strategy<Value = Step> {
    let action = prop_oneof![
        3 => Just(EventAction::Trigger),
        1 => Just(EventAction::Acknowledge),
        2 => Just(EventAction::Resolve),
    ];
    (action, 0..3u8, 1..3u128, 0..6u64)
        .prop_map(|(action, key, intake, late)| Step::Event(action, key, intake, late))
}

fn incident_command() -> impl Strategy<Value = Step> {
    let status = prop_oneof![
        Just(StatusChange::Triggered),
        Just(StatusChange::Acknowledged),
        Just(StatusChange::Resolved),
    ];
    prop_oneof![
        (1..6u64, status).prop_map(|(number, status)| Step::Status(number, status)),
        (1..6u64, 0..4u8).prop_map(|(number, user)| Step::Assign(number, user)),
        (1..6u64, 1..4u8).prop_map(|(number, level)| Step::Level(number, level)),
        proptest::option::of(0..2u8).prop_map(Step::CreateIncident),
        (1..6u64).prop_map(Step::Note),
        (1..6u64, 0..3_000u64).prop_map(|(number, seconds)| Step::Snooze(number, seconds)),
        (1..6u64, 1..6u64).prop_map(|(into, source)| Step::Merge(into, source)),
        (1..6u64, any::<bool>()).prop_map(|(number, high)| Step::Urgency(number, high)),
        (0..3u8).prop_map(Step::Undo),
    ]
}

fn user_step() -> impl Strategy<Value = Step> {
    use UserStep::{
        CancelResponders, Decline, Delete, Edit, Join, Link, RequestResponder, Subscribe, Unlink,
        Unsubscribe, UpdateStatus,
    };
    let all = vec![
        RequestResponder,
        Join,
        Decline,
        CancelResponders,
        Subscribe,
        Unsubscribe,
        UpdateStatus,
        Edit,
        Delete,
        Link,
        Unlink,
    ];
    (proptest::sample::select(all), 1..6u64, 0..4u8, 0..12u32)
        .prop_map(|(action, number, user, entry)| Step::User(action, number, user, entry))
}

fn rare_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..4u8).prop_map(Step::DropContacts),
        2 => (0..4u8).prop_map(Step::DeleteUser),
        1 => Just(Step::DeleteService),
        4 => (1..6u64).prop_map(Step::Archive),
        2 => any::<bool>().prop_map(Step::Poison),
        1 => Just(Step::Restored),
    ]
}

pub(crate) fn steps() -> impl Strategy<Value = Vec<Step>> {
    let settle = (0..4usize, any::<bool>(), any::<bool>());
    let step = prop_oneof![
        8 => event(),
        5 => incident_command(),
        2 => user_step(),
        4 => settle.prop_map(|(page, reached, unknown)| Step::Settle(page, reached, unknown)),
        2 => (0..3u8, 0..4usize).prop_map(|(kind, page)| Step::Message(kind, page)),
        1 => rare_step(),
        3 => (0..3_000u64).prop_map(Step::Wait),
        6 => Just(Step::NewBatch),
    ];
    proptest::collection::vec(step, 0..60)
}

/// A setup script that enables the timeouts and defines a three-level policy. The policy repeats once, and its
/// second level is empty.
const BUSY: &str = "ack-timeout 10m; auto-resolve 5h; reminders 4m; reopen 20m; hours 9 17; hand-over; policy ann,bob 10m / nobody 5m / cid 10m x1";

fn busy_world() -> World {
    crate::decide::tests::script::run(BUSY).0
}

fn inputs(world: &mut World, step: &Step) -> Vec<Input> {
    let names = ["eve", "ann", "bob", "cid"];
    let pages: Vec<_> = world
        .state
        .incidents
        .values()
        .flat_map(|incident| incident.escalation.pages.iter().map(|page| (incident.number, page.clone())))
        .collect();
    let update = |world: &mut World, change| {
        vec![world.command(Some("ann"), Operation::UpdateIncidents(vec![change]))]
    };
    match *step {
        Step::Event(action, key, intake, late) => {
            vec![world.event(action, &key.to_string(), intake, Duration::from_secs(late))]
        }
        Step::Status(number, status) => {
            let mut change = change(number);
            change.status = Some(status);
            update(world, change)
        }
        Step::Assign(number, user) => {
            let mut change = change(number);
            change.assignees = Some(vec![world.user(names[usize::from(user)])]);
            update(world, change)
        }
        Step::Level(number, level) => {
            let mut change = change(number);
            change.escalation_level = Some(level);
            update(world, change)
        }
        Step::CreateIncident(key) => {
            let new = new_incident(world, key);
            vec![world.command(None, Operation::CreateIncident(Box::new(new)))]
        }
        Step::Note(number) => {
            let operation =
                Operation::AddNote { incident: IncidentNumber::new(number), content: "looking".into() };
            vec![world.command(Some("bob"), operation)]
        }
        Step::Undo(user) => vec![world.command(Some(names[usize::from(user) + 1]), Operation::Undo)],
        Step::Snooze(number, seconds) => {
            let incidents = vec![IncidentNumber::new(number)];
            let duration = Duration::from_secs(seconds);
            vec![
                world.command(
                    Some("ann"),
                    Operation::Snooze { incidents, duration, if_open: number % 2 == 0 },
                ),
            ]
        }
        Step::Merge(into, source) => {
            let sources = vec![IncidentNumber::new(source)];
            vec![world.command(Some("ann"), Operation::Merge { into: IncidentNumber::new(into), sources })]
        }
        Step::Urgency(number, high) => {
            let mut change = change(number);
            change.urgency = Some(if high { Urgency::High } else { Urgency::Low });
            update(world, change)
        }
        Step::User(action, number, user, entry) => {
            let name = names[usize::from(user)];
            let operation = user_operation(action, IncidentNumber::new(number), world.user(name), entry);
            vec![world.command(Some(name), operation)]
        }
        Step::Settle(page, reached, unknown) => {
            pages.get(page).map_or(vec![], |(number, page)| settle(world, *number, page, reached, unknown))
        }
        Step::Message(kind, page) => message_command(world, kind, pages.get(page)),
        Step::DropContacts(user) => {
            world.drop_contacts(names[usize::from(user)]);
            vec![]
        }
        Step::DeleteUser(user) => {
            let operation = Operation::DeleteUser { id: world.user(names[usize::from(user)]) };
            vec![world.command(None, operation)]
        }
        Step::DeleteService => {
            let operation = Operation::DeleteService { id: world.service };
            vec![world.command(None, operation)]
        }
        Step::Archive(number) => {
            let number = IncidentNumber::new(number);
            let revision = world.state.incidents.get(&number).map_or(0, |incident| incident.revision);
            vec![Input::Archived { number, revision }]
        }
        Step::Poison(known) => vec![Input::Poison(Poison {
            trigger: None,
            needs_last_resort: false,
            address: EventAddress { intake: Uuid::from_u128(1), seq: 1, index: 0 },
            command_id: (!known).then(|| Uuid::from_u128(77)),
            routing_key: known.then(key),
            reason: "it broke".into(),
        })],
        Step::Restored => vec![Input::Restored],
        Step::Wait(_) | Step::NewBatch => vec![],
    }
}

fn user_operation(action: UserStep, incident: IncidentNumber, user: UserId, entry: u32) -> Operation {
    let users = vec![user];
    let none = Vec::new();
    match action {
        UserStep::RequestResponder => {
            Operation::RequestResponders { incident, message: "help".into(), users, policies: vec![] }
        }
        UserStep::Join => Operation::ReplyToRequest { incident, joined: true },
        UserStep::Decline => Operation::ReplyToRequest { incident, joined: false },
        UserStep::CancelResponders => Operation::CancelResponders { incident, users: none },
        UserStep::Subscribe => Operation::ChangeSubscribers { incident, add: users, remove: none },
        UserStep::Unsubscribe => Operation::ChangeSubscribers { incident, add: none, remove: users },
        UserStep::UpdateStatus => {
            Operation::UpdateStatus { incident, subject: "".into(), message: "soon".into() }
        }
        UserStep::Edit => Operation::EditNote { incident, entry, content: "better".into() },
        UserStep::Delete => Operation::DeleteNote { incident, entry },
        UserStep::Link => {
            Operation::AddLink { incident, href: format!("https://wiki/{entry}").into(), text: "".into() }
        }
        UserStep::Unlink => Operation::RemoveLink { incident, entry },
    }
}

fn new_incident(world: &World, key: Option<u8>) -> NewIncident {
    NewIncident {
        title: "by hand".into(),
        service: world.service,
        urgency: None,
        priority: None,
        details: None,
        incident_key: key.map(|key| DedupKey::new(key.to_string())),
        assignees: vec![],
        policy: None,
        conference_bridge: None,
    }
}

/// Runs the steps and checks the invariants after each batch.
pub(crate) fn run(steps: &[Step]) -> World {
    run_in(busy_world(), steps)
}

/// Like `run`, but with auto-pause, grouping and a maintenance window.
pub(crate) fn run_held(steps: &[Step]) -> World {
    let holds = "auto-pause 3m; group time 30m; window 20m 70m";
    run_in(crate::decide::tests::script::run(&format!("{BUSY}; {holds}")).0, steps)
}

fn run_in(mut world: World, steps: &[Step]) -> World {
    let mut batch = Vec::new();
    let mut numbers = 0;
    for step in steps.iter().chain([&Step::NewBatch]) {
        // Steps other than events read the state or need a separate batch, so the pending batch is decided first.
        if !matches!(step, Step::Event(..)) {
            let facts = decide_checked(&mut world, &std::mem::take(&mut batch));
            numbers = check_numbers(numbers, &facts);
        }
        if let Step::Wait(seconds) = step {
            let deadline = world.now.plus(Duration::from_secs(*seconds));
            let facts: Vec<_> = world.wait_until(deadline).into_iter().map(|(_, fact)| fact).collect();
            numbers = check_numbers(numbers, &facts);
            check_state(&world.state);
        }
        batch.extend(inputs(&mut world, step));
    }
    world
}

fn decide_checked(world: &mut World, batch: &[Input]) -> Vec<Fact> {
    assert_eq!(decide(&world.state, batch, world.now), decide(&world.state, batch, world.now));
    let facts = world.decide(batch);
    check_state(&world.state);
    facts
}

/// Checks that incident numbers have no gaps.
fn check_numbers(mut last: u64, facts: &[Fact]) -> u64 {
    for fact in facts {
        if let Fact::IncidentOpened(opened) = fact {
            assert_eq!(opened.number.get(), last + 1);
            last += 1;
        }
    }
    last
}

pub(crate) fn check_state(state: &State) {
    // Every index must be equal to the same index rebuilt from a snapshot.
    assert_eq!(&restore(records(state)), state);
    let mut open = BTreeSet::new();
    for incident in state.incidents.values() {
        for alert in incident.alerts.iter().filter(|alert| alert.is_open()) {
            let key: (IntegrationId, DedupKey) = (alert.integration, alert.dedup_key.clone());
            assert!(incident.is_open(), "an open alert in a closed incident");
            assert!(open.insert(key), "two open incidents have the same dedup key");
        }
        check_incident(state, incident);
    }
    let known = |key: &(IntegrationId, DedupKey)| open.contains(key);
    assert!(state.open_alerts.keys().all(known), "an open alert does not belong to any incident");
    for ((service, key), number) in &state.groups {
        let incident = &state.incidents[number];
        let group = incident.group.as_ref().expect("an incident in the group index should have a group");
        assert!(incident.service == *service && group.keys.contains(key) && incident.is_open());
    }
}

fn check_incident(state: &State, incident: &Incident) {
    let escalates = incident.escalation.next_at.is_some();
    let timers = state.timers.iter().filter(|(_, number, _)| *number == incident.number).count();
    match incident.status {
        Status::Triggered => {
            let pending = incident.escalation.pages.iter().any(|page| page.state == PageState::Pending);
            let quiet = [incident.unacknowledge_at, incident.remind_at, incident.hand_over_at];
            assert!(
                !incident.snoozed && quiet == [None; 3],
                "a triggered incident still has snooze or acknowledgment state: {incident:#?}"
            );
            let is_explained = incident.timeline.iter().any(|entry| {
                matches!(entry.what, LogEntryKind::PathExhausted | LogEntryKind::Assigned { .. })
            });
            let held = incident.hold.is_some();
            assert!(
                !held || !escalates && incident.escalation.pages.is_empty(),
                "a held incident should not page or escalate: {incident:#?}"
            );
            assert!(
                held || escalates || pending || is_explained,
                "nobody is being paged and no reason is recorded: {incident:#?}"
            );
        }
        Status::Acknowledged => {
            assert!(incident.hold.is_none());
            assert!(!escalates && (!incident.snoozed || incident.unacknowledge_at.is_some()));
        }
        Status::Resolved { .. } => {
            assert!(incident.hold.is_none() && incident.group.is_none());
            assert!(!incident.snoozed);
            assert_eq!(timers, 0);
            assert!(incident.assignments.is_empty() && incident.acknowledgements.is_empty());
        }
    }
    let total = incident.log_entries().last().map_or(0, |(index, _)| index + 1);
    assert_eq!(total, incident.log_entries_total());
}

/// Returns the alert keys, incident key and status of each open incident.
fn open(state: &State) -> Vec<(Vec<DedupKey>, Option<DedupKey>, &'static str)> {
    let keys = |incident: &Incident| incident.alerts.iter().map(|alert| alert.dedup_key.clone()).collect();
    let mut open: Vec<_> = state
        .incidents
        .values()
        .filter(|incident| incident.is_open())
        .map(|incident| (keys(incident), incident.incident_key.clone(), incident.status.as_str()))
        .collect();
    open.sort();
    open
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, ..ProptestConfig::default() })]

    #[test]
    fn invariants_hold_for_random_inputs(steps in steps()) {
        run(&steps);
    }

    #[test]
    fn invariants_hold_while_incidents_are_on_hold(steps in steps()) {
        run_held(&steps);
    }

    #[test]
    fn state_is_restored_from_json_snapshot(steps in steps()) {
        let state = run(&steps).state;
        let lines: Vec<String> = records(&state).map(|r| serde_json::to_string(&r).unwrap()).collect();
        let read = lines.iter().map(|line| serde_json::from_str::<Record>(line).unwrap());
        prop_assert_eq!(restore(read), state);
    }

    #[test]
    fn batching_does_not_change_open_incidents(
        steps in proptest::collection::vec(prop_oneof![event(), incident_command()], 0..40)
    ) {
        let mut world = busy_world();
        let batch: Vec<Input> = steps.iter().flat_map(|step| inputs(&mut world, step)).collect();
        let batched = decide(&world.state, &batch, world.now).state;
        let mut one_by_one = world.state.clone();
        for input in &batch {
            one_by_one = decide(&one_by_one, std::slice::from_ref(input), world.now).state;
        }
        prop_assert_eq!(open(&batched), open(&one_by_one));
        prop_assert_eq!(batched.command_results, one_by_one.command_results);
    }

    #[test]
    fn facts_survive_json_serialization(steps in steps()) {
        let mut world = busy_world();
        for step in &steps {
            let batch = inputs(&mut world, step);
            for fact in world.decide(&batch) {
                let text = serde_json::to_string(&fact).unwrap();
                prop_assert_eq!(serde_json::from_str::<Fact>(&text).unwrap(), fact);
            }
        }
    }
}
