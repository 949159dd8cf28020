//! Events that are sent again because the response was lost.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pd_kit::rig::Rig;

use super::resources::pd;

/// How long something may take on a busy machine.
const LONG: Duration = Duration::from_secs(60);

/// A proxy between a sender and the server that drops responses until told otherwise.
struct DroppingProxy {
    url: String,
    drops_responses: Arc<AtomicBool>,
}

impl DroppingProxy {
    fn start(server: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (loses, server) = (Arc::new(AtomicBool::new(true)), server.to_owned());
        let lost = Arc::clone(&loses);
        // The thread ends with the process.
        std::thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                let (server, lost) = (TcpStream::connect(&server).unwrap(), lost.load(Ordering::SeqCst));
                std::thread::spawn(move || forward(client, server, lost));
            }
        });
        Self { url, drops_responses: loses }
    }
}

fn forward(mut client: TcpStream, mut server: TcpStream, lost: bool) {
    let (mut from_client, mut to_server) = (client.try_clone().unwrap(), server.try_clone().unwrap());
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut from_client, &mut to_server);
        let _ = to_server.shutdown(Shutdown::Write);
    });
    let mut buffer = [0; 4096];
    while let Ok(count @ 1..) = server.read(&mut buffer) {
        // The server has responded, so it has stored the event.
        if lost || client.write_all(&buffer[..count]).is_err() {
            break;
        }
    }
    let _ = client.shutdown(Shutdown::Both);
    let _ = server.shutdown(Shutdown::Both);
}

#[test]
fn what_was_resolved_meanwhile_does_not_page_again() {
    let rig = Rig::start();
    let between = DroppingProxy::start(&rig.context().address);
    let by_it = |line: &[&str]| {
        let mut command = rig.command();
        command.env("PD_URL", &between.url).env("PD_TOKEN", &rig.context().token);
        command.env("PD_ROUTING_KEY", &rig.context().routing_key).env("PD_RETRY", "0s");
        let ended = command.args(line).stdin(std::process::Stdio::null()).output().unwrap();
        (ended.status.code(), String::from_utf8(ended.stderr).unwrap())
    };
    let (code, said) = by_it(&["trigger", "disk full", "-k", "disk"]);
    assert_eq!(code, Some(8), "{said}");
    rig.wait_until("it is there all the same", LONG, || pd(&rig, "list -q").lines().count() == 1);
    pd(&rig, "resolve disk");

    between.drops_responses.store(false, Ordering::SeqCst);
    let (code, said) = by_it(&["spool", "flush"]);
    assert!(code == Some(0) && said.contains("sent 1 event"), "{said}");
    // Events of one door are processed in order.
    rig.trigger("after it");
    rig.wait_until("the one after it is there", LONG, || pd(&rig, "list -q").lines().count() == 1);
    assert_eq!(pd(&rig, "list --all --columns status,title").lines().count(), 2);
    assert!(pd(&rig, "show disk --jq .status").contains("resolved"));
}
