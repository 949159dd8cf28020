//! Gateways that run an external program.

use std::fs;
use std::path::Path;

use pd_domain::user::channel::Channel;
use pd_kit::rig::poll;
use pd_kit::rig::system::process_state;
use serde_json::{Value, json};

use super::super::outcome_text;
use super::super::paging::{SOON, transports};
use super::{NUMBER, message, read_example};

/// Writes `script` to a file and returns the configuration of a gateway that runs it.
pub(super) fn program(folder: &Path, script: &str, more: &str) -> String {
    let file = folder.join("program.sh");
    fs::write(&file, script).unwrap();
    format!("[deliver.gateway.own]\nexec = [\"/bin/sh\", \"{}\", \"{{{{ to }}}}\"]\n{more}\n", file.display())
}

#[tokio::test]
async fn program_receives_message_and_exit_code_determines_outcome() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let script = format!(
        "cat > {out}; env >> {out}.env; echo \"id $1\"; echo noise; echo \"no $1\" >&2; exit ${{1#code-}}\n",
        out = out.display()
    );
    let transports = transports(&program(folder.path(), &script, "timeout = \"20s\""));
    let send = async |to: &str| {
        let message = message(&format!("own:{to}"));
        outcome_text(&transports.by_channel[&Channel::Gateway].send(&message).await)
    };
    for (code, expected) in
        [(0, "sent"), (75, "retry"), (65, "permanent"), (67, "permanent"), (68, "permanent"), (1, "retry")]
    {
        let (outcome_kind, detail) = send(&format!("code-{code}")).await;
        assert_eq!(outcome_kind, expected, "{code}: {detail}");
        assert_eq!(detail == "id code-0", code == 0, "{code}: {detail}");
    }
    let got: Value = serde_json::from_slice(&fs::read(&out).unwrap()).unwrap();
    assert_eq!((&got["to"], &got["number"], &got["urgency"]), (&json!("code-1"), &json!(7), &json!("high")));
    assert_eq!(got["incidents"][0]["link"], "https://pd.example.com/a/tokenofone");
    assert!(got["short"].as_str().unwrap().contains("C:\\"), "{got}");
    let environment = fs::read_to_string(format!("{}.env", out.display())).unwrap();
    let names = environment.lines().filter_map(|line| line.split_once('=')).map(|(name, _)| name);
    let allowed = ["PATH", "LANG", "PWD", "OLDPWD", "SHLVL", "_"];
    assert_eq!(names.filter(|name| !allowed.contains(name)).collect::<Vec<_>>(), Vec::<&str>::new());
    // An address must not be interpreted as a command-line option.
    let (outcome_kind, detail) = send("--help").await;
    assert!(outcome_kind == "retry" && detail.contains("hyphen"), "{outcome_kind} {detail}");
}

#[tokio::test]
async fn timed_out_program_is_killed_with_its_children() {
    let folder = tempfile::tempdir().unwrap();
    let pids = folder.path().join("pids");
    let script = format!("sleep 1000 & echo $! $$ > {}; wait\n", pids.display());
    let transports = transports(&program(folder.path(), &script, "timeout = \"2s\"\nprocesses = 1"));
    let message = message("own:x");
    let (outcome_kind, detail) = outcome_text(&transports.by_channel[&Channel::Gateway].send(&message).await);
    assert!(outcome_kind == "unknown" && detail.contains("after 2 s"), "{outcome_kind} {detail}");
    for pid in fs::read_to_string(pids).unwrap().split_whitespace() {
        // A killed process can remain a zombie until its parent reaps it.
        let is_alive = || process_state(pid.parse().unwrap()).is_some_and(|state| state != 'Z');
        assert!(poll(SOON, || !is_alive()), "{pid} still runs");
    }
}

/// The stub scripts mimic the Gammu programs, based on their source code.
#[tokio::test]
async fn modem_example_queues_sms_only_if_daemon_has_a_modem() {
    for (processes, status, expected) in [
        ("exit 1", "echo 'Failed to get status'; exit 3", "retry"),
        ("exit 1", "echo 'Gammu;;999999999999999;994299429942994;0;0;0;100;42'", "retry"),
        ("echo 7", "echo 'Gammu;;;;0;0;0;0;0'", "retry"),
        ("echo 7", "echo 'Gammu;;999999999999999;994299429942994;0;0;0;100;42'", "sent"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let queue = folder.path().join("queue");
        let inject = format!(
            "[ \"$*\" = 'TEXT {NUMBER} -unicode -len 400' ] && cat > {} && echo 400 / 0 && echo Written message with ID 7",
            queue.display()
        );
        for (name, script) in
            [("pgrep", processes), ("gammu-smsd-monitor", status), ("gammu-smsd-inject", &inject)]
        {
            fs::write(folder.path().join(name), script).unwrap();
        }
        let config =
            read_example("modem").replace("/usr/bin/", &format!("/bin/sh {}/", folder.path().display()));
        let (outcome_kind, detail) =
            outcome_text(&transports(&config).by_channel[&Channel::Sms].send(&message(NUMBER)).await);
        assert_eq!(outcome_kind, expected, "{status}: {detail}");
        assert!(
            detail.ends_with(if outcome_kind == "sent" { "with ID 7" } else { "has found no modem" }),
            "{detail}"
        );
        let queued = fs::read_to_string(queue).unwrap_or_default();
        assert_eq!(
            queued.contains("https://pd.example.com/a/tokenofone"),
            outcome_kind == "sent",
            "{queued}"
        );
    }
}
