//! Ten thousand idle connections, and an idle server.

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
/// Server memory that an idle connection may use.
const KIB_PER_CONNECTION: u64 = 32;
/// File descriptors for all other tests.
const RESERVED_FDS: u64 = 2_000;

/// A value from `/proc/PID/status`, in KiB.
fn status_kib(pid: u32, name: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find(|line| line.starts_with(name)).unwrap();
    line.split_whitespace().nth(1).unwrap().parse().unwrap()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn ten_thousand_idle_connections_cost_little_and_hurt_nobody() {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
    let count = maximum.map_or(CONNECTIONS, |most| CONNECTIONS.min(most.saturating_sub(RESERVED_FDS)));
    assert!(count >= 1_000, "the limit of open files is too low to try this: {maximum:?}");

    let rig = Rig::start_alone("[limits]\nclient_timeout = \"10m\"\n");
    // Creates threads and caches before the first measurement.
    for n in 0..50 {
        assert_eq!(rig.trigger(&format!("before-{n}")).status, 202);
    }
    let before = status_kib(rig.pid(), "VmRSS:");
    let connections: Vec<TcpStream> = (0..count)
        .map(|n| {
            let mut stream = TcpStream::connect(&rig.context().address).unwrap();
            // Some have sent half a request line.
            if n % 3 == 0 {
                stream.write_all(b"POST /v2/enqueue HTT").unwrap();
            }
            stream
        })
        .collect();
    // Connections are accepted in order: once a later one is, all are.
    for n in 0..20 {
        assert_eq!(rig.trigger(&format!("meanwhile-{n}")).status, 202);
    }
    // The events did not have to wait for the end of these.
    for stream in &connections {
        stream.set_nonblocking(true).unwrap();
        assert_eq!(stream.peek(&mut [0]).map_err(|error| error.kind()), Err(ErrorKind::WouldBlock));
    }
    let grown = status_kib(rig.pid(), "VmRSS:").saturating_sub(before);
    assert!(grown < count * KIB_PER_CONNECTION, "{count} idle connections take {grown} KiB");
    drop(connections);
    assert_eq!(rig.trigger("after").status, 202);
}

/// The kernel charges the first reader after a write for two updates: the file's access time, and SQLite's read mark
/// in the memory-mapped `-shm` file. Later readers change neither.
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
fn an_idle_server_writes_nothing_and_hardly_runs() {
    let rig = Rig::start_alone("");
    assert_eq!(rig.trigger("one").status, 202);
    rig.wait_until_idle();
    // Nobody can be reached here, so the incident would be retried.
    rig.ok(&["ack", "1"]);
    rig.wait_until_idle();
    std::thread::sleep(Duration::from_secs(5));
    let modified = || {
        let mut files: Vec<_> = std::fs::read_dir(rig.data())
            .unwrap()
            .map(|it| it.unwrap())
            // Its time is the last sign of life, which is renewed once a minute.
            .filter(|it| it.file_name() != "alive")
            .map(|it| {
                (it.file_name(), it.metadata().unwrap().modified().unwrap(), it.metadata().unwrap().len())
            })
            .collect();
        files.sort();
        files
    };
    // A background job reads the stores at a random time, so this test must be their first reader.
    read_stores(&rig);
    let bytes = written(rig.pid());
    let files = modified();
    // Its timers cause about 25 wakeups per second.
    assert_idle(rig.pid(), Duration::from_secs(12), 100);
    assert_eq!(written(rig.pid()), bytes, "something was written");
    assert_eq!(modified(), files, "something was written");
    let resident = status_kib(rig.pid(), "VmRSS:");
    assert!(resident < 120 * 1024, "{resident} KiB");
    // Most of that is the code of the unoptimized binary.
    let allocated = status_kib(rig.pid(), "RssAnon:");
    assert!(allocated < 24 * 1024, "{allocated} KiB");
}
