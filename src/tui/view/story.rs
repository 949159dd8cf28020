//! The demo's story: a running narration shown next to the incident list, with the newest line at the bottom.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::Line;

use super::cells::{indented, pane, put_lines};
use crate::model::Model;
use crate::text::wrap;

/// Returns the preferred height for the given width, or 0 if there is no story.
pub(super) fn rows(model: &Model, width: u16) -> usize {
    if model.story.is_empty() { 0 } else { lines(model, width).len() + 1 }
}

/// Renders the story as lines such as `0:28 bob acknowledges the payments`. Wrapped lines are indented.
fn lines(model: &Model, width: u16) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let last = model.story.len().saturating_sub(1);
    let mut lines = Vec::new();
    for (index, beat) in model.story.iter().enumerate() {
        let time = format!(" {}:{:02} ", beat.second / 60, beat.second % 60);
        let style = if index == last { theme.plain } else { theme.faint };
        let text_width = usize::from(width).saturating_sub(time.len() + 1);
        lines.extend(indented(time, theme.faint, wrap(&beat.text, text_width), style));
    }
    lines
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, area: Rect) {
    let buffer = frame.buffer_mut();
    let area = pane(&model.settings, buffer, area, "activity", false);
    let lines = lines(model, area.width);
    let first = lines.len().saturating_sub(usize::from(area.height));
    put_lines(buffer, area, &lines[first..]);
}
