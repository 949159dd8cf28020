//! Reads tokens: from the contexts file, another file, or the output of a command.

use std::io::{IsTerminal as _, Read};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use pd_base::encoding;

use super::target::Secret;

/// Timeout of a command that may prompt: for a passphrase, or a touch of a security key.
const PROMPT_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How long to wait for the rest of the output after a command has ended.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum output that is read, in bytes.
const OUTPUT_MAX: u64 = 64 << 10;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TokenSource {
    /// In the contexts file.
    Inline(Secret),
    /// The file that contains it.
    File(PathBuf),
    /// The shell command that prints it.
    Command(String),
}

/// Whether a token's command may prompt.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Prompting {
    /// It may: a user waits at a terminal.
    Allowed,
    /// It may not: it has no terminal, and this timeout.
    Forbidden(Duration),
}

impl TokenSource {
    /// Reads the token, which is never cached.
    ///
    /// # Errors
    /// Why that failed, as text.
    pub fn read(&self, waits: Prompting) -> Result<Secret, String> {
        let text = match self {
            Self::Inline(secret) => return Ok(secret.clone()),
            Self::File(path) => {
                encoding::read_file(path).map_err(|error| format!("{}: {error}", path.display()))?
            }
            Self::Command(command) => run_command(command, waits)?,
        };
        let token = Secret::new(&text);
        if token.reveal().is_empty() {
            return Err("the token is empty".to_owned());
        }
        Ok(token)
    }

    /// The token's file, if other users can read it.
    pub fn exposed(&self) -> Option<&Path> {
        match self {
            Self::File(path) if readable_by_others(path) => Some(path),
            _ => None,
        }
    }
}

/// Whether other users can read the file; `false` for pipes and other special files.
pub fn readable_by_others(path: &Path) -> bool {
    std::fs::metadata(path).is_ok_and(|meta| meta.is_file() && meta.permissions().mode() & 0o077 != 0)
}

fn run_command(command: &str, waits: Prompting) -> Result<String, String> {
    let (limit, alone) = match waits {
        Prompting::Allowed => (PROMPT_TIMEOUT, false),
        Prompting::Forbidden(limit) => (limit, true),
    };
    // On a terminal its messages are shown at once, as they may be prompts; elsewhere they become part of the error.
    let seen = !alone && std::io::stderr().is_terminal();
    let failed = |why: String, said: &str| match said.trim() {
        "" => format!("`{command}` {why}"),
        said => format!("`{command}` {why}: {said}"),
    };
    let mut child = Command::new("sh")
        .args(["-c", command])
        .stdin(if alone { Stdio::null() } else { Stdio::inherit() })
        .stdout(Stdio::piped())
        .stderr(if seen { Stdio::inherit() } else { Stdio::piped() })
        .spawn()
        .map_err(|error| failed(format!("could not be started: {error}"), ""))?;
    let printed = child.stdout.take().map(read_in_thread);
    let messages = child.stderr.take().map(read_in_thread);
    let status = wait_with_timeout(&mut child, limit);
    let text = |stream: Option<Receiver<Vec<u8>>>| {
        stream.and_then(|stream| stream.recv_timeout(OUTPUT_TIMEOUT).ok()).unwrap_or_default()
    };
    let Some(status) = status else {
        return Err(failed(format!("timed out after {limit:?}"), ""));
    };
    let said = String::from_utf8_lossy(&text(messages)).into_owned();
    let status = status.map_err(|error| failed(format!("did not report an exit status: {error}"), &said))?;
    if !status.success() {
        return Err(failed(format!("failed: {status}"), &said));
    }
    String::from_utf8(text(printed)).map_err(|_| failed("printed invalid UTF-8".to_owned(), &said))
}

/// Waits for the command to end; `None`: it was killed after `limit`.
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
                // Both fail if it has just ended.
                let _ = child.kill();
                let _ = child.wait();
                return None;
            }
            Ok(None) => std::thread::sleep(POLL_INTERVAL),
        }
        waited += POLL_INTERVAL;
    }
}

/// Reads a stream in a thread of its own, so that the command never blocks on a full pipe.
fn read_in_thread(stream: impl Read + Send + 'static) -> Receiver<Vec<u8>> {
    let (tell, told) = channel();
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        // Output before a read error counts.
        let _ = stream.take(OUTPUT_MAX).read_to_end(&mut bytes);
        let _ = tell.send(bytes);
    });
    told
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
    fn a_command_that_fails_is_told_with_what_it_said() {
        assert_eq!(run("echo abc; echo unimportant >&2").unwrap(), "abc");
        let failed = run("echo 'the vault is locked' >&2; exit 3").unwrap_err();
        assert!(failed.contains("exit status: 3") && failed.contains("the vault is locked"), "{failed}");
        assert!(run("true").unwrap_err().contains("empty"));
        assert!(run("printf '\\377'").unwrap_err().contains("invalid UTF-8"));
    }

    #[test]
    fn a_command_that_hangs_is_not_waited_for() {
        let failed = run_within("sleep 60", Duration::from_millis(300)).unwrap_err();
        assert!(failed.contains("timed out after 300ms"), "{failed}");
    }

    #[test]
    fn a_file_that_others_can_read_is_noticed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("token");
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
