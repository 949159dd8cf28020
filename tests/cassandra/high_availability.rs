//! Tests high availability with two servers that race for the same journal, and with a server whose clock is
//! skewed.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use pd_kit::cluster::{Datacenter, alone};
use pd_kit::datacenter::Installation;
use pd_kit::datacenter::installation::status;
use pd_kit::rig::http::Connection;
use pd_kit::rig::{Rig, poll};
use pd_wire::status::Stage;
use rustix::process::Signal;
use serde_json::{Value, json};

const COMMANDS: usize = 1000;
/// Number of clients per server.
const CLIENTS: usize = 12;
/// A generous timeout, because the machine may be busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(180);
/// The offset of the skewed clock, in milliseconds. It exceeds the allowed clock skew.
const OFFSET: &str = "20000";

#[test]
fn two_server_installation_tolerates_concurrent_commands_and_clock_skew() {
    let cluster = alone();
    let mut installation = Installation::start_with(&cluster, &[Datacenter::One, Datacenter::Two], 0);
    race_a_thousand_commands(&installation);
    assert_stream_resumes_on_other_server(&installation);
    let first = &mut installation.servers[0];
    assert_eq!(first.term(), Some(0));
    first.add_arguments(&["--clock-offset", OFFSET]);
    first.up();
    assert_reports_clock_skew(&installation.servers[0]);
    assert_server_with_correct_clock_is_active(&installation);
}

/// Opens a low-urgency incident. Returns its number, or `None` if the request was throttled or the server was
/// unavailable.
fn open_incident(connection: &mut Connection, token: &str, service: &Value, title: &str) -> Option<u64> {
    let body =
        json!({"incident": {"type": "incident", "title": title, "urgency": "low", "service": service}});
    let body = body.to_string().into_bytes();
    let response = connection.request("POST", "/incidents", token, Some(&body)).expect("an answer");
    match response.status {
        201 => Some(response.json()["incident"]["incident_number"].as_u64().expect("a number")),
        // The request had no effect, so the client retries.
        429 | 503 => None,
        _ => panic!("{response}"),
    }
}

fn race_a_thousand_commands(installation: &Installation) {
    let rig = &installation.servers[0];
    let service = json!({"id": rig.list("/services", "services")[0]["id"], "type": "service_reference"});
    let token = &rig.context().token;
    let left = AtomicUsize::new(COMMANDS);
    let client = |address: &str, client: usize| {
        let mut connection = Connection::open(address).unwrap();
        let mut numbers = Vec::new();
        while left.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_ok() {
            let title = format!("{address} {client} {}", numbers.len());
            numbers.push(loop {
                match open_incident(&mut connection, token, &service, &title) {
                    Some(number) => break number,
                    None => std::thread::sleep(Duration::from_secs(1)),
                }
            });
        }
        numbers
    };
    let addresses = installation.addresses();
    let numbers_by_client: Vec<Vec<u64>> = std::thread::scope(|scope| {
        let clients = addresses.iter().flat_map(|address| (0..CLIENTS).map(move |n| (address, n)));
        let running: Vec<_> = clients.map(|(address, n)| scope.spawn(move || client(address, n))).collect();
        running.into_iter().map(|client| client.join().unwrap()).collect()
    });
    for (server, per_client) in numbers_by_client.chunks(CLIENTS).enumerate() {
        let done: usize = per_client.iter().map(Vec::len).sum();
        assert!(done > 0, "server {server} completed no commands");
    }
    let numbers: BTreeSet<u64> = numbers_by_client.iter().flatten().copied().collect();
    assert_eq!(numbers.len(), COMMANDS, "an incident number was assigned twice");
    for rig in &installation.servers {
        let seen = || {
            let incidents =
                rig.list("/incidents?statuses[]=triggered&sort_by=incident_number:asc", "incidents");
            incidents.iter().map(|incident| incident["incident_number"].as_u64().unwrap()).collect::<Vec<_>>()
        };
        let all: Vec<u64> = (1..=COMMANDS as u64).collect();
        assert!(
            poll(TIMEOUT, || seen() == all),
            "each incident number should appear exactly once: {:?}",
            seen()
        );
    }
}

