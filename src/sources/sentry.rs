//! Translates webhooks from Sentry's internal integrations: issue, metric and activity alerts, and issue state
//! changes.

use serde_json::Value;

use super::json::{first_text, links, pick, text};
use super::{NewEvent, Translation};
use crate::events_v2::lenient;

const CLIENT: &str = "Sentry";

pub(super) fn translate(body: &Value) -> Option<Translation> {
    body["installation"].get("uuid")?;
    let action = body["action"].as_str()?;
    let data = &body["data"];
    if let Some(alert) = data.get("metric_alert") {
        return Some(Translation::of([NewEvent {
            summary: first_text([&alert["title"], &data["description_title"]]),
            source: text(&alert["projects"][0]),
            severity: lenient::severity(action),
            details: pick(data, &["description_text"]),
            links: links([("Graph", &data["web_url"])]),
            ..NewEvent::trigger_or_resolve(
                CLIENT,
                action == "resolved",
                format!("metric/{}", text(&alert["id"])),
            )
        }]));
    }
    // A webhook that subscribes to resolved issues also receives every new issue. Ignore the new issues, because
    // only Sentry's alert rules should page.
    let issue = data.get("event").or(data.get("issue"));
    let Some(issue) = issue.filter(|_| matches!(action, "triggered" | "resolved" | "ignored" | "archived"))
    else {
        let about = issue.map(|other| text(&other["title"])).unwrap_or_default();
        return Some(Translation::ignored(format!("`{action}` was not sent by an alert rule")).about(about));
    };
    let mut details = pick(issue, &["message", "release", "tags"]);
    details.extend(pick(data, &["triggered_rule"]));
    // An activity alert's action is always `triggered`, even if the activity is that the issue was resolved.
    let is_resolved = action != "triggered" || text(&data["activity"]["type"]).starts_with("status_resolved");
    let key = format!("issue/{}", first_text([&issue["issue_id"], &issue["id"]]));
    Some(Translation::of([NewEvent {
        summary: text(&issue["title"]),
        source: first_text([&issue["culprit"], &issue["project"]["slug"]]),
        severity: lenient::severity(&text(&issue["level"])),
        group: text(&issue["environment"]),
        timestamp: text(&issue["datetime"]),
        details,
        links: links([("Issue", &issue["web_url"])]),
        ..NewEvent::trigger_or_resolve(CLIENT, is_resolved, key)
    }]))
}
