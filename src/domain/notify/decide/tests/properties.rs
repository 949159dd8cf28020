//! Property tests for invariants that must hold for any inputs in any order.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::*;
use crate::notification::limits::LIMITED_URGENT_WINDOW;
use crate::notify::queue::Rank;
use crate::notify::snapshot::{Record, records, restore};

const CHANNELS: [Channel; 5] =
    [Channel::Email, Channel::Webhook, Channel::Sms, Channel::Console, Channel::Phone];

#[derive(Clone, Debug)]
enum Op {
    Page {
        user: u64,
        steps: Vec<(u64, Channel)>,
        spare: Vec<Channel>,
        why: (Urgency, Purpose),
    },
    Acknowledge(prop::sample::Index),
    Resolve(prop::sample::Index),
    Assign(prop::sample::Index, u64),
    Remove(u64, Channel),
    RemoveUser(u64),
    Offer(Uuid, Vec<(Channel, usize)>),
    Outcome(prop::sample::Index, AttemptOutcome),
    /// A provider reports that one of the accepted messages did not arrive.
    Undelivered(prop::sample::Index),
    Epoch,
}

fn channel() -> impl Strategy<Value = Channel> {
    prop::sample::select(CHANNELS.to_vec())
}

fn outcome() -> impl Strategy<Value = AttemptOutcome> {
    let reason = || Arc::from("because");
    prop::sample::select(vec![
        AttemptOutcome::sent(reason()),
        AttemptOutcome::Retry { after: None, reason: reason() },
        AttemptOutcome::Retry { after: Some(Duration::from_secs(400)), reason: reason() },
        AttemptOutcome::NotTried { after: Duration::from_secs(2), reason: reason() },
        AttemptOutcome::Permanent { reason: reason() },
        AttemptOutcome::Unknown { reason: reason() },
        AttemptOutcome::NotNeeded { reason: CancelReason::Resolved },
        AttemptOutcome::NotNeeded { reason: CancelReason::ContactRemoved },
    ])
}

fn op() -> impl Strategy<Value = Op> {
    let index = any::<prop::sample::Index>;
    let step = (prop::sample::select(vec![0u64, 0, 0, 5, 60]), channel());
    let process = prop::sample::select(vec![US, THEM]);
    let why = prop::sample::select(vec![
        (Urgency::High, Purpose::Triggered),
        (Urgency::High, Purpose::Responder),
        (Urgency::High, Purpose::Reminder),
        (Urgency::High, Purpose::Ping),
        (Urgency::Low, Purpose::Triggered),
    ]);
    prop_oneof![
        6 => (0u64..3, prop::collection::vec(step, 0..4), prop::collection::vec(channel(), 0..3), why)
            .prop_map(|(user, steps, spare, why)| Op::Page { user, steps, spare, why }),
        8 => (process, prop::collection::vec((channel(), 0usize..4), 1..4)).prop_map(|(p, c)| Op::Offer(p, c)),
        8 => (index(), outcome()).prop_map(|(index, outcome)| Op::Outcome(index, outcome)),
        3 => index().prop_map(Op::Undelivered),
        1 => index().prop_map(Op::Acknowledge),
        1 => index().prop_map(Op::Resolve),
        1 => (index(), 0u64..3).prop_map(|(page, user)| Op::Assign(page, user)),
        1 => (0u64..3, channel()).prop_map(|(user, channel)| Op::Remove(user, channel)),
        1 => (0u64..3).prop_map(Op::RemoveUser),
        1 => Just(Op::Epoch),
    ]
}

fn batches() -> impl Strategy<Value = Vec<(u64, Vec<Op>)>> {
    let pause_ms = prop_oneof![Just(0u64), 1..3_000u64, 10_000..50_000u64];
    prop::collection::vec((pause_ms, prop::collection::vec(op(), 0..6)), 1..40)
}

