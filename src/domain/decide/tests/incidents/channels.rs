//! Tests of incident channels: requests, permissions, limits, names, invitations and recorded progress.

use std::collections::BTreeSet;
use std::time::Duration;

use super::commands::new_incident;
use crate::command::{
    CommandOutput, CommandResult, IncidentChange, NewIncident, NewUser, Operation, PolicyChange, StatusChange,
};
use crate::decide::input::Input;
use crate::decide::tests::world::{START, World, key, new_user};
use crate::event::EventAction;
use crate::evolve::snapshot;
use crate::id::{IncidentNumber, PriorityId, TeamId};
use crate::incident::LogEntryKind;
use crate::notification::incident_channel::{
    AUTOMATIC_MAX, AUTOMATIC_OPEN_MAX, AUTOMATIC_PERIOD, AUTOMATIC_WITHIN, IncidentChannel,
    IncidentChannelChange as Change, OPEN_MAX, SUMMARY_CLAIM, Summary,
};
use crate::user::Role;
use crate::user::team::{Member, TeamChange, TeamRole};

const FIRST: IncidentNumber = IncidentNumber::new(1);
const SECOND: IncidentNumber = IncidentNumber::new(2);
const SERVER: Option<&str> = None;
const CHANGED: CommandResult = CommandResult::Done(CommandOutput::Changed);
const UNCHANGED: CommandResult = CommandResult::Done(CommandOutput::Unchanged);
const URL: &str = "https://chat.example.org/archives/C1";

/// Returns a world in which incident 1, `db is broken`, has paged Ann.
fn with_incident() -> World {
    let mut world = World::new();
    let event = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
    world.decide(&[event]);
    world
}

fn request(incident: IncidentNumber) -> Operation {
    Operation::ChangeIncidentChannel { incident, change: Change::Request }
}

fn step(change: Change) -> Operation {
    Operation::ChangeIncidentChannel { incident: FIRST, change }
}

fn created() -> Change {
    Change::Created { conversation: "C1".into(), name: "inc-1-db-is-broken".into(), url: URL.into() }
}

fn channel(world: &World) -> IncidentChannel {
    IncidentChannel::clone(&world.state.incident_channels[&FIRST])
}

fn priority(world: &World, level: u64) -> PriorityId {
    world.state.account.as_ref().unwrap().id_key.priority(level - 1)
}

fn open_incidents(world: &mut World, count: usize, level: Option<u64>) {
    let priority = level.map(|level| priority(world, level));
    let new = NewIncident { incident_key: None, priority, ..new_incident(world) };
    submit_all(world, Some("eve"), &vec![Operation::CreateIncident(Box::new(new)); count]);
}

/// Submits operations in batches, which is much faster than one at a time.
fn submit_all(world: &mut World, user: Option<&str>, operations: &[Operation]) {
    for chunk in operations.chunks(100) {
        let batch: Vec<Input> =
            chunk.iter().map(|operation| world.command(user, operation.clone())).collect();
        world.decide(&batch);
    }
}

fn request_for_every_incident(world: &mut World, user: Option<&str>) {
    let requests: Vec<Operation> = world.state.incidents.keys().copied().map(request).collect();
    submit_all(world, user, &requests);
}

fn update(world: &mut World, change: IncidentChange) {
    world.accepts(Some("ann"), Operation::UpdateIncidents(vec![change]));
}

fn resolve(world: &mut World, number: IncidentNumber) {
    update(world, IncidentChange { status: Some(StatusChange::Resolved), ..IncidentChange::of(number) });
}

/// Returns the incidents that are due for a channel if P1 and P2 get one automatically.
fn due(world: &World) -> Vec<u64> {
    world.state.incidents_due_for_channel(2, world.now).iter().map(|number| number.get()).collect()
}

/// Returns the names of the users to invite, in alphabetical order.
fn to_invite(world: &World) -> String {
    let users = channel(world).to_invite(&world.state.incidents[&FIRST]);
    let mut names: Vec<&str> = users.into_iter().map(|user| world.name(user)).collect();
    names.sort_unstable();
    names.join(" ")
}

fn create_team(world: &mut World, name: &str, manager: &str) -> TeamId {
    let join = Some(Member { user: world.user(manager), role: TeamRole::Manager });
    let change = TeamChange { name: Some(name.into()), join, ..TeamChange::default() };
    TeamId::from(world.create(Operation::CreateTeam(Box::new(change))))
}

