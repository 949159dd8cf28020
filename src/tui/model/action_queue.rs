//! The queue of actions that the server has not confirmed yet. They are sent one at a time, in order.

use std::collections::VecDeque;
use std::time::Duration;

use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_base::triage::including_p1;
use pd_wire::rest::incident::ConferenceBridgeUpdate;

use super::form::{Choice, choice_names};
use super::incident::Incident;
use super::read::{Reference, names};
use crate::text::span;

/// Maximum number of incidents that one request may change.
pub(crate) const TARGETS_MAX: usize = 250;
/// Maximum length of the queue.
pub(crate) const QUEUED_ACTIONS_MAX: usize = 100;

/// A change to request from the server.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Operation {
    Acknowledge,
    Resolve,
    Escalate,
    AssignUsers(Vec<Reference>),
    AssignPolicy(Reference),
    /// Snooze for this many seconds.
    Snooze(u64),
    Note(String),
    /// Merge the targets into this incident.
    Merge(Target),
    Undo,
    SetPriority(Option<Reference>),
    SetLead(Option<Reference>),
    SetBridge(Option<ConferenceBridgeUpdate>),
    Rename(String),
    StatusUpdate(String),
    RequestResponders {
        responders: Vec<Choice>,
        message: String,
        /// The IDs of users who have already been asked to help. The server will not page them again.
        already_asked: Vec<String>,
    },
    /// Reply to a responder request.
    Reply {
        joins: bool,
    },
    Page {
        target: Choice,
        message: String,
    },
    Override {
        schedule: Reference,
        user_id: String,
        seconds: u64,
    },
    RequestCover {
        schedule: Reference,
        note: String,
    },
    AcceptCover(Reference),
    /// Set the handoff note, or remove it if `text` is empty.
    SetHandoffNote {
        schedule: Reference,
        text: String,
    },
}

impl Operation {
    /// Describes the operation, as in `snooze #12 for 1h`.
    pub fn description(&self, targets: &[Target]) -> String {
        let subject = describe_targets(targets);
        match self {
            Self::Acknowledge => format!("acknowledge {subject}"),
            Self::Resolve => format!("resolve {subject}"),
            Self::Escalate => match targets {
                [one] => format!("escalate {subject} to level {}", one.level.saturating_add(1)),
                _ => format!("escalate {subject} to the next level"),
            },
            Self::AssignUsers(users) => {
                format!("assign {subject} to {}", names(users))
            }
            Self::AssignPolicy(policy) => format!("assign {subject} to {}", policy.name),
            Self::Snooze(seconds) => format!("snooze {subject} for {}", span(*seconds)),
            Self::Note(_) => format!("add a note to {subject}"),
            Self::Merge(into) => format!("merge {subject} into #{}", into.number),
            Self::Undo => "undo the last action".to_owned(),
            Self::SetPriority(Some(priority)) => {
                format!("set the priority of {subject} to {}", priority.name)
            }
            Self::SetPriority(None) => format!("remove the priority of {subject}"),
            Self::SetLead(Some(lead)) => format!("make {} the lead of {subject}", lead.name),
            Self::SetLead(None) => format!("remove the lead of {subject}"),
            Self::SetBridge(_) => format!("change the bridge of {subject}"),
            Self::Rename(_) => format!("rename {subject}"),
            Self::StatusUpdate(_) => format!("post a status update on {subject}"),
            Self::RequestResponders { responders, .. } => {
                format!("ask {} to help with {subject}", choice_names(responders))
            }
            Self::Reply { joins: true } => format!("join {subject}"),
            Self::Reply { joins: false } => format!("decline to help with {subject}"),
            Self::Page { target, .. } => format!("page {}", target.reference.name),
            Self::Override { schedule, seconds, .. } => {
                format!("take over {} for {}", schedule.name, span(*seconds))
            }
            Self::RequestCover { schedule, .. } => format!("request cover for {}", schedule.name),
            Self::AcceptCover(request) => format!("cover for {}", request.name),
            Self::SetHandoffNote { schedule, text } if text.is_empty() => {
                format!("remove the handoff note for {}", schedule.name)
            }
            Self::SetHandoffNote { schedule, .. } => format!("save the handoff note for {}", schedule.name),
        }
    }

    /// Returns the confirmation prompt, as in `acknowledge 17 incidents, including P1 #4?`.
    pub(crate) fn question(&self, targets: &[Target], other_teams: &str) -> String {
        let p1s = targets.iter().filter(|target| target.is_p1 && targets.len() > 1);
        let p1s: Vec<u64> = p1s.map(|target| target.number).collect();
        format!("{}{}{other_teams}?", self.description(targets), including_p1(&p1s))
    }

    /// Whether the server can undo this operation.
    pub(crate) fn can_be_undone(&self) -> bool {
        matches!(
            self,
            Self::Acknowledge
                | Self::Escalate
                | Self::AssignUsers(_)
                | Self::AssignPolicy(_)
                | Self::Snooze(_)
                | Self::Merge(_)
                | Self::Override { .. }
        )
    }
}

/// An incident that an action applies to. `level` is its current escalation level, so escalating moves it to the
/// level after that.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Target {
    pub number: u64,
    pub id: String,
    pub level: u8,
    pub is_p1: bool,
}

