//! Actions outside the terminal UI: editing a note, opening the browser, and saving a postmortem draft.

use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use pd_base::clock::{Clock, SharedClock, within};
use pd_base::encoding;
use pd_base::platform;
use tokio::process::{Child, Command};

use super::message::Message;
use super::model::action_queue::Target;

/// Maximum size of a note in bytes.
const NOTE_MAX: u64 = 25_000;
/// The marker line in the note file. This line and everything after it are removed from the note.
const SCISSORS_LINE: &str = "# ---- write your note above; everything below this line is ignored ----";

/// A running editor process in which the user writes a note.
pub(super) struct NoteEditor {
    pub(super) targets: Vec<Target>,
    path: PathBuf,
    child: Child,
}

impl NoteEditor {
    /// Opens `$VISUAL`, `$EDITOR` or `vi` on an empty note.
    pub(super) fn open(targets: Vec<Target>, about: &str) -> Result<Self, String> {
        let failed = |error: std::io::Error| format!("cannot edit the note: {error}");
        let path = std::env::temp_dir().join(format!("pd-note-{}.txt", std::process::id()));
        // Remove any file left behind by an earlier process with the same PID.
        let _ = std::fs::remove_file(&path);
        let mut file = std::fs::OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)
            .map_err(failed)?;
        write!(file, "\n{SCISSORS_LINE}\n# {}\n", super::text::clean(about)).map_err(failed)?;
        let editor =
            ["VISUAL", "EDITOR"].into_iter().find_map(non_empty_env_var).unwrap_or_else(|| "vi".to_owned());
        // Run through the shell, because the editor command may include arguments.
        let child = Command::new("sh")
            .args(["-c", &format!("{editor} \"$1\""), "sh"])
            .arg(&path)
            .spawn()
            .map_err(failed)?;
        Ok(Self { targets, path, child })
    }

    /// Waits for the editor to exit. Returns the note, or `None` if it is empty.
    pub(super) async fn wait(&mut self) -> Result<Option<String>, String> {
        let status = self.child.wait().await.map_err(|error| error.to_string())?;
        let text = read(&self.path);
        if !status.success() {
            return Err(format!("the editor failed: {status}"));
        }
        text
    }
}

impl Drop for NoteEditor {
    fn drop(&mut self) {
        // Removing the temporary file is best effort.
        let _ = std::fs::remove_file(&self.path);
    }
}

fn read(path: &Path) -> Result<Option<String>, String> {
    let length = std::fs::metadata(path).map_err(|error| error.to_string())?.len();
    let text = encoding::read_file(path).map_err(|error| error.to_string())?;
    let text = text.split(SCISSORS_LINE).next().unwrap_or_default().trim();
    if length > NOTE_MAX + 1000 {
        return Err(format!("the note is longer than {NOTE_MAX} bytes"));
    }
    Ok((!text.is_empty()).then(|| text.to_owned()))
}

/// Saves a postmortem draft in `directory`. An existing file is never overwritten, because the user may have edited
/// an earlier draft.
pub(super) fn save_postmortem(directory: &Path, number: u64, markdown: &str) -> Message {
    let path = directory.join(format!("postmortem-{number}.md"));
    let saved = std::fs::File::create_new(&path).and_then(|mut file| writeln!(file, "{markdown}"));
    let path = super::text::clean(&path.display().to_string());
    match saved {
        Ok(()) => Message::Notice { text: format!("saved the draft as {path}"), is_error: false },
        Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => Message::Notice {
            text: format!("{path} already exists; rename it to save a new draft"),
            is_error: true,
        },
        Err(error) => Message::Notice { text: format!("cannot save {path}: {error}"), is_error: true },
    }
}

/// A browser that is still running after this long is assumed to have opened the page.
const BROWSER_STARTUP_WAIT: Duration = Duration::from_secs(3);

/// Opens a URL in `$BROWSER` or the desktop's default browser.
pub(super) async fn open_browser(url: String, clock: SharedClock) -> Message {
    let browser = platform::browser_command();
    match launch_browser(browser.as_deref(), &url, &*clock, BROWSER_STARTUP_WAIT).await {
        Ok(()) => Message::Notice { text: format!("opened in the browser: {url}"), is_error: false },
        Err(why) => Message::Notice { text: format!("{why}: {url}"), is_error: true },
    }
}

async fn launch_browser(
    browser: Option<&str>,
    url: &str,
    clock: &dyn Clock,
    limit: Duration,
) -> Result<(), String> {
    let browser = browser.ok_or("no browser available")?;
    let spawned = Command::new("sh")
        .args(["-c", &format!("exec {browser} \"$1\""), "sh", url])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    let name = super::text::clean(browser);
    let mut child = spawned.map_err(|error| format!("cannot start {name}: {error}"))?;
    // If the browser outlives this wait, the runtime reaps the process once it exits.
    match within(clock, limit, child.wait()).await {
        None => Ok(()),
        Some(Ok(status)) if status.success() => Ok(()),
        Some(Ok(status)) if status.code() == Some(127) => Err(format!("{name} not found")),
        Some(Ok(status)) => Err(format!("{name} failed ({status})")),
        Some(Err(error)) => Err(format!("{name}: {error}")),
    }
}

fn non_empty_env_var(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.trim().is_empty())
}

#[cfg(test)]
mod tests {
    use pd_base::clock::SystemClock;

    use super::*;

    #[tokio::test]
    async fn browser_launch_reports_success_or_failure() {
        for (browser, expected_error) in [
            (Some("true"), None),
            (Some("test -n"), None),
            (Some("false"), Some("false failed (")),
            (Some("no-such-browser"), Some("no-such-browser not found")),
            (None, Some("no browser")),
        ] {
            let opened = launch_browser(
                browser,
                "https://pd.example.org/i/1",
                &SystemClock::new(),
                Duration::from_secs(60),
            )
            .await;
            let error = opened.err();
            assert_eq!(error.is_some(), expected_error.is_some(), "{browser:?}: {error:?}");
            assert!(error.unwrap_or_default().contains(expected_error.unwrap_or_default()), "{browser:?}");
        }
    }
}
