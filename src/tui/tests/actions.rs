//! Actions: sent at once, confirmed when they affect many incidents, undone, refused when read-only.

use super::*;
use crate::model::action_queue::Operation;

fn numbers(act: &QueuedAction) -> Vec<u64> {
    act.targets.iter().map(|it| it.number).collect()
}

fn respond(world: &mut Harness, act: &QueuedAction, outcome: Outcome) {
    world.send(Message::ActionResult { ticket: act.ticket, outcome });
}

#[test]
fn one_is_acknowledged_at_once_and_marked_until_it_is_done() {
    let mut world = Harness::new(80, 24);
    world.press("ja");
    let acts = world.actions();
    assert_eq!((acts.len(), &acts[0].action, numbers(&acts[0])), (1, &Operation::Acknowledge, vec![4]));
    assert_eq!(acts[0].key, "00000000000000000000000000000001");
    world.assert_shows("◜●T");
    world.wait(1);
    world.assert_shows("◝●T");
    world.confirm(&acts[0]);
    world.assert_shows("acknowledged #4 (z to undo)");
    world.assert_not_shown("◝");
}

#[test]
fn a_storm_is_acknowledged_with_two_keys() {
    let mut world = Harness::new(80, 24);
    world.press("/-l urgency=high<enter><ctrl-a>a");
    world.assert_shows("acknowledge #5, #4, #1? a or y: yes, n: no");
    assert!(world.actions().is_empty());
    world.press("a");
    let acts = world.actions();
    assert_eq!(numbers(&acts[0]), [5, 4, 1], "what is already acknowledged is left out");
    assert!(world.model.list.selected.is_empty());
}

#[test]
fn many_go_in_several_requests_one_after_the_other() {
    let mut world = Harness::empty(80, 24);
    world.send_hello(false);
    for number in 1..=600 {
        world.change(event("incident", &incident(number, "triggered", "high", "x", "web", "ann", 1)));
    }
    world.change(Change::Synced);
    world.press("<ctrl-a>aa");
    let mut sizes = Vec::new();
    while let Some(act) = world.actions().pop() {
        sizes.push(act.targets.len());
        world.confirm(&act);
    }
    assert_eq!(sizes, [250, 250, 100]);
    world.assert_shows("acknowledged 600 incidents");
}

#[test]
fn a_resolve_is_confirmed_and_no_is_no() {
    let mut world = Harness::new(80, 24);
    world.press("rn");
    assert!(world.actions().is_empty() && world.model.overlay.is_none());
    world.press("rx<esc>");
    assert!(world.actions().is_empty() && world.model.overlay.is_none());
    world.press("r<enter>");
    assert_eq!(world.actions()[0].action, Operation::Resolve);
}

#[test]
fn the_next_level_is_paged_only_if_it_is_meant() {
    let mut world = Harness::new(80, 24);
    world.press("e");
    world.assert_shows("escalate #5 to level 2? e or y: yes, n: no");
    world.press("n");
    assert!(world.actions().is_empty() && world.model.overlay.is_none());
    world.press("ee");
    let act = world.actions().remove(0);
    assert_eq!(act.action, Operation::Escalate);
}

#[test]
fn on_the_last_level_it_offers_to_assign() {
    let mut world = Harness::new(80, 24);
    let mut last = incident(5, "triggered", "high", "backlog grows", "queue", "ann", 3);
    last["incident"]["escalation_levels"] = json!(1);
    world.change(event("incident", &last));
    world.press("e");
    world.assert_shows("cannot escalate #5 further");
    world.offer(&[(ChoiceKind::User, "bob")]);
    world.press("<enter>");
    assert!(matches!(world.actions()[0].action, Operation::AssignUsers(_)));
}

#[test]
fn what_is_done_already_is_not_done_again() {
    let mut world = Harness::new(80, 24);
    world.press("Gka");
    world.assert_shows("#2 is already acknowledged by bob");
    assert!(world.actions().is_empty());
}

#[test]
fn it_is_snoozed_for_what_is_chosen_or_typed() {
    for (keys, seconds) in
        [("s<enter>", 900), ("s<down><down><enter>", 3600), ("s90m<enter>", 5400), ("s8h<enter>", 28_800)]
    {
        let mut world = Harness::new(80, 24);
        world.press(keys);
        assert_eq!(world.actions()[0].action, Operation::Snooze(seconds), "{keys}");
    }
    let mut world = Harness::new(80, 24);
    world.press("s9d<enter>");
    world.assert_shows("expected 1s to 7d");
    assert!(world.actions().is_empty());
}

