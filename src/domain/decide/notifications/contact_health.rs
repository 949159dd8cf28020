//! Tracks the outcome of the latest messages to each contact method, team channel and subscription.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use super::publish;
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::ContactMethodId;
use crate::incident::NotifyOutcome;
use crate::notification::notice::Notice;
use crate::notification::recipient::Recipient;
use crate::notification::team_channel::TeamChannel;
use crate::user::channel::PUSH_SUBSCRIPTION_GONE;
use crate::user::consent::{Consent, ConsentChange};
use crate::user::{Channel, ContactHealth, ContactMethod};

/// How long to wait before recording the same delivery result again. Recording the result of every page would
/// double the size of the journal.
const RECORD_EVERY: Duration = Duration::from_secs(3600);
/// How long to wait before recording another failure that has a different reason. Providers may put IDs in their
/// error messages, so the reason can differ every time.
const RECORD_REASON_EVERY: Duration = Duration::from_secs(60);

/// Selects which delivery results are recorded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Recorded {
    /// Record every result, because someone is waiting to see it.
    Always,
    /// Record a result only if it differs from the previous one, or is the first in an hour.
    IfChanged,
}

pub(crate) fn record_outcome(
    draft: &mut Draft,
    (recipient, id): (Recipient, ContactMethodId),
    outcome: &NotifyOutcome,
    recorded: Recorded,
) {
    let now = draft.now;
    match recipient {
        Recipient::User(user) => {
            let method = draft.state.users.get(&user).and_then(|user| user.contact_method(id));
            let Some(method) = method else { return };
            if method.channel == Channel::WebPush && is_subscription_gone(outcome) {
                draft.emit(Fact::ContactMethodRemoved { user, id });
                crate::decide::paging::page::notify(draft, user, Notice::PushFailed(id));
            } else if let Some(health) = updated_health(&method.health, outcome, recorded, now) {
                // Browsers can revoke a push subscription without telling the user, so send the user a notice.
                let should_notify =
                    method.channel == Channel::WebPush && health.has_failed() && !method.health.has_failed();
                let method = Box::new(ContactMethod { health, ..method.clone() });
                draft.emit(Fact::ContactMethodSet { user, method });
                if should_notify {
                    crate::decide::paging::page::notify(draft, user, Notice::PushFailed(id));
                }
            }
        }
        Recipient::TeamChannel(id) => {
            if let Some(team) = draft.state.team_channels.get(&id)
                && let Some(health) = updated_health(&team.health, outcome, recorded, now)
            {
                draft.emit(Fact::ObjectSaved(TeamChannel { health, ..(**team).clone() }.stored()));
            }
        }
        Recipient::Subscription(id) => publish::record_outcome(draft, id, outcome),
    }
}

fn is_subscription_gone(outcome: &NotifyOutcome) -> bool {
    matches!(outcome, NotifyOutcome::Failed { reason } if reason.ends_with(PUSH_SUBSCRIPTION_GONE))
}

/// Returns the updated health, or `None` if there is nothing to record.
fn updated_health(
    old: &ContactHealth,
    outcome: &NotifyOutcome,
    recorded: Recorded,
    now: Timestamp,
) -> Option<ContactHealth> {
    let failed = |reason: &Arc<str>, is_unconfirmed| ContactHealth {
        failed_at: Some(now),
        failure: Some(Arc::clone(reason)),
        is_unconfirmed,
        ..old.clone()
    };
    let health = match outcome {
        NotifyOutcome::Sent { .. } => {
            // If a test message reaches an opted-out address, we must have missed the user's START (opt-in)
            // message. A delivered page does not prove this, because it may already have been in flight when the
            // user sent STOP.
            let is_lifted = recorded == Recorded::Always && old.opted_out_at().is_some();
            let consent =
                is_lifted.then_some(ConsentChange { at: now, consent: Consent::Given }).or(old.consent);
            ContactHealth { consent, sent_at: Some(now), failure: None, is_unconfirmed: false, ..old.clone() }
        }
        NotifyOutcome::Failed { reason } | NotifyOutcome::Undelivered { reason, .. } => failed(reason, false),
        NotifyOutcome::Unknown { reason } => failed(reason, true),
    };
    let latest = if health.failure.is_none() { old.sent_at } else { old.failed_at };
    let kind = |health: &ContactHealth| (health.failure.is_some(), health.is_unconfirmed);
    let wait = if health.failure == old.failure { RECORD_EVERY } else { RECORD_REASON_EVERY };
    let is_redundant = kind(&health) == kind(old) && latest.is_some_and(|at| now.since(at) < wait);
    (recorded == Recorded::Always || !is_redundant).then_some(health)
}