#[test]
fn repeated_requests_share_one_channel() {
    let mut world = with_incident();
    assert_eq!(world.submit(Some("ann"), request(FIRST)), CHANGED);
    let original = channel(&world);
    world.now = START.plus(Duration::from_mins(1));
    assert_eq!(world.submit(Some("ann"), request(FIRST)), UNCHANGED);
    assert_eq!(world.submit(SERVER, request(FIRST)), UNCHANGED);

    assert_eq!(world.submit(Some("cid"), request(FIRST)), CHANGED);
    let requesters = BTreeSet::from([world.user("ann"), world.user("cid")]);
    assert_eq!(channel(&world), IncidentChannel { requesters, ..original });
    assert_eq!(world.state.automatic_channels_left(world.now), AUTOMATIC_MAX);
}

#[test]
fn created_channel_is_linked_from_the_incident_once() {
    let mut world = with_incident();
    world.rejects(SERVER, step(created()), "not found");
    world.accepts(Some("ann"), request(FIRST));
    assert_eq!(world.submit(SERVER, step(created())), CHANGED);
    assert_eq!(world.submit(SERVER, step(created())), UNCHANGED);

    let timeline = world.state.incidents[&FIRST].timeline.iter();
    let links = timeline.filter_map(|entry| match &entry.what {
        LogEntryKind::Linked { href, text } => Some(format!("{text} {href}")),
        _ => None,
    });
    assert_eq!(links.collect::<Vec<_>>(), [format!("#inc-1-db-is-broken {URL}")]);
    assert_eq!(world.state.incident_of_conversation("C1"), Some(FIRST));
    assert_eq!(world.state.incident_of_conversation("C2"), None);
}

#[test]
fn protected_team_accepts_requests_only_from_its_responders_and_paged_users() {
    let mut world = with_incident();
    for (name, role) in [("dan", Role::User), ("mal", Role::User), ("obi", Role::Observer)] {
        let id = world.create(Operation::CreateUser(Box::new(NewUser { role, ..new_user(name) })));
        world.users.push((name.to_owned(), id.into()));
    }
    let payments = create_team(&mut world, "payments", "ann");
    create_team(&mut world, "platform", "mal");
    let change = PolicyChange { teams: Some(vec![payments]), ..PolicyChange::default() };
    world.accepts(SERVER, Operation::UpdatePolicy { id: world.policy, change: Box::new(change) });
    for (name, role) in [("obi", TeamRole::Observer), ("dan", TeamRole::Responder)] {
        let change = TeamChange {
            join: Some(Member { user: world.user(name), role }),
            default_role: Some(TeamRole::Observer),
            ..TeamChange::default()
        };
        world.accepts(SERVER, Operation::UpdateTeam { id: payments, change: Box::new(change) });
    }

    for name in ["obi", "mal"] {
        world.rejects(Some(name), request(FIRST), "change incident #1");
    }
    assert!(world.state.incident_channels.is_empty());
    assert_eq!(world.submit(Some("dan"), request(FIRST)), CHANGED);
    // Joining an existing channel needs the same permission.
    world.rejects(Some("mal"), request(FIRST), "change incident #1");

    let new = NewIncident { assignees: vec![world.user("obi")], ..new_incident(&world) };
    world.accepts(Some("ann"), Operation::CreateIncident(Box::new(new)));
    assert_eq!(world.submit(Some("obi"), request(SECOND)), CHANGED, "a paged observer may respond");
}

#[test]
fn only_the_server_records_progress() {
    let mut world = with_incident();
    world.accepts(Some("ann"), request(FIRST));
    for change in [
        created(),
        Change::ClaimSummary,
        Change::SummaryPosted("1.1".into()),
        Change::Shown("hash".into()),
        Change::Invited(world.user("ann")),
        Change::Failed(Some("missing scope".into())),
        Change::Closed,
        Change::Reopened,
        Change::Archived,
        Change::Forget,
    ] {
        // Ann is the assignee, and Eve owns the account.
        for name in ["ann", "eve"] {
            let result = world.submit(Some(name), step(change.clone()));
            assert!(matches!(result, CommandResult::Rejected(_)), "{name}, {change:?}: {result:?}");
        }
        assert_eq!(world.submit(SERVER, step(change.clone())), CHANGED, "{change:?}");
    }
    assert!(world.state.incident_channels.is_empty());
}

#[test]
fn resolved_incident_gets_no_channel() {
    let mut world = World::new();
    open_incidents(&mut world, 1, Some(1));
    assert_eq!(due(&world), [1]);
    resolve(&mut world, FIRST);
    assert_eq!(due(&world), [0_u64; 0]);
    for user in [Some("ann"), SERVER] {
        world.rejects(user, request(FIRST), "incident #1 is already resolved");
    }
    assert!(world.state.incident_channels.is_empty());
}

