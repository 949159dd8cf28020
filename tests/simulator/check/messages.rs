//! Checks that a message is sent only by the process that claimed it, and only before the claim expires. If the
//! receiver cannot deduplicate, the message must also be sent at most once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::fact::PublishedEvent;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{NotifyOutcome, PageId, Status};
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::page::UserPaged;
use pd_domain::notification::progress::{PageTransfer, Progress};
use pd_domain::notify::Fact;
use pd_domain::notify::state::State;
use pd_domain::state::State as IncidentsState;
use pd_domain::user::Channel;
use pd_pipeline::notify::transport::{AboutIncident, Message};
use pd_store::journal::Seq;
use uuid::Uuid;

use crate::providers::id_of;

#[derive(Clone, Default)]
pub(super) struct MessageChecks {
    /// The incident and the time of each page.
    paged: BTreeMap<PageId, (Option<IncidentNumber>, Timestamp)>,
    planned: BTreeSet<PageId>,
    /// The last claim of each notification by each process.
    claims: BTreeMap<(NotificationId, Uuid), Arc<Claim>>,
    /// The messages that each process last sent without the database.
    local_sends: BTreeSet<(NotificationId, Uuid)>,
    /// Number of times that providers accepted each notification.
    accepted: BTreeMap<NotificationId, u32>,
    /// Messages that providers accepted from a server without the database. Their results may be stored later.
    accepted_in_outage: BTreeSet<NotificationId>,
    /// The incidents in those messages. Without a stored claim, a bundle's other IDs are unknown.
    bundled_in_outage: BTreeSet<(Option<IncidentNumber>, Channel)>,
    /// Number of times that each notification was handed to a provider.
    handed: BTreeMap<NotificationId, u32>,
    /// Notifications that were handed to a provider during the period that a restore rolled back.
    lost: BTreeSet<NotificationId>,
    /// The processes that were running during the rolled-back period.
    ended: BTreeSet<Uuid>,
}

struct Claim {
    ids: Vec<NotificationId>,
    deadline: Timestamp,
    seq: Seq,
}

impl MessageChecks {
    /// Rolls back to the `then` checkpoint after a restore that terminated the `ended` processes. Messages that
    /// were already sent stay sent.
    pub(super) fn lost_since(&mut self, then: &Self, ended: impl Iterator<Item = Uuid>) {
        let before = |id| then.handed.get(id).copied().unwrap_or(0);
        let lost: Vec<_> = self.handed.iter().filter(|(id, n)| **n > before(id)).map(|(id, _)| *id).collect();
        self.lost.extend(lost);
        self.ended.extend(ended);
        self.paged.clone_from(&then.paged);
        self.planned.clone_from(&then.planned);
    }

    /// Records that a process handed a message to a provider. If the message's claim has been lost, only the
    /// message's own ID is counted.
    pub(super) fn record_handover(&mut self, process: Uuid, message: &Message) {
        self.local_sends.remove(&(id_of(message), process));
        let claim = self.claims.get(&(id_of(message), process)).map(|claim| claim.ids.clone());
        for id in claim.unwrap_or_else(|| vec![id_of(message)]) {
            *self.handed.entry(id).or_default() += 1;
        }
    }

    /// Records that the incidents stage paged a user.
    pub(super) fn record_page(&mut self, page: &UserPaged) {
        self.paged.insert(page.page, (page.number, page.at));
    }

    /// Records the pages that were taken over after a database outage.
    pub(super) fn record_transfer(&mut self, transfer: &PageTransfer, seq: Seq) {
        self.record_transferred_claims(transfer, seq);
        for open in &transfer.pages {
            if self.paged.insert(open.id, (open.page.number, open.page.at)).is_none() {
                self.planned.insert(open.id);
            }
        }
    }

    /// Records that the incidents stage published `events` to the given number of subscribers.
    pub(super) fn record_published(
        &mut self,
        subscriber_count: usize,
        events: &[PublishedEvent],
        first: PageId,
        at: Timestamp,
    ) {
        let numbers = events.iter().flat_map(|event| std::iter::repeat_n(event.0, subscriber_count));
        for (n, number) in (first.n()..).zip(numbers) {
            self.paged.insert(PageId::new(first.epoch(), n), (number, at));
        }
    }

    /// Returns the pages created before `cutoff` that the notify stage has not planned.
    pub(super) fn unplanned(&self, cutoff: Timestamp) -> Vec<PageId> {
        let before = self.paged.iter().filter(|(_, (_, at))| *at < cutoff);
        before.map(|(page, _)| *page).filter(|page| !self.planned.contains(page)).collect()
    }

