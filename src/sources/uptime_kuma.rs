//! Translates Uptime Kuma's webhook. The payload holds either a monitor and its latest check, or just a message.

use pd_base::time::Timestamp;
use pd_domain::event::Severity;
use pd_domain::event::source_order::SourceOrder;
use serde_json::Value;
use url::Url;

use super::json::{first_text, links, pick, text};
use super::{NewEvent, Translation};

const CLIENT: &str = "Uptime Kuma";

pub(super) fn translate(body: &Value) -> Option<Translation> {
    let check = body.get("heartbeat")?;
    let monitor = body.get("monitor")?;
    let message = text(body.get("msg")?);
    if check.is_null() {
        return Some(Translation::of([notice(message)]));
    }
    let status = text(&check["status"]);
    if matches!(&*status, "2" | "3") {
        return Some(
            Translation::ignored("the monitor is pending or in maintenance").about(text(&monitor["name"])),
        );
    }
    // A monitor's settings include its passwords, so only a few fields are kept.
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
        links: links([("Monitored URL", &url.map(String::from).into())]),
        ..NewEvent::trigger_or_resolve(CLIENT, status == "1", format!("monitor/{}", text(&monitor["id"])))
    }
    .ordered(Timestamp::parse(&text(&check["time"])).map(SourceOrder::Changed))]))
}

/// Translates a test message, or a warning that a certificate or domain expires soon.
fn notice(message: String) -> NewEvent {
    // Repeated warnings differ only in the number of days left, so the key omits that part.
    let expiring =
        message.rsplit_once(" will ").filter(|(_, when)| when.contains("expire") && when.ends_with(" days"));
    let (key, summary) = match (expiring, message.strip_suffix(" Testing")) {
        (Some((subject, _)), _) => (subject.to_owned(), message.clone()),
        // Test messages get no key, so that each one pages.
        (None, Some(name)) => (String::new(), format!("Test from {CLIENT}: {name}")),
        (None, None) => (message.clone(), message.clone()),
    };
    NewEvent {
        summary,
        severity: Some(Severity::Warning),
        ..NewEvent::trigger_or_resolve(CLIENT, false, key)
    }
    .updating_title()
}
