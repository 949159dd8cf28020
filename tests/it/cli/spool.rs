//! Tests how events are spooled while the server is unavailable.

use insta::assert_snapshot;
use serde_json::{Value, json};

use super::machine::{Machine, RunResult};
use super::mock_server::{KEY, MockServer, SECOND_KEY, TOKEN};

fn shown(result: &RunResult, fake: &MockServer) -> String {
    result.snapshot_text().replace(&fake.url(), "URL")
}

fn files(machine: &Machine) -> Vec<std::path::PathBuf> {
    let Ok(folder) = std::fs::read_dir(machine.spool()) else { return Vec::new() };
    let mut files: Vec<_> = folder.map(|file| file.unwrap().path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
    files.sort();
    files
}

#[tokio::test]
async fn spooled_events_are_sent_in_order_before_new_ones() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake);
    assert_snapshot!(shown(&machine.pd("trigger one -k a").await, &fake), @r"
    a
    ! warning: cannot reach URL: connection refused
    ! the event is spooled, not yet accepted; pd will send it when you run `pd spool flush` or any other command that reaches the server
    = 8
    ");
    let result = machine.pd("trigger two -k b -o json").await;
    assert_eq!((result.code, result.json()["status"].clone()), (8, json!("spooled")));
    assert_snapshot!(shown(&machine.pd("resolve a").await, &fake), @r"
    resolve event spooled: a
    ! warning: earlier events have not been accepted yet
    ! the event is spooled, not yet accepted; pd will send it when you run `pd spool flush` or any other command that reaches the server
    = 8
    ");
    assert_eq!(files(&machine).len(), 3);
    let list = machine.pd("spool list -o json").await.json();
    let original = list[0]["event"]["payload"]["timestamp"].clone();
    assert!(original.is_string());
    // Another command fails because the server is unavailable, and leaves the events in the spool.
    assert_eq!(machine.pd("list").await.code, 6);
    assert_eq!(machine.pd("spool flush").await.code, 6);
    assert_eq!(files(&machine).len(), 3);

    fake.listen();
    assert_snapshot!(shown(&machine.pd("trigger three -k c").await, &fake), @r"
    c
    ! sent 3 events from the spool
    ! event accepted; run `pd list` to see the incident
    = 0
    ");
    assert_eq!(fake.event_lines(), ["trigger a", "trigger b", "resolve a", "trigger c"]);
    assert_eq!(fake.events()[0]["payload"]["timestamp"], original);
    assert_eq!(files(&machine).len(), 0);
    assert_snapshot!(shown(&machine.pd("spool flush").await, &fake), @r"
    ! nothing to send
    = 0
    ");
}

#[tokio::test]
async fn read_only_command_also_flushes_the_spool() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake);
    assert_eq!(machine.pd("trigger one -k a").await.code, 8);
    fake.listen();
    let result = machine.pd("list -q").await;
    assert_eq!((result.code, result.stderr.as_str()), (0, "sent 1 event from the spool\n"));
    assert!(fake.requests()[0].starts_with("POST /v2/enqueue"));
}

#[tokio::test]
async fn events_are_spooled_on_429_and_5xx() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    for status in [429, 500, 503] {
        fake.fail(1, status);
        assert_eq!(machine.pd("trigger x -k a").await.code, 8, "{status}");
        assert_eq!(machine.pd("spool flush").await.code, 0, "{status}");
    }
    assert_eq!(fake.events().len(), 3);
    fake.fail(2, 503);
    let patient = Machine::with(&fake).env("PD_RETRY", "20s");
    assert_eq!(patient.pd("trigger x -k a").await.code, 0);
    fake.fail(1, 503);
    assert_eq!(machine.pd("trigger x -k a --no-spool").await.code, 6);
    assert_eq!(files(&machine).len(), 0);
}

#[tokio::test]
async fn new_event_never_overtakes_spooled_events() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    fake.fail(1, 503);
    assert_eq!(machine.pd("trigger one -k a").await.code, 8);
    // The attempt to send the spooled event fails, so the new one is spooled behind it.
    fake.fail(1, 503);
    assert_eq!(machine.pd("trigger two -k b").await.code, 8);
    assert_eq!(fake.event_lines(), Vec::<String>::new());
    assert_eq!(machine.pd("spool flush").await.code, 0);
    assert_eq!(fake.event_lines(), ["trigger a", "trigger b"]);
}

