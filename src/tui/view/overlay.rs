//! Dialogues that are drawn as boxes: choices, the palette, the help.

use ratatui::Frame;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, BorderType, Clear, Widget as _};

use super::cells::{put, put_lines};
use super::help;
use super::layout::Layout;
use crate::model::action_queue::describe_targets;
use crate::model::overlay::Assignee;
use crate::model::picker::Picker;
use crate::model::{Model, Overlay};
use crate::text::{fit, width};

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    match &model.overlay {
        None | Some(Overlay::Filter { .. } | Overlay::Confirm { .. }) => {}
        Some(Overlay::Palette(picker)) => {
            let area = above(layout.body, 40, picker.shown.len().min(10));
            choices(model, frame, area, "go to, or do", picker, |_| false);
        }
        Some(Overlay::Snooze { targets, picker }) => {
            let area = centre(layout.area, 40, picker.shown.len().max(1) + 1);
            let title = format!("snooze {} for", describe_targets(targets));
            typed(model, frame, area, &title, picker, "type a span, such as 45m", |_| false);
        }
        Some(Overlay::Copy(picker)) => {
            let area = centre(layout.area, 40, picker.choices.len());
            choices(model, frame, area, "copy its", picker, |_| false);
        }
        Some(Overlay::Assign { targets, picker, chosen, asking }) => {
            let area = centre(layout.area, 50, 12);
            let title = format!("assign {} to", describe_targets(targets));
            let hint = if *asking { "..." } else { "type a name" };
            let marked = |it: &Assignee| matches!(it, Assignee::User(user) if chosen.contains(user));
            typed(model, frame, area, &title, picker, hint, marked);
        }
        Some(Overlay::Help { offset }) => {
            let lines = help::lines(model);
            let area = centre(layout.area, 90, lines.len());
            let inner = boxed(model, frame, area, "keys");
            put_lines(frame.buffer_mut(), inner, lines.iter().skip(*offset));
        }
    }
}

/// A centred area of this size without borders, or as large as possible.
fn centre(area: Rect, width: u16, height: usize) -> Rect {
    let height =
        u16::try_from(height).unwrap_or(u16::MAX).saturating_add(2).min(area.height.saturating_sub(2));
    let width = width.saturating_add(2).min(area.width);
    Rect { x: area.x + (area.width - width) / 2, y: area.y + (area.height - height) / 2, width, height }
}

/// An area at the bottom left, above the input.
fn above(area: Rect, width: u16, height: usize) -> Rect {
    let height = u16::try_from(height).unwrap_or(u16::MAX).saturating_add(2).min(area.height);
    let width = width.min(area.width);
    Rect { x: area.x, y: area.y + area.height - height, width, height }
}

/// Clears an area and draws a border; returns the inner area.
fn boxed(model: &Model, frame: &mut Frame<'_>, area: Rect, title: &str) -> Rect {
    let theme = &model.settings.theme;
    let kind = if model.settings.icons { BorderType::Rounded } else { BorderType::Plain };
    let title = crate::text::cut(title, usize::from(area.width.saturating_sub(4)));
    let block = Block::bordered()
        .border_type(kind)
        .border_style(theme.rule)
        .style(theme.popup)
        .title(Line::from(Span::styled(format!(" {title} "), theme.title)));
    let inner = block.inner(area);
    spare_wide(frame.buffer_mut(), area);
    Clear.render(area, frame.buffer_mut());
    block.render(area, frame.buffer_mut());
    inner
}

/// Removes wide characters of which the box would cover the second half: a terminal would draw them over the border.
fn spare_wide(buffer: &mut Buffer, area: Rect) {
    let Some(x) = area.x.checked_sub(1) else { return };
    for y in area.y..area.bottom() {
        if let Some(cell) = buffer.cell_mut((x, y)).filter(|cell| width(cell.symbol()) > 1) {
            cell.set_symbol(" ");
        }
    }
}

fn choices<T>(
    model: &Model,
    frame: &mut Frame<'_>,
    area: Rect,
    title: &str,
    picker: &Picker<T>,
    marked: impl Fn(&T) -> bool,
) {
    let inner = boxed(model, frame, area, title);
    list(model, frame, inner, picker, "nothing is called that", marked);
}

/// A list with an input line above.
fn typed<T>(
    model: &Model,
    frame: &mut Frame<'_>,
    area: Rect,
    title: &str,
    picker: &Picker<T>,
    hint: &str,
    marked: impl Fn(&T) -> bool,
) {
    let inner = boxed(model, frame, area, title);
    if inner.is_empty() {
        return;
    }
    let sign = Span::styled("> ", model.settings.theme.key);
    let value = picker.input.value().to_owned();
    let text = if value.is_empty() {
        Span::styled(hint.to_owned(), model.settings.theme.faint)
    } else {
        Span::raw(value)
    };
    put(frame.buffer_mut(), inner, 0, &Line::from(vec![sign, text]));
    let column = u16::try_from(picker.input.visual_cursor()).unwrap_or(0).saturating_add(2);
    frame.set_cursor_position((inner.x + column.min(inner.width.saturating_sub(1)), inner.y));
    let below = Rect { y: inner.y + 1, height: inner.height.saturating_sub(1), ..inner };
    let none = if picker.input.value().is_empty() { "" } else { "nothing is called that" };
    list(model, frame, below, picker, none, marked);
}

fn list<T>(
    model: &Model,
    frame: &mut Frame<'_>,
    area: Rect,
    picker: &Picker<T>,
    hint: &str,
    marked: impl Fn(&T) -> bool,
) {
    let theme = &model.settings.theme;
    if picker.shown.is_empty() {
        return put(frame.buffer_mut(), area, 0, &Line::from(Span::styled(format!(" {hint}"), theme.faint)));
    }
    for (row, (here, _, (name, what))) in (0..).zip(picker.visible(usize::from(area.height))) {
        let mark = if here { "> " } else { "  " };
        let chosen = if marked(what) { "* " } else { "" };
        let text = fit(&format!("{mark}{chosen}{name}"), usize::from(area.width));
        let style = if here { theme.cursor } else { theme.plain };
        put(frame.buffer_mut(), area, row, &Line::from(Span::styled(text, style)));
    }
}
