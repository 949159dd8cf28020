//! Tests the background process that sends spooled events after the command has exited.

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock, within};
use tokio::process::Command;

use super::machine::Machine;
use super::mock_server::{MockServer, TOKEN};
use crate::support::LIMIT;

/// Parses the PID of the background process from the output of `pd spool`.
fn sender_pid(output: &str) -> Option<u32> {
    output.split("process ").nth(1)?.split(' ').next()?.parse().ok()
}

async fn wait_for<T>(what: &str, mut check: impl AsyncFnMut() -> Option<T>) -> T {
    let clock = SystemClock::new();
    let found = within(&clock, LIMIT, async {
        loop {
            if let Some(found) = check().await {
                return found;
            }
            clock.sleep(Duration::from_millis(50)).await;
        }
    });
    found.await.unwrap_or_else(|| panic!("{what} did not happen"))
}

#[tokio::test]
async fn trigger_exits_without_waiting_for_background_sender() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake).env("PD_NO_BACKGROUND", "");
    // Cron and `$(…)` read until every writer has closed the pipe. The background process must therefore close
    // every inherited copy of the pipe, including those on unusual file descriptors.
    let script = "out=$(pd trigger one -k a 7>&1 31>&1 2>&1); code=$?; echo \"$out\"; exit $code";
    let pd = std::path::Path::new(env!("CARGO_BIN_EXE_pd")).parent().unwrap();
    let mut command: Command = machine.command("");
    let envs: Vec<_> = command
        .as_std()
        .get_envs()
        .filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned())))
        .collect();
    command = Command::new("bash");
    command.env_clear().envs(envs).env("PATH", format!("{}:/usr/bin:/bin", pd.display()));
    command.args(["-c", script]).kill_on_drop(true);
    let result =
        within(&SystemClock::new(), LIMIT, command.output()).await.expect("it waits for the sender").unwrap();
    let output = String::from_utf8(result.stdout).unwrap();
    assert_eq!(result.status.code(), Some(8), "{output}");
    assert!(output.contains("send it as soon as the server is reachable"), "{output}");

    let pid = wait_for("`pd spool` reports the background sender's PID", async || {
        sender_pid(&machine.pd("spool").await.stderr)
    })
    .await;
    let doctor = machine.pd("doctor").await.stdout;
    assert!(doctor.contains("1 event is queued on this machine; process"), "{doctor}");
    #[cfg(target_os = "linux")]
    {
        let open = std::fs::read_dir(format!("/proc/{pid}/fd")).unwrap().map(|entry| entry.unwrap().path());
        let open: Vec<_> = open.filter_map(|link| std::fs::read_link(link).ok()).collect();
        assert!(!open.iter().any(|target| target.to_string_lossy().starts_with("pipe:")), "{open:?}");
        // The background process runs in its own session, so closing the terminal does not kill it.
        let session = |pid: u32| {
            let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
            stat.rsplit(')').next().unwrap().split_whitespace().nth(3).unwrap().to_owned()
        };
        assert_ne!(session(pid), session(std::process::id()));
    }
    // A second event is left to the background process that is already running.
    assert_eq!(machine.pd("trigger two -k b").await.code, 8);
    assert!(
        machine.pd("spool retry").await.stderr.contains("another process is already sending queued events")
    );
    assert_eq!(
        wait_for("its next attempt", async || sender_pid(&machine.pd("spool").await.stderr)).await,
        pid
    );

    fake.listen();
    wait_for("both events are delivered", async || (fake.event_lines().len() == 2).then_some(())).await;
    assert_eq!(fake.event_lines(), ["trigger a", "trigger b"]);
    let spool_is_empty = async || (machine.pd("spool").await.stderr == "no queued events\n").then_some(());
    wait_for("its end", spool_is_empty).await;
}

#[tokio::test]
async fn background_sender_can_be_disabled() {
    let fake = MockServer::stopped();
    let machine = Machine::with(&fake).env("PD_NO_BACKGROUND", "");
    let result = machine.pd("trigger one -k a --no-background").await;
    assert!(
        result.code == 8 && result.stderr.contains("any other command that reaches the server"),
        "{result:?}"
    );
    assert_eq!(machine.pd("spool").await.stderr, "");
}

#[tokio::test]
async fn unsendable_events_do_not_hold_up_one_with_a_valid_token() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake);
    let contexts = std::fs::read_to_string(machine.config()).unwrap();
    machine.write_config(&format!("{contexts}[contexts.old]\nurl = '{}'\ntoken = 'revoked'\n", fake.url()));
    for line in [
        "trigger typo -k a --routing-key 0",
        "trigger typo -k b --service nothing --context old",
        "trigger real -k c --service P000000",
        "resolve --event c",
    ] {
        assert_eq!(machine.pd(line).await.code, 8, "{line}");
    }
    fake.listen();
    let _sender = machine.command("spool retry").spawn().unwrap();
    wait_for("both events are delivered", async || (fake.event_lines().len() == 2).then_some(())).await;
    assert_eq!(fake.event_lines(), ["trigger c", "resolve c"]);
}

#[tokio::test]
async fn running_sender_does_not_keep_another_token_from_being_used() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake).env("PD_NO_BACKGROUND", "").env("PD_TOKEN", "revoked");
    assert_eq!(machine.pd("trigger one -k a --service P000000").await.code, 8);
    wait_for("the first sender starts", async || sender_pid(&machine.pd("spool").await.stderr)).await;
    let machine = machine.env("PD_TOKEN", TOKEN);
    assert_eq!(machine.pd("trigger two -k b --service P000000").await.code, 8);

    fake.listen();
    wait_for("both events are delivered", async || (fake.event_lines().len() == 2).then_some(())).await;
    assert_eq!(fake.event_lines(), ["trigger a", "trigger b"]);
    let spool_is_empty = async || (machine.pd("spool").await.stderr == "no queued events\n").then_some(());
    wait_for("both senders exit", spool_is_empty).await;
}

#[tokio::test]
async fn event_keeps_its_id_across_retries() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    fake.fail(1, 503);
    assert_eq!(machine.pd("trigger one -k a").await.code, 8);
    assert_eq!(machine.pd("spool retry").await.stderr, "sent 1 event from the spool\nno queued events\n");
    assert_eq!(machine.pd("trigger two -k b").await.code, 0);
    let ids: Vec<_> = fake.event_ids().into_iter().flatten().collect();
    assert_eq!(ids.len(), 3, "{ids:?}");
    assert!(ids[0] == ids[1] && ids[1] != ids[2] && ids[0].len() == 32, "{ids:?}");
}
