//! Commands for iCalendar feeds.

use crate::access::actor::Actor;
use crate::command::{CommandOutput, Rejection};
use crate::decide::access::credentials;
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{FeedId, ObjectId};
use crate::on_call::schedule::changes::NewFeed;
use crate::on_call::schedule::{Feed, FeedScope, Schedule};
use crate::user::User;
use crate::user::team::Team;

/// Maximum combined number of wallboards and schedule feeds.
const FEEDS_MAX: usize = 10_000;
/// Maximum number of personal shift feeds per user. Anyone can create these, so they have a separate quota and
/// cannot exhaust the shared limit.
const FEEDS_PER_USER_MAX: usize = 50;

pub(crate) fn issue(draft: &mut Draft, actor: Actor, new: &NewFeed) -> Result<CommandOutput, Rejection> {
    match new.of {
        FeedScope::User(user) => drop(check::find::<User>(draft, user)?),
        FeedScope::Schedule(schedule) => drop(check::find::<Schedule>(draft, schedule)?),
        FeedScope::Board(team) => drop(check::find::<Team>(draft, team)?),
    }
    let mut errors = Errors::default();
    errors.new_secret::<Feed>(draft, &new.sha256);
    if let FeedScope::User(user) = new.of {
        errors.unless(draft.state.feeds.referrers(user).count() < FEEDS_PER_USER_MAX, || {
            format!("this user already has {FEEDS_PER_USER_MAX} feeds: delete some first")
        });
    } else {
        let shared = draft.state.feeds.values().filter(|feed| !matches!(feed.of, FeedScope::User(_)));
        errors.unless(shared.count() < FEEDS_MAX, || {
            format!("there are already {FEEDS_MAX} feeds: delete some first")
        });
    }
    errors.into_invalid()?;
    let origin = credentials::origin(draft, actor)?;
    if origin.is_some_and(|origin| origin.expires_at.is_some()) {
        credentials::check_limits_can_be_stored(draft)?;
    }
    let object = check::next_object_id(draft)?;
    let sha256 = new.sha256.clone();
    draft.emit(Fact::FeedIssued(Feed {
        id: FeedId::from(object),
        sha256,
        of: new.of,
        created_at: draft.now,
        origin: origin.filter(|_| draft.state.has_format_7()),
    }));
    Ok(CommandOutput::Object(object))
}

pub(crate) fn revoke(draft: &mut Draft, id: FeedId) -> Result<CommandOutput, Rejection> {
    check::find::<Feed>(draft, id)?;
    draft.emit(Fact::FeedRevoked { id });
    Ok(CommandOutput::Changed)
}

pub(crate) fn revoke_all(draft: &mut Draft, subject: impl Into<ObjectId>) {
    for id in draft.state.feeds.referrers(subject).map(|feed| feed.id).collect::<Vec<_>>() {
        draft.emit(Fact::FeedRevoked { id });
    }
}
