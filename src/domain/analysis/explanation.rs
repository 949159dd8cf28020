//! Explains why each user was or was not paged for an incident, from its timeline and the configuration.
//!
//! The explanation covers every user named in the timeline, and every user whom the incident's policy could page,
//! directly or through a schedule. Past events come from the timeline, and planned notifications come from the
//! notify stage. The notification rule behind a message is inferred from the user's current rules.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use super::not_paged;
use crate::access::actor::Agent;
use crate::id::{ContactMethodId, ScheduleId, UserId};
use crate::incident::action::ActionKind;
use crate::incident::responder::ResponderReply;
use crate::incident::{
    CancelReason, EscalateReason, Hold, Incident, LogEntry, LogEntryKind, NotifyOutcome, ResolveReason,
};
use crate::notification::id::NotificationId;
use crate::notify;
use crate::on_call::schedule::ScheduleOnCall;
use crate::state::State;
use crate::user::{Channel, Occasion, Urgency, User};

/// The shortest delay that is reported as a wait. Shorter delays are normal, because sending itself takes some
/// time.
const WAIT_MIN: Duration = Duration::from_secs(5);

/// Why a user was or was not paged.
#[derive(Clone, PartialEq, Debug)]
pub struct UserExplanation {
    pub user: UserId,
    /// The reasons in chronological order. Those without a time come last.
    pub reasons: Vec<TimedReason>,
}

impl UserExplanation {
    /// Whether the user was paged, by the escalation or otherwise.
    pub fn is_paged(&self) -> bool {
        self.reasons.iter().any(|reason| reason.reason.is_page())
    }

    /// Whether a provider accepted a message to the user and did not later report it as undelivered.
    pub fn is_notified(&self) -> bool {
        let messages = || {
            self.reasons.iter().filter_map(|reason| match &reason.reason {
                PageReason::Message { contact_method, outcome, .. } => Some((contact_method, outcome)),
                _ => None,
            })
        };
        let failed = |contact: &ContactMethodId, sent: &str| {
            messages().any(|(method, outcome)| {
                matches!(outcome, NotifyOutcome::Undelivered { receipt, .. } if method == contact && **receipt == *sent)
            })
        };
        let is_sent_outage_page = |timed: &TimedReason| {
            matches!(timed.reason, PageReason::OutagePage { outcome: NotifyOutcome::Sent { .. }, .. })
        };
        self.reasons.iter().any(is_sent_outage_page)
            || messages().any(
                |(contact, outcome)| matches!(outcome, NotifyOutcome::Sent { receipt } if !failed(contact, receipt)),
            )
    }
}

/// A reason, with the time at which it applied.
#[derive(Clone, PartialEq, Debug)]
pub struct TimedReason {
    /// When the reason applied, or `None` if it describes the current state.
    pub at: Option<Timestamp>,
    pub reason: PageReason,
}

/// Why a user was or was not paged.
#[derive(Clone, PartialEq, Debug)]
pub enum PageReason {
    /// A level paged the user.
    Level {
        /// The 1-based level.
        level: u8,
        /// The 0-based round of the escalation.
        round: u8,
        reason: EscalateReason,
        /// The schedules in which the user was on call. Empty if the level targets the user directly.
        found: Vec<ScheduleOnCall>,
    },
    /// The incident was manually assigned to the user.
    Assigned(Agent),
    /// The user is the last resort.
    LastResort,
    /// The user was requested as a responder.
    ResponderRequested(Agent),
    /// The user was reminded of an acknowledged incident.
    Reminded,
    /// A server notified the user from its outage buffer, before the incident existed.
    OutagePage {
        channel: Channel,
        outcome: NotifyOutcome,
    },
    /// A message, and its outcome.
    Message {
        channel: Channel,
        contact_method: ContactMethodId,
        rule: MatchedRule,
        /// How long after the rule's scheduled time the outcome was recorded.
        waited: Option<Duration>,
        outcome: NotifyOutcome,
    },
    /// An attempt to send a message failed, and the message was retried.
    AttemptFailed {
        channel: Channel,
        reason: Arc<str>,
    },
    /// Notifications were canceled because they were no longer needed.
    Cancelled {
        count: u32,
        reason: CancelReason,
    },
    /// A notification that is planned, or being sent.
    Planned {
        channel: Channel,
        contact_method: ContactMethodId,
        rule: MatchedRule,
        /// The latest time at which the notification will be sent, provided that its provider is working.
        due: Timestamp,
        /// Why the notification will be sent later than its rule specifies.
        delay: Option<MessageDelay>,
    },
    Acknowledged,
    Resolved,
    Snoozed {
        until: Timestamp,
    },
    /// The user replied to a responder request, or the request was withdrawn.
    Replied(ResponderReply),
    /// The user has no contact method, so pages cannot reach them.
    NoContactMethod,
    /// The user has no notification rule for the incident's urgency, so their first contact method is used
    /// immediately.
    NoRule(Urgency),
    /// When the level was paged, the user was not on call in the level's schedule.
    NotOnCall {
        /// The 1-based level.
        level: u8,
        schedule: ScheduleId,
        /// Who was on call instead, if anyone.
        instead: Option<UserId>,
        /// Whether the user would have been on call if they had not been absent.
        absent: bool,
    },
    /// When the level was paged, its round robin selected someone else.
    NotTheirTurn {
        /// The 1-based level.
        level: u8,
    },
    /// When the level was paged, the user was on time off and someone else in the policy was available.
    OnTimeOff {
        /// The 1-based level.
        level: u8,
    },
    /// The escalation has not reached the level.
    NotYet {
        /// The 1-based level.
        level: u8,
        /// The schedule in which the user may be on call, or `None` if the level targets the user directly.
        schedule: Option<ScheduleId>,
        stopped: EscalationStop,
    },
}

