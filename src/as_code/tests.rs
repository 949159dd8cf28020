//! In-memory tests of how configuration files are read and validated.
#![allow(clippy::unwrap_used, reason = "a test may fail")]

use serde_json::{Value, json};

use super::*;
use pd_base::ids::SystemIds;
use pd_wire::configuration;

#[test]
fn file_has_one_section_per_exported_object_kind() {
    let listed: Vec<Kind> = configuration::kinds().map(|(kind, _)| kind).collect();
    let exported: Vec<Kind> = Kind::ALL.iter().copied().filter(|kind| section(*kind).is_some()).collect();
    assert_eq!(listed, exported);
}

fn read_summary(file: Value) -> String {
    let state = State::default();
    let keyring = Keyring::new([7; 32]);
    let priorities = BTreeMap::from([("P1".to_owned(), "P000001".parse::<PriorityId>().unwrap())]);
    let cx = ConfigContext {
        team: None,
        only: None,
        state: &state,
        keyring: &keyring,
        ids: &SystemIds,
        priorities: &priorities,
        address_rules: &pd_channels::AddressRules::default(),
        now: Timestamp::from_millis(1_767_225_600_000),
    };
    match read(cx, serde_json::from_value(file).unwrap()) {
        Ok(read) => format!("{}; {}", read.names.join(", "), read.notes.join(", ")),
        Err(errors) => errors.join("; "),
    }
}

#[test]
fn objects_are_read_in_dependency_order() {
    let file = json!({
        "maintenance_windows": [{"description": "w", "services": ["s"], "end": "2027-01-01T00:00:00Z"}],
        "event_rules": [],
        "heartbeats": [{"name": "h", "service": "s", "period": "1h"}],
        "services": [{"name": "s", "escalation_policy": "p"}],
        "escalation_policies": [{"name": "p", "levels": [{"delay": "5m", "targets": [{"schedule": "c"}]}]}],
        "teams": [{"name": "t", "members": [{"user": "ann@example.org"}]}],
        "schedules": [{"name": "c", "time_zone": "UTC", "layers": []}],
        "users": [{"email": "ann@example.org", "name": "Ann"}],
    });
    assert_eq!(
        read_summary(file),
        "users[\"ann@example.org\"], teams[\"t\"], schedules[\"c\"], escalation_policies[\"p\"], services[\"s\"], heartbeats[\"h\"], event_rules, \
         maintenance_windows[\"w\"]; "
    );
}

#[test]
fn all_errors_are_reported_together() {
    let file = json!({
        "users": [{"email": "ann", "name": "Ann"}],
        "services": [{"name": "s", "escalation_policy": "p", "urgency": "x", "auto_pause": "y", "urgency_at_end": "z"}],
    });
    let errors = read_summary(file);
    for part in [
        "users[0].email",
        "services[\"s\"].urgency:",
        "services[\"s\"].auto_pause",
        "services[\"s\"].urgency_at_end",
    ] {
        assert!(errors.contains(part), "{part}: {errors}");
    }
}