#[tokio::test]
async fn stale_events_are_sent_only_with_stale_flag() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake);
    assert_eq!(machine.pd("trigger one -k a").await.code, 8);
    assert_eq!(machine.pd("trigger two -k b").await.code, 8);
    let path = &files(&machine)[0];
    let mut entry: Value = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    entry["spooled_at"] = (entry["spooled_at"].as_i64().unwrap() - 25 * 60 * 60 * 1000).into();
    std::fs::write(path, entry.to_string()).unwrap();

    fake.listen();
    assert_snapshot!(shown(&machine.pd("spool flush").await, &fake), @r"
    ! sent 1 event from the spool
    ! warning: the spool contains 1 event older than a day; send with `pd spool flush --stale`, or discard with `pd spool drop --all`
    = 0
    ");
    assert_eq!(machine.pd("spool list -o json").await.json()[0]["state"], "stale");
    assert_snapshot!(shown(&machine.pd("spool flush --stale").await, &fake), @r"
    ! sent 1 event from the spool
    = 0
    ");
    assert_eq!(fake.event_lines(), ["trigger b", "trigger a"]);
}

#[tokio::test]
async fn rejected_and_unreadable_events_are_set_aside() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake);
    assert_eq!(machine.pd("trigger bad -k a --routing-key 0").await.code, 8);
    assert_eq!(machine.pd("trigger good -k b").await.code, 8);
    std::fs::write(machine.spool().join("0000000000000003-x.json"), "{half").unwrap();
    fake.listen();
    assert_snapshot!(shown(&machine.pd("spool flush").await, &fake), @r"
    ! sent 1 event from the spool
    ! warning: a queued event was rejected: a: Invalid routing key
    ! warning: a queued event was rejected: 0000000000000003-x: key must be a string at line 1 column 2
    ! warning: the server does not know the routing key, service or heartbeat of 1 event; check that it runs on the right data, or run `pd spool drop --rejected`
    = 7
    ");
    assert_eq!(fake.event_lines(), ["trigger b"]);
    let rejected = machine.pd("spool list -o json").await.json();
    let states: Vec<_> =
        rejected.as_array().unwrap().iter().map(|entry| entry["state"].as_str().unwrap()).collect();
    assert_eq!(states, ["rejected", "unreadable"]);
    assert!(rejected[0]["reason"].as_str().unwrap().contains("Invalid routing key"));
    assert_snapshot!(shown(&machine.pd("spool drop --rejected").await, &fake), @r"
    ! dropped 2 events
    = 0
    ");
    assert_eq!(machine.pd("spool list -q").await.stdout, "");
    assert_eq!(machine.pd("spool drop ../../x").await.code, 2);
    assert_eq!(machine.pd("spool drop 0000000000000001-none").await.code, 5);
}

#[tokio::test]
async fn later_commands_warn_of_a_rejected_event() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake);
    assert_eq!(machine.pd("trigger typo -k a --routing-key 0").await.code, 8);
    fake.listen();
    assert_eq!(machine.pd("spool flush").await.code, 7);
    assert_snapshot!(shown(&machine.pd("trigger next -k b").await, &fake), @r"
    b
    ! warning: the server has rejected 1 queued event; run `pd spool` to see why
    ! event accepted; run `pd list` to see the incident
    = 0
    ");
}

#[tokio::test]
async fn failing_token_command_loses_no_alert() {
    let fake = MockServer::start().await;
    let machine = Machine::new();
    let url = fake.url();
    machine.write_config(&format!(
        "current = 'test'\n[contexts.test]\nurl = '{url}'\ntoken_command = 'false'\nrouting_key = '{KEY}'\n"
    ));
    // These need no token, so they do not wait for the command.
    for line in ["trigger one -k a", "resolve --event a"] {
        let result = machine.pd(line).await;
        assert!(result.code == 0 && !result.stderr.contains("`false`"), "{result:?}");
    }
    let result = machine.pd("resolve 10").await;
    assert!(result.code == 4 && result.stderr.contains("nothing was sent"), "{result:?}");
    assert_eq!(machine.pd("trigger two -k b --service P000001 --no-spool").await.code, 4);
    for (line, code) in [
        ("trigger two -k b --service P000001", 8),
        ("resolve --event b --service P000001", 8),
        ("trigger three -k c", 0),
        (&format!("resolve c --routing-key {KEY}"), 0),
    ] {
        let result = machine.pd(line).await;
        assert!(result.code == code && result.stderr.contains("`false` failed"), "{result:?}");
    }
    assert_eq!(machine.env("PD_TOKEN", TOKEN).pd("spool flush").await.code, 0);
    assert_eq!(
        fake.event_lines(),
        ["trigger a", "resolve a", "trigger c", "resolve c", "trigger b", "resolve b"]
    );
}