/// Checks that the second server resumes a stream without repeating events that the first server already sent.
fn assert_stream_resumes_on_other_server(installation: &Installation) {
    let [one, other] = &installation.servers[..] else { panic!("there are two") };
    let token = &one.context().token;
    // Wait for all delivery outcomes first. Each outcome changes its incident, so a late outcome would cause the
    // incident to be streamed again.
    let outcomes = || one.get("/notifications?total=true&limit=1").json()["total"].as_u64().unwrap();
    one.wait_until("every page has a delivery outcome", TIMEOUT, || outcomes() >= COMMANDS as u64);
    let whole = read_stream(&one.context().address, token, None);
    let count = |lines: &[String]| lines.iter().filter(|line| *line == "event: incident").count();
    assert!(count(&whole) >= COMMANDS, "{} incidents", count(&whole));
    let last_event_id = whole.iter().rev().find_map(|line| line.strip_prefix("id: ")).expect("an id");
    let known = |rig: &Rig| rig.list("/incidents?urgencies[]=high", "incidents").len();
    let before = known(other);
    assert_eq!(one.trigger("after the break").status, 202, "{}", one.output());
    other.wait_until("the second server lists the new incident", TIMEOUT, || known(other) > before);
    let rest = read_stream(&other.context().address, token, Some(last_event_id));
    let has = |text: &str| rest.iter().any(|line| line.contains(text));
    assert!(has("\"resumed\":true") && has("after the break"), "{rest:?}");
    assert_eq!(count(&rest), 1, "{rest:?}");
}

/// Returns the lines of a stream until the initial sync is complete.
fn read_stream(address: &str, token: &str, last: Option<&str>) -> Vec<String> {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let last = last.map(|id| format!("last-event-id: {id}\r\n")).unwrap_or_default();
    let request =
        format!("GET /stream HTTP/1.1\r\nhost: pd\r\nauthorization: Token token={token}\r\n{last}\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let mut lines = Vec::new();
    let mut synced = false;
    for line in BufReader::new(stream).lines() {
        let line = line.unwrap().trim().to_owned();
        synced |= line == "event: synced";
        let is_end = synced && line.starts_with("id: ");
        lines.push(line);
        if is_end {
            return lines;
        }
    }
    panic!("the stream ended: {lines:?}");
}

fn assert_reports_clock_skew(rig: &Rig) {
    let mut shown = String::new();
    let reported = poll(TIMEOUT, || {
        // The server responds with 503 until its state is loaded.
        let output = rig.pd(&["status"]);
        shown = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        shown.contains("clock is 20.") && shown.contains("other servers take priority")
    });
    assert!(reported, "{shown}");
}

/// Checks that the server with the correct clock takes over the work, and that events from both servers are
/// processed.
fn assert_server_with_correct_clock_is_active(installation: &Installation) {
    let [wrong, right] = &installation.servers[..] else { panic!("there are two") };
    installation.wait_ready();
    let mut number = 0;
    let mut accepted = BTreeSet::new();
    // Returns the (stage, kind of work) pairs for which a server is active. The work can be split between the
    // servers.
    let work = |rig: &Rig| -> BTreeSet<(String, String)> {
        let stages = status(rig).map(|status| status.process.stages).unwrap_or_default();
        let kinds =
            |stage: Stage| stage.works_on.into_iter().flatten().map(move |kind| (stage.name.clone(), kind));
        stages.into_iter().flat_map(kinds).collect()
    };
    let found = poll(TIMEOUT, || {
        number += 1;
        for (name, rig) in [("wrong", wrong), ("right", right)] {
            let key = format!("{name} {number}");
            match rig.trigger(&key).status {
                202 => _ = accepted.insert(key),
                // On a busy machine, the server may respond with 503 even though the event was stored.
                503 => std::thread::sleep(Duration::from_secs(1)),
                status => panic!("{status}: {}", rig.output()),
            }
        }
        let right_work = work(right);
        let wrong_work = work(wrong);
        if !wrong_work.is_subset(&right_work) {
            // The server with the correct clock was too busy to take over first. Freeze the skewed server to force
            // a failover.
            wrong.signal(Signal::STOP);
            poll(TIMEOUT, || {
                number += 1;
                let key = format!("right {number}");
                if right.trigger(&key).status == 202 {
                    accepted.insert(key);
                }
                wrong_work.is_subset(&work(right))
            });
            wrong.signal(Signal::CONT);
        }
        !right_work.is_empty() && wrong_work.is_empty()
    });
    assert!(found, "{:?}\n{:?}", status(wrong), status(right));
    right.wait_until("every accepted event has opened an incident", TIMEOUT, || {
        let incidents = right.list("/incidents?urgencies[]=high", "incidents");
        let keys: BTreeSet<&str> =
            incidents.iter().filter_map(|incident| incident["incident_key"].as_str()).collect();
        accepted.iter().all(|key| keys.contains(key.as_str()))
    });
}
