//! Points out heartbeats that are waiting for their first ping. Such a heartbeat has no deadline, so a job that
//! never starts goes unnoticed.

use pd_base::encoding::shell_quote;
use pd_domain::service::heartbeat::{Health, Heartbeat};
use pd_domain::state::State;
use pd_wire::rest::analysis::Finding;

use crate::view::View;
use crate::view::analysis_text::NOTE;

/// Returns the findings for `pd check`. They are notes rather than warnings, because `pd check --strict` often runs
/// right after the `pd apply` that created the heartbeat, and must not fail until the job first runs.
pub(crate) fn findings(view: &View<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for heartbeat in view.state.heartbeats.values().filter(|heartbeat| is_waiting(heartbeat)) {
        let subject = view.reference(heartbeat.service);
        findings.push(Finding::at_all_times(NOTE, "heartbeat_never_pinged", advice(heartbeat), subject));
    }
    findings
}

/// Returns a note for each heartbeat that a plan creates.
pub(crate) fn plan_notes(before: &State, after: &State) -> Vec<String> {
    let created =
        after.heartbeats.values().filter(|heartbeat| !before.heartbeats.contains_key(&heartbeat.id));
    created.filter(|heartbeat| is_waiting(heartbeat)).map(|heartbeat| advice(heartbeat)).collect()
}

fn is_waiting(heartbeat: &Heartbeat) -> bool {
    !heartbeat.paused && heartbeat.beat.health == Health::New && heartbeat.beat.due_at.is_none()
}

fn advice(heartbeat: &Heartbeat) -> String {
    let name = &heartbeat.name;
    let argument = shell_quote(name);
    format!(
        "heartbeat {name} pages nobody until it gets its first ping; `pd heartbeat show {argument}` prints the URL"
    )
}
