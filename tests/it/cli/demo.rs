//! Tests that `pd demo` runs its scenario to completion and cleans up afterward.

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use pd_kit::rig::screen::Screen;
use pd_kit::rig::system::count_processes_with;
use pd_kit::rig::{Rig, poll};
use serde_json::Value;

use crate::support::LIMIT;

/// Returns a `pd demo` command that keeps its temporary files in the rig's home directory.
fn demo(rig: &Rig, arguments: &[&str]) -> Command {
    let mut command = rig.command();
    command.arg("demo").args(arguments).env("TMPDIR", rig.home());
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Returns the temporary directories created by demos.
fn demo_dirs(rig: &Rig) -> Vec<PathBuf> {
    let files = std::fs::read_dir(rig.home()).unwrap().map(|file| file.unwrap().path());
    files.filter(|path| path.file_name().unwrap().to_string_lossy().starts_with("pd-demo-")).collect()
}

/// Returns the number of server processes that use `folder`.
fn server_count(folder: &Path) -> usize {
    count_processes_with(&folder.to_string_lossy())
}

fn wait(child: &mut Child) -> Option<i32> {
    let mut status = None;
    poll(LIMIT, || {
        status = child.try_wait().unwrap();
        status.is_some()
    });
    status.unwrap_or_else(|| panic!("the demo does not end")).code()
}

#[test]
fn demo_cleans_up_when_interrupted_after_scenario() {
    let rig = Rig::prepare("");
    let mut child = demo(&rig, &["--no-tui", "--speed", "20"]).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
    let config_line = lines.find(|line| line.contains("PD_CONFIG=")).unwrap();
    let config = config_line.split_once("PD_CONFIG=").unwrap().1.split(' ').next().unwrap().to_owned();
    let last = lines.find(|line| line.contains("postmortem draft is ready"));
    assert!(last.is_some(), "the demo did not reach its final step");

    let list =
        rig.command().args(["list", "--all", "-o", "json"]).env("PD_CONFIG", &config).output().unwrap();
    let incidents: Vec<Value> = serde_json::from_slice(&list.stdout).unwrap();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut states: Vec<_> = incidents
        .iter()
        .map(|incident| {
            (
                text(&incident["title"]),
                text(&incident["status"]),
                text(&incident["urgency"]),
                text(&incident["service"]["summary"]),
            )
        })
        .collect();
    states.sort();
    let minor = states.extract_if(.., |(title, ..)| title.starts_with("Search shard"));
    assert_eq!(minor.filter(|(_, status, urgency, _)| status == "triggered" && urgency == "low").count(), 50);
    let state = |title: &str, status: &str, urgency: &str, service: &str| {
        (title.to_owned(), status.to_owned(), urgency.to_owned(), service.to_owned())
    };
    assert_eq!(
        states,
        [
            state("31% of payments are being declined", "resolved", "high", "checkout"),
            state("Database node is not responding (db-1)", "resolved", "high", "database"),
            state(
                "TLS certificate for shop.example.com expires in 2 days",
                "acknowledged",
                "high",
                "checkout"
            ),
            state("heartbeat nightly backup is missing", "triggered", "high", "database"),
        ]
    );

    let show =
        rig.command().args(["show", "deploy", "-o", "json"]).env("PD_CONFIG", &config).output().unwrap();
    let deploy: Value = serde_json::from_slice(&show.stdout).unwrap();
    assert_eq!(deploy["hold"]["type"], "suppressed", "{deploy}");
    let draft = rig.command().args(["postmortem", "payments"]).env("PD_CONFIG", &config).output().unwrap();
    pd_kit::office::assert_contains_all(
        &String::from_utf8_lossy(&draft.stdout),
        &[
            "**Lead:** ann",
            "Bridge set by bob",
            "carol joined as a responder",
            "(12 alerts) merged into this incident by carol",
            "We are rolling back",
            "payments are recovering",
            "**Resolution:** rolled back the 14:02 release",
        ],
    );

    let folders = demo_dirs(&rig);
    assert!(folders.len() == 1 && server_count(&folders[0]) == 1, "{folders:?}");
    let pid = rustix::process::Pid::from_raw(i32::try_from(child.id()).unwrap()).unwrap();
    rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
    assert_eq!(wait(&mut child), Some(0));
    assert_eq!(
        (demo_dirs(&rig), server_count(&folders[0])),
        (Vec::new(), 0),
        "the demo left files or servers behind"
    );
    assert!(!rig.home().join("config").exists(), "the demo should not touch the user's own contexts");
}

#[test]
fn demo_narrates_scenario_in_the_tui() {
    let rig = Rig::prepare("");
    let mut screen = Screen::with_size(&demo(&rig, &["--speed", "20"]), 120, 40);
    screen.wait_for_text("you are ann");
    screen.wait_for_text("bob acknowledges the payments");
    screen.wait_for_text("End of the scenario");
    screen.type_keys("q");
    assert_eq!(screen.exit_code(), Some(0));
    assert!(demo_dirs(&rig).is_empty());
}

#[test]
fn demo_with_exit_flag_exits_after_printing_json_steps() {
    let rig = Rig::prepare("");
    let output = demo(&rig, &["--speed", "50", "--exit", "-o", "jsonl"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let stdout = String::from_utf8(output.stdout).unwrap();
    let steps: Vec<Value> = stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(steps.len() > 10, "{stdout}");
    assert!(steps.windows(2).all(|pair| pair[0]["at_seconds"].as_u64() <= pair[1]["at_seconds"].as_u64()));
    assert!(demo_dirs(&rig).is_empty());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "depends on the number of files that are open on Linux")]
fn demo_shows_server_error_when_startup_fails() {
    let rig = Rig::prepare("");
    // With such a low limit on open files, the server cannot open its stores.
    let script = format!("ulimit -n 14; export TMPDIR={}; pd demo --no-tui --exit", rig.home().display());
    let output = rig.shell(&script);
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1), "{stderr}");
    assert!(stderr.contains("the demo server exited") && stderr.contains("open files"), "{stderr}");
    assert!(demo_dirs(&rig).is_empty());
}

#[test]
fn demo_shuts_down_cleanly_on_sighup() {
    let rig = Rig::prepare("");
    let mut child = demo(&rig, &["--no-tui"]).spawn().unwrap();
    let mut stdout = child.stdout.take().unwrap();
    let mut buffer = [0; 16];
    assert!(stdout.read(&mut buffer).unwrap() > 0);
    let folder = demo_dirs(&rig).remove(0);
    let pid = rustix::process::Pid::from_raw(i32::try_from(child.id()).unwrap()).unwrap();
    rustix::process::kill_process(pid, rustix::process::Signal::HUP).unwrap();
    assert_eq!(wait(&mut child), Some(0));
    assert_eq!((demo_dirs(&rig), server_count(&folder)), (Vec::new(), 0));
}
