//! Runs the real binary: a server with its own home directory, requests to it, kills and power cuts.
#![allow(clippy::unwrap_used, reason = "tests")]

pub mod balancer;
pub mod browser;
pub mod chromium;
mod clock;
pub mod disk;
pub mod disk_faults;
pub mod http;
pub mod load;
pub mod paging;
pub mod power;
mod process;
mod released;
pub mod rng;
pub mod screen;
pub mod smtp;
pub mod system;
mod topology;

use std::net::IpAddr;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Output};
use std::sync::OnceLock;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use serde_json::Value;
use tempfile::TempDir;

use http::{Connection, Response};
use power::{SyncTracker, Unsynced};
use process::Server;
pub use process::pseudo_terminal;

/// How long a server may take to start. Generous, since other tests may keep the machine busy.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// How long an orderly shutdown may take.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);
/// The pause between two checks of a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A server and its client. Dropping it ends the server and removes all files.
pub struct Rig {
    home: TempDir,
    data: PathBuf,
    config: Option<String>,
    /// More environment variables for the server.
    env_vars: Vec<(String, String)>,
    /// More arguments for `pd serve`.
    arguments: Vec<String>,
    /// Whether the server's output is a terminal.
    terminal: bool,
    host: Option<Host>,
    /// Listen address; by default any free port.
    address: Option<String>,
    /// Path of the server's binary.
    program: String,
    power: Option<SyncTracker>,
    server: Option<Server>,
    pair: Option<topology::Pair>,
    ignores_topology: bool,
    context: Context,
}

/// Where a server runs, if not beside the tests: such as in a network namespace.
pub struct Host {
    pub address: IpAddr,
    /// Builds the command that runs a program there; signals to the process must reach the program.
    pub command: Box<dyn Fn(&str) -> Command + Send>,
}

/// What a client needs, as in `pd context show`.
#[derive(Clone, Default, Debug)]
pub struct Context {
    pub address: String,
    pub token: String,
    pub routing_key: String,
}

impl Rig {
    /// Starts a server without a configuration file.
    pub fn start() -> Self {
        Self::start_with("")
    }

    /// Starts a server with this configuration file.
    pub fn start_with(config: &str) -> Self {
        let mut rig = Self::prepare(config);
        rig.up();
        rig
    }

    /// Starts a server without a configuration file on a terminal, as a new user does.
    pub fn start_on_terminal() -> Self {
        let mut rig = Self::prepare("");
        rig.use_terminal();
        rig.up();
        rig
    }

    /// Creates the home directory and the configuration; the server is not started yet.
    pub fn prepare(config: &str) -> Self {
        // The default on macOS is 256 open files, too few for parallel tests.
        static RAISED: OnceLock<Option<u64>> = OnceLock::new();
        RAISED.get_or_init(pd_base::platform::raise_open_file_limit);
        // On macOS the temporary directory is behind a symlink, and tests compare paths.
        let parent = std::env::temp_dir().canonicalize().unwrap();
        let home = tempfile::Builder::new().prefix("pd-rig").tempdir_in(parent).unwrap();
        let data = home.path().join("data");
        let config = (!config.is_empty()).then(|| config.to_owned());
        Self {
            home,
            data,
            config,
            env_vars: Vec::new(),
            arguments: Vec::new(),
            terminal: false,
            host: None,
            address: None,
            program: crate::program(),
            power: None,
            server: None,
            pair: None,
            ignores_topology: false,
            context: Context::default(),
        }
    }

    /// Stores the data in this directory, such as on a small disk. To be called before the first start.
    pub fn set_data_dir(&mut self, folder: &Path) {
        self.data = folder.to_owned();
    }

    /// Runs the server there from the next start on.
    pub fn set_host(&mut self, stand: Host) {
        self.host = Some(stand);
    }

    /// Keeps the present address from the next start on.
    pub fn keep_address(&mut self) {
        // A load balancer's address never changes.
        if self.pair.is_none() {
            self.address = Some(self.context.address.clone());
        }
    }

    /// Replaces the configuration from the next start on.
    pub fn configure(&mut self, config: &str) {
        self.config = Some(config.to_owned());
    }

    /// Uses the token and routing key of another server, which has bootstrapped the same installation.
    pub fn use_credentials_of(&mut self, other: &Context) {
        self.context = Context { address: String::new(), ..other.clone() };
    }

    /// Runs this binary from the next start on, such as that of a release.
    pub fn set_program(&mut self, program: &str) {
        program.clone_into(&mut self.program);
    }

    /// Gives the server a terminal from the next start on, so that users can be paged on the console.
    pub fn use_terminal(&mut self) {
        self.terminal = true;
    }

