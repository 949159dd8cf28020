//! A text input box. The text wraps, so that a whole status update can be read before it is sent.

use ratatui::Frame;
use ratatui::text::{Line, Span};

use super::cells::{excerpt, put_lines};
use super::layout::Layout;
use super::overlay::{boxed, centered};
use crate::model::Model;
use crate::model::form::Prompt;
use crate::text::{clean, width};

const WIDTH: u16 = 72;
const HINT_LINES_MAX: usize = 5;

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout, prompt: &Prompt) {
    let theme = &model.settings.theme;
    let columns = usize::from(WIDTH.min(layout.area.width.saturating_sub(2)).saturating_sub(4)).max(1);
    let (remark, style) = match &prompt.problem {
        Some(problem) => (clean(problem), theme.bad),
        None if prompt.is_hint_a_warning => (prompt.hint.clone(), theme.acknowledged),
        None => (prompt.hint.clone(), theme.faint),
    };
    let mut lines = Vec::new();
    if !remark.is_empty() {
        for text in excerpt(&remark, columns + 2, HINT_LINES_MAX) {
            lines.push(Line::from(Span::styled(format!(" {text}"), style)));
        }
    }
    let rows = split_into_rows(&clean(prompt.input.value()), columns);
    let (row, column) = locate(&rows, prompt.input.cursor());
    let cursor_line = lines.len() + row;
    for (index, text) in rows.into_iter().enumerate() {
        let prefix = if index == 0 { " > " } else { "   " };
        lines.push(Line::from(vec![Span::styled(prefix, theme.key), Span::raw(text)]));
    }
    let inner = boxed(model, frame, centered(layout.area, WIDTH, lines.len()), &prompt.purpose.title());
    if inner.is_empty() {
        return;
    }
    let first = (cursor_line + 1).saturating_sub(usize::from(inner.height));
    put_lines(frame.buffer_mut(), inner, &lines[first..]);
    let x = u16::try_from(column + 3).unwrap_or(u16::MAX).min(inner.width - 1);
    frame.set_cursor_position((inner.x + x, inner.y + u16::try_from(cursor_line - first).unwrap_or(0)));
}

/// Wraps `text`, breaking after spaces where possible. Unlike `text::wrap`, this keeps every character, so a cursor
/// offset can be mapped to a row and column.
fn split_into_rows(text: &str, columns: usize) -> Vec<String> {
    let mut rows = Vec::new();
    let mut row = String::new();
    for character in text.chars() {
        if width(&row) + width(character.encode_utf8(&mut [0; 4])) > columns {
            let carried = row.rfind(' ').map(|space| row.split_off(space + 1)).unwrap_or_default();
            rows.push(std::mem::replace(&mut row, carried));
        }
        row.push(character);
    }
    rows.push(row);
    rows
}

/// Converts a cursor offset, in characters, to a row and column.
fn locate(rows: &[String], mut characters: usize) -> (usize, usize) {
    for (index, row) in rows.iter().enumerate() {
        let length = row.chars().count();
        if characters < length || index + 1 == rows.len() {
            return (index, width(&row.chars().take(characters).collect::<String>()));
        }
        characters -= length;
    }
    (0, 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_follows_wrapped_text() {
        let rows = split_into_rows("roll back 漢字 now", 8);
        assert_eq!(rows, ["roll ", "back ", "漢字 now"]);
        assert_eq!([0, 5, 11, 16].map(|cursor| locate(&rows, cursor)), [(0, 0), (1, 0), (2, 2), (2, 8)]);
    }
}
