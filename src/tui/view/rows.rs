//! Draws rows with a cursor, for every screen except the incidents screen.

use ratatui::Frame;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::cells::{draw_empty_state, put};
use super::layout::Layout;
use crate::model::Model;
use crate::text::{fit, fit_right};

/// Width of the cursor marker.
pub(super) const MARK_WIDTH: u16 = 2;

/// The cells of a row or of the heading line.
#[derive(Default)]
pub(super) struct Cells(Vec<Span<'static>>);

impl Cells {
    /// Adds a left-aligned cell, followed by a space. A cell with a width of 0 is omitted.
    pub(super) fn left(&mut self, text: &str, width: usize, style: Style) {
        if width > 0 {
            self.0.push(Span::styled(fit(text, width) + " ", style));
        }
    }

    /// Adds a right-aligned cell.
    pub(super) fn right(&mut self, text: &str, width: usize, style: Style) {
        if width > 0 {
            self.0.push(Span::styled(fit_right(text, width) + " ", style));
        }
    }

    pub(super) fn spans(&mut self, spans: Vec<Span<'static>>) {
        self.0.extend(spans);
    }

    /// Returns how much of `width` remains after the columns in `taken` and their separators.
    pub(super) fn rest(width: usize, taken: &[usize]) -> usize {
        let used: usize =
            taken.iter().filter(|column_width| **column_width > 0).map(|column_width| column_width + 1).sum();
        width.saturating_sub(used)
    }

    pub(super) fn line(self) -> Line<'static> {
        Line::from(self.0)
    }
}

/// Returns the width of a row, excluding the cursor marker.
pub(super) fn width(layout: &Layout) -> usize {
    usize::from(layout.body.width.saturating_sub(MARK_WIDTH))
}

/// Draws the headings, if the screen has room for them.
pub(super) fn headings(frame: &mut Frame<'_>, layout: &Layout, line: &Line<'_>) {
    if layout.has_headings() {
        let area = layout.body;
        let area = Rect {
            x: area.x + MARK_WIDTH.min(area.width),
            width: area.width.saturating_sub(MARK_WIDTH),
            ..area
        };
        put(frame.buffer_mut(), area, 0, line);
    }
}

/// Draws the visible rows by calling `draw_row` with each row's area and index.
pub(super) fn draw(
    model: &Model,
    frame: &mut Frame<'_>,
    layout: &Layout,
    rows: usize,
    empty: &str,
    mut draw_row: impl FnMut(&mut Buffer, Rect, usize),
) {
    let theme = &model.settings.theme;
    let buffer = frame.buffer_mut();
    let area = layout.pane_area();
    if rows == 0 {
        let text = if model.filter().is_empty() { empty } else { "nothing matches the filter" };
        return draw_empty_state(model, buffer, area, text);
    }
    let (at, offset) = model.pane().map_or((0, 0), |pane| (pane.at, pane.offset));
    for (row, index) in (0..area.height).zip(offset..rows) {
        let line = Rect { y: area.y + row, height: 1, ..area };
        let inner = Rect {
            x: line.x + MARK_WIDTH.min(line.width),
            width: line.width.saturating_sub(MARK_WIDTH),
            ..line
        };
        draw_row(buffer, inner, index);
        if index == at {
            let mark = if model.settings.icons { "▸" } else { ">" };
            put(buffer, line, 0, &Line::from(Span::styled(mark, theme.key)));
            buffer.set_style(line, theme.cursor);
        }
    }
}

const HEIGHTS: [&str; 8] = ["▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"];

/// Returns the character for a bar that fills the given number of eighths of a cell.
pub(super) fn eighths(eighths: usize, icons: bool) -> &'static str {
    match (eighths, icons) {
        (0, _) => " ",
        (n, true) => HEIGHTS[n.min(8) - 1],
        (1..4, false) => ".",
        (4..8, false) => ":",
        (_, false) => "#",
    }
}

/// Returns a single-cell glyph for a small count: a bar, or a digit if icons are disabled.
pub(super) fn count_glyph(number: usize, icons: bool) -> &'static str {
    const DIGITS: [&str; 11] = [".", "1", "2", "3", "4", "5", "6", "7", "8", "9", "+"];
    match (number, icons) {
        (0, true) => "·",
        (_, false) => DIGITS[number.min(10)],
        (1..=4, true) => HEIGHTS[number - 1],
        (5..=6, true) => HEIGHTS[4],
        (7..=9, true) => HEIGHTS[5],
        (10..=19, true) => HEIGHTS[6],
        _ => HEIGHTS[7],
    }
}
