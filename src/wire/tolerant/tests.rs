//! Tests for parsing sparse responses and responses from other servers.
#![allow(clippy::unwrap_used, reason = "tests")]

use serde_json::json;

use super::*;
use crate::rest::alert::Alert;
use crate::rest::escalation_policy::{EscalationPolicy, TargetLink};
use crate::rest::event_rule::EventRule;
use crate::rest::incident::{Incident, IncidentStatus, IncidentUpdate};
use crate::rest::service::Service;
use crate::rest::*;
use crate::status::Status;
use crate::webhook;

#[test]
fn missing_null_and_mistyped_fields_are_tolerated() {
    fn check<T: Serialize + DeserializeOwned + Default + PartialEq + fmt::Debug>() {
        assert_eq!(read::<T>(&json!({})).unwrap(), T::default());
        let Value::Object(fields) = json!(T::default()) else { panic!("no object") };
        for name in fields.keys() {
            assert_eq!(read::<T>(&json!({name: null})).unwrap(), T::default(), "{name}");
        }
        for name in fields.keys().filter(|name| !reference::HEAD.contains(&name.as_str())) {
            for other in [json!("x"), json!(-1.5), json!([{}]), json!({"x": 1})] {
                assert!(read::<T>(&json!({name: other})).is_ok(), "{name}: {other}");
            }
        }
    }
    check::<Alert>();
    check::<EscalationPolicy>();
    check::<EventRule>();
    check::<Incident>();
    check::<Service>();
    check::<Status>();
    check::<change_event::ChangeEvent>();
    check::<contact_method::ContactMethod>();
    check::<feed::Calendar>();
    check::<forward::Forward>();
    check::<heartbeat::Heartbeat>();
    check::<integration::Integration>();
    check::<log_entry::LogEntry>();
    check::<maintenance_window::MaintenanceWindow>();
    check::<notification_rule::NotificationRule>();
    check::<oncall::Oncall>();
    check::<schedule::Schedule>();
    check::<team::Team>();
    check::<team_channel::TeamChannel>();
    check::<token::Token>();
    check::<undo::Undo>();
    check::<user::User>();
    check::<webhook::Subscription>();
}

#[test]
fn unknown_enum_value_is_accepted_only_in_responses() {
    let json = json!({"status": "resolved", "urgency": "utmost"});
    let incident: Incident = read(&json).unwrap();
    assert_eq!(incident.status, IncidentStatus::Resolved);
    assert_eq!((incident.urgency.known(), incident.urgency.as_str()), (None, "utmost"));
    assert!(IncidentUpdate::deserialize(&json).is_err());
}

#[test]
fn unknown_nested_values_do_not_discard_other_fields() {
    let rule: EventRule = read(&json!({"name": "a", "new": 1, "actions": {"drop": true, "new": 1}})).unwrap();
    assert!(rule.actions.drop);
    let service = json!({"name": "db", "incident_urgency_rule": {"type": "constant", "urgency": "utmost"}});
    assert_eq!(read::<Service>(&service).unwrap().name, "db");
}

#[test]
fn reference_with_extra_fields_is_parsed_as_full_object() {
    let incident: Incident = read(&json!({
        "service": {"id": "P1", "summary": "db", "name": "db", "description": null},
        "escalation_policy": {"id": "P2", "type": "escalation_policy_reference", "summary": "default"},
    }))
    .unwrap();
    assert_eq!(incident.service.object().unwrap().name, "db");
    assert_eq!((incident.escalation_policy.object(), incident.escalation_policy.name()), (None, "default"));

    let targets = json!([{"type": "schedule", "name": "a"}, {"type": "user", "name": "b"}, {"id": "P3"}]);
    let targets: Vec<TargetLink> = read(&targets).unwrap();
    assert!(matches!(targets[..], [TargetLink::Schedule(_), TargetLink::User(_), TargetLink::Reference(_)]));
}

#[test]
fn nulls_in_alert_details_are_preserved() {
    let details = json!({"a": null, "b": [null]});
    assert_eq!(read::<Alert>(&json!({"body": {"details": details}})).unwrap().body.details, Some(details));
}
