//! Helpers for drawing: symbols, spans, lines in the buffer.

use std::num::NonZeroU16;

use pd_base::triage::DEFAULT_PRIORITY;
use ratatui::buffer::{Buffer, CellDiffOption, CellWidth as _};
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use crate::keys::Action;
use crate::model::{Incident, Model, Settings, Status};
use crate::text::{cut, fit, paragraphs, width, wrap};
use crate::theme::Theme;

/// Draws a line on a row of an area, cut to its width.
pub(super) fn put(buffer: &mut Buffer, area: Rect, row: u16, line: &Line<'_>) {
    if row < area.height {
        buffer.set_line(area.x, area.y + row, line, area.width);
    }
}

/// Draws as many lines as fit into an area.
pub(super) fn put_lines<'a>(
    buffer: &mut Buffer,
    area: Rect,
    lines: impl IntoIterator<Item = &'a Line<'static>>,
) {
    for (row, line) in (0..area.height).zip(lines) {
        put(buffer, area, row, line);
    }
}

/// Turns the text on a row into a hyperlink.
///
/// Cells are drawn in any order, so each one contains a complete link.
pub(super) fn link(buffer: &mut Buffer, row: Rect, url: &str) {
    let safe = url.starts_with("https://") || url.starts_with("http://");
    if !safe || !url.bytes().all(|byte| byte.is_ascii_graphic()) {
        return;
    }
    for x in row.left()..row.right() {
        let Some(cell) = buffer.cell_mut((x, row.y)) else { continue };
        let Some(width) = NonZeroU16::new(cell.cell_width()) else { continue };
        let text = format!("\x1b]8;;{url}\x1b\\{}\x1b]8;;\x1b\\", cell.symbol());
        cell.set_symbol(&text).set_diff_option(CellDiffOption::ForcedWidth(width));
    }
}

/// Draws a line at the right end of a row.
pub(super) fn put_right(buffer: &mut Buffer, area: Rect, row: u16, line: &Line<'_>) {
    let width = u16::try_from(line.width()).unwrap_or(u16::MAX).min(area.width);
    put(buffer, Rect { x: area.x + area.width - width, width, ..area }, row, line);
}

/// The symbol of a status; its letter stands beside it.
pub(super) fn status_glyph(status: Status, icons: bool) -> &'static str {
    match (status, icons) {
        (Status::Triggered, true) => "●",
        (Status::Acknowledged, true) => "◐",
        (Status::Snoozed, true) => "◔",
        (Status::Held, true) => "◌",
        (Status::Resolved, true) => "✓",
        (Status::Triggered, false) => "!",
        (Status::Acknowledged, false) => "~",
        (Status::Snoozed, false) => "z",
        (Status::Held, false) => "-",
        (Status::Resolved, false) => "+",
    }
}

pub(super) fn status_style(theme: &Theme, status: Status) -> Style {
    match status {
        Status::Triggered => theme.triggered,
        Status::Acknowledged | Status::Snoozed => theme.acknowledged,
        Status::Held => theme.held,
        Status::Resolved => theme.resolved,
    }
}

/// `●T`
pub(super) fn status(settings: &Settings, status: Status) -> Span<'static> {
    let text = format!("{}{}", status_glyph(status, settings.icons), status.letter());
    Span::styled(text, status_style(&settings.theme, status))
}

/// `●T ▲ P1! `: the status, the urgency and the priority.
pub(super) fn marks(settings: &Settings, incident: &Incident) -> Vec<Span<'static>> {
    let theme = &settings.theme;
    let mut status = status(settings, incident.status);
    // If every triggered incident were red, none would stand out.
    let is_minor =
        incident.priority_level.map_or(!incident.is_high_urgency, |level| level >= DEFAULT_PRIORITY);
    if is_minor && incident.status == Status::Triggered {
        status.style = theme.plain;
    }
    // No letter, because `H` is the status "held".
    let urgency = match (incident.is_high_urgency, settings.icons) {
        (true, true) => Span::styled("▲", theme.plain),
        (true, false) => Span::styled("^", theme.plain),
        (false, true) => Span::styled("▽", theme.low),
        (false, false) => Span::styled("v", theme.low),
    };
    vec![status, Span::raw(" "), urgency, Span::raw(" "), priority(theme, incident), Span::raw(" ")]
}

