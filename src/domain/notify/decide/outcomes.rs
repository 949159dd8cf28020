//! Outcomes of notifications, and what follows from them.
//!
//! An outcome is ignored if the notification has ended meanwhile (its claim expired, so its outcome was recorded as
//! unknown): the page has continued, and its timeline stays true.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use uuid::Uuid;

use super::{Draft, retry};
use crate::incident::{NotifyOutcome, PageId};
use crate::notification::id::NotificationId;
use crate::notification::limits::NOTIFICATIONS_PER_STEP;
use crate::notification::page::PageContact;
use crate::notification::purpose::Purpose;
use crate::notify::Fact;
use crate::notify::input::AttemptOutcome;
use crate::notify::queue::Rank;
use crate::notify::state::Progress;
use crate::user::Channel;

impl Draft {
    /// Handles an outcome from the process that claimed these.
    pub(super) fn outcome(
        &mut self,
        ids: &[NotificationId],
        process: Uuid,
        outcome: &AttemptOutcome,
        chance: u64,
    ) {
        let claimed = |id: &NotificationId| {
            let message = self.state.notifications.get(id);
            message
                .is_some_and(|m| matches!(m.progress, Progress::Claimed { process: by, .. } if by == process))
        };
        let ids: Vec<_> = ids.iter().copied().filter(claimed).collect();
        self.note_outcome(&ids, outcome);
        match outcome {
            AttemptOutcome::Sent { receipt, failover } => {
                if let Some(reason) = failover {
                    for id in &ids {
                        self.report_first_failure(*id, reason, true);
                    }
                }
                let given_up = self.given_up_pages(&ids);
                self.end_all(&ids, &NotifyOutcome::Sent { receipt: Arc::clone(receipt) });
                for settled in given_up {
                    self.emit(settled);
                }
            }
            AttemptOutcome::Permanent { reason } => {
                self.end_all(&ids, &failed(reason));
            }
            AttemptOutcome::NotTried { after, reason } => {
                // The receiver's error is the cause of giving up, not the limit that held back this attempt.
                let last_error =
                    ids.iter().find_map(|id| self.state.notifications.get(id)?.last_error.clone());
                self.try_again(
                    &ids,
                    &RetryPlan { reason, after: *after, jitter: Some(chance), tried: false },
                    &failed(last_error.as_ref().unwrap_or(reason)),
                );
            }
            AttemptOutcome::Retry { after, reason } => {
                self.retry_rejected(&ids, reason, after.unwrap_or_default(), chance);
            }
            AttemptOutcome::Deferred { after, reason } => self.retry_rejected(&ids, reason, *after, chance),
            AttemptOutcome::Unknown { reason } => {
                let urgent = ids.iter().find(|id| self.state.rank(**id) == Rank::Urgent);
                let contact = urgent.and_then(|id| self.state.notifications.get(id));
                let contact = contact.map(|message| message.contact.clone());
                self.outcome_unknown(&ids, reason, Some(chance));
                if let Some(contact) = contact {
                    self.discount_message(&contact);
                }
            }
            AttemptOutcome::NotNeeded { reason } => {
                for (page, ids) in by_page(&ids) {
                    self.cancel_unneeded(page, ids, *reason);
                }
            }
        }
    }

    fn retry_rejected(&mut self, ids: &[NotificationId], reason: &Arc<str>, after: Duration, chance: u64) {
        let plan = RetryPlan { reason, after, jitter: Some(chance), tried: true };
        self.try_again(ids, &plan, &failed(reason));
    }

    /// The corrected results of pages that were settled as unreached while these notifications were still being retried.
    fn given_up_pages(&self, ids: &[NotificationId]) -> Vec<Fact> {
        let correct = |id: PageId| {
            let page = self.state.pages.get(&id)?;
            let (number, unknown, purpose) = (page.number, page.unknown, page.purpose);
            (page.settled && !page.reached && purpose.escalates()).then_some(Fact::PageSettled {
                number,
                page: id,
                reached: true,
                unknown,
                purpose,
                at: self.now,
            })
        };
        ids.iter().filter_map(|id| correct(id.page())).collect()
    }

    /// Otherwise a long provider outage would use up the hourly limit, and delay the first page after it by minutes.
    pub(super) fn discount_message(&mut self, contact: &PageContact) {
        let has_limit = contact.channel.spec().hourly_max.is_some();
        if has_limit && self.state.has_format_8() {
            self.emit(Fact::MessageDiscounted { channel: contact.channel, contact: contact.id });
        }
    }

