//! Handles facts from the notify stage: adds them to the timeline, and escalates when a page has reached nobody.

use super::{escalation, retry};
use crate::decide::draft::Draft;
use crate::decide::incidents::urgency;
use crate::decide::notifications::contact_health::{Recorded, record_outcome};
use crate::decide::notifications::information;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::responder::ResponderReply;
use crate::incident::{NotifyOutcome, PageId, PageState, UnreachedReason};
use crate::notification::purpose::Purpose;
use crate::notification::recipient::Recipient;
use crate::notification::reply::conversation::MessageNote;
use crate::notify;

pub(crate) fn decide(draft: &mut Draft, fact: &notify::Fact) {
    match *fact {
        notify::Fact::NotificationEnded {
            number,
            recipient,
            channel,
            contact_method,
            ref outcome,
            informs,
            at,
            id: _,
        } => {
            let recipient = Recipient::of(recipient, channel, contact_method);
            // A message without an incident may be a test message, and the results of those are always recorded.
            let recorded = if number.is_none() { Recorded::Always } else { Recorded::IfChanged };
            record_outcome(draft, (recipient, contact_method), outcome, recorded);
            if matches!(recipient, Recipient::Subscription(_)) {
                return;
            }
            let Some(number) = number.filter(|number| draft.incident(*number).is_some()) else { return };
            draft.flush_repeats(number);
            let outcome = outcome.clone();
            if informs {
                if let Some(to) = information::audience(&draft.state, recipient) {
                    draft.emit(Fact::InformationNoted { number, to, channel, outcome, at });
                }
            } else if let Recipient::User(user) = recipient {
                if matches!(outcome, NotifyOutcome::Sent { .. }) {
                    retry::extend_report_wait(draft, number, contact_method);
                }
                draft.emit(Fact::NotificationNoted { number, user, channel, contact_method, outcome, at });
            } else if let Some(to) = information::audience(&draft.state, recipient) {
                // This is a status update in a team channel. Drop its receipt, so that the post is never edited to
                // show a later status.
                let outcome = match outcome {
                    NotifyOutcome::Sent { .. } => NotifyOutcome::Sent { receipt: "".into() },
                    failure => failure,
                };
                draft.emit(Fact::InformationNoted { number, to, channel, outcome, at });
            }
        }
        notify::Fact::AttemptFailed { number, user, channel, ref reason, at } => {
            if draft.incident(number).is_some() {
                draft.flush_repeats(number);
                draft.emit(Fact::FailedAttemptNoted { number, user, channel, reason: reason.clone(), at });
            }
        }
        notify::Fact::NotificationsCancelled { ref ids, number, recipient, reason, at } => {
            let Some(number) = number.filter(|number| draft.incident(*number).is_some()) else { return };
            draft.flush_repeats(number);
            let count = u32::try_from(ids.len()).unwrap_or(u32::MAX);
            // The recipient must be a user here. Messages to other recipients are canceled only after their
            // incident is archived, in which case we returned above.
            let user = recipient.assume_user();
            draft.emit(Fact::CancellationNoted { number, user, count, reason, at });
        }
        notify::Fact::PageSettled { number: Some(number), page, reached, purpose, .. }
            if purpose.escalates() =>
        {
            settle_page(draft, number, page, reached);
        }
        notify::Fact::PageSettled {
            number: Some(number),
            reached: false,
            purpose: Purpose::Responder,
            ..
        } => {
            unreached_responder(draft, number);
        }
        notify::Fact::PageSettled {
            number: Some(number),
            reached: false,
            purpose: Purpose::Reminder,
            ..
        } => {
            urgency::reminder_failed(draft, number);
        }
        notify::Fact::MessageNoted(ref note) => {
            if note.epoch == draft.state.epoch() {
                // Emit the note even if the user has been deleted, so that every note is counted.
                let message = note.message.clone().filter(|_| draft.state.users.contains_key(&note.user));
                draft.emit(Fact::MessageNoted(Box::new(MessageNote { message, ..(**note).clone() })));
            }
        }
        notify::Fact::PageSettled { .. } => {}
        notify::Fact::PagePlanned(_)
        | notify::Fact::PagesTransferred(_)
        | notify::Fact::PageCheckPlanned { .. }
        | notify::Fact::WindowsEnded { .. }
        | notify::Fact::MessageDiscounted { .. }
        | notify::Fact::NotificationPlanned { .. }
        | notify::Fact::NotificationAdvanced { .. }
        | notify::Fact::ClaimShortened { .. }
        | notify::Fact::NotificationsClaimed { .. }
        | notify::Fact::NotificationPostponed { .. }
        | notify::Fact::DeliveryFailed { .. }
        | notify::Fact::EpochStarted { .. }
        | notify::Fact::FormatEnabled { .. } => {}
    }
}

/// Records whether a page reached its user. For a page from an earlier level, only success is recorded. A page that
/// was settled as reached is settled again if the provider later reports that the message was not delivered.
pub(crate) fn settle_page(draft: &mut Draft, number: IncidentNumber, page: PageId, reached: bool) {
    let Some(incident) = draft.open_incident(number) else { return };
    let pages = &incident.escalation.pages;
    let page_state = pages.iter().find(|level_page| level_page.id == page).map(|level_page| level_page.state);
    let is_undelivered = page_state == Some(PageState::Reached) && !reached;
    let is_current = page_state == Some(PageState::Pending) || is_undelivered;
    let is_duplicate = page_state == Some(PageState::Reached) && reached;
    if is_duplicate || (!is_current && !reached) {
        return;
    }
    let was_exhausted = incident.escalation.exhausted;
    draft.flush_repeats(number);
    draft.emit(Fact::PageSettled { number, page, reached, at: draft.now });
    let Some(incident) = draft.open_incident(number) else { return };
    let reached_nobody =
        incident.escalation.pages.iter().all(|level_page| level_page.state == PageState::Unreached);
    if is_current && reached_nobody && escalation::is_triggered(incident) {
        escalation::escalate_unreached(draft, number, UnreachedReason::EveryMessageFailed);
        if is_undelivered && was_exhausted {
            // Page the last resort now. It was skipped when the escalation ended, because this page appeared to
            // have reached its user.
            escalation::page_last_resort_if_unreached(draft, number);
        }
    }
}

/// Records that a requested responder was not reached. Does nothing unless a responder request is still pending,
/// because a canceled page is also reported as having reached nobody.
fn unreached_responder(draft: &mut Draft, number: IncidentNumber) {
    let waiting = |incident: &crate::incident::Incident| {
        incident.responders.iter().any(|responder| responder.reply == ResponderReply::Pending)
    };
    if draft.open_incident(number).is_some_and(|incident| waiting(incident)) {
        draft.flush_repeats(number);
        let level = 0;
        let reason = UnreachedReason::EveryMessageFailed;
        let at = draft.now;
        draft.emit(Fact::NobodyReached { number, level, reason, at });
    }
}
