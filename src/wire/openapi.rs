//! Generates the OpenAPI 3.1 document from endpoint declarations.

use schemars::SchemaGenerator;
use schemars::generate::{Contract, SchemaSettings};
use schemars::transform::ReplaceBoolSchemas;
use serde_json::{Map, Value, json};

use crate::endpoint::{Route, SelfService};
use crate::param::{LIMIT, OFFSET, Param, TOTAL, ValueType};

const SCHEMAS: &str = "/components/schemas/";
/// A temporary prefix for references to request schemas, used until their final names are known.
const REQUEST_SCHEMAS: &str = "/components/requests/";

/// Builds the OpenAPI document for these routes. Routes without a summary are omitted.
pub fn document(routes: &[Route]) -> Value {
    let mut requests = generator(Contract::Deserialize, REQUEST_SCHEMAS);
    let mut responses = generator(Contract::Serialize, SCHEMAS);
    let mut paths = json!({});
    for route in routes.iter().filter(|route| !route.summary.is_empty()) {
        paths[route.path][route.method.to_lowercase()] = operation(route, &mut requests, &mut responses);
    }

    // A type can have two schemas, because a field with a default is optional in requests but present in responses.
    let mut schemas = responses.take_definitions(true);
    let mut names = Map::new();
    for (name, schema) in requests.take_definitions(true) {
        let differs = schemas.get(&name).is_some_and(|in_responses| *in_responses != schema);
        let final_name = if differs { format!("{name}Input") } else { name.clone() };
        names.insert(format!("#{REQUEST_SCHEMAS}{name}"), format!("#{SCHEMAS}{final_name}").into());
        schemas.insert(final_name, schema);
    }

    let mut document = json!({
        "openapi": "3.1.0",
        "info": {"title": "pd", "version": env!("CARGO_PKG_VERSION"), "description": include_str!("openapi.md")},
        "security": [{"token": []}],
        "paths": paths,
        "components": {"schemas": schemas, "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}}},
    });
    rename_references(&mut document, &names);
    document
}

fn generator(contract: Contract, definitions: &'static str) -> SchemaGenerator {
    let mut settings = SchemaSettings::draft2020_12();
    settings.contract = contract;
    settings.definitions_path = definitions.into();
    // Some client generators cannot handle `true`, the shorthand for a schema that accepts anything.
    let mut expand = ReplaceBoolSchemas::default();
    expand.skip_additional_properties = true;
    settings.with_transform(expand).into_generator()
}

fn rename_references(json: &mut Value, names: &Map<String, Value>) {
    match json {
        Value::String(reference) if names.contains_key(reference) => {
            *json = names[reference.as_str()].clone()
        }
        Value::Array(items) => items.iter_mut().for_each(|item| rename_references(item, names)),
        Value::Object(fields) => fields.values_mut().for_each(|field| rename_references(field, names)),
        _ => {}
    }
}

fn operation(route: &Route, requests: &mut SchemaGenerator, responses: &mut SchemaGenerator) -> Value {
    let (response, may_be_empty) = without_null((route.response)(responses).into());
    let is_page = response
        .as_ref()
        .and_then(|schema| schema["$ref"].as_str())
        .is_some_and(|name| name.ends_with("Page"));
    let paging: &[Param] = if is_page && route.method == "GET" { &[LIMIT, OFFSET, TOTAL] } else { &[] };
    let path_names = route.path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'));
    let parameters: Vec<Value> = path_names
        .map(|name| json!({"name": name, "in": "path", "required": true, "schema": {"type": "string"}}))
        .chain(route.query.iter().chain(paging).map(query_parameter))
        .collect();

    let mut operation = json!({
        "operationId": operation_id(route.summary),
        "summary": route.summary,
        "tags": [route.path.trim_start_matches("/v2").split('/').nth(1)],
        "parameters": parameters,
        "responses": {"default": {"description": "Error", "content": content((route.error)(responses).into())}},
        "x-pd-extension": route.is_extension,
    });
    if route.is_public {
        operation["security"] = json!([]);
    } else {
        operation["x-pd-access"] = <&str>::from(route.access).into();
    }
    if let Some(SelfService::OwnPath(own) | SelfService::CheckedByHandler(own)) = route.self_service {
        operation["x-pd-self-service"] = own.into();
    }
    if let (Some(body), is_optional) = without_null((route.request)(requests).into()) {
        operation["requestBody"] = json!({"required": !is_optional, "content": content(body)});
        operation["x-pd-body-limit"] = route.body_limit.bytes().into();
    }
    if let Some(body) = response {
        operation["responses"][route.status.to_string()] =
            json!({"description": "Success", "content": content(body)});
    }
    if may_be_empty {
        let status = if route.status == 200 { 204 } else { route.status };
        operation["responses"][status.to_string()] = json!({"description": "Success, without a body"});
    }
    operation
}

/// Removes the null case from a body's schema. Returns the remaining schema, if any, and whether the body can be
/// absent (`()` or `None`).
fn without_null(schema: Value) -> (Option<Value>, bool) {
    let null = json!({"type": "null"});
    if schema == null {
        (None, true)
    } else if schema["anyOf"][1] == null {
        (Some(schema["anyOf"][0].clone()), true)
    } else {
        (Some(schema), false)
    }
}

fn content(schema: Value) -> Value {
    let schema = if schema == true { json!({}) } else { schema };
    let media_type = schema["contentMediaType"].as_str().unwrap_or("application/json");
    json!({media_type: {"schema": schema}})
}

fn query_parameter(param: &Param) -> Value {
    let value = match param.value_type {
        ValueType::Text => json!({"type": "string"}),
        ValueType::Flag => json!({"type": "boolean"}),
        ValueType::Integer => json!({"type": "integer", "minimum": 0}),
        ValueType::Time => json!({"type": "string", "format": "date-time"}),
        ValueType::OneOf(values) => json!({"type": "string", "enum": values}),
    };
    let schema = if param.name.ends_with("[]") { json!({"type": "array", "items": value}) } else { value };
    json!({"name": param.name, "in": "query", "description": param.description, "schema": schema})
}

/// Derives an operation ID from a summary. For example, `Create an API token` becomes `create_api_token`.
fn operation_id(summary: &str) -> String {
    let words = summary.split([' ', '-']).filter(|word| !matches!(*word, "a" | "an" | "the"));
    words.collect::<Vec<_>>().join("_").to_lowercase()
}
