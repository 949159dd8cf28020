//! Dialogs that are drawn as boxes: choosers, the command palette and the help.

use ratatui::Frame;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, BorderType, Clear, Widget as _};

use super::cells::put;
use super::layout::Layout;
use super::{document, help, prompt};
use crate::keys::Action;
use crate::model::action_queue::describe_targets;
use crate::model::detail::Loaded;
use crate::model::form::{Choice, Chooser};
use crate::model::overlay::PaletteEntry;
use crate::model::picker::Picker;
use crate::model::{Model, Overlay};
use crate::text::{fit, width};

const DURATION_HINT: &str = "type a duration, e.g. 45m";

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    match &model.overlay {
        None | Some(Overlay::Filter { .. } | Overlay::Confirm { .. }) => {}
        Some(Overlay::Palette(picker)) => {
            let area = above(layout.body, 80, picker.shown.len().clamp(1, 10));
            let inner = boxed(model, frame, area, "commands");
            list(model, frame, inner, picker, "no matches", |name, entry| palette_label(model, name, entry));
        }
        Some(Overlay::Snooze { targets, picker }) => {
            let area = centered(layout.area, 40, picker.shown.len().max(1) + 1);
            let title = format!("snooze {} for", describe_targets(targets));
            list_with_input(model, frame, area, &title, picker, DURATION_HINT, plain_label);
        }
        Some(Overlay::Override { schedule, picker }) => {
            let area = centered(layout.area, 40, picker.shown.len().max(1) + 1);
            let title = format!("take over {} for", schedule.name);
            list_with_input(model, frame, area, &title, picker, DURATION_HINT, plain_label);
        }
        Some(Overlay::Copy(picker)) => {
            let inner = boxed(model, frame, centered(layout.area, 40, picker.choices.len()), "copy");
            list(model, frame, inner, picker, "no matches", plain_label);
        }
        Some(Overlay::Choose(chooser)) => draw_chooser(model, frame, layout, chooser),
        Some(Overlay::Prompt(open)) => prompt::draw(model, frame, layout, open),
        Some(Overlay::Postmortem { number, markdown, offset }) => {
            let lines = match markdown {
                Loaded::Ready(markdown) => document::lines(model, markdown),
                Loaded::Loading | Loaded::Failed(_) => vec![Line::from(" ...")],
            };
            document::draw(model, frame, &format!("postmortem draft for #{number}"), &lines, *offset);
        }
        Some(Overlay::Help { offset, is_complete }) => {
            let title = if *is_complete { "all keys".to_owned() } else { help::title(model) };
            document::draw(model, frame, &title, &help::lines(model, *is_complete), *offset);
        }
    }
}

fn draw_chooser(model: &Model, frame: &mut Frame<'_>, layout: &Layout, chooser: &Chooser) {
    let area = centered(layout.area, 60, chooser.picker.choices.len().clamp(6, 11) + 1);
    let hint = if chooser.is_loading { "..." } else { "type to filter" };
    let label = |name: &str, choice: &Option<Choice>| {
        let is_marked = choice.as_ref().is_some_and(|choice| chooser.marked.contains(choice));
        format!("{}{name}", if is_marked { "* " } else { "" })
    };
    let mut title = chooser.purpose.title();
    if !chooser.marked.is_empty() {
        title += &format!(" ({} marked)", chooser.marked.len());
    }
    list_with_input(model, frame, area, &title, &chooser.picker, hint, label);
}

fn plain_label<T>(name: &str, _: &T) -> String {
    name.to_owned()
}

/// Returns a palette entry's label. The label includes the key and the description, so that users can discover the
/// key bindings.
fn palette_label(model: &Model, name: &str, entry: &PaletteEntry) -> String {
    let action = match entry {
        PaletteEntry::Perform(action) => Some(*action),
        PaletteEntry::OpenScreen(_) => Action::ALL.iter().copied().find(|action| action.name() == name),
        PaletteEntry::SetTheme(_) | PaletteEntry::SwitchContext(_) => None,
    };
    let Some(action) = action else { return name.to_owned() };
    let key = model.settings.keymap.first(action).unwrap_or_default();
    format!("{name:<19} {key:<7} {}", action.binding().help)
}

