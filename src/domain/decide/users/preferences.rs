//! Commands that control notifications other than pages.

use std::sync::Arc;

use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::decide::paging::page;
use crate::fact::Fact;
use crate::id::UserId;
use crate::notification::notice::Notice;
use crate::user::subscription::{Topic, WeeklyReport};
use crate::user::{Preferences, User};

const SUBSCRIPTIONS_MAX: usize = 100;
/// Maximum number of users who can subscribe to status updates. The limit ensures that the messages for one update
/// fit into a journal entry.
const WATCHERS_MAX: usize = 500;

pub(crate) fn set(
    draft: &mut Draft,
    id: UserId,
    preferences: &Preferences,
) -> Result<CommandOutput, Rejection> {
    let old = check::find::<User>(draft, id)?;
    let mut new = User { preferences: preferences.clone(), ..(*old).clone() };
    new.preferences.subscriptions.sort();
    new.preferences.subscriptions.dedup();
    let subscriptions = &new.preferences.subscriptions;
    let mut errors = Errors::default();
    errors.unless(subscriptions.len() <= SUBSCRIPTIONS_MAX, || {
        format!("a user can have at most {SUBSCRIPTIONS_MAX} subscriptions")
    });
    errors.unless(subscriptions.iter().all(|subscription| subscription.scope.exists(&draft.state)), || {
        "a subscription refers to a service or team that does not exist".to_owned()
    });
    let subscribes_to = |user: &User, topic| user.scopes(topic).next().is_some();
    let watchers = || {
        draft
            .state
            .users
            .values()
            .filter(|user| user.id != id && subscribes_to(user, Topic::StatusUpdates))
            .count()
    };
    errors.unless(!subscribes_to(&new, Topic::StatusUpdates) || watchers() < WATCHERS_MAX, || {
        format!("at most {WATCHERS_MAX} users can subscribe to status updates: use a mailing list instead")
    });
    errors.unless(!subscribes_to(&new, Topic::WeeklyReport) || page::email_method(&new).is_some(), || {
        format!(
            "the weekly report is sent by email, but {} has no email contact method: add one first",
            new.name
        )
    });
    errors.into_invalid()?;
    if new != *old {
        draft.emit(Fact::UserUpdated(Box::new(new)));
    }
    Ok(CommandOutput::Changed)
}

/// Records and sends a user's weekly report. Every process submits the report, but only the first submission has
/// any effect.
pub(crate) fn report_week(
    draft: &mut Draft,
    id: UserId,
    report: &Arc<WeeklyReport>,
) -> Result<CommandOutput, Rejection> {
    let user = check::find::<User>(draft, id)?;
    if user.week_to_report(&draft.state, draft.now) == Some(report.week) {
        draft.emit(Fact::WeekReported { user: id, report: Arc::clone(report) });
        page::send_notice(draft, &user, Notice::WeeklyReport, page::email_method(&user).as_slice());
    }
    Ok(CommandOutput::Changed)
}
