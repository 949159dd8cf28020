//! Displays the real `pd tui` with the demo's status lines below it. The TUI runs on a slightly smaller
//! pseudo-terminal to leave room for them.

use std::io::{Write as _, stdin, stdout};

use rustix::termios::{self, OptionalActions, SpecialCodeIndex, Termios};

use crate::cluster::Datacenter;
use crate::rig::Rig;
use crate::rig::balancer::Balancer;
use crate::rig::screen::Screen;

const STATUS_ROWS: u16 = 2;
const ENTER_ALTERNATE_SCREEN: &[u8] = b"\x1b[?1049h";
/// The escape sequence that resets the colors, shows the cursor and leaves the alternate screen.
const LEAVE_ALTERNATE_SCREEN: &[u8] = b"\x1b[0m\x1b[?25h\x1b[?1049l";

/// The demo's terminal display. Dropping it restores the terminal.
pub(super) struct Display {
    tui: Screen,
    tui_rows: u16,
    columns: usize,
    drawn: Option<vt100::Screen>,
    original_mode: Termios,
    has_hung_up: bool,
}

impl Display {
    pub(super) fn open(server: &Rig, balancer: &Balancer) -> Self {
        let size = termios::tcgetwinsize(stdout()).unwrap();
        let columns = size.ws_col.max(1);
        let tui_rows = size.ws_row.saturating_sub(STATUS_ROWS).max(1);
        let mut command = server.command();
        command
            .arg("tui")
            .env_remove("NO_COLOR")
            .env("PD_URL", format!("http://{}", balancer.address()))
            .env("PD_TOKEN", &server.context().token);
        let tui = Screen::with_size(&command, columns, tui_rows);

        let original_mode = termios::tcgetattr(stdin()).unwrap();
        let mut mode = original_mode.clone();
        mode.make_raw();
        // Make reads time out after a tenth of a second without input. This timeout determines the frame rate.
        mode.special_codes[SpecialCodeIndex::VMIN] = 0;
        mode.special_codes[SpecialCodeIndex::VTIME] = 1;
        termios::tcsetattr(stdin(), OptionalActions::Flush, &mode).unwrap();
        write(ENTER_ALTERNATE_SCREEN);
        Self { tui, tui_rows, columns: columns.into(), drawn: None, original_mode, has_hung_up: false }
    }

    pub(super) fn is_running(&mut self) -> bool {
        !self.has_hung_up && !self.tui.has_exited()
    }

    pub(super) fn draw(&mut self, status: [&str; STATUS_ROWS as usize]) {
        let screen = self.tui.snapshot();
        let mut frame = match &self.drawn {
            Some(drawn) => screen.contents_diff(drawn),
            None => screen.contents_formatted(),
        };
        let width = self.columns - 1;
        for (row, line) in (self.tui_rows + 1..).zip(status) {
            // Save the cursor, write the line in reverse video, and restore the cursor for the next diff.
            frame += &format!("\x1b7\x1b[{row};1H\x1b[0;7m {line:width$.width$}\x1b8");
        }
        write(frame.as_bytes());
        self.drawn = Some(screen);
    }

    /// Forwards key presses to the TUI. For F1 to F3, returns the corresponding datacenter instead.
    pub(super) fn forward_keys(&mut self) -> Option<Datacenter> {
        let mut buffer = [0; 1024];
        let Ok(length) = rustix::io::read(stdin(), &mut buffer) else {
            self.has_hung_up = true;
            return None;
        };
        match &buffer[..length] {
            b"\x1bOP" | b"\x1b[11~" => Some(Datacenter::One),
            b"\x1bOQ" | b"\x1b[12~" => Some(Datacenter::Two),
            b"\x1bOR" | b"\x1b[13~" => Some(Datacenter::Three),
            keys => {
                self.tui.type_keys(&String::from_utf8_lossy(keys));
                None
            }
        }
    }
}

impl Drop for Display {
    fn drop(&mut self) {
        write(LEAVE_ALTERNATE_SCREEN);
        let _ = termios::tcsetattr(stdin(), OptionalActions::Now, &self.original_mode);
    }
}

fn write(bytes: &[u8]) {
    let _ = stdout().write_all(bytes).and_then(|()| stdout().flush());
}
