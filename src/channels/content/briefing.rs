//! Information that people have added to an incident. Messages show it before the monitoring data.

use pd_base::details::one_line;
use pd_domain::incident::{EscalateReason, Incident, LogEntryKind};
use pd_domain::notification::purpose::Purpose;
use pd_pipeline::notify::transport::AboutIncident;

use crate::text::cut;

const UPDATE_CHARS_MAX: usize = 300;
const BRIDGE_CHARS_MAX: usize = 500;

/// Whether the message's explanation was written by a person.
pub(super) fn is_personal(about: &AboutIncident) -> bool {
    let is_from_person = match about.purpose {
        Purpose::Responder | Purpose::StatusUpdate { .. } => true,
        Purpose::Escalated if is_escalated_by_user(&about.incident) => true,
        purpose => purpose.escalates() && about.incident.is_manual_page,
    };
    is_from_person && about.explanation.is_some()
}

/// Returns the labeled details that a responder needs first when joining an open incident.
pub(super) fn briefing(about: &AboutIncident) -> Vec<(&'static str, String)> {
    let incident = &about.incident;
    let mut briefing = Vec::new();
    if !incident.is_open() {
        return briefing;
    }
    if let Some(bridge) = &incident.conference_bridge {
        briefing.push(("Bridge", cut(&one_line(&bridge.to_string()), BRIDGE_CHARS_MAX, "…")));
    }
    if let Some(lead) = &about.lead_name {
        briefing.push(("Lead", one_line(lead)));
    }
    if let Some((_, entry)) = incident.latest_update()
        && let LogEntryKind::StatusUpdated { message, .. } = &entry.what
        && !matches!(about.purpose, Purpose::StatusUpdate { .. })
    {
        briefing.push(("Update", cut(&one_line(message), UPDATE_CHARS_MAX, "…")));
    }
    briefing.retain(|(_, value)| !value.is_empty());
    briefing
}

fn is_escalated_by_user(incident: &Incident) -> bool {
    let latest = incident.timeline.iter().rfind(|entry| matches!(entry.what, LogEntryKind::Escalated { .. }));
    latest.filter(|entry| entry.agent.user().is_some()).is_some_and(|entry| {
        matches!(entry.what, LogEntryKind::Escalated { reason: EscalateReason::Requested, .. })
    })
}
