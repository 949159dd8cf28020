//! Explains why each user was or was not paged for an incident, from its timeline and the configuration.
//!
//! It covers all users whom the timeline names, and all whom the incident's policy might page: its users, and everybody
//! in its schedules. The timeline says what happened, and the notify stage what is still planned. Which notification rule a
//! message had is read from the present rules.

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
    Status,
};
use crate::notification::id::NotificationId;
use crate::notification::purpose::Purpose;
use crate::notify;
use crate::on_call::schedule::ScheduleOnCall;
use crate::state::State;
use crate::user::{Channel, Occasion, Urgency, User};

/// A message that takes less than this has not waited: sending takes time, too.
const WAIT_MIN: Duration = Duration::from_secs(5);

/// Why a user was paged or not.
#[derive(Clone, PartialEq, Debug)]
pub struct UserExplanation {
    pub user: UserId,
    /// In order of time; those without a time come last.
    pub reasons: Vec<TimedReason>,
}

impl UserExplanation {
    /// Whether the user was paged, by the escalation or otherwise.
    pub fn is_paged(&self) -> bool {
        self.reasons.iter().any(|reason| reason.reason.is_page())
    }

    /// Whether a provider accepted a message to the user, and did not report later that it had not arrived.
    pub fn is_notified(&self) -> bool {
        let messages = || {
            self.reasons.iter().filter_map(|reason| match &reason.reason {
                PageReason::Message { contact_method, outcome, .. } => Some((contact_method, outcome)),
                _ => None,
            })
        };
        let failed = |by: &ContactMethodId, sent: &str| {
            messages().any(|(method, outcome)| {
                matches!(outcome, NotifyOutcome::Undelivered { receipt, .. } if method == by && **receipt == *sent)
            })
        };
        let is_sent_outage_page = |timed: &TimedReason| {
            matches!(timed.reason, PageReason::OutagePage { outcome: NotifyOutcome::Sent { .. }, .. })
        };
        self.reasons.iter().any(is_sent_outage_page)
            || messages().any(
                |(by, outcome)| matches!(outcome, NotifyOutcome::Sent { receipt } if !failed(by, receipt)),
            )
    }
}

/// One of the reasons.
#[derive(Clone, PartialEq, Debug)]
pub struct TimedReason {
    /// `None`: it is so now.
    pub at: Option<Timestamp>,
    pub reason: PageReason,
}

/// Why a user was or was not paged.
#[derive(Clone, PartialEq, Debug)]
pub enum PageReason {
    /// A level paged the user.
    Level {
        /// From 1.
        level: u8,
        /// From 0.
        round: u8,
        reason: EscalateReason,
        /// The schedules in which the user was on call; none: the level names the user.
        found: Vec<ScheduleOnCall>,
    },
    /// The incident was assigned to the user by hand.
    Assigned(Agent),
    /// The user is the last resort.
    LastResort,
    /// The user was asked to help.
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
        /// How much later than its rule says it had its outcome.
        waited: Option<Duration>,
        outcome: NotifyOutcome,
    },
    /// An attempt to send a message failed, and it was retried.
    AttemptFailed {
        channel: Channel,
        reason: Arc<str>,
    },
    /// Notifications that were no longer needed.
    Cancelled {
        count: u32,
        reason: CancelReason,
    },
    /// A notification that is planned, or being sent.
    Planned {
        channel: Channel,
        contact_method: ContactMethodId,
        rule: MatchedRule,
        /// When it is sent at the latest, if its provider works.
        due: Timestamp,
        /// Why it is not sent when the rule says.
        delay: Option<MessageDelay>,
    },
    Acknowledged,
    Resolved,
    Snoozed {
        until: Timestamp,
    },
    /// The user answered a request for help, or the request was withdrawn.
    Replied(ResponderReply),
    /// The user has no contact method, so a page reaches nobody.
    NoContactMethod,
    /// The user has no notification rule for the incident's urgency, so the first contact method is used at once.
    NoRule(Urgency),
    /// When a level was paged, somebody else or nobody was on call in its schedule.
    NotOnCall {
        /// From 1.
        level: u8,
        schedule: ScheduleId,
        /// Who was on call.
        instead: Option<UserId>,
        /// Whether it was the user's turn, but the user was absent.
        absent: bool,
    },
    /// When a level was paged, it was somebody else's turn in its round robin.
    NotTheirTurn {
        /// From 1.
        level: u8,
    },
    /// When a level was paged, the user was away, and somebody else of the policy was there.
    OnTimeOff {
        /// From 1.
        level: u8,
    },
    /// The escalation did not get to the level.
    NotYet {
        /// From 1.
        level: u8,
        /// The schedule in which the user may be on call; `None`: the level names the user.
        schedule: Option<ScheduleId>,
        stopped: EscalationStop,
    },
}