#[test]
fn channel_of_a_resolved_incident_can_be_joined_until_it_is_archived() {
    let mut world = with_incident();
    world.accepts(Some("ann"), request(FIRST));
    resolve(&mut world, FIRST);
    assert_eq!(world.submit(Some("cid"), request(FIRST)), CHANGED);
    world.accepts(SERVER, step(Change::Archived));
    world.rejects(Some("bob"), request(FIRST), "incident #1 is already resolved");
}

#[test]
fn request_replaces_an_archived_channel_while_the_incident_is_open() {
    let mut world = with_incident();
    world.accepts(Some("cid"), request(FIRST));
    for change in [created(), Change::Invited(world.user("ann")), Change::Archived] {
        world.accepts(SERVER, step(change));
    }
    world.accepts(Some("bob"), request(FIRST));
    assert!(!channel(&world).is_archived);
    assert_eq!(channel(&world).conversation, None);
    assert_eq!(to_invite(&world), "ann bob");
}

#[test]
fn incident_is_due_for_a_channel_shortly_after_it_reaches_the_priority() {
    let mut world = World::new();
    for level in [Some(2), Some(3), None, Some(1)] {
        open_incidents(&mut world, 1, level);
    }
    assert_eq!(due(&world), [4, 1]);
    world.accepts(SERVER, request(IncidentNumber::new(4)));
    assert_eq!(due(&world), [1]);

    world.wait_until(START.plus(AUTOMATIC_WITHIN));
    update(&mut world, IncidentChange { title: Some("renamed".into()), ..IncidentChange::of(FIRST) });
    assert_eq!(due(&world), [0_u64; 0], "an unrelated change should not make an old incident due");
    let raised = Some(Some(priority(&world, 2)));
    update(&mut world, IncidentChange { priority: raised, ..IncidentChange::of(SECOND) });
    assert_eq!(due(&world), [2]);
}

#[test]
fn storm_of_1000_incidents_gets_a_bounded_number_of_channels() {
    let mut world = World::new();
    open_incidents(&mut world, 1_000, Some(1));
    assert_eq!(due(&world).len(), 1_000);
    request_for_every_incident(&mut world, SERVER);
    assert_eq!(world.state.incident_channels.len(), AUTOMATIC_MAX);

    let last = IncidentNumber::new(1_000);
    world.rejects(SERVER, request(last), "too many incident channels were created automatically");
    assert_eq!(world.submit(Some("ann"), request(last)), CHANGED, "the limit should not apply to users");

    world.now = START.plus(AUTOMATIC_PERIOD);
    assert_eq!(world.state.automatic_channels_left(world.now), AUTOMATIC_MAX);
    assert_eq!(due(&world), [0_u64; 0], "the rest of the storm should not get channels later");
}

#[test]
fn automatic_channels_stop_while_too_many_are_open() {
    let mut world = World::new();
    open_incidents(&mut world, AUTOMATIC_OPEN_MAX + AUTOMATIC_MAX, Some(1));
    for _ in 0..=AUTOMATIC_OPEN_MAX / AUTOMATIC_MAX {
        request_for_every_incident(&mut world, SERVER);
        world.now = world.now.plus(AUTOMATIC_PERIOD);
    }
    assert_eq!(world.state.incident_channels.len(), AUTOMATIC_OPEN_MAX);
    assert_eq!(world.state.automatic_channels_left(world.now), 0);
    world.accepts(SERVER, step(Change::Archived));
    assert_eq!(world.state.automatic_channels_left(world.now), 1);
}

#[test]
fn users_cannot_exceed_the_limit_of_open_channels() {
    let mut world = World::new();
    open_incidents(&mut world, OPEN_MAX + 1, None);
    request_for_every_incident(&mut world, Some("ann"));
    assert_eq!(world.state.incident_channels.len(), OPEN_MAX);

    let last = world.state.incidents.keys().copied().max().unwrap();
    world.rejects(Some("ann"), request(last), "incident channels are open, which is the limit");
    assert_eq!(world.submit(Some("cid"), request(FIRST)), CHANGED, "joining should still work");
    world.accepts(SERVER, step(Change::Archived));
    assert_eq!(world.submit(Some("ann"), request(last)), CHANGED);
}

