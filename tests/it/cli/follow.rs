//! Commands that follow changes, with a server that has no event stream, such as PagerDuty's.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::process::Stdio;
use std::time::Duration;

use serde_json::json;
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout};

use super::machine::Machine;
use super::mock_server::MockServer;

const TIMEOUT: Duration = Duration::from_secs(60);

fn start(world: &Machine, line: &str) -> (Child, Lines<BufReader<ChildStdout>>) {
    let mut child = world.command(line).stdin(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let out = BufReader::new(child.stdout.take().unwrap()).lines();
    (child, out)
}

async fn next(out: &mut Lines<impl AsyncBufRead + Unpin>) -> String {
    tokio::time::timeout(TIMEOUT, out.next_line()).await.unwrap().unwrap().unwrap()
}

/// The lines up to the first that has this text.
async fn read_until(out: &mut Lines<impl AsyncBufRead + Unpin>, text: &str) -> String {
    let mut said = String::new();
    while !said.contains(text) {
        said += &next(out).await;
    }
    said
}

#[tokio::test]
async fn a_server_without_a_stream_is_asked_again_and_again() {
    let fake = MockServer::start().await;
    let world = Machine::with(&fake);
    let (mut list, mut listed) = start(&world, "list -w -o name");
    assert_eq!(next(&mut listed).await, "incident/Q0000000000012");
    assert_eq!(next(&mut listed).await, "incident/Q0000000000011");
    let (mut waiting, mut waited) = start(&world, "wait 12 --for acknowledged -o json");
    let [mut list_errors, mut wait_errors] =
        [&mut list, &mut waiting].map(|child| BufReader::new(child.stderr.take().unwrap()).lines());
    let mut said = read_until(&mut wait_errors, "no event stream").await;
    fake.change_incident(11, |incident| incident["title"] = json!("longer"));
    assert_eq!(next(&mut listed).await, "incident/Q0000000000011");
    // An outage is reported, and changes from that time are found.
    fake.fail(10_000, 503);
    read_until(&mut list_errors, "offline since ").await;
    said += &read_until(&mut wait_errors, "offline since ").await;
    fake.change_incident(12, |incident| incident["status"] = json!("resolved"));
    fake.fail(0, 503);
    assert_eq!(next(&mut listed).await, "incident/Q0000000000012");
    let mut shown = String::new();
    while let Some(line) = tokio::time::timeout(TIMEOUT, waited.next_line()).await.unwrap().unwrap() {
        shown += &line;
    }
    while let Some(line) = wait_errors.next_line().await.unwrap() {
        said += &line;
    }
    assert_eq!(waiting.wait().await.unwrap().code(), Some(0), "{said}");
    assert!(shown.contains("\"resolved\""), "{shown}");
    assert_eq!(said.matches("this server has no event stream; polling every 5 seconds").count(), 1, "{said}");
    assert!(said.contains("offline since ") && said.contains("reconnected after "), "{said}");
    list.kill().await.unwrap();
    // Each command requests the stream only once.
    let asked = fake.requests().iter().filter(|asked| asked.starts_with("GET /stream")).count();
    assert_eq!(asked, 2);
}