impl PageReason {
    /// Whether this paged the user.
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

/// The notification rule of a message, by the present rules.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MatchedRule {
    /// With this delay after the page.
    Rule(Duration),
    /// There is none for this urgency, so the first contact method is used at once.
    NoRule,
    /// It was deleted, or another contact method had failed.
    Unknown,
}

/// Why a planned message is not sent when its rule says.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MessageDelay {
    /// Another message was sent there a moment ago: the next one has all that is new.
    Bundled,
    /// As many messages were sent there as may be within an hour.
    Limited,
    /// Its provider did not accept it, and is tried again.
    Retried { error: Option<Arc<str>> },
}

/// Why an escalation does not, or did not, continue.
#[derive(Clone, PartialEq, Debug)]
pub enum EscalationStop {
    /// The level is not due before this.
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
    /// The incident was assigned by hand.
    ManuallyAssigned {
        by: Agent,
        at: Timestamp,
    },
    /// The policy was changed meanwhile, or the escalation has ended.
    Ended,
}

/// Explains for each user: first those who were paged, in order of time, then the others, by level.
pub fn explain(
    state: &State,
    notify: &notify::state::State,
    incident: &Incident,
    now: Timestamp,
) -> Vec<UserExplanation> {
    let urgency = first_urgency(incident);
    let mut told =
        Explainer { state, notify, incident, urgency, order: Vec::new(), reasons: BTreeMap::new() };
    for entry in &incident.timeline {
        told.entry(entry);
    }
    for user in told.order.clone() {
        told.add_current_status(user, now);
    }
    for (user, reason) in not_paged::reasons(state, incident) {
        told.push(user, reason.at, reason.reason);
    }
    let Explainer { order, mut reasons, .. } = told;
    let person = |user: UserId| {
        let mut reasons = reasons.remove(&user).unwrap_or_default();
        reasons.sort_by_key(|reason| reason.at.unwrap_or(Timestamp::MAX));
        UserExplanation { user, reasons }
    };
    let mut people: Vec<UserExplanation> = order.into_iter().map(person).collect();
    people.sort_by_key(|person| !person.is_paged());
    people
}

/// The timeline records only changes, but there are just two urgencies.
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
    /// As of the timeline entry that is being read.
    urgency: Urgency,
    /// In order of first mention.
    order: Vec<UserId>,
    reasons: BTreeMap<UserId, Vec<TimedReason>>,
}

