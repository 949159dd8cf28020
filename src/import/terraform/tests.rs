//! Tests for input that the real provider has rejected or reported as drift.
#![allow(clippy::unwrap_used, reason = "a test may fail")]

use serde_json::{Value, json};

use super::*;

fn account() -> Value {
    let layer = json!({
        "name": "week", "users": ["ann@example.org"], "rotation_start": "2026-01-05T09:00:00+01:00", "turn": "7d",
        "restrictions": [{"start": "09:00", "duration": "8h"}],
    });
    json!({
        "users": [{
            "email": "Ann@example.org", "name": "Ann", "time_zone": "UTC",
            "contact_methods": [{"type": "sms", "address": "+49 30 23125000"}],
            "notification_rules": [{"urgency": "high", "contact_method": "sms +49 30 23125000", "delay": "2m"}],
        }],
        "teams": [{"name": "web"}, {"name": "db"}],
        "schedules": [{"name": "primary", "time_zone": "UTC", "teams": ["web", "db"], "layers": [layer]}],
        "escalation_policies": [
            {"name": "Default", "teams": ["web"], "levels": [{"delay": "5m", "targets": [{"schedule": "primary"}]}]},
        ],
        "services": [{"name": "shop", "escalation_policy": "Default"}],
    })
}

fn write(account: Value) -> (String, Configuration) {
    terraform(serde_json::from_value(account).unwrap())
}

/// Returns the sample account with the field at `path` set to `value`. The field is added if it is missing.
fn account_with(path: &str, value: Value) -> Value {
    let mut account = account();
    let (parent, field) = path.rsplit_once('/').unwrap();
    account.pointer_mut(parent).unwrap()[field] = value;
    account
}

#[test]
fn generated_terraform_has_expected_resources_and_import_blocks() {
    let (main, rest) = write(account());
    for part in [
        "  contact_method {\n",
        "  country_code = 49\n  address = \"3023125000\"\n",
        "  role = \"user\"\n  description = \"\"\n  time_zone = \"Etc/UTC\"\n",
        "  time_zone = \"Etc/UTC\"\n  teams = sort([pagerduty_team.web.id, pagerduty_team.db.id])\n",
        "\"pagerduty_escalation_policy\" \"default\" {\n  name = \"default\"\n",
        "  to = pagerduty_escalation_policy.default\n  id = data.pagerduty_escalation_policy.default.id\n",
        "  for_each = try([local.present[\"ann@example.org\"]], [])\n  to = pagerduty_user.ann_example_org\n",
    ] {
        assert!(main.contains(part), "no `{part}` in:\n{main}");
    }
    assert!(!main.contains("data.pagerduty_service") && !main.contains("= null"), "{main}");
    let (other, _) = write(account_with("/services/0/name", json!("pd")));
    assert!(other.contains("  to = pagerduty_service.pd\n  id = data.pagerduty_service.pd.id\n"), "{other}");
    assert_eq!((rest.teams, rest.schedules, rest.escalation_policies), (None, None, None));
    assert_eq!(
        rest.users.unwrap()[0].time_zone.as_deref(),
        Some("Etc/UTC"),
        "the config file should not revert the user's time zone"
    );
}

#[test]
fn unsupported_schedule_is_exported_as_placeholder_and_config_file() {
    for (path, value, reason) in [
        ("time_zone", json!("Europe/Oslo"), Some("its time zone")),
        ("time_zone", json!("America/Argentina/Buenos_Aires"), None),
        ("layers", json!([]), Some("a schedule without layers")),
        ("layers/0/turn", json!("30m"), Some("shifts shorter than an hour")),
        ("layers/0/turn", json!("1h"), None),
        ("layers/0/rotation_start", json!("2026-01-05T09:00:07Z"), Some("times with seconds")),
        ("layers/0/end", json!("2036-01-05T09:00:07Z"), Some("times with seconds")),
        ("layers/0/start", json!("2026-01-05T09:00:07Z"), None),
        ("layers/0/working_days", json!(true), Some("shifts measured in working days")),
    ] {
        let (main, rest) = write(account_with(&format!("/schedules/0/{path}"), value));
        assert!(main.contains(reason.unwrap_or("name = \"week\"")), "{path}: {main}");
        assert_eq!([main.contains("ignore_changes = all"), rest.schedules.is_some()], [reason.is_some(); 2]);
        assert!(
            main.contains("id = pagerduty_schedule.primary.id"),
            "the escalation policy should still reference the schedule: {main}"
        );
    }
}

#[test]
fn unsupported_policy_and_its_services_stay_in_config_files() {
    for (path, value, is_written, is_in_file) in [
        ("name", json!("Dev & Ops"), false, true),
        ("name", json!("no\u{a0}break"), false, true),
        ("name", json!("Büro \"1\" 🔥"), true, false),
        ("teams", json!(["web", "db"]), false, true),
        ("levels/0/delay", json!("90s"), false, true),
        ("hand_off_always", json!(true), true, true),
    ] {
        let mut account = account_with(&format!("/escalation_policies/0/{path}"), value);
        account["services"][0]["escalation_policy"] = account["escalation_policies"][0]["name"].clone();
        let (main, rest) = write(account);
        let written = ["escalation_policy", "service"]
            .map(|kind| main.contains(&format!("resource \"pagerduty_{kind}\"")));
        assert_eq!((written, rest.escalation_policies.is_some()), ([is_written; 2], is_in_file), "{main}");
        assert_eq!(main.contains("\"shop\" is defined only in services.toml"), !is_written);
        assert!(rest.services.is_some());
    }
}

#[test]
fn settings_that_provider_would_reject_are_omitted() {
    for (path, value, absent) in [
        ("/users/0/time_zone", json!("Europe/Oslo"), "Oslo"),
        ("/users/0/contact_methods/0/address", json!("+49 030 23125000"), "user_contact_method"),
        ("/users/0/notification_rules/0/delay", json!("90s"), "user_notification_rule"),
        ("/users/0/notification_rules/0/on", json!("resolved"), "user_notification_rule"),
        ("/schedules/0/layers/0/restrictions/0/duration", json!("1d"), "restriction"),
    ] {
        let (main, _) = write(account_with(path, value));
        assert!(!main.contains(absent), "{path}: {main}");
    }
}

#[test]
fn interpolation_and_control_characters_are_escaped_in_strings() {
    for (text, expected) in [
        ("${a} %{b} $5 100%", r#""$${a} %%{b} $5 100%""#),
        ("$${a}", r#""\u0024$${a}""#),
        ("a\"\\\n\u{8}", r#""a\"\\\n\u0008""#),
    ] {
        assert_eq!(quoted(text), expected);
    }
}