impl PageReason {
    /// Whether this reason means that the user was paged.
    pub(crate) fn is_page(&self) -> bool {
        matches!(
            self,
            Self::Level { .. }
                | Self::Assigned(_)
                | Self::LastResort
                | Self::ResponderRequested(_)
                | Self::Reminded
                | Self::OutagePage { .. }
        )
    }
}

/// The notification rule that a message matches, according to the user's current rules.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MatchedRule {
    /// A rule that sends a message this long after the page.
    Rule(Duration),
    /// The user has no rule for this urgency, so their first contact method is used immediately.
    NoRule,
    /// The rule has been deleted, or the message was a fallback after another contact method failed.
    Unknown,
}

/// Why a planned message will be sent later than its rule specifies.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MessageDelay {
    /// A message was just sent to this contact method, so new notifications are bundled into the next message.
    Bundled,
    /// The contact method has reached its hourly message limit.
    Limited,
    /// The provider did not accept the message, so it will be retried.
    Retried { error: Option<Arc<str>> },
}

/// Why an escalation has stopped or is waiting.
#[derive(Clone, PartialEq, Debug)]
pub enum EscalationStop {
    /// The level is not due until this time.
    Waits(Timestamp),
    /// The incident is held.
    Held(Hold),
    Acknowledged {
        by: Agent,
        at: Timestamp,
    },
    Snoozed {
        by: Agent,
        until: Timestamp,
    },
    Resolved {
        at: Timestamp,
    },
    /// The incident was manually assigned.
    ManuallyAssigned {
        by: Agent,
        at: Timestamp,
    },
    /// The policy has since changed, or the escalation has ended.
    Ended,
}

/// Returns an explanation for each user. Paged users come first, in chronological order, followed by the remaining
/// users in order of escalation level.
pub fn explain(
    state: &State,
    notify: &notify::state::State,
    incident: &Incident,
    now: Timestamp,
) -> Vec<UserExplanation> {
    let urgency = first_urgency(incident);
    let mut explainer =
        Explainer { state, notify, incident, urgency, order: Vec::new(), reasons: BTreeMap::new() };
    for entry in &incident.timeline {
        explainer.entry(entry);
    }
    for user in explainer.order.clone() {
        explainer.add_current_status(user, now);
    }
    for (user, reason) in not_paged::reasons(state, incident) {
        explainer.push(user, reason.at, reason.reason);
    }
    let Explainer { order, mut reasons, .. } = explainer;
    let person = |user: UserId| {
        let mut reasons = reasons.remove(&user).unwrap_or_default();
        reasons.sort_by_key(|reason| reason.at.unwrap_or(Timestamp::MAX));
        UserExplanation { user, reasons }
    };
    let mut people: Vec<UserExplanation> = order.into_iter().map(person).collect();
    people.sort_by_key(|person| !person.is_paged());
    people
}

