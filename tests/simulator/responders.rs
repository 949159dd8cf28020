//! Responders: they acknowledge, resolve and write notes at odd moments, through whichever process answers.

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

/// How often a responder submits a command that is not answered.
const SUBMISSIONS_MAX: u32 = 6;

/// A responder reads a message, and may act on it.
pub(super) fn on_message(town: &Arc<SimulationRun>, chance: &Rng, channel: Channel, message: &Message) {
    let chance = chance.fork();
    // A program receives webhooks, and seldom acts.
    let cares = if channel == Channel::Webhook { 150 } else { town.plan.responder_permille };
    if !chance.permille(cares) {
        return;
    }
    let Some(user) = message.to.recipient.user() else { return };
    let numbers: Vec<_> = message.about().iter().map(|about| about.incident.number).collect();
    let service = message.about().first().map(|about| about.incident.service);
    tokio::spawn(act_on_incidents(Arc::clone(town), chance, user, numbers, service));
}

async fn act_on_incidents(
    town: Arc<SimulationRun>,
    chance: Rng,
    user: UserId,
    numbers: Vec<IncidentNumber>,
    service: Option<ServiceId>,
) {
    let reads_after = chance.duration_around(Duration::from_secs(25));
    town.clock.sleep(reads_after).await;
    for number in numbers {
        let (what, ask, content) = match (random_command(&chance, number), service) {
            (("annotate", ..), Some(service)) if number.get().is_multiple_of(2) => {
                ("page about", manual_page(user, service), None)
            }
            (command, _) => command,
        };
        let key: Arc<str> = Arc::from(format!("{:x}", chance.next_u64()));
        let actor = Actor { user: Some(user), token: None };
        for _ in 0..SUBMISSIONS_MAX {
            let Some((machine, intake)) = town.random_intake(&chance) else {
                town.clock.sleep(chance.millis(500, 5000)).await;
                continue;
            };
            town.trace.log("somebody", (number.get(), what), || {
                format!("asks {} to {what} #{number}", machine_name(machine))
            });
            let asked_at = town.elapsed();
            let asking = intake.commands.submit(actor, Some(Arc::clone(&key)), ask.clone());
            let turn = town.wake_order.ticket();
            let result = intake.gate.within(asking).await;
            town.wake_order.wait_turn(turn).await;
            town.trace.log("somebody", matches!(result, Some(Ok(_))), || match &result {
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
                town.check(|check, trace| check.check_confirmation(trace, asked_at, (number, what), content));
                break;
            }
            town.clock.sleep(chance.millis(500, 5000)).await;
        }
    }
}

fn random_command(chance: &Rng, number: IncidentNumber) -> (&'static str, Operation, Option<Arc<str>>) {
    let status = |status| {
        let change = IncidentChange { status: Some(status), ..IncidentChange::of(number) };
        Operation::UpdateIncidents(vec![change])
    };
    match chance.below(10) {
        0..6 => ("acknowledge", status(StatusChange::Acknowledged), None),
        6..8 => ("resolve", status(StatusChange::Resolved), None),
        _ => {
            let content: Arc<str> = Arc::from(format!("note {:x}", chance.next_u64()));
            (
                "annotate",
                Operation::AddNote { incident: number, content: Arc::clone(&content) },
                Some(content),
            )
        }
    }
}

/// A page to a responder who may or may not acknowledge it.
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
