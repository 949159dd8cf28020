//! Many clients that send nothing, or hardly anything: events are still accepted, and pages sent.

use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::rig::poll;

use super::fixture::{ContactMethod, Fixture, SOON};
use super::raw::{RawConnection, status};

/// More than any of the limits in these tests.
const CLIENTS: usize = 60;
/// How long an event may take while these clients are connected: less than any of them is waited for.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(8);

/// Checks that an event is accepted at once, and that its page is sent: by a webhook, which waits for no bundle.
fn assert_pages(world: &Fixture, key: &str) {
    let clock = SystemClock::new();
    let began = clock.monotonic();
    world.trigger(key);
    let took = clock.monotonic() - began;
    assert!(took < ACCEPT_TIMEOUT, "{took:?}\n{}", world.rig.output());
    let title = format!("disk of {key} is full");
    let paged = || world.webhook.requests().iter().any(|page| page.json().to_string().contains(&title));
    world.rig.wait_until("the page is sent", SOON, paged);
}

fn connect_all(world: &Fixture, says: &str) -> Vec<RawConnection> {
    connect_some(CLIENTS, world, says)
}

fn connect_some(count: usize, world: &Fixture, says: &str) -> Vec<RawConnection> {
    let come = |_| {
        let mut raw = RawConnection::open(&world.rig.context().address);
        // The server may have closed the connection already.
        let _ = raw.try_send(says);
        raw
    };
    (0..count).map(come).collect()
}

#[test]
fn silence_keeps_no_event_out() {
    let mut world =
        Fixture::prepare("[limits]\nconnections = 50\nclient_timeout = \"10s\"\nwaiting = \"1MiB\"\n");
    world.rig.ignore_topology();
    world.rig.up();
    let ann = world.create_user("ann-smith", &[ContactMethod::Webhook(0)]);
    world.set_levels(&[(&ann, 60.0)]);
    let mut silent = connect_all(&world, "");
    assert_pages(&world, "db1");
    // The same with heads that never end, and with clients that stay after their response.
    let heads = connect_all(&world, "POST /v2/enqueue HTTP/1.1\r\nhost: p");
    assert_pages(&world, "db2");
    let stay = connect_all(&world, "GET /health HTTP/1.1\r\nhost: pd\r\n\r\n");
    assert_pages(&world, "db3");
    let second = connect_all(&world, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\u{4}\0\0\0\0\0");
    assert_pages(&world, "db-h2");
    assert_eq!(silent.pop().unwrap().read_all(), "", "its time is over");
    drop((heads, stay, second));

    // Busy clients are not disconnected: others are refused at once, with `retry-after`.
    let token = &world.rig.context().token;
    let authorization = format!("host: pd\r\nauthorization: Token token={token}\r\n");
    let head = format!("POST /incidents HTTP/1.1\r\n{authorization}content-length: 100\r\n\r\n{{");
    let mut busy = connect_all(&world, &head);
    let mut late = RawConnection::open(&world.rig.context().address);
    late.send("GET /status HTTP/1.1\r\nhost: pd\r\n\r\n");
    let rejected = late.read_all();
    assert_eq!(status(&rejected), Some(503), "{rejected}");
    assert!(rejected.contains("retry-after: 1"), "{rejected}");
    // A body that arrives too slowly times out.
    for raw in &mut busy {
        let _ = raw.try_send(" ");
    }
    let told = busy[0].read_all();
    assert_eq!(status(&told), Some(408), "{told}");
    assert_pages(&world, "db4");

    // Announced bodies that never arrive leave room for those that do.
    let announced =
        connect_some(40, &world, "POST /v2/enqueue HTTP/1.1\r\nhost: pd\r\ncontent-length: 524288\r\n\r\n{");
    assert_pages(&world, "db-room");
    drop(announced);

    // Clients that subscribe to the stream and never read leave connections for others.
    let listening = connect_all(&world, &format!("GET /stream HTTP/1.1\r\n{authorization}\r\n"));
    assert_pages(&world, "db5");
    drop(listening);
}

#[test]
fn files_are_kept_for_stores_and_pages() {
    let mut world = Fixture::prepare("[limits]\nconnections = 5000\n");
    let program = world.rig.home().join("few-files");
    let script =
        format!("#!/bin/sh\nulimit -Sn 40\nulimit -Hn 200\nexec {} \"$@\"\n", env!("CARGO_BIN_EXE_pd"));
    std::fs::write(&program, script).unwrap();
    std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
    world.rig.set_program(program.to_str().unwrap());
    world.rig.up();
    let said = || world.rig.output().contains("limiting connections to 40 instead of 5000");
    assert!(poll(SOON, said), "{}", world.rig.output());
    let ann = world.create_user("ann-smith", &[ContactMethod::Webhook(0)]);
    world.set_levels(&[(&ann, 60.0)]);
    let crowds = [connect_all(&world, ""), connect_all(&world, "GET /"), connect_all(&world, "")];
    assert_pages(&world, "db1");
    assert!(!world.rig.output().contains("Too many open files"), "{}", world.rig.output());
    drop(crowds);
}
