//! Actions that the server has not confirmed yet: a queue that is sent one by one, in order.

use std::collections::VecDeque;
use std::time::Duration;

use pd_base::time::Timestamp;

use super::read::{Reference, names};
use crate::text::{count, span};

/// Maximum number of incidents that one request may change.
pub(crate) const TARGETS_MAX: usize = 250;
/// Maximum length of the queue.
pub(crate) const WAITING_MAX: usize = 100;

/// A change to incidents.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum IncidentAction {
    Acknowledge,
    Resolve,
    Escalate,
    AssignUsers(Vec<Reference>),
    AssignPolicy(Reference),
    /// Seconds.
    Snooze(u64),
    Note(String),
    /// Into this incident.
    Merge(Target),
    Undo,
}

impl IncidentAction {
    /// `snooze #12 for 1h`
    pub fn description(&self, targets: &[Target]) -> String {
        let of = describe_targets(targets);
        match self {
            Self::Acknowledge => format!("acknowledge {of}"),
            Self::Resolve => format!("resolve {of}"),
            Self::Escalate => match targets {
                [one] => format!("escalate {of} to level {}", one.level.saturating_add(1)),
                _ => format!("escalate {of} to the next level"),
            },
            Self::AssignUsers(users) => {
                format!("assign {of} to {}", names(users))
            }
            Self::AssignPolicy(policy) => format!("assign {of} to {}", policy.name),
            Self::Snooze(seconds) => format!("snooze {of} for {}", span(*seconds)),
            Self::Note(_) => format!("write a note on {of}"),
            Self::Merge(into) => format!("merge {of} into #{}", into.number),
            Self::Undo => "undo the last action".to_owned(),
        }
    }

    /// `snoozed #12 for 1h`
    pub(crate) fn done_description(&self, targets: &[Target]) -> String {
        let words = self.description(targets);
        let (verb, rest) = words.split_once(' ').unwrap_or((&words, ""));
        let past = match verb {
            "write" => "wrote",
            "undo" => "undid",
            "assign" => "assigned",
            verb => return format!("{verb}d {rest}"),
        };
        format!("{past} {rest}")
    }

    /// Whether the server can undo it.
    pub(crate) fn can_be_undone(&self) -> bool {
        !matches!(self, Self::Resolve | Self::Note(_) | Self::Undo)
    }
}

/// An incident to change. An escalation goes to the level after this one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Target {
    pub number: u64,
    pub id: String,
    pub level: u8,
}

/// `#12`, `#12, #13`, `5 incidents`
pub(crate) fn describe_targets(targets: &[Target]) -> String {
    match targets.len() {
        0..=3 => targets.iter().map(|it| format!("#{}", it.number)).collect::<Vec<_>>().join(", "),
        many => count(many, "incident"),
    }
}

/// An action in the queue: one request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QueuedAction {
    pub ticket: u64,
    pub action: IncidentAction,
    /// At most `TARGETS_MAX`.
    pub targets: Vec<Target>,
    /// Idempotency key.
    pub key: String,
    pub asked_at: Timestamp,
    /// How often sending failed because the server was unreachable.
    pub tries: u32,
}

/// The queue. Its first action is being sent if `sent`; the others wait.
#[derive(Clone, Debug)]
pub struct ActionQueue {
    seed: String,
    next: u64,
    pub queue: VecDeque<QueuedAction>,
    pub sent: bool,
    /// Earliest time of the next attempt.
    pub not_before: Option<Timestamp>,
}

impl ActionQueue {
    pub fn new(seed: &str) -> Self {
        Self { seed: seed.to_owned(), next: 0, queue: VecDeque::new(), sent: false, not_before: None }
    }

    /// Appends an action, split into as many requests as necessary; `false`: the queue is full.
    pub fn add(&mut self, deed: &IncidentAction, targets: &[Target], now: Timestamp) -> bool {
        let chunks: Vec<&[Target]> =
            if targets.is_empty() { vec![&[]] } else { targets.chunks(TARGETS_MAX).collect() };
        if self.queue.len() + chunks.len() > WAITING_MAX {
            return false;
        }
        for chunk in chunks {
            self.next += 1;
            self.queue.push_back(QueuedAction {
                ticket: self.next,
                action: deed.clone(),
                targets: chunk.to_vec(),
                key: format!("{}{:016x}", self.seed, self.next),
                asked_at: now,
                tries: 0,
            });
        }
        true
    }

    /// The action to send now; it counts as sent from then on.
    pub(crate) fn next_to_send(&mut self, now: Timestamp) -> Option<QueuedAction> {
        if self.sent || self.not_before.is_some_and(|at| now < at) {
            return None;
        }
        let act = self.queue.front()?.clone();
        self.sent = true;
        self.not_before = None;
        Some(act)
    }

    /// Removes the action with this ticket, which was answered.
    pub fn complete(&mut self, ticket: u64) -> Option<QueuedAction> {
        if self.queue.front().is_none_or(|act| act.ticket != ticket) {
            return None;
        }
        self.sent = false;
        self.queue.pop_front()
    }

    /// Keeps the action with this ticket, which could not be sent, for another attempt.
    pub(crate) fn retry_later(&mut self, ticket: u64, now: Timestamp, pause: Duration) {
        if let Some(act) = self.queue.front_mut().filter(|act| act.ticket == ticket) {
            act.tries = act.tries.saturating_add(1);
            self.sent = false;
            self.not_before = Some(now.plus(pause));
        }
    }

    /// Removes and returns the last action, if it was never sent.
    pub(crate) fn cancel_last(&mut self) -> Option<QueuedAction> {
        let never_sent = |act: &QueuedAction| act.tries == 0;
        let first_is_sent = usize::from(self.sent);
        if self.queue.len() > first_is_sent && self.queue.back().is_some_and(never_sent) {
            self.queue.pop_back()
        } else {
            None
        }
    }

    /// The latest unconfirmed action on an incident.
    pub(crate) fn latest_for(&self, number: u64) -> Option<&QueuedAction> {
        self.queue.iter().rev().find(|act| act.targets.iter().any(|target| target.number == number))
    }
}
