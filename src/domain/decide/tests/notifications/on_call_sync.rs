//! Tests of the team channel settings that make a topic or a user group follow who is on call.

use std::time::Duration;

use crate::command::Operation;
use crate::decide::configuration::object::ObjectRules as _;
use crate::decide::tests::world::{START, World, layer, sealed};
use crate::evolve::snapshot;
use crate::format::FORMAT_8;
use crate::id::{ObjectId, ScheduleId};
use crate::notification::endpoint::Endpoint;
use crate::notification::notice::Notice;
use crate::notification::team_channel::{ANNOUNCERS_MAX, NAME_MAX, ON_CALL_MAX, OnCallSync, TeamChannel};
use crate::object::sealed::SealedKey;
use crate::user::Channel;

/// Returns a world with the schedule `ops`, in which Ann and Bob alternate ten-hour shifts.
fn with_schedule() -> (World, ScheduleId) {
    let mut world = World::new();
    let users = [world.user("ann"), world.user("bob")];
    let schedule = world.schedule("ops", vec![layer(&users, Duration::from_hours(10))]);
    (world, schedule)
}

/// Returns a team channel that posts to the Slack channel `room`.
fn slack(name: &str, room: &str, on_call: Option<OnCallSync>) -> TeamChannel {
    let endpoint = Endpoint {
        key: SealedKey::new("key"),
        address: sealed(room),
        headers: Vec::new(),
        secret: None,
        active: true,
        failures: 0,
        disabled_until: None,
        pings: 0,
    };
    TeamChannel {
        id: ObjectId::FIRST,
        name: name.into(),
        channel: Channel::Slack,
        endpoint,
        handoffs: Vec::new(),
        team: None,
        on_call,
        health: Default::default(),
        created_at: START,
    }
}

fn topic(schedule: ScheduleId) -> Option<OnCallSync> {
    OnCallSync::new(vec![schedule], false, None)
}

fn group_only(schedule: ScheduleId, handle: &str) -> Option<OnCallSync> {
    OnCallSync::new(vec![schedule], true, Some(handle))
}

fn create(channel: TeamChannel) -> Operation {
    Operation::Save { id: None, object: channel.stored() }
}

fn replace(id: ObjectId, channel: TeamChannel) -> Operation {
    Operation::Save { id: Some(id), object: channel.stored() }
}

#[test]
fn settings_are_saved_with_a_normalized_handle() {
    let (mut world, schedule) = with_schedule();
    let operation = create(slack("ops", "C1", group_only(schedule, " @Ops-OnCall ")));
    assert_eq!(operation.min_format(), FORMAT_8);
    let id = world.create(operation);
    let expected =
        OnCallSync { schedules: vec![schedule], keep_topic: true, user_group: Some("ops-oncall".into()) };
    assert_eq!(world.state.team_channels[&id].on_call, Some(expected));
    assert_eq!(snapshot::restore(snapshot::records(&world.state)), world.state);
    assert_eq!(OnCallSync::new(Vec::new(), false, Some(" @ ")), None);
}

#[test]
fn invalid_settings_are_rejected() {
    let (mut world, schedule) = with_schedule();
    let mut schedules: Vec<ScheduleId> =
        (0..=ON_CALL_MAX).map(|index| world.schedule(&format!("extra {index}"), Vec::new())).collect();
    let unknown: ScheduleId = "PNOSUCH".parse().unwrap();
    for (on_call, reason) in [
        (OnCallSync::new(Vec::new(), false, Some("ops")), "on_call: name 1 to 20 schedules"),
        (OnCallSync::new(schedules.clone(), false, None), "on_call: name 1 to 20 schedules"),
        (OnCallSync::new(vec![schedule], true, None), "keep_topic: nothing would show who is on call"),
        (topic(unknown), "on_call: schedule PNOSUCH not found"),
        (group_only(schedule, "ops on call"), "user_group: expected a handle"),
        (group_only(schedule, "<!channel>"), "user_group: expected a handle"),
        (group_only(schedule, &"a".repeat(NAME_MAX + 1)), "user_group: expected a handle"),
    ] {
        world.rejects(None, create(slack("ops", "C1", on_call)), reason);
    }
    let email = TeamChannel { channel: Channel::Email, ..slack("ops", "ops@example.org", topic(schedule)) };
    world.rejects(None, create(email), "only a Slack channel can show who is on call");

    schedules.truncate(ON_CALL_MAX);
    world.accepts(None, create(slack("ops", "C1", OnCallSync::new(schedules, false, Some("ops_1.eu")))));
}

