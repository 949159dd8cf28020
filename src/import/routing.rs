//! Replays a source's past alerts through `pd`'s translators and rules, and finds the alerts that would reach
//! different people than they did in the source.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_as_code::sandbox::Sandbox;
use pd_base::integration::IntegrationKind;
use pd_base::time::Timestamp;
use pd_domain::event::ellipsis;
use pd_domain::id::UserId;
use pd_domain::incident::{HoldReason, Incident};
use pd_domain::on_call::policy::DirectTarget;
use pd_domain::user::Urgency;
use pd_sources::opsgenie::responders::Directory;
use pd_sources::{Translator, opsgenie};
use pd_wire::configuration::seconds::DAY;
use serde_json::Value;

use crate::json::items;
use crate::rehearsal::Rehearsal;

/// How far back a source's alerts are read. At most `ALERTS_MAX` alerts are used, starting with the most recent.
pub(crate) const ALERTS_LOOKBACK: Duration = Duration::from_secs(30 * DAY);
pub(crate) const ALERTS_MAX: usize = 500;
const TITLE_CHARS_MAX: usize = 80;

/// An alert that the source system received, and who was paged for it.
#[derive(Clone, PartialEq, Debug)]
pub struct PastAlert {
    /// The name of the `pd` service that would receive the alert. `integration` names the integration within it.
    pub service: String,
    pub integration: String,
    pub title: String,
    pub at: Timestamp,
    /// The payload as the alert source would send it: a webhook body or an Events API v2 event.
    pub body: Value,
    pub reached: Reached,
}

/// Who an alert reached, according to the source.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reached {
    Nobody,
    /// An escalation policy, identified by its name in `pd`.
    Policy {
        name: String,
        urgency: Option<Urgency>,
    },
    /// The lowercase email addresses of the users who were notified first.
    Users(BTreeSet<String>),
}

/// A group of alerts from one integration that are all misrouted in the same way.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Misrouted {
    pub integration: String,
    pub count: usize,
    /// The title of one of the alerts.
    pub example: String,
    pub in_source: String,
    pub in_pd: String,
}

/// Finds the alerts that `pd` would route differently. Groups that would reach nobody come first, and the remaining
/// groups are ordered from largest to smallest.
pub fn misrouted(rehearsal: &Rehearsal, alerts: &[PastAlert]) -> Vec<Misrouted> {
    let sandbox = &rehearsal.sandbox;
    let mut kinds = BTreeMap::new();
    for alert in alerts {
        let mut paging = incidents(sandbox, alert);
        paging.retain(|incident| {
            incident.hold.as_ref().is_none_or(|hold| hold.reason != HoldReason::Suppressed)
        });
        let in_pd = match paging.iter().find(|incident| !matches_source(sandbox, incident, &alert.reached)) {
            Some(incident) => describe(sandbox, incident),
            None if paging.is_empty() && alert.reached != Reached::Nobody => "NOBODY".to_owned(),
            None => continue,
        };
        let in_source = match &alert.reached {
            Reached::Nobody => "nobody".to_owned(),
            Reached::Policy { name, urgency } => policy_text(name, *urgency),
            Reached::Users(users) => Vec::from_iter(users.iter().map(String::as_str)).join(" and "),
        };
        let key = (!paging.is_empty(), &alert.service, &alert.integration, in_source.clone(), in_pd.clone());
        let integration = alert.integration.clone();
        let example = ellipsis(&alert.title, TITLE_CHARS_MAX).to_string();
        kinds.entry(key).or_insert(Misrouted { integration, count: 0, example, in_source, in_pd }).count += 1;
    }
    let mut kinds = Vec::from_iter(kinds);
    kinds.sort_by_key(|((pages, ..), kind)| (*pages, std::cmp::Reverse(kind.count)));
    kinds.into_iter().map(|(_, kind)| kind).collect()
}

/// Returns the incidents that the alert would open, one for each of its events.
pub(crate) fn incidents(sandbox: &Sandbox, alert: &PastAlert) -> Vec<Arc<Incident>> {
    let service = sandbox.state.services.with_name(&alert.service).next();
    let found = service.and_then(|service| {
        service.integrations.iter().find(|integration| *integration.name == *alert.integration.trim())
    });
    let Some(integration) = found else { return Vec::new() };
    if integration.source_kind() == IntegrationKind::Opsgenie {
        let directory = Directory { state: &sandbox.state, keyring: &sandbox.keyring, now: alert.at };
        let (event, event_options) = opsgenie::create(directory, integration, &alert.body);
        let event = serde_json::from_slice(&event.encode()).unwrap_or_default();
        return Vec::from_iter(sandbox.incident(
            integration.routing_key,
            event,
            Some(event_options),
            alert.at,
        ));
    }
    let translator = Translator::new(&integration.settings).unwrap_or_default();
    let translated = translator.preview(integration.source_kind(), alert.body.to_string().as_bytes());
    let events = items(&translated["events"]).cloned();
    events.filter_map(|event| sandbox.incident(integration.routing_key, event, None, alert.at)).collect()
}

fn matches_source(sandbox: &Sandbox, incident: &Incident, reached: &Reached) -> bool {
    match reached {
        // A held incident counts as reaching nobody, because in the source the alert may have resolved before its
        // delay ended.
        Reached::Nobody => incident.hold.is_some(),
        Reached::Policy { name, urgency } => {
            sandbox.state.policies.with_name(name).any(|policy| policy.id == incident.policy)
                && urgency.is_none_or(|urgency| urgency == incident.urgency)
        }
        Reached::Users(users) => {
            let first = first_users(sandbox, incident);
            users.iter().any(|email| sandbox.user(email).is_some_and(|user| first.contains(&user)))
        }
    }
}

/// Returns everyone who could have been paged first. This includes all users in a schedule, because the overrides
/// that were in effect when the alert arrived are unknown.
fn first_users(sandbox: &Sandbox, incident: &Incident) -> BTreeSet<UserId> {
    let assigned = incident.assignments.iter().map(|assignment| assignment.user);
    let mut users: BTreeSet<_> =
        assigned.chain(incident.responders.iter().map(|responder| responder.user)).collect();
    let policy = sandbox.state.policies.get(&incident.policy).filter(|_| !incident.escalation.by_hand);
    for target in policy
        .and_then(|policy| policy.rules.first())
        .into_iter()
        .flat_map(|level| sandbox.state.direct_targets(level))
    {
        match target {
            DirectTarget::User(user) => _ = users.insert(user),
            DirectTarget::Schedule(id) => {
                let Some(schedule) = sandbox.state.schedules.get(&id) else { continue };
                users.extend(schedule.layers.iter().flat_map(|layer| &layer.users));
                users.extend(schedule.overrides.iter().map(|entry| entry.user));
            }
        }
    }
    users
}

fn describe(sandbox: &Sandbox, incident: &Incident) -> String {
    match sandbox.state.policies.get(&incident.policy).filter(|_| !incident.escalation.by_hand) {
        Some(policy) => policy_text(&policy.name, Some(incident.urgency)),
        None => Vec::from_iter(incident.assignments.iter().map(|assignment| sandbox.email(assignment.user)))
            .join(" and "),
    }
}

fn policy_text(name: &str, urgency: Option<Urgency>) -> String {
    let urgency = urgency.map(|urgency| format!(" with {} urgency", urgency.as_str()));
    format!("policy `{name}`{}", urgency.unwrap_or_default())
}
