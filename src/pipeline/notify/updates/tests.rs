//! Tests for detecting outdated messages, and for the content of updated messages.
#![expect(clippy::unwrap_used, reason = "tests")]

use serde_json::{Value, json};

use super::*;

const USER: &str = "PANN001";

/// Builds an incident whose timeline records messages with these receipts.
fn incident(number: u64, status: &Value, by: &Value, receipts: &[&str]) -> Arc<Incident> {
    let at = 1_767_225_600_000_i64;
    let sent = |receipt: &&str| {
        json!({"at": at, "agent": "account", "what": {"notified": {
            "user": USER, "channel": "slack", "contact_method": "PMETHOD", "outcome": {"sent": {"receipt": receipt}},
        }}})
    };
    let acknowledgements = if *status == "acknowledged" { json!([{"by": by, "at": at}]) } else { json!([]) };
    let incident = json!({
        "number": number, "title": "disk full", "service": "PSERVIC", "urgency": "high", "policy": "PPOLICY",
        "status": status, "created_at": at, "updated_at": at, "status_changed_at": at, "status_changed_by": by,
        "assignments": [], "acknowledgements": acknowledgements, "escalation": {"level": 1, "round": 0}, "alerts": [],
        "timeline": receipts.iter().map(sent).collect::<Vec<_>>(), "revision": 1,
    });
    Arc::new(serde_json::from_value(incident).unwrap())
}

fn state(incidents: &[&Arc<Incident>]) -> State {
    State {
        incidents: incidents.iter().map(|incident| (incident.number, Arc::clone(incident))).collect(),
        ..State::default()
    }
}

#[test]
fn visible_incident_change_marks_its_messages_outdated() {
    let triggered = json!("triggered");
    let acknowledged = json!("acknowledged");
    let ann = json!({"user": USER});
    let account = json!("account");
    let other = incident(2, &triggered, &account, &["d:2"]);
    let new = incident(1, &triggered, &account, &[]);
    let sent = incident(1, &triggered, &account, &["d:1"]);
    let sent_again = incident(1, &triggered, &account, &["d:1", "d:3"]);
    let acked = incident(1, &acknowledged, &ann, &["d:1"]);
    let acked_while_resending = incident(1, &acknowledged, &ann, &["d:1", "d:3"]);
    let acked_before_sending = incident(1, &acknowledged, &ann, &[]);
    for (what, old, new, expected) in [
        ("an unchanged incident outdates no messages", &sent, &sent, &[][..]),
        ("sending the first message outdates no messages", &new, &sent, &[]),
        ("sending a second message outdates no messages", &sent, &sent_again, &[]),
        ("an acknowledgment outdates the sent message", &sent, &acked, &["d:1"]),
        (
            "a resend recorded after an acknowledgment outdates both messages",
            &acked,
            &acked_while_resending,
            &["d:1", "d:3"],
        ),
        ("a message recorded after an acknowledgment is outdated", &acked_before_sending, &acked, &["d:1"]),
    ] {
        let found = outdated(&state(&[old, &other]), &state(&[new, &other]));
        let found: Vec<_> = found.iter().map(|(_, receipt)| &**receipt).collect();
        assert_eq!(found, expected, "{what}");
    }
}

#[test]
fn only_recent_message_updates_are_resent_at_startup() {
    let triggered = json!("triggered");
    let account = json!("account");
    let latest = incident(1, &triggered, &account, &["d:1"]);
    let mut earlier = (*incident(2, &triggered, &account, &["d:2"])).clone();
    earlier.status_changed_at = earlier.status_changed_at.minus(STARTUP_REPEAT_WINDOW);
    let found = outdated(&State::default(), &state(&[&latest, &Arc::new(earlier)]));
    assert_eq!(found, [(Channel::Slack, Arc::from("d:1"))]);
}

#[test]
fn bundled_message_is_tracked_once_with_all_its_incidents() {
    let triggered = json!("triggered");
    let account = json!("account");
    let one = incident(1, &triggered, &account, &["d:1"]);
    let two = incident(2, &triggered, &account, &["d:1", "d:2"]);
    let sent = sent_messages(&state(&[&one, &two]));
    let numbers = |key: &str| {
        sent[&(Channel::Slack, Arc::from(key))].incidents.iter().map(|n| n.get()).collect::<Vec<_>>()
    };
    assert_eq!((numbers("d:1"), numbers("d:2")), (vec![1, 2], vec![2]));
}

#[test]
fn status_describes_how_an_incident_was_resolved() {
    let resolved = |reason: Value| json!({"resolved": {"at": 1_767_225_600_000_i64, "reason": reason}});
    let account = json!("account");
    for (status, expected) in [
        (json!("triggered"), None),
        (resolved(json!("alerts_resolved")), Some("resolved by the alert source")),
        (resolved(json!({"merged": {"into": 7}})), Some("merged into #7")),
        (resolved(json!("heartbeat_returned")), Some("resolved: the heartbeat recovered")),
        // The incident was resolved by a user who has since been removed.
        (resolved(json!("requested")), None),
    ] {
        let incident = incident(1, &status, &account, &[]);
        assert_eq!(explanation::status(&State::default(), &incident).as_deref(), expected, "{status}");
    }
}
