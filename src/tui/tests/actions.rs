//! Tests for actions: sending them immediately, confirming bulk actions, undoing them, and denying them in
//! read-only mode.

use super::*;
use crate::model::action_queue::Operation;

fn numbers(action: &QueuedAction) -> Vec<u64> {
    action.targets.iter().map(|target| target.number).collect()
}

fn respond(tui: &mut Harness, action: &QueuedAction, outcome: Outcome) {
    tui.send(Message::ActionResult { ticket: action.ticket, outcome });
}

#[test]
fn acknowledging_a_single_incident_needs_no_confirmation() {
    let mut tui = Harness::new(80, 24);
    tui.press("ja");
    let actions = tui.actions();
    assert_eq!(
        (actions.len(), &actions[0].action, numbers(&actions[0])),
        (1, &Operation::Acknowledge, vec![4])
    );
    assert_eq!(actions[0].key, "00000000000000000000000000000001");
    tui.assert_shows("◜●T");
    tui.wait(1);
    tui.assert_shows("◝●T");
    tui.confirm(&actions[0]);
    tui.assert_shows("acknowledged #4 (z to undo)");
    tui.assert_not_shown("◝");
}

#[test]
fn bulk_acknowledge_is_confirmed_by_second_keypress() {
    let mut tui = Harness::new(80, 24);
    tui.press("/-l urgency=high<enter><ctrl-a>a");
    tui.assert_shows("acknowledge #5, #4, #1? a or y: yes, n: no");
    assert!(tui.actions().is_empty());
    tui.press("a");
    let actions = tui.actions();
    assert_eq!(numbers(&actions[0]), [5, 4, 1], "already acknowledged incidents should be excluded");
    assert!(tui.model.list.selected.is_empty());
}

#[test]
fn large_selection_is_split_into_sequential_requests() {
    let mut tui = Harness::empty(80, 24);
    tui.send_hello(false);
    for number in 1..=600 {
        tui.change(event("incident", &incident(number, "triggered", "high", "x", "web", "ann", 1)));
    }
    tui.change(Change::Synced);
    tui.press("<ctrl-a>aa");
    let mut sizes = Vec::new();
    while let Some(action) = tui.actions().pop() {
        sizes.push(action.targets.len());
        tui.confirm(&action);
    }
    assert_eq!(sizes, [250, 250, 100]);
    tui.assert_shows("acknowledged 600 incidents");
}

#[test]
fn resolve_is_sent_only_after_confirmation() {
    let mut tui = Harness::new(80, 24);
    tui.press("rn");
    assert!(tui.actions().is_empty() && tui.model.overlay.is_none());
    tui.press("rx<esc>");
    assert!(tui.actions().is_empty() && tui.model.overlay.is_none());
    tui.press("r<enter>");
    assert_eq!(tui.actions()[0].action, Operation::Resolve);
}

#[test]
fn escalate_is_sent_only_after_confirmation() {
    let mut tui = Harness::new(80, 24);
    tui.press("e");
    tui.assert_shows("escalate #5 to level 2? e or y: yes, n: no");
    tui.press("n");
    assert!(tui.actions().is_empty() && tui.model.overlay.is_none());
    tui.press("ee");
    let action = tui.actions().remove(0);
    assert_eq!(action.action, Operation::Escalate);
}

#[test]
fn escalating_from_last_level_opens_assign_dialog() {
    let mut tui = Harness::new(80, 24);
    let mut last = incident(5, "triggered", "high", "backlog grows", "queue", "ann", 3);
    last["incident"]["escalation_levels"] = json!(1);
    tui.change(event("incident", &last));
    tui.press("e");
    tui.assert_shows("cannot escalate #5 further");
    tui.offer(&[(ChoiceKind::User, "bob")]);
    tui.press("<enter>");
    assert!(matches!(tui.actions()[0].action, Operation::AssignUsers(_)));
}

#[test]
fn acknowledged_incident_is_not_acknowledged_again() {
    let mut tui = Harness::new(80, 24);
    tui.press("Gka");
    tui.assert_shows("#2 is already acknowledged by bob");
    assert!(tui.actions().is_empty());
}

#[test]
fn snooze_uses_selected_or_typed_duration() {
    for (keys, seconds) in
        [("s<enter>", 900), ("s<down><down><enter>", 3600), ("s90m<enter>", 5400), ("s8h<enter>", 28_800)]
    {
        let mut tui = Harness::new(80, 24);
        tui.press(keys);
        assert_eq!(tui.actions()[0].action, Operation::Snooze(seconds), "{keys}");
    }
    let mut tui = Harness::new(80, 24);
    tui.press("s9d<enter>");
    tui.assert_shows("expected 1s to 7d");
    assert!(tui.actions().is_empty());
}

#[test]
fn incident_can_be_assigned_to_users_or_escalation_policy() {
    for (keys, operation) in [
        ("<enter>", Operation::AssignUsers(vec![named("ann")])),
        ("bo<enter>", Operation::AssignUsers(vec![named("bob")])),
        ("<tab><tab><enter>", Operation::AssignUsers(vec![named("ann"), named("bob")])),
        ("data<enter>", Operation::AssignPolicy(named("database"))),
    ] {
        let mut tui = Harness::new(80, 24);
        tui.press("A");
        tui.offer(&[(ChoiceKind::User, "ann"), (ChoiceKind::User, "bob"), (ChoiceKind::Policy, "database")]);
        tui.press(keys);
        assert_eq!(tui.actions()[0].action, operation, "{keys}");
    }
    let mut tui = Harness::new(80, 24);
    tui.press("A");
    tui.send(Message::Choices {
        kinds: &[ChoiceKind::User, ChoiceKind::Policy],
        result: Err("not found".into()),
    });
    tui.assert_shows("cannot list users: not found");
}

