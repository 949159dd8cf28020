//! Tests that one user cannot exhaust resources that other users need.

use std::time::Duration;

use crate::access::token::Scope;
use crate::command::{CommandResult, NewToken, Operation};
use crate::decide::tests::world::{World, hours};
use crate::id::UserId;
use crate::on_call::schedule::FeedScope;
use crate::on_call::schedule::changes::{CalendarChange, NewFeed, NewOverride};

fn calendar(user: UserId, _: u64) -> Operation {
    let change = CalendarChange {
        name: Some("leave".into()),
        users: Some(vec![user]),
        absences: Some(vec![hours(1, 2)]),
        ..CalendarChange::default()
    };
    Operation::CreateCalendar(Box::new(change))
}

fn token(user: UserId, number: u64) -> Operation {
    let sha256 = format!("{number:064x}").into();
    let token = NewToken {
        sha256,
        user: Some(user),
        scope: Scope::Full,
        role: None,
        label: "a".into(),
        expires_at: None,
    };
    Operation::IssueToken(Box::new(token))
}

fn feed(user: UserId, number: u64) -> Operation {
    Operation::IssueFeed(Box::new(NewFeed {
        sha256: format!("{number:064x}").into(),
        of: FeedScope::User(user),
    }))
}

#[test]
fn calendars_tokens_and_feeds_have_per_user_quotas() {
    for (create, quota) in [(calendar as fn(UserId, u64) -> Operation, 50), (token, 100), (feed, 50)] {
        let mut world = World::new();
        let ann = world.user("ann");
        for number in 0..quota {
            world.accepts(None, create(ann, number));
        }
        world.rejects(None, create(ann, quota), &format!("this user already has {quota}"));
        world.accepts(None, create(world.user("bob"), quota));
    }
}

#[test]
fn expired_overrides_do_not_block_new_ones() {
    let mut world = World::new();
    let schedule = world.schedule_id("nobody");
    let user = world.user("ann");
    for seconds in [3600].into_iter().chain([1; 1_000]) {
        let end = world.now.plus(Duration::from_secs(seconds));
        let new = NewOverride { user, start: world.now, end };
        let result = world.submit(None, Operation::CreateOverride { schedule, new });
        assert!(matches!(result, CommandResult::Done(_)), "{result:?}");
        world.now = end;
    }
    assert_eq!(world.on_call("nobody", &[0]), "ann");
    assert_eq!(world.state.schedules[&schedule].overrides.len(), 1_000);
}
