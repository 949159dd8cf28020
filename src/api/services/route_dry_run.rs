//! `POST /event_rules/test`: shows how an event would be routed, and why, without storing anything.

use std::sync::Arc;

use pd_domain::decide::{EventDryRun, RuleResult, RuleStep, dry_run_event};
use pd_domain::event::rule::RuleScope;
use pd_domain::event::{DedupKey, Event};
use pd_domain::fact::Fact;
use pd_domain::id::{IncidentNumber, IntegrationId, ServiceId, UserId};
use pd_domain::incident::{Incident, LogEntry};
use pd_domain::state::State;
use pd_sources::events_v2::parse_sample;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::event_rule as wire;
use strum::IntoStaticStr;

use super::enqueue::with_real_key;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;
use crate::view::{View, rule_text, timeline_text};

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::TEST_ROUTING, test)
}

async fn test(cx: RequestContext, test: wire::RouteTest) -> ApiResult<One<wire::Route>> {
    let event = parse_sample(&with_real_key(&cx.state, &test.event), cx.deps().clock.now())
        .map_err(Error::invalid_all)?;
    let Some((service, integration)) = cx.state.routing_keys.get(&event.routing_key).copied() else {
        return Err(Error::invalid("event.routing_key: Invalid routing key"));
    };
    let dry_run = dry_run_event(&cx.state, &event, event.accepted_at);
    Ok(One(predicted_route(&cx, &cx.state, &event, &dry_run, (service, integration))?))
}

/// Describes what an event from this integration would do. `before` is the state before the event.
pub(crate) fn predicted_route(
    cx: &RequestContext,
    before: &State,
    event: &Event,
    dry_run: &EventDryRun,
    (service, integration): (ServiceId, IntegrationId),
) -> Result<wire::Route, Error> {
    let view = View { state: &dry_run.state, ..cx.view()? };
    let (outcome, number) = outcome(dry_run);
    let incident = number.and_then(|number| dry_run.state.incidents.get(&number));
    let before = number.and_then(|number| before.incidents.get(&number));
    let routed = incident
        .map_or_else(|| routed_service(&dry_run.steps).unwrap_or(service), |incident| incident.service);
    let key = incident
        .and_then(|incident| dedup_key_of(incident, before))
        .unwrap_or_else(|| event.dedup_key.clone());
    Ok(wire::Route {
        outcome: <&str>::from(outcome).to_owned(),
        summary: summary(&view, outcome, incident, before, dry_run),
        service: view.reference(routed),
        integration: view.integration_reference(service, integration),
        dedup_key: key.to_string(),
        incident: incident.map(|incident| wire::RouteIncident {
            existing: before.map(|before| view.incident_reference(before)),
            title: incident.title.to_string(),
            urgency: crate::view::urgency(incident.urgency).into(),
            priority: incident.priority.and_then(|id| view.priority(id)).map(|priority| priority.name),
            hold: incident.hold.as_ref().map(|hold| view.hold(hold)),
        }),
        pages: pages(&view, dry_run),
        steps: dry_run.steps.iter().map(|step| step_to_wire(&view, step)).collect(),
        timeline: incident.map(|incident| timeline(&view, incident, before)).unwrap_or_default(),
        mentioned_times: incident.map(|incident| mentioned_times(incident, before)).unwrap_or_default(),
    })
}

/// The effect of an event.
#[derive(Clone, Copy, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
enum Outcome {
    Opens,
    Joins,
    Repeats,
    Acknowledges,
    Resolves,
    Drops,
    Nothing,
}

/// Returns the event's outcome, based on the first fact that indicates one.
fn outcome(dry_run: &EventDryRun) -> (Outcome, Option<IncidentNumber>) {
    let found = dry_run.facts.iter().find_map(|fact| match fact {
        Fact::IncidentOpened(opened) => Some((Outcome::Opens, Some(opened.number))),
        Fact::AlertAdded { number, .. } => Some((Outcome::Joins, Some(*number))),
        Fact::AlertRepeated { number, .. } => Some((Outcome::Repeats, Some(*number))),
        Fact::IncidentAcknowledged { number, .. } => Some((Outcome::Acknowledges, Some(*number))),
        Fact::AlertResolved { number, .. } => Some((Outcome::Resolves, Some(*number))),
        Fact::RuleCounted { more, .. } if more.dropped > 0 => Some((Outcome::Drops, None)),
        _ => None,
    });
    let exists = |number: &IncidentNumber| dry_run.state.incidents.contains_key(number);
    let (outcome, number) = found.unwrap_or((Outcome::Nothing, None));
    (outcome, number.filter(exists))
}

