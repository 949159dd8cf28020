//! Users who are paged by one contact method, and what came of it.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::time::Duration;

use pd_base::config::Reader;
use pd_channels::{Settings, Transports};
use serde_json::{Value, json};

use super::clock;
use pd_kit::rig::Rig;

/// How long something immediate may take on a busy machine.
pub(super) const SOON: Duration = Duration::from_secs(90);

/// Creates a user who is notified at this address at once, and pages only that user. `kind` is the type of the contact
/// method.
pub(super) fn page_by(rig: &Rig, kind: &str, name: &str, address: &str, secret: Option<&str>) -> String {
    let user = json!({"user": {"type": "user", "name": name, "email": format!("{name}@example.com")}});
    let user = rig.rest("POST", "/users", Some(&user))["user"]["id"].as_str().unwrap().to_owned();
    for list in ["notification_rules", "contact_methods"] {
        for it in rig.list(&format!("/users/{user}/{list}"), list) {
            rig.rest("DELETE", &format!("/users/{user}/{list}/{}", it["id"].as_str().unwrap()), None);
        }
    }
    let method = json!({"contact_method": {
        "type": kind, "label": "phone", "address": address, "secret": secret,
    }});
    let path = format!("/users/{user}/contact_methods");
    // Stored data can name the channel once they use the new format, soon after the first start.
    let body = method.to_string().into_bytes();
    rig.wait_until("the contact method is created", SOON, || {
        rig.request("POST", &path, Some(&body)).is_ok_and(|response| response.status == 201)
    });
    let method = rig.list(&path, "contact_methods")[0]["id"].clone();
    let rule = json!({"notification_rule": {
        "type": "assignment_notification_rule", "start_delay_in_minutes": 0, "urgency": "high",
        "contact_method": {"id": method, "type": format!("{kind}_reference")},
    }});
    rig.rest("POST", &format!("/users/{user}/notification_rules"), Some(&rule));
    let levels =
        json!([{"escalation_delay_in_minutes": 30, "targets": [{"id": user, "type": "user_reference"}]}]);
    let policy = rig.list("/escalation_policies", "escalation_policies")[0]["id"].clone();
    let change = json!({"escalation_policy": {"type": "escalation_policy", "escalation_rules": levels}});
    rig.rest("PUT", &format!("/escalation_policies/{}", policy.as_str().unwrap()), Some(&change));
    user
}

fn incident(rig: &Rig, number: u64) -> Option<Value> {
    rig.list("/incidents", "incidents").into_iter().find(|it| it["incident_number"] == number)
}

/// `triggered`, `acknowledged` or `resolved`.
pub(super) fn status(rig: &Rig, number: u64) -> String {
    incident(rig, number).map(|it| it["status"].as_str().unwrap().to_owned()).unwrap_or_default()
}

/// The notifications of a channel in an incident's timeline: their status and detail.
pub(super) fn outcomes(rig: &Rig, channel: &str, number: u64) -> Vec<(String, String)> {
    let Some(incident) = incident(rig, number) else { return Vec::new() };
    let path = format!("/incidents/{}/log_entries", incident["id"].as_str().unwrap());
    let entries = rig.list(&path, "log_entries");
    let sent =
        entries.iter().map(|entry| &entry["channel"]["notification"]).filter(|it| it["type"] == channel);
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    sent.map(|it| (text(&it["status"]), text(&it["detail"]))).collect()
}

/// The transports of a configuration with these sections.
pub(super) fn transports(config: &str) -> Transports {
    let settings = Reader::new("pd.toml", config)
        .read(|top| Settings::read(&mut top.section("deliver"), None))
        .unwrap_or_else(|error| panic!("{error}"));
    Transports::new(&settings, &clock()).unwrap()
}
