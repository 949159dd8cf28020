//! Grafana's webhook contact point: Alertmanager's format with values, panels and images.

use serde_json::Value;

use super::json::{links, pick};
use super::{Translation, alertmanager};

pub(super) fn translate(body: &Value) -> Option<Translation> {
    body.get("orgId")?;
    alertmanager::group(body, "Grafana", |event, alert| {
        event.details.extend(pick(alert, &["values"]));
        event.links.extend(links([
            ("Panel", &alert["panelURL"]),
            ("Dashboard", &alert["dashboardURL"]),
            ("Silence", &alert["silenceURL"]),
        ]));
        event.images = links([("Graph", &alert["imageURL"])]);
    })
}