    /// Sets an environment variable of the server from the next start on.
    pub fn set_env(&mut self, name: &str, value: &str) {
        self.env_vars.push((name.to_owned(), value.to_owned()));
    }

    /// Loads a shim into the server from the next start on, beside those that it has.
    fn preload(&mut self, shim: &Path) {
        let loaded =
            self.env_vars.iter().rfind(|(name, _)| name == system::PRELOAD).map_or("", |(_, all)| all);
        self.set_env(system::PRELOAD, format!("{loaded}:{}", shim.display()).trim_start_matches(':'));
    }

    /// Adds arguments to `pd serve` from the next start on.
    pub fn add_arguments(&mut self, arguments: &[&str]) {
        self.arguments.extend(arguments.iter().map(|&argument| argument.to_owned()));
    }

    /// Starts the server and waits until it is ready.
    pub fn up(&mut self) {
        self.try_up().unwrap_or_else(|said| panic!("the server did not start: {said}"));
    }

    /// Starts the server without waiting for it, except until the power-cut shim is loaded.
    pub fn spawn(&mut self) {
        let mut command = self.serve_command(&self.data);
        if let Some(power) = &self.power {
            command.envs(power.env());
        }
        self.server = Some(Server::start(command, self.terminal));
        if let Some(power) = &self.power {
            assert!(poll(START_TIMEOUT, || power.is_loaded()), "the shim was not loaded\n{}", self.output());
        }
    }

    /// Starts the server and waits until it listens, ready or not. Returns its output if it exits first.
    pub fn listen(&mut self) -> Result<(), String> {
        self.spawn();
        let server = self.server.as_mut().expect("just begun");
        match server.address(START_TIMEOUT) {
            Ok(address) => self.context.address = address,
            Err(said) => {
                self.server = None;
                return Err(said);
            }
        }
        Ok(())
    }

    /// Like [`up`](Self::up), but returns the server's output if it does not start.
    pub fn try_up(&mut self) -> Result<(), String> {
        self.apply_topology();
        self.listen()?;
        if self.context.token.is_empty() {
            // Bootstrapping an installation on a cluster takes a while.
            let mut said = String::new();
            let learnt = poll(START_TIMEOUT, || self.read_context().map_err(|error| said = error).is_ok());
            assert!(learnt, "{said}\n{}", self.output());
            // The context is written before the store has the token.
            let founded =
                poll(START_TIMEOUT, || self.try_get("/users").is_ok_and(|response| response.status == 200));
            assert!(founded, "{}", self.output());
        }
        let ready =
            poll(START_TIMEOUT, || self.try_get("/health").is_ok_and(|response| response.status == 200));
        // Releases before 0.4.0 report that they are ready while they are still loading.
        let is_release = self.program != crate::program();
        let is_loading =
            |response: Response| String::from_utf8_lossy(&response.body).contains("is being read");
        let ready =
            ready && (!is_release || poll(START_TIMEOUT, || !self.try_get("/users").is_ok_and(is_loading)));
        if ready { self.start_second_server() } else { Err(format!("never ready\n{}", self.output())) }
    }

    /// Reads token and routing key from the context that the first start has created.
    fn read_context(&mut self) -> Result<(), String> {
        // The context with our address belongs to this start; others are of earlier starts that were interrupted.
        let listed = self.pd(&["context", "list", "-o", "json"]).stdout;
        let listed: Vec<Value> = serde_json::from_slice(&listed).unwrap_or_default();
        let ours = listed
            .iter()
            .find(|it| it["url"].as_str().is_some_and(|url| url.contains(&self.context.address)));
        let mut arguments = vec!["context", "show", "-o", "json"];
        arguments.extend(ours.and_then(|it| it["name"].as_str()));
        let output = self.pd(&arguments);
        if !output.status.success() {
            return Err(format!("pd context show: {output:?}"));
        }
        let shown: Value = serde_json::from_slice(&output.stdout).unwrap();
        let text =
            |name: &str| shown[name].as_str().unwrap_or_else(|| panic!("no {name} in {shown}")).to_owned();
        self.context.token = text("token");
        self.context.routing_key = text("routing_key");
        Ok(())
    }

    pub fn context(&self) -> &Context {
        &self.context
    }

    pub fn data(&self) -> &Path {
        &self.data
    }

    pub fn home(&self) -> &Path {
        self.home.path()
    }

    pub fn is_up(&self) -> bool {
        self.server.is_some()
    }

    pub fn pid(&self) -> u32 {
        self.server.as_ref().expect("a server is up").pid()
    }

    /// The server's output since its last start.
    pub fn output(&self) -> String {
        self.server.iter().chain(self.second_server()).map(Server::output).collect()
    }

