//! Updates an alert in response to repeated triggers and event rules.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::index_keys::change;
use super::timeline::{self, write, write_as_service};
use crate::access::actor::Agent;
use crate::event::EventAddress;
use crate::event::rule::{AmendedFields, RuleEffect, RuleRef};
use crate::id::{IncidentNumber, IntegrationId};
use crate::incident::LogEntryKind;
use crate::state::State;

pub(super) fn repeat(
    state: &mut State,
    number: IncidentNumber,
    index: u32,
    count: u64,
    (first_at, last_at): (Timestamp, Timestamp),
    latest: EventAddress,
) {
    change(state, number, last_at, |incident| {
        let Some(alert) = incident.alerts.get_mut(index as usize) else { return };
        alert.events = alert.events.saturating_add(count);
        alert.latest = latest;
        alert.latest_at = last_at;
        timeline::record_repeats(incident, index, count, first_at, last_at);
    });
}

pub(super) fn record_overlap(
    state: &mut State,
    number: IncidentNumber,
    index: u32,
    other_at: Timestamp,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        if let Some(alert) = incident.alerts.get_mut(index as usize) {
            alert.other_intake_at = alert.other_intake_at.max(Some(other_at));
        }
    });
}

pub(super) fn amend(
    state: &mut State,
    number: IncidentNumber,
    index: u32,
    amended: &AmendedFields,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        // The incident's title is the summary of its first alert.
        if let (0, Some(summary)) = (index, &amended.summary) {
            incident.title = summary.clone();
        }
        if let Some(alert) = incident.alerts.get_mut(index as usize) {
            alert.amended = Some(Arc::new(amended.clone()));
        }
    });
}

pub(super) fn edit(
    state: &mut State,
    number: IncidentNumber,
    alert: u32,
    address: EventAddress,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        let Some(alert) = incident.alerts.get_mut(alert as usize) else { return };
        if alert.latest == alert.first {
            alert.latest = address;
        }
        alert.first = address;
    });
}

pub(super) fn relate_change(
    state: &mut State,
    number: IncidentNumber,
    integration: IntegrationId,
    summary: &Arc<str>,
    href: &Option<Arc<str>>,
    made_at: Timestamp,
    at: Timestamp,
) {
    let kind = LogEntryKind::PrecededByChange { summary: summary.clone(), href: href.clone(), made_at };
    change(state, number, at, |incident| write(incident, at, Agent::Integration(integration), kind));
}

pub(super) fn record_rule(
    state: &mut State,
    number: IncidentNumber,
    rule: &RuleRef,
    effects: &[RuleEffect],
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        write_as_service(
            incident,
            at,
            LogEntryKind::RuleApplied { rule: rule.clone(), effects: effects.to_vec() },
        );
    });
}
