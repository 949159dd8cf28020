//! Tests the interactive incident picker on a pseudo-terminal.

use super::machine::Machine;
use super::mock_server::MockServer;
use pd_kit::rig::screen::Screen;

#[tokio::test(flavor = "multi_thread")]
async fn command_without_incident_opens_picker() {
    let fake = MockServer::start().await;
    fake.add_incidents(2);
    let machine = Machine::with(&fake);
    let mut terminal = Screen::run(machine.command("ack").as_std());
    terminal.wait_for_text("ack which?");
    terminal.wait_for_text("> [ ] #101");
    assert!(
        !terminal.text().contains("#11 "),
        "the picker should not list an already acknowledged incident: {}",
        terminal.text()
    );
    // Filter the list, then mark two incidents with the space bar.
    terminal.type_keys("disk");
    terminal.wait_for_text("ack which? disk");
    terminal.type_keys("  ");
    terminal.wait_for_text("2 marked");
    terminal.type_keys("\r");
    assert_eq!(terminal.exit_code(), Some(0), "{}", terminal.text());
    terminal.wait_for_text("acknowledged #101");
    terminal.wait_for_text("acknowledged #100");
    assert!(
        !terminal.text().contains("which?"),
        "the picker should be cleared from the screen: {}",
        terminal.text()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn escape_and_ctrl_c_cancel_without_changes() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    let mut terminal = Screen::run(machine.command("resolve").as_std());
    terminal.wait_for_text("resolve which?");
    terminal.type_keys("\u{1b}");
    assert_eq!(terminal.exit_code(), Some(130));
    assert!(!fake.requests().iter().any(|request| request.starts_with("PUT")), "{:?}", fake.requests());
    let mut terminal = Screen::run(machine.command("show").as_std());
    terminal.wait_for_text("show which?");
    terminal.type_keys("\u{3}");
    assert_eq!(terminal.exit_code(), Some(130));
}

#[tokio::test(flavor = "multi_thread")]
async fn show_without_incident_opens_single_select_picker() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    let mut terminal = Screen::run(machine.command("show --color never").as_std());
    terminal.wait_for_text("show which?");
    terminal.type_keys("queue\r");
    assert_eq!(terminal.exit_code(), Some(0), "{}", terminal.text());
    terminal.wait_for_text("#11 queue too long");
}

#[tokio::test(flavor = "multi_thread")]
async fn note_prompts_for_text_after_picking_incident() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    let mut terminal = Screen::run(machine.command("note").as_std());
    terminal.wait_for_text("note which?");
    terminal.type_keys("queue\r");
    terminal.wait_for_text("Note:");
    terminal.type_keys("drained by hand\r");
    assert_eq!(terminal.exit_code(), Some(0), "{}", terminal.text());
    terminal.wait_for_text("added a note to #11");
}

#[tokio::test]
async fn omitting_incident_without_terminal_is_usage_error() {
    let fake = MockServer::start().await;
    let result = Machine::with(&fake).pd("ack").await;
    assert!(result.code == 2 && result.stderr.contains("<INCIDENT>"), "{result:?}");
    assert!(fake.requests().is_empty(), "no request should be sent to the server");
}
