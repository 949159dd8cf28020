//! Marks untrusted text in responses to AI agents. Anyone who can trigger an alert controls the alert's text, and
//! an agent must not mistake that text for instructions.
//!
//! Everything that is not known to come from `pd` or its configuration is marked, so new fields are marked by
//! default.

use axum::body::HttpBody as _;
use axum::response::{IntoResponse as _, Response};
use http::header;
use http_body_util::BodyExt as _;
use serde_json::{Value, json};

use super::error::Error;

/// Collections that contain only configuration.
const TRUSTED_PATHS: [&str; 11] = [
    "abilities",
    "alert_grouping_settings",
    "escalation_policies",
    "maintenance_windows",
    "oncalls",
    "priorities",
    "schedules",
    "services",
    "teams",
    "users",
    "webhook_subscriptions",
];
const TRUSTED_FIELDS: [&str; 21] = [
    "acknowledgements",
    "agent",
    "assignees",
    "assignments",
    "at",
    "escalation_policy",
    "html_url",
    "id",
    "integration",
    "last_status_change_by",
    "priority",
    "self",
    "service",
    "services",
    "severity",
    "status",
    "teams",
    "timestamp",
    "type",
    "urgency",
    "user",
];
/// Free-form fields, in which alert sources control the keys as well as the values.
const FREE_FORM_FIELDS: [&str; 8] =
    ["cef_details", "contexts", "custom_details", "details", "event", "events", "images", "links"];

pub(crate) fn may_appear_at(path: &str) -> bool {
    let parts: Vec<_> = path.split('/').skip(1).collect();
    parts.first().is_none_or(|first| !TRUSTED_PATHS.contains(first))
        || matches!(parts[..], ["services", _, _, ..] | [.., "log_entries"])
}

pub(crate) async fn mark_response(response: Response) -> Response {
    if !response.status().is_success() {
        return response;
    }
    let (mut head, body) = response.into_parts();
    let bytes = if body.size_hint().exact().is_some() { body.collect().await.ok() } else { None };
    let Some(mut value) = bytes.and_then(|collected| serde_json::from_slice(&collected.to_bytes()).ok())
    else {
        return Error::denied(
            "agent tokens cannot read this response because its untrusted text cannot be labeled",
        )
        .into_response();
    };
    mark(&mut value, false);
    head.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(head, value.to_string().into())
}

fn mark(value: &mut Value, is_free_form: bool) {
    match value {
        Value::String(text) => *text = marked(text),
        Value::Array(items) => items.iter_mut().for_each(|item| mark(item, is_free_form)),
        Value::Object(_) if is_free_form => *value = json!({"text": marked(&value.to_string())}),
        Value::Object(fields) => {
            let foreign = fields
                .iter_mut()
                .filter(|(name, _)| !TRUSTED_FIELDS.contains(&name.as_str()) && !name.ends_with("_at"));
            foreign.for_each(|(name, field)| mark(field, FREE_FORM_FIELDS.contains(&name.as_str())));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Wraps `text` in a marker. `<` is escaped so that the text cannot close the marker.
fn marked(text: &str) -> String {
    format!("<foreign-text>{}</foreign-text>", text.replace('<', "&lt;"))
}
