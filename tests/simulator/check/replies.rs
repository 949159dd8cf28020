//! Checks that a reply changes only incidents that its author was notified about, only with permission, and only
//! once.
//!
//! The checks learn which messages were sent from the pages and claims, and what each reply meant from its
//! simulated author. They do not use the conversations in the state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::access::actor::Agent;
use pd_domain::command::{CommandOutput, CommandResult};
use pd_domain::fact::Fact;
use pd_domain::id::{IncidentNumber, RecipientId, UserId};
use pd_domain::incident::{NotifyOutcome, PageId};
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::reply::Effect;
use pd_domain::notify;
use pd_domain::state::State;
use pd_domain::user::Role;
use pd_store::journal::Seq;

use crate::people::{IncidentIdentity, ReplySubject, WrittenReply};

#[derive(Clone, Default)]
pub(super) struct ReplyChecks {
    /// The recipient and incident of each page that asks for a reply.
    pages: BTreeMap<PageId, (RecipientId, IncidentNumber)>,
    claims: BTreeMap<(RecipientId, IncidentNumber), Vec<Claim>>,
    /// The slot that records the delivery report of each undelivered message, keyed by receipt.
    reported: BTreeMap<Arc<str>, Seq>,
    /// The changes that users have made in the current command.
    changes: Vec<Change>,
    /// Decisions that cannot be checked until the notify journal has also been read.
    unchecked: Vec<Decision>,
    /// The stored IDs of the replies that have been decided.
    decided: BTreeSet<Arc<str>>,
    epoch: u32,
}

/// A slot in the incidents journal, and how far the stage had read the notify journal before that slot.
#[derive(Clone, Copy)]
pub(super) struct Position {
    pub(super) entry: Seq,
    pub(super) notify_read: Seq,
}

#[derive(Clone)]
struct Claim {
    id: NotificationId,
    at: Timestamp,
    outcome: ClaimOutcome,
}

#[derive(Clone, PartialEq, Eq)]
enum ClaimOutcome {
    Unknown,
    Accepted(Arc<str>),
    /// The message was not sent, according to the notify journal entry in this slot.
    NotSent(Seq),
}

#[derive(Clone)]
struct Change {
    incident: IncidentIdentity,
    by: UserId,
    has_permission: bool,
}

#[derive(Clone)]
struct Decision {
    id: Arc<str>,
    changes: Vec<Change>,
    position: Position,
    epoch: u32,
}

impl ReplyChecks {
    pub(super) fn is_decided(&self, id: &str) -> bool {
        self.decided.contains(id)
    }

    /// Checks a fact against the state before the fact is applied.
    pub(super) fn check_fact(&mut self, state: &State, fact: &Fact, position: Position) -> Option<String> {
        match fact {
            Fact::UserPaged(page) if page.purpose.asks() => {
                self.pages.insert(page.page, (page.recipient, page.number?));
            }
            Fact::MessageUndelivered { receipt, .. } => {
                self.reported.insert(Arc::clone(receipt), position.entry);
            }
            Fact::IncidentAcknowledged { number, by, .. }
            | Fact::IncidentUnacknowledged { number, by, .. }
            | Fact::IncidentSnoozed { number, by, .. }
            | Fact::AlertResolved { number, by, .. }
            | Fact::IncidentResolved { number, by, .. }
            | Fact::LevelEntered { number, by, .. }
            | Fact::NoteAdded { number, by, .. }
                if self.changes.iter().all(|change| change.incident.0 != *number) =>
            {
                self.changes.push(change(state, *number, by.user()?)?);
            }
            Fact::AnswerDecided(reply) => {
                let id = reply.id.clone()?;
                let changes = std::mem::take(&mut self.changes);
                let reports_change =
                    matches!(&reply.result.effect, Effect::Applied { done, .. } if !done.is_empty());
                if reports_change == changes.is_empty() {
                    return Some(format!(
                        "an answer changes {} incidents, but says {:?}",
                        changes.len(),
                        reply.result
                    ));
                }
                if !self.decided.insert(Arc::clone(&id)) {
                    return Some(format!("answer {id} is decided twice"));
                }
                self.unchecked.push(Decision { id, changes, position, epoch: self.epoch });
            }
            Fact::CommandJudged { verdict, .. } => {
                let number = std::mem::take(&mut self.changes).first()?.incident.0;
                let is_reply = matches!(verdict, CommandResult::Done(CommandOutput::Answered(_)));
                return is_reply.then(|| format!("an answer changes #{number}, but is not recorded"));
            }
            Fact::EpochStarted { epoch, .. } => {
                // If the incidents stage has not read a notify entry from the previous epoch by now, it never will.
                // Treat the outcomes in such entries as unknown.
                self.epoch = *epoch;
                for claim in self.claims.values_mut().flatten() {
                    if matches!(claim.outcome, ClaimOutcome::NotSent(seq) if seq >= position.notify_read) {
                        claim.outcome = ClaimOutcome::Unknown;
                    }
                }
            }
            _ => {}
        }
        None
    }

