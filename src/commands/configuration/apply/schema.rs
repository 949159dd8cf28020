//! `pd apply --schema`: the JSON Schema of configuration files, for editors.
//!
//! The schema is derived from the types that parse the files, and then extended with what the derivation cannot
//! see. It must accept every file that `pd apply` accepts, so it leaves most value checks to the server.

use pd_base::integration::IntegrationKind;
use pd_domain::event::Severity;
use pd_domain::notification::forward::Receiver;
use pd_domain::notification::webhook::WebhookSubscription;
use pd_domain::service::HoursUrgency;
use pd_domain::user::team::TeamRole;
use pd_domain::user::{Channel, Occasion, Role, Urgency};
use pd_wire::configuration::{DAYS, derived_schema};
use serde::Serialize;
use serde_json::{Value, json};
use strum::VariantArray;

/// The key with which a JSON file names its schema. `pd apply` ignores it.
pub(super) const SCHEMA_KEY: &str = "$schema";

/// Enum values that are accepted through `#[serde(alias)]`, which the derived schema omits.
const VALUE_ALIASES: [(&str, &[&str]); 4] =
    [("Opening", &[""]), ("FilterMode", &[""]), ("Fallback", &[""]), ("Part", &["from_address", "from"])];

pub(super) fn for_editors() -> Value {
    let mut schema = derived_schema();
    schema["title"] = "pd apply file".into();
    schema["properties"][SCHEMA_KEY] = json!({"type": "string", "description": "The location of this schema, for editors. Ignored by `pd apply`."});
    // An empty YAML file is null.
    allow_null(&mut schema);

    let mut optional_types = Vec::new();
    simplify(&mut schema, &mut optional_types);
    let definitions = &mut schema["definitions"];
    for name in optional_types {
        allow_null(&mut definitions[name]);
    }
    for (name, key, values) in known_values() {
        suggest(&mut definitions[name]["properties"][key], &values);
    }
    add_aliases(definitions);
    restrict_unsupported_actions(&mut definitions["OrchestrationActions"]);
    schema
}

/// Returns the values of the keys that files hold as plain strings, as `(definition, key, values)`.
fn known_values() -> Vec<(&'static str, &'static str, Value)> {
    let user_channels: Vec<_> = Channel::for_users().map(Channel::name).collect();
    let team_channels: Vec<_> =
        Channel::for_users().filter(|channel| channel.spec().for_teams).map(Channel::name).collect();
    let integration_types: Vec<_> = IntegrationKind::VARIANTS.iter().map(|kind| kind.name()).collect();
    let mut roles: Vec<_> = Role::VARIANTS.iter().map(|role| json!(role)).collect();
    roles.extend([json!("manager"), json!("responder")]);
    vec![
        ("UserInFile", "role", json!(roles)),
        ("ContactMethodInFile", "type", json!(user_channels)),
        ("NotificationRuleInFile", "on", variants::<Occasion>()),
        ("NotificationRuleInFile", "urgency", variants::<Urgency>()),
        ("TeamInFile", "default_role", variants::<TeamRole>()),
        ("MemberInFile", "role", variants::<TeamRole>()),
        ("TeamChannelInFile", "type", json!(team_channels)),
        ("RestrictionInFile", "day", json!(DAYS)),
        ("ServiceInFile", "urgency", json!(["high", "low", "severity_based", "support_hours"])),
        ("ServiceInFile", "during_support_hours", variants::<HoursUrgency>()),
        ("ServiceInFile", "outside_support_hours", variants::<HoursUrgency>()),
        ("ServiceInFile", "urgency_at_start", variants::<Urgency>()),
        ("ServiceInFile", "urgency_at_end", variants::<Urgency>()),
        ("SupportHoursInFile", "days", json!(DAYS)),
        ("IntegrationInFile", "type", json!(integration_types)),
        ("Rule", "severity", variants::<Severity>()),
        ("OrchestrationActions", "severity", variants::<Severity>()),
        ("Weekly", "days", json!(DAYS)),
        ("WebhookInFile", "events", json!(WebhookSubscription::all_events())),
        ("ForwardSettings", "to", variants::<Receiver>()),
    ]
}