    /// A `pd` command that sees no settings of this machine.
    pub fn command(&self) -> Command {
        let mut command = Command::new(crate::program());
        self.isolate(&mut command);
        command
    }

    /// Runs a bash script that finds the real `pd` and its contexts. It stops at the first failure.
    pub fn shell(&self, script: &str) -> Output {
        let mut command = Command::new("bash");
        self.isolate(&mut command);
        let binary = PathBuf::from(crate::program());
        let path = std::env::var("PATH").unwrap_or_default();
        command.env("PATH", format!("{}:{path}", binary.parent().unwrap().display()));
        command.args(["-euo", "pipefail", "-c", script]).stdin(std::process::Stdio::null()).output().unwrap()
    }

    fn isolate(&self, command: &mut Command) {
        let home = self.home.path();
        command
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", home)
            .env("USER", "ann")
            .env("XDG_CONFIG_HOME", home.join("config"))
            .env("XDG_DATA_HOME", home.join("share"))
            .env("XDG_STATE_HOME", home.join("state"))
            .env("NO_COLOR", "1")
            // Keeps commands from opening a real browser on macOS.
            .env("SSH_CONNECTION", "test")
            .env("RUST_BACKTRACE", "1")
            .env("PD_NO_BACKGROUND", "1")
            .current_dir(home);
    }

    fn serve_command(&self, data: &Path) -> Command {
        let pd = self.program.as_str();
        let (mut command, listen) = match &self.host {
            Some(stand) => ((stand.command)(pd), format!("{}:0", stand.address)),
            None => (Command::new(pd), self.address.clone().unwrap_or_else(|| "127.0.0.1:0".to_owned())),
        };
        self.isolate(&mut command);
        command.arg("serve").arg("--data").arg(data).args(["--listen", &listen]);
        let own = self.config.clone();
        let shared = self.pair.as_ref().map(|pair| pair.configure(own.as_deref().unwrap_or_default()));
        if let Some(config) = shared.or(own) {
            let path = self.home.path().join("pd.toml");
            std::fs::write(&path, config).unwrap();
            command.arg("--config").arg(path);
        }
        command.args(&self.arguments).envs(self.env_vars.iter().map(|(name, value)| (name, value)));
        command
    }

    /// Runs a client command against the server and waits for its end.
    pub fn pd(&self, arguments: &[&str]) -> Output {
        let mut command = self.command();
        if !self.context.token.is_empty() {
            // After a restart the server has another port.
            command
                .env("PD_URL", self.url())
                .env("PD_TOKEN", &self.context.token)
                .env("PD_ROUTING_KEY", &self.context.routing_key);
        }
        command.args(arguments).stdin(std::process::Stdio::null()).output().unwrap()
    }

    /// Like [`pd`](Self::pd), for a command that must succeed. Returns its standard output.
    pub fn ok(&self, arguments: &[&str]) -> String {
        let output = self.pd(arguments);
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        assert!(output.status.success(), "pd {arguments:?}: {}\n{}", text(&output.stderr), self.output());
        text(&output.stdout)
    }

    /// Applies a configuration.
    pub fn apply(&self, configuration: &Value) {
        self.rest("POST", "/configuration", Some(&serde_json::json!({ "configuration": configuration })));
    }

    /// Adds an integration to the first service, with these arguments of `pd integration add`; returns its key.
    pub fn add_integration(&self, arguments: &[&str]) -> String {
        self.ok(&[&["integration", "add", "default", "--jq", ".integration_key"], arguments].concat())
            .trim()
            .to_owned()
    }

