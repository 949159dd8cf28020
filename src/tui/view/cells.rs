//! Drawing helpers for symbols, spans and lines.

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

/// Draws a line on one row of an area, truncated to the area's width.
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
/// Cells can be drawn in any order, so each cell carries a complete hyperlink escape sequence.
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

/// Returns the icon for a status, which is shown next to its letter.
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

/// Returns the status icon and letter, as in `●T`.
pub(super) fn status(settings: &Settings, status: Status) -> Span<'static> {
    let text = format!("{}{}", status_glyph(status, settings.icons), status.letter());
    Span::styled(text, status_style(&settings.theme, status))
}

/// Returns the status, urgency and priority markers, as in `●T ▲ P1! `.
pub(super) fn marks(settings: &Settings, incident: &Incident) -> Vec<Span<'static>> {
    let theme = &settings.theme;
    let mut status = status(settings, incident.status);
    // Do not color minor incidents. If every triggered incident were red, the important ones would not stand out.
    let is_minor =
        incident.priority_level.map_or(!incident.is_high_urgency, |level| level >= DEFAULT_PRIORITY);
    if is_minor && incident.status == Status::Triggered {
        status.style = theme.plain;
    }
    // Urgency has no letter, because `H` already stands for the "held" status.
    let urgency = match (incident.is_high_urgency, settings.icons) {
        (true, true) => Span::styled("▲", theme.plain),
        (true, false) => Span::styled("^", theme.plain),
        (false, true) => Span::styled("▽", theme.low),
        (false, false) => Span::styled("v", theme.low),
    };
    vec![status, Span::raw(" "), urgency, Span::raw(" "), priority(theme, incident), Span::raw(" ")]
}

/// Returns the priority marker, which is three columns wide. P1 gets an extra `!`, so that it stands out even
/// without color.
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

/// Returns a hint such as `x to unfold`. If the action has no key, the hint names its palette command instead.
pub(super) fn key_hint(settings: &Settings, action: Action, effect: &str) -> String {
    let key = settings.keymap.first(action).unwrap_or_else(|| format!(":{}", action.name()));
    format!("{key} {effect}")
}

/// Wraps `text` to at most `lines_max` lines, ending with `…` if it was truncated.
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

/// Returns the current frame of the progress spinner, which advances every second.
pub(super) fn spinner(second: i64, icons: bool) -> &'static str {
    let frames = if icons { ["◜", "◝", "◞", "◟"] } else { ["|", "/", "-", "\\"] };
    frames[usize::try_from(second.rem_euclid(4)).unwrap_or(0)]
}

/// Returns a horizontal rule with a title: `── title ─────`.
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

/// Draws a pane's title and the divider on its left. Returns the area below the title.
pub(super) fn pane(settings: &Settings, buffer: &mut Buffer, area: Rect, title: &str, focused: bool) -> Rect {
    if area.x > 0 {
        let bar = Line::from(Span::styled(if settings.icons { "│" } else { "|" }, settings.theme.rule));
        put_lines(buffer, Rect { x: area.x - 1, width: 1, ..area }, std::iter::repeat(&bar));
    }
    put(buffer, area, 0, &rule(settings, title, focused, usize::from(area.width)));
    Rect { y: area.y + 1, height: area.height.saturating_sub(1), ..area }
}

/// Puts `prefix` before the first line and indents the remaining lines to match.
pub(super) fn indented(
    prefix: String,
    prefix_style: Style,
    texts: Vec<String>,
    style: Style,
) -> Vec<Line<'static>> {
    let indent = " ".repeat(width(&prefix));
    let prefixes = std::iter::once(prefix).chain(std::iter::repeat(indent));
    let lines = prefixes.zip(texts);
    lines
        .map(|(prefix, text)| vec![Span::styled(prefix, prefix_style), Span::styled(text, style)].into())
        .collect()
}

/// Draws a message that explains why a screen is empty.
pub(super) fn draw_empty_state(model: &Model, buffer: &mut Buffer, area: Rect, text: &str) {
    let lines = wrap(text, usize::from(area.width.saturating_sub(4))).into_iter();
    let lines = lines.map(|text| Line::from(Span::styled(format!("  {text}"), model.settings.theme.faint)));
    put_lines(buffer, area, &lines.collect::<Vec<_>>());
}
