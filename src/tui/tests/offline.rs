//! Tests for offline behavior: what is shown while the server is unreachable, and how actions are queued and sent
//! later.

use std::time::Duration;

use ratatui::style::Modifier;

use super::*;
use crate::model::ConnectionState;

fn disconnect(tui: &mut Harness) {
    let reason = "cannot reach http://a: connection refused".to_owned();
    tui.send(Message::Disconnected { reason, retry_in: Duration::from_secs(8) });
}

#[test]
fn offline_banner_shows_downtime_and_data_age() {
    let mut tui = Harness::new(100, 24);
    tui.wait(30);
    disconnect(&mut tui);
    tui.assert_shows("offline 00:00, retry in 8 s, data as of 12:01: cannot reach http://a");
    tui.wait(5);
    disconnect(&mut tui);
    tui.wait(3);
    tui.assert_shows("offline 00:08, retry in 5 s");
    let buffer = tui.buffer();
    let row = (0..24).find(|y| row(&buffer, *y).contains("#5")).unwrap();
    assert!(buffer[(12, row)].modifier.contains(Modifier::DIM), "stale rows should be dimmed");
    tui.send_hello(true);
    tui.assert_not_shown("offline");
    tui.assert_shows("reconnected");
    assert!(!tui.buffer()[(12, row - 1)].modifier.contains(Modifier::DIM));
}

#[test]
fn queued_actions_are_sent_in_order_with_stable_idempotency_keys() {
    let mut tui = Harness::new(100, 24);
    disconnect(&mut tui);
    tui.press("ajs<enter>");
    assert!(tui.actions().is_empty());
    tui.assert_shows("queued: snooze #4 for 15m");
    tui.assert_shows("2 actions queued");
    tui.assert_shows("…●T");
    let keys: Vec<String> = tui.model.actions.queue.iter().map(|action| action.key.clone()).collect();
    tui.send_hello(true);
    let first = tui.actions();
    assert_eq!(first.len(), 1, "queued actions should be sent one at a time");
    assert_eq!(first[0].key, keys[0]);
    // If the connection fails mid-request, the action is retried with the same idempotency key.
    let unreachable = Outcome::Unreachable { reason: "gone".into(), retry_in: Duration::from_secs(2) };
    tui.send(Message::ActionResult { ticket: first[0].ticket, outcome: unreachable });
    assert!(tui.actions().is_empty());
    tui.wait(3);
    let retried = tui.actions();
    assert_eq!((retried[0].key.clone(), retried[0].tries), (keys[0].clone(), 1));
    tui.confirm(&retried[0]);
    assert_eq!(tui.actions()[0].key, keys[1]);
}

#[test]
fn undo_cancels_only_actions_that_were_never_sent() {
    let mut tui = Harness::new(100, 24);
    disconnect(&mut tui);
    tui.press("az");
    tui.assert_shows("canceled before sending: acknowledge #5");
    assert!(tui.model.actions.queue.is_empty());
    tui.press("z");
    tui.assert_shows("! offline: cannot undo an action that was already sent");
    tui.press("a");
    tui.send_hello(true);
    let action = tui.actions().remove(0);
    let unreachable = Outcome::Unreachable { reason: "gone".into(), retry_in: Duration::from_secs(2) };
    tui.send(Message::ActionResult { ticket: action.ticket, outcome: unreachable });
    disconnect(&mut tui);
    tui.press("z");
    assert_eq!(
        tui.model.actions.queue.len(),
        1,
        "undo should not dequeue an action that may have reached the server"
    );
}

#[test]
fn quitting_does_not_silently_discard_pending_actions() {
    let mut tui = Harness::new(100, 24);
    disconnect(&mut tui);
    tui.press("aq");
    tui.assert_shows("! 1 action will be discarded: repeat to quit anyway");
    tui.press("jq");
    assert!(!tui.model.quit);
    tui.press("q");
    assert!(tui.model.quit);
    // Quitting waits for an action that is being sent.
    let mut tui = Harness::new(100, 24);
    tui.press("aq");
    assert!(!tui.model.quit);
    let action = tui.actions().remove(0);
    tui.confirm(&action);
    assert!(tui.model.quit);
}

#[test]
fn action_queue_is_bounded() {
    let mut tui = Harness::new(100, 24);
    disconnect(&mut tui);
    for _ in 0..150 {
        tui.press("ee");
    }
    assert_eq!(tui.model.actions.queue.len(), crate::model::action_queue::QUEUED_ACTIONS_MAX);
    tui.assert_shows("the action queue is full (100 actions)");
}

#[test]
fn rejected_token_shows_recovery_instructions() {
    let mut tui = Harness::empty(160, 24);
    tui.send(Message::TokenRejected { reason: "Authentication failed".into() });
    tui.assert_shows("token rejected (Authentication failed): set a new one in PD_TOKEN");
    tui.press("<ctrl-r>");
    assert_eq!(tui.commands.pop(), Some(Command::Reconnect));
}

#[test]
fn slow_initial_connection_shows_banner() {
    let mut tui = Harness::empty(80, 24);
    tui.assert_shows("connecting ...");
    tui.wait(5);
    tui.assert_shows("connecting to prod");
    disconnect(&mut tui);
    tui.assert_shows("offline 00:05, retry in 8 s, no data yet");
    assert!(matches!(tui.model.connection, ConnectionState::Offline { .. }));
}

#[test]
fn context_switch_with_queued_actions_needs_confirmation() {
    let mut tui = Harness::new(100, 24);
    tui.model.settings.contexts = vec!["lab".into(), "prod".into()];
    disconnect(&mut tui);
    tui.press("a:context lab<enter>");
    tui.assert_shows("1 action will be discarded: repeat to switch anyway");
    assert!(!has_switched_context(&tui));
    tui.press("q");
    tui.assert_shows("will be discarded: repeat to quit anyway");
    tui.press(":context lab<enter>");
    assert!(!has_switched_context(&tui), "a pending quit confirmation should not confirm a context switch");
    tui.press(":context lab<enter>");
    assert!(has_switched_context(&tui));
}

fn has_switched_context(tui: &Harness) -> bool {
    tui.commands.contains(&Command::SwitchContext("lab".into()))
}