/// Returns a centered box whose inner area has the given size, shrunk to fit in `area` if necessary.
pub(super) fn centered(area: Rect, width: u16, height: usize) -> Rect {
    let height =
        u16::try_from(height).unwrap_or(u16::MAX).saturating_add(2).min(area.height.saturating_sub(2));
    let width = width.saturating_add(2).min(area.width);
    Rect { x: area.x + (area.width - width) / 2, y: area.y + (area.height - height) / 2, width, height }
}

/// Returns a box at the bottom left of `area`, just above the input line.
fn above(area: Rect, width: u16, height: usize) -> Rect {
    let height = u16::try_from(height).unwrap_or(u16::MAX).saturating_add(2).min(area.height);
    let width = width.min(area.width);
    Rect { x: area.x, y: area.y + area.height - height, width, height }
}

/// Clears an area and draws a border around it. Returns the inner area.
pub(super) fn boxed(model: &Model, frame: &mut Frame<'_>, area: Rect, title: &str) -> Rect {
    let theme = &model.settings.theme;
    let kind = if model.settings.icons { BorderType::Rounded } else { BorderType::Plain };
    let title = crate::text::cut(title, usize::from(area.width.saturating_sub(4)));
    let block = Block::bordered()
        .border_type(kind)
        .border_style(theme.rule)
        .style(theme.popup)
        .title(Line::from(Span::styled(format!(" {title} "), theme.title)));
    let inner = block.inner(area);
    erase_overlapped_wide_chars(frame.buffer_mut(), area);
    Clear.render(area, frame.buffer_mut());
    block.render(area, frame.buffer_mut());
    inner
}

/// Erases any wide character whose second half is under the box. Otherwise, the terminal would draw that character
/// over the border.
fn erase_overlapped_wide_chars(buffer: &mut Buffer, area: Rect) {
    let Some(x) = area.x.checked_sub(1) else { return };
    for y in area.y..area.bottom() {
        if let Some(cell) = buffer.cell_mut((x, y)).filter(|cell| width(cell.symbol()) > 1) {
            cell.set_symbol(" ");
        }
    }
}

/// Draws a list with an input line above it.
fn list_with_input<T>(
    model: &Model,
    frame: &mut Frame<'_>,
    area: Rect,
    title: &str,
    picker: &Picker<T>,
    hint: &str,
    label: impl Fn(&str, &T) -> String,
) {
    let inner = boxed(model, frame, area, title);
    if inner.is_empty() {
        return;
    }
    let prefix = Span::styled("> ", model.settings.theme.key);
    let value = picker.input.value().to_owned();
    let text = if value.is_empty() {
        Span::styled(hint.to_owned(), model.settings.theme.faint)
    } else {
        Span::raw(value)
    };
    put(frame.buffer_mut(), inner, 0, &Line::from(vec![prefix, text]));
    let column = u16::try_from(picker.input.visual_cursor()).unwrap_or(0).saturating_add(2);
    frame.set_cursor_position((inner.x + column.min(inner.width.saturating_sub(1)), inner.y));
    let below = Rect { y: inner.y + 1, height: inner.height.saturating_sub(1), ..inner };
    let empty_text = if picker.input.value().is_empty() { "" } else { "no matches" };
    list(model, frame, below, picker, empty_text, label);
}

fn list<T>(
    model: &Model,
    frame: &mut Frame<'_>,
    area: Rect,
    picker: &Picker<T>,
    hint: &str,
    label: impl Fn(&str, &T) -> String,
) {
    let theme = &model.settings.theme;
    if picker.shown.is_empty() {
        return put(frame.buffer_mut(), area, 0, &Line::from(Span::styled(format!(" {hint}"), theme.faint)));
    }
    for (row, (is_current, _, (name, value))) in (0..).zip(picker.visible(usize::from(area.height))) {
        let mark = if is_current { "> " } else { "  " };
        let text = fit(&format!("{mark}{}", label(name, value)), usize::from(area.width));
        let style = if is_current { theme.cursor } else { theme.plain };
        put(frame.buffer_mut(), area, row, &Line::from(Span::styled(text, style)));
    }
}