/// A model of the stage's environment. It observes only inputs and facts.
#[derive(Default)]
struct Model {
    state: State,
    now: Timestamp,
    pages: Vec<u64>,
    epoch: u32,
    ranks: BTreeMap<PageId, Rank>,
    contacts: BTreeMap<NotificationId, ContactMethodId>,
    /// When each contact method received its last urgent message.
    urgent_at: BTreeMap<ContactMethodId, Timestamp>,
    channels: BTreeMap<NotificationId, Channel>,
    due: BTreeMap<NotificationId, Timestamp>,
    open: BTreeMap<NotificationId, (Uuid, Vec<NotificationId>)>,
    ended: BTreeSet<NotificationId>,
    settled: BTreeMap<PageId, bool>,
    /// Receipts of messages that may have arrived.
    sent: BTreeMap<PageId, BTreeSet<Arc<str>>>,
    /// All receipts, each with its incident and user.
    receipts: Vec<(IncidentNumber, UserId, Arc<str>)>,
    /// Number of outcomes.
    outcomes: u64,
}

impl Model {
    fn input(&mut self, op: Op) -> Option<Input> {
        let page = |index: prop::sample::Index, pages: &[u64]| (!pages.is_empty()).then(|| *index.get(pages));
        Some(match op {
            Op::Page { user, steps, spare, why } => {
                // Incidents are numbered from 1.
                let n = user * 1_000 + self.pages.len() as u64 + 1;
                self.pages.push(n);
                let mut paged = paged(n, self.now, &steps, &spare);
                paged.page = PageId::new(self.epoch, n);
                (paged.urgency, paged.purpose) = why;
                Input::Incidents(IncidentsFact::UserPaged(Box::new(paged)))
            }
            Op::Acknowledge(index) => Input::Incidents(acknowledged(page(index, &self.pages)?, self.now)),
            Op::Resolve(index) => Input::Incidents(resolved(page(index, &self.pages)?, self.now)),
            Op::Assign(index, to) => {
                let number = IncidentNumber::new(page(index, &self.pages)?);
                let by = Agent::Account;
                let users = vec![user(to)];
                Input::Incidents(IncidentsFact::IncidentAssigned { number, by, users, at: self.now })
            }
            Op::Remove(user_n, channel) => {
                let id = contact(user_n, channel).id;
                Input::Incidents(IncidentsFact::ContactMethodRemoved { user: user(user_n), id })
            }
            Op::RemoveUser(user_n) => Input::Incidents(IncidentsFact::UserDeleted { id: user(user_n) }),
            Op::Offer(process, channels) => Input::Capacity { process, channels, excluded: Arc::default() },
            Op::Outcome(index, outcome) => {
                let open: Vec<_> = self.open.values().collect();
                let (process, ids) = (!open.is_empty()).then(|| *index.get(&open))?.clone();
                self.outcomes += 1;
                let outcome = match outcome {
                    AttemptOutcome::Sent { .. } => AttemptOutcome::sent(format!("r{}", self.outcomes)),
                    other => other,
                };
                latest_outcome(ids, process, outcome, 12_345)
            }
            Op::Undelivered(index) => {
                let known = (!self.receipts.is_empty()).then(|| index.get(&self.receipts))?;
                let (number, user, receipt) = known.clone();
                Input::Incidents(IncidentsFact::DeliveryFailed {
                    number,
                    user,
                    receipt,
                    at: self.now,
                    contact: None,
                    resend: false,
                })
            }
            Op::Epoch => {
                self.epoch += 1;
                Input::Incidents(IncidentsFact::EpochStarted { epoch: self.epoch, at: self.now })
            }
        })
    }

    fn run(&mut self, inputs: &[Input]) {
        let decision = step(&self.state, inputs, self.now);
        let mut retried: BTreeSet<NotificationId> = BTreeSet::new();
        let mut room: BTreeMap<(Uuid, Channel), usize> = BTreeMap::new();
        for input in inputs {
            match input {
                Input::Outcome {
                    ids,
                    outcome: AttemptOutcome::Retry { .. } | AttemptOutcome::NotTried { .. },
                    ..
                } => {
                    retried.extend(ids);
                }
                Input::Capacity { process, channels, .. } => {
                    for (channel, n) in channels {
                        *room.entry((*process, *channel)).or_default() += n;
                    }
                }
                Input::Incidents(_)
                | Input::Outcome { .. }
                | Input::CapacityFor { .. }
                | Input::ProcessFailed { .. } => {}
            }
        }
        for fact in &decision.facts {
            self.observe(fact, &retried, &mut room);
        }
        self.state = decision.state;
        let text: Vec<_> =
            records(&self.state).map(|record| serde_json::to_string(&record).unwrap()).collect();
        let restored = restore(text.iter().map(|text| serde_json::from_str::<Record>(text).unwrap()));
        assert_eq!(restored, self.state, "the restored snapshot should equal the original state");
    }

