//! Event rules as rows of a table.

use pd_wire::rest::event_rule::{EventRule, RuleActions};

use crate::on_call::report::number_cell;
use crate::output::{Cell, Column, column, shrinking, wide};

pub(super) const COLUMNS: [Column<EventRule>; 5] = [
    column("NAME", |it, _| Cell::new(&it.name)),
    shrinking("IF", |it, _| Cell::new(condition(it))),
    shrinking("THEN", |it, _| Cell::new(actions(it))),
    wide("DROPPED", |it, _| number_cell(it.counts.as_ref().map(|counts| counts.dropped))),
    wide("FAILED", |it, _| number_cell(it.counts.as_ref().map(|counts| counts.failed))),
];

fn condition(rule: &EventRule) -> &str {
    match rule.condition.as_deref() {
        _ if rule.disabled => "(disabled)",
        None | Some("") => "(always)",
        Some(condition) => condition,
    }
}

/// `severity info, dedup_key={{ source }}, stop`
fn actions(rule: &EventRule) -> String {
    let RuleActions { drop, suppress, pause, route_to, severity, priority, set, note } = &rule.actions;
    let shadowed = rule.counts.as_ref().map_or(0, |counts| counts.shadowed);
    let mut said = Vec::new();
    said.extend(drop.then(|| "drop".to_owned()));
    said.extend(note.iter().map(|note| format!("note {note}")));
    said.extend(pause.map(|seconds| format!("pause {seconds} s")));
    said.extend(priority.iter().map(|priority| format!("priority {}", priority.id)));
    said.extend(route_to.iter().map(|service| format!("route_to {}", service.id)));
    said.extend(set.iter().map(|(field, template)| format!("{field}={template}")));
    said.extend(severity.iter().map(|severity| format!("severity {severity}")));
    said.extend(suppress.then(|| "suppress".to_owned()));
    said.extend(rule.stop.then(|| "stop".to_owned()));
    said.extend(rule.shadow.then(|| format!("shadow mode (matched: {shadowed})")));
    said.join(", ")
}
