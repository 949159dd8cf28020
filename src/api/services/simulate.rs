//! `POST /simulate`: shows who would be paged for an event, when, and how, without storing anything or paging
//! anyone.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::analysis::simulation::{SimulatedMessage, SimulatedStep, Simulation, simulate as run};
use pd_sources::events_v2::parse_sample;
use pd_wire::endpoints;
use pd_wire::rest::analysis as wire;
use pd_wire::rest::envelope::One;

use super::enqueue::with_real_key;
use super::route_dry_run;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;
use crate::view::{View, analysis_text, timeline_text};

/// How far in the future the simulated event may occur.
const LOOKAHEAD_MAX: Duration = Duration::from_secs(26 * 7 * 24 * 60 * 60);
/// How long one simulation may take.
const TIME_MAX: Duration = Duration::from_secs(5);
/// Maximum number of planned steps in the response.
const PLAN_MAX: usize = 2_000;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::SIMULATE, simulate)
}

async fn simulate(cx: RequestContext, request: wire::Simulate) -> ApiResult<One<wire::Simulation>> {
    let now = cx.deps().clock.now();
    let at = request.at.as_deref().map(|text| time(text, now)).transpose()?.unwrap_or(now);
    let event = parse_sample(&with_real_key(&cx.state, &request.event), at).map_err(Error::invalid_all)?;
    let Some(target) = cx.state.routing_keys.get(&event.routing_key).copied() else {
        return Err(Error::invalid("event.routing_key: Invalid routing key"));
    };
    let started = cx.deps().clock.monotonic();
    let in_time = || cx.deps().clock.monotonic().saturating_sub(started) <= TIME_MAX;
    let notify = Arc::clone(&cx.deps().notify.borrow());
    let simulation = run((&cx.state, &notify), &event, now, &cx.deps().settings.channels, &in_time)
        .map_err(|error| Error::invalid(format!("at: {error}")))?;
    let route = route_dry_run::predicted_route(&cx, &simulation.before, &event, &simulation.dry_run, target)?;
    let view = View { state: &simulation.after, ..cx.view()? };
    let (end, end_summary) = analysis_text::end(simulation.end, simulation.number.is_some());
    Ok(One(wire::Simulation {
        at: at.to_iso(),
        route,
        plan: simulation
            .plan
            .iter()
            .take(PLAN_MAX)
            .map(|step| planned(&view, &simulation, step, at))
            .collect(),
        more: simulation.plan.len().saturating_sub(PLAN_MAX),
        end: end.to_owned(),
        end_summary,
    }))
}

fn time(text: &str, now: Timestamp) -> Result<Timestamp, Error> {
    let expected = "expected an ISO 8601 timestamp such as 2026-01-05T07:00:00Z";
    let at = Timestamp::parse(text).ok_or_else(|| Error::invalid(format!("at: {expected}, got `{text}`")))?;
    // A client's "now" is slightly in the past by the time the request arrives, so treat it as the present.
    let at = if now.since(at) <= Duration::from_secs(60) { at.max(now) } else { at };
    if at < now {
        return Err(Error::invalid("at: must not be in the past; see incident timelines for past events"));
    }
    if at.since(now) > LOOKAHEAD_MAX {
        return Err(Error::invalid("at: must be within the next 26 weeks"));
    }
    Ok(at)
}

fn planned(
    view: &View<'_>,
    simulation: &Simulation,
    planned: &SimulatedStep,
    start: Timestamp,
) -> wire::Planned {
    let (kind, at, summary, mentioned_times, message) = match planned {
        SimulatedStep::Entry(entry) => {
            let incident = simulation.number.and_then(|number| simulation.after.incidents.get(&number));
            let text = incident.map_or_else(String::new, |incident| view.entry_text(incident, entry));
            ("entry", entry.at, text, timeline_text::mentioned_times(entry), None)
        }
        SimulatedStep::Message(simulated) => (
            "message",
            simulated.at,
            analysis_text::message(view, simulated),
            Vec::new(),
            Some(message(view, simulated)),
        ),
    };
    let after_seconds = at.since(start).as_secs();
    wire::Planned { kind: kind.to_owned(), at: at.to_iso(), after_seconds, summary, mentioned_times, message }
}

fn message(view: &View<'_>, message: &SimulatedMessage) -> wire::PlannedMessage {
    let collection = format!("users/{}/contact_methods", message.user);
    let user = view.state.users.get(&message.user);
    let label =
        user.and_then(|user| user.contact_method(message.contact_method)).map(|method| &*method.label);
    let kind = message.channel.spec().contact_type;
    wire::PlannedMessage {
        user: view.reference(message.user),
        channel: message.channel.log_name().to_owned(),
        contact_method: view.nested_reference(kind, &collection, message.contact_method, label),
        level: message.level.map(|(level, _)| level),
        round: message.level.map(|(_, round)| round.saturating_add(1)),
        rule_delay_seconds: message.rule.map(|delay| delay.as_secs()),
        sent: message.sent,
    }
}
