//! Tests that the server keeps accepting events and sending pages while many connected clients send little or no
//! data.

use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::rig::poll;

use crate::support::fixture::{ContactMethod, Fixture, SOON};
use crate::support::raw_connection::{RawConnection, status};

/// Number of idle clients. It is higher than every connection limit in these tests.
const CLIENTS: usize = 60;
/// Maximum time to accept an event while idle clients are connected. It is shorter than the server's client
/// timeout.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(8);

/// Checks that an event is accepted promptly and that its page is sent. The page uses a webhook because webhook
/// notifications are not delayed for bundling.
fn assert_pages(fixture: &Fixture, key: &str) {
    let clock = SystemClock::new();
    let start = clock.monotonic();
    fixture.trigger(key);
    let elapsed = clock.monotonic() - start;
    assert!(elapsed < ACCEPT_TIMEOUT, "{elapsed:?}\n{}", fixture.rig.output());
    let title = format!("disk of {key} is full");
    let paged = || fixture.webhook.requests().iter().any(|page| page.json().to_string().contains(&title));
    fixture.rig.wait_until("the page is sent", SOON, paged);
}

fn connect_all(fixture: &Fixture, request: &str) -> Vec<RawConnection> {
    connect_some(CLIENTS, fixture, request)
}

fn connect_some(count: usize, fixture: &Fixture, request: &str) -> Vec<RawConnection> {
    let connect = |_| {
        let mut raw = RawConnection::open(&fixture.rig.context().address);
        // The server may have closed the connection already.
        let _ = raw.try_send(request);
        raw
    };
    (0..count).map(connect).collect()
}

#[test]
fn idle_clients_do_not_block_events() {
    let mut fixture =
        Fixture::prepare("[limits]\nconnections = 50\nclient_timeout = \"10s\"\nwaiting = \"1MiB\"\n");
    fixture.rig.ignore_topology();
    fixture.rig.up();
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Webhook(0)]);
    fixture.set_levels(&[(&ann, 60.0)]);
    let mut silent = connect_all(&fixture, "");
    assert_pages(&fixture, "db1");
    // Repeat with clients that never finish sending their request headers, and with clients that stay connected
    // after receiving a response.
    let heads = connect_all(&fixture, "POST /v2/enqueue HTTP/1.1\r\nhost: p");
    assert_pages(&fixture, "db2");
    let keep_alive = connect_all(&fixture, "GET /health HTTP/1.1\r\nhost: pd\r\n\r\n");
    assert_pages(&fixture, "db3");
    let http2 = connect_all(&fixture, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\u{4}\0\0\0\0\0");
    assert_pages(&fixture, "db-h2");
    assert_eq!(
        silent.pop().unwrap().read_all(),
        "",
        "a silent connection should be closed after the timeout"
    );
    drop((heads, keep_alive, http2));

    // Busy clients are not disconnected. Instead, new clients are rejected immediately, with `retry-after`.
    let token = &fixture.rig.context().token;
    let authorization = format!("host: pd\r\nauthorization: Token token={token}\r\n");
    let head = format!("POST /incidents HTTP/1.1\r\n{authorization}content-length: 100\r\n\r\n{{");
    let mut busy = connect_all(&fixture, &head);
    let mut late = RawConnection::open(&fixture.rig.context().address);
    late.send("GET /status HTTP/1.1\r\nhost: pd\r\n\r\n");
    let rejected = late.read_all();
    assert_eq!(status(&rejected), Some(503), "{rejected}");
    assert!(rejected.contains("retry-after: 1"), "{rejected}");
    // A body that arrives too slowly times out.
    for raw in &mut busy {
        let _ = raw.try_send(" ");
    }
    let response = busy[0].read_all();
    assert_eq!(status(&response), Some(408), "{response}");
    assert_pages(&fixture, "db4");

    // Requests that declare a body but never send it do not use up the buffer space for other requests' bodies.
    let announced = connect_some(
        40,
        &fixture,
        "POST /v2/enqueue HTTP/1.1\r\nhost: pd\r\ncontent-length: 524288\r\n\r\n{",
    );
    assert_pages(&fixture, "db-room");
    drop(announced);

    // Clients that subscribe to the stream and never read from it do not use up all connections.
    let listening = connect_all(&fixture, &format!("GET /stream HTTP/1.1\r\n{authorization}\r\n"));
    assert_pages(&fixture, "db5");
    drop(listening);
}

#[test]
fn file_descriptors_are_reserved_for_storage_and_notifications() {
    let mut fixture = Fixture::prepare("[limits]\nconnections = 5000\n");
    let wrapper = fixture.rig.home().join("few-files");
    let script =
        format!("#!/bin/sh\nulimit -Sn 40\nulimit -Hn 200\nexec {} \"$@\"\n", env!("CARGO_BIN_EXE_pd"));
    std::fs::write(&wrapper, script).unwrap();
    std::fs::set_permissions(&wrapper, std::fs::Permissions::from_mode(0o755)).unwrap();
    fixture.rig.set_program(wrapper.to_str().unwrap());
    fixture.rig.up();
    let limit_logged = || fixture.rig.output().contains("limiting connections to 40 instead of 5000");
    assert!(poll(SOON, limit_logged), "{}", fixture.rig.output());
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Webhook(0)]);
    fixture.set_levels(&[(&ann, 60.0)]);
    let clients = [connect_all(&fixture, ""), connect_all(&fixture, "GET /"), connect_all(&fixture, "")];
    assert_pages(&fixture, "db1");
    assert!(!fixture.rig.output().contains("Too many open files"), "{}", fixture.rig.output());
    drop(clients);
}
