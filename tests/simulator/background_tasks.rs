//! The tasks that a process runs alongside its stages: polling, reply handling and event forwarding, all using the
//! production code.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_api::deps::{Commands, SubmitError};
use pd_api::replies::{Peers, Polling, ReplyIntake};
use pd_base::clock::SharedClock;
use pd_channels::forward_client::{Client, Destination};
use pd_channels::forwarding::Forwarding;
use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandResult, Operation};
use pd_domain::notification::forward::queue::QueuedEvent;
use pd_domain::user::Channel;
use pd_pipeline::ingest::CommandIntake;
use pd_pipeline::intake_journal::RawEvents;
use pd_pipeline::notify::transport::Outcome;
use pd_store::archive::Archive;
use pd_store::journal::JournalStore;

use super::installation::keyring;
use super::reply_providers::{Messenger, POLLED, PlainWording};
use super::rng::Rng;
use super::simulation_run::{Intake, Process, SimulationRun, machine_name};
use super::wake_order::Turn;

/// Starts the background tasks, which run until the process stops.
pub(super) fn start(
    simulation: &Arc<SimulationRun>,
    machine: usize,
    current_process: &Process,
    intake: &Intake,
    intakes: Arc<dyn JournalStore>,
) {
    for channel in POLLED {
        let turn = simulation.wake_order.turn();
        let others = Arc::clone(simulation);
        let is_running = move |process_id| {
            others.processes().iter().any(|(_, peer)| peer.id == process_id && !peer.gate.is_frozen())
        };
        let polling = Polling {
            intake: intake.intake(turn.clone()),
            confirmations: Arc::new(PlainWording),
            peers: Some(Peers { process: current_process.id, is_running: Arc::new(is_running) }),
            ids: Arc::new(simulation.rng.fork()),
        };
        let clock = Arc::clone(&intake.clock);
        let rng = simulation.rng.fork();
        let messenger = Messenger { simulation: Arc::clone(simulation), machine, channel, clock, rng, turn };
        spawn(current_process, async move { polling.run(&messenger).await });
    }
    let clock = Arc::clone(&intake.clock);
    let rng = simulation.rng.fork();
    let forwarding = Forwarding {
        state: intake.stages.incidents.state.clone(),
        commands: intake.commands.clone(),
        events: RawEvents::new(intakes, Arc::clone(&simulation.archive) as Arc<dyn Archive>),
        client: Box::new(ForwardReceiver { simulation: Arc::clone(simulation), machine, clock, rng }),
        keyring: keyring(),
        node: machine_name(machine).into(),
        clock: Arc::clone(&intake.clock),
        ids: Arc::new(simulation.rng.fork()),
    };
    spawn(current_process, forwarding.run());
}

fn spawn(process: &Process, work: impl Future<Output = ()> + Send + 'static) {
    let gate = process.gate.clone();
    let stop = process.stop.clone();
    tokio::spawn(async move { gate.within(stop.run_until_cancelled_owned(work)).await });
}

impl Intake {
    /// Creates a reply intake that uses `turn` to submit commands in a deterministic order.
    pub(super) fn intake(&self, turn: Turn) -> ReplyIntake {
        let commands = Arc::new(OrderedCommands { commands: self.commands.clone(), turn });
        let incidents = self.stages.incidents.view();
        let notify = self.stages.notify.view();
        ReplyIntake::new(incidents, notify, commands, keyring(), Arc::clone(&self.clock))
    }
}

/// A command intake that waits for its turn in the wake order before and after each submission. The caller waits on
/// `watch` channels both before and during a submission, and those channels wake tasks in a random order. Both
/// turns are therefore needed to keep runs deterministic.
struct OrderedCommands {
    commands: CommandIntake,
    turn: Turn,
}

impl Commands for OrderedCommands {
    fn submit(
        &self,
        actor: Actor,
        key: Option<Arc<str>>,
        operation: Operation,
    ) -> BoxFuture<'_, Result<CommandResult, SubmitError>> {
        Box::pin(async move {
            self.turn.wait().await;
            let result = self.commands.submit(actor, key, operation).await;
            self.turn.wait().await;
            result.map_err(|error| SubmitError::Unavailable {
                reason: error.to_string(),
                retry_after: Duration::ZERO,
            })
        })
    }
}

/// The destination of forwarded events, as seen by one process. It is subject to the same injected faults as the
/// webhook subscription's receiver.
struct ForwardReceiver {
    simulation: Arc<SimulationRun>,
    machine: usize,
    clock: SharedClock,
    rng: Rng,
}

impl Client for ForwardReceiver {
    fn timeout(&self) -> Duration {
        Duration::from_secs(10)
    }

    fn send<'a>(
        &'a self,
        _: &'a Destination,
        event: &'a QueuedEvent,
        _: &'a str,
    ) -> BoxFuture<'a, Option<Outcome>> {
        Box::pin(async move {
            let Self { simulation, rng, .. } = self;
            let faults = simulation.provider_faults(Channel::Subscription);
            let unknown = || Outcome::Unknown { reason: "the connection broke".into() };
            let outcome = if rng.permille(faults.transient_failures) {
                Outcome::Retry { reason: "too busy".into(), after: None, todo: None }
            } else if rng.permille(faults.hangs) {
                unknown()
            } else {
                simulation.check(|check, trace| check.check_forwarded(trace, self.machine, event));
                if rng.permille(faults.drops_response) { unknown() } else { Outcome::sent("202") }
            };
            self.clock.sleep(rng.millis(1, faults.longest_ms)).await;
            Some(outcome)
        })
    }
}