fn variants<T: Serialize + VariantArray>() -> Value {
    json!(T::VARIANTS)
}

/// Offers `values` for completion without rejecting other strings, because `pd apply` also accepts spellings such
/// as `HIGH` and `sat`.
fn suggest(property: &mut Value, values: &Value) {
    let target = if property["items"].is_object() { &mut property["items"] } else { property };
    target["anyOf"] = json!([{"enum": values}, {"type": target["type"]}]);
}

/// Rewrites the derived schema into a form that gives better results in editors. Adds the names of the definitions
/// that must now allow null to `optional_types`.
fn simplify(schema: &mut Value, optional_types: &mut Vec<String>) {
    let Some(keywords) = schema.as_object_mut() else { return };
    // Formats such as `uint64` are not part of JSON Schema, and strict validators reject them.
    keywords.remove("format");
    if let Some(Value::String(description)) = keywords.get_mut("description") {
        *description = description.replace('\n', " ");
    }
    // For "this table or null", validators report only that neither matches, and do not name the misspelled key.
    if let Some([table, null]) = keywords.get("anyOf").and_then(Value::as_array).map(Vec::as_slice)
        && null["type"] == "null"
        && let Some(name) = table["$ref"].as_str().and_then(|path| path.rsplit('/').next())
    {
        optional_types.push(name.to_owned());
        let only_table = json!([table]);
        keywords.remove("anyOf");
        keywords.insert("allOf".to_owned(), only_table);
    }
    for (keyword, value) in keywords {
        match (keyword.as_str(), value) {
            ("properties" | "definitions", Value::Object(schemas)) => {
                schemas.values_mut().for_each(|schema| simplify(schema, optional_types));
            }
            ("anyOf" | "oneOf", Value::Array(schemas)) => {
                schemas.iter_mut().for_each(|schema| simplify(schema, optional_types));
            }
            ("items", items) => simplify(items, optional_types),
            _ => {}
        }
    }
}

fn allow_null(schema: &mut Value) {
    if schema["type"].is_string() && schema.get("enum").is_none() {
        schema["type"] = json!([schema["type"], "null"]);
    } else if !schema["type"].is_array() {
        add_alternative(schema, json!({"type": "null"}));
    }
}

/// Makes an enum, or a choice between types, also accept the values that match `alternative`.
fn add_alternative(schema: &mut Value, alternative: Value) {
    let Some(keywords) = schema.as_object_mut() else { return };
    keywords.remove("type");
    let mut alternatives = match keywords.remove("anyOf").or_else(|| keywords.remove("oneOf")) {
        Some(Value::Array(alternatives)) => alternatives,
        _ => vec![json!({"enum": keywords.remove("enum")})],
    };
    if !alternatives.contains(&alternative) {
        alternatives.push(alternative);
    }
    keywords.insert("anyOf".to_owned(), alternatives.into());
}

fn add_aliases(definitions: &mut Value) {
    for (name, aliases) in VALUE_ALIASES {
        add_alternative(&mut definitions[name], json!({"enum": aliases, "deprecated": true}));
    }
    definitions["Extractor"]["properties"]["ends_with"] =
        json!({"type": ["string", "null"], "description": "An alias of `ends_before`."});
}

/// An orchestration can contain PagerDuty actions that `pd` does not support, as long as they are not in use.
fn restrict_unsupported_actions(actions: &mut Value) {
    actions["additionalProperties"] = json!({"enum": [null, false, "", []]});
    actions["properties"]["event_action"] = json!({
        "description": "Accepted for compatibility with PagerDuty. Only `trigger` is supported. Default: `trigger`.",
        "anyOf": [{"enum": ["trigger"]}, {"enum": [null, false, "", []], "deprecated": true}],
    });
}