#[tokio::test]
async fn resolve_during_a_backlog_sends_an_event_and_looks_the_incident_up_later() {
    let fake = MockServer::start().await;
    fake.change_incident(11, |incident| incident["alert_counts"]["all"] = 0.into());
    fake.set_backlogged(true);
    let machine = Machine::with(&fake);
    let result = machine.pd("resolve queue").await;
    assert!(result.code == 0 && result.stderr.contains("will resolve its alert later"), "{result:?}");
    assert_eq!(fake.event_lines(), ["resolve queue"]);
    assert_eq!(machine.pd("show 11 --jq .status").await.stdout, "acknowledged\n");

    fake.set_backlogged(false);
    assert_eq!(machine.pd("show 11 --jq .status").await.stdout, "resolved\n");
}

#[tokio::test]
async fn lookup_does_not_give_up_on_a_server_that_is_waiting_for_events() {
    let (fake, stopped) = (MockServer::start().await, MockServer::stopped());
    fake.set_backlogged(true);
    let urls = format!("{},{}", fake.url(), stopped.url());
    let machine = Machine::new().env("PD_URL", &urls).env("PD_TOKEN", TOKEN);
    let result = machine.pd("show queue --jq .status --retry 100ms").await;
    assert_eq!(result.stdout, "acknowledged\n", "{result:?}");
}

#[tokio::test]
async fn resolve_without_a_routing_key_explains_why_it_is_not_queued() {
    let url = MockServer::stopped().url();
    let machine = Machine::new().env("PD_URL", &url).env("PD_TOKEN", TOKEN);
    let result = machine.pd("resolve disk").await;
    assert!(result.code == 6 && result.stderr.contains("use --event with --service"), "{result:?}");
    assert_eq!(machine.pd("resolve --event disk --service P000001").await.code, 8);
}

#[tokio::test]
async fn resolve_during_a_backlog_does_not_claim_that_the_incident_is_missing() {
    let fake = MockServer::start().await;
    let machine = Machine::new().env("PD_URL", &fake.url()).env("PD_TOKEN", TOKEN);
    assert_eq!(machine.pd("resolve just-triggered").await.code, 5);
    fake.set_backlogged(true);
    let result = machine.pd("resolve just-triggered").await;
    assert!(result.code == 6 && result.stderr.contains("use --event with --service"), "{result:?}");
}

#[tokio::test]
async fn unquoted_note_resolves_nothing_during_a_backlog() {
    let fake = MockServer::start().await;
    fake.set_backlogged(true);
    let machine = Machine::with(&fake);
    let result = machine.pd("resolve 11 -m rolled back").await;
    assert!(result.code == 5 && result.stderr.contains("quote it"), "{result:?}");
    assert_eq!(machine.pd("show 11 --jq .status").await.stdout, "acknowledged\n");
}

#[tokio::test]
async fn lookups_during_a_backlog_warn_and_queued_resolves_wait() {
    let mut fake = MockServer::stopped();
    fake.change_incident(11, |incident| incident["alert_counts"]["all"] = 0.into());
    fake.set_backlogged(true);
    let machine = Machine::with(&fake);
    assert_eq!(machine.pd("resolve queue").await.code, 8);
    fake.listen();
    assert_eq!(machine.pd("spool flush").await.code, 6);

    let result = machine.pd("show queue --jq .status").await;
    assert_eq!(result.stdout, "acknowledged\n");
    assert!(result.stderr.contains("has not processed all events yet"), "{result:?}");
}

#[tokio::test]
async fn resolve_that_waits_for_a_token_does_not_close_a_later_incident() {
    for is_trigger_queued in [false, true] {
        let mut fake = MockServer::stopped();
        let machine = Machine::with(&fake).env("PD_TOKEN", "wrong");
        assert_eq!(machine.pd("resolve --event disk --service P000000").await.code, 8);
        if !is_trigger_queued {
            fake.listen();
            let flush = machine.pd("spool flush").await;
            assert!(flush.code == 4 && flush.stderr.contains("1 event still queued"), "{flush:?}");
        }
        machine.pd("trigger again -k disk").await;
        if is_trigger_queued {
            fake.listen();
            assert_eq!(machine.pd("spool flush").await.code, 4);
        }

        let machine = machine.env("PD_TOKEN", TOKEN);
        assert_eq!(
            machine.pd("spool flush").await.stderr,
            "warning: a queued resolve for disk will not be retried, because it was triggered again\n"
        );
        assert_eq!(fake.event_lines(), ["trigger disk"]);
        assert_eq!(machine.pd("spool list -o json").await.json()[0]["state"], "rejected");
    }
}