    /// Checks a fact against the state before the fact is applied.
    pub(super) fn check_fact(&mut self, state: &State, fact: &Fact, seq: Seq) -> Option<String> {
        match fact {
            Fact::PagePlanned(page) => {
                if !self.paged.contains_key(&page.page) {
                    return Some(format!(
                        "page {:?} is planned, but the incidents stage did not make it",
                        page.page
                    ));
                }
                (!self.planned.insert(page.page)).then(|| format!("page {:?} is planned twice", page.page))
            }
            Fact::NotificationsClaimed { ids, process, deadline, .. } => {
                let claim = Arc::new(Claim { ids: ids.clone(), deadline: *deadline, seq });
                for id in ids {
                    self.claims.insert((*id, *process), Arc::clone(&claim));
                }
                let is_planned = |id: &&NotificationId| {
                    state.notifications.get(*id).is_some_and(|message| message.is_planned())
                };
                let wrong = ids.iter().find(|id| !is_planned(id));
                wrong.map(|id| format!("notification {id} is claimed, but is not waiting"))
            }
            Fact::NotificationEnded { id, outcome, number, channel, .. } => {
                if !state.notifications.contains_key(id) {
                    return Some(format!("notification {id} ends, but was not open"));
                }
                let sent = matches!(outcome, NotifyOutcome::Sent { .. });
                let was_accepted = [*id, state.original_id(*id)]
                    .iter()
                    .any(|id| self.accepted.contains_key(id) || self.accepted_in_outage.contains(id))
                    || self.bundled_in_outage.contains(&(*number, *channel));
                (sent && !was_accepted)
                    .then(|| format!("notification {id} is recorded as sent, but no provider accepted it"))
            }
            Fact::PagesTransferred(transfer) => {
                self.record_transferred_claims(transfer, seq);
                None
            }
            Fact::NotificationPostponed { ids, .. } => {
                let wrong = ids.iter().find(|id| {
                    let deduplicates =
                        state.notifications.get(*id).is_some_and(|m| m.contact.channel.spec().deduplicates);
                    !deduplicates && self.accepted.contains_key(id)
                });
                wrong.map(|id| format!("notification {id} is to be sent again, but was accepted"))
            }
            _ => None,
        }
    }

    /// A message that was claimed again during a database outage may be sent just after it, under the new deadline.
    /// That can happen as soon as the incidents stage has stored the transfer, before the notify stage applies it.
    fn record_transferred_claims(&mut self, transfer: &PageTransfer, seq: Seq) {
        for open in &transfer.pages {
            for (index, notification) in open.page.open.iter().zip(&open.notifications) {
                let Progress::Claimed { process, deadline } = notification.progress else { continue };
                let id = NotificationId::new(open.id, *index);
                let ids = self.claims.get(&(id, process)).map_or_else(|| vec![id], |claim| claim.ids.clone());
                self.claims.insert((id, process), Arc::new(Claim { ids, deadline, seq }));
            }
        }
    }

    /// Checks a message that is being handed to a provider. `now` is the time on the sending process's clock, and
    /// `known` is that process's view of the incidents state.
    pub(super) fn check_send(
        &self,
        process: Uuid,
        message: &Message,
        now: Timestamp,
        known: Option<&IncidentsState>,
    ) -> Vec<String> {
        let Some(claim) = self.claims.get(&(id_of(message), process)) else {
            return vec![format!("message {} is sent without a claim", id_of(message))];
        };
        if now > claim.deadline {
            let late = now.since(claim.deadline);
            return vec![format!(
                "message {} is sent {} ms after the deadline of its claim in notify {}",
                id_of(message),
                late.as_millis(),
                claim.seq
            )];
        }
        if let Some(id) =
            self.contained_notifications(claim, message).into_iter().find(|id| self.lost.contains(id))
        {
            return vec![format!(
                "notification {id} is sent again: it was sent in the period that the restore lost"
            )];
        }
        let is_stale = |about: &&AboutIncident| {
            let known = known.and_then(|state| state.incidents.get(&about.incident.number));
            about.purpose.escalates() && known.is_some_and(|incident| incident.status != Status::Triggered)
        };
        let stale = message.about().iter().find(is_stale);
        let describe = |about: &AboutIncident| {
            let number = about.incident.number;
            format!("message {} is sent about #{number}, which the process knows to be over", id_of(message))
        };
        stale.map(describe).into_iter().collect()
    }

    /// Keeps a retry during a database outage from being mistaken for an attempt whose claim is in the journal,
    /// or is stored late.
    pub(super) fn record_local_send(&mut self, process: Uuid, id: NotificationId) {
        self.local_sends.insert((id, process));
        self.claims.remove(&(id, process));
    }

    /// Checks a message that a provider has just accepted.
    pub(super) fn check_accepted(
        &mut self,
        process: Uuid,
        channel: Channel,
        message: &Message,
    ) -> Vec<String> {
        let key = (id_of(message), process);
        let Some(claim) = self.claims.get(&key).filter(|_| !self.local_sends.contains(&key)) else {
            self.accepted_in_outage.insert(id_of(message));
            if message.about().len() > 1 {
                self.bundled_in_outage
                    .extend(message.about().iter().map(|about| (Some(about.incident.number), channel)));
            }
            return Vec::new();
        };
        // A message that was in flight during a restore is counted but not reported as a violation, because the
        // sending process could not have known about the restore.
        let ended = self.ended.contains(&process);
        let ids = if ended { claim.ids.clone() } else { self.contained_notifications(claim, message) };
        let mut violations = Vec::new();
        for id in ids {
            let times = self.accepted.entry(id).or_default();
            *times += 1;
            if *times > 1 && !ended && !channel.spec().deduplicates {
                violations.push(format!("notification {id} was sent {times} times by {channel:?}"));
            }
        }
        violations
    }

    /// Returns the claimed notifications that this message contains.
    fn contained_notifications(&self, claim: &Claim, message: &Message) -> Vec<NotificationId> {
        let about = |id: &&NotificationId| {
            let number = self.paged.get(&id.page()).and_then(|(number, _)| number.as_ref());
            // A notice is always sent as a separate message.
            (message.about().is_empty() && **id == id_of(message))
                || message.about().iter().any(|about| Some(&about.incident.number) == number)
        };
        claim.ids.iter().filter(about).copied().collect()
    }
}
