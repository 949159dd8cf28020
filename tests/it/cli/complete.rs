//! Shell completion.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};

use super::machine::{Machine, split_words};
use super::mock_server::MockServer;

/// People notice delays above 200 ms; this bound allows for a debug build on a busy machine.
const BOUND: Duration = Duration::from_secs(2);

/// Makes completion wait until the server has answered, however busy the machine is.
const PATIENT: (&str, &str) = ("PD_TEST_COMPLETION_MS", "60000");

fn patient_machine(server: &MockServer) -> Machine {
    Machine::with(server).env(PATIENT.0, PATIENT.1)
}

/// The completions of the last word of `line`.
async fn completions(world: &Machine, shell: &str, line: &str) -> Vec<String> {
    let index = split_words(line).len() - 1;
    let mut command = world.command(&format!("-- {line}"));
    command
        .env("COMPLETE", shell)
        .env("_CLAP_COMPLETE_INDEX", index.to_string())
        .env("_CLAP_IFS", "\n")
        .stdin(std::process::Stdio::null());
    let output = command.output().await.unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
    assert!(output.stderr.is_empty(), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
}

/// Completions without options, which are offered when there is nothing else.
async fn completed_names(world: &Machine, line: &str) -> Vec<String> {
    let mut names = completions(world, "bash", line).await;
    names.retain(|name| !name.starts_with('-'));
    names
}

#[tokio::test]
async fn commands_options_and_names_are_offered() {
    let fake = MockServer::start().await;
    let world = patient_machine(&fake);
    assert!(completions(&world, "bash", "pd 'ack'").await.contains(&"ack".to_owned()));
    assert!(completions(&world, "bash", "pd list '--st'").await.contains(&"--status".to_owned()));
    let options = completions(&world, "zsh", "pd ack '-'").await;
    assert!(options.iter().any(|option| option.starts_with("--dry-run")), "{options:?}");
    assert!(
        completions(&world, "bash", "pd list ''").await.contains(&"--status".to_owned()),
        "for want of a name"
    );
    assert_eq!(
        completions(&world, "bash", "pd ack ''").await,
        ["12", "11"],
        "what is open, the newest first"
    );
    assert_eq!(completions(&world, "bash", "pd show ''").await, ["12", "11", "10"]);
    assert_eq!(completions(&world, "bash", "pd show 'que'").await, ["queue"], "a dedup key");
    assert_eq!(completions(&world, "bash", "pd show 'Q'").await.len(), 3);
    assert_eq!(completions(&world, "bash", "pd list --service 'service 1'").await[0], "service\\ 1");
    assert_eq!(
        completions(&world, "fish", "pd ack ''").await[1],
        "11\tqueue too long (acknowledged, database)"
    );
    assert_eq!(completions(&world, "bash", "pd context use ''").await, ["test"]);
    // Control characters in titles do not reach the terminal.
    assert!(completions(&world, "zsh", "pd ack ''").await.iter().all(|name| !name.contains('\u{1b}')));
}

#[tokio::test]
async fn another_context_has_other_names() {
    let fake = MockServer::start().await;
    let world = patient_machine(&fake);
    let other = MockServer::start().await;
    other.change_incident(12, |incident| incident["incident_number"] = 77.into());
    let config = std::fs::read_to_string(world.config()).unwrap();
    world.write_config(&format!(
        "{config}\n[contexts.other]\nurl = \"{}\"\ntoken = \"{}\"\n",
        other.url(),
        super::mock_server::TOKEN
    ));
    assert_eq!(completions(&world, "bash", "pd --context other ack ''").await, ["77", "11"]);
    assert_eq!(completions(&world, "bash", "pd ack --context=other ''").await, ["77", "11"]);
    assert_eq!(completions(&world, "bash", "pd ack ''").await, ["12", "11"]);
}

#[tokio::test]
async fn while_the_server_is_away_what_it_said_last_is_offered_and_then_nothing() {
    let (mut fake, mut other) = (MockServer::start().await, MockServer::start().await);
    let (first, second) = (fake.url(), other.url());
    let world = patient_machine(&fake);
    assert_eq!(completions(&world, "bash", "pd ack ''").await, ["12", "11"]);
    let kept = world.path().join(".cache/pd/names/test/open.json");
    assert_eq!(std::fs::metadata(&kept).unwrap().permissions().mode() & 0o777, 0o600);
    fake.stop().await;
    other.stop().await;
    assert_eq!(completions(&world, "bash", "pd ack ''").await, ["12", "11"]);
    assert_eq!(completed_names(&world, "pd show ''").await, [""; 0], "never asked for");
    // What was cached from a server at another address is not offered.
    let config = std::fs::read_to_string(world.config()).unwrap().replace(&first, &second);
    world.write_config(&config);
    assert_eq!(completed_names(&world, "pd ack ''").await, [""; 0]);
    std::fs::write(kept, "garbage").unwrap();
    assert_eq!(completed_names(&world, "pd ack ''").await, [""; 0]);
}

#[tokio::test]
async fn a_server_that_hangs_or_a_token_that_is_long_in_coming_is_not_waited_for() {
    // This server accepts connections and never responds.
    let hanging = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let world = Machine::new();
    let url = format!("http://{}", hanging.local_addr().unwrap());
    for config in [
        format!("[contexts.test]\nurl = \"{url}\"\ntoken = \"t\"\n"),
        format!("[contexts.test]\nurl = \"{url}\"\ntoken_command = \"sleep 30; echo t\"\n"),
    ] {
        world.write_config(&config);
        // A busy machine delays some attempts; waiting for the server or the token would delay all.
        let mut times = Vec::new();
        while times.last().is_none_or(|took| *took >= BOUND) {
            assert!(times.len() < 10, "{config} took {times:?}");
            let clock = SystemClock::new();
            assert_eq!(completed_names(&world, "pd ack ''").await, [""; 0]);
            times.push(clock.monotonic());
        }
    }
    // Without a configuration, or with an invalid one, completion prints nothing.
    world.write_config("nonsense");
    assert_eq!(completed_names(&world, "pd ack ''").await, [""; 0]);
    assert_eq!(completed_names(&Machine::new(), "pd ack ''").await, [""; 0]);
}

#[tokio::test]
async fn bash_completes_with_the_file_of_the_package() {
    let fake = MockServer::start().await;
    let world = patient_machine(&fake);
    let binary = Path::new(env!("CARGO_BIN_EXE_pd")).parent().unwrap().display();
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("completions/pd.bash");
    let script = format!(
        "PATH={binary}:$PATH\nsource {}\nCOMP_WORDS=(pd resolve 1) COMP_CWORD=2 COMP_TYPE=9\n\
         _clap_complete_pd pd 1 resolve\nprintf '%s\\n' \"${{COMPREPLY[@]}}\"",
        file.display()
    );
    let mut bash = tokio::process::Command::new("bash");
    bash.args(["--norc", "-c", &script]).env_clear().env("PATH", "/usr/bin:/bin").env("HOME", world.path());
    bash.env("PD_CONFIG", world.config()).env(PATIENT.0, PATIENT.1);
    let output = bash.output().await.unwrap();
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    assert_eq!(said.lines().collect::<Vec<_>>(), ["12", "11"], "{output:?}");
}
