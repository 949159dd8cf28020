//! Tracks incidents that have reached no one, and schedules their retries.
//!
//! The unreached status is derived from the incident rather than stored. As a result, no rule can forget to record
//! the status, and incidents created by earlier releases have it too.
//!
//! Retries are paced per escalation policy, because a policy's incidents share the same responders. A few incidents
//! are retried first as probes, to find out whether anyone can be reached. The rest are retried once a page gets
//! through.

use std::time::Duration;

use imbl::{OrdMap, OrdSet};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{ContactMethodId, IncidentNumber, PolicyId, UserId};
use crate::incident::{Incident, LogEntryKind, NotifyOutcome, PageState, Status};
use crate::user::Urgency;

/// Minimum time between two attempts for the same incident.
pub const RETRY_PAUSE_MIN: Duration = Duration::from_secs(5);

/// The unreached incidents of each policy, least recently tried first.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Unreached(OrdMap<PolicyId, OrdSet<(Timestamp, IncidentNumber)>>);

/// An incident's key in [`Unreached`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct UnreachedKey {
    policy: PolicyId,
    tried_at: Timestamp,
}

/// Determines when a policy's unreached incidents are retried next.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct RetryPace {
    pub not_before: Timestamp,
    /// Number of probes since a page last got through.
    pub probes: u8,
    /// When a page last got through. An incident whose last attempt was before this time can be retried without
    /// waiting for a probe.
    pub reached_at: Timestamp,
}

/// A wait for delivery reports. It lists the contact methods for which a provider accepted one of the incident's
/// pages and later reported that page as undelivered. Until the wait ends, the incident is still shown as
/// unreached, even if the provider accepts another page to one of these methods. The wait neither delays nor causes
/// a retry.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReportWait {
    pub contact_methods: Vec<ContactMethodId>,
    /// When the wait ends. Providers only report failures to `pd`, so a page with no report by this time counts as
    /// delivered.
    pub until: Timestamp,
}

impl Unreached {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the policy's unreached incidents with the time of their last attempt, earliest first.
    pub(crate) fn of_policy(&self, policy: PolicyId) -> impl Iterator<Item = (Timestamp, IncidentNumber)> {
        self.0.get(&policy).into_iter().flatten().copied()
    }

    /// Returns when each policy's next retry is due.
    pub(crate) fn due_times(
        &self,
        paces: &OrdMap<PolicyId, RetryPace>,
    ) -> impl Iterator<Item = (Timestamp, PolicyId)> {
        self.0.iter().filter_map(move |(policy, incidents)| {
            let earliest = incidents.get_min()?.0.plus(RETRY_PAUSE_MIN);
            Some((paces.get(policy).map_or(earliest, |pace| earliest.max(pace.not_before)), *policy))
        })
    }

    pub(crate) fn insert(&mut self, key: UnreachedKey, number: IncidentNumber) {
        self.0.entry(key.policy).or_default().insert((key.tried_at, number));
    }

    pub(crate) fn remove(&mut self, key: UnreachedKey, number: IncidentNumber) {
        let Some(incidents) = self.0.get_mut(&key.policy) else { return };
        incidents.remove(&(key.tried_at, number));
        if incidents.is_empty() {
            self.0.remove(&key.policy);
        }
    }
}

impl Incident {
    /// Whether the incident has reached no one: it needs a responder, its escalation has run out of levels, and no
    /// page has been delivered or is in progress.
    pub fn is_unreached(&self) -> bool {
        let escalation = &self.escalation;
        escalation.is_out_of_levels()
            && self.needs_responder()
            && escalation.deferred.is_none()
            && escalation.pages.iter().all(|page| page.state == PageState::Unreached)
            && !self.has_reached_someone()
    }

    /// Whether the incident is shown to users as unreached. This remains true during a retry, until a page gets
    /// through.
    pub fn has_reached_nobody(&self) -> bool {
        let is_retrying = self.escalation.is_retry
            && self.needs_responder()
            && !self.has_reached_someone_except_by(self.doubted_contact_methods());
        is_retrying || self.is_unreached()
    }

