//! Tests context management, token sources, and how the origin of each setting is reported.

use super::machine::{Machine, set_mode};
use super::mock_server::{KEY, MockServer, TOKEN};

#[tokio::test]
async fn context_can_be_added_renamed_and_removed() {
    let machine = Machine::new();
    assert_eq!(machine.pd("context add a --url http://127.0.0.1:1").await.code, 0);
    assert_eq!(machine.pd("context add b --url http://127.0.0.1:2").await.code, 0);
    assert_eq!(
        machine.pd("context rename a b").await.code,
        2,
        "renaming to an existing context name should fail"
    );
    let result = machine.pd("context rename a laptop").await;
    assert!(result.code == 0 && result.stderr.contains("renamed a to laptop"), "{result:?}");
    assert_eq!(machine.pd("context show -q").await.stdout, "laptop\n");
    let result = machine.pd("context remove laptop").await;
    assert!(
        result.code == 0 && result.stderr.contains("switched to b, the only remaining context"),
        "{result:?}"
    );
    assert_eq!(machine.pd("context list -q").await.stdout, "b\n");
    let result = machine.pd("context remove laptop").await;
    assert!(result.code == 2 && result.stderr.contains("context `laptop` not found"), "{result:?}");
}

#[tokio::test]
async fn token_command_is_rerun_for_every_invocation() {
    let fake = MockServer::start().await;
    let machine = Machine::new();
    let context =
        |command: &str| format!("[contexts.test]\nurl = \"{}\"\ntoken_command = \"{command}\"\n", fake.url());
    machine.write_config(&context(&format!("echo x >> {}/asked; echo {TOKEN}", machine.path().display())));
    assert_eq!(machine.pd("list -q").await.stdout.lines().count(), 2);
    assert_eq!(machine.pd("list -q").await.code, 0);
    let invocations = std::fs::read_to_string(machine.path().join("asked")).unwrap();
    assert_eq!(invocations.lines().count(), 2, "token_command should run once per command, with no caching");
    machine.write_config(&context("echo 'the vault is locked' >&2; exit 7"));
    let result = machine.pd("list").await;
    assert_eq!(result.code, 4, "{result:?}");
    assert!(
        result.stderr.contains("the vault is locked") && result.stderr.contains("exit status: 7"),
        "{result:?}"
    );
    assert!(!result.stderr.contains(TOKEN));
}

#[tokio::test]
async fn world_readable_token_file_causes_warning() {
    let fake = MockServer::start().await;
    let machine = Machine::new();
    let file = machine.path().join("token");
    std::fs::write(&file, TOKEN).unwrap();
    machine.write_config(&format!(
        "[contexts.test]\nurl = \"{}\"\ntoken_file = \"{}\"\n",
        fake.url(),
        file.display()
    ));
    let warning = format!("token file {} is readable by other users", file.display());
    for (mode, warned) in [(0o600, false), (0o644, true)] {
        set_mode(&file, mode);
        let result = machine.pd("list").await;
        assert_eq!((result.code, result.stderr.contains(&warning)), (0, warned), "{result:?}");
    }
}

#[tokio::test]
async fn config_view_prints_origin_of_each_setting_without_secrets() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake).env("PD_TIMEOUT", "7s").env("PD_TOKEN", "secretsecretsecret00");
    let result = machine.pd("config view --origin --color never").await;
    assert_eq!(result.code, 0, "{result:?}");
    let line = |key: &str| {
        let line = result.stdout.lines().find(|line| line.starts_with(&format!("{key}\t"))).unwrap();
        line.split('\t').skip(1).map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(line("context"), ["test", "config"]);
    assert_eq!(line("url"), [fake.url(), "context test".to_owned()]);
    assert_eq!(line("token"), ["set", "PD_TOKEN"]);
    assert_eq!(line("routing_key"), ["set", "context test"]);
    assert_eq!(line("timeout"), ["7s", "PD_TIMEOUT"]);
    assert_eq!(line("color"), ["never", "--color"]);
    assert_eq!(line("output"), ["table", "default"]);
    for secret in [TOKEN, KEY, "secretsecret"] {
        assert!(!result.stdout.contains(secret), "{}", result.stdout);
    }
    let result = machine.pd("config view --url http://127.0.0.1:9 -o json").await;
    assert!(
        result
            .json()
            .as_array()
            .unwrap()
            .iter()
            .any(|setting| setting["id"] == "url" && setting["origin"] == "--url")
    );
    assert!(!result.stdout.contains("context test"), "{}", result.stdout);
}