fn routed_service(steps: &[RuleStep]) -> Option<ServiceId> {
    steps.iter().find_map(|step| match &step.outcome {
        RuleResult::Applied(effects) => effects.iter().find_map(|effect| match effect {
            pd_domain::event::rule::RuleEffect::Routed(service) => Some(*service),
            _ => None,
        }),
        _ => None,
    })
}

/// Returns the dedup key of the alert that the event created or changed.
fn dedup_key_of(incident: &Incident, before: Option<&Arc<Incident>>) -> Option<DedupKey> {
    let old = before.map_or(0, |before| before.alerts.len());
    let newest = incident.alerts.get(old).or_else(|| {
        let changed =
            |alert: &&pd_domain::incident::Alert| before.is_some_and(|before| !before.alerts.contains(alert));
        incident.alerts.iter().find(changed)
    });
    newest.map(|alert| alert.dedup_key.clone())
}

fn summary(
    view: &View<'_>,
    outcome: Outcome,
    incident: Option<&Arc<Incident>>,
    before: Option<&Arc<Incident>>,
    dry_run: &EventDryRun,
) -> String {
    let number = before.map_or_else(String::new, |before| format!(" #{}", before.number));
    let action = match outcome {
        Outcome::Opens => "the event would open an incident".to_owned(),
        Outcome::Joins => format!("the event would be grouped into open incident{number}"),
        Outcome::Repeats => format!("the event would be deduplicated into open incident{number}"),
        Outcome::Acknowledges => format!("the event would acknowledge incident{number}"),
        Outcome::Resolves => format!("the event would resolve an alert in incident{number}"),
        Outcome::Drops => return "the event would be counted and dropped".to_owned(),
        Outcome::Nothing => {
            return "the event would have no effect: no open alert has its dedup key, or the service is disabled"
                .to_owned();
        }
    };
    let service = incident.map(|incident| view.name(incident.service)).unwrap_or_default();
    let pages = pages(view, dry_run);
    let paging = match (incident.and_then(|incident| incident.hold.as_ref()), pages.is_empty()) {
        (Some(hold), true) => rule_text::hold_text(view, hold).to_lowercase_first(),
        (_, true) => "nobody would be paged".to_owned(),
        (_, false) => format!("pd would page {}", pages.join(", ")),
    };
    format!("{action} on service {service}; {paging}")
}

/// Lowercases the first letter, so that a sentence can be appended to another.
trait LowercaseFirst {
    fn to_lowercase_first(self) -> String;
}

impl LowercaseFirst for String {
    fn to_lowercase_first(self) -> String {
        let mut chars = self.chars();
        chars.next().map_or_else(String::new, |first| first.to_lowercase().chain(chars).collect())
    }
}

fn pages(view: &View<'_>, dry_run: &EventDryRun) -> Vec<String> {
    let page = |fact: &Fact| match fact {
        Fact::UserPaged(paged) => Some(view.name(UserId::from(paged.recipient.object_id())).into_owned()),
        _ => None,
    };
    dry_run.facts.iter().filter_map(page).collect()
}

fn new_entries<'a>(
    incident: &'a Incident,
    before: Option<&Arc<Incident>>,
) -> impl Iterator<Item = &'a LogEntry> {
    let old = before.map_or(0, |before| before.log_entries_total());
    incident.log_entries().filter(move |(index, _)| *index >= old).map(|(_, entry)| entry)
}

fn timeline(view: &View<'_>, incident: &Incident, before: Option<&Arc<Incident>>) -> Vec<String> {
    new_entries(incident, before).map(|entry| view.entry_text(incident, entry)).collect()
}

fn mentioned_times(incident: &Incident, before: Option<&Arc<Incident>>) -> Vec<String> {
    let held_until = incident.hold.as_ref().and_then(|hold| Some(hold.until?.to_iso()));
    new_entries(incident, before).flat_map(timeline_text::mentioned_times).chain(held_until).collect()
}

fn step_to_wire(view: &View<'_>, step: &RuleStep) -> wire::RouteStep {
    let (outcome, detail) = match &step.outcome {
        RuleResult::Applied(effects) => ("applied", rule_text::effects(view, effects)),
        RuleResult::NotMatched => ("not_matched", "condition did not match".to_owned()),
        RuleResult::Disabled => ("disabled", "rule is disabled".to_owned()),
        RuleResult::Failed(reason) => {
            ("failed", format!("skipped because it could not be evaluated: {reason}"))
        }
        RuleResult::TeamProtected => ("passed_over", "it does not apply to protected teams".to_owned()),
        RuleResult::Skipped => ("passed_over", "an earlier rule stopped evaluation".to_owned()),
    };
    wire::RouteStep {
        scope: match step.rule.scope {
            RuleScope::Global => "global".to_owned(),
            RuleScope::Service(_) => "service".to_owned(),
        },
        rule: step.rule.name.to_string(),
        outcome: outcome.to_owned(),
        detail,
    }
}
