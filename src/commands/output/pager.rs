//! Shows text that does not fit on the terminal in the user's pager.

use std::io::{self, Write as _};
use std::process::{Command, Stdio};

/// The default pager. The flags make it exit if the text fits on one screen, and preserve colors.
const DEFAULT_PAGER: &str = "less -FIRX";

/// Returns the pager's command line, or `None` if paging is disabled.
pub(super) fn command_line(variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    let configured = variable("PD_PAGER").or_else(|| variable("PAGER"));
    let line = configured.unwrap_or_else(|| DEFAULT_PAGER.to_owned());
    let line = line.trim();
    (!line.is_empty() && line != "cat").then(|| line.to_owned())
}

/// Runs the pager command `line` and pipes `text` to it. Returns `false` if the pager could not be run, in which
/// case nothing was shown.
///
/// # Errors
/// Returns an error if waiting for the pager fails.
pub(super) fn show(line: &str, text: &str) -> io::Result<bool> {
    let started = Command::new("sh").args(["-c", line]).stdin(Stdio::piped()).spawn();
    let Ok(mut pager) = started else { return Ok(false) };
    if let Some(mut pipe) = pager.stdin.take() {
        // Ignore errors, because the user may quit the pager before reading everything.
        let _ = pipe.write_all(text.as_bytes());
    }
    let status = pager.wait()?;
    // The shell exits with these codes if the command cannot be executed or is not found.
    Ok(!matches!(status.code(), Some(126 | 127)))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn pager_is_chosen_from_environment() {
        let check = |pd_pager: Option<&str>, pager: Option<&str>, expected: Option<&str>| {
            let variable = |name: &str| {
                let value = if name == "PD_PAGER" { pd_pager } else { pager };
                value.map(str::to_owned)
            };
            assert_eq!(command_line(variable).as_deref(), expected);
        };
        check(None, None, Some("less -FIRX"));
        check(None, Some("more"), Some("more"));
        check(Some("bat -p"), Some("more"), Some("bat -p"));
        check(Some(""), Some("more"), None);
        check(Some("cat"), None, None);
        check(None, Some(" "), None);
    }

    #[test]
    fn missing_pager_or_early_exit_is_not_an_error() {
        let long = "a line\n".repeat(100_000);
        assert!(!show("/nowhere/pager 2>/dev/null", &long).unwrap());
        assert!(show("true", &long).unwrap(), "a pager that exits early should count as success");
    }
}