#[tokio::test]
async fn resolve_is_still_sent_after_a_trigger_for_another_service_has_overtaken_it() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake).env("PD_TOKEN", "wrong");
    assert_eq!(machine.pd("resolve --event disk --service P000001").await.code, 8);
    fake.listen();
    let trigger = machine.pd("trigger elsewhere -k disk").await;
    assert!(trigger.code == 0 && trigger.stderr.contains("is still queued"), "{trigger:?}");

    let machine = machine.env("PD_TOKEN", TOKEN);
    assert_eq!(machine.pd("spool flush").await.stderr, "sent 1 event from the spool\n");
    assert_eq!(fake.event_lines(), ["trigger disk", "resolve disk"]);
    assert_eq!(fake.events()[1]["routing_key"], SECOND_KEY);
}

#[tokio::test]
async fn numbers_ranges_and_ids_are_queued_only_as_dedup_keys_and_with_a_warning() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake);
    for line in ["resolve 4711".to_owned(), format!("resolve #4711 --routing-key {KEY}")] {
        assert_eq!(machine.pd(&line).await.code, 6, "{line}");
    }
    for (name, is_warned) in [("4711", true), ("13-15", true), ("Q10L7", true), ("queue", false)] {
        let result = machine.pd(&format!("resolve {name} --routing-key {KEY}")).await;
        assert_eq!(result.code, 8, "{result:?}");
        assert_eq!(result.stderr.contains("is sent as a dedup key"), is_warned, "{result:?}");
    }
    fake.listen();
    assert_eq!(machine.pd("spool flush").await.code, 0);
    assert_eq!(fake.event_lines(), ["resolve 4711", "resolve 13-15", "resolve Q10L7", "resolve queue"]);
}

#[tokio::test]
async fn queued_resolve_follows_a_queued_trigger_only_if_that_is_unambiguous() {
    let cases: [(&[&str], &[&str]); 4] = [
        (&["trigger a -k disk --service P000001", "resolve disk"], &[KEY, SECOND_KEY]),
        (&["trigger a -k disk", "trigger b -k disk --service P000001", "resolve disk"], &[KEY]),
        (&["trigger a -k disk", &format!("resolve disk --routing-key {SECOND_KEY}")], &[SECOND_KEY]),
        // Two services already have this key.
        (&["trigger a -k queue --service P000001", "resolve queue"], &[KEY]),
    ];
    for (lines, resolved_keys) in cases {
        let mut fake = MockServer::stopped();
        fake.change_incident(12, |incident| {
            incident["incident_key"] = "queue".into();
            incident["service"]["id"] = "P000001".into();
        });
        let machine = Machine::with(&fake);
        for line in lines {
            assert_eq!(machine.pd(line).await.code, 8, "{line}");
        }
        fake.listen();
        let is_ambiguous = lines.contains(&"resolve queue");
        assert_eq!(machine.pd("spool flush").await.code, if is_ambiguous { 7 } else { 0 });
        let mut resolves = fake.events();
        resolves.retain(|event| event["event_action"] == "resolve");
        let keys: Vec<_> = resolves.iter().map(|event| event["routing_key"].as_str().unwrap()).collect();
        assert_eq!(keys, resolved_keys, "{lines:?}");
    }
}

#[tokio::test]
async fn events_for_localhost_and_its_address_stay_in_order() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake);
    let url = fake.url().replace("127.0.0.1", "localhost");
    assert_eq!(machine.pd(&format!("resolve --event disk --url {url} --routing-key {KEY}")).await.code, 8);
    fake.listen();
    assert_eq!(machine.pd("trigger again -k disk").await.code, 0);
    assert_eq!(fake.event_lines(), ["resolve disk", "trigger disk"]);
}

