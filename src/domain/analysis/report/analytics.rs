//! PagerDuty-compatible analytics metrics, aggregated by incident or by responder.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use super::services::ResponseStats;
use crate::id::UserId;
use crate::incident::responder::ResponderReply;
use crate::incident::{EscalateReason, Incident, LogEntryKind, NotifyOutcome, ResolveReason, Status};

/// How an incident passed from one set of assignees to the next.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Transfer {
    ManualEscalation,
    TimeoutEscalation,
    Reassignment,
}

/// One user's involvement in one incident.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Involvement {
    pub assignments: u64,
    pub first_assigned_at: Option<Timestamp>,
    pub acknowledged_at: Option<Timestamp>,
    /// When the user acknowledged the incident or joined it as a responder.
    pub engaged_at: Option<Timestamp>,
    pub notifications: u64,
    pub pages: Vec<Timestamp>,
    /// Transfers that took the incident away from the user before they acknowledged it.
    pub transfers_from: Vec<Transfer>,
    pub transfers_to: Vec<Transfer>,
}

/// The parts of an incident's timeline that the analytics metrics use.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct History {
    pub responders: BTreeMap<UserId, Involvement>,
    pub transfers: Vec<Transfer>,
    pub snoozed: Duration,
    /// When the incident was resolved, or the current time if it is still open.
    pub until: Timestamp,
}

impl History {
    pub fn of(incident: &Incident, now: Timestamp) -> Self {
        let until = if let Status::Resolved { at, .. } = incident.status { at } else { now };
        let mut history = Self { until, ..Self::default() };
        let mut assignees: &[UserId] = &[];
        let mut snooze: Option<(Timestamp, Timestamp)> = None;
        for entry in &incident.timeline {
            match &entry.what {
                LogEntryKind::Escalated { users, reason, .. } => {
                    history.assign(assignees, users, transfer_of(*reason), entry.at);
                    assignees = users;
                }
                LogEntryKind::Assigned { users } => {
                    // An incident can be assigned as it is opened, which is not a reassignment.
                    let transfer = (entry.at > incident.created_at).then_some(Transfer::Reassignment);
                    history.assign(assignees, users, transfer, entry.at);
                    assignees = users;
                }
                LogEntryKind::FallbackPaged { user } => history.assign(&[], &[*user], None, entry.at),
                LogEntryKind::Acknowledged => {
                    if let Some(user) = entry.agent.user() {
                        let responder = history.responder(user);
                        responder.acknowledged_at.get_or_insert(entry.at);
                        responder.engaged_at.get_or_insert(entry.at);
                    }
                }
                LogEntryKind::ResponderReplied { user, reply: ResponderReply::Joined } => {
                    let responder = history.responder(*user);
                    responder.assignments += 1;
                    responder.engaged_at.get_or_insert(entry.at);
                }
                LogEntryKind::Notified {
                    user,
                    outcome: NotifyOutcome::Sent { .. } | NotifyOutcome::Unknown { .. },
                    ..
                } => {
                    history.responder(*user).notifications += 1;
                }
                LogEntryKind::Snoozed { until, .. } => {
                    history.end_snooze(snooze.replace((entry.at, *until)), entry.at)
                }
                LogEntryKind::Unacknowledged { .. } | LogEntryKind::Resolved { .. } => {
                    history.end_snooze(snooze.take(), entry.at);
                }
                _ => {}
            }
        }
        history.end_snooze(snooze, until);
        for (user, at) in super::pages(incident) {
            history.responder(user).pages.push(at);
        }
        history
    }

    /// Returns the time at which each user became engaged, earliest first.
    pub fn engagements(&self) -> Vec<Timestamp> {
        let mut times: Vec<_> =
            self.responders.values().filter_map(|responder| responder.engaged_at).collect();
        times.sort_unstable();
        times
    }

    pub fn count(&self, transfer: Transfer) -> u64 {
        self.transfers.iter().filter(|known| **known == transfer).count() as u64
    }

    fn responder(&mut self, user: UserId) -> &mut Involvement {
        self.responders.entry(user).or_default()
    }

    fn assign(&mut self, from: &[UserId], to: &[UserId], transfer: Option<Transfer>, at: Timestamp) {
        self.transfers.extend(transfer);
        for user in from.iter().filter(|user| !to.contains(user)) {
            let responder = self.responder(*user);
            if responder.acknowledged_at.is_none() {
                responder.transfers_from.extend(transfer);
            }
        }
        for user in to {
            let responder = self.responder(*user);
            responder.assignments += 1;
            responder.first_assigned_at.get_or_insert(at);
            responder.transfers_to.extend(transfer);
        }
    }

    fn end_snooze(&mut self, snooze: Option<(Timestamp, Timestamp)>, at: Timestamp) {
        if let Some((start, planned_end)) = snooze {
            self.snoozed += at.min(planned_end).since(start);
        }
    }
}

fn transfer_of(reason: EscalateReason) -> Option<Transfer> {
    match reason {
        EscalateReason::Requested => Some(Transfer::ManualEscalation),
        EscalateReason::Timeout | EscalateReason::NobodyReached => Some(Transfer::TimeoutEscalation),
        EscalateReason::Opened
        | EscalateReason::Unacknowledged
        | EscalateReason::Reopened
        | EscalateReason::Retry
        | EscalateReason::ShiftEnded => None,
    }
}