impl Explainer<'_> {
    fn push(&mut self, user: UserId, at: Option<Timestamp>, because: PageReason) {
        if !self.reasons.contains_key(&user) {
            self.order.push(user);
        }
        self.reasons.entry(user).or_default().push(TimedReason { at, reason: because });
    }

    fn entry(&mut self, entry: &LogEntry) {
        let at = Some(entry.at);
        match &entry.what {
            LogEntryKind::Escalated { level, round, reason, users, on_call } => {
                for user in users {
                    let found = on_call.found.iter().filter(|found| found.on_call.user == *user);
                    let found = found.copied().collect();
                    let because = PageReason::Level { level: *level, round: *round, reason: *reason, found };
                    self.push(*user, at, because);
                }
            }
            LogEntryKind::Assigned { users } => self.push_all(users, at, &PageReason::Assigned(entry.agent)),
            LogEntryKind::RespondersRequested { users, .. } => {
                self.push_all(users, at, &PageReason::ResponderRequested(entry.agent));
            }
            LogEntryKind::Reminded { users } => self.push_all(users, at, &PageReason::Reminded),
            LogEntryKind::FallbackPaged { user } => self.push(*user, at, PageReason::LastResort),
            LogEntryKind::Notified { user, channel, contact_method, outcome } => {
                let (channel, contact_method, outcome) = (*channel, *contact_method, outcome.clone());
                let timing = self.timing(*user, contact_method).filter(|_| !is_report(&outcome));
                let rule = timing
                    .map_or_else(|| self.rule(*user, contact_method), |(_, delay)| MatchedRule::Rule(delay));
                let waited = timing.map(|(paged, delay)| entry.at.since(paged.plus(delay)));
                let waited = waited.filter(|waited| *waited >= WAIT_MIN);
                let because = PageReason::Message { channel, contact_method, rule, waited, outcome };
                self.push(*user, at, because);
            }
            LogEntryKind::AttemptFailed { user, channel, reason } => {
                self.push(
                    *user,
                    at,
                    PageReason::AttemptFailed { channel: *channel, reason: Arc::clone(reason) },
                );
            }
            LogEntryKind::OutagePaged(page) => {
                let because = PageReason::OutagePage { channel: page.channel, outcome: page.outcome.clone() };
                self.push(page.user, Some(page.sent_at), because);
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

    fn push_all(&mut self, users: &[UserId], at: Option<Timestamp>, because: &PageReason) {
        for user in users {
            self.push(*user, at, because.clone());
        }
    }

    fn acted(&mut self, entry: &LogEntry, because: PageReason) {
        if let Agent::User(user) = entry.agent {
            self.push(user, Some(entry.at), because);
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

    /// When the user was paged last, and the delay of the rule for the next message to this contact method since then.
    fn timing(&self, user: UserId, contact: ContactMethodId) -> Option<(Timestamp, Duration)> {
        let reasons = self.reasons.get(&user)?;
        let starts_rules = |timed: &TimedReason| {
            timed.reason.is_page() && !matches!(timed.reason, PageReason::OutagePage { .. })
        };
        let since_page = &reasons[reasons.iter().rposition(starts_rules)?..];
        let is_earlier = |it: &&TimedReason| {
            matches!(&it.reason, PageReason::Message { contact_method, outcome, .. }
                if *contact_method == contact && !is_report(outcome))
        };
        let rules = page_rules(self.state.users.get(&user)?, self.urgency);
        let mut delays: Vec<_> =
            rules.filter(|rule| rule.contact_method == contact).map(|rule| rule.delay).collect();
        delays.sort();
        // There are more messages than rules if those of an earlier page ended late.
        let delay = delays.get(since_page.iter().filter(is_earlier).count()).or(delays.last())?;
        Some((since_page.first()?.at?, *delay))
    }

    /// Adds what is true of a user now: what is still planned, and what keeps pages from arriving.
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
        for page in notify.pages_of(Some(self.incident.number)) {
            let of_user =
                notify.pages.get(&page).filter(|known| known.is_for(id) && !self.is_obsolete(known.purpose));
            for message in of_user.into_iter().flat_map(|known| known.open_ids(page)) {
                self.planned(id, message, now);
            }
        }
    }

    /// A notification that was being sent during an acknowledgment or resolution can stay planned, but is canceled
    /// before its next attempt.
    fn is_obsolete(&self, purpose: Purpose) -> bool {
        match self.incident.status {
            Status::Triggered => false,
            Status::Acknowledged => purpose.escalates(),
            Status::Resolved { .. } => purpose.asks(),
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

/// Whether it is about a message that had its outcome already.
fn is_report(outcome: &NotifyOutcome) -> bool {
    matches!(outcome, NotifyOutcome::Undelivered { .. })
}

fn page_rules(user: &User, urgency: Urgency) -> impl Iterator<Item = &crate::user::NotificationRule> {
    user.rules_for(Occasion::Page, urgency)
}
