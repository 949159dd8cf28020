//! Tests a server under a fake supervisor that implements systemd's protocols. The tests in `tests/production` use
//! the real systemd.

use std::net::TcpListener;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram;
use std::process::{Command, Stdio};
use std::time::Duration;

use pd_kit::office::{LIMIT, assert_contains_all};
use pd_kit::production::Running;
use pd_kit::rig::Rig;
use pd_kit::rig::disk_faults::DiskFaults;
use pd_kit::rig::load::Load;
use rustix::process::{Pid, Signal, kill_process};

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn watchdog_pings_continue_during_store_failure() {
    let mut rig = Rig::prepare("");
    let path = rig.home().join("notify");
    let supervisor = UnixDatagram::bind(&path).unwrap();
    supervisor.set_read_timeout(Some(LIMIT)).unwrap();
    let wait_for = |state: &str| loop {
        let mut message = [0; 256];
        let length = supervisor.recv(&mut message).expect(state);
        if message[..length].starts_with(state.as_bytes()) {
            break;
        }
    };
    rig.set_env("NOTIFY_SOCKET", path.to_str().unwrap());
    rig.set_env("WATCHDOG_USEC", "2000000");
    let disk = DiskFaults::install(&mut rig);
    rig.up();
    ["FDSTORE=1\nFDNAME=stored-127.0.0.1_0", "READY=1"].into_iter().for_each(wait_for);
    disk.read_only();
    assert_eq!(rig.trigger("refused").status, 503);
    // Wait for more pings than could have queued up before the disk failed.
    (0..12).for_each(|_| wait_for("WATCHDOG=1"));
    disk.recover();
    rig.signal(Signal::TERM);
    wait_for("STOPPING=1");
}

/// Starts a server that inherits `socket`, as with systemd socket activation.
fn activate(rig: &Rig, socket: &TcpListener, listen: &str) -> Running {
    let mut command = Command::new("bash");
    command.args(["-c", r#"exec 3<&0 0</dev/null; LISTEN_PID=$$ LISTEN_FDS=1 exec "$@" 2> log"#, "-"]);
    command.arg(rig.command().get_program()).args(["serve", "--data", "data", "--listen", listen]);
    command.current_dir(rig.home()).stdin(OwnedFd::from(socket.try_clone().unwrap())).stdout(Stdio::null());
    Running(command.spawn().unwrap())
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "socket activation is a systemd feature")]
fn no_events_are_rejected_during_restart_with_socket_activation() {
    let mut rig = Rig::start();
    assert_eq!(rig.term(), Some(0));
    let socket = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = socket.local_addr().unwrap().to_string();
    let load = Load::start(&address, &rig.context().routing_key, "restart", 4, Duration::from_millis(20));
    let mut server = activate(&rig, &socket, &address);
    for last in [false, false, true] {
        let before = load.accepted();
        rig.wait_until("events are accepted", LIMIT, || load.accepted() >= before + 20);
        if !last {
            kill_process(Pid::from_child(&server.0), Signal::TERM).unwrap();
            assert!(server.0.wait().unwrap().success());
            server = activate(&rig, &socket, &address);
        }
    }
    let rejected: Vec<_> =
        load.finish().into_iter().filter(|event| !event.accepted()).map(|event| event.status).collect();
    assert_eq!(rejected, []);
    drop(server);

    assert_eq!(activate(&rig, &socket, "127.0.0.1:1").0.wait().unwrap().code(), Some(2));
    assert_contains_all(
        &std::fs::read_to_string(rig.home().join("log")).unwrap(),
        &[&address, "ListenStream"],
    );
}

#[test]
fn reload_applies_only_valid_reloadable_changes() {
    let rig = Rig::start_with("node = 'pd-1'");
    let monitor = pd_kit::mocks::http::Server::start();
    let reload = |config: &str, hint: &str| {
        std::fs::write(rig.home().join("pd.toml"), config).unwrap();
        rig.signal(Signal::HUP);
        rig.wait_until(hint, LIMIT, || {
            rig.get("/status").json()["status"]["hints"].to_string().contains(hint)
        });
    };
    let watch = format!("[watch]\nheartbeat = '{}'\nheartbeat_every = '1s'\n", monitor.url());
    let backup = format!("[backup]\ndir = '{}/backups'\n", rig.home().display());
    reload(&format!("node = 'pd-2'\n{watch}{backup}"), "require a restart: node\"");
    monitor.wait_for(1, LIMIT);
    rig.wait_until("a backup is created", LIMIT, || rig.shell("ls backups/pd-*/key").status.success());
    reload("[watch]\nhartbeat = 1", "did you mean `heartbeat`?");
    reload("[deliver.telegram]\ntoken_file = 'missing'", "cannot read missing");
    monitor.wait_for(monitor.requests().len() + 2, LIMIT);
    assert_eq!(rig.trigger("still served").status, 202);
}
