//! Reads tokens from the contexts file, a separate file, or a command's output.

use std::io::{IsTerminal as _, Read};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use pd_base::encoding;

use super::target::Secret;

/// Timeout for a token command that may ask the user to enter a passphrase or touch a security key.
const PROMPT_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How long to wait for the remaining output after a command exits.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of output bytes to read.
const OUTPUT_MAX: u64 = 64 << 10;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TokenSource {
    /// The token is stored in the contexts file.
    Inline(Secret),
    /// The path of a file that contains the token.
    File(PathBuf),
    /// A shell command that prints the token.
    Command(String),
}

/// Whether a token command may prompt the user.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Prompting {
    /// The command may prompt, because a user is waiting at a terminal.
    Allowed,
    /// The command runs without a terminal, and must finish within this timeout.
    Forbidden(Duration),
}

impl TokenSource {
    /// Reads the token from its source. The result is never cached.
    ///
    /// # Errors
    /// Returns a message that explains why the token could not be read.
    pub fn read(&self, prompting: Prompting) -> Result<Secret, String> {
        let text = match self {
            Self::Inline(secret) => return Ok(secret.clone()),
            Self::File(path) => {
                encoding::read_file(path).map_err(|error| format!("{}: {error}", path.display()))?
            }
            Self::Command(command) => run_command(command, prompting)?,
        };
        let token = Secret::new(&text);
        if token.reveal().is_empty() {
            return Err("the token is empty".to_owned());
        }
        Ok(token)
    }

    /// Returns the token file's path if other users can read it.
    pub fn exposed(&self) -> Option<&Path> {
        match self {
            Self::File(path) if readable_by_others(path) => Some(path),
            _ => None,
        }
    }
}

/// Whether other users can read the file. Always `false` for pipes and other special files.
pub fn readable_by_others(path: &Path) -> bool {
    std::fs::metadata(path).is_ok_and(|meta| meta.is_file() && meta.permissions().mode() & 0o077 != 0)
}

fn run_command(command: &str, prompting: Prompting) -> Result<String, String> {
    let (limit, is_unattended) = match prompting {
        Prompting::Allowed => (PROMPT_TIMEOUT, false),
        Prompting::Forbidden(limit) => (limit, true),
    };
    // On a terminal, stderr is passed through, because it may contain prompts. Otherwise, stderr is captured for
    // the error message.
    let inherits_stderr = !is_unattended && std::io::stderr().is_terminal();
    let failed = |reason: String, stderr_text: &str| match stderr_text.trim() {
        "" => format!("`{command}` {reason}"),
        stderr_text => format!("`{command}` {reason}: {stderr_text}"),
    };
    let mut child = Command::new("sh")
        .args(["-c", command])
        .stdin(if is_unattended { Stdio::null() } else { Stdio::inherit() })
        .stdout(Stdio::piped())
        .stderr(if inherits_stderr { Stdio::inherit() } else { Stdio::piped() })
        .spawn()
        .map_err(|error| failed(format!("could not be started: {error}"), ""))?;
    let stdout = child.stdout.take().map(read_in_thread);
    let stderr = child.stderr.take().map(read_in_thread);
    let status = wait_with_timeout(&mut child, limit);
    let text = |stream: Option<Receiver<Vec<u8>>>| {
        stream.and_then(|stream| stream.recv_timeout(OUTPUT_TIMEOUT).ok()).unwrap_or_default()
    };
    let Some(status) = status else {
        return Err(failed(format!("timed out after {limit:?}"), ""));
    };
    let stderr_text = String::from_utf8_lossy(&text(stderr)).into_owned();
    let status =
        status.map_err(|error| failed(format!("did not report an exit status: {error}"), &stderr_text))?;
    if !status.success() {
        return Err(failed(format!("failed: {status}"), &stderr_text));
    }
    String::from_utf8(text(stdout)).map_err(|_| failed("printed invalid UTF-8".to_owned(), &stderr_text))
}

/// Waits for the command to exit. Returns `None` if it was killed for exceeding `limit`.
fn wait_with_timeout(
    child: &mut Child,
    limit: Duration,
) -> Option<std::io::Result<std::process::ExitStatus>> {
    let mut waited = Duration::ZERO;
    loop {
        match child.try_wait() {
            Ok(Some(status)) => return Some(Ok(status)),
            Err(error) => return Some(Err(error)),
            Ok(None) if waited >= limit => {
                // Ignore errors, because both calls fail if the command has just exited.
                let _ = child.kill();
                let _ = child.wait();
                return None;
            }
            Ok(None) => std::thread::sleep(POLL_INTERVAL),
        }
        waited += POLL_INTERVAL;
    }
}

/// Reads a stream on a separate thread, so that the command never blocks on a full pipe.
fn read_in_thread(stream: impl Read + Send + 'static) -> Receiver<Vec<u8>> {
    let (sender, receiver) = channel();
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        // Keep whatever was read before an error.
        let _ = stream.take(OUTPUT_MAX).read_to_end(&mut bytes);
        let _ = sender.send(bytes);
    });
    receiver
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::fs;

    use super::*;

    fn run(command: &str) -> Result<String, String> {
        run_within(command, PROMPT_TIMEOUT)
    }

    fn run_within(command: &str, limit: Duration) -> Result<String, String> {
        let source = TokenSource::Command(command.to_owned());
        source.read(Prompting::Forbidden(limit)).map(|token| token.reveal().to_owned())
    }

    #[test]
    fn token_command_error_includes_exit_status_and_stderr() {
        assert_eq!(run("echo abc; echo unimportant >&2").unwrap(), "abc");
        let error = run("echo 'the vault is locked' >&2; exit 3").unwrap_err();
        assert!(error.contains("exit status: 3") && error.contains("the vault is locked"), "{error}");
        assert!(run("true").unwrap_err().contains("empty"));
        assert!(run("printf '\\377'").unwrap_err().contains("invalid UTF-8"));
    }

    #[test]
    fn hanging_command_times_out() {
        let error = run_within("sleep 60", Duration::from_millis(300)).unwrap_err();
        assert!(error.contains("timed out after 300ms"), "{error}");
    }

    #[test]
    fn token_file_readable_by_others_is_flagged() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("token");
        fs::write(&path, "abc\n").unwrap();
        for (mode, exposed) in [(0o600, false), (0o640, true), (0o604, true)] {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
            let source = TokenSource::File(path.clone());
            assert_eq!(source.exposed().is_some(), exposed, "{mode:o}");
            assert_eq!(source.read(Prompting::Allowed).unwrap().reveal(), "abc");
        }
        assert!(!readable_by_others(Path::new("/dev/null")));
    }
}
