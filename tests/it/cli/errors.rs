//! Tests the error messages and exit codes of CLI commands.

use insta::assert_snapshot;

use super::machine::Machine;
use super::mock_server::MockServer;

#[tokio::test]
async fn errors_include_actionable_hints() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    assert_snapshot!(machine.pd("show 99").await.snapshot_text(), @r"
    ! error: incident 99 not found
    ! hint: run `pd list --all` to list incidents
    = 5
    ");
    assert_snapshot!(machine.pd("show 99 -o json").await.snapshot_text(), @r#"
    ! {"error":{"code":"not_found","exit":5,"hint":"run `pd list --all` to list incidents","message":"incident 99 not found"}}
    = 5
    "#);
    assert_snapshot!(machine.pd("list --status open").await.snapshot_text(), @r"
    ! error: invalid value 'open' for '--status <STATUS>'
    !   [possible values: triggered, acknowledged, resolved, held]
    ! 
    ! For more information, try '--help'.
    = 2
    ");
    assert_snapshot!(machine.pd("list --status open -o json").await.snapshot_text(), @r#"
    ! {"error":{"code":"usage","exit":2,"message":"invalid value 'open' for '--status <STATUS>'"}}
    = 2
    "#);
    let misspelled = machine.pd("akc 12").await;
    assert!(
        misspelled.code == 2 && misspelled.stderr.contains("a similar subcommand exists: 'ack'"),
        "{misspelled:?}"
    );
    assert_snapshot!(machine.pd("akc 12 -o json").await.snapshot_text(), @r#"
    ! {"error":{"code":"usage","exit":2,"hint":"did you mean `ack`?","message":"unrecognized subcommand 'akc'"}}
    = 2
    "#);
    assert_snapshot!(machine.pd("list --context tset").await.snapshot_text(), @r"
    ! error: context `tset` not found
    ! hint: did you mean `test`? run `pd context list` to list contexts
    = 2
    ");
    assert_snapshot!(Machine::new().pd("list").await.snapshot_text(), @r"
    ! error: no server is configured
    ! hint: run `pd login URL` to sign in to a server, or `pd serve` to start one
    = 2
    ");
    assert_snapshot!(Machine::new().env("PD_URL", "localhost").pd("list").await.snapshot_text(), @r#"
    ! error: invalid URL in PD_URL
    ! hint: the scheme is missing: expected a server URL, such as "https://pd.example.com"
    = 2
    "#);
    assert_snapshot!(Machine::with(&fake).env("PD_TOKEN", "wrong").pd("list").await.snapshot_text(), @r"
    ! error: the server rejected the token: Authentication failed
    ! hint: run `pd login URL`, set PD_TOKEN, or add a token with `pd context add NAME --url URL --token-file FILE`
    = 4
    ");
    let no_key = Machine::new().env("PD_URL", &fake.url());
    assert_snapshot!(no_key.pd("trigger x").await.snapshot_text(), @r"
    ! error: no routing key is set
    ! hint: pass --routing-key or set PD_ROUTING_KEY; --url and PD_URL do not use a context's routing key
    = 2
    ");
    assert_snapshot!(no_key.pd("trigger x --routing-key 0").await.snapshot_text(), @r"
    ! error: Invalid routing key
    ! hint: run `pd integration list SERVICE` to find the current key, then update --routing-key, PD_ROUTING_KEY or the context's `routing_key`
    = 1
    ");
    assert_snapshot!(machine.pd("trigger ' '").await.snapshot_text(), @r"
    ! error: the summary is empty
    ! hint: describe the problem in one line
    = 2
    ");
    assert_snapshot!(machine.pd("ack - -q").await.snapshot_text(), @r"
    ! error: no incidents specified
    ! hint: pass incident numbers, IDs or dedup keys
    = 2
    ");
}

#[tokio::test]
async fn idempotent_requests_are_retried_while_server_is_unavailable() {
    let mut fake = MockServer::start().await;
    let machine = Machine::with(&fake).env("PD_RETRY", "20s");
    fake.fail(2, 503);
    assert_eq!(machine.pd("list -q").await.code, 0);
    fake.fail(1, 429);
    assert_eq!(machine.pd("ack 12").await.code, 0, "a command with an idempotency key should be retried");
    fake.fail(1, 503);
    assert_eq!(
        machine.pd("api POST /echo -f a=b").await.code,
        6,
        "a command without an idempotency key should not be retried"
    );

    let url = fake.url();
    fake.stop().await;
    let machine = Machine::with(&fake);
    let shown = machine.pd("list").await.snapshot_text().replace(&url, "URL");
    assert_snapshot!(shown, @r"
    ! error: cannot reach URL: connection refused
    ! hint: check that `pd serve` is running; `pd context show` shows which server you are using
    = 6
    ");
    let shown = machine.pd("ack 11 queue").await.snapshot_text().replace(&url, "URL");
    assert_snapshot!(shown, @r"
    ! error: 11: cannot reach URL: connection refused
    ! hint: check that `pd serve` is running; `pd context show` shows which server you are using
    ! error: queue: cannot reach URL: connection refused
    ! hint: check that `pd serve` is running; `pd context show` shows which server you are using
    = 6
    ");
}

#[tokio::test]
async fn request_to_unresponsive_server_times_out() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    // The listener accepts connections but never responds.
    let machine = Machine::new().env("PD_URL", &url);
    let shown = machine.pd("list --timeout 200ms").await.snapshot_text().replace(&url, "URL");
    assert_snapshot!(shown, @r"
    ! error: cannot reach URL: timed out
    ! hint: check that `pd serve` is running; `pd context show` shows which server you are using
    = 6
    ");
    drop(listener);
}

#[tokio::test]
async fn interrupted_command_exits_with_130() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let machine = Machine::new().env("PD_URL", &format!("http://{}", listener.local_addr().unwrap()));
    let mut child = machine.command("list --timeout 60s").spawn().unwrap();
    // Once connected, the command waits for a response until it is interrupted.
    let _connection = listener.accept().await.unwrap();
    let pid = rustix::process::Pid::from_raw(i32::try_from(child.id().unwrap()).unwrap()).unwrap();
    rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
    assert_eq!(child.wait().await.unwrap().code(), Some(130));
}

#[tokio::test]
async fn command_exits_successfully_when_stdout_pipe_closes() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    let mut child = machine.command("api GET /services --paginate").spawn().unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().await.unwrap();
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(String::from_utf8(output.stderr).unwrap(), "");
}
