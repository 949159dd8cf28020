//! Simulated providers that return replies and delivery reports through polling and callbacks. A reply or report
//! may arrive late, twice or out of order.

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

/// How far consecutive polls overlap. Each poll repeats this many SMS messages from just before the poll position.
const SMS_OVERLAP: usize = 2;

/// Maximum number of attempts for a callback that gets no successful response.
const CALLS_MAX: u32 = 4;

/// The providers' state. A poll position is an index into a channel's list.
#[derive(Default)]
pub(super) struct Messengers {
    lists: BTreeMap<Channel, Vec<Received>>,
    /// The receipts of SMS messages that were not delivered.
    undelivered: BTreeSet<String>,
}

/// Delivers a user's reply after a random delay, sometimes twice.
pub(super) async fn deliver_reply(
    simulation: Arc<SimulationRun>,
    rng: Rng,
    channel: Channel,
    received: Received,
) {
    for _ in 0..if rng.permille(150) { 2 } else { 1 } {
        simulation.clock.sleep(rng.millis(1, if rng.permille(300) { 40_000 } else { 1_000 })).await;
        if let Some(id) = reply_id(&received).filter(|_| POLLED.contains(&channel)) {
            simulation.trace.log(channel.name(), id, || format!("lists answer {id}"));
            simulation.check(|check, _| check.record_listed(channel.name(), id));
            simulation.messengers().lists.entry(channel).or_default().push(received.clone());
        }
        if channel == Channel::Email || (channel == Channel::Sms && rng.permille(300)) {
            call_back(&simulation, &rng, &received).await;
        }
    }
}

/// Simulates an SMS that is not delivered. The provider reports the failure after a delay.
pub(super) async fn fail_delivery(
    simulation: Arc<SimulationRun>,
    rng: Rng,
    token: Option<String>,
    receipt: String,
) {
    simulation.clock.sleep(rng.millis(1, 20_000)).await;
    simulation.trace.log("sms", &receipt, || format!("could not deliver {receipt}"));
    simulation.messengers().undelivered.insert(receipt.clone());
    simulation.check(|check, _| check.record_undelivered(&receipt));
    if let Some(token) = token.filter(|_| rng.permille(300)) {
        call_back(&simulation, &rng, &report(token, receipt)).await;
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

async fn call_back(simulation: &SimulationRun, rng: &Rng, received: &Received) {
    for _ in 0..CALLS_MAX {
        if let Some((machine, intake)) = simulation.random_intake(rng) {
            let turn = simulation.wake_order.turn();
            let requested_at = simulation.elapsed();
            let handled = intake.gate.within(intake.intake(turn.clone()).receive(received)).await;
            turn.wait().await;
            simulation.trace.log(machine_name(machine), matches!(handled, Some(Ok(_))), || {
                format!("is called back with {received:?}: {handled:?}")
            });
            if let Some(Ok(_)) = handled {
                return confirm(simulation, requested_at, received);
            }
        }
        simulation.clock.sleep(rng.millis(500, 5_000)).await;
    }
}

fn confirm(simulation: &SimulationRun, requested_at: Duration, received: &Received) {
    if let Some(id) = reply_id(received) {
        simulation.check(|check, trace| check.check_reply_confirmed(trace, requested_at, id));
    }
}

/// A provider, as polled by one process.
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
            awaited.position.map_or(0, |position| position.parse().expect("a position of this provider"));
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
                let channel = self.channel;
                let from = awaited.position;
                let to = &poll.position;
                let count = poll.received.len();
                format!("polls {channel:?} from {from:?} to {to:?}, and gets {count}")
            });
            self.clock.sleep(self.rng.millis(1, faults.longest_ms)).await;
            poll
        })
    }

    fn respond<'a>(&'a self, to: &'a Received, text: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.turn.wait().await;
            self.simulation.trace.log(machine_name(self.machine), reply_id(to), || {
                format!("replies to answer {}: {text}", reply_id(to).unwrap_or_default())
            });
            confirm(&self.simulation, self.simulation.elapsed(), to);
        })
    }
}

/// A confirmation writer that responds to each reply with the raw, unformatted result.
pub(super) struct PlainWording;

impl ConfirmationWriter for PlainWording {
    fn reply<'a>(&'a self, _: &'a Received, handled: &'a Handled) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move {
            let Handled::Decided(result) = handled else { return None };
            Some(format!("{:?}", result.effect))
        })
    }
}
