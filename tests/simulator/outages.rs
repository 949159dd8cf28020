//! Database outages for servers with an outage buffer. During each outage, a canary alert verifies that someone is
//! paged.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_domain::event::EventAction;
use pd_domain::state::State;
use pd_domain::user::Channel;
use pd_pipeline::buffer::{Buffer, Settings};
use pd_pipeline::ingest::{IncomingEvent, IngestError, RejectReason};
use pd_pipeline::notify::compose::Links;
use pd_pipeline::notify::transport::Transport;
use pd_pipeline::outage::Messenger;
use pd_pipeline::stage::ProcessEnv;
use tokio::sync::watch;
use uuid::Uuid;

use super::installation::{installation, keyring};
use super::monitoring::{Attempt, event_body};
use super::process;
use super::rng::Rng;
use super::simulation_run::{SimulationRun, machine_name};
use super::store_faults::FaultRates;

/// Maximum duration of one outage, including the wait for its canary alert.
const OUTAGE_MAX: Duration = Duration::from_secs(150);

/// The two deadlines by which a canary alert must cause a page. The first applies if the page is not delayed. The
/// second allows for the required pause between two messages to one contact method.
const CANARY_DEADLINES: [Duration; 2] = [Duration::from_secs(20), Duration::from_secs(45)];

pub(super) async fn open_buffer(
    run: &SimulationRun,
    machine: usize,
    env: &ProcessEnv,
    state: watch::Receiver<Arc<State>>,
) -> Buffer {
    let disk = Arc::new(run.machine(machine, |machine| machine.disk.handle(0)));
    let settings =
        Settings { is_enabled: true, bytes_max: run.plan.buffer_bytes, page_after: Duration::from_secs(10) };
    let buffer = Buffer::open(disk, settings, state, Arc::clone(&env.clock), Arc::clone(&env.ids));
    buffer.await.expect("the local disk does not fail")
}

pub(super) fn messenger(
    machine: usize,
    env: &ProcessEnv,
    transports: BTreeMap<Channel, Arc<dyn Transport>>,
) -> Messenger {
    Messenger {
        node: machine_name(machine).into(),
        keyring: keyring(),
        links: Links::new("https://pd.example.org"),
        transports,
        clock: Arc::clone(&env.clock),
        ids: Arc::clone(&env.ids),
    }
}

pub(super) async fn run(run: Arc<SimulationRun>) {
    let rng = run.rng.fork();
    for number in 0.. {
        let machine = rng.index(run.plan.machines);
        let loaded = loaded_process(&run, machine);
        run.clock.sleep(rng.millis(3_000, 20_000)).await;
        let has_saved_configuration = loaded.is_some() && loaded == loaded_process(&run, machine);
        let machines = if rng.permille(600) { 0..run.plan.machines } else { machine..machine + 1 };
        if run.elapsed() >= run.plan.heals_at {
            return;
        }
        if rng.permille(600) {
            lose_replies(&run, &rng, machines.clone()).await;
        }
        set_cut_off(&run, machines.clone(), true);
        if has_saved_configuration && run.elapsed() + OUTAGE_MAX < run.plan.heals_at {
            page_canary(&run, &rng, machine, number).await;
        } else {
            run.clock.sleep(rng.millis(1_000, 30_000)).await;
        }
        set_cut_off(&run, machines.clone(), false);
        if rng.permille(600) {
            lose_replies(&run, &rng, machines).await;
        }
    }
}

/// Simulates a store that is failing or recovering, by injecting faults that leave the outcome of appends unknown.
async fn lose_replies(run: &SimulationRun, rng: &Rng, machines: std::ops::Range<usize>) {
    let rates = FaultRates {
        late: 200,
        lost_reply: 200,
        unavailable: 100,
        delay_max_ms: 8_000,
        ..FaultRates::default()
    };
    let remaining = run.plan.heals_at.saturating_sub(run.elapsed());
    machines.clone().for_each(|machine| run.intake_store_faults.set_rates(machine, rates));
    run.clock.sleep(rng.millis(1_000, 12_000).min(remaining)).await;
    machines.for_each(|machine| run.intake_store_faults.set_rates(machine, FaultRates::default()));
}

