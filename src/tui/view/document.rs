//! A scrollable box that shows the help or the postmortem draft. The box can grow to fill the screen.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::cells::put_lines;
use super::overlay::{boxed, centered};
use crate::model::Model;
use crate::text::paragraphs;

/// Maximum width of the box. Longer lines are hard to read.
const WIDTH_MAX: u16 = 110;

/// The number of columns inside the box.
pub(super) fn width(model: &Model) -> u16 {
    model.width.saturating_sub(2).min(WIDTH_MAX)
}

/// The number of lines inside the box when it fills the screen.
pub(crate) fn height(model: &Model) -> usize {
    usize::from(model.height.saturating_sub(4)).max(1)
}

/// Renders Markdown source as wrapped lines, with the headings highlighted.
pub(crate) fn lines(model: &Model, markdown: &str) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let mut lines = Vec::new();
    for line in markdown.lines() {
        let style = if line.starts_with('#') { theme.title } else { theme.plain };
        for text in paragraphs(line, usize::from(width(model).saturating_sub(2))) {
            lines.push(Line::from(Span::styled(format!(" {text}"), style)));
        }
    }
    lines
}

pub(super) fn draw(
    model: &Model,
    frame: &mut Frame<'_>,
    title: &str,
    lines: &[Line<'static>],
    offset: usize,
) {
    let offset = offset.min(lines.len().saturating_sub(height(model)));
    let title = if lines.len() > height(model) {
        format!("{title} (lines {} to {} of {})", offset + 1, offset + height(model), lines.len())
    } else {
        title.to_owned()
    };
    let mut area = centered(Rect::new(0, 0, model.width, model.height), width(model), lines.len());
    // Keep the status line visible, because it shows messages such as the path of a saved draft.
    area.y = area.y.min(model.height.saturating_sub(area.height + 2));
    let inner = boxed(model, frame, area, &title);
    put_lines(frame.buffer_mut(), inner, lines.iter().skip(offset));
}
