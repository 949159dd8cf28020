//! Real PostgreSQL servers, each on its own loopback address, and the failures that tests can inject into them.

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

/// The server port, chosen to be below the ephemeral port range.
pub const PORT: u16 = 15432;
/// How long to wait for PostgreSQL. The timeout is generous because the machine may be busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Creates the `pd` role and database. The role has permissions only in the schemas that are granted to it.
const SETUP: [&str; 2] = ["CREATE ROLE pd LOGIN", "CREATE DATABASE pd"];

/// Role defaults that would break the delivery guarantees if `pd` did not override them.
pub const HOSTILE_DEFAULTS: &str = "ALTER ROLE pd SET synchronous_commit = off; \
    ALTER ROLE pd SET client_min_messages = error; ALTER ROLE pd SET default_transaction_isolation = 'repeatable read'";

/// Finds a program in `PATH` or in Debian's install locations. Panics if it is not installed.
pub fn find_program(name: &str) -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let debian = fs::read_dir("/usr/lib/postgresql")
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path().join("bin"));
    let directories = std::env::split_paths(&path).chain(debian).chain([PathBuf::from("/usr/sbin")]);
    let found = directories.map(|directory| directory.join(name)).find(|file| file.is_file());
    found.unwrap_or_else(|| panic!("`{name}` is not installed: see docs/design/testing.md"))
}

/// Returns the directory that contains the PostgreSQL binaries.
fn bin_dir() -> &'static Path {
    static FOUND: OnceLock<PathBuf> = OnceLock::new();
    FOUND.get_or_init(|| find_program("initdb").canonicalize().unwrap().parent().unwrap().to_owned())
}

/// Returns a loopback address that nothing else on this machine uses.
pub fn new_address() -> Ipv4Addr {
    static NEXT: AtomicU8 = AtomicU8::new(1);
    let [.., high, low] = std::process::id().to_be_bytes();
    Ipv4Addr::new(127, 64 + high % 128, low, NEXT.fetch_add(1, Relaxed))
}

/// A temporary directory and the processes that run in it. Dropping this value kills the processes. The processes
/// run as an unprivileged user, because PostgreSQL refuses to run as root.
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
        let files = self.path("");
        let programs = bin_dir();
        format!(
            "cd '{}'; PATH='{}':$PATH; exec setpriv {user} --pdeathsig KILL {command}",
            files.display(),
            programs.display()
        )
    }

    /// Starts a command in the directory, and saves its output under `name`.
    pub fn spawn(&self, name: &str, command: &str) -> Process {
        self.0.run(name, &self.script(command))
    }

    /// Runs a command in the directory and waits for it to succeed.
    pub fn run(&self, command: &str) {
        let output = Command::new("bash").args(["-c", &self.script(command)]).output().unwrap();
        assert!(output.status.success(), "{command}: {output:?}");
    }

    pub fn output(&self, name: &str) -> String {
        self.0.tail(&format!("{name}.out"))
    }
}

/// Runs SQL as the superuser in the given database. Returns the output or the error message.
fn psql(address: Ipv4Addr, database: &str, sql: &str) -> Result<String, String> {
    let target = format!(
        "host={address} port={PORT} user=postgres dbname={database} connect_timeout=5 sslmode=disable"
    );
    let output =
        Command::new(bin_dir().join("psql")).args(["-XAtq", "-d", &target, "-c", sql]).output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

/// Signals the postmaster for this data directory, and then its children.
fn signal_all(data: &Path, signal: Signal) {
    let lock = fs::read_to_string(data.join("postmaster.pid")).unwrap_or_default();
    let Some(postmaster) = lock.lines().next() else { return };
    // If the server has exited, its PID may have been reused by another process.
    if fs::read_link(format!("/proc/{postmaster}/cwd")).ok() != data.canonicalize().ok() {
        return;
    }
    let children =
        fs::read_to_string(format!("/proc/{postmaster}/task/{postmaster}/children")).unwrap_or_default();
    for id in [postmaster].into_iter().chain(children.split_whitespace()) {
        // The process may have exited in the meantime.
        let _ = rustix::process::kill_process(Pid::from_raw(id.parse().unwrap()).unwrap(), signal);
    }
}

/// Returns the URL of a schema on these servers.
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

/// Returns a standalone server that is shared between tests. Tests that inject failures must not use it.
pub fn shared() -> &'static Server {
    static SERVER: OnceLock<Server> = OnceLock::new();
    SERVER.get_or_init(|| {
        let server = Server::start();
        server.sql(HOSTILE_DEFAULTS);
        server
    })
}

impl Server {
    /// Starts a new primary with a `pd` database.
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

    /// Starts a primary with an asynchronous standby.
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

    /// Starts a primary with a synchronous standby.
    pub fn pair() -> (Self, Self) {
        let (primary, standby) = Self::asynchronous_pair();
        primary.set("synchronous_standby_names", "*");
        primary.wait_for("SELECT bool_or(sync_state = 'sync') FROM pg_stat_replication");
        (primary, standby)
    }

    /// Returns a URL with only the server's address and port.
    pub fn origin(&self) -> String {
        format!("postgres://{}:{PORT}", self.address)
    }

    pub fn data(&self) -> PathBuf {
        self.machine.path(self.name)
    }

    /// Returns the directory for the server's Unix socket. It is outside the data directory so that a base backup
    /// does not copy the socket's lock file.
    pub fn socket_dir(&self) -> PathBuf {
        self.machine.path(&format!("{}-socket", self.name))
    }

    /// Starts the server and waits until it accepts queries.
    pub fn up(&self) {
        self.machine.run(&format!("mkdir -p {}", self.socket_dir().display()));
        let name = self.name;
        let address = self.address;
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

    /// Stops the server immediately, without a checkpoint and without waiting for its standby.
    pub fn crash(&self) {
        let Some(process) = self.process.lock().unwrap().take() else { return };
        // Use SIGQUIT, because SIGKILL would leak the server's shared memory.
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

    /// Waits until a query returns true.
    pub fn wait_for(&self, query: &str) {
        assert!(poll(TIMEOUT, || psql(self.address, "pd", query).as_deref() == Ok("t")), "{query}");
    }

    /// Waits until the standby has caught up with this server.
    pub fn wait_for_standby(&self) {
        let position = self.sql("SELECT pg_current_wal_lsn()");
        self.wait_for(&format!("SELECT bool_or(replay_lsn >= '{position}') FROM pg_stat_replication"));
    }

    /// Changes a setting on the running server.
    pub fn set(&self, name: &str, value: &str) {
        self.sql(&format!("ALTER SYSTEM SET {name} = '{value}'"));
        self.sql("SELECT pg_reload_conf()");
        self.wait_for(&format!("SELECT current_setting('{name}') = '{value}'"));
    }

    /// Creates an empty schema owned by the `pd` role, and returns its name.
    pub fn new_schema(&self) -> String {
        new_schema(self.address)
    }

    /// Creates an empty schema and returns a URL for it that lists only this server.
    pub fn new_url(&self) -> String {
        url(&[self.address], &self.new_schema())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.crash();
    }
}