/// Returns the incident's initial urgency. The timeline records only changes, but there are just two urgencies, so
/// the first change implies the original value.
fn first_urgency(incident: &Incident) -> Urgency {
    let before_change = |entry: &LogEntry| match entry.what {
        LogEntryKind::UrgencyChanged { urgency: Urgency::High } => Some(Urgency::Low),
        LogEntryKind::UrgencyChanged { urgency: Urgency::Low } => Some(Urgency::High),
        _ => None,
    };
    incident.timeline.iter().find_map(before_change).unwrap_or(incident.urgency)
}

struct Explainer<'a> {
    state: &'a State,
    notify: &'a notify::state::State,
    incident: &'a Incident,
    /// The urgency as of the timeline entry that is being processed.
    urgency: Urgency,
    /// The users, in order of first mention.
    order: Vec<UserId>,
    reasons: BTreeMap<UserId, Vec<TimedReason>>,
}

impl Explainer<'_> {
    fn push(&mut self, user: UserId, at: Option<Timestamp>, reason: PageReason) {
        if !self.reasons.contains_key(&user) {
            self.order.push(user);
        }
        self.reasons.entry(user).or_default().push(TimedReason { at, reason });
    }

    fn entry(&mut self, entry: &LogEntry) {
        let at = Some(entry.at);
        match &entry.what {
            LogEntryKind::Escalated { level, round, reason, users, on_call } => {
                for user in users {
                    let found = on_call.found.iter().filter(|found| found.on_call.user == *user);
                    let found = found.copied().collect();
                    let page_reason =
                        PageReason::Level { level: *level, round: *round, reason: *reason, found };
                    self.push(*user, at, page_reason);
                }
            }
            LogEntryKind::Assigned { users } => self.push_all(users, at, &PageReason::Assigned(entry.agent)),
            LogEntryKind::RespondersRequested { users, .. } => {
                self.push_all(users, at, &PageReason::ResponderRequested(entry.agent));
            }
            LogEntryKind::Reminded { users } => self.push_all(users, at, &PageReason::Reminded),
            LogEntryKind::FallbackPaged { user } => self.push(*user, at, PageReason::LastResort),
            LogEntryKind::Notified { user, channel, contact_method, outcome } => {
                let channel = *channel;
                let contact_method = *contact_method;
                let outcome = outcome.clone();
                let timing = self.timing(*user, contact_method).filter(|_| !is_report(&outcome));
                let rule = timing
                    .map_or_else(|| self.rule(*user, contact_method), |(_, delay)| MatchedRule::Rule(delay));
                let waited = timing.map(|(paged, delay)| entry.at.since(paged.plus(delay)));
                let waited = waited.filter(|waited| *waited >= WAIT_MIN);
                let reason = PageReason::Message { channel, contact_method, rule, waited, outcome };
                self.push(*user, at, reason);
            }
            LogEntryKind::AttemptFailed { user, channel, reason } => {
                self.push(
                    *user,
                    at,
                    PageReason::AttemptFailed { channel: *channel, reason: Arc::clone(reason) },
                );
            }
            LogEntryKind::OutagePaged(page) => {
                let reason = PageReason::OutagePage { channel: page.channel, outcome: page.outcome.clone() };
                self.push(page.user, Some(page.sent_at), reason);
            }
            LogEntryKind::NotificationsCancelled { user, count, reason } => {
                self.push(*user, at, PageReason::Cancelled { count: *count, reason: *reason });
            }
            LogEntryKind::ResponderReplied { user, reply } => {
                self.push(*user, at, PageReason::Replied(*reply))
            }
            LogEntryKind::UrgencyChanged { urgency } => self.urgency = *urgency,
            LogEntryKind::Acknowledged => self.acted(entry, PageReason::Acknowledged),
            LogEntryKind::Resolved { reason: ResolveReason::Merged { .. } }
                if self.is_merge_undone(entry) => {}
            LogEntryKind::Resolved { .. } => self.acted(entry, PageReason::Resolved),
            LogEntryKind::Snoozed { until, .. } => self.acted(entry, PageReason::Snoozed { until: *until }),
            _ => {}
        }
    }

    fn is_merge_undone(&self, merge: &LogEntry) -> bool {
        let mut later = self.incident.timeline.iter().skip_while(|entry| !std::ptr::eq(*entry, merge));
        later.any(|entry| entry.what == LogEntryKind::Undone { what: ActionKind::Merge })
    }

    fn push_all(&mut self, users: &[UserId], at: Option<Timestamp>, reason: &PageReason) {
        for user in users {
            self.push(*user, at, reason.clone());
        }
    }

    fn acted(&mut self, entry: &LogEntry, reason: PageReason) {
        if let Agent::User(user) = entry.agent {
            self.push(user, Some(entry.at), reason);
        }
    }

    fn rule(&self, user: UserId, contact_method: ContactMethodId) -> MatchedRule {
        let Some(user) = self.state.users.get(&user) else { return MatchedRule::Unknown };
        let mut rules = page_rules(user, self.urgency).peekable();
        if rules.peek().is_none() {
            return MatchedRule::NoRule;
        }
        rules
            .find(|rule| rule.contact_method == contact_method)
            .map_or(MatchedRule::Unknown, |rule| MatchedRule::Rule(rule.delay))
    }

    /// Returns when the user was last paged, and the delay of the rule that applies to the next message to this
    /// contact method.
    fn timing(&self, user: UserId, contact: ContactMethodId) -> Option<(Timestamp, Duration)> {
        let reasons = self.reasons.get(&user)?;
        let starts_rules = |timed: &TimedReason| {
            timed.reason.is_page() && !matches!(timed.reason, PageReason::OutagePage { .. })
        };
        let since_page = &reasons[reasons.iter().rposition(starts_rules)?..];
        let is_earlier = |timed: &&TimedReason| {
            matches!(&timed.reason, PageReason::Message { contact_method, outcome, .. }
                if *contact_method == contact && !is_report(outcome))
        };
        let rules = page_rules(self.state.users.get(&user)?, self.urgency);
        let mut delays: Vec<_> =
            rules.filter(|rule| rule.contact_method == contact).map(|rule| rule.delay).collect();
        delays.sort();
        // There can be more messages than rules if messages from an earlier page finished late.
        let delay = delays.get(since_page.iter().filter(is_earlier).count()).or(delays.last())?;
        Some((since_page.first()?.at?, *delay))
    }

    /// Adds the user's current status: notifications that are still planned, and anything that prevents pages from
    /// arriving.
    fn add_current_status(&mut self, id: UserId, now: Timestamp) {
        let reasons = self.reasons.get(&id).map(Vec::as_slice).unwrap_or_default();
        let paged = reasons.iter().any(|reason| reason.reason.is_page());
        let Some(user) = self.state.users.get(&id).cloned().filter(|_| paged) else { return };
        if user.contact_methods.is_empty() {
            return self.push(id, None, PageReason::NoContactMethod);
        }
        let urgency = self.incident.urgency;
        if page_rules(&user, urgency).next().is_none() {
            self.push(id, None, PageReason::NoRule(urgency));
        }
        let notify = self.notify;
        let status = &self.incident.status;
        for page in notify.pages_of(Some(self.incident.number)) {
            // A notification that was in flight when the incident was acknowledged or resolved can still be planned.
            // It is left out, because it will be canceled before its next attempt.
            let user_page = notify
                .pages
                .get(&page)
                .filter(|known| known.is_for(id) && known.purpose.cancel_reason(status).is_none());
            for message in user_page.into_iter().flat_map(|known| known.open_ids(page)) {
                self.planned(id, message, now);
            }
        }
    }

    fn planned(&mut self, user: UserId, id: NotificationId, now: Timestamp) {
        let Some(message) = self.notify.notifications.get(&id) else { return };
        let (channel, contact_method) = message.queue_id();
        let held_until = self.notify.held_until(id);
        let delay = if message.first_tried.is_some() && message.is_planned() {
            Some(MessageDelay::Retried { error: message.last_error.clone() })
        } else if held_until.is_none_or(|until| until <= now) {
            None
        } else if self.notify.is_limited(message.queue_id(), now) {
            Some(MessageDelay::Limited)
        } else {
            Some(MessageDelay::Bundled)
        };
        let due = held_until.map_or(message.due, |until| until.max(message.due));
        let rule = self.rule(user, contact_method);
        self.push(user, None, PageReason::Planned { channel, contact_method, rule, due, delay });
    }
}

/// Whether `outcome` is a later delivery report about a message that already had an outcome.
fn is_report(outcome: &NotifyOutcome) -> bool {
    matches!(outcome, NotifyOutcome::Undelivered { .. })
}

fn page_rules(user: &User, urgency: Urgency) -> impl Iterator<Item = &crate::user::NotificationRule> {
    user.rules_for(Occasion::Page, urgency)
}
