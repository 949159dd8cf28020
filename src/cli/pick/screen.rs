//! Runs the incident picker in the terminal. The picker draws a few lines on standard error and erases them when it
//! exits.

use std::io::{self, Write};

use crossterm::cursor::{MoveDown, MoveToColumn, MoveUp};
use crossterm::event::{self, Event};
use crossterm::queue;
use crossterm::style::Print;
use crossterm::terminal::{
    BeginSynchronizedUpdate, Clear, ClearType, EndSynchronizedUpdate, disable_raw_mode, enable_raw_mode, size,
};
use pd_tui::ansi;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::{Color, Style};

use super::model::{Model, Outcome};
use super::view;

/// Keeps the terminal in raw mode until dropped, so that keys are read one at a time and are not echoed.
struct RawMode;

impl RawMode {
    fn enable() -> io::Result<Self> {
        enable_raw_mode()?;
        Ok(Self)
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        // There is no way to handle an error here.
        let _ = disable_raw_mode();
    }
}

/// Runs the prompt until the user picks or cancels.
pub(super) fn run(mut model: Model, color: bool) -> io::Result<Outcome> {
    let _raw = RawMode::enable()?;
    let mut out = io::stderr().lock();
    let mut reserved_lines = 0;
    loop {
        reserved_lines = draw(&mut out, &model, color, reserved_lines)?;
        if let Event::Key(key) = event::read()?
            && !key.is_release()
            && let Some(outcome) = model.press(&key)
        {
            queue!(out, MoveToColumn(0), Clear(ClearType::FromCursorDown))?;
            out.flush()?;
            return Ok(outcome);
        }
    }
}

/// Draws the picker from the cursor's line downward, then moves the cursor back to that line. Takes the number of
/// lines that are already reserved, and returns the new number.
fn draw(out: &mut impl Write, model: &Model, color: bool, reserved_lines: u16) -> io::Result<u16> {
    let (width, height) = match size() {
        Ok((width, height)) if width > 0 && height > 0 => (width, height),
        // Fall back to a default if the terminal does not report its size.
        _ => (80, 24),
    };
    let lines = view::height(model, height);
    // Leave the last column empty, because filling it would wrap the cursor.
    let area = Rect::new(0, 0, width - 1, lines);
    let mut buffer = Buffer::empty(area);
    let cursor = view::draw(model, area, &mut buffer);
    if !color {
        buffer.set_style(area, Style::new().fg(Color::Reset));
    }
    queue!(out, BeginSynchronizedUpdate)?;
    if lines > reserved_lines {
        // Reserve the lines by printing newlines, which scrolls if the cursor is at the bottom of the screen.
        for _ in 1..lines {
            queue!(out, Print("\n"))?;
        }
        queue!(out, MoveUp(lines - 1))?;
    }
    queue!(out, MoveToColumn(0))?;
    for y in 0..lines {
        if y > 0 {
            queue!(out, MoveDown(1), MoveToColumn(0))?;
        }
        queue!(out, Print(ansi::row(&buffer, y)), Clear(ClearType::UntilNewLine))?;
    }
    queue!(out, MoveUp(lines - 1), MoveToColumn(cursor), EndSynchronizedUpdate)?;
    out.flush()?;
    Ok(lines.max(reserved_lines))
}
