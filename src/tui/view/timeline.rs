//! The timeline of the current incident, with the newest line at the bottom.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::cells::{indented, pane, put_lines, rule};
use crate::model::data::LogLine;
use crate::model::detail::Loaded;
use crate::model::{Focus, Model};
use crate::text::paragraphs;
use crate::theme::Theme;

/// Maximum number of consecutive similar entries that are shown in full. A longer run is folded.
const RUN_MAX: usize = 4;

/// Returns all lines of the timeline, wrapped to `width`.
pub(crate) fn lines(model: &Model, width: u16) -> Vec<Line<'static>> {
    let faint = |text: &str| vec![Line::from(Span::styled(format!(" {text}"), model.settings.theme.faint))];
    let Some(incident) = model.current() else { return Vec::new() };
    match model.timelines.get(incident.number) {
        None if model.is_stale() => faint("unavailable offline"),
        None | Some(Loaded::Loading) => faint("..."),
        Some(Loaded::Failed(reason)) => {
            vec![Line::from(Span::styled(format!(" failed to load: {reason}"), model.settings.theme.bad))]
        }
        Some(Loaded::Ready(log)) => {
            let mut lines = Vec::new();
            let mut day = None;
            let is_unfolded = model.detail.as_ref().is_some_and(|detail| detail.is_unfolded);
            for run in log.chunk_by(|first, second| !is_unfolded && are_alike(first, second)) {
                let line = &run[0];
                let entry_day = model.settings.zoned(line.at).map(|at| at.date());
                if day.is_some_and(|day| day != entry_day) || (day.is_none() && !is_today(model, line)) {
                    let text = entry_day.map(|day| format!(" {day}")).unwrap_or_default();
                    lines.push(Line::from(Span::styled(text, model.settings.theme.faint)));
                }
                day = Some(entry_day);
                lines.extend(folded(model, run, usize::from(width)));
            }
            lines
        }
    }
}

/// Whether two entries can be folded together. Triggers and event rule actions form one group, alert
/// resolutions another, and merges a third.
fn are_alike(first: &LogLine, second: &LogLine) -> bool {
    let is_trigger = |line: &LogLine| matches!(line.kind.as_str(), "trigger" | "event_rule_action");
    let repeats = first.kind == second.kind && matches!(first.kind.as_str(), "alert_resolve" | "merge");
    (is_trigger(first) && is_trigger(second)) || repeats
}

/// Renders a run of similar entries. A long run of alert entries would bury the responders' actions, so it is
/// folded and only its first entry is shown.
fn folded(model: &Model, run: &[LogLine], width: usize) -> Vec<Line<'static>> {
    if run.len() <= RUN_MAX {
        return run.iter().flat_map(|line| entry(model, line, width)).collect();
    }
    let mut lines = entry(model, &run[0], width);
    let until = model.settings.clock(run[run.len() - 1].at, model.now);
    let text = format!("          and {} similar entries until {until}", run.len() - 1);
    lines.push(Line::from(Span::styled(text, model.settings.theme.faint)));
    lines
}

fn is_today(model: &Model, line: &LogLine) -> bool {
    let day = |at| model.settings.zoned(at).map(|at| at.date());
    day(line.at) == day(model.now)
}

/// Renders an entry as its time (`12:01:33`) followed by its text. Wrapped lines are indented.
pub(super) fn entry(model: &Model, line: &LogLine, width: usize) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let time = format!(" {} ", model.settings.seconds(line.at));
    let words = paragraphs(&model.full_entry_text(line), width.saturating_sub(time.len() + 1));
    indented(time, theme.faint, words, style(theme, line))
}

/// Returns the style for an entry, which highlights failures and status changes.
pub(super) fn style(theme: &Theme, line: &LogLine) -> Style {
    if line.notification.as_ref().is_some_and(|notification| notification.status == "failed") {
        return theme.bad;
    }
    match line.kind.as_str() {
        "trigger" => theme.triggered,
        "acknowledge" | "snooze" => theme.acknowledged,
        "resolve" => theme.resolved,
        _ => theme.plain,
    }
}

/// Returns the lines pinned above the timeline: the incident lead, the conference bridge and the latest status
/// update. These lines fill no more than about half of `area`.
fn pinned(model: &Model, area: Rect) -> Vec<Line<'static>> {
    let Some(incident) = model.current() else { return Vec::new() };
    let room = usize::from(area.height / 2);
    let mut lines = super::summary::briefing(
        model,
        incident,
        usize::from(area.width),
        room.saturating_sub(2).clamp(1, 4),
    );
    lines.truncate(room);
    // Without a separator, the first visible timeline line would look like part of the update.
    if !lines.is_empty() {
        lines.push(rule(&model.settings, "timeline", false, usize::from(area.width)));
    }
    lines
}

/// The number of timeline lines that a pane of this size shows.
pub(crate) fn page_height(model: &Model, pane: Rect) -> usize {
    let below_title = Rect { height: pane.height.saturating_sub(1), ..pane };
    usize::from(below_title.height) - pinned(model, below_title).len()
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, area: Rect) {
    let title = match model.current() {
        Some(incident) => incident.headline(),
        None => "timeline".to_owned(),
    };
    let buffer = frame.buffer_mut();
    let area = pane(&model.settings, buffer, area, &title, model.focus == Focus::Timeline);
    let pinned = pinned(model, area);
    put_lines(buffer, area, &pinned);
    let taken = u16::try_from(pinned.len()).unwrap_or(0);
    let area = Rect { y: area.y + taken, height: area.height - taken, ..area };
    let lines = lines(model, area.width);
    let last = lines.len().saturating_sub(usize::from(area.height));
    put_lines(buffer, area, &lines[last.saturating_sub(model.timelines.scrolled)..]);
}
