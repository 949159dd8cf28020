//! The life cycle of a page: planning, cancellation, falling back to the next contact method, and settling.

use std::sync::Arc;

use pd_base::mutants::{self, Mutant};

use super::{Draft, retry};
use crate::fact::{Fact as IncidentsFact, FactName};
use crate::id::{ContactMethodId, IncidentNumber, UserId};
use crate::incident::{CancelReason, NotifyOutcome, PageId};
use crate::notification::id::NotificationId;
use crate::notification::page::{PageContact, UserPaged};
use crate::notification::progress::PageTransfer;
use crate::notification::purpose::Purpose;
use crate::notify::Fact;
use crate::notify::state::{AwaitedReport, Notification, Page};

impl Draft {
    /// Handles a fact from the incidents stage. Claimed notifications are not canceled here, because the sending
    /// process checks whether they are still needed just before it sends them.
    pub(super) fn incident_fact(&mut self, fact: &IncidentsFact) {
        match fact {
            IncidentsFact::UserPaged(paged) => self.plan(paged),
            IncidentsFact::PagesTransferred(transfer) => self.continue_pages(transfer),
            IncidentsFact::EventsPublished { to, events, first, at: _ } => {
                self.plan_events(to, events, *first)
            }
            IncidentsFact::IncidentAcknowledged { number, .. } => {
                self.cancel_incident(*number, CancelReason::Acknowledged, |page| page.purpose.escalates());
            }
            IncidentsFact::IncidentUnacknowledged { number, .. } => {
                let reminds = |page: &Page| page.purpose == Purpose::Reminder;
                self.cancel_incident(*number, CancelReason::Unacknowledged, reminds);
            }
            IncidentsFact::IncidentResolved { number, .. } => {
                // Only cancel pages that ask for a response. A status update or an event may be announcing the
                // resolution, and must still be sent.
                let ends = |page: &Page| page.purpose.asks() || mutants::is(Mutant::EventCancelledByResolve);
                self.cancel_incident(*number, CancelReason::Resolved, ends);
            }
            IncidentsFact::IncidentAssigned { number, users, .. } => {
                let other =
                    |page: &Page| page.purpose.escalates() && !users.iter().any(|user| page.is_for(*user));
                self.cancel_incident(*number, CancelReason::Reassigned, other);
            }
            IncidentsFact::IncidentRestored { number, .. } => {
                let undone = |page: &Page| page.purpose.escalates() || page.purpose == Purpose::Reminder;
                self.cancel_incident(*number, CancelReason::Undone, undone);
            }
            IncidentsFact::PagesRecalled { number, reason: CancelReason::Unreached, .. } => {
                self.give_up(*number)
            }
            IncidentsFact::PagesRecalled { number, reason, .. } => {
                self.cancel_incident(*number, *reason, |page| page.purpose.escalates());
            }
            IncidentsFact::ResponderReplied { number, user, .. } => {
                let is_request_to_user =
                    |page: &Page| page.purpose == Purpose::Responder && page.is_for(*user);
                self.cancel_incident(*number, CancelReason::Answered, is_request_to_user);
            }
            IncidentsFact::DeliveryFailed { number, user, receipt, contact, resend, at: _ } => {
                if let Some(contact) = contact {
                    self.discount_message(contact);
                }
                self.delivery_failed(*number, *user, receipt, contact.as_deref().filter(|_| *resend));
            }
            IncidentsFact::TimersCorrected { number, back_by, .. } => {
                self.correct_notifications(*number, *back_by)
            }
            IncidentsFact::UserDeleted { id } => self.cancel_contacts(*id, |_| true),
            IncidentsFact::ContactMethodRemoved { user, id } => {
                self.cancel_contacts(*user, |contact| contact == *id)
            }
            IncidentsFact::EpochStarted { epoch, .. } => self.start_epoch(*epoch),
            IncidentsFact::FormatEnabled { format, .. } => {
                if *format > self.state.format {
                    self.emit(Fact::FormatEnabled { format: *format, at: self.now });
                }
            }
            other => debug_assert!(!FactName::from(other).concerns_notify(), "not handled: {other:?}"),
        }
    }

    fn continue_pages(&mut self, transfer: &PageTransfer) {
        self.emit(Fact::PagesTransferred(Box::new(transfer.clone())));
        for open in &transfer.pages {
            let has_dropped_copies = self.open_messages(open.id).count() < open.notifications.len();
            if has_dropped_copies {
                self.try_next_contact(open.id);
            }
            self.settle(open.id);
            // An event may be waiting for an earlier one that this side has already sent.
            if matches!(open.page.purpose, Purpose::Event(_)) {
                self.send_next_event(&open.page);
            }
        }
    }

