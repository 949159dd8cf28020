//! What a process runs beside its stages: the real polling, intake of answers and forwarding.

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

/// Starts the tasks. They end when the process stops.
pub(super) fn start(
    town: &Arc<SimulationRun>,
    machine: usize,
    life: &Process,
    intake: &Intake,
    intakes: Arc<dyn JournalStore>,
) {
    for channel in POLLED {
        let (turn, others) = (town.wake_order.turn(), Arc::clone(town));
        let is_running =
            move |process| others.processes().iter().any(|(_, it)| it.id == process && !it.gate.is_frozen());
        let polling = Polling {
            intake: intake.intake(turn.clone()),
            confirmations: Arc::new(PlainWording),
            peers: Some(Peers { process: life.id, is_running: Arc::new(is_running) }),
            ids: Arc::new(town.rng.fork()),
        };
        let (clock, chance) = (Arc::clone(&intake.clock), town.rng.fork());
        let messenger =
            Messenger { simulation: Arc::clone(town), machine, channel, clock, rng: chance, turn };
        spawn(life, async move { polling.run(&messenger).await });
    }
    let (clock, chance) = (Arc::clone(&intake.clock), town.rng.fork());
    let forwarding = Forwarding {
        state: intake.stages.incidents.state.clone(),
        commands: intake.commands.clone(),
        events: RawEvents::new(intakes, Arc::clone(&town.archive) as Arc<dyn Archive>),
        client: Box::new(ForwardReceiver { simulation: Arc::clone(town), machine, clock, rng: chance }),
        keyring: keyring(),
        node: machine_name(machine).into(),
        clock: Arc::clone(&intake.clock),
        ids: Arc::new(town.rng.fork()),
    };
    spawn(life, forwarding.run());
}

fn spawn(life: &Process, work: impl Future<Output = ()> + Send + 'static) {
    let (gate, stop) = (life.gate.clone(), life.stop.clone());
    tokio::spawn(async move { gate.within(stop.run_until_cancelled_owned(work)).await });
}

impl Intake {
    /// For one task, which has this turn.
    pub(super) fn intake(&self, turn: Turn) -> ReplyIntake {
        let commands = Arc::new(OrderedCommands { commands: self.commands.clone(), turn });
        let (incidents, notify) = (self.stages.incidents.state.clone(), self.stages.notify.state.clone());
        ReplyIntake::new(incidents, notify, commands, keyring(), Arc::clone(&self.clock))
    }
}

/// Its caller waits for states both before and during a submission.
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

/// The receiver of the forward, as one process sees it. It fails together with that of the subscription.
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
            let Self { simulation: town, rng: chance, .. } = self;
            let faults = town.provider_faults(Channel::Subscription);
            let unknown = || Outcome::Unknown { reason: "the connection broke".into() };
            let outcome = if chance.permille(faults.transient_failures) {
                Outcome::Retry { reason: "too busy".into(), after: None, todo: None }
            } else if chance.permille(faults.hangs) {
                unknown()
            } else {
                town.check(|check, trace| check.check_forwarded(trace, self.machine, event));
                if chance.permille(faults.drops_response) { unknown() } else { Outcome::sent("202") }
            };
            self.clock.sleep(chance.millis(1, faults.longest_ms)).await;
            Some(outcome)
        })
    }
}
