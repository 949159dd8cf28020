//! Grafana OnCall's formatted webhook.

use serde_json::Value;

use super::json::{first_text, links, text};
use super::{NewEvent, Translation};

pub(super) fn translate(body: &Value) -> Option<Translation> {
    let key = Some(text(&body["alert_uid"])).filter(|key| !key.is_empty())?;
    Some(Translation::of([NewEvent {
        summary: first_text([&body["title"], &body["message"]]),
        // All of it, since imported routes search in it.
        details: body.as_object()?.clone(),
        links: links([("Source", &body["link_to_upstream_details"])]),
        images: links([("Image", &body["image_url"])]),
        ..NewEvent::of_state("a webhook", text(&body["state"]).eq_ignore_ascii_case("ok"), key)
    }]))
}
