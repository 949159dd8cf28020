//! Tests the resource usage of an idle server, and of a server that holds ten thousand idle connections.

use std::io::{ErrorKind, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use pd_kit::bench::server::written;
use pd_kit::rig::Rig;
use pd_kit::rig::power::list_files;
use pd_kit::rig::system::assert_idle;
use rusqlite::{Connection, OpenFlags};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

const CONNECTIONS: u64 = 10_000;
/// Maximum server memory per idle connection, in KiB.
const KIB_PER_CONNECTION: u64 = 32;
/// The number of file descriptors to leave free for other tests.
const RESERVED_FDS: u64 = 2_000;

/// Reads a value from `/proc/PID/status`, in KiB.
fn status_kib(pid: u32, name: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find(|line| line.starts_with(name)).unwrap();
    line.split_whitespace().nth(1).unwrap().parse().unwrap()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn idle_connections_use_little_memory_without_blocking_events() {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
    let count = maximum.map_or(CONNECTIONS, |limit| CONNECTIONS.min(limit.saturating_sub(RESERVED_FDS)));
    assert!(count >= 1_000, "the open file limit is too low for this test: {maximum:?}");

    let rig = Rig::start_alone("[limits]\nclient_timeout = \"10m\"\n");
    // Warm up threads and caches before the first measurement.
    for n in 0..50 {
        assert_eq!(rig.trigger(&format!("before-{n}")).status, 202);
    }
    let before = status_kib(rig.pid(), "VmRSS:");
    let connections: Vec<TcpStream> = (0..count)
        .map(|n| {
            let mut stream = TcpStream::connect(&rig.context().address).unwrap();
            // Some clients send an incomplete request line.
            if n % 3 == 0 {
                stream.write_all(b"POST /v2/enqueue HTT").unwrap();
            }
            stream
        })
        .collect();
    // Connections are accepted in order, so once a request on a later connection succeeds, all the idle connections
    // have been accepted.
    for n in 0..20 {
        assert_eq!(rig.trigger(&format!("meanwhile-{n}")).status, 202);
    }
    // The idle connections are still open, so the events did not have to wait for them to close.
    for stream in &connections {
        stream.set_nonblocking(true).unwrap();
        assert_eq!(stream.peek(&mut [0]).map_err(|error| error.kind()), Err(ErrorKind::WouldBlock));
    }
    let growth = status_kib(rig.pid(), "VmRSS:").saturating_sub(before);
    assert!(growth < count * KIB_PER_CONNECTION, "{count} idle connections take {growth} KiB");
    drop(connections);
    assert_eq!(rig.trigger("after").status, 202);
}

/// Reads every store file once, so that the kernel does not count the server's later reads as writes.
///
/// The first read after a write updates the file's access time, and SQLite's read mark in the memory-mapped `-shm`
/// file. The kernel counts both updates as writes by the reading process. Later reads cause neither update.
fn read_stores(rig: &Rig) {
    for file in list_files(rig.data()) {
        let path = rig.data().join(file);
        if path.extension().is_some_and(|extension| extension == "db") {
            let database = Connection::open_with_flags(&path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
            database.query_row("SELECT count(*) FROM sqlite_schema", [], |_| Ok(())).unwrap();
        }
        std::fs::read(path).unwrap();
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn idle_server_uses_almost_no_resources() {
    let rig = Rig::start_alone("");
    assert_eq!(rig.trigger("one").status, 202);
    rig.wait_until_idle();
    // Acknowledge the incident. No one can be reached in this setup, so the server would otherwise keep retrying
    // the page.
    rig.ok(&["ack", "1"]);
    rig.wait_until_idle();
    std::thread::sleep(Duration::from_secs(5));
    let modified = || {
        let mut files: Vec<_> = std::fs::read_dir(rig.data())
            .unwrap()
            .map(|entry| entry.unwrap())
            // The liveness file's modification time is updated once a minute.
            .filter(|entry| entry.file_name() != "alive")
            .map(|entry| {
                (
                    entry.file_name(),
                    entry.metadata().unwrap().modified().unwrap(),
                    entry.metadata().unwrap().len(),
                )
            })
            .collect();
        files.sort();
        files
    };
    // A background job in the server reads the stores at a random time. Read them first, so that the job's read is
    // not counted as a write.
    read_stores(&rig);
    let bytes = written(rig.pid());
    let files = modified();
    // The server's timers cause about 25 wakeups per second.
    assert_idle(rig.pid(), Duration::from_secs(12), 100);
    assert_eq!(written(rig.pid()), bytes, "an idle server should not write to disk");
    assert_eq!(modified(), files, "an idle server should not modify files");
    let resident = status_kib(rig.pid(), "VmRSS:");
    assert!(resident < 120 * 1024, "{resident} KiB");
    // Most of the resident memory is the code of the unoptimized binary.
    let allocated = status_kib(rig.pid(), "RssAnon:");
    assert!(allocated < 24 * 1024, "{allocated} KiB");
}
