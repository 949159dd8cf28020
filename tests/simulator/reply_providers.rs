//! Providers that bring answers and reports back: late, twice and out of order, when they are polled and by callbacks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_api::replies::{ConfirmationWriter, Handled};
use pd_base::clock::SharedClock;
use pd_channels::replies::{Awaited, AwaitedMessage, Poll, Polled, Received};
use pd_domain::user::Channel;

use super::rng::Rng;
use super::simulation_run::{SimulationRun, machine_name};
use super::wake_order::Turn;

/// The channels whose providers are polled.
pub(super) const POLLED: [Channel; 2] = [Channel::Sms, Channel::Telegram];

/// So many text messages before the position are returned again.
const SMS_OVERLAP: usize = 2;

/// How often a callback is made that is not answered.
const CALLS_MAX: u32 = 4;

/// What the providers keep. A position is an index into a list.
#[derive(Default)]
pub(super) struct Messengers {
    lists: BTreeMap<Channel, Vec<Received>>,
    /// The receipts of the text messages that did not arrive.
    undelivered: BTreeSet<String>,
}

/// Takes an answer on its way.
pub(super) async fn deliver_reply(
    town: Arc<SimulationRun>,
    chance: Rng,
    channel: Channel,
    received: Received,
) {
    for _ in 0..if chance.permille(150) { 2 } else { 1 } {
        town.clock.sleep(chance.millis(1, if chance.permille(300) { 40_000 } else { 1_000 })).await;
        if let Some(id) = reply_id(&received).filter(|_| POLLED.contains(&channel)) {
            town.trace.log(channel.name(), id, || format!("lists answer {id}"));
            town.check(|check, _| check.record_listed(channel.name(), id));
            town.messengers().lists.entry(channel).or_default().push(received.clone());
        }
        if channel == Channel::Email || (channel == Channel::Sms && chance.permille(300)) {
            call_back(&town, &chance, &received).await;
        }
    }
}

/// A text message does not arrive, and its provider learns of that.
pub(super) async fn fail_delivery(
    town: Arc<SimulationRun>,
    chance: Rng,
    token: Option<String>,
    receipt: String,
) {
    town.clock.sleep(chance.millis(1, 20_000)).await;
    town.trace.log("sms", &receipt, || format!("could not deliver {receipt}"));
    town.messengers().undelivered.insert(receipt.clone());
    town.check(|check, _| check.record_undelivered(&receipt));
    if let Some(token) = token.filter(|_| chance.permille(300)) {
        call_back(&town, &chance, &report(token, receipt)).await;
    }
}

fn report(token: String, receipt: String) -> Received {
    let failure = pd_channels::replies::DeliveryFailure::of_recipient("sms", "the telephone is off");
    Received::Undelivered { token, receipt, failure }
}

fn reply_id(received: &Received) -> Option<&str> {
    match received {
        Received::Text { id, .. } | Received::Choice { id, .. } => Some(id),
        _ => None,
    }
}

async fn call_back(town: &SimulationRun, chance: &Rng, received: &Received) {
    for _ in 0..CALLS_MAX {
        if let Some((machine, intake)) = town.random_intake(chance) {
            let (turn, asked_at) = (town.wake_order.turn(), town.elapsed());
            let handled = intake.gate.within(intake.intake(turn.clone()).receive(received)).await;
            turn.wait().await;
            town.trace.log(machine_name(machine), matches!(handled, Some(Ok(_))), || {
                format!("is called back with {received:?}: {handled:?}")
            });
            if let Some(Ok(_)) = handled {
                return confirm(town, asked_at, received);
            }
        }
        town.clock.sleep(chance.millis(500, 5_000)).await;
    }
}

fn confirm(town: &SimulationRun, asked_at: Duration, received: &Received) {
    if let Some(id) = reply_id(received) {
        town.check(|check, trace| check.check_reply_confirmed(trace, asked_at, id));
    }
}

/// A provider as one process polls it.
pub(super) struct Messenger {
    pub(super) simulation: Arc<SimulationRun>,
    pub(super) machine: usize,
    pub(super) channel: Channel,
    pub(super) clock: SharedClock,
    pub(super) rng: Rng,
    pub(super) turn: Turn,
}

impl Messenger {
    fn read(&self, awaited: &Awaited<'_>) -> Poll {
        let messengers = self.simulation.messengers();
        let list = messengers.lists.get(&self.channel).map(Vec::as_slice).unwrap_or_default();
        let position: usize =
            awaited.position.map_or(0, |it| it.parse().expect("a position of this provider"));
        let is_sms = self.channel == Channel::Sms;
        let mut received = list[position.saturating_sub(if is_sms { SMS_OVERLAP } else { 0 })..].to_vec();
        if is_sms {
            let is_lost = |message: &AwaitedMessage| messengers.undelivered.contains(&*message.receipt);
            let lost = (awaited.messages)().into_iter().filter(is_lost);
            received.extend(lost.map(|message| report(message.token, message.receipt.to_string())));
        }
        Poll { position: Some(list.len().to_string()), ..Poll::of(received) }
    }
}

impl Polled for Messenger {
    fn name(&self) -> Option<&'static str> {
        Some(self.channel.name())
    }

    fn next<'a>(&'a self, awaited: &'a Awaited<'_>) -> BoxFuture<'a, Poll> {
        Box::pin(async move {
            self.turn.wait().await;
            self.clock.sleep(self.rng.millis(2_000, 6_000)).await;
            let faults = self.simulation.provider_faults(self.channel);
            let fails = self.rng.permille(faults.transient_failures + faults.hangs);
            let poll = if fails { Poll::failed() } else { self.read(awaited) };
            self.simulation.trace.log(machine_name(self.machine), (fails, poll.received.len()), || {
                let (channel, from, to, count) =
                    (self.channel, awaited.position, &poll.position, poll.received.len());
                format!("polls {channel:?} from {from:?} to {to:?}, and gets {count}")
            });
            self.clock.sleep(self.rng.millis(1, faults.longest_ms)).await;
            poll
        })
    }

    fn respond<'a>(&'a self, to: &'a Received, said: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.turn.wait().await;
            self.simulation.trace.log(machine_name(self.machine), reply_id(to), || {
                format!("replies to answer {}: {said}", reply_id(to).unwrap_or_default())
            });
            confirm(&self.simulation, self.simulation.elapsed(), to);
        })
    }
}

/// Tells writers the result as it is.
pub(super) struct PlainWording;

impl ConfirmationWriter for PlainWording {
    fn reply<'a>(&'a self, _: &'a Received, handled: &'a Handled) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move {
            let Handled::Decided(result) = handled else { return None };
            Some(format!("{:?}", result.effect))
        })
    }
}
