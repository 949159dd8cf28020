//! Real PostgreSQL servers, each on a loopback address of its own, and what can happen to them.

mod patroni;
mod wire;

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU8, AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use rustix::process::{Pid, Signal};

pub use self::patroni::Patroni;
pub use self::wire::Wire;
use crate::cluster::supervisor::{Process, Supervisor};
use crate::rig::poll;

/// Below the ports that the system gives out.
pub const PORT: u16 = 15432;
/// Generous: the machine may be busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The role `pd` may do nothing outside the schemas that it is given.
const SETUP: [&str; 2] = ["CREATE ROLE pd LOGIN", "CREATE DATABASE pd"];

/// Defaults of the role that would break the promises if `pd` relied on them.
pub const HOSTILE_DEFAULTS: &str = "ALTER ROLE pd SET synchronous_commit = off; \
    ALTER ROLE pd SET client_min_messages = error; ALTER ROLE pd SET default_transaction_isolation = 'repeatable read'";

/// Where a program is: in `PATH`, or where Debian puts it. Panics if it is not installed.
pub fn find_program(name: &str) -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let debian =
        fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten().map(|it| it.path().join("bin"));
    let places = std::env::split_paths(&path).chain(debian).chain([PathBuf::from("/usr/sbin")]);
    let found = places.map(|place| place.join(name)).find(|file| file.is_file());
    found.unwrap_or_else(|| panic!("`{name}` is not installed: see docs/design/testing.md"))
}

/// The directory of PostgreSQL's programs.
fn bin_dir() -> &'static Path {
    static FOUND: OnceLock<PathBuf> = OnceLock::new();
    FOUND.get_or_init(|| find_program("initdb").canonicalize().unwrap().parent().unwrap().to_owned())
}

/// An address that nothing else on this machine uses.
pub fn new_address() -> Ipv4Addr {
    static NEXT: AtomicU8 = AtomicU8::new(1);
    let [.., high, low] = std::process::id().to_be_bytes();
    Ipv4Addr::new(127, 64 + high % 128, low, NEXT.fetch_add(1, Relaxed))
}

/// A directory, and the processes in it, which end with it. They do not run as root: PostgreSQL refuses that.
#[derive(Clone)]
pub struct Machine(Arc<Supervisor>);

impl Machine {
    fn new() -> Self {
        let supervisor = Supervisor::start();
        fs::set_permissions(supervisor.folder(), fs::Permissions::from_mode(0o755)).unwrap();
        let machine = Self(Arc::new(supervisor));
        fs::create_dir(machine.path("")).unwrap();
        fs::set_permissions(machine.path(""), fs::Permissions::from_mode(0o777)).unwrap();
        machine
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.folder().join("files").join(name)
    }

    fn script(&self, command: &str) -> String {
        let user = if rustix::process::geteuid().is_root() {
            "--reuid=65534 --regid=65534 --clear-groups"
        } else {
            ""
        };
        let (files, programs) = (self.path(""), bin_dir());
        format!(
            "cd '{}'; PATH='{}':$PATH; exec setpriv {user} --pdeathsig KILL {command}",
            files.display(),
            programs.display()
        )
    }

    /// Starts a command in the directory; its output is kept under this name.
    pub fn spawn(&self, name: &str, command: &str) -> Process {
        self.0.run(name, &self.script(command))
    }

    /// Runs a command in the directory to its end.
    pub fn run(&self, command: &str) {
        let output = Command::new("bash").args(["-c", &self.script(command)]).output().unwrap();
        assert!(output.status.success(), "{command}: {output:?}");
    }

    pub fn output(&self, name: &str) -> String {
        self.0.tail(&format!("{name}.out"))
    }
}

/// The answer of the superuser's statements in a database, or their error.
fn psql(address: Ipv4Addr, database: &str, sql: &str) -> Result<String, String> {
    let target = format!(
        "host={address} port={PORT} user=postgres dbname={database} connect_timeout=5 sslmode=disable"
    );
    let output =
        Command::new(bin_dir().join("psql")).args(["-XAtq", "-d", &target, "-c", sql]).output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

/// Signals the first process of the server with this data directory, and then its children.
fn signal_all(data: &Path, signal: Signal) {
    let lock = fs::read_to_string(data.join("postmaster.pid")).unwrap_or_default();
    let Some(first) = lock.lines().next() else { return };
    // The id of a server that has ended may be another process's by now.
    if fs::read_link(format!("/proc/{first}/cwd")).ok() != data.canonicalize().ok() {
        return;
    }
    let children = fs::read_to_string(format!("/proc/{first}/task/{first}/children")).unwrap_or_default();
    for id in [first].into_iter().chain(children.split_whitespace()) {
        // It may have ended meanwhile.
        let _ = rustix::process::kill_process(Pid::from_raw(id.parse().unwrap()).unwrap(), signal);
    }
}

/// The URL of a schema on these servers.
pub fn url(addresses: &[Ipv4Addr], schema: &str) -> String {
    let hosts: Vec<String> = addresses.iter().map(|address| format!("{address}:{PORT}")).collect();
    format!("postgres://pd@{}/pd?schema={schema}", hosts.join(","))
}

/// Creates an empty schema that belongs to the role `pd`, and returns its name.
fn new_schema(primary: Ipv4Addr) -> String {
    static NEXT: AtomicU32 = AtomicU32::new(1);
    let name = format!("test_{}", NEXT.fetch_add(1, Relaxed));
    psql(primary, "pd", &format!("CREATE SCHEMA {name} AUTHORIZATION pd")).unwrap();
    name
}

pub struct Server {
    pub address: Ipv4Addr,
    pub machine: Machine,
    name: &'static str,
    process: Mutex<Option<Process>>,
}

/// One server without a standby for all tests that leave it alone.
pub fn shared() -> &'static Server {
    static SERVER: OnceLock<Server> = OnceLock::new();
    SERVER.get_or_init(|| {
        let server = Server::start();
        server.sql(HOSTILE_DEFAULTS);
        server
    })
}

