//! Fake providers that can fail, hang, reject messages, or accept them without confirming.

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
use super::plan::{Mode, OutageScenario};
use super::simulation_run::{SimulationRun, machine_name};
use super::{people, reply_providers, responders};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Returns a message's ID. The ID is always set, because providers receive only messages that have been claimed.
pub(super) fn id_of(message: &Message) -> NotificationId {
    message.id.expect("a claim names its message")
}

/// How a provider fails. The counts are per 1,000 messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ProviderFaults {
    /// Messages that are definitely not accepted, but may succeed on a retry.
    pub(super) transient_failures: u64,
    /// The retry delay that the provider requests after a transient failure.
    pub(super) retry_after: Option<Duration>,
    /// Whether the provider accepts messages and later reports them as undelivered.
    pub(super) loses_messages: bool,
    /// Messages that are permanently rejected.
    pub(super) rejects: u64,
    /// Messages that are not accepted and get no response.
    pub(super) hangs: u64,
    /// Messages that are accepted, but whose response is lost.
    pub(super) drops_response: u64,
    /// Maximum latency in each direction, in milliseconds.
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

/// A provider, as seen by one process.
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
            let now = self.clock.now();
            let process_id = self.process;
            let known = self.simulation.machine(self.machine, |state| {
                let process = state.process.as_ref().filter(|process| process.id == process_id)?;
                process.stages.as_ref().map(|view| view.incidents.view().borrow().clone())
            });
            // The journals have no claim for a message that is sent from a local state.
            let is_local = known.as_ref().is_some_and(|state| state.outages.is_local())
                || id_of(message).page().is_local();
            self.simulation.check(|check, trace| {
                check.buffers.lacks_reservation |= known.as_ref().is_some_and(|state| {
                    state.outages.is_local()
                        && state.outages.reservations.len() < self.simulation.plan.machines
                });
                check.record_page(trace, self.machine, self.channel, message);
                if is_local {
                    check.record_local_send(process_id, message);
                } else {
                    check.check_send(trace, process_id, (self.channel, message), now, known.as_deref());
                }
            });
            self.gate.wait_while_frozen().await;
            let (reply, response) = oneshot::channel();
            // Deliver the message in a separate task, because a message that has been sent arrives even if the
            // sending process dies.
            let network = deliver(
                Arc::clone(&self.simulation),
                self.machine,
                process_id,
                self.channel,
                message.clone(),
                reply,
            );
            tokio::spawn(network);
            let mut report = OutcomeReport { provider: self, succeeded: false };
            match response.await {
                Ok(outcome) => {
                    report.succeeded = matches!(outcome, Outcome::Sent { .. } | Outcome::Permanent { .. });
                    outcome
                }
                Err(_hangs) => std::future::pending().await,
            }
        })
    }
}

/// A drop guard that tells the checker which outcome the dispatcher saw for a message, even if the dispatcher has
/// stopped waiting for the response.
struct OutcomeReport<'a> {
    provider: &'a Provider,
    succeeded: bool,
}

impl Drop for OutcomeReport<'_> {
    fn drop(&mut self) {
        let Provider { simulation, process, channel, .. } = self.provider;
        if simulation.plan.mode == Mode::Overload {
            simulation.check(|check, _| check.record_outcome(*process, *channel, self.succeeded));
        }
    }
}

async fn deliver(
    simulation: Arc<SimulationRun>,
    machine: usize,
    process: Uuid,
    channel: Channel,
    message: Message,
    reply: oneshot::Sender<Outcome>,
) {
    let rng = simulation.rng.fork();
    let faults = simulation.provider_faults(channel);
    simulation.clock.sleep(rng.millis(1, faults.longest_ms)).await;
    let drawn = rng.below(1000);
    let bounds = [faults.transient_failures, faults.rejects, faults.hangs, faults.drops_response];
    let kind = bounds.iter().scan(0, |sum, bound| {
        *sum += bound;
        Some(*sum)
    });
    let kind = kind.take_while(|bound| drawn >= *bound).count();
    let response_delay = rng.millis(1, faults.longest_ms);
    let log = |what: &str| {
        simulation.trace.log(&format!("{channel:?}"), (id_of(&message), kind), || {
            format!("{what} message {} of {}", id_of(&message), machine_name(machine))
        });
    };
    let outcome = match kind {
        0 => {
            log("refuses for now");
            Outcome::Retry { after: faults.retry_after, reason: "too busy".into(), todo: None }
        }
        1 => {
            log("rejects");
            Outcome::Permanent { reason: "no such address".into() }
        }
        2 => {
            log("leaves unanswered");
            // The dispatcher gets no response, but the connection stays open.
            simulation.clock.sleep(Duration::from_secs(60)).await;
            return;
        }
        _ => {
            simulation.check(|check, trace| check.check_accepted(trace, process, channel, &message));
            if simulation.plan.mode != Mode::Providers
                && !simulation.plan.outage.is_some_and(OutageScenario::is_scripted)
            {
                responders::on_message(&simulation, &rng, channel, &message);
            }
            let receipt = match simulation.plan.mode {
                Mode::Replies => people::on_message(&simulation, &rng, channel, &message),
                Mode::Providers => {
                    let receipt = format!("{:x}", rng.next_u64());
                    if faults.loses_messages {
                        let token = message.token.clone();
                        tokio::spawn(reply_providers::fail_delivery(
                            Arc::clone(&simulation),
                            rng.fork(),
                            token,
                            receipt.clone(),
                        ));
                    } else {
                        simulation.check(|check, _| check.deliveries.record_delivery(&message));
                    }
                    receipt
                }
                Mode::Safety
                | Mode::Liveness
                | Mode::Overload
                | Mode::Sources
                | Mode::Holds
                | Mode::Upgrade
                | Mode::Outage => "taken".to_owned(),
            };
            if kind == 3 {
                log("took, but its answer is lost:");
                if rng.permille(500) {
                    Outcome::Unknown { reason: "the connection broke".into() }
                } else {
                    simulation.clock.sleep(Duration::from_secs(60)).await;
                    return;
                }
            } else {
                let failover = receipt.ends_with('0').then(|| "the first provider is down".to_owned());
                Outcome::Sent { receipt, failover }
            }
        }
    };
    simulation.clock.sleep(response_delay).await;
    // The dispatcher may have stopped waiting.
    let _ = reply.send(outcome);
}
