//! Checks the OpenAPI document and generates the API reference from it. Set `PD_UPDATE_REFERENCE=1` to update the
//! pages.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use pd_kit::generated::check_generated;
use regex::Regex;
use serde_json::Value;

/// Returns the method, path and definition of each operation.
fn operations(document: &Value) -> Vec<(String, &str, &Value)> {
    let mut all = Vec::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        for (method, operation) in methods.as_object().unwrap() {
            all.push((method.to_uppercase(), path.as_str(), operation));
        }
    }
    all
}

#[test]
fn openapi_document_has_no_duplicate_names_or_broken_references() {
    let document = pd_api::openapi();
    let mut ids = BTreeSet::new();
    for (method, path, operation) in operations(&document) {
        assert!(
            ids.insert(operation["operationId"].as_str().unwrap()),
            "{method} {path} has a duplicate operationId"
        );
    }
    for name in document["components"]["schemas"].as_object().unwrap().keys() {
        let is_numbered = name.contains(|c: char| c.is_ascii_digit());
        assert!(!is_numbered, "{name}: two types have the same name; use `#[schemars(rename = …)]`");
    }
    let text = document.to_string();
    for reference in Regex::new(r##""\$ref":"#([^"]*)""##).unwrap().captures_iter(&text) {
        assert!(document.pointer(&reference[1]).is_some(), "{}", &reference[1]);
    }
}

#[test]
fn api_reference_is_up_to_date() {
    let document = pd_api::openapi();
    let mut by_tag: BTreeMap<&str, String> = BTreeMap::new();
    let mut parameters: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (method, path, operation) in operations(&document) {
        let mut query = Vec::new();
        for parameter in operation["parameters"].as_array().unwrap() {
            if parameter["in"] == "query" {
                let name = parameter["name"].as_str().unwrap();
                query.push(format!("`{name}`"));
                parameters.entry(name).or_default().insert(parameter["description"].as_str().unwrap());
            }
        }
        let mut responses = operation["responses"].as_object().unwrap().iter();
        let (status, success) = responses.find(|(status, _)| status.starts_with('2')).unwrap();
        writeln!(
            by_tag.entry(operation["tags"][0].as_str().unwrap()).or_default(),
            "| `{method} {path}`{} | {} | {} | {} | {} | {status} {} |",
            if operation["x-pd-extension"] == true { " †" } else { "" },
            operation["summary"].as_str().unwrap(),
            operation["x-pd-access"].as_str().unwrap_or("none"),
            query.join(" "),
            body_type(&document, &operation["requestBody"]),
            body_type(&document, success),
        )
        .unwrap();
    }

    let mut page = format!("\n{}\n## Endpoints\n", document["info"]["description"].as_str().unwrap());
    for (tag, rows) in by_tag {
        let head = "| Endpoint | Summary | Access | Query | Request | Response |\n|---|---|---|---|---|---|";
        write!(page, "\n### `/{tag}`\n\n{head}\n{rows}").unwrap();
    }
    page += "\n## Query parameters\n\n| Name | Description |\n|---|---|\n";
    for (name, descriptions) in parameters {
        writeln!(page, "| `{name}` | {} |", Vec::from_iter(descriptions).join("<br>")).unwrap();
    }
    check_generated("docs/reference/api.md", &page);
}

#[test]
fn api_object_reference_is_up_to_date() {
    let document = pd_api::openapi();
    let mut page = String::new();
    for (name, schema) in document["components"]["schemas"].as_object().unwrap() {
        if is_envelope(name) {
            continue;
        }
        write!(page, "\n## {name}\n\n").unwrap();
        if schema["description"].is_string() {
            write!(page, "{}\n\n", description(schema)).unwrap();
        }
        let Some(fields) = schema["properties"].as_object() else {
            writeln!(page, "{}", type_name(&document, schema)).unwrap();
            continue;
        };
        page += "| Field | Type | Description |\n|---|---|---|\n";
        for (field, value) in fields {
            let is_required =
                schema["required"].as_array().is_some_and(|names| names.contains(&field.as_str().into()));
            let mark = if is_required { "\\*" } else { "" };
            writeln!(page, "| `{field}`{mark} | {} | {} |", type_name(&document, value), description(value))
                .unwrap();
        }
    }
    check_generated("docs/reference/api-objects.md", &page);
}

/// Whether a schema only wraps its content in a named field. The reference shows such schemas inline.
fn is_envelope(name: &str) -> bool {
    let name = name.trim_end_matches("Input");
    ["Envelope", "List", "Page"].iter().any(|suffix| name.ends_with(suffix))
}

fn body_type(document: &Value, body: &Value) -> String {
    match body["content"].as_object().and_then(|content| content.iter().next()) {
        Some((media_type, content)) if media_type == "application/json" => {
            type_name(document, &content["schema"])
        }
        Some((media_type, _)) => format!("`{media_type}`"),
        None => String::new(),
    }
}

fn type_name(document: &Value, schema: &Value) -> String {
    let either = |options: Vec<String>| options.join(" or ");
    if let Some(reference) = schema["$ref"].as_str() {
        let name = reference.rsplit('/').next().unwrap();
        if !is_envelope(name) {
            return format!("[{name}](api-objects.md#{})", name.to_lowercase());
        }
        let envelope = document.pointer(&reference[1..]).unwrap();
        let key = envelope["required"][0].as_str().unwrap();
        format!("`{key}`: {}", type_name(document, &envelope["properties"][key]))
    } else if let Some(options) = schema["anyOf"].as_array().or(schema["oneOf"].as_array()) {
        either(options.iter().map(|option| type_name(document, option)).collect())
    } else if let Some(values) = schema["enum"].as_array() {
        either(values.iter().map(|value| format!("`{value}`")).collect())
    } else if let Some(value) = schema.get("const") {
        format!("`{value}`")
    } else if let Some(items) = schema.get("items") {
        format!("list of {}", type_name(document, items))
    } else if let Some(types) = schema["type"].as_array() {
        either(types.iter().map(|name| name.as_str().unwrap().to_owned()).collect())
    } else {
        schema["type"].as_str().unwrap_or("any").to_owned()
    }
}

fn description(schema: &Value) -> String {
    schema["description"].as_str().unwrap_or_default().replace('\n', " ").replace('|', "\\|")
}
