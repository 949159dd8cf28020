//! Properties that hold in whatever order three servers and the database merge their work.

use proptest::prelude::*;

use super::Outage;
use crate::incident::{EscalateReason, LogEntryKind};
use crate::user::Urgency;

proptest! {
    #[test]
    fn group_stays_acknowledged_while_it_is_open(
        before in prop::collection::vec("(a|b|c|db) (trigger [xyz]|ack x)", 1..6),
        after in prop::collection::vec("(a|b|c|db) resolve [xy]|a tells [bc]|b tells [ac]|c tells [ab]", 0..8),
        first in "[abc]",
    ) {
        let mut outage = Outage::new();
        outage.group_alerts();
        let steps = [before, after].concat().join("; ");
        outage.run(&format!("db trigger x; cut; {steps}; {first} recover; a recover; b recover; c recover"));
        let is_escalating = outage.incidents().contains("level");
        prop_assert!(!(is_escalating && steps.contains("ack")), "{}", outage.incidents());
    }

    #[test]
    fn response_to_any_duplicate_stops_the_escalation(
        before in prop::collection::vec("(a|b|c|db) trigger|a tells [bc]|b tells [ac]|c tells [ab]|[abc] tells db", 1..8),
        responder in "a|b|c|db",
        response in "ack|snooze",
        after in prop::collection::vec("(a|b|c|db) trigger|a tells [bc]|b tells [ac]|c tells [ab]|[abc] tells db", 0..5),
        first in "[abc]",
    ) {
        let mut outage = Outage::new();
        let steps = [before, vec![format!("{responder} {response}")], after].concat().join("; ");
        outage.run(&format!("cut; {steps}; {first} recover; a recover; b recover; c recover"));
        let mut entries = outage.world.state.incidents.values().flat_map(|incident| &incident.timeline);
        if entries.any(|entry| entry.what == LogEntryKind::Acknowledged) {
            let expected = if response == "ack" { "acknowledged" } else { "snoozed" };
            prop_assert!(outage.incidents().contains(expected), "{}", outage.incidents());
        }
    }

    #[test]
    fn critical_alert_keeps_its_urgency(
        steps in prop::collection::vec("(a|b|c|db) (warn|trigger|ack|snooze|escalate) [xy]|a tells [bc]|b tells [ac]|c tells [ab]", 1..10),
        first in "[abc]",
        is_grouped: bool,
    ) {
        let mut outage = Outage::new();
        outage.follow_severity();
        if is_grouped {
            outage.group_alerts();
        }
        let steps = steps.join("; ");
        outage.run(&format!("db warn x; cut; {steps}; {first} recover; a recover; b recover; c recover"));
        let state = &outage.world.state;
        for ((_, key), number) in &state.open_alerts {
            if steps.contains(&format!("trigger {key}")) {
                prop_assert_eq!(state.incidents[number].urgency, Urgency::High, "{}", outage.incidents());
            }
        }
    }

    #[test]
    fn recovery_is_quiet_if_nothing_triggers_after_a_resolve(
        before in prop::collection::vec("(a|b|c|db) (trigger|trigger|ack|snooze) [xyz]|a tells [bc]|b tells [ac]|c tells [ab]", 1..8),
        after in prop::collection::vec("(a|b|c|db) (resolve|resolve|ack) [xyz]|a tells [bc]|b tells [ac]|c tells [ab]", 0..8),
        first in "[abc]",
        is_grouped: bool,
        is_source_ordered: bool,
    ) {
        let mut outage = Outage::new();
        outage.is_source_ordered = is_source_ordered;
        if is_grouped {
            outage.group_alerts();
        }
        let steps = [before, after].concat().join("; ");
        outage.run(&format!("db trigger x; cut; {steps}; {first} recover; a recover; b recover; c recover"));
        prop_assert_eq!(outage.pages_in_recovery, 0, "{}", outage.incidents());
        let mut entries = outage.world.state.incidents.values().flat_map(|incident| &incident.timeline);
        let has_started_over = entries.any(|entry| {
            matches!(entry.what, LogEntryKind::Unacknowledged { .. } | LogEntryKind::Escalated { reason: EscalateReason::Reopened, .. })
        });
        prop_assert!(!has_started_over, "{}", outage.incidents());
    }

    #[test]
    fn no_note_or_later_trigger_is_lost(
        steps in prop::collection::vec("(a|b|c|db) (trigger|trigger|resolve|ack|close|note|timeout) [xy]|(a|b|c|db) (trigger|trigger|resolve|close|ack|snooze) x|(a tells [bc]|b tells [ac]|c tells [ab]|[abc] tells db)", 1..14),
        first in "[abc]",
        is_grouped: bool,
        is_source_ordered: bool,
    ) {
        let mut outage = Outage::new();
        outage.is_source_ordered = is_source_ordered;
        if is_grouped {
            outage.group_alerts();
        }
        outage.run(&format!("db trigger x; cut; {}; {first} recover; a recover; b recover; c recover", steps.join("; ")));
        let incidents = || outage.world.state.incidents.values();
        let is_note = |entry: &&crate::incident::LogEntry| matches!(entry.what, LogEntryKind::Annotated { .. });
        prop_assert_eq!(incidents().flat_map(|incident| &incident.timeline).filter(is_note).count(), outage.notes);
        for key in ["x", "y"] {
            let alerts = incidents().flat_map(|incident| &incident.alerts);
            let open = alerts.filter(|alert| alert.is_open() && alert.dedup_key.as_str() == key).count();
            let last = |action: &str| steps.iter().rposition(|step| step.contains(action));
            let must_be_open = last(&format!("trigger {key}")) > last(&format!("resolve {key}")).max(last("close"));
            let may_be_open = last(&format!("trigger {key}")) >= last(&format!("resolve {key}"));
            prop_assert!((usize::from(must_be_open)..=usize::from(may_be_open)).contains(&open), "{key} has {open} open alerts");
        }
    }
}
