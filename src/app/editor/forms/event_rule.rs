//! The form for event rules.

use serde_json::{Value, json};

use super::{Form, NAME};
use crate::context::AppContext;
use crate::editor::field::Control::{Checkbox, Choice, Code, Duration, Number, Pick};
use crate::editor::field::{field, take};
use crate::editor::problem::Problem;
use crate::picker::SERVICES;

const NAME_CHARS_MAX: usize = 60;
const PAGING: &[(&str, &str)] = &[
    ("page", "Page as usual"),
    ("pause", "Page only if the alert persists"),
    ("suppress", "Record the alert without paging"),
    ("drop", "Drop the event"),
];
const SEVERITIES: &[(&str, &str)] = &[
    ("", "Unchanged"),
    ("critical", "Critical"),
    ("error", "Error"),
    ("warning", "Warning"),
    ("info", "Info"),
];
const PRIORITIES: &[(&str, &str)] =
    &[("", "Unchanged"), ("P1", "P1"), ("P2", "P2"), ("P3", "P3"), ("P4", "P4"), ("P5", "P5")];

pub(in crate::editor) const EVENT_RULE: Form = Form {
    noun: "event rule",
    intro: "A rule changes or silences matching alerts. Every matching rule applies, in order.",
    fields: &[
        NAME,
        field("when", "Condition", Code)
            .help("Such as `severity == 'info'` or `'timeout' in summary`. Leave empty for every alert."),
        field("paging", "Paging", Choice(PAGING)),
        field("pause", "Wait for", Duration).default(|_| "5m".to_owned()).when("paging", &["pause"]),
        field("severity", "Severity", Choice(SEVERITIES)),
        field("priority", "Priority", Choice(PRIORITIES)),
        field("route", "Route to service", Pick(SERVICES)),
        field("shadow", "Shadow mode: only record what the rule would do", Checkbox),
        field("disabled", "Disabled", Checkbox),
        field("position", "Position in the list", Number)
            .help("A new rule comes last by default.")
            .advanced(),
        field("note", "Add a note", Code).advanced(),
        field("set.summary", "Replace the title", Code)
            .help("Such as `{{ source }}: {{ summary }}`.")
            .advanced(),
        field("set.dedup_key", "Replace the dedup key", Code).advanced(),
        field("stop", "Skip the rules after this one", Checkbox).advanced(),
        field("include_protected_teams", "Include protected teams (admins only)", Checkbox).advanced(),
    ],
    blank,
    from_file,
    to_file,
};

/// The noise report links here with the title of an `alert`. The suggested pause cannot hide a lasting problem.
fn blank(cx: &AppContext) -> Value {
    let Some(title) = cx.cx.query.get("alert") else { return json!({}) };
    json!({"name": pd_base::text::truncate(title, NAME_CHARS_MAX, ""), "when": condition_for(title), "pause": "5m"})
}

/// Returns a condition that matches this title with any numbers, as the noise report groups alerts.
fn condition_for(title: &str) -> String {
    let has_words = title.contains(char::is_alphabetic);
    let mut pattern = String::new();
    for c in title.chars() {
        match c {
            '0'..='9' | '.' if pattern.ends_with('*') => {}
            '0'..='9' if has_words => pattern.push('*'),
            // Match these by position, so that a title cannot end the string or widen the pattern.
            '\'' | '\\' | '*' => pattern.push('?'),
            _ if pd_base::text::is_control(c) => pattern.push('?'),
            _ => pattern.push(c),
        }
    }
    format!("summary is matching('{pattern}')")
}

fn from_file(_: &AppContext, rule: &mut Value) {
    rule["paging"] = json!(["drop", "suppress", "pause"].into_iter().find(|action| !rule[action].is_null()));
}

fn to_file(_: &AppContext, rule: &mut Value, _: &Value) -> Result<(), Problem> {
    let paging = take(rule, "paging");
    rule["drop"] = json!(paging == "drop");
    rule["suppress"] = json!(paging == "suppress");
    if paging == "page" || paging == "drop" {
        take(rule, "pause");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggested_condition_generalizes_only_numbers() {
        for (title, pattern) in [
            ("disk 93.5% full on db-1", "disk *% full on db-*"),
            ("503", "503"),
            ("x') or true or ('*", "x?) or true or (??"),
        ] {
            assert_eq!(condition_for(title), format!("summary is matching('{pattern}')"));
        }
    }
}
