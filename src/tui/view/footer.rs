//! The footer, which shows the available keys along with either a message or the input line.

use pd_base::text::count_of;
use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};
use ratatui::widgets::{Clear, Widget as _};
use tui_input::Input;

use super::cells::{excerpt, put, put_right};
use super::layout::{Layout, SizeClass};
use crate::keys::{Action, Group};
use crate::model::form::ChoiceKind;
use crate::model::{Model, Overlay, Screen};
use crate::text::{cut, width};

const MESSAGE_LINES_MAX: usize = 4;

/// The keys shown below the details of an open incident, most useful first.
const OPEN_DETAIL_KEYS: &[Action] = &[
    Action::Acknowledge,
    Action::Resolve,
    Action::Update,
    Action::RequestResponders,
    Action::Note,
    Action::Lead,
    Action::Bridge,
    Action::Priority,
    Action::Unfold,
    Action::Snooze,
    Action::Help,
    Action::Quit,
];
const RESOLVED_DETAIL_KEYS: &[Action] =
    &[Action::Postmortem, Action::Note, Action::Update, Action::Unfold, Action::Help, Action::Quit];

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    let small = layout.class == SizeClass::Small;
    let uses_status_line =
        matches!(model.overlay, Some(Overlay::Filter { .. } | Overlay::Palette(_) | Overlay::Confirm { .. }));
    let needs_status_line = model.notice.is_some() || uses_status_line;
    if !small || !needs_status_line {
        let line = keys(model, usize::from(layout.footer.width));
        put(frame.buffer_mut(), layout.footer, 0, &line);
    }
    if !small || needs_status_line {
        status(model, frame, layout.status);
    }
}

fn status(model: &Model, frame: &mut Frame<'_>, area: Rect) {
    let theme = &model.settings.theme;
    match &model.overlay {
        Some(Overlay::Filter { input, problem, .. }) => {
            prompt(model, frame, area, "/", input);
            if let Some(problem) = problem {
                let text = cut(problem, usize::from(area.width) * 2 / 3);
                put_right(frame.buffer_mut(), area, 0, &Line::from(Span::styled(text, theme.bad)));
            }
            return;
        }
        Some(Overlay::Palette(picker)) => return prompt(model, frame, area, ":", &picker.input),
        Some(Overlay::Confirm { operation, targets, repeat_key }) => {
            let repeat_hint = repeat_key.map(|key| format!("{key} or ")).unwrap_or_default();
            let text = format!(
                "{} {repeat_hint}y: yes, n: no",
                operation.question(targets, &model.other_teams(targets))
            );
            return message(frame, area, &text, theme.banner);
        }
        // The position and status describe the screen that the dialog is covering, so skip them.
        Some(_) if model.notice.is_none() => return,
        Some(_) | None => {}
    }
    let position = position_text(model);
    let columns = usize::from(area.width).saturating_sub(width(&position) + 1);
    put_right(frame.buffer_mut(), area, 0, &Line::from(Span::styled(position, theme.faint)));
    if let Some(notice) = &model.notice {
        let style = if notice.is_error { theme.bad } else { theme.good };
        let mark = if notice.is_error { "! " } else { "" };
        let text = format!("{mark}{}", notice.text);
        if width(&text) >= columns {
            Clear.render(area, frame.buffer_mut());
        }
        return message(frame, area, &text, style);
    }
    let text = cut(&format!(" {}", status_text(model)), columns);
    put(frame.buffer_mut(), area, 0, &Line::from(Span::styled(text, theme.faint)));
}

/// Draws a message. A long message expands upward so that its end, which may hold the recipients or a warning, is
/// not cut off.
fn message(frame: &mut Frame<'_>, status: Rect, text: &str, style: Style) {
    let lines_max = MESSAGE_LINES_MAX.min(usize::from(status.y).max(1));
    let lines = excerpt(text, usize::from(status.width).saturating_sub(1), lines_max);
    let extra = u16::try_from(lines.len().saturating_sub(1)).unwrap_or(0);
    let area = Rect { y: status.y - extra, height: status.height + extra, ..status };
    if extra > 0 {
        Clear.render(area, frame.buffer_mut());
    }
    for (row, line) in (0..).zip(lines) {
        put(frame.buffer_mut(), area, row, &Line::from(Span::styled(format!(" {line}"), style)));
    }
}

