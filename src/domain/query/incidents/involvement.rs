//! Determines which incidents belong to a user. This is the only definition of "my incidents".

use std::collections::BTreeMap;

use pd_base::time::Timestamp;
use strum::IntoStaticStr;

use crate::id::{PolicyId, UserId};
use crate::incident::responder::ResponderReply;
use crate::incident::{Incident, LogEntry, LogEntryKind};
use crate::state::State;

/// Why an open incident belongs to a user. If several reasons apply, the first variant wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Involvement {
    Leading,
    Assigned,
    /// The user accepted a responder request, or acknowledged without being assigned.
    Responding,
    /// The user has not replied to a responder request yet.
    Requested,
    /// The incident was already open when the user's current shift began.
    HandedOver,
}

impl Involvement {
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl Incident {
    /// Whether the user is assigned, is leading, or has been asked to help and has not declined.
    pub(crate) fn is_asking(&self, user: UserId) -> bool {
        self.assignments.iter().any(|assignment| assignment.user == user)
            || self.lead == Some(user)
            || matches!(self.reply_of(user), Some(ResponderReply::Pending | ResponderReply::Joined))
    }

    pub(crate) fn reply_of(&self, user: UserId) -> Option<ResponderReply> {
        self.responders.iter().find(|responder| responder.user == user).map(|responder| responder.reply)
    }

    /// Whether the user has been paged since the incident got its current policy.
    pub(crate) fn has_paged(&self, user: UserId) -> bool {
        for entry in self.timeline.iter().rev() {
            match &entry.what {
                LogEntryKind::Escalated { users, .. } | LogEntryKind::Assigned { users }
                    if users.contains(&user) =>
                {
                    return true;
                }
                LogEntryKind::FallbackPaged { user: paged } if *paged == user => return true,
                LogEntryKind::PolicyChanged { .. } => break,
                _ => {}
            }
        }
        false
    }

    /// Whether the user opened the incident, and no one else has responded or merged anything into it.
    pub(crate) fn is_unanswered_page_from(&self, user: UserId) -> bool {
        let opened_by = self.timeline.first().and_then(|entry| entry.agent.user());
        opened_by == Some(user)
            && self.status_changed_by.user() == Some(user)
            && self.alerts.is_empty()
            && self.merged.is_empty()
    }

    /// Returns the users that the incident refers to directly, possibly with duplicates. Empty once the incident is
    /// resolved.
    pub fn involved_users(&self) -> impl Iterator<Item = (UserId, Involvement)> {
        let lead = self.lead.map(|user| (user, Involvement::Leading));
        let assigned = self.assignments.iter().map(|assignment| (assignment.user, Involvement::Assigned));
        let acknowledgers =
            self.acknowledgements.iter().filter_map(|acknowledgement| acknowledgement.by.user());
        let responders = self.responders.iter().filter_map(|responder| match responder.reply {
            ResponderReply::Joined => Some((responder.user, Involvement::Responding)),
            ResponderReply::Pending => Some((responder.user, Involvement::Requested)),
            ResponderReply::Declined | ResponderReply::Cancelled => None,
        });
        let all =
            lead.into_iter().chain(assigned).chain(acknowledgers.map(|user| (user, Involvement::Responding)));
        all.chain(responders).filter(|_| self.is_open())
    }

    /// Returns everyone who was ever paged for the incident, or who led, joined, acknowledged or resolved it. May
    /// contain duplicates.
    pub fn participants(&self) -> impl Iterator<Item = UserId> {
        let named = self.timeline.iter().flat_map(LogEntry::users);
        let joined = self.responders.iter().filter(|responder| responder.reply == ResponderReply::Joined);
        named
            .filter_map(|(user, was_responsible)| was_responsible.then_some(user))
            .chain(self.assignments.iter().map(|assignment| assignment.user))
            .chain(joined.map(|responder| responder.user))
    }
}

/// Determines which incidents belong to one user at a given time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OwnIncidents {
    user: UserId,
    /// Maps each policy to the start of the user's current shift in a schedule that the policy uses.
    shift_starts: BTreeMap<PolicyId, Timestamp>,
}

impl OwnIncidents {
    pub fn new(state: &State, user: UserId, now: Timestamp) -> Self {
        let mut shift_starts = BTreeMap::new();
        for schedule in state.schedules.referrers(user) {
            let shift = state.resolve_schedule(schedule).shift(now);
            let Some(shift) = shift.filter(|shift| shift.on_call.user == user) else { continue };
            for policy in state.policies.referrers(schedule.id) {
                let start = shift_starts.entry(policy.id).or_insert(shift.span.start);
                *start = shift.span.start.max(*start);
            }
        }
        Self { user, shift_starts }
    }

    /// Returns how the user is involved, or `None` if the incident is resolved or does not belong to the user.
    pub fn involvement(&self, incident: &Incident) -> Option<Involvement> {
        let own = incident.involved_users().filter(|(user, _)| *user == self.user);
        own.map(|(_, involvement)| involvement).min().or_else(|| {
            let shift_start = self.shift_starts.get(&incident.policy)?;
            (incident.is_open() && incident.created_at < *shift_start).then_some(Involvement::HandedOver)
        })
    }

    /// Whether the incident is open and belongs to the user, or is resolved and the user took part in it.
    pub fn includes(&self, incident: &Incident) -> bool {
        if incident.is_open() {
            return self.involvement(incident).is_some();
        }
        incident.participants().any(|user| user == self.user)
    }
}
