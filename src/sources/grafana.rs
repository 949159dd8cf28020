//! Translates Grafana's webhook contact point, which extends Alertmanager's format with values, panels and images.

use serde_json::Value;

use super::json::{first_text, links, pick, text};
use super::{NewEvent, Translation, alertmanager};

pub(super) fn translate(body: &Value) -> Option<Translation> {
    body.get("orgId")?;
    alertmanager::group(body, "Grafana", |event, alert| {
        retitle_special_alert(event, alert);
        event.event_options.updates_title = true;
        event.details.extend(pick(alert, &["values"]));
        event.links.extend(links([
            ("Panel", &alert["panelURL"]),
            ("Dashboard", &alert["dashboardURL"]),
            ("Silence", &alert["silenceURL"]),
        ]));
        event.images = links([("Graph", &alert["imageURL"])]);
    })
}

/// Retitles no-data, query-error and test alerts.
///
/// When a query fails or returns no data, Grafana sends the rule's usual summary. That summary would be a
/// misleading title, because it describes a problem that has not actually been observed.
fn retitle_special_alert(event: &mut NewEvent, alert: &Value) {
    let rule = first_text([&alert["labels"]["rulename"], &alert["labels"]["alertname"]]);
    // A rule can be configured to fire under its own name when its query fails or returns no data.
    let reason = text(&alert["annotations"]["grafana_state_reason"]);
    let kind = match (&*event.class, &*reason) {
        ("DatasourceNoData", _) | (_, "NoData") => "No data",
        ("DatasourceError", _) | (_, "Error") => "Query failed",
        ("TestAlert", _) if event.source == "Grafana" => {
            // Test alerts are never resolved, so each one needs a unique key in order to page.
            event.key += &format!("/{}", event.timestamp);
            return "Test from Grafana".clone_into(&mut event.summary);
        }
        _ => return,
    };
    event.summary = format!("{kind}: {}", alertmanager::title("", &rule, &event.source));
}
