//! Tests the optional pager that displays long output on a terminal.

use std::io::Read as _;

use super::machine::Machine;
use super::mock_server::MockServer;
use pd_kit::rig::pseudo_terminal;

/// Runs a command on a pseudo-terminal and returns everything it printed.
async fn terminal_output(machine: &Machine, line: &str) -> String {
    let (mut ours, theirs) = pseudo_terminal();
    let mut command = machine.command(line);
    command.stdout(theirs.try_clone().unwrap()).stderr(theirs);
    let reader = std::thread::spawn(move || {
        let mut all = Vec::new();
        let mut part = [0; 4096];
        // On Linux, reading a closed pseudo-terminal returns an error instead of EOF.
        while let Ok(count @ 1..) = ours.read(&mut part) {
            all.extend_from_slice(&part[..count]);
        }
        String::from_utf8_lossy(&all).into_owned()
    });
    let status = command.spawn().unwrap().wait().await.unwrap();
    drop(command);
    assert!(status.success(), "{line}");
    tokio::task::spawn_blocking(move || reader.join().unwrap()).await.unwrap()
}

#[tokio::test]
async fn long_output_is_piped_through_terminal_pager() {
    let fake = MockServer::start().await;
    fake.add_incidents(60);
    let machine = || Machine::with(&fake).env("TERM", "xterm").env("PD_PAGER", "sed 's/^/PAGED /'");
    let long = terminal_output(&machine(), "list").await;
    assert!(long.lines().count() > 60 && long.lines().all(|line| line.contains("PAGED")), "{long}");
    assert!(long.contains("\u{1b}[31m"), "colors should be preserved in the pager: {long:?}");
    for line in ["list -n 5", "list --no-pager", "list -o json", "context list"] {
        assert!(!terminal_output(&machine(), line).await.contains("PAGED"), "{line}");
    }
    let help = terminal_output(&machine(), "list --help").await;
    assert!(
        help.contains("PAGED") && help.contains("Usage"),
        "long help should be shown in the pager: {help:?}"
    );
    assert!(!machine().pd("list").await.stdout.contains("PAGED"), "piped output should not use the pager");
    assert!(!terminal_output(&machine().env("PD_PAGER", "cat"), "list").await.contains("PAGED"));
}

#[tokio::test]
async fn command_succeeds_when_terminal_pager_is_missing_or_exits_early() {
    let fake = MockServer::start().await;
    fake.add_incidents(60);
    let machine = Machine::with(&fake).env("TERM", "xterm").env("PD_PAGER", "/nowhere/pager");
    let shown = terminal_output(&machine, "list").await;
    assert!(shown.contains("#100") && shown.contains("#12"), "{shown}");
    let machine = Machine::with(&fake).env("TERM", "xterm").env("PD_PAGER", "head -n 1");
    assert!(terminal_output(&machine, "list").await.contains("NUMBER"));
}
