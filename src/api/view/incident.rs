//! The API representation of an incident.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;
use pd_domain::access::actor::Agent;
use pd_domain::id::{IncidentNumber, LongId};
use pd_domain::incident::{Hold, HoldReason, Incident, LogEntryKind, ResolveReason, Status};
use pd_domain::state::State;
use pd_domain::user::Urgency;
use pd_pipeline::keyring::links::LinkGrant;
use pd_wire::rest::incident as wire;
use pd_wire::rest::reference::{Linked, Reference};
use pd_wire::rest::user::User;

use super::View;

pub(crate) fn urgency(urgency: Urgency) -> wire::Urgency {
    match urgency {
        Urgency::High => wire::Urgency::High,
        Urgency::Low => wire::Urgency::Low,
    }
}

fn status(status: &Status) -> wire::IncidentStatus {
    match status {
        Status::Triggered => wire::IncidentStatus::Triggered,
        Status::Acknowledged => wire::IncidentStatus::Acknowledged,
        Status::Resolved { .. } => wire::IncidentStatus::Resolved,
    }
}

impl View<'_> {
    pub(crate) fn incident_reference(&self, incident: &Incident) -> Reference {
        let head = self.incident_head(incident);
        Reference { kind: "incident_reference".to_owned(), ..head }
    }

    /// Returns a signed link to an incident's page.
    pub(crate) fn incident_page(&self, number: IncidentNumber) -> String {
        let archived = self.closed.is_some_and(|closed| closed.incident.number == number);
        let grant = LinkGrant::new(self.now, self.state.links_revoked_at, archived);
        self.links.html(format_args!("i/{number}?s={}", self.keyring.sign_link(number, &grant)))
    }

    fn incident_head(&self, incident: &Incident) -> Reference {
        let summary = format!("[#{}] {}", incident.number, incident.title);
        let head =
            self.nested_head("incident", "incidents", self.incident_id(incident.number), Some(&summary));
        Reference { html_url: Some(self.incident_page(incident.number)), ..head }
    }

    pub(crate) fn incident(&self, incident: &Incident) -> wire::Incident {
        let Incident {
            number,
            title,
            service,
            urgency: current_urgency,
            priority,
            policy,
            details,
            conference_bridge,
            lead,
            status: current_status,
            created_at,
            updated_at,
            status_changed_at,
            status_changed_by,
            escalation: _,
            unacknowledge_at,
            snoozed,
            responders,
            hold,
            group,
            // These fields are rendered by helpers that take the whole incident.
            alerts: _,
            incident_key: _,
            assignments: _,
            acknowledgements: _,
            auto_resolve_at: _,
            urgency_change: _,
            timeline: _,
            // These fields are not exposed in the API.
            remind_at: _,
            hand_over_at: _,
            subscribers: _,
            merged: _,
            is_manual_page: _,
            acted: _,
            handled_by: _,
            revision: _,
        } = incident;
        let resolved_at = match current_status {
            Status::Resolved { at, reason: _ } => Some(at.to_iso()),
            Status::Triggered | Status::Acknowledged => None,
        };
        let involved: BTreeSet<_> = incident.involved_users().map(|(user, _)| user).collect();
        wire::Incident {
            head: self.incident_head(incident),
            incident_number: number.get(),
            title: title.to_string(),
            description: Some(title.to_string()),
            created_at: created_at.to_iso(),
            updated_at: updated_at.to_iso(),
            status: status(current_status).into(),
            incident_key: incident.key().map(ToString::to_string),
            lead: lead.map(|user| self.reference(user)),
            latest_status_update: incident
                .latest_update()
                .and_then(|(index, entry)| self.status_update_text(incident, index, entry)),
            severity: incident.severity().map(|severity| super::alert::severity(severity).into()),
            involved_user_ids: involved.iter().map(ToString::to_string).collect(),
            urgency: urgency(*current_urgency).into(),
            service: self.service_link(*service, "services"),
            assignments: self.assignments(incident),
            assigned_via: assigned_via(incident).to_owned(),
            acknowledgements: self.acknowledgements(incident),
            last_status_change_at: status_changed_at.to_iso(),
            last_status_change_by: Some(self.agent_link(incident, *status_changed_by, "agents")),
            resolved_at,
            first_trigger_log_entry: self.first_trigger(incident),
            alert_counts: alert_counts(incident),
            escalation_policy: self.policy_link(*policy, "escalation_policies"),
            teams: self.teams_of(*policy),
            pending_actions: pending_actions(self.state, incident),
            priority: priority.and_then(|id| self.priority(id)),
            resolve_reason: self.resolve_reason(incident),
            is_mergeable: incident.is_open(),
            conference_bridge: conference_bridge.as_ref().map(|bridge| wire::ConferenceBridge {
                conference_number: bridge.number.as_deref().map(str::to_owned),
                conference_url: bridge.url.as_deref().map(str::to_owned),
            }),
            incident_type: wire::IncidentType { name: "incident_default".to_owned() },
            incidents_responders: responders
                .iter()
                .map(|responder| self.responder(incident, responder))
                .collect(),
            responder_requests: self.responder_requests(incident),
            current_escalation_level: self.state.escalation_level(incident),
            escalation_levels: self.state.policies.get(policy).map_or(0, |policy| policy.rules.len()),
            snoozed_until: unacknowledge_at.filter(|_| *snoozed).map(Timestamp::to_iso),
            alert_grouping: group.as_ref().map(|_| "enabled".to_owned()),
            hold: hold.as_ref().map(|hold| self.hold(hold)),
            unreached: incident.has_reached_nobody(),
            body: details.as_ref().map(|details| wire::IncidentBody {
                kind: "incident_body".to_owned(),
                details: Some(details.to_string()),
            }),
        }
    }

    fn resolve_reason(&self, incident: &Incident) -> Option<wire::ResolveReason> {
        let Status::Resolved { reason: ResolveReason::Merged { into }, .. } = incident.status else {
            return None;
        };
        // If the target of the merge has been archived, the summary is omitted.
        let summary = self.state.incidents.get(&into).map(|target| format!("[#{into}] {}", target.title));
        let id = self.incident_id(into);
        let reference = self.nested_reference("incident", "incidents", id, summary.as_deref());
        let html_url = Some(self.incident_page(into));
        Some(wire::ResolveReason {
            duplicate: incident.duplicate_of().is_some(),
            kind: "merge_resolve_reason".to_owned(),
            incident: Some(Reference { html_url, ..reference }),
        })
    }

    pub(crate) fn hold(&self, hold: &Hold) -> wire::Hold {
        let (kind, window) = match hold.reason {
            HoldReason::Suppressed => ("suppressed", None),
            HoldReason::Paused => ("paused", None),
            HoldReason::Maintenance(id) => ("maintenance", Some(id)),
        };
        wire::Hold {
            kind: kind.to_owned(),
            until: hold.until.map(|until| until.to_iso()),
            maintenance_window: window.map(|id| super::window_reference(self, id)),
        }
    }

    fn assignments(&self, incident: &Incident) -> Vec<wire::Assignment> {
        let assignments = incident.assignments.iter().filter(|_| incident.is_open());
        assignments
            .map(|assignment| wire::Assignment {
                at: assignment.at.to_iso(),
                assignee: self.user_link(assignment.user, &["assignees", "users"]),
            })
            .collect()
    }

    fn acknowledgements(&self, incident: &Incident) -> Vec<wire::Acknowledgement> {
        incident
            .acknowledgements
            .iter()
            .map(|acknowledgement| wire::Acknowledgement {
                at: acknowledgement.at.to_iso(),
                acknowledger: self.agent_link(incident, acknowledgement.by, "acknowledgers"),
            })
            .collect()
    }

    /// Returns a reference to the agent, or the full user if `include[]` contains `include`.
    pub(crate) fn agent_link(&self, incident: &Incident, agent: Agent, include: &str) -> Linked<User> {
        match agent {
            Agent::User(id) => self.user_link(id, &[include, "users"]),
            _ => Linked::Reference(self.agent(incident.service, agent)),
        }
    }

    fn first_trigger(&self, incident: &Incident) -> Linked<pd_wire::rest::log_entry::LogEntry> {
        match incident.timeline.first() {
            Some(entry) if self.query.includes("first_trigger_log_entries") => {
                // Use a reference, because embedding the incident in its own log entry would recurse forever.
                let linked = Linked::Reference(self.incident_reference(incident));
                Linked::Object(Box::new(self.log_entry_in(incident, 0, entry, linked)))
            }
            _ => Linked::Reference(self.first_trigger_reference(incident)),
        }
    }

    /// Returns a reference to the first entry of the timeline.
    pub(crate) fn first_trigger_reference(&self, incident: &Incident) -> Reference {
        let id = self.long_ids.encode(LongId::LogEntry(incident.number, 0));
        let summary = incident.timeline.first().map(|entry| self.entry_text(incident, entry));
        Reference {
            html_url: None,
            ..self.nested_reference("trigger_log_entry", "log_entries", id, summary.as_deref())
        }
    }
}

