//! Tests of messages that are not pages: shift notices, status changes, and posts to team channels.

use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;

use crate::command::{
    EscalationRuleFields, IncidentChange, NotificationRuleFields, Operation, PolicyChange, StatusChange,
};
use crate::decide::tests::incidents::commands::assert_rejected;
use crate::decide::tests::world::{START, World, layer, level, sealed};
use crate::event::EventAction;
use crate::evolve::snapshot;
use crate::fact::Fact;
use crate::id::{IncidentNumber, ObjectId, ScheduleId};
use crate::notification::endpoint::Endpoint;
use crate::notification::notice::Notice;
use crate::notification::purpose::Purpose;
use crate::notification::team_channel::TeamChannel;
use crate::object::sealed::SealedKey;
use crate::on_call::policy::Target;
use crate::on_call::schedule::changes::NewOverride;
use crate::user::team::TeamChange;
use crate::user::{Channel, Occasion, Urgency};

const HOUR: Duration = Duration::from_secs(3600);

fn hour(n: u32) -> Timestamp {
    START.plus(HOUR * n)
}

/// Returns a world in which Ann and Bob alternate ten-hour shifts. Ann's first shift began an hour ago.
fn with_schedule() -> (World, ScheduleId) {
    let mut world = World::new();
    let schedule = world.schedule("ops", vec![layer(&[world.user("ann"), world.user("bob")], 10 * HOUR)]);
    set_levels(
        &mut world,
        vec![EscalationRuleFields { targets: vec![Target::Schedule(schedule)], ..level(30, &[]) }],
    );
    world.now = hour(1);
    (world, schedule)
}

fn set_levels(world: &mut World, rules: Vec<EscalationRuleFields>) {
    let change = Box::new(PolicyChange { rules: Some(rules), ..PolicyChange::default() });
    world.submit(None, Operation::UpdatePolicy { id: world.policy, change });
}

fn rule(world: &World, name: &str, on: Occasion, hours: u32) -> Operation {
    let user = world.user(name);
    let contact_method = world.state.users[&user].contact_methods[0].id;
    let rule = NotificationRuleFields { on, urgency: Urgency::High, delay: HOUR * hours, contact_method };
    Operation::CreateNotificationRule { user, rule }
}

fn team_channel(world: &mut World, name: &str, channel: Channel) -> ObjectId {
    let endpoint = Endpoint {
        key: SealedKey::new("key"),
        address: sealed(name),
        headers: Vec::new(),
        secret: None,
        active: true,
        failures: 0,
        disabled_until: None,
        pings: 0,
    };
    world.create(Operation::Save {
        id: None,
        object: TeamChannel::requested(name, channel, endpoint, Vec::new(), None, None),
    })
}

fn send(world: &mut World, action: EventAction) {
    let event = world.event(action, "db", 1, Duration::ZERO);
    world.decide(&[event]);
}

fn acknowledge(world: &mut World, user: &str) {
    let change = IncidentChange {
        status: Some(StatusChange::Acknowledged),
        ..IncidentChange::of(IncidentNumber::new(1))
    };
    world.submit(Some(user), Operation::UpdateIncidents(vec![change]));
}

/// Describes the messages since the last call, such as `8h bob Start 10h`, `post ops`, `tell ann` or `page ann`.
fn take_messages(world: &mut World) -> String {
    assert_eq!(snapshot::restore(snapshot::records(&world.state)), world.state);
    let hours = |at: Timestamp| at.since(START).as_secs() / 3600;
    let all = std::mem::take(&mut world.log).into_iter().filter_map(|(at, fact)| {
        let Fact::UserPaged(page) = fact else { return None };
        Some(match page.purpose {
            Purpose::Shift(shift) => {
                format!(
                    "{}h {} {:?} {}h",
                    hours(at),
                    world.name(page.recipient.assume_user()),
                    shift.kind,
                    hours(shift.at)
                )
            }
            Purpose::Post => format!("post {}", world.state.team_channels[&page.recipient.object_id()].name),
            Purpose::Notice(Notice::HandoffAnnouncement { at: handoff, .. }) => {
                format!("{}h announce {}h", hours(at), hours(handoff))
            }
            Purpose::Notice(_) => format!("notice {}", world.name(page.recipient.assume_user())),
            Purpose::StatusChange => format!("tell {}", world.name(page.recipient.assume_user())),
            _ => format!("page {}", world.name(page.recipient.assume_user())),
        })
    });
    all.collect::<Vec<_>>().join(", ")
}

#[test]
fn each_handoff_sends_one_notice_per_notification_rule() {
    let (mut world, _) = with_schedule();
    assert_eq!(
        world.state.next_due(),
        None,
        "no timer should be due when nobody has asked for handoff notices"
    );
    world.create(rule(&world, "bob", Occasion::Handoff, 2));
    world.create(rule(&world, "ann", Occasion::ShiftEnd, 0));
    world.wait_until(hour(9));
    world.create(rule(&world, "bob", Occasion::Resolved, 0));
    world.wait_until(hour(29));
    assert_eq!(
        take_messages(&mut world),
        "8h bob Start 10h, 10h ann End 10h, 18h bob End 20h, 28h bob Start 30h"
    );
}

#[test]
fn last_minute_override_notifies_user_immediately() {
    for (start, expected) in
        [(3, "notice ann, notice cid, 1h cid Start 3h"), (1, "notice ann, notice cid, 1h cid Start 1h")]
    {
        let (mut world, schedule) = with_schedule();
        world.create(rule(&world, "cid", Occasion::ShiftStart, 24));
        let new = NewOverride { user: world.user("cid"), start: hour(start), end: hour(5) };
        world.create(Operation::CreateOverride { schedule, new });
        world.wait_until(hour(40));
        assert_eq!(take_messages(&mut world), expected);
    }
}