    /// The timeline gets the first error of each notification: it may be cancelled or succeed before it ever fails for good.
    fn report_first_failure(&mut self, id: NotificationId, reason: &Arc<str>, was_tried: bool) {
        let Some((message, page)) = self.state.notifications.get(&id).zip(self.state.pages.get(&id.page()))
        else {
            return;
        };
        let is_first = message.last_error.is_none() || (was_tried && message.attempts == 1);
        if let Some(number) =
            page.number.filter(|_| is_first && page.purpose.asks() && self.state.has_format_8())
        {
            let (user, channel) = (page.recipient.assume_user(), message.contact.channel);
            self.emit(Fact::AttemptFailed {
                number,
                user,
                channel,
                reason: Arc::clone(reason),
                at: self.now,
            });
        }
    }

    /// Ends claims without an outcome in time: their process has ended, or is cut off.
    pub(super) fn expire_claims(&mut self) {
        let reason = Arc::from("the server that was sending the notification did not report a result");
        self.budget.repeat(self, |draft| {
            let overdue = draft.state.claims.iter().take_while(|(at, _)| *at <= draft.now);
            let overdue: Vec<_> = overdue.take(NOTIFICATIONS_PER_STEP).map(|(_, id)| *id).collect();
            draft.outcome_unknown(&overdue, &reason, None);
            !overdue.is_empty()
        });
    }

    /// Lets other processes send some of a failed process's messages immediately.
    pub(super) fn release_claims(&mut self, failed_process: Uuid) {
        let ids: Vec<_> = self.state.releasable_claims(failed_process).take(NOTIFICATIONS_PER_STEP).collect();
        let reason = Arc::from("the server that was sending the notification stopped responding");
        // The receiver did not fail, so this is no attempt: it causes no backoff and needs no retry budget.
        let plan = RetryPlan { reason: &reason, after: Duration::ZERO, jitter: None, tried: false };
        self.try_again(&ids, &plan, &NotifyOutcome::Unknown { reason: Arc::clone(&reason) });
    }

    pub(super) fn start_epoch(&mut self, epoch: u32) {
        if epoch > self.state.epoch {
            self.emit(Fact::EpochStarted { epoch, at: self.now });
            self.end_earlier_epochs();
        }
    }

    /// Handles a restored backup: whatever was open then may have been sent since. That includes what seems to be due
    /// later: it may have been sent early, or the clock may be wrong. None of it is sent again, not even where the
    /// receiver recognises repeats, and no other contact method is used instead: the incidents stage decides who is
    /// paged next, under ids that were never used.
    pub(super) fn end_earlier_epochs(&mut self) {
        self.budget.repeat(self, |draft| {
            let open: Vec<_> =
                draft.state.earlier_epoch_notifications().take(NOTIFICATIONS_PER_STEP).collect();
            if open.is_empty() {
                return false;
            }
            let reason = Arc::from("the installation was restored from a backup");
            draft.end_all(&open, &NotifyOutcome::Unknown { reason });
            true
        });
    }

    /// Handles unknown outcomes. These are sent again only where the receiver recognises repeats.
    fn outcome_unknown(&mut self, ids: &[NotificationId], reason: &Arc<str>, chance: Option<u64>) {
        let tells = |id: &NotificationId| {
            let message = self.state.notifications.get(id);
            message.is_some_and(|message| message.contact.channel.spec().deduplicates)
                || mutants::is(Mutant::UnknownSentAgain)
        };
        let (again, over): (Vec<_>, Vec<_>) = ids.iter().copied().partition(tells);
        let outcome = NotifyOutcome::Unknown { reason: Arc::clone(reason) };
        self.try_again(
            &again,
            &RetryPlan { reason, after: Duration::ZERO, jitter: chance, tried: true },
            &outcome,
        );
        self.end_all(&over, &outcome);
    }