/// The effort of one or more responders.
#[derive(Debug, Default)]
pub struct Effort {
    /// The number of distinct pairs of user and incident.
    pub involvements: u64,
    pub assignments: u64,
    pub acknowledged: u64,
    pub to_acknowledge: Vec<Duration>,
    /// For each engagement, the time until the incident was resolved.
    pub engaged: Vec<Duration>,
    pub notifications: u64,
    /// The number of transfers away from the responders, by kind. An incident counts at most once per user and
    /// kind.
    pub transfers_from: BTreeMap<Transfer, u64>,
    pub transfers_to: BTreeMap<Transfer, u64>,
    pages: BTreeMap<UserId, Vec<Timestamp>>,
}

/// Interruption counts, classified by the local time of the interrupted user.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Interruptions {
    /// Monday to Friday, 08:00 to 18:00.
    pub business_hours: u64,
    /// Every day, 22:00 to 08:00.
    pub sleep_hours: u64,
    pub off_hours: u64,
}

impl Effort {
    pub fn add(&mut self, user: UserId, involvement: &Involvement, until: Timestamp) {
        self.involvements += 1;
        self.assignments += involvement.assignments;
        self.notifications += involvement.notifications;
        if let Some(acknowledged_at) = involvement.acknowledged_at {
            self.acknowledged += 1;
            let assigned_at = involvement.first_assigned_at.filter(|at| *at <= acknowledged_at);
            self.to_acknowledge.extend(assigned_at.map(|at| acknowledged_at.since(at)));
        }
        self.engaged.extend(involvement.engaged_at.map(|at| until.since(at)));
        for transfer in [Transfer::ManualEscalation, Transfer::TimeoutEscalation, Transfer::Reassignment] {
            *self.transfers_from.entry(transfer).or_default() +=
                u64::from(involvement.transfers_from.contains(&transfer));
            *self.transfers_to.entry(transfer).or_default() +=
                u64::from(involvement.transfers_to.contains(&transfer));
        }
        self.pages.entry(user).or_default().extend(&involvement.pages);
    }

    pub fn interruptions(&self, zone_at: impl Fn(UserId, Timestamp) -> Zone) -> Interruptions {
        let mut counts = Interruptions::default();
        for (user, pages) in &self.pages {
            for at in super::interruptions(pages.clone()) {
                let local = zone_at(*user, at).civil(at);
                let is_weekday = local.weekday().to_monday_one_offset() <= 5;
                match local.hour() {
                    8..18 if is_weekday => counts.business_hours += 1,
                    8..22 => counts.off_hours += 1,
                    _ => counts.sleep_hours += 1,
                }
            }
        }
        counts
    }
}

/// Totals over a set of incidents.
#[derive(Debug, Default)]
pub struct IncidentTotals {
    /// The same metrics as in the services report.
    pub response: ResponseStats,
    pub effort: Effort,
    pub auto_resolved: u64,
    pub escalations: u64,
    /// The number of incidents with at least one transfer of each kind.
    pub transferred: BTreeMap<Transfer, u64>,
    pub snoozed: Duration,
    /// For each incident with several engaged users, the time from the first engagement to the last.
    pub to_engage: Vec<Duration>,
    /// For each incident with several engaged users, the time from its creation to the last engagement.
    pub to_mobilize: Vec<Duration>,
}

impl IncidentTotals {
    pub fn add(&mut self, incident: &Incident, history: &History) {
        self.response.add(incident);
        for (user, involvement) in &history.responders {
            self.effort.add(*user, involvement, history.until);
        }
        if let Status::Resolved { reason, .. } = incident.status {
            let is_manual = matches!(reason, ResolveReason::Requested | ResolveReason::Merged { .. });
            self.auto_resolved += u64::from(!is_manual);
        }
        self.escalations +=
            history.count(Transfer::ManualEscalation) + history.count(Transfer::TimeoutEscalation);
        for transfer in [Transfer::ManualEscalation, Transfer::TimeoutEscalation, Transfer::Reassignment] {
            *self.transferred.entry(transfer).or_default() += u64::from(history.count(transfer) > 0);
        }
        self.snoozed += history.snoozed;
        if let [first, .., last] = history.engagements()[..] {
            self.to_engage.push(last.since(first));
            self.to_mobilize.push(last.since(incident.created_at));
        }
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;
    use crate::id::ObjectId;

    #[test]
    fn interruptions_are_classified_by_local_time() {
        let zone = Zone::named_or_utc("Asia/Tokyo");
        // 27 March 2026 is a Friday.
        for (local, business_hours, off_hours, sleep_hours) in [
            ("2026-03-27T07:59", 0, 0, 1),
            ("2026-03-27T08:00", 1, 0, 0),
            ("2026-03-27T17:59", 1, 0, 0),
            ("2026-03-27T18:00", 0, 1, 0),
            ("2026-03-27T22:00", 0, 0, 1),
            ("2026-03-28T12:00", 0, 1, 0),
            ("2026-03-28T23:00", 0, 0, 1),
        ] {
            let at = zone.instant(local.parse().unwrap());
            // Two pages in one message count as one interruption.
            let involvement = Involvement { pages: vec![at, at], ..Involvement::default() };
            let mut effort = Effort::default();
            effort.add(UserId::from(ObjectId::FIRST), &involvement, at);
            let expected = Interruptions { business_hours, sleep_hours, off_hours };
            assert_eq!(effort.interruptions(|_, _| zone.clone()), expected, "{local}");
        }
    }
}