    fn observe(
        &mut self,
        fact: &Fact,
        retried: &BTreeSet<NotificationId>,
        room: &mut BTreeMap<(Uuid, Channel), usize>,
    ) {
        match fact {
            Fact::PagesTransferred(_) => unreachable!("these tests have no database outage"),
            Fact::PagePlanned(paged) => {
                self.ranks.insert(paged.page, Rank::of(paged.purpose, paged.urgency));
                for (n, step) in (0..).zip(&paged.steps) {
                    self.planned(NotificationId::new(paged.page, n), &step.contact, step.due);
                }
            }
            Fact::NotificationPlanned { id, due, contact, may_repeat } => {
                assert!(may_repeat);
                self.planned(*id, contact, *due);
            }
            Fact::NotificationsClaimed { ids, process, .. } => {
                let channel = self.channels[&ids[0]];
                let room = room.get_mut(&(*process, channel)).unwrap();
                assert!(*room > 0, "more notifications were claimed than the capacity allows");
                *room -= 1;
                assert!(ids.len() == 1 || channel.spec().bundles);
                self.check_order(ids, channel);
                for id in ids {
                    assert!(self.due[id] <= self.now, "{id} claimed before it is due");
                    assert_eq!(self.channels[id], channel);
                    assert!(!self.ended.contains(id), "{id} was claimed after it had finished");
                    let twice = self.open.insert(*id, (*process, ids.clone()));
                    assert!(twice.is_none(), "{id} claimed twice");
                }
            }
            Fact::NotificationAdvanced { id, due } => {
                assert!(*due < self.due[id] && !self.open.contains_key(id));
                self.due.insert(*id, *due);
            }
            Fact::NotificationPostponed { ids, due, .. } => {
                for id in ids {
                    assert!(
                        retried.contains(id) || self.channels[id].spec().deduplicates,
                        "{id} was postponed in a way that risks duplicate delivery"
                    );
                    assert!(self.open.remove(id).is_some());
                    self.due.insert(*id, *due);
                }
            }
            Fact::NotificationEnded { id, outcome, number, recipient, .. } => {
                if let NotifyOutcome::Sent { receipt } = outcome {
                    self.sent.entry(id.page()).or_default().insert(Arc::clone(receipt));
                    self.receipts.push((
                        number.expect("a sent notification should have an incident number"),
                        recipient.assume_user(),
                        Arc::clone(receipt),
                    ));
                }
                self.end(*id);
            }
            Fact::NotificationsCancelled { ids, .. } => ids.iter().for_each(|id| self.end(*id)),
            Fact::PageSettled { page, reached, .. } => {
                assert_eq!(*reached, self.is_reached(*page), "{page:?}");
                assert!(self.settled.insert(*page, *reached).is_none(), "{page:?} settled twice");
            }
            Fact::DeliveryFailed { page, receipt } => {
                assert!(self.sent.get_mut(page).unwrap().remove(receipt), "{page:?} failed twice");
                if !self.is_reached(*page) {
                    assert!(self.settled.remove(page).is_some(), "{page:?} was not settled");
                }
            }
            Fact::FormatEnabled { .. } => panic!("the state has the newest format"),
            Fact::EpochStarted { .. }
            | Fact::PageCheckPlanned { .. }
            | Fact::AttemptFailed { .. }
            | Fact::MessageDiscounted { .. }
            | Fact::WindowsEnded { .. }
            | Fact::ClaimShortened { .. }
            | Fact::MessageNoted(_) => {}
        }
    }

