//! Table columns for event rules.

use std::time::Duration;

use pd_base::config::exact_duration;
use pd_wire::rest::event_rule::{EventRule, RuleActions};

use crate::on_call::report::number_cell;
use crate::output::{Cell, Column, column, shrinking, wide};

pub(super) const COLUMNS: [Column<EventRule>; 5] = [
    column("NAME", |rule, _| Cell::new(&rule.name)),
    shrinking("IF", |rule, _| Cell::new(condition(rule))),
    shrinking("THEN", |rule, _| Cell::new(actions(rule))),
    wide("DROPPED", |rule, _| number_cell(rule.counts.as_ref().map(|counts| counts.dropped))),
    wide("FAILED", |rule, _| number_cell(rule.counts.as_ref().map(|counts| counts.failed))),
];

pub(super) fn condition(rule: &EventRule) -> &str {
    match rule.condition.as_deref() {
        _ if rule.disabled => "(disabled)",
        None | Some("") => "(always)",
        Some(condition) => condition,
    }
}

/// Describes a rule's actions, such as `severity info, dedup_key={{ source }}, stop`.
pub(super) fn actions(rule: &EventRule) -> String {
    let RuleActions { drop, suppress, pause, route_to, severity, priority, set, note } = &rule.actions;
    let shadowed = rule.counts.as_ref().map_or(0, |counts| counts.shadowed);
    let mut parts = Vec::new();
    if *drop {
        parts.push("drop".to_owned());
    }
    parts.extend(note.iter().map(|note| format!("note {note}")));
    parts.extend(pause.map(|seconds| format!("pause {}", exact_duration(Duration::from_secs(seconds)))));
    parts.extend(priority.iter().map(|priority| format!("priority {}", priority.id)));
    parts.extend(route_to.iter().map(|service| format!("route_to {}", service.id)));
    parts.extend(set.iter().map(|(field, template)| format!("{field}={template}")));
    parts.extend(severity.iter().map(|severity| format!("severity {severity}")));
    if *suppress {
        parts.push("suppress".to_owned());
    }
    if rule.stop {
        parts.push("stop".to_owned());
    }
    if rule.include_protected_teams {
        parts.push("including protected teams".to_owned());
    }
    if rule.shadow {
        parts.push(format!("shadow mode (matched: {shadowed})"));
    }
    parts.join(", ")
}