fn name_for(title: &str) -> String {
    let mut world = World::new();
    let new = NewIncident { title: title.into(), ..new_incident(&world) };
    world.accepts(Some("ann"), Operation::CreateIncident(Box::new(new)));
    world.accepts(Some("ann"), request(FIRST));
    channel(&world).name.to_string()
}

#[test]
fn name_has_the_number_and_the_first_ascii_words_of_the_title() {
    for (title, expected) in [
        ("Disk full on DB1.example.org (95%)", "inc-1-disk-full-on-db1-example-org-95"),
        ("<!channel> @here #general", "inc-1-channel-here-general"),
        ("Störung im Lager", "inc-1-im-lager"),
        ("データベース停止", "inc-1"),
    ] {
        assert_eq!(name_for(title), expected);
    }
    assert_eq!(name_for(&["word"; 30].join(" ")), format!("inc-1{}", "-word".repeat(9)));
}

#[test]
fn name_does_not_reveal_a_routing_key() {
    let name = name_for(&format!("bad {}", key()));
    assert!(name.starts_with("inc-1-bad"), "{name}");
    assert!(!name.contains(&key().to_string().to_lowercase()), "{name}");
}

#[test]
fn name_stays_the_same_when_the_title_changes() {
    let mut world = with_incident();
    world.accepts(Some("ann"), request(FIRST));
    update(&mut world, IncidentChange { title: Some("shop is down".into()), ..IncidentChange::of(FIRST) });
    world.accepts(Some("cid"), request(FIRST));
    assert_eq!(&*channel(&world).name, "inc-1-db-is-broken");
}

#[test]
fn summary_is_claimed_by_one_server_at_a_time_until_it_is_posted() {
    let mut world = with_incident();
    world.accepts(Some("ann"), request(FIRST));
    assert_eq!(world.submit(SERVER, step(Change::ClaimSummary)), CHANGED);
    world.now = START.plus(SUMMARY_CLAIM).minus(Duration::from_millis(1));
    assert_eq!(world.submit(SERVER, step(Change::ClaimSummary)), UNCHANGED);
    world.now = START.plus(SUMMARY_CLAIM);
    assert_eq!(world.submit(SERVER, step(Change::ClaimSummary)), CHANGED);

    world.accepts(SERVER, step(Change::SummaryPosted("1.1".into())));
    world.now = world.now.plus(SUMMARY_CLAIM * 2);
    assert_eq!(world.submit(SERVER, step(Change::ClaimSummary)), UNCHANGED);
    assert_eq!(channel(&world).summary, Summary::Posted("1.1".into()));
}

#[test]
fn responders_and_requesters_are_invited_once_unless_they_ask_again() {
    let mut world = with_incident();
    world.accepts(Some("cid"), request(FIRST));
    assert_eq!(to_invite(&world), "ann cid");
    for name in ["ann", "cid"] {
        world.accepts(SERVER, step(Change::Invited(world.user(name))));
    }
    assert_eq!(to_invite(&world), "");

    world.wait_until(START.plus(Duration::from_mins(31)));
    assert_eq!(to_invite(&world), "bob", "the escalation should add the next level");
    let ask_for_help = Operation::RequestResponders {
        incident: FIRST,
        message: "help".into(),
        users: vec![world.user("eve")],
        policies: Vec::new(),
    };
    world.accepts(Some("bob"), ask_for_help);
    assert_eq!(to_invite(&world), "bob eve");
    world.accepts(Some("ann"), request(FIRST));
    assert_eq!(to_invite(&world), "ann bob eve");
}

#[test]
fn progress_survives_a_snapshot_and_outlasts_the_incident() {
    let mut world = with_incident();
    world.accepts(Some("cid"), request(FIRST));
    for change in [
        created(),
        Change::ClaimSummary,
        Change::SummaryPosted("1.1".into()),
        Change::Shown("hash".into()),
        Change::Invited(world.user("ann")),
        Change::Failed(Some("missing scope".into())),
        Change::Closed,
    ] {
        world.accepts(SERVER, step(change));
        assert_eq!(snapshot::restore(snapshot::records(&world.state)), world.state);
    }
    let before = channel(&world);
    resolve(&mut world, FIRST);
    let revision = world.state.incidents[&FIRST].revision;
    world.decide(&[Input::Archived { number: FIRST, revision }]);
    assert!(!world.state.incidents.contains_key(&FIRST));

    let restored = snapshot::restore(snapshot::records(&world.state));
    world.state = restored;
    assert_eq!(channel(&world), before);
    assert_eq!(world.submit(SERVER, step(Change::Archived)), CHANGED);
}
