//! Uptime Kuma's webhook: a monitor with its latest check, or only a text.

use pd_domain::event::Severity;
use serde_json::Value;
use url::Url;

use super::json::{first_text, links, pick, text};
use super::{NewEvent, Translation};

const CLIENT: &str = "Uptime Kuma";

pub(super) fn translate(body: &Value) -> Option<Translation> {
    let (check, monitor, said) = (body.get("heartbeat")?, body.get("monitor")?, text(body.get("msg")?));
    if check.is_null() {
        // A test, or a certificate that expires soon.
        let event = NewEvent::of_state(CLIENT, false, said.clone());
        return Some(Translation::of([NewEvent {
            summary: said,
            severity: Some(Severity::Warning),
            ..event
        }]));
    }
    let status = text(&check["status"]);
    if matches!(&*status, "2" | "3") {
        return Some(Translation::ignored("the monitor is pending or in maintenance"));
    }
    // A monitor's settings have its passwords, so little of them is kept.
    let url = Url::parse(&text(&monitor["url"])).ok().filter(|url| url.password().is_none());
    Some(Translation::of([NewEvent {
        summary: format!("{} is down: {}", text(&monitor["name"]), text(&check["msg"])),
        source: first_text([
            &monitor["hostname"],
            &url.as_ref().and_then(Url::host_str).into(),
            &monitor["name"],
        ]),
        severity: Some(Severity::Critical),
        class: text(&monitor["type"]),
        details: pick(monitor, &["description", "port"]),
        links: links([("Monitored address", &url.map(String::from).into())]),
        ..NewEvent::of_state(CLIENT, status == "1", format!("monitor/{}", text(&monitor["id"])))
    }]))
}