#[test]
fn only_one_team_channel_manages_a_user_group() {
    let (mut world, schedule) = with_schedule();
    let id = world.create(create(slack("first", "C1", group_only(schedule, "ops"))));
    let second = |handle: &str| create(slack("second", "C2", group_only(schedule, handle)));
    world.rejects(None, second("@OPS"), "team channel `first` already manages this group");
    world.accepts(None, second("db"));
    world.accepts(None, replace(id, slack("renamed", "C1", group_only(schedule, "ops"))));
}

#[test]
fn only_one_team_channel_sets_a_topic() {
    let (mut world, schedule) = with_schedule();
    world.accepts(None, create(slack("group", "C1", group_only(schedule, "ops"))));
    let id = world.create(create(slack("first", "C1", topic(schedule))));
    let same_room = create(slack("second", "C1", topic(schedule)));
    world.rejects(None, same_room, "team channel `first` already sets the topic");
    world.accepts(None, create(slack("other room", "C2", topic(schedule))));
    world.accepts(None, create(slack("other group", "C1", group_only(schedule, "db"))));
    world.accepts(None, replace(id, slack("renamed", "C1", topic(schedule))));
}

#[test]
fn followed_schedule_cannot_be_deleted() {
    let (mut world, schedule) = with_schedule();
    let id = world.create(create(slack("room", "C1", topic(schedule))));
    world.rejects(None, Operation::DeleteSchedule { id: schedule }, "team channel `room` refers to it");
    world.accepts(None, replace(id, slack("room", "C1", None)));
    world.accepts(None, Operation::DeleteSchedule { id: schedule });
}

#[test]
fn following_a_schedule_does_not_announce_its_handoffs() {
    let (mut world, schedule) = with_schedule();
    for index in 0..ANNOUNCERS_MAX {
        let name = format!("follower {index}");
        world.accepts(None, create(slack(&name, &name, topic(schedule))));
    }
    // The followers do not count toward the limit on announcers either.
    let announcer = TeamChannel { handoffs: vec![schedule], ..slack("announcer", "C1", topic(schedule)) };
    world.accepts(None, create(announcer));
    world.wait_until(START.plus(Duration::from_hours(1)));
    world.log.clear();
    world.wait_until(START.plus(Duration::from_hours(11)));
    let notices = world.take_notices();
    let posts = notices.iter().filter(|(_, notice)| matches!(notice, Notice::HandoffAnnouncement { .. }));
    assert_eq!(posts.count(), 1);
}

/// `pd apply` finds a channel's schedules by name, and passes their IDs as one list.
#[test]
fn references_keep_followed_and_announced_schedules_apart() {
    let (mut world, ops) = with_schedule();
    let database = world.schedule("database", Vec::new());
    let nobody = world.schedule_id("nobody");
    let room = |followed: Vec<ScheduleId>, handoffs: Vec<ScheduleId>| TeamChannel {
        handoffs,
        ..slack("room", "C1", OnCallSync::new(followed, false, None))
    };
    let ids = [ops, database, nobody].map(ObjectId::from);
    let resolved = room(vec![nobody; 2], vec![ops]).with_references(&ids);
    assert_eq!(resolved, room(vec![ops, database], vec![nobody]).stored());
}
