//! Simulated responders who acknowledge, resolve and add notes at random times, through any process that is
//! available.

use std::sync::Arc;
use std::time::Duration;

use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandResult, IncidentChange, NewIncident, Operation, StatusChange};
use pd_domain::id::{IncidentNumber, ServiceId, UserId};
use pd_domain::user::Channel;
use pd_pipeline::notify::transport::Message;

use super::rng::Rng;
use super::simulation_run::{SimulationRun, machine_name};

pub(super) const MANUAL_PAGE_TITLE: &str = "manual page";

/// Maximum number of times that a responder submits a command while no result comes back.
const SUBMISSIONS_MAX: u32 = 6;

/// Simulates a responder who reads a message and may act on it.
pub(super) fn on_message(simulation: &Arc<SimulationRun>, rng: &Rng, channel: Channel, message: &Message) {
    let rng = rng.fork();
    // Webhooks are received by programs, which rarely act on them.
    let action_permille = if channel == Channel::Webhook { 150 } else { simulation.plan.responder_permille };
    if !rng.permille(action_permille) {
        return;
    }
    let Some(user) = message.to.recipient.user() else { return };
    let numbers: Vec<_> = message.about().iter().map(|about| about.incident.number).collect();
    let service = message.about().first().map(|about| about.incident.service);
    tokio::spawn(act_on_incidents(Arc::clone(simulation), rng, user, numbers, service));
}

async fn act_on_incidents(
    simulation: Arc<SimulationRun>,
    rng: Rng,
    user: UserId,
    numbers: Vec<IncidentNumber>,
    service: Option<ServiceId>,
) {
    let reads_after = rng.duration_around(Duration::from_secs(25));
    simulation.clock.sleep(reads_after).await;
    for number in numbers {
        let (verb, operation, content) = match (random_command(&rng, number), service) {
            (("annotate", ..), Some(service)) if number.get().is_multiple_of(2) => {
                ("page about", manual_page(user, service), None)
            }
            (command, _) => command,
        };
        let key: Arc<str> = Arc::from(format!("{:x}", rng.next_u64()));
        let actor = Actor { user: Some(user), token: None };
        for _ in 0..SUBMISSIONS_MAX {
            let Some((machine, intake)) = simulation.random_intake(&rng) else {
                simulation.clock.sleep(rng.millis(500, 5000)).await;
                continue;
            };
            simulation.trace.log("somebody", (number.get(), verb), || {
                format!("asks {} to {verb} #{number}", machine_name(machine))
            });
            let requested_at = simulation.elapsed();
            let submission = intake.commands.submit(actor, Some(Arc::clone(&key)), operation.clone());
            let turn = simulation.wake_order.ticket();
            let result = intake.gate.within(submission).await;
            simulation.wake_order.wait_turn(turn).await;
            simulation.trace.log("somebody", matches!(result, Some(Ok(_))), || match &result {
                Some(Ok(verdict)) => {
                    format!("gets an answer from {} about #{number}: {verdict:?}", machine_name(machine))
                }
                Some(Err(error)) => {
                    format!("gets an error from {} about #{number}: {error}", machine_name(machine))
                }
                None => format!("gets no answer from {} about #{number}", machine_name(machine)),
            });
            if let Some(Ok(verdict)) = result {
                let done = matches!(verdict, CommandResult::Done(_));
                let content = content.as_deref().filter(|_| done);
                simulation.check(|check, trace| {
                    check.check_confirmation(trace, requested_at, (number, verb), content)
                });
                break;
            }
            simulation.clock.sleep(rng.millis(500, 5000)).await;
        }
    }
}

fn random_command(rng: &Rng, number: IncidentNumber) -> (&'static str, Operation, Option<Arc<str>>) {
    let status = |status| {
        let change = IncidentChange { status: Some(status), ..IncidentChange::of(number) };
        Operation::UpdateIncidents(vec![change])
    };
    match rng.below(10) {
        0..6 => ("acknowledge", status(StatusChange::Acknowledged), None),
        6..8 => ("resolve", status(StatusChange::Resolved), None),
        _ => {
            let content: Arc<str> = Arc::from(format!("note {:x}", rng.next_u64()));
            (
                "annotate",
                Operation::AddNote { incident: number, content: Arc::clone(&content) },
                Some(content),
            )
        }
    }
}

/// Builds a manual page to a responder, who may or may not acknowledge it.
fn manual_page(user: UserId, service: ServiceId) -> Operation {
    Operation::SendPage(Box::new(NewIncident {
        title: MANUAL_PAGE_TITLE.into(),
        service,
        urgency: None,
        priority: None,
        details: None,
        incident_key: None,
        assignees: vec![user],
        policy: None,
        conference_bridge: None,
    }))
}