    fn is_reached(&self, page: PageId) -> bool {
        self.sent.get(&page).is_some_and(|receipts| !receipts.is_empty())
    }

    /// Checks that no ordinary message is claimed while an urgent notification is due. The only exception is an
    /// urgent notification that an earlier urgent message is delaying.
    fn check_order(&mut self, ids: &[NotificationId], channel: Channel) {
        let is_urgent = |id: &NotificationId| self.ranks[&id.page()] == Rank::Urgent;
        if ids.iter().any(is_urgent) {
            self.urgent_at.insert(self.contacts[&ids[0]], self.now);
            return;
        }
        for (id, due) in &self.due {
            let is_free = || {
                let last = self.urgent_at.get(&self.contacts[id]);
                last.is_none_or(|at| self.now.since(*at) >= LIMITED_URGENT_WINDOW)
            };
            let waits = *due <= self.now && !self.open.contains_key(id) && !self.ended.contains(id);
            assert!(
                !(waits && is_urgent(id) && self.channels[id] == channel && is_free()),
                "{ids:?} was claimed ahead of the waiting urgent notification {id}"
            );
        }
    }

    fn planned(&mut self, id: NotificationId, contact: &PageContact, due: Timestamp) {
        assert!(self.channels.insert(id, contact.channel).is_none(), "{id} planned twice");
        self.contacts.insert(id, contact.id);
        self.due.insert(id, due);
    }

    fn end(&mut self, id: NotificationId) {
        self.open.remove(&id);
        assert!(self.ended.insert(id), "{id} finished twice");
    }

    /// Fails open notifications repeatedly until none are left.
    fn drain(&mut self) {
        for _ in 0..1_000 {
            self.now = self.now.plus(Duration::from_secs(31));
            let failed = || AttemptOutcome::Permanent { reason: Arc::from("the end") };
            let mut inputs: Vec<_> = self
                .open
                .values()
                .map(|(process, ids)| latest_outcome(ids.clone(), *process, failed(), 0))
                .collect();
            let channels = CHANNELS.map(|channel| (channel, 1_000)).to_vec();
            inputs.push(Input::Capacity { process: US, channels, excluded: Arc::default() });
            self.run(&inputs);
            if self.state.notifications.is_empty() {
                return;
            }
        }
        panic!("not drained: {:#?}", self.state);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(192))]

    #[test]
    fn every_notification_and_page_completes_exactly_once(batches in batches()) {
        let mut model = Model { now: Timestamp::from_millis(1_000_000_000_000), state: new_state(), ..Model::default() };
        for (pause_ms, ops) in batches {
            model.now = model.now.plus(Duration::from_millis(pause_ms));
            let inputs: Vec<_> = ops.into_iter().filter_map(|op| model.input(op)).collect();
            model.run(&inputs);
        }
        model.drain();
        // Advance the clock past the deadline of every pending delivery report.
        model.now = model.now.plus(Duration::from_secs(7_200));
        let why = (Urgency::High, Purpose::Triggered);
        let last = model.input(Op::Page { user: 0, steps: Vec::new(), spare: Vec::new(), why });
        model.run(&[last.unwrap()]);
        prop_assert_eq!(model.ended.len(), model.channels.len());
        prop_assert_eq!(model.settled.len(), model.pages.len());
        let state = &model.state;
        prop_assert!(state.pages.is_empty() && state.by_incident.is_empty() && state.claims.is_empty());
        prop_assert!(state.ready.is_empty() && state.awaited_reports.is_empty());
        // Only bundling windows and hourly counts remain.
        prop_assert!(state.queues.values().all(|queue| queue.claimed == 0));
        prop_assert!(state.queues.len() <= state.bundle_windows.len() + state.hours.len());
        prop_assert_eq!(state.next_due(), None);
        let counts = state.counts;
        let ended = counts.sent + counts.failed + counts.unknown + counts.cancelled;
        prop_assert_eq!(counts.planned, ended);
        prop_assert_eq!(counts.pages, model.pages.len() as u64);
    }
}