    pub(super) fn plan(&mut self, paged: &UserPaged) {
        if !self.state.pages.contains_key(&paged.page) {
            self.emit(Fact::PagePlanned(Box::new(paged.clone())));
            self.end_windows_from_future(paged);
            self.try_next_contact(paged.page);
            self.plan_check(paged.page);
        }
    }

    /// Handles a provider's report that a message was not delivered. Each affected page resumes, unless another of
    /// its messages may have arrived or the report came too late. If `resend_to` is set, the page resumes with that
    /// contact method.
    fn delivery_failed(
        &mut self,
        number: IncidentNumber,
        user: UserId,
        receipt: &Arc<str>,
        resend_to: Option<&PageContact>,
    ) {
        let awaits = |page: &Arc<Page>| {
            let awaited = |report: &AwaitedReport| report.receipt == *receipt && report.until > self.now;
            page.is_for(user) && page.awaiting.iter().any(awaited)
        };
        let pages =
            self.state.pages_of(Some(number)).filter(|id| self.state.pages.get(id).is_some_and(awaits));
        for page in pages.collect::<Vec<_>>() {
            self.emit(Fact::DeliveryFailed { page, receipt: Arc::clone(receipt) });
            if page.epoch() < self.state.epoch {
                // Never send under an ID that may have been used before the restore.
                self.settle(page);
                continue;
            }
            let unreached = self.state.pages.get(&page).filter(|page| !page.reached);
            if let Some((unreached, contact)) = unreached.zip(resend_to) {
                let id = NotificationId::new(page, unreached.next);
                self.emit(Fact::NotificationPlanned {
                    id,
                    due: self.now,
                    contact: contact.clone(),
                    may_repeat: false,
                });
            }
            self.try_next_contact(page);
            self.plan_check(page);
        }
    }

    /// Ends the pages of an escalation that reached nobody. Notifications that were being retried fail with their last error.
    fn give_up(&mut self, number: IncidentNumber) {
        let escalates = |id: &PageId| self.state.pages.get(id).is_some_and(|page| page.purpose.escalates());
        let planned =
            self.state.pages_of(Some(number)).filter(escalates).flat_map(|id| self.open_messages(id));
        let failing: Vec<_> = planned
            .filter(|(_, message)| message.is_planned())
            .filter_map(|(id, message)| Some((id, message.last_error.clone()?)))
            .collect();
        for (id, reason) in failing {
            self.end(id, NotifyOutcome::Failed { reason });
        }
        self.cancel_incident(number, CancelReason::Unreached, |page| page.purpose.escalates());
    }

    fn cancel_incident(
        &mut self,
        number: IncidentNumber,
        reason: CancelReason,
        should_cancel: impl Fn(&Page) -> bool,
    ) {
        let pages: Vec<_> = self.state.pages_of(Some(number)).collect();
        for id in pages {
            if self.state.pages.get(&id).is_some_and(|page| should_cancel(page)) {
                self.cancel(id, reason, |_| true);
                self.settle(id);
            }
        }
    }

    /// Cancels the notifications to some of a user's contact methods. This scans all pages, which is acceptable
    /// because users and contact methods are rarely deleted. If the budget runs out, the remaining notifications
    /// are canceled by the final check before sending.
    fn cancel_contacts(&mut self, user: UserId, is_affected: impl Fn(ContactMethodId) -> bool) {
        let pages = self.state.pages.iter().filter(|(_, page)| page.is_for(user));
        let uses_contact =
            |id: &PageId| self.open_messages(*id).any(|(_, message)| is_affected(message.contact.id));
        let pages: Vec<_> = pages.map(|(id, _)| *id).filter(uses_contact).collect();
        self.budget.for_each(self, pages.into_iter(), |draft, id| {
            draft.cancel(id, CancelReason::ContactRemoved, &is_affected);
            draft.try_next_contact(id);
        });
    }

    /// Cancels a page's planned notifications.
    fn cancel(&mut self, id: PageId, reason: CancelReason, is_affected: impl Fn(ContactMethodId) -> bool) {
        let ids: Vec<_> = self
            .open_messages(id)
            .filter(|(_, message)| message.is_planned() && is_affected(message.contact.id))
            .map(|(id, _)| id)
            .collect();
        self.emit_cancelled(id, ids, reason);
    }

    /// Cancels notifications that the final check before sending found to be unnecessary.
    pub(super) fn cancel_unneeded(&mut self, page: PageId, ids: Vec<NotificationId>, reason: CancelReason) {
        self.emit_cancelled(page, ids, reason);
        match reason {
            CancelReason::ContactRemoved => self.try_next_contact(page),
            // The rest of the page is not needed either, so cancel it now. The incidents stage has a fact that
            // would cancel it, but this stage may not have read that fact yet.
            CancelReason::Acknowledged
            | CancelReason::Resolved
            | CancelReason::Reassigned
            | CancelReason::Unacknowledged
            | CancelReason::Answered
            | CancelReason::UrgencyRaised
            | CancelReason::Unreached
            | CancelReason::Undone => {
                self.cancel(page, reason, |_| true);
                self.settle(page);
            }
        }
    }