#[tokio::test]
async fn queued_resolve_closes_only_the_one_incident_that_had_the_key() {
    let cases = [
        ("it is on another service", json!({}), json!({}), "resolved"),
        ("it opened later", json!({"created_at": "2099-01-01T00:00:00Z"}), json!({}), "acknowledged"),
        ("two had the key", json!({}), json!({"incident_key": "queue"}), "acknowledged"),
    ];
    for (case, own_fields, other_fields, expected) in cases {
        let mut fake = MockServer::stopped();
        // This incident was created through the REST API. `incidents/queued_resolves` covers those with alerts.
        fake.change_incident(11, |incident| incident["alert_counts"]["all"] = 0.into());
        for (number, fields) in [(11, own_fields), (12, other_fields)] {
            let fields = fields.as_object().unwrap().clone();
            fake.change_incident(number, |incident| incident.as_object_mut().unwrap().extend(fields));
        }
        let machine = Machine::with(&fake);
        assert_eq!(machine.pd("resolve queue").await.code, 8);
        fake.listen();
        // A command without a valid token cannot finish the job, and must not discard it.
        let machine = machine.env("PD_TOKEN", "wrong");
        assert_eq!(machine.pd("trigger unrelated -k other").await.code, 0);
        let machine = machine.env("PD_TOKEN", TOKEN);
        let report = machine.pd("spool flush").await.stderr;
        assert_eq!(report.contains("not resolved: #1"), case == "two had the key", "{case}: {report}");
        assert_eq!(machine.pd("show 11 -o json").await.json()["status"], expected, "{case}");
        assert_eq!(machine.pd("show 12 -o json").await.json()["status"], "triggered", "{case}");
    }
}

#[tokio::test]
async fn spooled_events_are_sent_only_to_their_original_server() {
    let down = MockServer::stopped();
    let machine = Machine::with(&down);
    assert_eq!(machine.pd("trigger one -k a").await.code, 8);
    let other = MockServer::start().await;
    let result = machine.pd(&format!("trigger two -k b --url {} --routing-key {KEY}", other.url())).await;
    assert_eq!(result.code, 0, "{}", result.stderr);
    assert_eq!(other.event_lines(), ["trigger b"]);
    assert_eq!(files(&machine).len(), 1);
}

#[tokio::test]
async fn trigger_for_another_url_sets_aside_a_resolve_with_the_same_routing_key() {
    let machine = Machine::with(&MockServer::stopped());
    assert_eq!(machine.pd("resolve --event disk").await.code, 8);
    let other = MockServer::start().await;
    for (key, queued) in [(SECOND_KEY, 1), (KEY, 0)] {
        let result =
            machine.pd(&format!("trigger again -k disk --url {} --routing-key {key}", other.url())).await;
        assert_eq!((result.code, files(&machine).len()), (0, queued), "{result:?}");
    }
}

#[tokio::test]
async fn queued_resolve_stays_with_the_routing_key_from_the_environment() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake).env("PD_ROUTING_KEY", KEY);
    let result = machine.pd("resolve queue").await;
    assert!(result.code == 8 && result.stderr.contains("stays open unless"), "{result:?}");
    fake.listen();
    assert_eq!(machine.pd("spool flush").await.code, 0);
    assert_eq!(machine.pd("show 11 -o json").await.json()["status"], "acknowledged");
}

#[tokio::test]
async fn only_one_process_flushes_the_spool_at_a_time() {
    let mut fake = MockServer::stopped();
    let machine = Machine::with(&fake);
    assert_eq!(machine.pd("trigger one -k a").await.code, 8);
    fake.listen();
    let lock = std::fs::File::create(machine.spool().join("send.lock")).unwrap();
    rustix::fs::flock(&lock, rustix::fs::FlockOperation::LockExclusive).unwrap();
    // While another process holds the send lock, a new event is queued behind the events that are already spooled.
    assert_eq!(machine.pd("trigger two -k b").await.code, 8);
    assert_eq!(fake.event_lines(), Vec::<String>::new());
    drop(lock);
    assert_eq!(machine.pd("spool flush").await.code, 0);
    assert_eq!(fake.event_lines(), ["trigger a", "trigger b"]);
}

#[tokio::test]
async fn full_spool_is_reported_as_an_error() {
    let fake = MockServer::stopped();
    let machine = Machine::with(&fake);
    std::fs::create_dir_all(machine.spool()).unwrap();
    let entry =
        json!({"format": 1, "context": null, "urls": ["http://elsewhere/"], "spooled_at": 0, "event": {}});
    for n in 0..10_000 {
        std::fs::write(machine.spool().join(format!("{n:016}-x.json")), entry.to_string()).unwrap();
    }
    assert_snapshot!(shown(&machine.pd("trigger one -k a").await, &fake), @r"
    ! error: cannot spool the event: the spool is full (10000 events)
    ! hint: run `pd spool flush` to send the queued events, or `pd spool drop` to delete them
    = 1
    ");
}
