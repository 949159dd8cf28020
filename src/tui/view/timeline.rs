//! The timeline of the current incident, the newest line at the bottom.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::cells::{indented, pane, put_lines};
use crate::model::data::LogLine;
use crate::model::detail::Loaded;
use crate::model::{Focus, Model};
use crate::text::paragraphs;
use crate::theme::Theme;

/// All lines, wrapped to a width.
pub(crate) fn lines(model: &Model, width: u16) -> Vec<Line<'static>> {
    let faint = |text: &str| vec![Line::from(Span::styled(format!(" {text}"), model.settings.theme.faint))];
    let Some(incident) = model.current() else { return Vec::new() };
    match model.timelines.get(incident.number) {
        None if model.is_stale() => faint("not known: offline"),
        None | Some(Loaded::Loading) => faint("..."),
        Some(Loaded::Failed(reason)) => {
            vec![Line::from(Span::styled(format!(" cannot show it: {reason}"), model.settings.theme.bad))]
        }
        Some(Loaded::Ready(log)) => {
            let mut lines = Vec::new();
            let mut day = None;
            for line in log {
                let today = model.settings.zoned(line.at).map(|at| at.date());
                if day.is_some_and(|day| day != today) || (day.is_none() && !is_today(model, line)) {
                    let text = today.map(|day| format!(" {day}")).unwrap_or_default();
                    lines.push(Line::from(Span::styled(text, model.settings.theme.faint)));
                }
                day = Some(today);
                lines.extend(entry(model, line, usize::from(width)));
            }
            lines
        }
    }
}

fn is_today(model: &Model, line: &LogLine) -> bool {
    let day = |at| model.settings.zoned(at).map(|at| at.date());
    day(line.at) == day(model.now)
}

/// `12:01:33 what happened`; wrapped lines are indented.
pub(super) fn entry(model: &Model, line: &LogLine, width: usize) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let time = format!(" {} ", model.settings.seconds(line.at));
    let words = paragraphs(&model.full_entry_text(line), width.saturating_sub(time.len() + 1));
    indented(time, theme.faint, words, style(theme, line))
}

/// Failures and changes of the status are highlighted.
pub(super) fn style(theme: &Theme, line: &LogLine) -> Style {
    if line.notification.as_ref().is_some_and(|it| it.status == "failed") {
        return theme.bad;
    }
    match line.kind.as_str() {
        "trigger" => theme.triggered,
        "acknowledge" | "snooze" => theme.acknowledged,
        "resolve" => theme.resolved,
        _ => theme.plain,
    }
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, area: Rect) {
    let title = match model.current() {
        Some(incident) => incident.headline(),
        None => "timeline".to_owned(),
    };
    let buffer = frame.buffer_mut();
    let area = pane(&model.settings, buffer, area, &title, model.focus == Focus::Timeline);
    let lines = lines(model, area.width);
    let last = lines.len().saturating_sub(usize::from(area.height));
    put_lines(buffer, area, &lines[last.saturating_sub(model.timelines.scrolled)..]);
}
