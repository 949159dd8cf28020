//! Tests importing from another `pd` server.

use pd_kit::office::assert_contains_all;
use pd_kit::rig::Rig;
use serde_json::{Value, json};

use crate::support::server::{incident, start};
use crate::support::shell::{run, run_expecting};

/// Returns a configuration that uses `pd`-only features in every kind of object.
fn account() -> Value {
    let ann = "ann@example.org";
    let bob = "bob@example.org";
    let rules = json!([
        {"urgency": "high", "contact_method": "Mobile", "delay": "2m"},
        {"on": "resolved", "urgency": "high", "contact_method": "Mobile"},
        {"on": "shift_start", "contact_method": "Mobile", "before": "1h"},
    ]);
    let layer = json!({"name": "days", "users": [ann, bob], "rotation_start": "2026-01-05T09:00:00", "turn": "2d", "working_days": true});
    let hook = json!({"name": "hook", "type": "webhook", "settings": {"templates": {"summary": "{{ event.text }}"}}});
    json!({
        "users": [
            {"email": ann, "name": "Ann", "notification_rules": rules,
                "contact_methods": [{"type": "sms", "label": "Mobile", "address": "+49 30 23125000"}]},
            {"email": bob, "name": "Bob", "role": "observer"},
        ],
        "teams": [
            {"name": "web", "parent": "world", "test_before_shift": "4h", "members": [{"user": bob, "role": "responder"}]},
            {"name": "world"},
        ],
        "business_services": [
            {"name": "Checkout", "team": "web", "point_of_contact": "Ann", "depends_on": [{"service": "shop"}]},
        ],
        "tags": [{"label": "prod", "users": [ann], "teams": ["web"], "escalation_policies": ["web"]}],
        "schedules": [{"name": "office", "time_zone": "Europe/Oslo", "layers": [layer]}],
        "escalation_policies": [{"name": "web", "teams": ["web"], "hand_off_always": true,
            "levels": [{"delay": "90s", "targets": [{"user": ann}, {"schedule": "office"}], "round_robin": true}]}],
        "services": [
            {"name": "shop", "escalation_policy": "web", "urgency": "severity_based", "reopen_within": "5m",
                "grouping": {"within": "90s"}, "integrations": [hook, {"name": "APM", "vendor": "New Relic"}],
                "depends_on": [{"service": "batch"}],
                "event_rules": [{"name": "minor", "when": "'slow' in summary", "severity": "info"}]},
            {"name": "batch", "escalation_policy": "web", "auto_pause": "7m", "reminder_interval": "1h",
                "orchestration": {"sets": [{"id": "start"}], "catch_all": {"actions": {"priority": "P3"}}}},
        ],
        "heartbeats": [{"name": "backup", "service": "batch", "period": "1d"}],
        "event_rules": [{"name": "carts", "when": "'cart' in summary", "route": "shop"}],
    })
}

fn import(from: &Rig) -> String {
    format!("PAGERDUTY_TOKEN={} pd import pagerduty --from {}", from.context().token, from.url())
}

#[test]
fn import_from_another_pd_copies_full_configuration() {
    let from = start();
    let to = start();
    from.apply(&account());
    run(&from, "pd trigger 'cart is slow' --severity critical; pd trigger 'disk is full'");
    incident(&from, 2);
    assert_contains_all(&run(&to, &import(&from)), &["routing matches for 2 of the last 2 alerts"]);
    let exported = |rig: &Rig| {
        let mut config = rig.get("/configuration").json()["configuration"].take();
        // Exclude these two services from the comparison. On the target server, they also have the integrations
        // that were created at its first start.
        config["services"]
            .as_array_mut()
            .unwrap()
            .retain(|service| service["name"] != "default" && service["name"] != "pd");
        config
    };
    assert_eq!(exported(&to), exported(&from));

    from.apply(&json!({
        "team_channels": [{"name": "list", "type": "email", "address": "ops@example.org"}],
        "event_rules": [],
    }));
    assert_contains_all(
        &run_expecting(&to, 7, &format!("{} --dry-run", import(&from))),
        &[
            "team channels: `list`",
            "`cart is slow`: policy `web` with low urgency in the source, policy `default` with high",
        ],
    );
}
