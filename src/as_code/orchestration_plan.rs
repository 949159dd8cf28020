//! Describes the difference between two orchestrations, with one readable line per rule.

use pd_wire::configuration::{Field, Orchestration};
use pd_wire::rest::orchestration::{OrchestrationActions, OrchestrationRule};
use serde::Deserialize as _;
use serde_json::Value;

/// A rule's name and description, as shown in a plan.
struct Line {
    name: String,
    text: String,
}

pub(super) fn compare(before: Option<&Value>, after: Option<&Value>) -> Vec<Field> {
    let read = |value: Option<&Value>| Orchestration::deserialize(value?).ok();
    let before = read(before);
    let after = read(after);
    let old = before.as_ref().map(lines).unwrap_or_default();
    let new = after.as_ref().map(lines).unwrap_or_default();

    let status = |orchestration: &Orchestration| {
        if orchestration.disabled == Some(true) { "inactive" } else { "active" }
    };
    let mut fields = match (before.as_ref().map(status), after.as_ref().map(status)) {
        (Some(_), None) => vec![field("orchestration", Some("the whole orchestration is"), None)],
        (old, new) if old != new => vec![field("orchestration", old, new)],
        _ => Vec::new(),
    };
    for line in &new {
        let known = find(&old, &line.name);
        if known != Some(&line.text) {
            fields.push(field(&format!("orchestration {}", line.name), known, Some(&line.text)));
        }
    }
    for line in old.iter().filter(|line| find(&new, &line.name).is_none()) {
        fields.push(field(&format!("orchestration {}", line.name), Some(&line.text), None));
    }
    // The first matching rule wins, so reordering the rules counts as a change.
    let old_order = order(&old, &new);
    let new_order = order(&new, &old);
    if old_order != new_order {
        fields.push(field("orchestration order", Some(&old_order), Some(&new_order)));
    }
    // Something other than a rule changed, such as an empty set. Report the change anyway, because an update is
    // applied only if its plan lists a change.
    if fields.is_empty() {
        fields.push(field("orchestration", None, Some("its sets change, but no rule does")));
    }
    fields
}

fn field(path: &str, before: Option<&str>, after: Option<&str>) -> Field {
    Field { path: path.to_owned(), before: before.map(str::to_owned), after: after.map(str::to_owned) }
}

fn find<'a>(lines: &'a [Line], name: &str) -> Option<&'a str> {
    lines.iter().find(|line| line.name == name).map(|line| line.text.as_str())
}

/// Returns the names of the lines that also appear in `others`, in order.
fn order(lines: &[Line], others: &[Line]) -> String {
    let kept = lines.iter().filter(|line| find(others, &line.name).is_some());
    kept.map(|line| line.name.as_str()).collect::<Vec<_>>().join(", ")
}

fn lines(orchestration: &Orchestration) -> Vec<Line> {
    let mut lines = Vec::new();
    for set in &orchestration.sets {
        let scope = if set.id == "start" { String::new() } else { format!(" in set {}", set.id) };
        for (index, rule) in set.rules.iter().flatten().enumerate() {
            // Prefer the label to the position, because the label stays the same when another rule is inserted
            // earlier.
            let by_label = rule.label.as_ref().map(|label| format!("rule \"{label}\"{scope}"));
            let name = by_label
                .filter(|name| find(&lines, name).is_none())
                .unwrap_or_else(|| format!("rule {}{scope}", index + 1));
            lines.push(Line { name, text: describe_rule(rule) });
        }
    }
    if let Some(actions) = orchestration.catch_all.as_ref().and_then(|catch_all| catch_all.actions.as_ref()) {
        lines.push(Line { name: "catch-all".to_owned(), text: describe_actions(actions) });
    }
    lines
}

/// Describes a rule, as in `if event.source == 'lab' then priority P5`.
fn describe_rule(rule: &OrchestrationRule) -> String {
    let conditions: Vec<_> =
        rule.conditions.iter().flatten().map(|condition| condition.expression.as_str()).collect();
    let actions = describe_actions(&rule.actions.clone().unwrap_or_default());
    let disabled = if rule.disabled { " (disabled)" } else { "" };
    if conditions.is_empty() {
        format!("always {actions}{disabled}")
    } else {
        format!("if {} then {actions}{disabled}", conditions.join(" or "))
    }
}

fn describe_actions(actions: &OrchestrationActions) -> String {
    let OrchestrationActions { route_to, suppress, suspend, priority, annotate, severity, unsupported: _ } =
        actions;
    let parts = [
        priority.as_ref().map(|priority| format!("priority {priority}")),
        severity.as_ref().map(|severity| format!("severity {severity}")),
        (*suppress == Some(true)).then(|| "suppress".to_owned()),
        suspend.map(|seconds| format!("pause for {seconds}s")),
        annotate.as_ref().map(|note| format!("note \"{note}\"")),
        route_to.as_ref().map(|set| format!("continue in set {set}")),
    ];
    let parts: Vec<_> = parts.into_iter().flatten().collect();
    if parts.is_empty() { "do nothing".to_owned() } else { parts.join(", ") }
}