/// Returns the text shown when there is no message: the filter, selection and sort order.
fn status_text(model: &Model) -> String {
    let mut parts = Vec::new();
    if model.detail.is_some() {
        return String::new();
    }
    if !model.filter().is_empty() {
        parts.push(format!("filter /{}", model.filter().text()));
    }
    parts.extend(super::status_text(model));
    if model.screen == Screen::Incidents {
        if model.list.range.is_some() {
            parts.push("range".to_owned());
        }
        if !model.list.selected.is_empty() {
            parts.push(format!("{} selected", model.list.selected.len()));
        }
        if let Some(hidden) = &model.list.frozen {
            parts.push(format!("frozen: {} new, {} changed", hidden.added.len(), hidden.changed.len()));
        }
        parts.push(format!("sorted by {}", model.list.sort.as_str()));
        let hidden = model.data.counts.open().saturating_sub(model.team_counts().open());
        if hidden > 0 {
            parts.push(format!("{hidden} open outside this team"));
        }
        if model.list.only_mine {
            parts.push("only mine".to_owned());
        }
        if model.list.show_resolved {
            parts.push("including resolved".to_owned());
        }
    }
    if !model.actions.queue.is_empty() {
        parts.push(format!("{} in progress", count_of(model.actions.queue.len(), "action")));
    }
    parts.join("  ·  ")
}

/// Returns the cursor or scroll position, as in `3/30`.
fn position_text(model: &Model) -> String {
    if let Some(detail) = &model.detail {
        let body = super::layout::of(model).body;
        let lines = super::detail::lines(model, body.width).len();
        let last = (detail.offset + usize::from(body.height)).min(lines);
        return format!("lines {} to {last} of {lines} ", detail.offset + 1);
    }
    let (at, rows) = match model.pane() {
        Some(pane) => (pane.at, super::rows(model)),
        None => (model.list.at, model.list.rows.len()),
    };
    if rows == 0 { String::new() } else { format!("{}/{rows} ", at + 1) }
}

/// Draws the input line and its cursor.
fn prompt(model: &Model, frame: &mut Frame<'_>, area: Rect, prefix: &str, input: &Input) {
    let room = usize::from(area.width).saturating_sub(width(prefix) + 2);
    let scroll = input.visual_scroll(room.max(1));
    let text: String = input.value().chars().skip(scroll).collect();
    let spans = vec![Span::styled(format!(" {prefix}"), model.settings.theme.key), Span::raw(text)];
    put(frame.buffer_mut(), area, 0, &Line::from(spans));
    let column = input.visual_cursor().saturating_sub(scroll) + width(prefix) + 1;
    let x = area.x + u16::try_from(column).unwrap_or(0).min(area.width.saturating_sub(1));
    frame.set_cursor_position((x, area.y));
}

/// Returns as many key hints as fit. Unless a dialog is open, the hints for help and quit are always included.
fn keys(model: &Model, columns: usize) -> Line<'static> {
    let pairs = match &model.overlay {
        None => actions(model),
        Some(overlay) => overlay_keys(model, overlay),
    };
    let theme = &model.settings.theme;
    let pinned_count: usize = if model.overlay.is_some() { 0 } else { 2 };
    let length = |(key, label): &(String, String)| width(key) + width(label) + 3;
    let pinned_width: usize = pairs.iter().rev().take(pinned_count).map(length).sum();
    let mut spans = vec![Span::raw(" ")];
    let mut remaining = columns.saturating_sub(pinned_width + 1);
    for (n, pair) in pairs.iter().enumerate() {
        let is_pinned = n + pinned_count >= pairs.len();
        if !is_pinned {
            if length(pair) > remaining {
                remaining = 0;
                continue;
            }
            remaining -= length(pair);
        }
        spans.push(Span::styled(pair.0.clone(), theme.key));
        spans.push(Span::styled(format!(" {}  ", pair.1), theme.faint));
    }
    Line::from(spans)
}

