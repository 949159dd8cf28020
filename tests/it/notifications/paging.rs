//! Helpers that page a user through a single contact method and inspect the outcome.

use pd_kit::office::LIMIT;
use serde_json::{Value, json};

use pd_kit::rig::Rig;

/// Creates a user who is notified immediately at `address`, and makes them the escalation policy's only target.
/// `kind` is the contact method type. Returns the user's ID.
pub(super) fn page_by(rig: &Rig, kind: &str, name: &str, address: &str, secret: Option<&str>) -> String {
    let user = json!({"user": {"type": "user", "name": name, "email": format!("{name}@example.com")}});
    let user = rig.rest("POST", "/users", Some(&user))["user"]["id"].as_str().unwrap().to_owned();
    for list in ["notification_rules", "contact_methods"] {
        for item in rig.list(&format!("/users/{user}/{list}"), list) {
            rig.rest("DELETE", &format!("/users/{user}/{list}/{}", item["id"].as_str().unwrap()), None);
        }
    }
    let method = json!({"contact_method": {
        "type": kind, "label": "phone", "address": address, "secret": secret,
    }});
    let path = format!("/users/{user}/contact_methods");
    // Retry until the channel is available. It requires a newer store format, which is activated shortly after the
    // first start.
    let body = method.to_string().into_bytes();
    rig.wait_until("the contact method is created", LIMIT, || {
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
    rig.list("/incidents", "incidents").into_iter().find(|incident| incident["incident_number"] == number)
}

/// Returns the incident's status: `triggered`, `acknowledged` or `resolved`.
pub(super) fn status(rig: &Rig, number: u64) -> String {
    incident(rig, number).map(|incident| incident["status"].as_str().unwrap().to_owned()).unwrap_or_default()
}

/// Returns the status and detail of each notification on `channel` in an incident's timeline.
pub(super) fn outcomes(rig: &Rig, channel: &str, number: u64) -> Vec<(String, String)> {
    let Some(incident) = incident(rig, number) else { return Vec::new() };
    let path = format!("/incidents/{}/log_entries", incident["id"].as_str().unwrap());
    let entries = rig.list(&path, "log_entries");
    let sent = entries
        .iter()
        .map(|entry| &entry["channel"]["notification"])
        .filter(|notification| notification["type"] == channel);
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    sent.map(|notification| (text(&notification["status"]), text(&notification["detail"]))).collect()
}
