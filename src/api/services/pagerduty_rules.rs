//! `GET /services/{id}/rules`: a service's event rules in PagerDuty's format, with extra fields for anything that
//! PagerDuty's format cannot express.

use pd_domain::event::rule::{Rule, RuleScope};
use pd_domain::service::Service;
use pd_wire::endpoints;
use serde_json::{Value, json};

use crate::rest::context::RequestContext;
use crate::rest::error::ApiResult;
use crate::routes::Routes;

/// Event fields that have the same name in `pd` and PagerDuty.
const PATHS: [&str; 8] =
    ["class", "component", "custom_details", "dedup_key", "group", "severity", "source", "summary"];

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::LIST_PAGERDUTY_RULES, list)
}

async fn list(cx: RequestContext, id: String) -> ApiResult<Value> {
    let rules = cx.state.rules.get(&RuleScope::Service(cx.object::<Service>(&id)?.id));
    let (rules, page) = cx.query.page()?.take_page(rules.into_iter().flat_map(|all| all.iter()).enumerate());
    let mut body = json!(page);
    body["rules"] = rules.into_iter().map(|(position, rule)| to_json(position, rule)).collect();
    Ok(body)
}

fn to_json(position: usize, rule: &Rule) -> Value {
    let actions = &rule.actions;
    let wrapped = |value: Value| json!({ "value": value });
    let extractions: Vec<_> = actions
        .set
        .iter()
        .map(|(field, template)| json!({"target": field.as_str(), "template": template.source()}))
        .collect();
    json!({
        "id": rule.name,
        "position": position,
        "disabled": rule.disabled || rule.shadow,
        "conditions": rule.condition.as_ref().map(|condition| conditions(condition.source())),
        "actions": {
            "suppress": wrapped(json!(actions.suppress || actions.drop)),
            "suspend": actions.pause.map(|pause| wrapped(json!(pause.as_secs()))),
            "severity": actions.severity.map(|severity| wrapped(json!(severity))),
            "priority": actions.priority.map(|priority| wrapped(json!(priority.to_string()))),
            "annotate": actions.note.as_ref().map(|note| wrapped(json!(note.source()))),
            "extractions": extractions,
            "drop": actions.drop,
        },
        "stop": rule.stop,
    })
}

/// Translates a condition into PagerDuty's format. Anything other than a chain of simple comparisons is returned
/// verbatim, with the operator `expression`. Omitting such a condition would make the rule look as if it always
/// applied.
fn conditions(source: &str) -> Value {
    let words = words(source);
    let chain = |operator: &'static str| {
        let parts: Option<Vec<_>> = words.split(|word| *word == operator).map(comparison).collect();
        Some((operator, parts?))
    };
    let whole = || ("and", vec![subcondition("expression", "", source)]);
    let (operator, subconditions) = chain("and").or_else(|| chain("or")).unwrap_or_else(whole);
    json!({"operator": operator, "subconditions": subconditions})
}

/// Splits at spaces outside quotes.
fn words(source: &str) -> Vec<&str> {
    let mut is_quoted = false;
    let ends_word = |c: char| {
        is_quoted ^= c == '\'';
        c.is_whitespace() && !is_quoted
    };
    source.split(ends_word).filter(|word| !word.is_empty()).collect()
}

fn comparison(words: &[&str]) -> Option<Value> {
    let (operator, path, quoted) = match *words {
        [path, "==", quoted] => ("equals", path, quoted),
        [path, "!=", quoted] => ("nequals", path, quoted),
        [quoted, "in", path] => ("contains", path, quoted),
        [quoted, "not", "in", path] => ("ncontains", path, quoted),
        [path, "is", "defined"] => ("exists", path, "''"),
        [path, "is", "undefined"] | [path, "is", "not", "defined"] => ("nexists", path, "''"),
        _ => return None,
    };
    let text = quoted.strip_prefix('\'')?.strip_suffix('\'').filter(|text| !text.contains(['\'', '\\']))?;
    let is_path = PATHS.contains(&path.split('.').next()?)
        && path.chars().all(|c| c.is_alphanumeric() || "._".contains(c));
    is_path.then(|| subcondition(operator, path, text))
}

fn subcondition(operator: &str, path: &str, value: &str) -> Value {
    json!({"operator": operator, "parameters": {"path": path, "value": value}})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_simple_conditions_are_translated_to_pagerduty_format() {
        for (source, operator, parts) in [
            ("source == 'a or b'", "and", vec![("equals", "source", "a or b")]),
            (
                "'x' not in summary and custom_details.env is defined",
                "and",
                vec![("ncontains", "summary", "x"), ("exists", "custom_details.env", "")],
            ),
            (
                "class != 'a' or 'b' in group",
                "or",
                vec![("nequals", "class", "a"), ("contains", "group", "b")],
            ),
        ] {
            let parts: Vec<_> = parts
                .into_iter()
                .map(|(comparison, path, value)| subcondition(comparison, path, value))
                .collect();
            assert_eq!(conditions(source), json!({"operator": operator, "subconditions": parts}));
        }
        for source in [
            "class == 'a' and group == 'b' or source == 'c'",
            "'x' in summary|lower",
            "source == 'a'~'b'",
            "not class == 'a'",
            "client == 'a'",
        ] {
            assert_eq!(conditions(source)["subconditions"], json!([subcondition("expression", "", source)]));
        }
    }
}