impl Server {
    /// A new primary with the database `pd`.
    pub fn start() -> Self {
        let server = Self::on(Machine::new(), "primary");
        server
            .machine
            .run("initdb --no-sync --auth=trust --username=postgres --encoding=UTF8 --no-locale primary");
        fs::write(server.data().join("pg_hba.conf"), "host all,replication all 127.0.0.0/8 trust\n").unwrap();
        server.up();
        for statement in SETUP {
            psql(server.address, "postgres", statement).unwrap();
        }
        server
    }

    fn on(machine: Machine, name: &'static str) -> Self {
        Self { address: new_address(), machine, name, process: Mutex::default() }
    }

    /// A primary and its standby, for which commits do not wait.
    pub fn asynchronous_pair() -> (Self, Self) {
        let primary = Self::start();
        let standby = Self::on(primary.machine.clone(), "standby");
        let from = format!("--host={} --port={PORT} --username=postgres", primary.address);
        primary.machine.run(&format!(
            "pg_basebackup {from} --pgdata=standby --write-recovery-conf --checkpoint=fast --no-sync"
        ));
        standby.up();
        (primary, standby)
    }

    /// A primary and the standby that its commits wait for.
    pub fn pair() -> (Self, Self) {
        let (primary, standby) = Self::asynchronous_pair();
        primary.set("synchronous_standby_names", "*");
        primary.wait_for("SELECT bool_or(sync_state = 'sync') FROM pg_stat_replication");
        (primary, standby)
    }

    pub fn data(&self) -> PathBuf {
        self.machine.path(self.name)
    }

    /// Outside the data directory, from which a base backup would copy the socket's lock file.
    pub fn socket_dir(&self) -> PathBuf {
        self.machine.path(&format!("{}-socket", self.name))
    }

    /// Starts it, and waits until it answers.
    pub fn up(&self) {
        self.machine.run(&format!("mkdir -p {}", self.socket_dir().display()));
        let (name, address) = (self.name, self.address);
        let settings = "-c dynamic_shared_memory_type=mmap -c shared_buffers=32MB";
        let command = format!(
            "postgres -D {name} -h {address} -p {PORT} -k {} {settings}",
            self.socket_dir().display()
        );
        *self.process.lock().unwrap() = Some(self.machine.spawn(name, &command));
        assert!(
            poll(TIMEOUT, || psql(address, "postgres", "SELECT").is_ok()),
            "{}",
            self.machine.output(name)
        );
    }

    /// Ends it at once, without a checkpoint and without waiting for its standby.
    pub fn crash(&self) {
        let Some(process) = self.process.lock().unwrap().take() else { return };
        // Not SIGKILL, which would leave its shared memory behind.
        process.signal(Signal::QUIT);
        signal_all(&self.data(), Signal::CONT);
        assert!(poll(TIMEOUT, || !process.is_running()), "{}", self.machine.output(self.name));
    }

    pub fn freeze(&self) {
        signal_all(&self.data(), Signal::STOP);
    }

    pub fn promote(&self) {
        assert_eq!(psql(self.address, "postgres", "SELECT pg_promote()").as_deref(), Ok("t"));
    }

    /// Runs statements as the superuser in the database `pd`.
    pub fn sql(&self, sql: &str) -> String {
        psql(self.address, "pd", sql).unwrap_or_else(|error| panic!("{sql}: {error}"))
    }

    /// Waits until a query says true.
    pub fn wait_for(&self, query: &str) {
        assert!(poll(TIMEOUT, || psql(self.address, "pd", query).as_deref() == Ok("t")), "{query}");
    }

    /// Waits until its standby has all that it has.
    pub fn wait_for_standby(&self) {
        let position = self.sql("SELECT pg_current_wal_lsn()");
        self.wait_for(&format!("SELECT bool_or(replay_lsn >= '{position}') FROM pg_stat_replication"));
    }

    /// Changes a setting of the running server.
    pub fn set(&self, name: &str, value: &str) {
        self.sql(&format!("ALTER SYSTEM SET {name} = '{value}'"));
        self.sql("SELECT pg_reload_conf()");
        self.wait_for(&format!("SELECT current_setting('{name}') = '{value}'"));
    }

    /// The name of a new, empty schema of the role `pd`.
    pub fn new_schema(&self) -> String {
        new_schema(self.address)
    }

    /// The URL of a new, empty schema on this server alone.
    pub fn new_url(&self) -> String {
        url(&[self.address], &self.new_schema())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.crash();
    }
}
