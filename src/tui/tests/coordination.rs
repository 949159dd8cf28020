//! Tests for the incident coordination dialogs and the messages that report their results.

use super::*;
use crate::message::Hint;
use crate::model::Operation;
use crate::model::form::TextPurpose;
use crate::model::incident::Responder;

/// Completes the pending action with `receipt` and returns the action's operation.
fn complete(tui: &mut Harness, receipt: Receipt) -> Operation {
    let queued = tui.actions().remove(0);
    tui.send(Message::ActionResult { ticket: queued.ticket, outcome: Outcome::Done(receipt) });
    queued.action
}

/// Returns a receipt that contains incident 5 with the given fields replaced.
fn changed(fields: Value) -> Receipt {
    let mut value = sample_incidents().remove(4);
    for (name, field) in fields.as_object().unwrap() {
        value["incident"][name] = field.clone();
    }
    Receipt::Incidents(vec![read(&value)])
}

fn offer_users(tui: &mut Harness) -> &mut Harness {
    tui.offer(&[(ChoiceKind::User, "bob"), (ChoiceKind::User, "ann"), (ChoiceKind::User, "carol")])
}

fn pending(name: &str) -> Value {
    let user = json!({"id": format!("P{}", name.to_uppercase()), "summary": name});
    json!({"state": "pending", "user": user, "requester": {"summary": "dan"}, "message": "check the replica"})
}

#[test]
fn priority_can_be_set_and_removed() {
    let mut tui = Harness::new(80, 24);
    let priorities = [(ChoiceKind::Priority, "P1"), (ChoiceKind::Priority, "P2")];
    tui.press("p2").offer(&priorities).press("<enter>");
    let sent = complete(&mut tui, changed(json!({"priority": {"name": "P2"}})));
    assert_eq!(sent, Operation::SetPriority(Some(named("P2"))));
    tui.assert_shows("set the priority of #5 to P2");
    tui.press("p").offer(&priorities).press("none<enter>");
    assert_eq!(complete(&mut tui, changed(json!({}))), Operation::SetPriority(None));
    tui.assert_shows("removed the priority of #5");
}

#[test]
fn incident_lead_defaults_to_current_user() {
    let bob = json!({"id": "PBOB", "summary": "bob"});
    for (fields, message) in [
        (json!({"lead": {"summary": "ann"}}), "ann is the lead of #5"),
        (
            json!({"lead": bob, "incidents_responders": [pending("bob")]}),
            "has not accepted the responder request",
        ),
        (json!({}), "! #5 has no lead; this server does not support incident leads"),
    ] {
        let mut tui = Harness::new(100, 24);
        offer_users(tui.press("L")).press("<enter>");
        assert_eq!(complete(&mut tui, changed(fields)), Operation::SetLead(Some(named("ann"))));
        tui.assert_shows(message);
    }
}

#[test]
fn conference_bridge_is_validated_before_submission() {
    let mut tui = Harness::new(80, 24);
    tui.press("bthe big room<enter>").assert_shows("is not a URL or a phone number");
    tui.press("<ctrl-u>meet.example.org/x<enter>");
    let sent = complete(
        &mut tui,
        changed(json!({"conference_bridge": {"conference_url": "https://meet.example.org/x"}})),
    );
    assert!(matches!(sent, Operation::SetBridge(Some(_))));
    tui.assert_shows("bridge for #5: https://meet.example.org/x");
}

#[test]
fn rename_prompt_is_prefilled_with_title() {
    let mut tui = Harness::new(80, 24);
    tui.press("jt in the EU<enter>");
    assert_eq!(tui.actions()[0].action, Operation::Rename("checkout is returning 500s in the EU".into()));
    tui.press("t<ctrl-u><enter>").assert_shows("the title cannot be empty");
}

