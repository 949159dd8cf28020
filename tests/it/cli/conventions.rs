//! Tests ID prefixes, hints, dry runs, help, exit codes, and compatibility with the PagerDuty community CLI.

use insta::assert_snapshot;

use super::machine::Machine;
use super::mock_server::MockServer;

#[tokio::test]
async fn unique_id_prefix_is_accepted() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    fake.change_incident(10, |incident| incident["id"] = "QAB00000000010".into());
    assert_eq!(machine.pd("show qab0 -q").await.stdout, "QAB00000000010\n");
    assert_eq!(machine.pd("ack Q000000000001 -q").await.code, 2);
    assert_snapshot!(machine.pd("show Q000").await.snapshot_text(), @r"
    ! error: `Q000` is ambiguous (2 matches)
    !   Q0000000000012 #12 disk full on db-1\x1b]0;x\x07
    !   Q0000000000011 #11 queue too long
    ! hint: use one of these IDs
    = 2
    ");
    assert_snapshot!(machine.pd("show QZZZ").await.snapshot_text(), @r"
    ! error: incident QZZZ not found
    ! hint: run `pd list --all` to list incidents
    = 5
    ");
}

#[tokio::test]
async fn not_found_error_suggests_matching_list_command() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    for (line, hint) in [
        ("api GET /schedules/P1A2B3C/overrides/Q1", "`pd override list SCHEDULE`"),
        ("api GET /services/PXXXXXX", "`pd service list`"),
        ("api GET /feeds/P1A2B3C", "`pd feed list`"),
        ("api GET /cover_requests/1", "`pd cover list`"),
        ("list --service nowhere", "`pd service list`"),
    ] {
        let result = machine.pd(line).await;
        assert!(result.stderr.contains(hint), "{line}: {}", result.stderr);
        assert_eq!(result.code, 5, "{line}");
    }
    let result = machine.pd("list --service 'service 24'").await;
    assert_eq!(result.code, 0, "an exact name match should take precedence: {}", result.stderr);
    let result = machine.pd("list --service 'service 2'").await;
    assert_eq!(result.code, 0, "an exact name match should take precedence: {}", result.stderr);
    assert_snapshot!(machine.pd("list --service P00024").await.snapshot_text(), @r"
    ! error: `P00024` is ambiguous (10 matches)
    !   P000240 service 240
    !   P000241 service 241
    !   P000242 service 242
    !   P000243 service 243
    !   P000244 service 244
    !   P000245 service 245
    !   P000246 service 246
    !   P000247 service 247
    !   P000248 service 248
    !   P000249 service 249
    ! hint: use the full name or the ID; run `pd service list` to see what is available
    = 2
    ");
}

#[tokio::test]
async fn dry_run_changes_nothing_on_a_server_without_dry_runs() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    assert_snapshot!(machine.pd("ack 12 11 --dry-run").await.snapshot_text(), @r"
    would acknowledge #12 disk full on db-1\x1b]0;x\x07
    #11 queue too long: already acknowledged by ann at 2026-01-05T07:01:00Z
    ! warning: this server does not support dry runs, so it may still reject the change
    = 0
    ");
    assert_snapshot!(machine.pd("resolve --all --dry-run").await.snapshot_text(), @r"
    would resolve 2 incidents
    ! warning: this server does not support dry runs, so it may still reject the change
    = 0
    ");
    assert_snapshot!(machine.pd("urgency low 12 --dry-run").await.snapshot_text(), @r"
    would set low urgency on #12 disk full on db-1\x1b]0;x\x07
    ! warning: this server does not support dry runs, so it may still reject the change
    = 0
    ");
    assert_eq!(machine.pd("snooze 12 --dry-run -q").await.stdout, "Q0000000000012\n");
    let is_harmless = |request: &String| request.starts_with("GET") || request.contains(" /dry_run/");
    assert!(fake.requests().iter().all(is_harmless), "{:?}", fake.requests());
}

#[tokio::test]
async fn pagerduty_community_cli_syntax_is_accepted() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    assert_snapshot!(machine.pd("incident ack -i Q0000000000012").await.snapshot_text(), @r"
    acknowledged #12 disk full on db-1\x1b]0;x\x07
    = 0
    ");
    assert_snapshot!(machine.pd("incident list -s closed -p").await.snapshot_text(), @r"
    Q0000000000010
    = 0
    ");
    assert_snapshot!(machine.pd_with_stdin("incident:resolve -p", "Q0000000000011\n").await.snapshot_text(), @r"
    resolved #11 queue too long
    = 0
    ");
    assert_snapshot!(machine.pd("incident list -b nowhere").await.snapshot_text(), @r"
    ! error: context `nowhere` not found
    ! hint: run `pd context list` to list contexts
    = 2
    ");
    let tokenless = Machine::new().env("PD_URL", &fake.url());
    let token = super::mock_server::TOKEN;
    assert_eq!(tokenless.pd(&format!("incident list --token {token} -s open -p")).await.code, 0);
    assert_eq!(fake.tokens().last().unwrap().as_deref(), Some(format!("Token token={token}").as_str()));
    assert_snapshot!(machine.pd("incident create -t x").await.snapshot_text(), @r"
    ! error: the PagerDuty community CLI command `pd incident create` is not supported
    ! hint: use `pd trigger SUMMARY` (Events API) or `pd api POST /incidents` (REST API)
    = 2
    ");
    assert_snapshot!(machine.pd("auth add -o json").await.snapshot_text(), @r#"
    ! {"error":{"code":"usage","exit":2,"hint":"use `pd login URL`, `pd context add NAME --url URL --token-file FILE` or `pd context list`","message":"the PagerDuty community CLI command `pd auth add` is not supported"}}
    = 2
    "#);
    let help = machine.pd("help pagerduty-cli").await.stdout;
    assert!(help.contains("pd incident ack") && help.contains("pd bs"), "{help}");
}

#[tokio::test]
async fn all_version_flags_print_the_same_version() {
    let machine = Machine::new();
    let expected = format!("pd {}\n", env!("CARGO_PKG_VERSION"));
    for line in ["--version", "-V", "--version --no-pager"] {
        let result = machine.pd(line).await;
        assert_eq!((result.stdout.as_str(), result.code), (expected.as_str(), 0), "{line}");
    }
}

#[tokio::test]
async fn help_covers_topics_and_commands() {
    let machine = Machine::new();
    for (line, part) in [
        ("help environment", "PD_PAGER"),
        ("help exit-codes", "130 interrupted"),
        ("help formatting", "--template"),
        ("help names", "dedup key"),
        ("help pagerduty", "api.pagerduty.com"),
        ("help schedule show", "$ pd schedule show primary"),
        ("help", "Usage: pd"),
        ("ack --help", "$ pd ack 12"),
        ("ack --help", "`pd help options`"),
        ("schedule show -h", "$ pd schedule show primary"),
        ("help options", "table, wide, json"),
    ] {
        let result = machine.pd(line).await;
        assert!(
            result.stdout.contains(part) && result.code == 0,
            "{line}: {}{}",
            result.stdout,
            result.stderr
        );
        assert!(!result.stdout.contains('\u{1b}'), "{line}: piped output should not be colored");
    }
    assert_snapshot!(machine.pd("help formating").await.snapshot_text(), @r"
    ! error: unknown command or help topic `formating`
    ! hint: did you mean `formatting`? available topics: commands, environment, exit-codes, formatting, names, options, pagerduty, pagerduty-cli, times; run `pd --help` to list commands
    = 2
    ");
    assert_snapshot!(machine.pd("lst").await.snapshot_text(), @r"
    ! error: unrecognized subcommand 'lst'
    ! 
    !   tip: a similar subcommand exists: 'list'
    ! 
    ! Usage: pd [OPTIONS] [COMMAND]
    ! 
    ! For more information, try '--help'.
    = 2
    ");
}

/// Covers every exit code in `pd help exit-codes` except those for spooled events and Ctrl-C, which have their own
/// tests.
#[tokio::test]
async fn apply_retries_only_as_long_as_asked() {
    let fake = MockServer::start().await;
    fake.fail(2, 503);
    let file = "[[teams]]\nname = 'payments'\n";
    let result = Machine::with(&fake).pd_with_stdin("apply -f - --retry 0s", file).await;
    assert_eq!((result.code, fake.requests().len()), (6, 1), "{}", result.stderr);
}

#[tokio::test]
async fn exit_codes_are_as_documented() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    let documented = machine.pd("help exit-codes").await.stdout;
    for (line, code) in [
        ("list", 0),
        ("ack 10", 1),
        ("list --nope", 2),
        ("ack 11 --error-unchanged", 3),
        ("show nothing", 5),
        ("ack nothing 12", 7),
    ] {
        for form in ["", " -o json"] {
            let result = machine.pd(&format!("{line}{form}")).await;
            assert_eq!(result.code, code, "{line}{form}: {}", result.stderr);
            if !form.is_empty() && code > 0 && code != 3 {
                let error: serde_json::Value =
                    serde_json::from_str(result.stderr.lines().next().unwrap()).unwrap();
                assert!(
                    error["error"]["exit"].is_u64() && error["error"]["code"].is_string(),
                    "{line}: {error}"
                );
            }
        }
        assert!(documented.contains(&format!("{code} ")), "{code}");
    }
    assert_eq!(Machine::with(&fake).env("PD_TOKEN", "wrong").pd("list").await.code, 4);
    fake.fail(1, 503);
    assert_eq!(machine.pd("list").await.code, 6);
}