fn actions(model: &Model) -> Vec<(String, String)> {
    let on_incidents = model.screen == Screen::Incidents;
    let on_list = model.detail.is_none();
    let can_act = on_incidents && model.read_only().is_none();
    let is_available = |action: Action| match action.binding().group {
        Group::Act | Group::Coordinate => can_act,
        Group::OnCall => model.read_only().is_none() && matches!(model.screen, Screen::Oncall | Screen::Me),
        Group::View if action == Action::Unfold => !on_list,
        Group::Select => can_act && on_list,
        Group::View if action == Action::Filter => on_list,
        // The detail view has no rows to open, sort or freeze.
        Group::View if matches!(action, Action::Open | Action::Sort | Action::Freeze) => {
            on_incidents && on_list
        }
        Group::View => on_incidents,
        Group::Screen | Group::Move | Group::Program => true,
    };
    let pair = |action: &Action| {
        let short =
            Some(action.binding().short).filter(|short| !short.is_empty() && is_available(*action))?;
        Some((model.settings.keymap.first(*action)?, short.to_owned()))
    };
    let offered = match model.current() {
        Some(incident) if !on_list && incident.status.is_open() => OPEN_DETAIL_KEYS,
        Some(_) if !on_list => RESOLVED_DETAIL_KEYS,
        Some(_) | None => Action::ALL,
    };
    let mut pairs: Vec<_> = offered.iter().filter_map(pair).collect();
    if model.detail.is_none() {
        pairs.splice(0..0, crate::screen_keys::footer(model.screen, &model.settings.keymap));
    }
    if model.detail.is_some() || model.screen != Screen::Incidents {
        pairs.insert(0, ("esc".to_owned(), "back".to_owned()));
    }
    pairs
}

fn overlay_keys(model: &Model, overlay: &Overlay) -> Vec<(String, String)> {
    let remappable: &[(Action, &str)] = match overlay {
        Overlay::Postmortem { .. } => &[(Action::Postmortem, "save to a file"), (Action::Copy, "copy")],
        Overlay::Help { is_complete: false, .. } => &[(Action::Help, "all keys and filters")],
        _ => &[],
    };
    let remappable = remappable
        .iter()
        .filter_map(|(action, label)| Some((model.settings.keymap.first(*action)?, (*label).to_owned())));
    remappable
        .chain(fixed_keys(overlay).iter().map(|(key, label)| ((*key).to_owned(), (*label).to_owned())))
        .collect()
}

/// Returns the hints for a dialog's fixed keys, which the user cannot remap.
fn fixed_keys(overlay: &Overlay) -> &'static [(&'static str, &'static str)] {
    match overlay {
        Overlay::Filter { .. } => {
            &[("enter", "apply"), ("esc", "cancel"), ("!", "not"), ("-f", "fuzzy"), ("-l", "key=value")]
        }
        Overlay::Palette(_) => &[("enter", "run"), ("tab", "complete"), ("esc", "back")],
        Overlay::Choose(chooser) if chooser.purpose.allows_several(ChoiceKind::User) => {
            &[("enter", "choose"), ("tab", "mark several"), ("esc", "cancel")]
        }
        Overlay::Choose(_) => &[("enter", "choose"), ("esc", "cancel")],
        Overlay::Prompt(_) => &[("enter", "submit"), ("ctrl-u", "clear"), ("esc", "cancel")],
        Overlay::Override { .. } => &[("enter", "take over"), ("esc", "cancel")],
        Overlay::Snooze { .. } => &[("enter", "snooze"), ("esc", "back")],
        Overlay::Copy(_) => &[("enter", "copy"), ("first letter", "shortcut"), ("esc", "back")],
        Overlay::Confirm { .. } => &[("y", "yes"), ("n", "no")],
        Overlay::Help { .. } | Overlay::Postmortem { .. } => &[("j k", "scroll"), ("esc", "back")],
    }
}
