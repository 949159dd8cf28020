//! The interactive picker, on its own terminal.

#![allow(clippy::unwrap_used, reason = "tests")]

use super::machine::Machine;
use super::mock_server::MockServer;
use pd_kit::rig::screen::Screen;

#[tokio::test(flavor = "multi_thread")]
async fn a_command_without_an_incident_asks_which() {
    let fake = MockServer::start().await;
    fake.add_incidents(2);
    let world = Machine::with(&fake);
    let mut terminal = Screen::run(world.command("ack").as_std());
    terminal.wait_for_text("ack which?");
    terminal.wait_for_text("> [ ] #101");
    assert!(!terminal.text().contains("#11 "), "it is acknowledged already: {}", terminal.text());
    // Two incidents are marked: one by search, one with the arrow keys.
    terminal.type_keys("disk");
    terminal.wait_for_text("ack which? disk");
    terminal.type_keys("  ");
    terminal.wait_for_text("2 marked");
    terminal.type_keys("\r");
    assert_eq!(terminal.exit_code(), Some(0), "{}", terminal.text());
    terminal.wait_for_text("acknowledged #101");
    terminal.wait_for_text("acknowledged #100");
    assert!(!terminal.text().contains("which?"), "the list is gone: {}", terminal.text());
}

#[tokio::test(flavor = "multi_thread")]
async fn escape_leaves_everything_as_it_is() {
    let fake = MockServer::start().await;
    let world = Machine::with(&fake);
    let mut terminal = Screen::run(world.command("resolve").as_std());
    terminal.wait_for_text("resolve which?");
    terminal.type_keys("\u{1b}");
    assert_eq!(terminal.exit_code(), Some(130));
    assert!(!fake.requests().iter().any(|asked| asked.starts_with("PUT")), "{:?}", fake.requests());
    let mut terminal = Screen::run(world.command("show").as_std());
    terminal.wait_for_text("show which?");
    terminal.type_keys("\u{3}");
    assert_eq!(terminal.exit_code(), Some(130));
}

#[tokio::test(flavor = "multi_thread")]
async fn one_is_picked_where_one_is_taken() {
    let fake = MockServer::start().await;
    let world = Machine::with(&fake);
    let mut terminal = Screen::run(world.command("show --color never").as_std());
    terminal.wait_for_text("show which?");
    terminal.type_keys("queue\r");
    assert_eq!(terminal.exit_code(), Some(0), "{}", terminal.text());
    terminal.wait_for_text("#11 queue too long");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_note_is_asked_for_after_its_incident() {
    let fake = MockServer::start().await;
    let world = Machine::with(&fake);
    let mut terminal = Screen::run(world.command("note").as_std());
    terminal.wait_for_text("note which?");
    terminal.type_keys("queue\r");
    terminal.wait_for_text("Note:");
    terminal.type_keys("drained by hand\r");
    assert_eq!(terminal.exit_code(), Some(0), "{}", terminal.text());
    terminal.wait_for_text("added a note to #11");
}

#[tokio::test]
async fn without_a_terminal_it_is_a_mistake() {
    let fake = MockServer::start().await;
    let ran = Machine::with(&fake).pd("ack").await;
    assert!(ran.code == 2 && ran.stderr.contains("<INCIDENT>"), "{ran:?}");
    assert!(fake.requests().is_empty(), "nobody was asked");
}