#[test]
fn status_update_result_shows_who_was_notified() {
    let recipient = |name: &str| json!({"user": {"summary": name}, "destinations": [{"channel": "email", "address": format!("{name}@example.org")}]});
    for (recipients, message) in [
        (
            Some(json!({"users": [recipient("sue"), recipient("tom")], "team_channels": ["ops"]})),
            "tom@example.org)",
        ),
        (Some(json!({})), "! posted a status update on #5; nobody was notified"),
        (
            Some(json!({"team_channels": ["ops"], "unreachable_users": [{"summary": "sue"}]})),
            "method for sue",
        ),
        (None, " posted a status update on #5  "),
    ] {
        let mut tui = Harness::new(80, 24);
        tui.press("u<enter>").assert_shows("the message cannot be empty");
        tui.press("rolling back<enter>");
        let sent = complete(&mut tui, Receipt::StatusUpdate(recipients.as_ref().map(wire)));
        assert_eq!(sent, Operation::StatusUpdate("rolling back".into()));
        tui.assert_shows(message);
    }
}

#[test]
fn draft_is_kept_when_status_update_is_rejected() {
    let mut tui = Harness::new(80, 24);
    tui.press("urolling back<enter>");
    let ticket = tui.actions().remove(0).ticket;
    tui.send(Message::ActionResult { ticket, outcome: Outcome::Failed("too many updates".into()) });
    tui.assert_shows("too many updates");
    tui.press(" now<enter>");
    assert_eq!(tui.actions()[0].action, Operation::StatusUpdate("rolling back now".into()));
}

#[test]
fn status_update_shows_its_audience_before_it_is_sent() {
    let mut tui = Harness::new(80, 24);
    let Some(Command::Hint(purpose)) = tui.press("u").commands.pop() else { panic!("no request") };
    tui.send(Message::Hint { purpose, hint: Hint::Audience(wire(&json!({"team_channels": ["ops"]}))) });
    tui.send(Message::Paste("We found the cause and are rolling back. ".repeat(6)));
    insta::assert_snapshot!("update_80x24", tui.screen());
}

#[test]
fn several_responders_are_requested_in_one_action() {
    let mut tui = Harness::new(120, 24);
    offer_users(tui.press("i")).press("bob<tab>car<tab><enter>");
    tui.assert_shows("ask bob, carol to help with #5");
    tui.press("<enter>");
    let receipt_for = |names: &[&str]| {
        let recipients = json!({
            "users": [{"user": pending("bob")["user"], "destinations": [{"channel": "SMS", "address": "+1 555 0100"}]}],
            "unreachable_users": [pending("carol")["user"], pending("dan")["user"]],
        });
        Receipt::Responders {
            responders: names.iter().map(|name| Responder::read(&wire(&pending(name)))).collect(),
            recipients: Some(wire(&recipients)),
        }
    };
    complete(&mut tui, receipt_for(&["bob", "carol"]));
    tui.assert_shows("asked bob, carol to help with #5; paging bob (SMS +1 555 0100)");
    tui.assert_shows("no working contact method for carol ");

    let mut value = sample_incidents().remove(4);
    value["incident"]["incidents_responders"] = json!([pending("bob")]);
    tui.change(event("incident", &value));
    offer_users(tui.press("i")).press("<enter><enter>");
    complete(&mut tui, receipt_for(&["bob"]));
    tui.assert_shows("nobody was paged");
}

#[test]
fn responder_request_can_be_accepted_or_declined() {
    for (key, joins, message) in
        [("J", true, "joined #2 as a responder"), ("D", false, "declined to help with #2")]
    {
        let mut tui = Harness::new(80, 24);
        tui.press(key).assert_shows("you have no responder request");
        let mut value = sample_incidents().remove(1);
        value["incident"]["incidents_responders"] = json!([pending("ann")]);
        tui.change(event("incident", &value));
        tui.assert_shows("dan needs you on #2: check the replica (J join, D decline)");
        assert_eq!(complete(tui.press(key), Receipt::Replied { joins }), Operation::Reply { joins });
        tui.assert_shows(message);
        tui.change(event("incident", &sample_incidents()[1]));
        tui.assert_not_shown("needs you");
    }
}

