//! Invalid input gets the right status code and an actionable error, and does not affect other clients.

use std::time::Duration;

use pd_kit::rig::http::{Connection, Response};
use pd_kit::rig::{Rig, event};
use serde_json::{Value, json};

use crate::support::raw_connection::{RawConnection, status};

/// PagerDuty's size limit for an event.
const EVENT_BYTES_MAX: usize = 524_288;
const EVENT_BYTES_READ: usize = 8 << 20;

fn enqueue(rig: &Rig, body: &[u8]) -> Response {
    rig.request("POST", "/v2/enqueue", Some(body)).unwrap()
}

/// Returns a valid event with `change` applied.
fn changed_event(rig: &Rig, change: impl FnOnce(&mut Value)) -> Value {
    let mut event = event(&rig.context().routing_key, "trigger", "k");
    change(&mut event);
    event
}

#[test]
fn invalid_events_are_rejected_with_a_reason() {
    let rig = Rig::start();
    let key = &rig.context().routing_key;
    let unknown = "R0123456789ABCDEFGHIJKLMNOPQRSTU";
    let body_with = |change: fn(&mut Value)| changed_event(&rig, change).to_string();
    let cases: Vec<(String, &str, &str)> = vec![
        (r#"{"routing_key": "#.into(), "unrecognized object", "JSON parse error"),
        ("\u{0}\u{1}garbage".into(), "unrecognized object", "JSON parse error"),
        (String::new(), "unrecognized object", "JSON parse error"),
        ("[]".into(), "invalid event", "the event must be a JSON object, not an array"),
        ("null".into(), "invalid event", "must be a JSON object, not null"),
        ("[".repeat(200_000), "unrecognized object", "JSON parse error"),
        (body_with(|e| e["event_action"] = json!("explode")), "invalid event", "'event_action' is invalid"),
        (body_with(|e| e["routing_key"] = json!(null)), "invalid event", "'routing_key' is missing or blank"),
        (
            body_with(|e| e["routing_key"] = json!("short")),
            "invalid event",
            "(should be 32 characters): got 5",
        ),
        (
            changed_event(&rig, |e| e["routing_key"] = json!(unknown)).to_string(),
            "invalid event",
            "Invalid routing key",
        ),
        (
            json!({"routing_key": key, "event_action": "resolve"}).to_string(),
            "invalid event",
            "'dedup_key' is missing or blank",
        ),
    ];
    for (body, kind, error) in cases {
        let shown = &body[..body.len().min(80)];
        let response = enqueue(&rig, body.as_bytes());
        assert_eq!(response.status, 400, "{shown}: {response}");
        let json = response.json();
        assert_eq!(json["status"], kind, "{shown}: {response}");
        assert!(json["errors"].to_string().contains(error), "{shown}: {response}");
    }
    // None of these events was stored.
    assert_eq!(rig.list("/incidents", "incidents"), Vec::<Value>::new());
    // A summary that is too long is truncated rather than rejected.
    let long = changed_event(&rig, |e| e["payload"]["summary"] = json!("y".repeat(5000)));
    assert_eq!(enqueue(&rig, long.to_string().as_bytes()).status, 202);
}

#[test]
fn body_size_limit_applies_to_chunked_and_fixed_length_requests() {
    let rig = Rig::start_alone("");
    let fill = |bytes: usize| {
        let base = changed_event(&rig, |e| e["payload"]["custom_details"] = json!("")).to_string().len();
        changed_event(&rig, |e| e["payload"]["custom_details"] = json!("z".repeat(bytes - base))).to_string()
    };
    let largest = fill(EVENT_BYTES_MAX);
    let larger = fill(EVENT_BYTES_READ + 1);
    assert_eq!(enqueue(&rig, largest.as_bytes()).status, 202);
    let chunked = |body: &str| {
        let mut raw = RawConnection::open(&rig.context().address);
        raw.send("POST /v2/enqueue HTTP/1.1\r\nhost: pd\r\ntransfer-encoding: chunked\r\nconnection: close\r\n\r\n");
        for piece in body.as_bytes().chunks(60_000) {
            // The server stops reading a body that is too large.
            if raw.try_send(format!("{:x}\r\n", piece.len())).is_err() || raw.try_send(piece).is_err() {
                break;
            }
            let _ = raw.try_send("\r\n");
        }
        let _ = raw.try_send("0\r\n\r\n");
        raw.read_all()
    };
    assert_eq!(status(&chunked(&largest)), Some(202));
    let rejected = chunked(&larger);
    assert_eq!(status(&rejected), Some(413), "{rejected}");
    assert!(
        rejected.contains("the event is too large: send only the last part of the details"),
        "{rejected}"
    );
    // A client that sends the whole body before reading also gets the error.
    let rejected = enqueue(&rig, larger.as_bytes());
    assert_eq!(rejected.status, 413, "{rejected}");
    assert!(rejected.to_string().contains("`pd trigger -`"), "{rejected}");
    // If the declared length is too large, the request is rejected before the body is sent.
    let mut raw = RawConnection::open(&rig.context().address);
    raw.send("POST /v2/enqueue HTTP/1.1\r\nhost: pd\r\ncontent-length: 99999999999\r\n\r\n");
    let rejected = raw.read_until("bytes\"]");
    assert_eq!(status(&rejected), Some(413), "{rejected}");
    // The REST API has its own limit.
    let response = rig.request("POST", "/incidents", Some("x".repeat(4 << 20).as_bytes()));
    let status = response.as_ref().map_or(413, |response| response.status);
    assert_eq!(status, 413, "{response:?}");
    assert_eq!(rig.trigger("after").status, 202);
}

#[test]
fn oversized_event_is_truncated_and_still_opens_incident() {
    let rig = Rig::start();
    let log = format!("it began here {} and ended there", "and went on \u{1} ".repeat(250_000));
    let long = changed_event(&rig, |e| {
        e["payload"]["custom_details"] = json!({"host": "db1", "log": log});
        e["dedup_key"] = json!("long");
    });
    assert!((4 << 20..EVENT_BYTES_READ).contains(&long.to_string().len()));
    assert_eq!(enqueue(&rig, long.to_string().as_bytes()).status, 202);
    // In the second event, the details are a list instead of a string. The event is also encoded as UTF-16, which
    // some hosts use.
    let lines: Vec<String> = (0..100_000).map(|n| format!("line {n}")).collect();
    let many = changed_event(&rig, |e| {
        e["payload"]["custom_details"] = json!(lines);
        e["dedup_key"] = json!("many");
    });
    let wide: Vec<u8> = many.to_string().encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(enqueue(&rig, &wide).status, 202);
    rig.wait_until("both events have opened incidents", Duration::from_secs(20), || {
        rig.list("/incidents", "incidents").len() == 2
    });
    let details = |key: &str| {
        let incidents = rig.list("/incidents", "incidents");
        let id = incidents.iter().find(|incident| incident["incident_key"] == key).unwrap()["id"]
            .as_str()
            .unwrap();
        let log = rig.ok(&["log", id]).replace('\n', " ");
        assert!(log.contains("long strings were truncated"), "{log}");
        rig.list(&format!("/incidents/{id}/alerts"), "alerts")[0]["body"]["details"].clone()
    };
    let log = details("long");
    let text = log["log"].as_str().unwrap();
    assert!(text.starts_with("it began here and went on") && text.ends_with("and ended there"));
    assert_eq!(log["host"], "db1");
    let many = details("many");
    let text = many.as_str().unwrap();
    assert!(text.starts_with("[\"line 0\"") && text.ends_with("\"line 99999\"]"));
    // A heartbeat failure is recorded even if the request has an oversized body and an invalid timestamp.
    let created =
        rig.ok(&["heartbeat", "create", "job", "--service", "default", "--period", "1d", "-o", "json"]);
    let key = serde_json::from_str::<Value>(&created).unwrap()["key"].as_str().unwrap().to_owned();
    let path = format!("/heartbeat/{key}/fail?at=soon");
    assert_eq!(rig.request("POST", &path, Some(&vec![0; EVENT_BYTES_READ + 1])).unwrap().status, 200);
    rig.wait_until("the heartbeat is marked as failed", Duration::from_secs(20), || {
        rig.ok(&["heartbeat", "list"]).contains("failed")
    });
}

#[test]
fn rest_api_error_response_describes_the_problem() {
    let rig = Rig::start();
    let send = |method: &str, path: &str, token: &str, body: Option<&str>| {
        let mut connection = Connection::open(&rig.context().address).unwrap();
        connection.request(method, path, token, body.map(str::as_bytes)).unwrap()
    };
    let token = rig.context().token.as_str();
    for (method, path, token, body, status, text) in [
        ("GET", "/incidents", "", None, 401, "Authentication failed"),
        ("GET", "/incidents", "wrongwrongwrongwrong", None, 401, "Authentication failed"),
        ("GET", "/nowhere", token, None, 404, "path /nowhere not found"),
        ("PATCH", "/incidents", token, None, 405, "/incidents does not support PATCH"),
        ("DELETE", "/v2/enqueue", token, None, 405, "events must be sent with POST, not DELETE"),
        ("GET", "/incidents/PNOPE00", token, None, 404, "PNOPE00"),
        ("GET", "/incidents?limit=many", token, None, 400, "limit"),
        ("GET", "/incidents?statuses[]=odd", token, None, 400, "odd"),
        ("POST", "/users", token, Some("{"), 400, "EOF"),
        ("POST", "/users", token, Some(r#"{"user": {"name": 7}}"#), 400, "user.name"),
        ("POST", "/users", token, Some(r#"{"name": "x"}"#), 400, "user"),
        ("PUT", "/escalation_policies/PNOPE00", token, Some(r#"{"escalation_policy": {}}"#), 404, "PNOPE00"),
    ] {
        let response = send(method, path, token, body);
        assert_eq!(response.status, status, "{method} {path} {body:?}: {response}");
        let message = String::from_utf8_lossy(&response.body).into_owned();
        assert!(message.contains(text), "{method} {path} {body:?}: {response}");
    }
    let long = json!({"user": {"type": "user", "name": "n".repeat(10_000), "email": "n@example.com"}});
    let response = send("POST", "/users", token, Some(&long.to_string()));
    assert_eq!(response.status, 400, "{response}");
    assert!(response.to_string().contains("(maximum 100)"), "{response}");
    let policy = &rig.list("/escalation_policies", "escalation_policies")[0]["id"];
    let user = &rig.list("/users", "users")[0]["id"];
    let delay = json!({"escalation_policy": {"escalation_rules": [
        {"escalation_delay_in_minutes": -1, "targets": [{"id": user, "type": "user_reference"}]},
    ]}});
    let response = send(
        "PUT",
        &format!("/escalation_policies/{}", policy.as_str().unwrap()),
        token,
        Some(&delay.to_string()),
    );
    assert_eq!(response.status, 400, "{response}");
    assert!(response.to_string().contains("escalation_rules[0].escalation_delay_in_minutes"), "{response}");
}

#[test]
fn malformed_http_does_not_affect_other_requests() {
    let rig = Rig::start_alone("");
    let address = &rig.context().address;
    let body = event(&rig.context().routing_key, "trigger", "good").to_string();
    let good =
        format!("POST /v2/enqueue HTTP/1.1\r\nhost: pd\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    // If garbage follows a valid request, the request gets its response and the connection is then closed with an
    // error.
    let mut raw = RawConnection::open(address);
    raw.send(format!("{good}\u{1}\u{2} not a request\r\n\r\n"));
    let received = raw.read_all();
    assert_eq!(status(&received), Some(202), "{received}");
    assert!(received.contains("HTTP/1.1 400"), "{received}");
    // Pipelined requests get their responses in order, even after the client has closed its side of the connection.
    let mut raw = RawConnection::open(address);
    raw.send(format!("{good}GET /health HTTP/1.1\r\nhost: pd\r\n\r\n{}", good.replace("trigger", "explode")));
    raw.close_write();
    let received = raw.read_all();
    let order: Vec<_> =
        received.match_indices("HTTP/1.1 ").map(|(at, _)| &received[at + 9..at + 12]).collect();
    assert_eq!(order, ["202", "200", "400"], "{received}");
    // Send two oversized request heads. The first has a very long request line, and the second has too many
    // headers.
    for head in [format!("GET /{} HTTP/1.1\r\n\r\n", "a".repeat(200_000)), many_headers()] {
        let mut raw = RawConnection::open(address);
        let _ = raw.try_send(head);
        let received = raw.read_all();
        assert!(matches!(status(&received), Some(414 | 431) | None), "{received}");
    }
    // Sending two `Content-Length` headers, or combining one with chunked encoding, is a request smuggling
    // technique.
    let mut raw = RawConnection::open(address);
    raw.send("POST /v2/enqueue HTTP/1.1\r\nhost: pd\r\ncontent-length: 3\r\ncontent-length: 4\r\n\r\nabcd");
    assert_eq!(status(&raw.read_all()), Some(400));
    // Start a TLS handshake on the plaintext port.
    let mut raw = RawConnection::open(address);
    raw.send([0x16, 0x03, 0x01, 0x02, 0x00, 0x01]);
    raw.close_write();
    raw.read_all();
    assert_eq!(rig.trigger("after").status, 202);
}

fn many_headers() -> String {
    let headers: String = (0..5_000).map(|n| format!("x-{n}: {}\r\n", "b".repeat(50))).collect();
    format!("GET /health HTTP/1.1\r\n{headers}\r\n")
}

#[test]
fn server_accepts_http2_with_prior_knowledge() {
    let rig = Rig::start_alone("");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let client = reqwest::Client::builder().http2_prior_knowledge().no_proxy().build().unwrap();
        let body = event(&rig.context().routing_key, "trigger", "h2").to_string();
        let requests =
            (0..20).map(|_| client.post(format!("{}/v2/enqueue", rig.url())).body(body.clone()).send());
        for response in futures_util::future::join_all(requests).await {
            let response = response.unwrap();
            assert_eq!(response.version(), http::Version::HTTP_2);
            assert_eq!(response.status(), 202);
        }
        let response = client.post(format!("{}/v2/enqueue", rig.url())).body("{").send().await.unwrap();
        assert_eq!(response.status(), 400);
        let larger = "x".repeat(EVENT_BYTES_READ + 1);
        let response = client.post(format!("{}/v2/enqueue", rig.url())).body(larger).send().await;
        assert!(response.as_ref().map_or(true, |response| response.status() == 413), "{response:?}");
    });
    rig.wait_until("the events are deduplicated into one incident", Duration::from_secs(20), || {
        rig.list("/incidents", "incidents").len() == 1
    });
    assert_eq!(rig.trigger("after").status, 202);
}

#[test]
fn slow_clients_time_out_without_blocking_others() {
    let rig = Rig::start();
    let address = &rig.context().address;
    // Requests that declare a body but never finish sending it.
    let mut slow: Vec<RawConnection> = (0..50)
        .map(|_| {
            let mut raw = RawConnection::open(address);
            raw.send("POST /v2/enqueue HTTP/1.1\r\nhost: pd\r\ncontent-length: 500\r\n\r\n{\"rout");
            raw
        })
        .collect();
    // Requests that never finish sending their headers.
    let mut heads: Vec<RawConnection> = (0..50)
        .map(|_| {
            let mut raw = RawConnection::open(address);
            raw.send("POST /v2/enqueue HTTP/1.1\r\nhost: p");
            raw
        })
        .collect();
    for n in 0..20 {
        assert_eq!(rig.trigger(&format!("fast-{n}")).status, 202);
    }
    let received = slow[0].read_until("within 10 s\"]");
    assert_eq!(status(&received), Some(408), "{received}");
    drop(slow);
    // The header timeout is too long to wait for in a test, so only check that these connections are still usable.
    heads[0].send("d\r\ncontent-length: 2\r\n\r\n{}");
    assert_eq!(status(&heads[0].read_until("\r\n")), Some(400));
    assert_eq!(rig.trigger("after").status, 202);
}