    /// Returns the users that a manual page was sent or last reassigned to. Other incidents have none.
    pub fn manual_page_addressees(&self) -> &[UserId] {
        if !self.is_manual_page {
            return &[];
        }
        let latest = self.timeline.iter().rev().find_map(|entry| match &entry.what {
            LogEntryKind::Assigned { users } => Some(users.as_slice()),
            _ => None,
        });
        latest.unwrap_or_default()
    }

    /// Whether no one has been reached yet, but a recent page is still being sent.
    pub(crate) fn awaits_first_delivery(&self, now: Timestamp) -> bool {
        /// By then, a page has been delivered or has failed, unless notification rules delay it on purpose.
        const DELIVERY_TIME: Duration = Duration::from_mins(5);
        self.needs_responder()
            && now.since(self.last_tried_at()) < DELIVERY_TIME
            && self.escalation.pages.iter().any(|page| page.state == PageState::Pending)
            && !self.has_reached_someone()
    }

    /// Returns the contact methods that are awaiting a delivery report. See [`ReportWait`].
    pub(crate) fn doubted_contact_methods(&self) -> &[ContactMethodId] {
        self.escalation.report_wait.as_ref().map_or(&[], |wait| &wait.contact_methods)
    }

    /// Whether a page from the current escalation may have been delivered. A page does not count if its provider
    /// later reported it as undelivered. A page that was sent before the urgency was raised does not count either,
    /// because low-urgency pages are not meant to wake anyone.
    pub(crate) fn has_reached_someone(&self) -> bool {
        self.has_reached_someone_except_by(&[])
    }

    fn has_reached_someone_except_by(&self, doubted: &[ContactMethodId]) -> bool {
        if !self.escalation.reached {
            return false;
        }
        let mut undelivered = Vec::new();
        let mut notified = Vec::new();
        let mut was_raised = false;
        for entry in self.timeline.iter().rev() {
            let (paged, is_start) = match &entry.what {
                LogEntryKind::UrgencyChanged { urgency: Urgency::High } => {
                    was_raised = true;
                    continue;
                }
                LogEntryKind::Notified { user, contact_method, outcome, .. } if !was_raised => {
                    match outcome {
                        NotifyOutcome::Undelivered { receipt, .. } => {
                            undelivered.push((contact_method, receipt))
                        }
                        NotifyOutcome::Sent { receipt } if doubted.contains(contact_method) => {
                            undelivered.push((contact_method, receipt));
                        }
                        NotifyOutcome::Sent { receipt }
                            if !undelivered.contains(&(contact_method, receipt)) =>
                        {
                            notified.push(*user);
                        }
                        _ => {}
                    }
                    continue;
                }
                LogEntryKind::Escalated { users, reason, .. } => {
                    (users.as_slice(), reason.starts_escalation())
                }
                LogEntryKind::Assigned { users } => (users.as_slice(), true),
                LogEntryKind::FallbackPaged { user } => (std::slice::from_ref(user), false),
                _ => continue,
            };
            // Only count messages to users who were paged. A message to anyone else was something other than a
            // page, such as a status update.
            if paged.iter().any(|user| notified.contains(user)) {
                return true;
            }
            if is_start {
                break;
            }
        }
        // Unless the timeline shows otherwise, assume that the successful page is among the omitted entries.
        undelivered.is_empty() && !was_raised
    }

    pub(crate) fn unreached_key(&self) -> Option<UnreachedKey> {
        self.is_unreached().then(|| UnreachedKey { policy: self.policy, tried_at: self.last_tried_at() })
    }

    /// Returns when the escalation last entered a level or ran out of levels.
    pub(crate) fn last_tried_at(&self) -> Timestamp {
        self.acted.map_or(self.created_at, |acted| acted.at)
    }

    fn needs_responder(&self) -> bool {
        self.status == Status::Triggered && self.urgency == Urgency::High && self.hold.is_none()
    }
}
