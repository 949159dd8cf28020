//! Translates Datadog's webhook. The user has to configure the payload template in Datadog.

use pd_domain::event::Severity;
use pd_domain::event::source_order::SourceOrder;
use serde_json::Value;

use super::json::{first_text, links, pick, text};
use super::{NewEvent, Translation};
use crate::events_v2::lenient;

/// The payload template to paste into Datadog.
pub(super) const PAYLOAD: &str = r#"{"alert_cycle_key": "$ALERT_CYCLE_KEY", "aggreg_key": "$AGGREG_KEY", "alert_transition": "$ALERT_TRANSITION",
 "title": "$EVENT_TITLE", "message": "$TEXT_ONLY_MSG", "status": "$ALERT_STATUS", "priority": "$ALERT_PRIORITY",
 "host": "$HOSTNAME", "scope": "$ALERT_SCOPE", "metric": "$ALERT_METRIC", "query": "$ALERT_QUERY",
 "tags": "$TAGS", "link": "$LINK", "snapshot": "$SNAPSHOT", "alert_type": "$ALERT_TYPE", "date": "$DATE"}"#;

pub(super) fn translate(body: &Value) -> Option<Translation> {
    let transition = body["alert_transition"].as_str()?.to_lowercase();
    let key = first_text([&body["alert_cycle_key"], &body["aggreg_key"], &body["title"]]);
    // A renotification does not carry the monitor's state in its transition, so use `alert_type` instead.
    let is_warning =
        transition.ends_with("warn") || (transition == "renotify" && body["alert_type"] == "warning");
    Some(Translation::of([NewEvent {
        summary: text(&body["title"]),
        source: first_text([&body["host"], &body["scope"]]),
        severity: is_warning
            .then_some(Severity::Warning)
            .or_else(|| lenient::severity(&text(&body["priority"]))),
        class: text(&body["metric"]),
        details: pick(body, &["message", "status", "priority", "scope", "query", "tags"]),
        links: links([("Monitor", &body["link"])]),
        images: links([("Graph", &body["snapshot"])]),
        ..NewEvent::trigger_or_resolve("Datadog", transition == "recovered", key)
    }
    .ordered(lenient::time(&text(&body["date"])).map(SourceOrder::Changed))
    .updating_title()]))
}
