//! The demo server: a `pd serve` process with a free port, a pseudo-terminal, and a temporary directory that is
//! removed on drop.

use std::fs::{self, DirBuilder, File};
use std::io::{BufRead as _, BufReader, ErrorKind};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use anyhow::Context as _;
use pd_base::clock::{Clock, within};
use pd_commands::child;
use pd_commands::error::CliError;
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use tokio::process::{Child, Command};
use tokio::sync::oneshot;

/// How long to wait for the server to start listening.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// How long to wait for the server to exit after it fails to start listening. A server that takes longer is assumed
/// to be hung.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to wait for a graceful shutdown.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of attempts to remove the directory, and the delay between attempts.
const REMOVE_ATTEMPTS: usize = 20;
const REMOVE_RETRY_DELAY: Duration = Duration::from_millis(25);
/// Number of log lines shown when the server fails.
const LOG_LINES_SHOWN: usize = 20;

/// A directory that is removed on drop.
#[derive(Debug)]
struct TemporaryDir(PathBuf);

impl TemporaryDir {
    fn create(name: &str) -> anyhow::Result<Self> {
        let path = std::env::temp_dir().join(name);
        let created = DirBuilder::new().mode(0o700).create(&path);
        created.with_context(|| format!("cannot create the directory {}", path.display()))?;
        Ok(Self(path))
    }
}

impl Drop for TemporaryDir {
    fn drop(&mut self) {
        // Retry, because a killed server may still be writing files. If the last attempt fails, the directory is
        // left behind.
        for _ in 0..REMOVE_ATTEMPTS {
            match fs::remove_dir_all(&self.0) {
                Err(error) if error.kind() != ErrorKind::NotFound => std::thread::sleep(REMOVE_RETRY_DELAY),
                _ => break,
            }
        }
    }
}

/// A running server. Dropping this kills the process, so use [`Server::stop`] for a graceful shutdown.
#[derive(Debug)]
pub(super) struct Server {
    // Field order matters: the process must be killed before its directory is removed.
    child: Child,
    folder: TemporaryDir,
}

impl Server {
    /// Starts a server and waits until it listens.
    pub(super) async fn start(clock: &dyn Clock, name: &str) -> anyhow::Result<Self> {
        let folder = TemporaryDir::create(name)?;
        let config = folder.0.join("pd.toml");
        fs::write(&config, "# The demo uses the default settings.\n")
            .context("cannot write the demo configuration")?;
        let log = File::create(folder.0.join("log")).context("cannot create the demo log file")?;
        // The demo's pages are printed to the server's terminal. Without a pseudo-terminal, the server could not
        // deliver them.
        let (ours, theirs) = open_pty().context("cannot create a terminal for the server")?;
        let mut command = Command::new(std::env::current_exe().context("cannot locate the pd binary")?);
        command
            .args(["serve", "--listen", "127.0.0.1:0"])
            .arg("--config")
            .arg(&config)
            .arg("--data")
            .arg(folder.0.join("data"))
            .env("PD_CONFIG", folder.0.join("config.toml"))
            .env("USER", "ann")
            .stdin(Stdio::null())
            .stdout(theirs)
            .stderr(log)
            // Use a separate process group so that Ctrl-C does not reach the server. The demo handles Ctrl-C and
            // then stops the server.
            .process_group(0)
            .kill_on_drop(true);
        let child = command.spawn().context("cannot start the server")?;
        // Close our copy of the server's end of the terminal. Otherwise we would not notice when the server exits.
        drop(command);
        let mut server = Self { child, folder };
        if within(clock, START_TIMEOUT, starts_listening(ours)).await == Some(true) {
            return Ok(server);
        }
        // The terminal closes shortly before the process exits.
        let status = within(clock, EXIT_TIMEOUT, server.child.wait()).await.and_then(Result::ok);
        let outcome =
            status.map_or_else(|| "did not start listening".to_owned(), |status| format!("exited: {status}"));
        Err(CliError::failed(format!("the demo server {outcome}\n{}", server.last_log_lines())).into())
    }

    /// Returns the path of the demo's contexts file.
    pub(super) fn contexts(&self) -> PathBuf {
        self.folder.0.join("config.toml")
    }

    /// Returns the last lines of the server's log, indented so that they can be appended to an error message.
    pub(super) fn last_log_lines(&self) -> String {
        let log = fs::read_to_string(self.folder.0.join("log")).unwrap_or_default();
        let lines: Vec<_> = log.lines().collect();
        let last = &lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..];
        last.iter().map(|line| format!("  {line}")).collect::<Vec<_>>().join("\n")
    }

    /// Waits for the server to exit on its own, and returns its exit status as text.
    pub(super) async fn wait_for_exit(&mut self) -> String {
        match self.child.wait().await {
            Ok(status) => status.to_string(),
            Err(error) => error.to_string(),
        }
    }

    /// Stops the server, by force if necessary, and removes its directory.
    pub(super) async fn stop(mut self, clock: &dyn Clock) {
        child::stop(&mut self.child, STOP_TIMEOUT, clock).await;
    }
}

/// Waits for the server to report that it is listening. Returns `false` if the server exits first. A background
/// thread keeps draining the output afterward, so the server never blocks on a write.
async fn starts_listening(terminal: File) -> bool {
    let (tx, rx) = oneshot::channel();
    let mut tx = Some(tx);
    std::thread::spawn(move || {
        let mut lines = BufReader::new(terminal);
        let mut line = Vec::new();
        while lines.read_until(b'\n', &mut line).is_ok_and(|read| read > 0) {
            if String::from_utf8_lossy(&line).contains(" listening on ")
                && let Some(tx) = tx.take()
            {
                // Sending fails if the receiver has already timed out, which is harmless.
                let _ = tx.send(());
            }
            line.clear();
        }
    });
    rx.await.is_ok()
}

/// Opens a pseudo-terminal, and returns our end and the server's end.
fn open_pty() -> std::io::Result<(File, File)> {
    let ours = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?;
    rustix::io::fcntl_setfd(&ours, rustix::io::FdFlags::CLOEXEC)?;
    grantpt(&ours)?;
    unlockpt(&ours)?;
    let path = ptsname(&ours, Vec::new())?.into_string().map_err(std::io::Error::other)?;
    let theirs = File::options().read(true).write(true).open(path)?;
    Ok((File::from(ours), theirs))
}
