//! A property test that feeds random keys and events to the model. It checks that nothing panics, and that the
//! incrementally updated list matches a list rebuilt from scratch.

use std::time::Duration;

use crossterm::event::{MouseButton, MouseEvent, MouseEventKind};
use proptest::prelude::*;

use super::*;

/// A random input.
#[derive(Clone, Debug)]
enum Step {
    Key(KeyCode, KeyModifiers),
    Incident(u64, u8, bool, u8),
    Gone(u64),
    Entry(u64, u64),
    Hello(bool),
    Synced,
    Disconnected,
    Tick(u64),
    Resize(u16, u16),
    Paste(String),
    Click(u16, u16),
    Respond(u8),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let codes = prop_oneof![
        8 => prop::sample::select("jkgGfvSRaresAnmzoy/?:1234567+hl nbdisk-!=pJDLutwPOcCNMx".chars().map(KeyCode::Char).collect::<Vec<_>>()),
        2 => any::<char>().prop_map(KeyCode::Char),
        4 => prop::sample::select(vec![
            KeyCode::Enter, KeyCode::Esc, KeyCode::Tab, KeyCode::BackTab, KeyCode::Backspace, KeyCode::Up,
            KeyCode::Down, KeyCode::Left, KeyCode::Right, KeyCode::Home, KeyCode::End, KeyCode::PageUp,
            KeyCode::PageDown, KeyCode::F(3), KeyCode::Delete,
        ]),
    ];
    let modifiers = prop_oneof![
        8 => Just(KeyModifiers::NONE),
        2 => Just(KeyModifiers::CONTROL),
        1 => Just(KeyModifiers::SHIFT),
        1 => Just(KeyModifiers::ALT),
    ];
    let step = prop_oneof![
        12 => (codes, modifiers).prop_map(|(code, modifiers)| Step::Key(code, modifiers)),
        6 => (1..25_u64, 0..5_u8, any::<bool>(), 0..4_u8).prop_map(|(n, s, u, w)| Step::Incident(n, s, u, w)),
        1 => (1..25_u64).prop_map(Step::Gone),
        1 => (1..25_u64, 0..9_u64).prop_map(|(number, n)| Step::Entry(number, n)),
        1 => any::<bool>().prop_map(Step::Hello),
        1 => Just(Step::Synced),
        1 => Just(Step::Disconnected),
        1 => (0..100_u64).prop_map(Step::Tick),
        1 => (0..200_u16, 0..60_u16).prop_map(|(width, height)| Step::Resize(width, height)),
        1 => any::<String>().prop_map(Step::Paste),
        1 => (0..200_u16, 0..60_u16).prop_map(|(x, y)| Step::Click(x, y)),
        2 => (0..3_u8).prop_map(Step::Respond),
    ];
    prop::collection::vec(step, 0..80)
}

fn apply_step(tui: &mut Harness, step: Step) {
    match step {
        Step::Key(code, modifiers) => tui.send(Message::Key(KeyEvent::new(code, modifiers))),
        Step::Incident(number, status, high, variant) => {
            let mut value = incident(
                number,
                ["triggered", "acknowledged", "resolved", "triggered", "acknowledged"][usize::from(status)],
                if high { "high" } else { "low" },
                ["disk", "漢字 e\u{301}", "\u{1b}[2J", ""][usize::from(variant)],
                ["db", "web", "shop", ""][usize::from(variant)],
                ["ann", "bob", "carol", ""][usize::from(variant)],
                number,
            );
            value["incident"]["priority"] = json!({"name": format!("P{}", variant + 1)});
            if status == 3 {
                value["incident"]["hold"] = json!({"type": "maintenance"});
            }
            tui.change(event("incident", &value));
        }
        Step::Gone(number) => tui.change(event("incident_gone", &json!({"incident_number": number}))),
        Step::Entry(number, n) => tui.change(event("log_entry", &entry(number, n, "notify", "x", n))),
        Step::Hello(resumed) => tui.send_hello(resumed),
        Step::Synced => tui.change(Change::Synced),
        Step::Disconnected => {
            tui.send(Message::Disconnected { reason: "gone".into(), retry_in: Duration::from_secs(3) });
        }
        Step::Tick(seconds) => tui.wait(seconds),
        Step::Resize(width, height) => tui.send(Message::Resize(width, height)),
        Step::Paste(text) => tui.send(Message::Paste(text)),
        Step::Click(column, row) => tui.send(Message::Mouse(MouseEvent {
            kind: MouseEventKind::Down(MouseButton::Left),
            column,
            row,
            modifiers: KeyModifiers::NONE,
        })),
        Step::Respond(kind) => respond(tui, kind),
    }
}

/// Responds to all pending commands. For actions, `kind` selects success (0), failure (1) or an unreachable server.
fn respond(tui: &mut Harness, kind: u8) {
    for command in std::mem::take(&mut tui.commands) {
        match command {
            Command::SendAction(action) => {
                let outcome = match kind {
                    0 => Outcome::Done(Receipt::Incidents(Vec::new())),
                    1 => Outcome::Failed("no".into()),
                    _ => Outcome::Unreachable { reason: "gone".into(), retry_in: Duration::from_secs(1) },
                };
                tui.send(Message::ActionResult { ticket: action.ticket, outcome });
            }
            Command::Timeline { number, .. } => {
                let result = if kind == 1 { Err("no".into()) } else { Ok(sample_timeline(number)) };
                tui.send(Message::Timeline { number, result });
            }
            Command::Alerts { number, .. } => tui.send(Message::Alerts { number, result: Ok(Vec::new()) }),
            Command::Choices(kinds) => {
                let choices = kinds.iter().map(|kind| Choice::new(*kind, named("ann"))).collect();
                tui.send(Message::Choices { kinds, result: Ok(choices) });
            }
            Command::Postmortem { number, .. } => {
                tui.send(Message::Postmortem { number, result: Ok("# 漢字\n".repeat(30)) });
            }
            Command::EditNote { targets, .. } => {
                tui.send(Message::NoteWritten { targets, text: Ok(Some("note".into())) });
            }
            _ => {}
        }
    }
}

fn assert_invariants(tui: &Harness) {
    let list = &tui.model.list;
    let data = &tui.model.data;
    assert_eq!(list.cursor, list.rows.get(list.at).copied(), "the cursor should match the row at its index");
    assert!(list.at == 0 || list.at < list.rows.len());
    assert!(
        list.selected.iter().all(|number| list.rows.contains(number)),
        "every selected incident should be in the list"
    );
    if list.frozen.is_none() {
        let mut rebuilt = list.clone();
        rebuilt.rebuild(&data.incidents);
        assert_eq!(rebuilt.rows, list.rows, "{:?}", list.sort);
    }
    let mut counted = data.clone();
    counted.counts = Default::default();
    for incident in data.incidents.values() {
        counted.count(incident, 1);
    }
    assert_eq!(counted.counts, data.counts);
    let height = usize::from(crate::view::layout::of(&tui.model).rows());
    if height > 0 {
        assert!(list.at >= list.offset && list.at < list.offset + height || list.rows.is_empty());
    }
    assert!(tui.model.actions.queue.len() <= crate::model::action_queue::QUEUED_ACTIONS_MAX);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn random_input_never_panics_or_breaks_list_invariants(steps in steps()) {
        let mut tui = Harness::new(80, 24);
        for step in steps {
            apply_step(&mut tui, step);
            assert_invariants(&tui);
            draw(&tui.model);
        }
    }
}
