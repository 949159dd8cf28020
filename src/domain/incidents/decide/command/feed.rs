//! Commands about iCalendar feeds.

use super::check::{self, Errors};
use crate::command::{CommandOutput, Rejection};
use crate::id::FeedId;
use crate::id::ObjectId;
use crate::incidents::decide::draft::Draft;
use crate::incidents::fact::Fact;
use crate::schedule::changes::NewFeed;
use crate::schedule::{Feed, FeedScope, Schedule};
use crate::team::Team;
use crate::user::User;

const FEEDS_MAX: usize = 10_000;

pub(super) fn issue(draft: &mut Draft, new: &NewFeed) -> Result<CommandOutput, Rejection> {
    match new.of {
        FeedScope::User(user) => drop(check::find::<User>(draft, user)?),
        FeedScope::Schedule(schedule) => drop(check::find::<Schedule>(draft, schedule)?),
        FeedScope::Board(team) => drop(check::find::<Team>(draft, team)?),
    }
    let mut errors = Errors::default();
    errors.new_secret::<Feed>(draft, &new.sha256);
    errors.room::<Feed>(draft, FEEDS_MAX);
    errors.into_invalid()?;
    let object = check::next_object_id(draft)?;
    let sha256 = new.sha256.clone();
    draft.emit(Fact::FeedIssued(Feed {
        id: FeedId::from(object),
        sha256,
        of: new.of,
        created_at: draft.now,
    }));
    Ok(CommandOutput::Object(object))
}

pub(super) fn revoke(draft: &mut Draft, id: FeedId) -> Result<CommandOutput, Rejection> {
    check::find::<Feed>(draft, id)?;
    draft.emit(Fact::FeedRevoked { id });
    Ok(CommandOutput::Changed)
}

pub(super) fn revoke_all(draft: &mut Draft, of: impl Into<ObjectId>) {
    for id in draft.state.feeds.referrers(of).map(|feed| feed.id).collect::<Vec<_>>() {
        draft.emit(Fact::FeedRevoked { id });
    }
}
