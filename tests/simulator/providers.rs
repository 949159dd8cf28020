//! Fake providers: they fail, hang, refuse, and accept messages without confirming it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_domain::notification::id::NotificationId;
use pd_domain::user::Channel;
use pd_pipeline::notify::transport::{Message, Outcome, Transport};
use tokio::sync::oneshot;
use uuid::Uuid;

use super::gate::Gate;
use super::plan::Mode;
use super::simulation_run::{SimulationRun, machine_name};
use super::{people, reply_providers, responders};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Providers get only messages that were claimed.
pub(super) fn id_of(message: &Message) -> NotificationId {
    message.id.expect("a claim names its message")
}

/// Outage pages and all-clears have no claim, and an epoch of their own.
fn is_from_buffer(message: &Message) -> bool {
    id_of(message).page().epoch() == u32::MAX
}

/// How a provider fails: of 1,000 messages, how many in each way.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ProviderFaults {
    /// Certainly not accepted; a retry may succeed.
    pub(super) transient_failures: u64,
    /// The pause that it asks for when it refuses.
    pub(super) retry_after: Option<Duration>,
    /// It accepts messages, and reports later that they did not arrive.
    pub(super) loses_messages: bool,
    /// Certainly not accepted, and never will be.
    pub(super) rejects: u64,
    /// No answer, and not accepted.
    pub(super) hangs: u64,
    /// Accepted, but the answer is lost.
    pub(super) drops_response: u64,
    /// The slowest answer.
    pub(super) longest_ms: u64,
}

impl Default for ProviderFaults {
    fn default() -> Self {
        Self {
            transient_failures: 0,
            retry_after: None,
            loses_messages: false,
            rejects: 0,
            hangs: 0,
            drops_response: 0,
            longest_ms: 300,
        }
    }
}

/// A provider as one process sees it.
pub(super) struct Provider {
    pub(super) simulation: Arc<SimulationRun>,
    pub(super) machine: usize,
    pub(super) process: Uuid,
    pub(super) gate: Gate,
    pub(super) clock: SharedClock,
    pub(super) channel: Channel,
}

impl Transport for Provider {
    fn timeout(&self) -> Duration {
        TIMEOUT
    }

    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let (now, who) = (self.clock.now(), self.process);
            let known = self.simulation.machine(self.machine, |at| {
                let life = at.process.as_ref().filter(|life| life.id == who)?;
                life.stages.as_ref().map(|view| view.incidents.state.borrow().clone())
            });
            self.simulation.check(|check, trace| {
                if is_from_buffer(message) {
                    check.check_outage_send(trace, (self.machine, who), self.channel, message);
                } else {
                    check.check_send(trace, who, (self.channel, message), now, known.as_deref());
                }
            });
            self.gate.wait_while_frozen().await;
            let (reply, response) = oneshot::channel();
            // What was sent arrives, even if its sender dies.
            let network = deliver(
                Arc::clone(&self.simulation),
                self.machine,
                who,
                self.channel,
                message.clone(),
                reply,
            );
            tokio::spawn(network);
            let mut heard = OutcomeReport { provider: self, succeeded: false };
            match response.await {
                Ok(outcome) => {
                    heard.succeeded = matches!(outcome, Outcome::Sent { .. } | Outcome::Permanent { .. });
                    outcome
                }
                Err(_hangs) => std::future::pending().await,
            }
        })
    }
}

/// Reports to the checks what the sender knows about a message, also when it has stopped waiting.
struct OutcomeReport<'a> {
    provider: &'a Provider,
    succeeded: bool,
}

impl Drop for OutcomeReport<'_> {
    fn drop(&mut self) {
        let Provider { simulation: town, process, channel, .. } = self.provider;
        if town.plan.mode == Mode::Overload {
            town.check(|check, _| check.record_outcome(*process, *channel, self.succeeded));
        }
    }
}

async fn deliver(
    town: Arc<SimulationRun>,
    machine: usize,
    process: Uuid,
    channel: Channel,
    message: Message,
    reply: oneshot::Sender<Outcome>,
) {
    let chance = town.rng.fork();
    let mood = town.provider_faults(channel);
    town.clock.sleep(chance.millis(1, mood.longest_ms)).await;
    let drawn = chance.below(1000);
    let bounds = [mood.transient_failures, mood.rejects, mood.hangs, mood.drops_response];
    let kind = bounds.iter().scan(0, |sum, bound| {
        *sum += bound;
        Some(*sum)
    });
    let kind = kind.take_while(|bound| drawn >= *bound).count();
    let back = chance.millis(1, mood.longest_ms);
    let say = |what: &str| {
        town.trace.log(&format!("{channel:?}"), (id_of(&message), kind), || {
            format!("{what} message {} of {}", id_of(&message), machine_name(machine))
        });
    };
    let outcome = match kind {
        0 => {
            say("refuses for now");
            Outcome::Retry { after: mood.retry_after, reason: "too busy".into(), todo: None }
        }
        1 => {
            say("rejects");
            Outcome::Permanent { reason: "no such address".into() }
        }
        2 => {
            say("leaves unanswered");
            // The sender gets no answer, but the connection stays open.
            town.clock.sleep(Duration::from_secs(60)).await;
            return;
        }
        _ => {
            if is_from_buffer(&message) {
                town.check(|check, trace| check.check_outage_accepted(trace, &message));
            } else {
                town.check(|check, trace| check.check_accepted(trace, process, channel, &message));
                if town.plan.mode != Mode::Providers {
                    responders::on_message(&town, &chance, channel, &message);
                }
            }
            let receipt = match town.plan.mode {
                Mode::Replies => people::on_message(&town, &chance, channel, &message),
                Mode::Providers => {
                    let receipt = format!("{:x}", chance.next_u64());
                    if mood.loses_messages {
                        let token = message.token.clone();
                        tokio::spawn(reply_providers::fail_delivery(
                            Arc::clone(&town),
                            chance.fork(),
                            token,
                            receipt.clone(),
                        ));
                    } else {
                        town.check(|check, _| check.deliveries.record_delivery(&message));
                    }
                    receipt
                }
                Mode::Safety
                | Mode::Liveness
                | Mode::Overload
                | Mode::Sources
                | Mode::Upgrade
                | Mode::Outage => "taken".to_owned(),
            };
            if kind == 3 {
                say("took, but its answer is lost:");
                if chance.permille(500) {
                    Outcome::Unknown { reason: "the connection broke".into() }
                } else {
                    town.clock.sleep(Duration::from_secs(60)).await;
                    return;
                }
            } else {
                let failover = receipt.ends_with('0').then(|| "the first provider is down".to_owned());
                Outcome::Sent { receipt, failover }
            }
        }
    };
    town.clock.sleep(back).await;
    // The sender may have stopped waiting.
    let _ = reply.send(outcome);
}
