//! While the server is unreachable: what is shown, what is queued, and what is sent later.

use std::time::Duration;

use ratatui::style::Modifier;

use super::*;
use crate::model::ConnectionState;

fn disconnect(world: &mut Harness) {
    let reason = "cannot reach http://a: connection refused".to_owned();
    world.send(Message::Disconnected { reason, retry_in: Duration::from_secs(8) });
}

#[test]
fn a_banner_says_since_when_and_how_old_the_data_is() {
    let mut world = Harness::new(100, 24);
    world.wait(30);
    disconnect(&mut world);
    world.assert_shows("offline 00:00, retry in 8 s, data as of 12:01: cannot reach http://a");
    world.wait(5);
    disconnect(&mut world);
    world.wait(3);
    world.assert_shows("offline 00:08, retry in 5 s");
    let buffer = world.buffer();
    let row = (0..24).find(|y| row(&buffer, *y).contains("#5")).unwrap();
    assert!(buffer[(12, row)].modifier.contains(Modifier::DIM), "stale rows are dimmed");
    world.send_hello(true);
    world.assert_not_shown("offline");
    world.assert_shows("reconnected");
    assert!(!world.buffer()[(12, row - 1)].modifier.contains(Modifier::DIM));
}

#[test]
fn acts_are_queued_shown_and_sent_in_order_with_the_same_keys() {
    let mut world = Harness::new(100, 24);
    disconnect(&mut world);
    world.press("ajs<enter>");
    assert!(world.actions().is_empty());
    world.assert_shows("queued: snooze #4 for 15m");
    world.assert_shows("2 actions queued");
    world.assert_shows("…●T");
    let keys: Vec<String> = world.model.actions.queue.iter().map(|act| act.key.clone()).collect();
    world.send_hello(true);
    let first = world.actions();
    assert_eq!(first.len(), 1, "one at a time");
    assert_eq!(first[0].key, keys[0]);
    // The connection fails while it is being sent: the same action is sent again, with the same key.
    let unreachable = Outcome::Unreachable { reason: "gone".into(), retry_in: Duration::from_secs(2) };
    world.send(Message::ActionResult { ticket: first[0].ticket, outcome: unreachable });
    assert!(world.actions().is_empty());
    world.wait(3);
    let again = world.actions();
    assert_eq!((again[0].key.clone(), again[0].tries), (keys[0].clone(), 1));
    world.confirm(&again[0]);
    assert_eq!(world.actions()[0].key, keys[1]);
}

#[test]
fn what_waits_is_taken_back_but_not_what_was_sent() {
    let mut world = Harness::new(100, 24);
    disconnect(&mut world);
    world.press("az");
    world.assert_shows("canceled before sending: acknowledge #5");
    assert!(world.model.actions.queue.is_empty());
    world.press("z");
    world.assert_shows("! offline: cannot undo an action that was already sent");
    world.press("a");
    world.send_hello(true);
    let act = world.actions().remove(0);
    let unreachable = Outcome::Unreachable { reason: "gone".into(), retry_in: Duration::from_secs(2) };
    world.send(Message::ActionResult { ticket: act.ticket, outcome: unreachable });
    disconnect(&mut world);
    world.press("z");
    assert_eq!(world.model.actions.queue.len(), 1, "it may have arrived");
}

#[test]
fn what_waits_is_not_lost_unasked() {
    let mut world = Harness::new(100, 24);
    disconnect(&mut world);
    world.press("aq");
    world.assert_shows("! 1 action will be discarded: repeat to quit anyway");
    world.press("jq");
    assert!(!world.model.quit);
    world.press("q");
    assert!(world.model.quit);
    // Quitting waits for an action that is being sent.
    let mut world = Harness::new(100, 24);
    world.press("aq");
    assert!(!world.model.quit);
    let act = world.actions().remove(0);
    world.confirm(&act);
    assert!(world.model.quit);
}

#[test]
fn the_queue_is_bounded() {
    let mut world = Harness::new(100, 24);
    disconnect(&mut world);
    for _ in 0..150 {
        world.press("ee");
    }
    assert_eq!(world.model.actions.queue.len(), crate::model::action_queue::QUEUED_ACTIONS_MAX);
    world.assert_shows("the action queue is full (100 actions)");
}

#[test]
fn a_token_that_is_refused_is_said_with_what_to_do() {
    let mut world = Harness::empty(160, 24);
    world.send(Message::TokenRejected { reason: "Authentication failed".into() });
    world.assert_shows("token rejected (Authentication failed): set a new one in PD_TOKEN");
    world.press("<ctrl-r>");
    assert_eq!(world.commands.pop(), Some(Command::Reconnect));
}

#[test]
fn a_beginning_that_takes_a_while_is_said() {
    let mut world = Harness::empty(80, 24);
    world.assert_shows("connecting ...");
    world.wait(5);
    world.assert_shows("connecting to prod");
    disconnect(&mut world);
    world.assert_shows("offline 00:05, retry in 8 s, no data yet");
    assert!(matches!(world.model.connection, ConnectionState::Offline { .. }));
}

#[test]
fn what_waits_is_not_lost_by_turning_to_another_context_unless_that_is_meant() {
    let mut world = Harness::new(100, 24);
    world.model.settings.contexts = vec!["lab".into(), "prod".into()];
    disconnect(&mut world);
    world.press("a:context lab<enter>");
    world.assert_shows("1 action will be discarded: repeat to switch anyway");
    assert!(!has_switched_context(&world));
    world.press("q");
    world.assert_shows("will be discarded: repeat to quit anyway");
    world.press(":context lab<enter>");
    assert!(!has_switched_context(&world), "what was asked for before was another thing");
    world.press(":context lab<enter>");
    assert!(has_switched_context(&world));
}

fn has_switched_context(world: &Harness) -> bool {
    world.commands.contains(&Command::SwitchContext("lab".into()))
}