#[test]
fn paging_unreachable_user_shows_warning() {
    let mut tui = Harness::new(160, 24);
    offer_users(tui.press("3P")).press("bob<enter>the replica is stuck<enter>");
    let incident = Box::new(read(&incident(6, "triggered", "high", "x", "database", "carol", 0)));
    let recipients =
        wire(&json!({"users": [{"user": {"summary": "carol"}, "destinations": [{"channel": "SMS"}]}]}));
    complete(&mut tui, Receipt::Page { incident, recipients });
    tui.assert_shows("! opened #6 on service database; paging carol (SMS); bob cannot be reached");
}

#[test]
fn each_shift_action_prompts_for_a_schedule() {
    let schedule = || named("primary");
    for (key, rest, expected) in [
        (
            "O",
            "90m<enter>",
            Operation::Override { schedule: schedule(), user_id: "PANN".into(), seconds: 5400 },
        ),
        ("c", "dentist<enter>", Operation::RequestCover { schedule: schedule(), note: "dentist".into() }),
        (
            "N",
            "all quiet<enter>",
            Operation::SetHandoffNote { schedule: schedule(), text: "all quiet".into() },
        ),
    ] {
        let mut tui = Harness::new(80, 24);
        tui.press(key).offer(&[(ChoiceKind::Schedule, "primary")]).press("<enter>").press(rest);
        assert_eq!(tui.actions()[0].action, expected);
    }
}

#[test]
fn removing_a_handoff_note_needs_confirmation() {
    let mut tui = Harness::new(80, 24);
    tui.press("N").offer(&[(ChoiceKind::Schedule, "primary")]).press("<enter>");
    let note =
        crate::model::incident::Post { author: "bob".into(), at: NOW, text: "db-2 is rebuilding".into() };
    tui.send(Message::Hint {
        purpose: TextPurpose::HandoffNote(named("primary")),
        hint: Hint::HandoffNote(Some(note)),
    });
    tui.assert_shows("Replaces the note from bob (12:01): db-2 is rebuilding");
    tui.press("<enter>").assert_shows("remove the handoff note for primary?");
    assert!(tui.actions().is_empty());
}

#[test]
fn options_that_arrive_after_dialog_closes_are_ignored() {
    let mut tui = Harness::new(80, 24);
    tui.press("p<esc>C");
    let priorities = vec![Choice::new(ChoiceKind::Priority, named("P1"))];
    tui.send(Message::Choices { kinds: &[ChoiceKind::Priority], result: Ok(priorities) });
    tui.assert_not_shown("P1");
    tui.offer(&[]).assert_shows("there are no open cover requests");
}

#[test]
fn read_only_mode_allows_viewing_and_saving_postmortem() {
    let mut tui = Harness::new(80, 24);
    tui.model.settings.read_only = true;
    tui.press("w");
    let markdown = format!("# Postmortem\n{}## Root cause", "line\n".repeat(50));
    tui.send(Message::Postmortem { number: 5, result: Ok(markdown.clone()) });
    tui.assert_shows("# Postmortem");
    tui.press("G").assert_shows("## Root cause");
    assert_eq!(tui.press("w").commands.pop(), Some(Command::SavePostmortem { number: 5, markdown }));
}

#[test]
fn action_messages_reflect_server_response() {
    let carol = json!([{"assignee": {"id": "PCAROL", "summary": "carol"}}]);
    for (keys, fields, message) in [
        ("a", json!({"status": "resolved"}), "#5: already resolved, nothing changed  "),
        (
            "ee",
            json!({"current_escalation_level": 3, "assignments": carol}),
            "escalated #5 to level 3; paging carol",
        ),
        ("ee", json!({"current_escalation_level": 2}), "! escalated #5 to level 2; nobody was paged"),
        (
            "s<enter>",
            json!({"status": "acknowledged", "snoozed_until": "2026-01-05T12:16:00Z"}),
            "snoozed #5 until 12:16",
        ),
    ] {
        let mut tui = Harness::new(80, 24);
        complete(tui.press(keys), changed(fields));
        tui.assert_shows(message);
    }
}