fn set_cut_off(run: &SimulationRun, machines: std::ops::Range<usize>, is_cut_off: bool) {
    let is_cut_off = is_cut_off && run.elapsed() < run.plan.heals_at;
    for machine in machines {
        run.trace.log(machine_name(machine), is_cut_off, || format!("cut off from the stores: {is_cut_off}"));
        let process = u32::try_from(machine).unwrap_or(u32::MAX);
        run.intakes.cut_off(process, is_cut_off);
        run.stages.cut_off(process, is_cut_off);
    }
}

/// Returns the ID of the machine's process, if it is serving and has loaded its state.
fn loaded_process(run: &SimulationRun, machine: usize) -> Option<Uuid> {
    run.machine(machine, |machine| {
        let process = machine.process.as_ref()?;
        process.intake.as_ref()?.stages.incidents.state.borrow().account.as_ref().map(|_| process.id)
    })
}

fn serving_process(run: &SimulationRun, machine: usize) -> Option<Uuid> {
    run.machine(machine, |machine| {
        machine.process.as_ref().filter(|process| process.intake.is_some()).map(|process| process.id)
    })
}

/// Sends a new alert to a machine that is cut off from the stores, and checks that the machine sends a page. The
/// machine may restart before the alert or after the page.
async fn page_canary(run: &SimulationRun, rng: &Rng, machine: usize, number: u32) {
    if rng.permille(400) {
        process::crash(run, machine);
    }
    run.clock.sleep(rng.millis(1_000, 15_000)).await;
    let Some(process) = serving_process(run, machine) else { return };
    let key = format!("canary-{number}");
    if !send_canary(run, machine, &key).await {
        return;
    }
    let accepted_at = run.elapsed();
    for deadline in CANARY_DEADLINES {
        run.clock.sleep((accepted_at + deadline).saturating_sub(run.elapsed())).await;
        if serving_process(run, machine) == Some(process) {
            let may_be_held_back = deadline == CANARY_DEADLINES[0];
            run.check(|check, trace| {
                check.check_canary_paged(trace, machine, &key, accepted_at, may_be_held_back)
            });
        }
        if rng.permille(400) {
            process::crash(run, machine);
        }
    }
    run.clock.sleep(rng.millis(1_000, 40_000)).await;
}

/// Sends a canary alert and returns whether it was accepted.
async fn send_canary(run: &SimulationRun, machine: usize, key: &str) -> bool {
    let Some(intake) = run.machine(machine, |machine| machine.process.as_ref()?.intake.clone()) else {
        return false;
    };
    // Use the routing key of the first service that pages users.
    let routing_key = installation(run.plan.mode).keys[1];
    let body = event_body(routing_key, "trigger", key, key).into();
    let event = IncomingEvent { body, routing_key: None, charset: None, idempotency_key: None };
    let started_at = run.elapsed();
    let result = intake.gate.within(intake.translated.accept(&event)).await;
    run.trace.log(key, result.as_ref().map(Result::is_ok), || {
        format!("gets {result:?} from {}", machine_name(machine))
    });
    let accepted = matches!(result, Some(Ok(_)));
    let attempt = Attempt {
        routing_key,
        dedup_key: key.to_owned(),
        action: EventAction::Trigger,
        marker: key.to_owned(),
        started_at,
        ended_at: run.elapsed(),
        accepted,
        buffered_on: accepted.then_some(machine),
    };
    run.check(|check, trace| {
        check.check_attempt(trace, attempt);
        if let Some(Err(RejectReason::Later(IngestError::Store(reason)))) = result {
            check.fail_all(trace, vec![format!("{key} was rejected instead of buffered: {reason}")]);
        }
    });
    accepted
}