    /// Plans these again, together. Those that are out of attempts or time, or superseded, end with `otherwise`.
    fn try_again(&mut self, ids: &[NotificationId], again: &RetryPlan<'_>, otherwise: &NotifyOutcome) {
        let within = |id: &NotificationId| {
            let message = self.state.notifications.get(id);
            let rank = self.state.rank(*id);
            message.is_some_and(|message| retry::within_budget(message, rank, again.tried, self.now))
                && !self.is_test(*id)
                && !self.is_superseded(*id)
        };
        let (planned, over): (Vec<_>, Vec<_>) = ids.iter().copied().partition(within);
        let attempts =
            planned.iter().filter_map(|id| self.state.notifications.get(id)).map(|m| m.attempts).max();
        if let Some(attempts) = attempts {
            let first = planned.first().and_then(|id| self.state.notifications.get(id));
            let patient = first.is_some_and(|message| message.contact.channel.spec().retries_for_hours);
            let due = self.now.plus(retry::pause(attempts, again.after, again.jitter, patient));
            let (reason, tried, at) = (Arc::clone(again.reason), again.tried, self.now);
            let pages = by_page(&planned);
            // The SLO report attributes a lost claim to its server's failure, and not to the receiver.
            if !again.is_for_lost_claim() {
                for id in &planned {
                    self.report_first_failure(*id, again.reason, again.tried);
                }
            }
            self.emit(Fact::NotificationPostponed { ids: planned, due, tried, reason, at });
            for page in pages.into_keys() {
                self.try_next_contact(page);
            }
        }
        self.end_all(&over, otherwise);
    }

    /// Whether a later page about the same incident is also being retried at this contact method. Only the latest one
    /// continues, so that a receiver that recovers does not get a page for every round that it missed.
    fn is_superseded(&self, id: NotificationId) -> bool {
        let Some(page) = self.state.pages.get(&id.page()) else { return false };
        let Some(message) = self.state.notifications.get(&id) else { return false };
        // A bundle already combines the pages that are due.
        if !page.purpose.escalates() || message.last_error.is_none() || message.contact.channel.spec().bundles
        {
            return false;
        }
        let escalates = |other: &PageId| self.state.pages.get(other).is_some_and(|it| it.purpose.escalates());
        self.state
            .pages_of(page.number)
            .filter(|other| *other > id.page() && escalates(other))
            .flat_map(|later| self.open_messages(later))
            .any(|(_, later)| later.queue_id() == message.queue_id() && later.last_error.is_some())
    }

    /// Whether it tests a contact method of a user, who waits for the first result.
    fn is_test(&self, id: NotificationId) -> bool {
        let is_ping = self.state.pages.get(&id.page()).is_some_and(|page| page.purpose == Purpose::Ping);
        let message = self.state.notifications.get(&id);
        is_ping && message.is_some_and(|message| message.contact.channel != Channel::Subscription)
    }

    /// Ends notifications, then settles their pages or uses the next contact methods.
    pub(super) fn end_all(&mut self, ids: &[NotificationId], outcome: &NotifyOutcome) {
        for id in ids {
            self.end(*id, outcome.clone());
        }
        for page in by_page(ids).into_keys() {
            let of_the_past = page.epoch() < self.state.epoch;
            if of_the_past || self.state.pages.get(&page).is_some_and(|page| page.reached) {
                self.settle(page);
            } else {
                self.try_next_contact(page);
            }
        }
    }

    pub(super) fn end(&mut self, id: NotificationId, outcome: NotifyOutcome) {
        let Some(message) = self.state.notifications.get(&id) else { return };
        let Some(page) = self.state.pages.get(&id.page()).cloned() else { return };
        let (number, recipient, at) = (page.number, page.recipient, self.now);
        let (channel, contact_method) = (message.contact.channel, message.contact.id);
        let informs = page.purpose.informs();
        self.emit(Fact::NotificationEnded {
            id,
            number,
            recipient,
            channel,
            contact_method,
            outcome,
            informs,
            at,
        });
        if id.page().epoch() == self.state.epoch {
            self.send_next_event(&page);
        }
    }
}

/// How notifications are sent again.
struct RetryPlan<'a> {
    reason: &'a Arc<str>,
    /// Minimum delay.
    after: Duration,
    /// Random bits for the jitter; `None`: no jitter.
    jitter: Option<u64>,
    /// Whether a provider was asked to send them.
    tried: bool,
}

impl RetryPlan<'_> {
    /// Only an outcome brings random bits, so a plan without them is for a claim that expired or was released.
    fn is_for_lost_claim(&self) -> bool {
        self.jitter.is_none()
    }
}

pub(super) fn failed(reason: &Arc<str>) -> NotifyOutcome {
    NotifyOutcome::Failed { reason: Arc::clone(reason) }
}

fn by_page(ids: &[NotificationId]) -> BTreeMap<PageId, Vec<NotificationId>> {
    ids.iter().fold(BTreeMap::new(), |mut pages: BTreeMap<_, Vec<_>>, id| {
        pages.entry(id.page()).or_default().push(*id);
        pages
    })
}
