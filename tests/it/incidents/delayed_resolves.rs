//! `pd resolve KEY` that waits for a frozen server, while another machine triggers the alert again.

use std::io::{BufRead as _, BufReader};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Stdio};
use std::time::Duration;

use pd_kit::rig::Rig;

use super::queued_resolves::{firing_alerts, start, statuses, trigger};

/// Longer than a resolve counts as new.
const LONG_DELAY: Duration = Duration::from_millis(2100);

/// Returns a server with one acknowledged incident, and a listener that plays a frozen server.
fn start_with_frozen_peer() -> (Rig, TcpListener) {
    let rig = start();
    trigger(&rig, "default", "backup");
    rig.ok(&["ack", "backup"]);
    (rig, TcpListener::bind("127.0.0.1:0").unwrap())
}

/// Starts `pd resolve backup`, and returns once its first request is waiting at the frozen server.
fn resolve_at(rig: &Rig, frozen: &TcpListener, options: &[&str]) -> (Child, TcpStream) {
    let mut command = rig.command();
    command.env("PD_URL", format!("http://{},{}", frozen.local_addr().unwrap(), rig.url()));
    command.env("PD_ROUTING_KEY", &rig.context().routing_key).env("PD_TOKEN", &rig.context().token);
    command.args(["resolve", "backup", "--timeout", "5m", "--retry", "5m"]).args(options);
    let resolve = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let (connection, _) = frozen.accept().unwrap();
    connection.peek(&mut [0]).unwrap();
    (resolve, connection)
}

/// Waits for the command to succeed, and returns its warnings.
fn finish(resolve: Child) -> String {
    let output = resolve.wait_with_output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

/// Passes the waiting request on to the real server, as if the frozen one had woken up.
fn thaw(rig: &Rig, mut connection: TcpStream) -> TcpStream {
    let server = TcpStream::connect(&rig.context().address).unwrap();
    let mut forwarded = server.try_clone().unwrap();
    std::thread::spawn(move || std::io::copy(&mut connection, &mut forwarded));
    server
}

#[test]
fn resolve_event_that_fails_over_leaves_a_newer_trigger() {
    let (rig, frozen) = start_with_frozen_peer();
    let (resolve, connection) = resolve_at(&rig, &frozen, &["--event"]);
    trigger(&rig, "default", "backup");
    drop(connection);

    finish(resolve);
    assert_eq!(statuses(&rig), ["triggered"]);
}

#[test]
fn resolve_event_that_waited_at_a_frozen_server_leaves_a_newer_trigger() {
    let (rig, frozen) = start_with_frozen_peer();
    let (resolve, mut connection) = resolve_at(&rig, &frozen, &["--event"]);
    std::thread::sleep(LONG_DELAY);
    trigger(&rig, "default", "backup");
    let mut server = thaw(&rig, connection.try_clone().unwrap());
    std::thread::spawn(move || std::io::copy(&mut server, &mut connection));

    finish(resolve);
    assert_eq!(statuses(&rig), ["triggered"]);
}

#[test]
fn abandoned_resolve_event_has_no_effect_however_long_it_waited() {
    let (rig, frozen) = start_with_frozen_peer();
    let (mut resolve, connection) = resolve_at(&rig, &frozen, &["--event"]);
    resolve.kill().and_then(|()| resolve.wait()).unwrap();
    rig.advance_clock(Duration::from_secs(600));

    let status_line = BufReader::new(thaw(&rig, connection)).lines().next().unwrap().unwrap();
    assert_eq!(status_line, "HTTP/1.1 408 Request Timeout");
    assert_eq!(firing_alerts(&rig, "backup"), "backup");
}

#[test]
fn lookup_that_fails_over_leaves_a_newer_trigger() {
    for newer in ["backup", "restore"] {
        let (rig, frozen) = start_with_frozen_peer();
        let (resolve, connection) = resolve_at(&rig, &frozen, &[]);
        std::thread::sleep(LONG_DELAY);
        trigger(&rig, "default", newer);
        // The listener stays open, so the command would hang if it tried the frozen server again.
        drop(connection);

        let warnings = finish(resolve);
        assert!(warnings.contains("#1 was triggered while this command waited"), "{warnings}");
        assert_eq!(statuses(&rig), ["triggered"], "{newer}");
        assert_eq!(firing_alerts(&rig, "1"), newer);
    }
}

#[test]
fn lookup_that_fails_over_resolves_an_incident_without_a_newer_trigger() {
    let (rig, frozen) = start_with_frozen_peer();
    let (resolve, connection) = resolve_at(&rig, &frozen, &[]);
    std::thread::sleep(LONG_DELAY);
    drop(connection);

    assert_eq!(finish(resolve), "");
    assert_eq!(statuses(&rig), ["resolved"]);
}
