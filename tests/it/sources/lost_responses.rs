//! Events that are retried because the response was lost.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use pd_kit::rig::Rig;

use crate::support::LIMIT;
use crate::support::command_line::pd;

/// A proxy between a client and the server that drops responses while `drops_responses` is set.
struct DroppingProxy {
    url: String,
    drops_responses: Arc<AtomicBool>,
}

impl DroppingProxy {
    fn start(server: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let dropping = Arc::new(AtomicBool::new(true));
        let server = server.to_owned();
        let thread_dropping = Arc::clone(&dropping);
        // The thread runs until the test process exits.
        std::thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                let server = TcpStream::connect(&server).unwrap();
                let drop_response = thread_dropping.load(Ordering::SeqCst);
                std::thread::spawn(move || forward(client, server, drop_response));
            }
        });
        Self { url, drops_responses: dropping }
    }
}

fn forward(mut client: TcpStream, mut server: TcpStream, drop_response: bool) {
    let mut from_client = client.try_clone().unwrap();
    let mut to_server = server.try_clone().unwrap();
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut from_client, &mut to_server);
        let _ = to_server.shutdown(Shutdown::Write);
    });
    let mut buffer = [0; 4096];
    while let Ok(count @ 1..) = server.read(&mut buffer) {
        // The server has responded, so it has stored the event.
        if drop_response || client.write_all(&buffer[..count]).is_err() {
            break;
        }
    }
    let _ = client.shutdown(Shutdown::Both);
    let _ = server.shutdown(Shutdown::Both);
}

#[test]
fn retried_trigger_does_not_reopen_resolved_incident() {
    let rig = Rig::start();
    let proxy = DroppingProxy::start(&rig.context().address);
    let run_via_proxy = |args: &[&str]| {
        let mut command = rig.command();
        command.env("PD_URL", &proxy.url).env("PD_TOKEN", &rig.context().token);
        command.env("PD_ROUTING_KEY", &rig.context().routing_key).env("PD_RETRY", "0s");
        let output = command.args(args).stdin(std::process::Stdio::null()).output().unwrap();
        (output.status.code(), String::from_utf8(output.stderr).unwrap())
    };
    let (code, stderr) = run_via_proxy(&["trigger", "disk full", "-k", "disk"]);
    assert_eq!(code, Some(8), "{stderr}");
    rig.wait_until("it is there all the same", LIMIT, || pd(&rig, "list -q").lines().count() == 1);
    pd(&rig, "resolve disk");

    proxy.drops_responses.store(false, Ordering::SeqCst);
    let (code, stderr) = run_via_proxy(&["spool", "flush"]);
    assert!(code == Some(0) && stderr.contains("sent 1 event"), "{stderr}");
    // Events from one intake are processed in order, so once the event below has opened an incident, the retried
    // event has also been processed.
    rig.trigger("after it");
    rig.wait_until("the one after it is there", LIMIT, || pd(&rig, "list -q").lines().count() == 1);
    assert_eq!(pd(&rig, "list --all --columns status,title").lines().count(), 2);
    assert!(pd(&rig, "show disk --jq .status").contains("resolved"));
}