    pub(super) fn record_notify_fact(&mut self, fact: &notify::Fact, seq: Seq, true_now: Timestamp) {
        match fact {
            notify::Fact::NotificationsClaimed { ids, at, .. } => {
                for (id, page) in ids.iter().filter_map(|id| Some((*id, *self.pages.get(&id.page())?))) {
                    self.claims.entry(page).or_default().push(Claim {
                        id,
                        // The clock of the process that made the claim may be ahead.
                        at: true_now.min(*at),
                        outcome: ClaimOutcome::Unknown,
                    });
                }
            }
            notify::Fact::NotificationPostponed { ids, .. }
            | notify::Fact::NotificationsCancelled { ids, .. } => {
                self.end_claims(ids, &ClaimOutcome::NotSent(seq));
            }
            notify::Fact::NotificationEnded { id, outcome: NotifyOutcome::Failed { .. }, .. } => {
                self.end_claims(&[*id], &ClaimOutcome::NotSent(seq));
            }
            notify::Fact::NotificationEnded { id, outcome: NotifyOutcome::Sent { receipt }, .. } => {
                self.end_claims(&[*id], &ClaimOutcome::Accepted(Arc::clone(receipt)));
            }
            _ => {}
        }
    }

    fn end_claims(&mut self, ids: &[NotificationId], outcome: &ClaimOutcome) {
        for id in ids.iter().filter(|id| id.page().epoch() == self.epoch) {
            let claims = self.pages.get(&id.page()).and_then(|page| self.claims.get_mut(page));
            let is_open = |claim: &&mut Claim| claim.id == *id && claim.outcome == ClaimOutcome::Unknown;
            if let Some(claim) = claims.into_iter().flatten().find(is_open) {
                claim.outcome = outcome.clone();
            }
        }
    }

    /// Checks the changes made by newly decided replies against what their authors wrote.
    pub(super) fn check_decisions(&mut self, written: &BTreeMap<Arc<str>, WrittenReply>) -> Vec<String> {
        let mut violations = Vec::new();
        for decision in std::mem::take(&mut self.unchecked) {
            let entry = decision.position.entry;
            let Some(reply) = written.get(&decision.id) else {
                violations.push(format!("incidents {entry}: nobody wrote answer {}", decision.id));
                continue;
            };
            violations.extend(decision.changes.iter().filter_map(|change| {
                let reason = self.violation(reply, &decision, change)?;
                Some(format!(
                    "incidents {entry}: answer {} changes #{}, but {reason}",
                    reply.id, change.incident.0
                ))
            }));
        }
        violations
    }

    fn violation(&self, reply: &WrittenReply, decision: &Decision, change: &Change) -> Option<&'static str> {
        match &reply.subject {
            _ if change.by != reply.user => Some("in the name of somebody else"),
            _ if !change.has_permission => Some("its writer has no right to"),
            ReplySubject::Token { epoch, .. } if *epoch != decision.epoch => {
                Some("its token is of another epoch")
            }
            ReplySubject::Token { asks, .. } | ReplySubject::Message { asks } => {
                (!asks.contains(&change.incident)).then_some("its message did not ask about that")
            }
            ReplySubject::Incident(number) if *number != change.incident.0 => {
                Some("it names another incident")
            }
            ReplySubject::Incident(_) | ReplySubject::Nothing => {
                (!self.may_have_received(reply, change.incident.0, decision.position))
                    .then_some("its writer had got no message that asks about that")
            }
        }
    }

    /// Whether the reply's author may have received a message about the incident. Such a message must have been
    /// claimed no later than the second in which the reply was written. A message does not count if, at the time
    /// the reply was decided, the incidents stage already knew that the message was undelivered.
    fn may_have_received(&self, reply: &WrittenReply, number: IncidentNumber, position: Position) -> bool {
        let claims = self.claims.get(&(reply.user.into(), number)).into_iter().flatten();
        claims.filter(|claim| claim.at.whole_second() <= reply.at).any(|claim| match &claim.outcome {
            ClaimOutcome::Unknown => true,
            ClaimOutcome::Accepted(receipt) => {
                self.reported.get(receipt).is_none_or(|seq| *seq >= position.entry)
            }
            ClaimOutcome::NotSent(seq) => *seq >= position.notify_read,
        })
    }
}

/// Describes a change that a user made to an incident. An observer may change only incidents that are assigned to
/// them or whose status they changed last.
fn change(state: &State, number: IncidentNumber, by: UserId) -> Option<Change> {
    let incident = state.incidents.get(&number)?;
    let has_permission = state.users.get(&by).is_some_and(|user| user.role != Role::Observer)
        || incident.assignments.iter().any(|assignment| assignment.user == by)
        || incident.status_changed_by == Agent::User(by);
    Some(Change { incident: (number, incident.created_at), by, has_permission })
}