impl Target {
    pub fn of(incident: &Incident) -> Self {
        Self {
            number: incident.number,
            id: incident.id.clone(),
            level: incident.level,
            is_p1: incident.is_p1(),
        }
    }
}

/// Describes the targets by listing their numbers, or by their count if there are more than three: `#12`,
/// `#12, #13`, `5 incidents`.
pub(crate) fn describe_targets(targets: &[Target]) -> String {
    describe_numbers(targets.iter().map(|target| target.number))
}

pub(crate) fn describe_numbers(numbers: impl ExactSizeIterator<Item = u64>) -> String {
    match numbers.len() {
        0..=3 => numbers.map(|number| format!("#{number}")).collect::<Vec<_>>().join(", "),
        many => count_of(many, "incident"),
    }
}

/// A queued action, which is sent as a single request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QueuedAction {
    pub ticket: u64,
    /// The ticket of the action's first request. A large action is split into several requests, which all share
    /// this value.
    pub batch: u64,
    pub action: Operation,
    /// The incidents that the action applies to. There are at most `TARGETS_MAX`.
    pub targets: Vec<Target>,
    /// Idempotency key.
    pub key: String,
    pub requested_at: Timestamp,
    /// Number of attempts that failed because the server was unreachable.
    pub tries: u32,
}

/// The queue of unconfirmed actions. If `sent` is true, the first action is in flight and the others are waiting.
#[derive(Clone, Debug)]
pub struct ActionQueue {
    key_prefix: String,
    last_ticket: u64,
    pub queue: VecDeque<QueuedAction>,
    pub sent: bool,
    /// Earliest time of the next attempt.
    pub not_before: Option<Timestamp>,
    /// The results collected so far for an action that was split into several requests. They are kept so that the
    /// action's outcome can be reported once, as a whole.
    pub partial: Option<PartialResult>,
}

#[derive(Clone, Debug)]
pub struct PartialResult {
    pub batch: u64,
    pub targets: Vec<Target>,
    pub incidents: Vec<Incident>,
    pub denials: Vec<Denial>,
}

/// An incident that the user may not change, with the server's message.
#[derive(Clone, Debug)]
pub struct Denial {
    pub number: u64,
    pub reason: String,
}

impl ActionQueue {
    pub fn new(key_prefix: &str) -> Self {
        Self {
            key_prefix: key_prefix.to_owned(),
            last_ticket: 0,
            queue: VecDeque::new(),
            sent: false,
            not_before: None,
            partial: None,
        }
    }

    /// Appends an action, split into as many requests as necessary. Returns `false` if the queue is full.
    pub fn add(&mut self, operation: &Operation, targets: &[Target], now: Timestamp) -> bool {
        let chunks: Vec<&[Target]> =
            if targets.is_empty() { vec![&[]] } else { targets.chunks(TARGETS_MAX).collect() };
        if self.queue.len() + chunks.len() > QUEUED_ACTIONS_MAX {
            return false;
        }
        let batch = self.last_ticket + 1;
        for chunk in chunks {
            self.last_ticket += 1;
            self.queue.push_back(QueuedAction {
                ticket: self.last_ticket,
                batch,
                action: operation.clone(),
                targets: chunk.to_vec(),
                key: format!("{}{:016x}", self.key_prefix, self.last_ticket),
                requested_at: now,
                tries: 0,
            });
        }
        true
    }

    /// Returns the next action if it can be sent now, and marks it as in flight.
    pub(crate) fn next_to_send(&mut self, now: Timestamp) -> Option<QueuedAction> {
        if self.sent || self.not_before.is_some_and(|at| now < at) {
            return None;
        }
        let queued = self.queue.front()?.clone();
        self.sent = true;
        self.not_before = None;
        Some(queued)
    }

    /// Removes and returns the action with this ticket once the server has responded to it.
    pub fn complete(&mut self, ticket: u64) -> Option<QueuedAction> {
        if self.queue.front().is_none_or(|queued| queued.ticket != ticket) {
            return None;
        }
        self.sent = false;
        self.queue.pop_front()
    }

    /// Schedules a retry of the action with this ticket. Called when the action could not be sent.
    pub(crate) fn retry_later(&mut self, ticket: u64, now: Timestamp, pause: Duration) {
        if let Some(queued) = self.queue.front_mut().filter(|queued| queued.ticket == ticket) {
            queued.tries = queued.tries.saturating_add(1);
            self.sent = false;
            self.not_before = Some(now.plus(pause));
        }
    }

    /// Removes and returns the last action, if it was never sent.
    pub(crate) fn cancel_last(&mut self) -> Option<QueuedAction> {
        let never_sent = |queued: &QueuedAction| queued.tries == 0;
        let first_is_sent = usize::from(self.sent);
        if self.queue.len() > first_is_sent && self.queue.back().is_some_and(never_sent) {
            self.queue.pop_back()
        } else {
            None
        }
    }

    /// Returns the latest unconfirmed action on an incident.
    pub(crate) fn latest_for(&self, number: u64) -> Option<&QueuedAction> {
        self.queue.iter().rev().find(|queued| queued.targets.iter().any(|target| target.number == number))
    }
}