    /// Writes a secret of the server into a file, and returns its path.
    pub fn secret_file(&self, name: &str, secret: &str) -> String {
        let path = self.home().join(name);
        std::fs::write(&path, secret).unwrap();
        path.display().to_string()
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.context.address)
    }

    pub fn trigger(&self, dedup_key: &str) -> Response {
        self.post_event(&event(&self.context.routing_key, "trigger", dedup_key))
    }

    pub fn post_event(&self, body: &Value) -> Response {
        self.request("POST", "/v2/enqueue", Some(body.to_string().as_bytes())).unwrap()
    }

    /// A GET request with the token.
    pub fn get(&self, path: &str) -> Response {
        self.try_get(path).unwrap_or_else(|error| panic!("GET {path}: {error}\n{}", self.output()))
    }

    fn try_get(&self, path: &str) -> std::io::Result<Response> {
        self.request("GET", path, None)
    }

    /// A request with the token, on its own connection.
    pub fn request(&self, method: &str, path: &str, body: Option<&[u8]>) -> std::io::Result<Response> {
        Connection::open(&self.context.address)?.request(method, path, &self.context.token, body)
    }

    /// A REST request that must succeed. Returns the response's JSON.
    pub fn rest(&self, method: &str, path: &str, body: Option<&Value>) -> Value {
        let bytes = body.map(|body| body.to_string().into_bytes());
        let response = self.request(method, path, bytes.as_deref()).unwrap();
        assert!((200..300).contains(&response.status), "{method} {path}: {response}\n{}", self.output());
        if response.body.is_empty() { Value::Null } else { response.json() }
    }

    /// All items of a REST list, from all its pages.
    pub fn list(&self, path: &str, name: &str) -> Vec<Value> {
        let mut found = Vec::new();
        let join = if path.contains('?') { '&' } else { '?' };
        loop {
            let page = self.rest("GET", &format!("{path}{join}limit=100&offset={}", found.len()), None);
            found.extend(
                page[name].as_array().unwrap_or_else(|| panic!("no {name} in {page}")).iter().cloned(),
            );
            if page["more"] != true {
                return found;
            }
        }
    }

    /// Waits until `condition` holds.
    ///
    /// # Panics
    /// If it does not within `limit`; the message contains the server's output.
    pub fn wait_until(&self, what: &str, limit: Duration, condition: impl FnMut() -> bool) {
        assert!(poll(limit, condition), "not within {limit:?}: {what}\n{}", self.output());
    }

    /// Waits until the server commits nothing any more: a sync that fails halfway ends the process.
    pub fn wait_until_idle(&self) {
        let commits = || {
            if self.pair.is_some() {
                let stages = self.get("/status").json()["status"]["stages"].take();
                return format!("{} {}", stages[0]["position"], stages[1]["position"]);
            }
            let metrics = String::from_utf8(self.get("/metrics").body).unwrap();
            metrics.lines().find(|line| line.starts_with("pd_store_commits")).unwrap().to_owned()
        };
        self.wait_until("the server rests", START_TIMEOUT, || {
            let before = commits();
            std::thread::sleep(Duration::from_millis(700));
            before == commits()
        });
    }

    /// Kills the server with SIGKILL and waits until the process is gone.
    pub fn kill9(&mut self) {
        drop(self.take_second_server());
        self.server.take().expect("a server is up").kill();
    }

    /// Waits until the server ends by itself; `None` if it does not within `limit`.
    pub fn wait_for_exit(&mut self, limit: Duration) -> Option<ExitStatus> {
        self.server.as_mut().expect("a server was up").wait_for_exit(limit)
    }

    /// Sends SIGTERM and waits for the end. Returns the exit code.
    pub fn term(&mut self) -> Option<i32> {
        if let Some(second) = self.take_second_server() {
            second.term(STOP_TIMEOUT);
        }
        self.server.take().expect("a server is up").term(STOP_TIMEOUT)
    }

    /// Sends the server a signal without waiting.
    pub fn signal(&self, signal: rustix::process::Signal) {
        self.server.as_ref().expect("a server is up").signal(signal);
    }

    pub fn restart(&mut self) {
        self.kill9();
        self.up();
    }

    /// Kills and starts the server while its database is down, so it only waits until the server listens.
    pub fn restart_without_database(&mut self) {
        self.kill9();
        self.listen().unwrap_or_else(|error| panic!("the server did not start: {error}"));
    }

    /// Creates the data directory with the server's permissions: for its own user only.
    pub fn create_data_dir(&self) {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.data).unwrap();
    }

    /// From the next start on, a power cut can be simulated: it keeps only synced bytes.
    pub fn enable_power_cuts(&mut self) {
        assert!(self.server.is_none(), "the power supply is plugged in before the start");
        self.create_data_dir();
        self.power = Some(SyncTracker::of(&self.data));
    }

    /// Cuts the power; the next start finds what would be on a disk.
    pub fn cut_power(&mut self, unsynced: Unsynced) {
        self.kill9();
        self.power.take().expect("a power supply").cut(unsynced);
    }
}

/// The body of `POST /v2/enqueue`.
pub fn event(routing_key: &str, action: &str, dedup_key: &str) -> Value {
    serde_json::json!({
        "routing_key": routing_key,
        "event_action": action,
        "dedup_key": dedup_key,
        "payload": { "summary": format!("disk of {dedup_key} is full"), "source": dedup_key, "severity": "critical" },
    })
}

/// Checks `condition` until it holds; false if it does not within `limit`.
pub fn poll(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
    // A check takes time, too, so rounds cannot be counted instead.
    let clock = SystemClock::new();
    loop {
        if condition() {
            return true;
        }
        if clock.monotonic() >= limit {
            return false;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