#[test]
fn stale_shift_notices_are_skipped_after_outage() {
    let (mut world, _) = with_schedule();
    world.create(rule(&world, "bob", Occasion::ShiftStart, 2));
    world.now = hour(49);
    world.decide(&[]);
    assert_eq!(take_messages(&mut world), "49h bob Start 50h");
}

#[test]
fn unused_policy_sends_shift_notices_only_if_configured() {
    let (mut world, schedule) = with_schedule();
    world.create(rule(&world, "bob", Occasion::ShiftStart, 2));
    let levels = vec![level(30, &[world.user("ann")])];
    set_levels(&mut world, levels);
    let rules = vec![EscalationRuleFields { targets: vec![Target::Schedule(schedule)], ..level(30, &[]) }];
    let spare = PolicyChange { name: Some("spare".into()), rules: Some(rules), ..PolicyChange::default() };
    let id = world.create(Operation::CreatePolicy(Box::new(spare))).into();
    assert_eq!(world.state.next_due(), None);
    let change = Box::new(PolicyChange { hand_off_always: Some(true), ..PolicyChange::default() });
    world.submit(None, Operation::UpdatePolicy { id, change });
    world.wait_until(hour(9));
    assert_eq!(take_messages(&mut world), "8h bob Start 10h");
}

#[test]
fn pre_shift_test_stays_pending_until_user_replies_or_shift_ends() {
    let (mut world, _) = with_schedule();
    let ann = world.user("ann");
    let bob = world.user("bob");
    world.create(Operation::CreateTeam(Box::new(TeamChange {
        name: Some("ops".into()),
        policy: Some((world.policy, true)),
        test_before_shift: Some(Some(3 * HOUR)),
        ..TeamChange::default()
    })));
    world.wait_until(hour(18));
    assert_eq!(take_messages(&mut world), "7h bob Test 10h, 17h ann Test 20h");
    let open = |world: &World| [ann, bob].map(|user| world.state.unanswered_test(user));
    assert_eq!(open(&world), [Some(hour(17)), Some(hour(7))]);
    let contact_method = world.state.users[&ann].contact_methods[0].id;
    world.submit(
        Some("ann"),
        Operation::Answer { contact_method, incidents: Vec::new(), operations: Vec::new() },
    );
    assert_eq!(open(&world), [None, Some(hour(7))]);
    world.wait_until(hour(21));
    assert_eq!(open(&world), [None, None]);
}

#[test]
fn paged_user_is_notified_when_someone_else_changes_incident_status() {
    let mut world = World::new();
    for name in ["ann", "bob", "cid"] {
        world.create(rule(&world, name, Occasion::Acknowledged, 0));
    }
    world.create(rule(&world, "bob", Occasion::Resolved, 0));
    send(&mut world, EventAction::Trigger);
    world.wait_until(START.plus(HOUR * 3 / 4));
    acknowledge(&mut world, "bob");
    assert_eq!(take_messages(&mut world), "page ann, page bob, tell ann");
    send(&mut world, EventAction::Resolve);
    assert_eq!(take_messages(&mut world), "tell bob");
}

#[test]
fn team_channel_post_does_not_count_as_reaching_anyone() {
    let mut world = World::new();
    let list = team_channel(&mut world, "list", Channel::Email);
    let chat = team_channel(&mut world, "chat", Channel::Slack);
    let levels = [("ann", vec![list]), ("bob", vec![]), ("cid", vec![list, chat])];
    let levels =
        levels.map(|(name, channels)| EscalationRuleFields { channels, ..level(30, &[world.user(name)]) });
    set_levels(&mut world, levels.to_vec());
    world.drop_contacts("ann");
    send(&mut world, EventAction::Trigger);
    assert_eq!(
        take_messages(&mut world),
        "page bob, post list",
        "an unreachable level 1 should escalate immediately"
    );
    world.wait_until(START.plus(HOUR * 3 / 4));
    assert_eq!(take_messages(&mut world), "page cid, post chat");
    acknowledge(&mut world, "cid");
    send(&mut world, EventAction::Resolve);
    assert_eq!(
        take_messages(&mut world),
        "post list, post list",
        "Slack should get no new post, because its original post is updated in place"
    );
    assert_rejected(
        &mut world,
        Operation::Delete { kind: Kind::TeamChannel, id: chat },
        "change the policy first",
    );
}

#[test]
fn notification_rules_with_invalid_delay_are_rejected() {
    for (on, hours, expected) in
        [(Occasion::Resolved, 1, "omit the delay"), (Occasion::ShiftStart, 49, "before the handoff")]
    {
        let mut world = World::new();
        let rule = rule(&world, "ann", on, hours);
        assert_rejected(&mut world, rule, expected);
    }
}

#[test]
fn team_channel_announces_each_handoff_once() {
    let (mut world, schedule) = with_schedule();
    let id = team_channel(&mut world, "room", Channel::Slack);
    let follow = |world: &mut World, handoffs| {
        let object = TeamChannel { handoffs, ..(*world.state.team_channels[&id]).clone() }.stored();
        world.accepts(None, Operation::Save { id: Some(id), object });
    };
    follow(&mut world, vec![schedule]);
    world.wait_until(hour(21));
    assert_eq!(take_messages(&mut world), "10h announce 10h, 20h announce 20h");

    let new = NewOverride { user: world.user("cid"), start: hour(21), end: hour(22) };
    world.accepts(Some("cid"), Operation::ImportOverride { schedule, new });
    world.wait_until(hour(23));
    assert_eq!(take_messages(&mut world), "21h announce 21h, 22h announce 22h");

    follow(&mut world, Vec::new());
    world.wait_until(hour(41));
    assert_eq!(take_messages(&mut world), "");
}
