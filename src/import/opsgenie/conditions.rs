//! Translates the criteria of routing rules and policies to conditions of event rules. Opsgenie ignores letter case.

use serde_json::Value;

use crate::json::{items, literal, text};

/// The error is what conditions here do not have.
pub(super) fn condition(rule: &Value, criteria: &Value) -> Result<String, &'static str> {
    if rule["timeRestriction"].is_object() || rule["timeRestrictions"].is_object() {
        return Err("hours");
    }
    let joint = match text(&criteria["type"]) {
        "match-any-condition" => " or ",
        "match-all-conditions" => " and ",
        _ => return Ok("true".to_owned()),
    };
    let all: Option<Vec<_>> = items(&criteria["conditions"]).map(comparison).collect();
    all.filter(|all| !all.is_empty())
        .map(|all| all.join(joint))
        .ok_or("regular expressions, or other conditions that event rules do not have")
}

fn comparison(it: &Value) -> Option<String> {
    let (expected, operation) = (text(&it["expectedValue"]), text(&it["operation"]));
    let test = match (text(&it["field"]), operation) {
        ("tags", "contains") => format!("{} in custom_details.tags", literal(expected)),
        ("extra-properties" | "details", "contains-key") => {
            format!("{} in custom_details", literal(expected))
        }
        ("priority", _) => {
            // P1 is the greatest.
            let (_, sign) = [("equals", "=="), ("greater-than", "<"), ("less-than", ">")]
                .into_iter()
                .find(|(name, _)| *name == operation)?;
            format!("custom_details.priority|default('P3') {sign} {}", literal(&expected.to_uppercase()))
        }
        (field, _) => {
            let field = match field {
                "message" => "summary",
                "alias" => "dedup_key",
                "source" => "source",
                "entity" => "component",
                "description" => "custom_details.description",
                "extra-properties" => &format!("custom_details[{}]", literal(it["key"].as_str()?)),
                _ => return None,
            };
            let (field, expected) = (format!("{field}|default('')|lower"), literal(&expected.to_lowercase()));
            match operation {
                "equals" => format!("{field} == {expected}"),
                "contains" => format!("{expected} in {field}"),
                "starts-with" => format!("{field} is startingwith({expected})"),
                "ends-with" => format!("{field} is endingwith({expected})"),
                "is-empty" => format!("{field} == ''"),
                _ => return None,
            }
        }
    };
    Some(if it["not"] == true { format!("not ({test})") } else { test })
}