#[test]
fn selected_incidents_merge_into_incident_under_cursor() {
    let mut tui = Harness::new(80, 24);
    tui.press("m");
    tui.assert_shows("press Space to select incidents");
    tui.press("  m");
    tui.assert_shows("merge #5, #4 into #1?");
    tui.press("m");
    let actions = tui.actions();
    assert!(matches!(&actions[0].action, Operation::Merge(into) if into.number == 1));
    assert_eq!(numbers(&actions[0]), [5, 4]);
}

#[test]
fn note_from_editor_is_sent_unless_empty() {
    let mut tui = Harness::new(80, 24);
    tui.press("n");
    let Some(Command::EditNote { targets, about }) = tui.commands.pop() else { panic!("no editor") };
    assert!(about.starts_with("#5 "));
    tui.send(Message::NoteWritten { targets: targets.clone(), text: Ok(None) });
    tui.assert_shows("empty note discarded");
    tui.send(Message::NoteWritten { targets, text: Ok(Some("restarted it".into())) });
    assert_eq!(tui.actions()[0].action, Operation::Note("restarted it".into()));
}

#[test]
fn undo_shows_result_from_server() {
    let mut tui = Harness::new(80, 24);
    tui.press("a");
    let action = tui.actions().remove(0);
    tui.confirm(&action);
    tui.press("z");
    let undo = tui.actions().remove(0);
    assert_eq!(undo.action, Operation::Undo);
    respond(&mut tui, &undo, Outcome::Done(Receipt::Undone("undid the acknowledgment of #5".into())));
    tui.assert_shows("undid the acknowledgment of #5");
    tui.press("z");
    let undo = tui.actions().remove(0);
    respond(&mut tui, &undo, Outcome::Failed("there is nothing to undo".into()));
    tui.assert_shows("! cannot undo the last action: there is nothing to undo");
}

#[test]
fn read_only_mode_disables_all_actions() {
    let mut tui = Harness::new(80, 24);
    tui.model.settings.read_only = true;
    tui.assert_shows("read-only: actions are disabled");
    for key in [
        "a", "r", "e", "A", "s", "n", "m", "z", "p", "i", "J", "D", "L", "b", "u", "t", "P", "O", "c", "C",
        "N",
    ] {
        tui.press(key);
        tui.assert_shows("! read-only");
        assert!(
            tui.commands
                .iter()
                .all(|command| !matches!(command, Command::SendAction(_) | Command::EditNote { .. })),
            "{key}"
        );
        assert!(tui.model.overlay.is_none(), "{key}");
    }
    tui.assert_not_shown(" ack ");
    let mut tui = Harness::new(80, 24);
    tui.change(Change::Hello(Hello { resumed: true, may_act: false, ..Hello::default() }));
    tui.press("a");
    tui.assert_shows("read-only token");
    assert!(tui.actions().is_empty());
}

#[test]
fn failed_action_replaces_spinner_with_error() {
    let mut tui = Harness::new(80, 24);
    tui.press("ee");
    let action = tui.actions().remove(0);
    respond(&mut tui, &action, Outcome::Failed("there is no level 2".into()));
    tui.assert_shows("! cannot escalate #5 to level 2: there is no level 2");
    tui.assert_not_shown("◜");
    tui.wait(30);
    tui.assert_not_shown("there is no level 2");
}

#[test]
fn shortcuts_can_copy_an_identifier_or_open_the_browser() {
    for (keys, text) in [
        ("yi", "Q0000000000005"),
        ("yn", "5"),
        ("yu", "https://pd.example.com/i/5"),
        ("yk", "key-5"),
        ("y<down><enter>", "5"),
    ] {
        let mut tui = Harness::new(80, 24);
        tui.press(keys);
        assert_eq!(tui.commands.pop(), Some(Command::Copy(text.into())), "{keys}");
    }
    let mut tui = Harness::new(80, 24);
    tui.press("o");
    assert_eq!(tui.commands.pop(), Some(Command::OpenBrowser("https://pd.example.com/i/5".into())));
}

#[test]
fn pasted_text_never_triggers_actions() {
    let mut tui = Harness::new(80, 24);
    tui.send(Message::Paste("aaar\n".into()));
    assert!(tui.actions().is_empty() && tui.model.overlay.is_none());
    tui.press("/");
    tui.send(Message::Paste("di\x1bsk".into()));
    assert!(tui.model.filter().text().starts_with("di"));
}

#[test]
fn partly_denied_action_reports_changed_and_denied_incidents() {
    let mut tui = Harness::new(160, 24);
    let action = tui.press("<ctrl-a>ry").actions().remove(0);
    let (first, others) = action.targets.split_first().unwrap();
    let receipt = Receipt::Incidents(vec![tui.model.data.incidents[&first.number].clone()]);
    let deny = |number| crate::model::action_queue::Denial { number, reason: "ask team payments".to_owned() };
    let denials = others.iter().map(|target| deny(target.number)).collect();
    respond(&mut tui, &action, Outcome::PartlyDenied(Box::new(receipt), denials));
    let expected =
        format!("! resolved #{}; {} incidents denied: ask team payments", first.number, others.len());
    assert!(tui.screen().contains(&expected), "{}", tui.screen());
}
