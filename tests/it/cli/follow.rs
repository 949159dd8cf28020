//! Tests how commands watch for changes when the server has no event stream, as is the case with PagerDuty.

use std::process::Stdio;

use serde_json::json;
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout};

use super::machine::Machine;
use super::mock_server::MockServer;
use crate::support::LIMIT;

fn start(machine: &Machine, line: &str) -> (Child, Lines<BufReader<ChildStdout>>) {
    let mut child = machine.command(line).stdin(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let out = BufReader::new(child.stdout.take().unwrap()).lines();
    (child, out)
}

async fn next(out: &mut Lines<impl AsyncBufRead + Unpin>) -> String {
    tokio::time::timeout(LIMIT, out.next_line()).await.unwrap().unwrap().unwrap()
}

/// Reads lines up to and including the first one that contains `text`.
async fn read_until(out: &mut Lines<impl AsyncBufRead + Unpin>, text: &str) -> String {
    let mut output = String::new();
    while !output.contains(text) {
        output += &next(out).await;
    }
    output
}

#[tokio::test]
async fn server_without_event_stream_is_polled() {
    let fake = MockServer::start().await;
    let machine = Machine::with(&fake);
    let (mut list, mut listed) = start(&machine, "list -w -o name");
    assert_eq!(next(&mut listed).await, "incident/Q0000000000012");
    assert_eq!(next(&mut listed).await, "incident/Q0000000000011");
    let (mut waiting, mut waited) = start(&machine, "wait 12 --for acknowledged -o json");
    let [mut list_errors, mut wait_errors] =
        [&mut list, &mut waiting].map(|child| BufReader::new(child.stderr.take().unwrap()).lines());
    let mut stderr = read_until(&mut wait_errors, "no event stream").await;
    fake.change_incident(11, |incident| incident["title"] = json!("longer"));
    assert_eq!(next(&mut listed).await, "incident/Q0000000000011");
    // The outage is reported, and changes made during it are picked up afterward.
    fake.fail(10_000, 503);
    read_until(&mut list_errors, "offline since ").await;
    stderr += &read_until(&mut wait_errors, "offline since ").await;
    fake.change_incident(12, |incident| incident["status"] = json!("resolved"));
    fake.fail(0, 503);
    assert_eq!(next(&mut listed).await, "incident/Q0000000000012");
    let mut shown = String::new();
    while let Some(line) = tokio::time::timeout(LIMIT, waited.next_line()).await.unwrap().unwrap() {
        shown += &line;
    }
    while let Some(line) = wait_errors.next_line().await.unwrap() {
        stderr += &line;
    }
    assert_eq!(waiting.wait().await.unwrap().code(), Some(0), "{stderr}");
    assert!(shown.contains("\"resolved\""), "{shown}");
    assert_eq!(
        stderr.matches("this server has no event stream; polling every 5 seconds").count(),
        1,
        "{stderr}"
    );
    assert!(stderr.contains("offline since ") && stderr.contains("reconnected after "), "{stderr}");
    list.kill().await.unwrap();
    // Each command requests the stream only once.
    let stream_requests = fake.requests().iter().filter(|request| request.starts_with("GET /stream")).count();
    assert_eq!(stream_requests, 2);
}
