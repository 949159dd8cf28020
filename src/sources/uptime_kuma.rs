//! Uptime Kuma's webhook: a monitor with its latest check, or only a text.

use pd_base::time::Timestamp;
use pd_domain::event::Severity;
use pd_domain::event::source_order::SourceOrder;
use serde_json::Value;
use url::Url;

use super::json::{first_text, links, pick, text};
use super::{NewEvent, Translation};

const CLIENT: &str = "Uptime Kuma";

pub(super) fn translate(body: &Value) -> Option<Translation> {
    let (check, monitor, said) = (body.get("heartbeat")?, body.get("monitor")?, text(body.get("msg")?));
    if check.is_null() {
        return Some(Translation::of([notice(said)]));
    }
    let status = text(&check["status"]);
    if matches!(&*status, "2" | "3") {
        return Some(
            Translation::ignored("the monitor is pending or in maintenance").about(text(&monitor["name"])),
        );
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
        links: links([("Monitored URL", &url.map(String::from).into())]),
        ..NewEvent::trigger_or_resolve(CLIENT, status == "1", format!("monitor/{}", text(&monitor["id"])))
    }
    .ordered(Timestamp::parse(&text(&check["time"])).map(SourceOrder::Changed))]))
}

/// A test, or a certificate or a domain that expires soon.
fn notice(said: String) -> NewEvent {
    // The warnings differ only in the days that remain.
    let expiring =
        said.rsplit_once(" will ").filter(|(_, when)| when.contains("expire") && when.ends_with(" days"));
    let (key, summary) = match (expiring, said.strip_suffix(" Testing")) {
        (Some((what, _)), _) => (what.to_owned(), said.clone()),
        // Without a key, so that each test pages.
        (None, Some(name)) => (String::new(), format!("Test from {CLIENT}: {name}")),
        (None, None) => (said.clone(), said.clone()),
    };
    NewEvent {
        summary,
        severity: Some(Severity::Warning),
        ..NewEvent::trigger_or_resolve(CLIENT, false, key)
    }
    .updating_title()
}