#[test]
fn it_is_assigned_to_users_or_to_a_policy() {
    for (keys, operation) in [
        ("<enter>", Operation::AssignUsers(vec![named("ann")])),
        ("bo<enter>", Operation::AssignUsers(vec![named("bob")])),
        ("<tab><tab><enter>", Operation::AssignUsers(vec![named("ann"), named("bob")])),
        ("data<enter>", Operation::AssignPolicy(named("database"))),
    ] {
        let mut world = Harness::new(80, 24);
        world.press("A");
        world.offer(&[
            (ChoiceKind::User, "ann"),
            (ChoiceKind::User, "bob"),
            (ChoiceKind::Policy, "database"),
        ]);
        world.press(keys);
        assert_eq!(world.actions()[0].action, operation, "{keys}");
    }
    let mut world = Harness::new(80, 24);
    world.press("A");
    world.send(Message::Choices {
        kinds: &[ChoiceKind::User, ChoiceKind::Policy],
        result: Err("not found".into()),
    });
    world.assert_shows("cannot list users: not found");
}

#[test]
fn those_selected_are_merged_into_the_one_under_the_cursor() {
    let mut world = Harness::new(80, 24);
    world.press("m");
    world.assert_shows("press Space to select incidents");
    world.press("  m");
    world.assert_shows("merge #5, #4 into #1?");
    world.press("m");
    let acts = world.actions();
    assert!(matches!(&acts[0].action, Operation::Merge(into) if into.number == 1));
    assert_eq!(numbers(&acts[0]), [5, 4]);
}

#[test]
fn a_note_is_written_elsewhere_and_then_sent() {
    let mut world = Harness::new(80, 24);
    world.press("n");
    let Some(Command::EditNote { targets, about }) = world.commands.pop() else { panic!("no editor") };
    assert!(about.starts_with("#5 "));
    world.send(Message::NoteWritten { targets: targets.clone(), text: Ok(None) });
    world.assert_shows("empty note discarded");
    world.send(Message::NoteWritten { targets, text: Ok(Some("restarted it".into())) });
    assert_eq!(world.actions()[0].action, Operation::Note("restarted it".into()));
}

#[test]
fn undo_asks_the_server_and_says_what_it_did() {
    let mut world = Harness::new(80, 24);
    world.press("a");
    let act = world.actions().remove(0);
    world.confirm(&act);
    world.press("z");
    let undo = world.actions().remove(0);
    assert_eq!(undo.action, Operation::Undo);
    respond(&mut world, &undo, Outcome::Done(Receipt::Undone("undid the acknowledgment of #5".into())));
    world.assert_shows("undid the acknowledgment of #5");
    world.press("z");
    let undo = world.actions().remove(0);
    respond(&mut world, &undo, Outcome::Failed("there is nothing to undo".into()));
    world.assert_shows("! cannot undo the last action: there is nothing to undo");
}

#[test]
fn nothing_is_changed_where_it_may_not_be() {
    let mut world = Harness::new(80, 24);
    world.model.settings.read_only = true;
    world.assert_shows("read-only: actions are disabled");
    for key in [
        "a", "r", "e", "A", "s", "n", "m", "z", "p", "i", "J", "D", "L", "b", "u", "t", "P", "O", "c", "C",
        "N",
    ] {
        world.press(key);
        world.assert_shows("! read-only");
        assert!(
            world.commands.iter().all(|it| !matches!(it, Command::SendAction(_) | Command::EditNote { .. })),
            "{key}"
        );
        assert!(world.model.overlay.is_none(), "{key}");
    }
    world.assert_not_shown(" ack ");
    let mut world = Harness::new(80, 24);
    world.change(Change::Hello(Hello { resumed: true, may_act: false, ..Hello::default() }));
    world.press("a");
    world.assert_shows("read-only token");
    assert!(world.actions().is_empty());
}

#[test]
fn a_failure_is_said_and_the_row_is_as_before() {
    let mut world = Harness::new(80, 24);
    world.press("ee");
    let act = world.actions().remove(0);
    respond(&mut world, &act, Outcome::Failed("there is no level 2".into()));
    world.assert_shows("! cannot escalate #5 to level 2: there is no level 2");
    world.assert_not_shown("◜");
    world.wait(30);
    world.assert_not_shown("there is no level 2");
}

#[test]
fn what_names_it_is_copied_and_its_page_opened() {
    for (keys, text) in [
        ("yi", "Q0000000000005"),
        ("yn", "5"),
        ("yu", "https://pd.example.com/i/5"),
        ("yk", "key-5"),
        ("y<down><enter>", "5"),
    ] {
        let mut world = Harness::new(80, 24);
        world.press(keys);
        assert_eq!(world.commands.pop(), Some(Command::Copy(text.into())), "{keys}");
    }
    let mut world = Harness::new(80, 24);
    world.press("o");
    assert_eq!(world.commands.pop(), Some(Command::OpenBrowser("https://pd.example.com/i/5".into())));
}

#[test]
fn pasted_text_is_typed_and_never_acts() {
    let mut world = Harness::new(80, 24);
    world.send(Message::Paste("aaar\n".into()));
    assert!(world.actions().is_empty() && world.model.overlay.is_none());
    world.press("/");
    world.send(Message::Paste("di\x1bsk".into()));
    assert!(world.model.filter().text().starts_with("di"));
}
