//! Events that a background process sends after the command has ended.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock, within};
use tokio::process::Command;

use super::machine::Machine;
use super::mock_server::MockServer;

/// How long something may take on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The id of the background process, from the output of `pd spool`.
fn sender_pid(said: &str) -> Option<u32> {
    said.split("process ").nth(1)?.split(' ').next()?.parse().ok()
}

async fn wait_for<T>(what: &str, mut look: impl AsyncFnMut() -> Option<T>) -> T {
    let clock = SystemClock::new();
    let found = within(&clock, TIMEOUT, async {
        loop {
            if let Some(found) = look().await {
                return found;
            }
            clock.sleep(Duration::from_millis(50)).await;
        }
    });
    found.await.unwrap_or_else(|| panic!("{what} did not happen"))
}

#[tokio::test]
async fn an_alarm_of_cron_waits_for_nobody() {
    let mut fake = MockServer::stopped();
    let world = Machine::with(&fake).env("PD_NO_BACKGROUND", "");
    // Cron and `$(…)` read until all writers have closed the pipe, also those with an unusual file descriptor.
    let script = "out=$(pd trigger one -k a 7>&1 31>&1 2>&1); code=$?; echo \"$out\"; exit $code";
    let pd = std::path::Path::new(env!("CARGO_BIN_EXE_pd")).parent().unwrap();
    let mut command: Command = world.command("");
    let envs: Vec<_> = command
        .as_std()
        .get_envs()
        .filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned())))
        .collect();
    command = Command::new("bash");
    command.env_clear().envs(envs).env("PATH", format!("{}:/usr/bin:/bin", pd.display()));
    command.args(["-c", script]).kill_on_drop(true);
    let ran = within(&SystemClock::new(), TIMEOUT, command.output())
        .await
        .expect("it waits for the sender")
        .unwrap();
    let said = String::from_utf8(ran.stdout).unwrap();
    assert_eq!(ran.status.code(), Some(8), "{said}");
    assert!(said.contains("send it as soon as the server is reachable"), "{said}");

    let pid =
        wait_for("a process that says how it goes", async || sender_pid(&world.pd("spool").await.stderr))
            .await;
    let doctor = world.pd("doctor").await.stdout;
    assert!(doctor.contains("1 event is queued on this machine; process"), "{doctor}");
    #[cfg(target_os = "linux")]
    {
        let open = std::fs::read_dir(format!("/proc/{pid}/fd")).unwrap().map(|it| it.unwrap().path());
        let open: Vec<_> = open.filter_map(|it| std::fs::read_link(it).ok()).collect();
        assert!(!open.iter().any(|it| it.to_string_lossy().starts_with("pipe:")), "{open:?}");
        // It has its own session, so it survives the end of the terminal.
        let session = |pid: u32| {
            let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
            stat.rsplit(')').next().unwrap().split_whitespace().nth(3).unwrap().to_owned()
        };
        assert_ne!(session(pid), session(std::process::id()));
    }
    // The background process also sends the second event.
    assert_eq!(world.pd("trigger two -k b").await.code, 8);
    assert!(
        world.pd("spool retry").await.stderr.contains("another process is already sending queued events")
    );
    assert_eq!(wait_for("its next attempt", async || sender_pid(&world.pd("spool").await.stderr)).await, pid);

    fake.listen();
    wait_for("both have left", async || (fake.event_lines().len() == 2).then_some(())).await;
    assert_eq!(fake.event_lines(), ["trigger a", "trigger b"]);
    let over = async || (world.pd("spool").await.stderr == "no queued events\n").then_some(());
    wait_for("its end", over).await;
}

#[tokio::test]
async fn who_wants_no_background_has_none() {
    let fake = MockServer::stopped();
    let world = Machine::with(&fake).env("PD_NO_BACKGROUND", "");
    let ran = world.pd("trigger one -k a --no-background").await;
    assert!(ran.code == 8 && ran.stderr.contains("any other command that reaches the server"), "{ran:?}");
    assert_eq!(world.pd("spool").await.stderr, "");
}

#[tokio::test]
async fn an_event_has_one_id_over_all_attempts() {
    let fake = MockServer::start().await;
    let world = Machine::with(&fake);
    fake.fail(1, 503);
    assert_eq!(world.pd("trigger one -k a").await.code, 8);
    assert_eq!(world.pd("spool retry").await.stderr, "sent 1 event from the spool\nno queued events\n");
    assert_eq!(world.pd("trigger two -k b").await.code, 0);
    let ids: Vec<_> = fake.event_ids().into_iter().flatten().collect();
    assert_eq!(ids.len(), 3, "{ids:?}");
    assert!(ids[0] == ids[1] && ids[1] != ids[2] && ids[0].len() == 32, "{ids:?}");
}
