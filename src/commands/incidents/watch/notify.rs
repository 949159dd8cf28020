//! Rings the terminal's bell and shows a desktop notification.

use std::fs::OpenOptions;
use std::io::{self, IsTerminal as _, Write as _};

use crate::output::escape;
use crate::session::env;

/// Maximum length of a notification, in characters.
const TEXT_MAX: usize = 200;

/// Notifies the user at the terminal, even if standard output and standard error are redirected. Does nothing if
/// there is no terminal.
pub(super) fn notify(text: &str) {
    let bytes = sequence(text, env("TMUX").is_some());
    // Notifications are best effort, so errors are ignored.
    let _ = if io::stderr().is_terminal() {
        io::stderr().write_all(bytes.as_bytes())
    } else {
        OpenOptions::new().write(true).open("/dev/tty").and_then(|mut tty| tty.write_all(bytes.as_bytes()))
    };
}

/// Returns the escape sequences for a notification: a bell, which makes tmux flag the window, followed by OSC 9.
/// Inside tmux, OSC 9 is wrapped so that tmux forwards it to the outer terminal if passthrough is enabled.
fn sequence(text: &str, tmux: bool) -> String {
    let text: String = escape(text).chars().take(TEXT_MAX).collect();
    let notification = format!("\x1b]9;{text}\x07");
    if tmux {
        let doubled = notification.replace('\x1b', "\x1b\x1b");
        format!("\x07\x1bPtmux;{doubled}\x1b\\")
    } else {
        format!("\x07{notification}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notification_text_cannot_break_out_of_terminal_escape_sequence() {
        assert_eq!(sequence("db: #1 a\x07\x1b\\b", false), "\x07\x1b]9;db: #1 a\\x07\\x1b\\b\x07");
        assert_eq!(sequence("a", true), "\x07\x1bPtmux;\x1b\x1b]9;a\x07\x1b\\");
        assert_eq!(sequence(&"é".repeat(500), false).chars().count(), 1 + 4 + TEXT_MAX + 1);
    }
}
