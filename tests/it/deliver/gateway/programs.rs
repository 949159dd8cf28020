//! Gateways that are programs.

use std::fs;
use std::path::Path;

use pd_domain::user::channel::Channel;
use pd_kit::rig::poll;
use pd_kit::rig::system::process_state;
use serde_json::{Value, json};

use super::super::outcome_text;
use super::super::paging::{SOON, transports};
use super::{NUMBER, message, read_example};

/// A script that gets the message, as a gateway.
pub(super) fn program(folder: &Path, script: &str, more: &str) -> String {
    let file = folder.join("program.sh");
    fs::write(&file, script).unwrap();
    format!("[deliver.gateway.own]\nexec = [\"/bin/sh\", \"{}\", \"{{{{ to }}}}\"]\n{more}\n", file.display())
}

#[tokio::test]
async fn a_program_gets_the_message_and_says_what_became_of_it() {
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
        let (word, said) = send(&format!("code-{code}")).await;
        assert_eq!(word, expected, "{code}: {said}");
        assert_eq!(said == "id code-0", code == 0, "{code}: {said}");
    }
    let got: Value = serde_json::from_slice(&fs::read(&out).unwrap()).unwrap();
    assert_eq!((&got["to"], &got["number"], &got["urgency"]), (&json!("code-1"), &json!(7), &json!("high")));
    assert_eq!(got["incidents"][0]["link"], "https://pd.example.com/a/tokenofone");
    assert!(got["short"].as_str().unwrap().contains("C:\\"), "{got}");
    let environment = fs::read_to_string(format!("{}.env", out.display())).unwrap();
    let names = environment.lines().filter_map(|line| line.split_once('=')).map(|(name, _)| name);
    let allowed = ["PATH", "LANG", "PWD", "OLDPWD", "SHLVL", "_"];
    assert_eq!(names.filter(|name| !allowed.contains(name)).collect::<Vec<_>>(), Vec::<&str>::new());
    // An address is no option.
    let (word, said) = send("--help").await;
    assert!(word == "retry" && said.contains("hyphen"), "{word} {said}");
}

#[tokio::test]
async fn a_program_without_a_result_is_ended_with_all_that_it_started() {
    let folder = tempfile::tempdir().unwrap();
    let pids = folder.path().join("pids");
    let script = format!("sleep 1000 & echo $! $$ > {}; wait\n", pids.display());
    let transports = transports(&program(folder.path(), &script, "timeout = \"2s\"\nprocesses = 1"));
    let message = message("own:x");
    let (word, said) = outcome_text(&transports.by_channel[&Channel::Gateway].send(&message).await);
    assert!(word == "unknown" && said.contains("after 2 s"), "{word} {said}");
    for pid in fs::read_to_string(pids).unwrap().split_whitespace() {
        // An ended process may wait for its parent.
        let lives = || process_state(pid.parse().unwrap()).is_some_and(|state| state != 'Z');
        assert!(poll(SOON, || !lives()), "{pid} still runs");
    }
}

/// The programs of gammu, as their sources describe them.
#[tokio::test]
async fn the_example_of_a_modem_queues_a_text_message_only_for_a_daemon_with_a_modem() {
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
        let (word, said) =
            outcome_text(&transports(&config).by_channel[&Channel::Sms].send(&message(NUMBER)).await);
        assert_eq!(word, expected, "{status}: {said}");
        assert!(said.ends_with(if word == "sent" { "with ID 7" } else { "has found no modem" }), "{said}");
        let queued = fs::read_to_string(queue).unwrap_or_default();
        assert_eq!(queued.contains("https://pd.example.com/a/tokenofone"), word == "sent", "{queued}");
    }
}