/// Three columns wide. A P1 has its own mark, so that it also stands out without color.
pub(super) fn priority(theme: &Theme, incident: &Incident) -> Span<'static> {
    let Some(level) = incident.priority_level else {
        return Span::styled(fit(incident.priority.as_deref().unwrap_or("-"), 3), theme.faint);
    };
    if !incident.status.is_open() {
        return Span::styled(format!("P{level} "), theme.faint);
    }
    let style = theme.priorities[usize::from(level.clamp(1, 5)) - 1];
    Span::styled(format!("P{level}{}", if incident.is_p1() { '!' } else { ' ' }), style)
}

/// `x to unfold`, or the palette command if the action has no key.
pub(super) fn key_hint(settings: &Settings, action: Action, effect: &str) -> String {
    let key = settings.keymap.first(action).unwrap_or_else(|| format!(":{}", action.name()));
    format!("{key} {effect}")
}

/// `text` wrapped to at most `lines_max` lines; `…` marks a cut.
pub(super) fn excerpt(text: &str, columns: usize, lines_max: usize) -> Vec<String> {
    let mut lines = paragraphs(text, columns);
    if lines.len() > lines_max {
        lines.truncate(lines_max);
        if let Some(last) = lines.last_mut() {
            *last = cut(&format!("{last}…"), columns);
        }
    }
    lines
}

/// Shows that something is in progress: turns every second.
pub(super) fn spinner(second: i64, icons: bool) -> &'static str {
    let turns = if icons { ["◜", "◝", "◞", "◟"] } else { ["|", "/", "-", "\\"] };
    turns[usize::try_from(second.rem_euclid(4)).unwrap_or(0)]
}

/// `── title ─────`
pub(super) fn rule(settings: &Settings, title: &str, focused: bool, columns: usize) -> Line<'static> {
    let theme = &settings.theme;
    let dash = if settings.icons { "─" } else { "-" };
    let title = cut(title, columns.saturating_sub(5));
    let used = 4 + width(&title);
    Line::from(vec![
        Span::styled(format!("{dash}{dash} "), theme.rule),
        Span::styled(title, if focused { theme.title } else { theme.faint }),
        Span::styled(format!(" {}", dash.repeat(columns.saturating_sub(used))), theme.rule),
    ])
}

/// Draws the title of a pane, and a line between it and what is left of it; returns the area below the title.
pub(super) fn pane(settings: &Settings, buffer: &mut Buffer, area: Rect, title: &str, focused: bool) -> Rect {
    if area.x > 0 {
        let bar = Line::from(Span::styled(if settings.icons { "│" } else { "|" }, settings.theme.rule));
        put_lines(buffer, Rect { x: area.x - 1, width: 1, ..area }, std::iter::repeat(&bar));
    }
    put(buffer, area, 0, &rule(settings, title, focused, usize::from(area.width)));
    Rect { y: area.y + 1, height: area.height.saturating_sub(1), ..area }
}

/// Lines of text after `before`: continued ones are indented.
pub(super) fn indented(before: String, faint: Style, texts: Vec<String>, style: Style) -> Vec<Line<'static>> {
    let indent = " ".repeat(width(&before));
    let befores = std::iter::once(before).chain(std::iter::repeat(indent));
    let lines = befores.zip(texts);
    lines.map(|(before, text)| vec![Span::styled(before, faint), Span::styled(text, style)].into()).collect()
}

/// Says why a screen is empty.
pub(super) fn draw_empty_state(model: &Model, buffer: &mut Buffer, area: Rect, text: &str) {
    let lines = wrap(text, usize::from(area.width.saturating_sub(4))).into_iter();
    let lines = lines.map(|text| Line::from(Span::styled(format!("  {text}"), model.settings.theme.faint)));
    put_lines(buffer, area, &lines.collect::<Vec<_>>());
}
