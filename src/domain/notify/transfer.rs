//! Moves unfinished pages from one state to another, during and after a database outage.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::evolve::{message, record_outcome};
use super::queue::{insert, message_ended, remove};
use super::state::{Notification, Page, SentNotification, State};
use crate::id::IncidentNumber;
use crate::incident::{NotifyOutcome, PageId};
use crate::notification::id::NotificationId;
use crate::notification::progress::{OpenPage, PageTransfer};

/// A transferred copy of a message that is older than this many others is sent again.
const RECENTLY_SENT_MAX: usize = 512;

pub(crate) fn open_pages(state: &State, number: IncidentNumber) -> Vec<OpenPage> {
    let open_page = |id: PageId| {
        let page = Page::clone(state.pages.get(&id)?);
        let notification = |id| state.notifications.get(&id).map(|open| Notification::clone(open));
        let notifications = page.open_ids(id).map(notification).collect::<Option<_>>()?;
        Some(OpenPage { id, page, notifications })
    };
    state.pages_of(Some(number)).filter_map(open_page).collect()
}

pub(super) fn apply(state: &mut State, transfer: &PageTransfer) {
    let is_replaced = |id: &PageId| {
        !transfer.continued.contains(id)
            && state.pages.get(id).is_some_and(|page| transfer.replaces.includes(page.purpose))
    };
    for id in state.pages_of(Some(transfer.number)).filter(is_replaced).collect::<Vec<_>>() {
        remove_page(state, id);
    }
    for OpenPage { id, page, notifications } in &transfer.pages {
        let before = state.notifications.clone();
        remove_page(state, *id);
        insert_page(state, *id, Arc::new(page.clone()));
        record_sent_fallbacks(state, *id, page);
        for (id, notification) in page.open_ids(*id).zip(notifications) {
            if let Some((outcome, at)) = earlier_outcome(state, id, notification) {
                record_outcome(state, id, notification, &outcome, at);
                continue;
            }
            // The other side does not know about an attempt that is in progress here, and would repeat it.
            let in_progress =
                before.get(&id).filter(|ours| has_newer_attempt_in_progress(ours, notification));
            insert(state, id, in_progress.map_or(notification, Arc::as_ref).clone());
        }
    }
}

fn has_newer_attempt_in_progress(ours: &Notification, theirs: &Notification) -> bool {
    // If each side began on its own, their counts of attempts cannot be compared.
    let began_later = ours.first_tried > theirs.first_tried;
    !ours.is_planned() && (began_later || ours.attempts > theirs.attempts)
}

/// Returns the outcome and its time, if this side has already sent the notification.
fn earlier_outcome(
    state: &State,
    id: NotificationId,
    copy: &Notification,
) -> Option<(NotifyOutcome, Timestamp)> {
    // The two sides may have given one ID to different fallback messages.
    let key = (state.original_id(id), copy.contact.id);
    let sent = state.recently_sent.iter().find(|sent| (sent.id, sent.contact) == key)?;
    Some((outcome_of(sent), sent.at))
}

/// Records the messages to spare contact methods that this side has sent, and the copy has yet to plan.
fn record_sent_fallbacks(state: &mut State, id: PageId, copy: &Page) {
    for contact in copy.spare.iter().filter(|contact| !copy.tried.contains(&contact.id)) {
        let key = (copy.original_id.unwrap_or(id), contact.id);
        let sent = state.recently_sent.iter().find(|sent| (sent.id.page(), sent.contact) == key);
        if let Some(sent) = sent.cloned() {
            let fallback = message(contact, sent.at, true, false);
            record_outcome(state, NotificationId::new(id, copy.next), &fallback, &outcome_of(&sent), sent.at);
        }
    }
}

fn outcome_of(sent: &SentNotification) -> NotifyOutcome {
    match sent.receipt.clone() {
        Some(receipt) => NotifyOutcome::Sent { receipt },
        None => NotifyOutcome::Unknown { reason: "the delivery was not confirmed".into() },
    }
}

pub(super) fn remember_if_sent(
    state: &mut State,
    id: NotificationId,
    notification: &Notification,
    outcome: &NotifyOutcome,
    at: Timestamp,
) {
    if notification.contact.channel.spec().deduplicates || !state.has_format_8() {
        return;
    }
    let receipt = match outcome {
        NotifyOutcome::Sent { receipt } => Some(Arc::clone(receipt)),
        NotifyOutcome::Unknown { .. } => None,
        NotifyOutcome::Failed { .. } | NotifyOutcome::Undelivered { .. } => return,
    };
    let sent = SentNotification { id: state.original_id(id), contact: notification.contact.id, receipt, at };
    state.recently_sent.push_back(sent);
    if state.recently_sent.len() > RECENTLY_SENT_MAX {
        state.recently_sent.pop_front();
    }
}

pub(super) fn remember_reached(state: &mut State, id: PageId) {
    state.recently_reached.push_back(id);
    if state.recently_reached.len() > RECENTLY_SENT_MAX {
        state.recently_reached.pop_front();
    }
}

/// Keeps a message that was not delivered from counting as having reached its recipient.
pub(super) fn forget_receipt(state: &mut State, receipt: &str) {
    for sent in state.recently_sent.iter_mut() {
        sent.receipt.take_if(|known| **known == *receipt);
    }
}

/// Inserts a page without its notifications.
pub(super) fn insert_page(state: &mut State, id: PageId, page: Arc<Page>) {
    state.by_incident.insert((page.number, id));
    state.awaited_reports.extend(page.awaiting.iter().map(|report| (report.until, id)));
    state.page_checks.extend(page.check_at.map(|at| (at, id)));
    state.pages.insert(id, page);
}

pub(crate) fn remove_page(state: &mut State, id: PageId) {
    let Some(page) = state.pages.get(&id).cloned() else { return };
    for id in page.open_ids(id) {
        if let Some(notification) = remove(state, id) {
            message_ended(state, id, &notification, false);
        }
    }
    for report in &page.awaiting {
        state.awaited_reports.remove(&(report.until, id));
    }
    if let Some(at) = page.check_at {
        state.page_checks.remove(&(at, id));
    }
    state.by_incident.remove(&(page.number, id));
    state.pages.remove(&id);
}
