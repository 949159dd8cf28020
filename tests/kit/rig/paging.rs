//! Creates users with phones, pages them, and reads the result from the timeline.

use std::time::Duration;

use serde_json::{Value, json};

use super::{Rig, event};

/// How long to wait for something that should be immediate, allowing for a busy machine.
const SOON: Duration = Duration::from_secs(60);

pub const ANN: &str = "+4917012345671";

/// Creates a user with these contact methods, each given as its type, address and delay in minutes.
pub fn user(rig: &Rig, name: &str, methods: &[(&str, &str, u32)]) -> String {
    let user = json!({"user": {"type": "user", "name": name, "email": format!("{name}@example.com")}});
    let user = rig.rest("POST", "/users", Some(&user))["user"]["id"].as_str().unwrap().to_owned();
    for list in ["notification_rules", "contact_methods"] {
        for item in rig.list(&format!("/users/{user}/{list}"), list) {
            rig.rest("DELETE", &format!("/users/{user}/{list}/{}", item["id"].as_str().unwrap()), None);
        }
    }
    for (kind, number, delay) in methods {
        let method = json!({"contact_method": {
            "type": format!("{kind}_contact_method"), "label": "mine", "address": number,
        }});
        let method = rig.rest("POST", &format!("/users/{user}/contact_methods"), Some(&method));
        let rule = json!({"notification_rule": {
            "type": "assignment_notification_rule", "start_delay_in_minutes": delay, "urgency": "high",
            "contact_method": {
                "id": method["contact_method"]["id"], "type": format!("{kind}_contact_method_reference"),
            },
        }});
        rig.rest("POST", &format!("/users/{user}/notification_rules"), Some(&rule));
    }
    user
}

/// Opens an incident that pages this user immediately, and returns its number. The incident belongs to a new
/// service, because a service's first page is never delayed for bundling.
pub fn open(rig: &Rig, user: &str) -> u64 {
    let number = rig.get("/status").json()["status"]["incidents"]["opened"].as_u64().unwrap() + 1;
    let name = format!("shop {number}");
    let key = format!("{number:a>32}");
    let level = json!({"delay": "30m", "targets": [{"user": format!("{user}@example.com")}]});
    rig.apply(&json!({
        "escalation_policies": [{"name": name, "levels": [level]}],
        "services": [{"name": name, "escalation_policy": name, "integrations": [{"name": "events", "key": key}]}],
    }));
    assert_eq!(rig.post_event(&event(&key, "trigger", &format!("db{number}"))).status, 202);
    rig.wait_until("the incident is opened", SOON, || !incident(rig, number).is_null());
    number
}

/// Like `open`, but also waits until the page is recorded as sent.
pub fn open_and_page(rig: &Rig, user: &str) -> u64 {
    let number = open(rig, user);
    rig.wait_until("the page is recorded as sent", SOON, || {
        outcomes(rig, number).first().is_some_and(|outcome| outcome.0 == "success")
    });
    number
}

pub fn incident(rig: &Rig, number: u64) -> Value {
    let incidents = rig.list("/incidents", "incidents");
    incidents.into_iter().find(|incident| incident["incident_number"] == number).unwrap_or_default()
}

/// Returns an incident's log entries of one type, such as `acknowledge`.
pub fn entries(rig: &Rig, number: u64, kind: &str) -> Vec<Value> {
    let incident = incident(rig, number);
    let Some(id) = incident["id"].as_str() else { return Vec::new() };
    let entries = rig.list(&format!("/incidents/{id}/log_entries"), "log_entries");
    entries.into_iter().filter(|entry| entry["type"] == format!("{kind}_log_entry")).collect()
}

/// Returns the delivery status and detail of each of an incident's messages, newest first.
pub fn outcomes(rig: &Rig, number: u64) -> Vec<(String, String)> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let entries = entries(rig, number, "notify");
    let sent = entries.iter().map(|entry| &entry["channel"]["notification"]);
    sent.map(|notification| (text(&notification["status"]), text(&notification["detail"]))).collect()
}