    /// Records that some of a page's notifications were not needed.
    fn emit_cancelled(&mut self, page: PageId, ids: Vec<NotificationId>, reason: CancelReason) {
        let Some(page) = self.state.pages.get(&page).filter(|_| !ids.is_empty()).cloned() else { return };
        let number = page.number;
        let recipient = page.recipient;
        self.emit(Fact::NotificationsCancelled { ids, number, recipient, reason, at: self.now });
        self.send_next_event(&page);
    }

    /// Moves a page on to the user's next contact method immediately, if the page has not reached the user and no
    /// notification is due or being sent. This is called after a notification ends, is planned or is deferred.
    ///
    /// The first choice is a planned contact method that has not been tried. The second is an unplanned contact
    /// method, but only if a message has an unknown outcome. The last choice is any planned contact method. If
    /// there is no candidate, the page is settled. Deferred notifications may still be retried after that, but the
    /// escalation does not wait for them.
    pub(super) fn try_next_contact(&mut self, id: PageId) {
        let Some(page) = self.state.pages.get(&id).filter(|page| !page.reached) else { return };
        let is_deferred = |message: &Notification| retry::is_deferred(message, self.now);
        let busy = |message: &Notification| {
            // A notification that will be retried shortly counts as being sent.
            let soon = message.due <= self.now || message.first_tried.is_some();
            !message.is_planned() || (soon && !is_deferred(message))
        };
        let deferred_contacts: Vec<_> = self
            .open_messages(id)
            .filter(|(_, message)| is_deferred(message))
            .map(|(_, message)| message.contact.id)
            .collect();
        let fresh_page = page.tried.is_empty() && deferred_contacts.is_empty();
        if page.settled || self.open_messages(id).any(|(_, message)| busy(message)) {
            return;
        }
        if fresh_page && !page.open.is_empty() {
            // Nothing has failed yet, so the user's notification rules determine the timing.
            return;
        }
        let usable = |contact: &ContactMethodId| !deferred_contacts.contains(contact);
        let untried = |contact| usable(&contact) && !page.tried.contains(&contact);
        if let Some(id) = self.next_planned(id, untried) {
            self.emit(Fact::NotificationAdvanced { id, due: self.now });
        } else if let Some(contact) = next_spare(page) {
            let id = NotificationId::new(id, page.next);
            self.emit(Fact::NotificationPlanned { id, due: self.now, contact, may_repeat: true });
        } else if let Some(id) = self.next_planned(id, |contact| usable(&contact)) {
            self.emit(Fact::NotificationAdvanced { id, due: self.now });
        } else {
            self.emit_settled(id);
        }
    }

    /// Records a page's result exactly once: either when the user is reached, or when all notifications have ended
    /// without reaching the user.
    pub(super) fn settle(&mut self, id: PageId) {
        let ended = |page: &&Arc<Page>| !page.settled && (page.reached || page.open.is_empty());
        if self.state.pages.get(&id).filter(ended).is_some() {
            self.emit_settled(id);
        }
    }

    fn emit_settled(&mut self, id: PageId) {
        let Some(page) = self.state.pages.get(&id) else { return };
        let number = page.number;
        let reached = page.reached;
        let unknown = page.unknown;
        let purpose = page.purpose;
        self.emit(Fact::PageSettled { number, page: id, reached, unknown, purpose, at: self.now });
    }

    fn next_planned(&self, id: PageId, filter: impl Fn(ContactMethodId) -> bool) -> Option<NotificationId> {
        let planned = self.open_messages(id).filter(|(_, message)| filter(message.contact.id));
        planned.min_by_key(|(id, message)| (message.due, *id)).map(|(id, _)| id)
    }

    pub(super) fn open_messages(&self, id: PageId) -> impl Iterator<Item = (NotificationId, &Notification)> {
        let ids = self.state.pages.get(&id).into_iter().flat_map(move |page| page.open_ids(id));
        ids.filter_map(|id| Some((id, &**self.state.notifications.get(&id)?)))
    }
}

/// Returns the next spare contact method. A spare method is one that no notification rule uses, and it is only
/// tried after an unknown outcome.
fn next_spare(page: &Page) -> Option<PageContact> {
    let untried = |contact: &&PageContact| !page.tried.contains(&contact.id);
    page.spare.iter().filter(|_| page.unknown).find(untried).cloned()
}
