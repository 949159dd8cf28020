//! Shows who is on call, as a full screen, a line below the header, or a pane below the timeline.

use std::collections::BTreeMap;

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::cells::{pane, put};
use super::layout::Layout;
use crate::model::Model;
use crate::text::{cut, width};

mod bars;
mod chart;
mod schedule;

pub(crate) use bars::view_window;
pub(super) use chart::status_text;

pub(super) fn ids(model: &Model) -> Vec<String> {
    match model.oncall_data.open {
        Some(_) => (0..schedule::lines(model).len()).map(|n| format!("line {n}")).collect(),
        None => chart::all(model).into_iter().map(|row| row.id).collect(),
    }
}

/// Returns the ID of the schedule in the row under the cursor.
pub(crate) fn selected_schedule_id(model: &Model) -> Option<String> {
    chart::all(model).into_iter().nth(model.oncall.at)?.schedule
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    match model.oncall_data.open {
        Some(_) => schedule::draw(model, frame, layout),
        None => chart::draw(model, frame, layout),
    }
}

/// An escalation level and the names of the users on call for it.
type Level = (u64, Vec<String>);

/// Returns the on-call users, grouped by escalation policy and level.
fn by_policy(model: &Model) -> Vec<(String, Vec<Level>)> {
    let mut policies: BTreeMap<&str, BTreeMap<u64, Vec<String>>> = BTreeMap::new();
    for entry in model.team_oncalls() {
        let names = policies.entry(&entry.policy.name).or_default().entry(entry.level).or_default();
        if !names.contains(&entry.user.name) {
            names.push(entry.user.name.clone());
        }
    }
    policies.into_iter().map(|(policy, levels)| (policy.to_owned(), levels.into_iter().collect())).collect()
}

/// Returns the one-line summary, as in `on call  default: ann → bob   database: carol`.
pub(super) fn line(model: &Model, columns: usize) -> Line<'static> {
    let theme = &model.settings.theme;
    let mut spans = vec![Span::styled(" on call  ", theme.faint)];
    if model.data.oncalls.is_empty() {
        let text = if model.data.as_of.is_some() { "nobody" } else { "..." };
        spans.push(Span::styled(text, theme.faint));
    }
    let mut remaining = columns.saturating_sub(10);
    for (policy, levels) in by_policy(model) {
        let names = format_levels(model, &levels);
        let taken = width(&policy) + width(&names) + 5;
        if taken > remaining {
            spans.push(Span::styled(cut(&format!("{policy}: {names}"), remaining), theme.plain));
            break;
        }
        remaining -= taken;
        spans.push(Span::styled(format!("{policy}: "), theme.faint));
        spans.push(Span::styled(format!("{names}   "), theme.plain));
    }
    Line::from(spans)
}

/// Joins the names level by level, as in `ann → bob, carol`.
fn format_levels(model: &Model, levels: &[(u64, Vec<String>)]) -> String {
    let arrow = if model.settings.icons { " → " } else { " > " };
    levels.iter().map(|(_, names)| names.join(", ")).collect::<Vec<_>>().join(arrow)
}

/// Preferred height of the pane in lines.
pub(super) fn side_pane_height(model: &Model) -> usize {
    by_policy(model).len().max(1)
}

pub(super) fn draw_side_pane(model: &Model, frame: &mut Frame<'_>, area: Rect) {
    let theme = &model.settings.theme;
    let buffer = frame.buffer_mut();
    let area = pane(&model.settings, buffer, area, "on call", false);
    for (row, (policy, levels)) in (0..area.height).zip(by_policy(model)) {
        let room = usize::from(area.width).saturating_sub(width(&policy) + 4);
        let text = cut(&format_levels(model, &levels), room);
        let spans = vec![Span::styled(format!(" {policy}: "), theme.faint), Span::styled(text, theme.plain)];
        put(buffer, area, row, &Line::from(spans));
    }
}