/// Returns whether the assignees were chosen by the escalation policy or assigned manually.
fn assigned_via(incident: &Incident) -> &'static str {
    let chosen = incident.timeline.iter().rev().find_map(|entry| match entry.what {
        LogEntryKind::Assigned { .. } => Some("direct_assignment"),
        LogEntryKind::Escalated { .. } => Some("escalation_policy"),
        _ => None,
    });
    chosen.unwrap_or("escalation_policy")
}

fn alert_counts(incident: &Incident) -> wire::AlertCounts {
    let unmoved = || incident.alerts.iter().filter(|alert| alert.moved.is_none());
    let all = unmoved().count() as u64;
    let triggered = unmoved().filter(|alert| alert.is_open()).count() as u64;
    wire::AlertCounts { all, triggered, resolved: all - triggered }
}

/// Returns the incident's scheduled actions, soonest first.
fn pending_actions(state: &State, incident: &Incident) -> Vec<wire::PendingAction> {
    let change = incident.urgency_change;
    let mut pending = [
        ("unacknowledge", incident.unacknowledge_at, None),
        ("escalate", incident.escalation.next_at, None),
        ("resolve", state.auto_resolve_time(incident), None),
        ("urgency_change", change.map(|change| change.at), change.map(|change| change.to)),
        ("release", incident.hold.as_ref().and_then(|hold| hold.until), None),
    ]
    .map(|(kind, at, to)| at.filter(|_| incident.is_open()).map(|at| (at, kind, to)));
    pending.sort();
    let action = |(at, kind, to): (Timestamp, &str, Option<Urgency>)| wire::PendingAction {
        kind: kind.to_owned(),
        at: at.to_iso(),
        to: to.map(|to| urgency(to).into()),
    };
    pending.into_iter().flatten().map(action).collect()
}
