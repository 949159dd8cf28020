//! The demo's server: `pd serve` in a temporary directory, on a free port and a pseudo-terminal, removed on drop.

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

/// Time limit until the server listens.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a server that does not listen may take to exit before it is considered to hang.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);
/// Time limit of a graceful stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Attempts to remove the directory, and the pause between them.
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
        let made = DirBuilder::new().mode(0o700).create(&path);
        made.with_context(|| format!("cannot create the directory {}", path.display()))?;
        Ok(Self(path))
    }
}

impl Drop for TemporaryDir {
    fn drop(&mut self) {
        // A killed server may still be writing. After the last attempt nothing can be done.
        for _ in 0..REMOVE_ATTEMPTS {
            match fs::remove_dir_all(&self.0) {
                Err(error) if error.kind() != ErrorKind::NotFound => std::thread::sleep(REMOVE_RETRY_DELAY),
                _ => break,
            }
        }
    }
}

/// A running server. Dropping it kills it; [`Server::stop`] is graceful.
#[derive(Debug)]
pub(super) struct Server {
    // In this order: the process must end before its directory is removed.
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
        // The server pages on its terminal: without one, no page would be delivered.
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
            // Ctrl-C is for the demo, which then stops the server.
            .process_group(0)
            .kill_on_drop(true);
        let child = command.spawn().context("cannot start the server")?;
        // With our copy of its terminal open, we would not notice that the server has exited.
        drop(command);
        let mut server = Self { child, folder };
        if within(clock, START_TIMEOUT, starts_listening(ours)).await == Some(true) {
            return Ok(server);
        }
        // Its terminal closes shortly before it exits.
        let status = within(clock, EXIT_TIMEOUT, server.child.wait()).await.and_then(Result::ok);
        let ended =
            status.map_or_else(|| "did not start listening".to_owned(), |status| format!("exited: {status}"));
        Err(CliError::failed(format!("the demo server {ended}\n{}", server.last_log_lines())).into())
    }

    /// File of its contexts.
    pub(super) fn contexts(&self) -> PathBuf {
        self.folder.0.join("config.toml")
    }

    /// Last lines of its log, indented as further lines of a message.
    pub(super) fn last_log_lines(&self) -> String {
        let log = fs::read_to_string(self.folder.0.join("log")).unwrap_or_default();
        let lines: Vec<_> = log.lines().collect();
        let last = &lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..];
        last.iter().map(|line| format!("  {line}")).collect::<Vec<_>>().join("\n")
    }

    /// Waits until the server exits by itself; returns its exit status as text.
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

/// Whether the server reports that it listens, before it exits. Its later output is read and discarded, so that it
/// never blocks.
async fn starts_listening(terminal: File) -> bool {
    let (tell, told) = oneshot::channel();
    let mut tell = Some(tell);
    std::thread::spawn(move || {
        let mut lines = BufReader::new(terminal);
        let mut line = Vec::new();
        while lines.read_until(b'\n', &mut line).is_ok_and(|read| read > 0) {
            if String::from_utf8_lossy(&line).contains(" listening on ")
                && let Some(tell) = tell.take()
            {
                // The receiver may have timed out.
                let _ = tell.send(());
            }
            line.clear();
        }
    });
    told.await.is_ok()
}

/// Both ends of a pseudo-terminal: ours and the server's.
fn open_pty() -> std::io::Result<(File, File)> {
    let ours = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?;
    rustix::io::fcntl_setfd(&ours, rustix::io::FdFlags::CLOEXEC)?;
    grantpt(&ours)?;
    unlockpt(&ours)?;
    let path = ptsname(&ours, Vec::new())?.into_string().map_err(std::io::Error::other)?;
    let theirs = File::options().read(true).write(true).open(path)?;
    Ok((File::from(ours), theirs))
}
