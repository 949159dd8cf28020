//! Handles notification outcomes and their consequences.
//!
//! An outcome can arrive late, after the notification's claim has expired and the outcome has been recorded as
//! unknown. A late outcome is ignored. The page has moved on by then, and the timeline entry that reports an
//! unknown outcome is still accurate.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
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
    /// Returns the notifications that are still held by the claim that `process` made with this deadline. A later
    /// claim belongs to another attempt, which would be sent twice if an earlier failure released it.
    pub(super) fn still_claimed(
        &self,
        ids: &[NotificationId],
        process: Uuid,
        deadline: Timestamp,
    ) -> Vec<NotificationId> {
        let is_held =
            |id: &NotificationId| match self.state.notifications.get(id).map(|message| message.progress) {
                // A claim's deadline moves earlier when the clock is set back.
                Some(Progress::Claimed { process: holder, deadline: current }) => {
                    holder == process && current <= deadline
                }
                Some(Progress::Planned) | None => false,
            };
        ids.iter().copied().filter(is_held).collect()
    }

    /// Handles the outcome of claimed notifications.
    pub(super) fn outcome(&mut self, ids: Vec<NotificationId>, outcome: &AttemptOutcome, jitter: u64) {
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
                // When giving up, report the receiver's error rather than the limit that blocked this attempt.
                let last_error =
                    ids.iter().find_map(|id| self.state.notifications.get(id)?.last_error.clone());
                self.try_again(
                    &ids,
                    &RetryPlan { reason, after: *after, jitter: Some(jitter), tried: false },
                    &failed(last_error.as_ref().unwrap_or(reason)),
                );
            }
            AttemptOutcome::Retry { after, reason } => {
                self.retry_rejected(&ids, reason, after.unwrap_or_default(), jitter);
            }
            AttemptOutcome::Deferred { after, reason } => self.retry_rejected(&ids, reason, *after, jitter),
            AttemptOutcome::Unknown { reason } => {
                let urgent = ids.iter().find(|id| self.state.rank(**id) == Rank::Urgent);
                let contact = urgent.and_then(|id| self.state.notifications.get(id));
                let contact = contact.map(|message| message.contact.clone());
                self.outcome_unknown(&ids, reason, Some(jitter));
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

    fn retry_rejected(&mut self, ids: &[NotificationId], reason: &Arc<str>, after: Duration, jitter: u64) {
        let plan = RetryPlan { reason, after, jitter: Some(jitter), tried: true };
        self.try_again(ids, &plan, &failed(reason));
    }

    /// Returns facts that mark the pages of these notifications as reached. Only pages that were settled as
    /// unreached while their notifications were still being retried need such a fact.
    fn given_up_pages(&self, ids: &[NotificationId]) -> Vec<Fact> {
        let correct = |id: PageId| {
            let page = self.state.pages.get(&id)?;
            let number = page.number;
            let unknown = page.unknown;
            let purpose = page.purpose;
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

    /// Excludes a message from the hourly limit. Otherwise the failed messages of a long provider outage would use
    /// up the limit, and the first page after the outage would be delayed by minutes.
    pub(super) fn discount_message(&mut self, contact: &PageContact) {
        let has_limit = contact.channel.spec().hourly_max.is_some();
        if has_limit && self.state.has_format_8() {
            self.emit(Fact::MessageDiscounted { channel: contact.channel, contact: contact.id });
        }
    }

    /// Reports a notification's first error so that it appears in the timeline. Without this report, the error
    /// would never be shown if the notification later succeeded or was canceled.
    fn report_first_failure(&mut self, id: NotificationId, reason: &Arc<str>, was_tried: bool) {
        let Some((message, page)) = self.state.notifications.get(&id).zip(self.state.pages.get(&id.page()))
        else {
            return;
        };
        let is_first = message.last_error.is_none() || (was_tried && message.attempts == 1);
        if let Some(number) =
            page.number.filter(|_| is_first && page.purpose.asks() && self.state.has_format_8())
        {
            let user = page.recipient.assume_user();
            let channel = message.contact.channel;
            self.emit(Fact::AttemptFailed {
                number,
                user,
                channel,
                reason: Arc::clone(reason),
                at: self.now,
            });
        }
    }

    /// Ends claims for which no outcome was reported in time. A missing outcome means that the claiming process has
    /// exited or is unreachable.
    pub(super) fn expire_claims(&mut self) {
        let reason = Arc::from("the server that was sending the notification did not report a result");
        self.budget.repeat(self, |draft| {
            let overdue = draft.state.claims.iter().take_while(|(at, _)| *at <= draft.now);
            let overdue: Vec<_> = overdue.take(NOTIFICATIONS_PER_STEP).map(|(_, id)| *id).collect();
            draft.outcome_unknown(&overdue, &reason, None);
            !overdue.is_empty()
        });
    }

    /// Releases some of a failed process's claims, so that other processes can send those messages immediately.
    pub(super) fn release_claims(&mut self, failed_process: Uuid) {
        let ids: Vec<_> = self.state.releasable_claims(failed_process).take(NOTIFICATIONS_PER_STEP).collect();
        let reason = Arc::from("the server that was sending the notification stopped responding");
        // The receiver did not fail, so this does not count as an attempt. It causes no backoff and uses no retry
        // budget.
        let plan = RetryPlan { reason: &reason, after: Duration::ZERO, jitter: None, tried: false };
        self.try_again(&ids, &plan, &NotifyOutcome::Unknown { reason: Arc::clone(&reason) });
    }

    pub(super) fn start_epoch(&mut self, epoch: u32) {
        if epoch > self.state.epoch {
            self.emit(Fact::EpochStarted { epoch, at: self.now });
            self.end_earlier_epochs();
        }
    }

    /// Ends the notifications that were open in a restored backup, because any of them may have been sent after the
    /// backup was taken. This includes notifications that do not appear to be due yet, since they may have been
    /// sent early or the clock may be wrong.
    ///
    /// None of these notifications is resent, even if the receiver deduplicates, and there is no fallback to
    /// another contact method. The incidents stage decides who is paged next, and those pages get new IDs.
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

    /// Handles unknown outcomes. A notification is resent only if its receiver deduplicates.
    fn outcome_unknown(&mut self, ids: &[NotificationId], reason: &Arc<str>, jitter: Option<u64>) {
        let can_resend = |id: &NotificationId| {
            let message = self.state.notifications.get(id);
            message.is_some_and(|message| message.contact.channel.spec().deduplicates)
                || mutants::is(Mutant::UnknownSentAgain)
        };
        let (to_retry, to_end): (Vec<_>, Vec<_>) = ids.iter().copied().partition(can_resend);
        let outcome = NotifyOutcome::Unknown { reason: Arc::clone(reason) };
        self.try_again(
            &to_retry,
            &RetryPlan { reason, after: Duration::ZERO, jitter, tried: true },
            &outcome,
        );
        self.end_all(&to_end, &outcome);
    }

    /// Schedules these notifications to be retried together. A notification that is superseded, or that has run out
    /// of attempts or time, ends with the outcome `otherwise` instead.
    fn try_again(&mut self, ids: &[NotificationId], plan: &RetryPlan<'_>, otherwise: &NotifyOutcome) {
        let can_retry = |id: &NotificationId| {
            let message = self.state.notifications.get(id);
            let rank = self.state.rank(*id);
            message.is_some_and(|message| retry::within_budget(message, rank, plan.tried, self.now))
                && !self.is_test(*id)
                && !self.is_superseded(*id)
        };
        let (planned, to_end): (Vec<_>, Vec<_>) = ids.iter().copied().partition(can_retry);
        let attempts =
            planned.iter().filter_map(|id| self.state.notifications.get(id)).map(|m| m.attempts).max();
        if let Some(attempts) = attempts {
            let first = planned.first().and_then(|id| self.state.notifications.get(id));
            let patient = first.is_some_and(|message| message.contact.channel.spec().retries_for_hours);
            let due = self.now.plus(retry::pause(attempts, plan.after, plan.jitter, patient));
            let reason = Arc::clone(plan.reason);
            let tried = plan.tried;
            let at = self.now;
            let pages = by_page(&planned);
            // A lost claim is not reported as a failed attempt, because the SLO report must attribute it to the
            // failed server rather than to the receiver.
            if !plan.is_for_lost_claim() {
                for id in &planned {
                    self.report_first_failure(*id, plan.reason, plan.tried);
                }
            }
            self.emit(Fact::NotificationPostponed { ids: planned, due, tried, reason, at });
            for page in pages.into_keys() {
                self.try_next_contact(page);
            }
        }
        self.end_all(&to_end, otherwise);
    }

    /// Whether a later page about the same incident is also being retried on this contact method. Only the latest
    /// page keeps being retried. Otherwise, a receiver that recovered would get one page for every round that it
    /// had missed.
    fn is_superseded(&self, id: NotificationId) -> bool {
        let Some(page) = self.state.pages.get(&id.page()) else { return false };
        let Some(message) = self.state.notifications.get(&id) else { return false };
        // Channels that bundle are exempt, because a bundle already combines all due pages into one message.
        if !page.purpose.escalates() || message.last_error.is_none() || message.contact.channel.spec().bundles
        {
            return false;
        }
        let escalates = |other: &PageId| {
            self.state.pages.get(other).is_some_and(|other_page| other_page.purpose.escalates())
        };
        self.state
            .pages_of(page.number)
            .filter(|other| *other > id.page() && escalates(other))
            .flat_map(|later| self.open_messages(later))
            .any(|(_, later)| later.queue_id() == message.queue_id() && later.last_error.is_some())
    }

    /// Whether the notification tests a user's contact method. Tests are not retried, because the user is waiting
    /// for the first result.
    fn is_test(&self, id: NotificationId) -> bool {
        let is_ping = self.state.pages.get(&id.page()).is_some_and(|page| page.purpose == Purpose::Ping);
        let message = self.state.notifications.get(&id);
        is_ping && message.is_some_and(|message| message.contact.channel != Channel::Subscription)
    }

    /// Ends these notifications, then settles their pages or moves on to the next contact methods.
    pub(super) fn end_all(&mut self, ids: &[NotificationId], outcome: &NotifyOutcome) {
        for id in ids {
            self.end(*id, outcome.clone());
        }
        for page in by_page(ids).into_keys() {
            let is_earlier_epoch = page.epoch() < self.state.epoch;
            if is_earlier_epoch || self.state.pages.get(&page).is_some_and(|page| page.reached) {
                self.settle(page);
            } else {
                self.try_next_contact(page);
            }
        }
    }

    pub(super) fn end(&mut self, id: NotificationId, outcome: NotifyOutcome) {
        let Some(message) = self.state.notifications.get(&id) else { return };
        let Some(page) = self.state.pages.get(&id.page()).cloned() else { return };
        let number = page.number;
        let recipient = page.recipient;
        let at = self.now;
        let channel = message.contact.channel;
        let contact_method = message.contact.id;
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

/// The parameters for retrying notifications.
struct RetryPlan<'a> {
    reason: &'a Arc<str>,
    /// Minimum delay.
    after: Duration,
    /// Random bits for the jitter, or `None` for no jitter.
    jitter: Option<u64>,
    /// Whether a provider was asked to send the notifications.
    tried: bool,
}

impl RetryPlan<'_> {
    /// Whether the retry is for a claim that expired or was released. Such a plan can be recognized by its missing
    /// jitter, because only reported outcomes carry random bits.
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
