//! Colour, control characters, and the short help.

#![allow(clippy::unwrap_used, reason = "tests")]

use insta::assert_snapshot;

use super::machine::Machine;
use super::mock_server::MockServer;

#[tokio::test]
async fn without_arguments_it_says_what_is_common() {
    assert_snapshot!(Machine::new().pd("").await.snapshot_text(), @r"
    On-call alerting that never loses an alert.

    Usage: pd COMMAND

    Common commands:
      tui               Open the terminal UI (the default on a terminal)
      trigger SUMMARY   Trigger an incident
      list              List open incidents
      show INCIDENT     Show an incident with its alerts and timeline
      watch             Print incidents as they change
      ack INCIDENT...   Acknowledge incidents
      resolve INCIDENT  Resolve an incident
      snooze INCIDENT   Snooze an incident
      note INCIDENT     Add a note
      page WHO MESSAGE  Page a person, team or service
      me                Show your shifts and incidents
      oncall            Show who is on call
      undo              Undo your last action
      status            Show server status
      doctor            Diagnose client and server problems
      demo              Run a demo server
      serve             Run the server

    New here? Run `pd demo`, `pd setup` or `pd login URL`.
    Refer to an incident by its number, ID or dedup key.
    Run `pd --help` for all commands, or `pd COMMAND --help` for examples.
    = 0
    ");
}

#[tokio::test]
async fn colour_is_as_asked() {
    let fake = MockServer::start().await;
    let coloured = async |world: Machine, line: &str| world.pd(line).await.stdout.contains('\u{1b}');
    assert!(!coloured(Machine::with(&fake), "show 11").await, "a pipe has no colour");
    assert!(coloured(Machine::with(&fake), "show 11 --color always").await);
    assert!(coloured(Machine::with(&fake).env("PD_COLOR", "always"), "show 11").await);
    assert!(coloured(Machine::with(&fake).env("CLICOLOR_FORCE", "1"), "show 11").await);
    let forced = || Machine::with(&fake).env("CLICOLOR_FORCE", "1");
    assert!(!coloured(forced().env("NO_COLOR", "1"), "show 11").await);
    assert!(!coloured(forced().env("PD_NO_COLOR", "1"), "show 11").await);
    assert!(!coloured(forced(), "show 11 --color never").await);
}

#[tokio::test]
async fn what_others_wrote_does_not_steer_the_terminal() {
    let fake = MockServer::start().await;
    let world = Machine::with(&fake);
    for format in ["table", "wide", "json", "jsonl", "yaml", "name"] {
        let ran = world.pd(&format!("show 12 -o {format}")).await;
        assert_eq!(ran.code, 0, "{format}: {}", ran.stderr);
        assert!(!ran.stdout.chars().any(|c| c.is_control() && c != '\n'), "{format}");
    }
    // CSV has no escapes for control characters, and a pipe must get the original text.
    assert!(world.pd("show 12 -o csv").await.stdout.contains('\u{1b}'));
}
