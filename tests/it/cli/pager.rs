//! The pager: used on a terminal for long output; not required.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::io::Read as _;

use super::machine::Machine;
use super::mock_server::MockServer;
use pd_kit::rig::pseudo_terminal;

/// The terminal's output while this command runs.
async fn terminal_output(world: &Machine, line: &str) -> String {
    let (mut ours, theirs) = pseudo_terminal();
    let mut command = world.command(line);
    command.stdout(theirs.try_clone().unwrap()).stderr(theirs);
    let reader = std::thread::spawn(move || {
        let (mut all, mut part) = (Vec::new(), [0; 4096]);
        // On Linux, the end of the output is an error.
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
async fn what_is_long_goes_through_the_pager() {
    let fake = MockServer::start().await;
    fake.add_incidents(60);
    let world = || Machine::with(&fake).env("TERM", "xterm").env("PD_PAGER", "sed 's/^/PAGED /'");
    let long = terminal_output(&world(), "list").await;
    assert!(long.lines().count() > 60 && long.lines().all(|line| line.contains("PAGED")), "{long}");
    assert!(long.contains("\u{1b}[31m"), "colours stay: {long:?}");
    for line in ["list -n 5", "list --no-pager", "list -o json", "context list"] {
        assert!(!terminal_output(&world(), line).await.contains("PAGED"), "{line}");
    }
    let help = terminal_output(&world(), "list --help").await;
    assert!(help.contains("PAGED") && help.contains("Usage"), "help is long: {help:?}");
    assert!(!world().pd("list").await.stdout.contains("PAGED"), "a pipe needs none");
    assert!(!terminal_output(&world().env("PD_PAGER", "cat"), "list").await.contains("PAGED"));
}

#[tokio::test]
async fn a_pager_that_is_missing_or_quits_is_no_error() {
    let fake = MockServer::start().await;
    fake.add_incidents(60);
    let world = Machine::with(&fake).env("TERM", "xterm").env("PD_PAGER", "/nowhere/pager");
    let shown = terminal_output(&world, "list").await;
    assert!(shown.contains("#100") && shown.contains("#12"), "{shown}");
    let world = Machine::with(&fake).env("TERM", "xterm").env("PD_PAGER", "head -n 1");
    assert!(terminal_output(&world, "list").await.contains("NUMBER"));
}
