//! The header. It shows the server, the incident counts, the connection state and any banners.

use std::ops::RangeInclusive;

use pd_base::text::count_of;
use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::cells::{put, put_right, status_glyph, status_style};
use super::layout::{Layout, SizeClass};
use crate::keys::{Action, Group};
use crate::model::{ConnectionState, Model, Screen, Status};
use crate::text::{clean, cut, stopwatch};

/// Minimum width at which the screen tabs are shown.
const TABS_WIDTH_MIN: u16 = 120;
const SPARK_COLUMNS: RangeInclusive<usize> = 8..=20;
/// How long a connection attempt may take, in seconds, before a banner is shown.
const CONNECTING_BANNER_DELAY_SECS: u64 = 2;

/// Returns the banners for important conditions, one per line.
pub(super) fn banners(model: &Model) -> Vec<String> {
    let connection_banner = match &model.connection {
        ConnectionState::Live => None,
        ConnectionState::Connecting { since }
            if model.now.since(*since).as_secs() < CONNECTING_BANNER_DELAY_SECS =>
        {
            None
        }
        ConnectionState::Connecting { .. } => Some(format!("connecting to {}", model.settings.server)),
        ConnectionState::Offline { since, retry_at, reason } => {
            Some(offline(model, *since, *retry_at, reason))
        }
        ConnectionState::TokenRejected { reason } => Some(format!(
            "token rejected ({}): set a new one in PD_TOKEN or with `pd context add`, then restart",
            clean(reason)
        )),
    };
    let read_only = model.read_only().map(|why| format!("{why}: actions are disabled"));
    let unreached = model.data.counts.unreached;
    let unreached = (unreached > 0)
        .then(|| format!("nobody has been reached for {}: see `pd status`", count_of(unreached, "incident")));
    connection_banner.into_iter().chain(read_only).chain(unreached).collect()
}

fn offline(
    model: &Model,
    since: pd_base::time::Timestamp,
    retry_at: pd_base::time::Timestamp,
    reason: &str,
) -> String {
    let downtime = stopwatch(model.now.since(since).as_secs());
    let retry = retry_at.since(model.now).as_secs();
    let retry = if retry == 0 { "connecting".to_owned() } else { format!("retry in {retry} s") };
    let freshness = match model.data.as_of {
        Some(at) => format!("data as of {}", model.settings.clock(at, model.now)),
        None => "no data yet".to_owned(),
    };
    let waiting = model.actions.queue.len();
    let waiting =
        if waiting == 0 { String::new() } else { format!(", {} queued", count_of(waiting, "action")) };
    format!("offline {downtime}, {retry}, {freshness}{waiting}: {reason}")
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    let buffer = frame.buffer_mut();
    let mut left = Line::from(vec![badge(model, layout), Span::raw(" ")]);
    if let Some(team) = &model.list.team {
        let label = cut(&format!("team {}", team.name), usize::from(layout.area.width) / 4);
        left.spans.push(Span::styled(format!("{label}  "), model.settings.theme.title));
    }
    left.spans.extend(counts(model));
    let columns = usize::from(layout.area.width);
    let tabs = Line::from(tabs(model));
    let has_tabs = layout.area.width >= TABS_WIDTH_MIN
        && left.width() + tabs.width() + connection(model, layout.class).width() < columns;
    let mut right = connection(model, layout.class);
    if has_tabs {
        left.spans.extend(tabs.spans);
    } else if model.screen != Screen::Incidents {
        right.spans.insert(0, Span::styled(format!("{}  ", model.screen.name()), model.settings.theme.title));
    }
    // The "me" screen already shows the user's on-call status in full.
    if layout.oncall.is_none() && model.screen != Screen::Me {
        let room = columns.saturating_sub(left.width() + right.width() + 2);
        right.spans.splice(0..0, own_oncall_status(model, room).spans);
    }
    // The sparkline uses the remaining space, with two spaces of padding on each side.
    let room = columns.saturating_sub(left.width() + right.width() + 4).min(*SPARK_COLUMNS.end());
    if layout.area.width >= 100
        && SPARK_COLUMNS.contains(&room)
        && let Some(spark) = super::rate::sparkline(model, room)
    {
        right.spans.splice(0..0, spark.spans.into_iter().chain([Span::raw("  ")]));
    }
    put(buffer, layout.header, 0, &left);
    if layout.area.width >= 40 {
        put_right(buffer, layout.header, 0, &right);
    }
    let theme = &model.settings.theme;
    for (row, text) in banners(model).into_iter().enumerate() {
        let Ok(row) = u16::try_from(row) else { break };
        if row < layout.banner.height {
            let area = Rect { y: layout.banner.y + row, height: 1, ..layout.banner };
            buffer.set_style(area, theme.banner);
            let text = cut(&text, usize::from(area.width.saturating_sub(2)));
            put(buffer, area, 0, &Line::from(Span::styled(format!(" {text}"), theme.banner)));
        }
    }
    if let Some(area) = layout.oncall {
        let width = usize::from(area.width);
        let everyone = super::oncall::line(model, width);
        let duty = own_oncall_status(model, width.saturating_sub(everyone.width()).max(width / 2));
        put(buffer, area, 0, &super::oncall::line(model, width - duty.width()));
        put_right(buffer, area, 0, &duty);
    }
}

/// Returns the user's on-call status, such as `Off call; next Mon 09:00 (backup)`, dropping any parts that do not
/// fit in `room`.
fn own_oncall_status(model: &Model, room: usize) -> Line<'static> {
    let Some(overview) = model.overview.get() else { return Line::default() };
    let theme = &model.settings.theme;
    let mut spans = Vec::new();
    if overview.is_on_call() {
        // If there are several current shifts, show the latest end time. Omit the end time if any shift is
        // open-ended.
        let ends: Option<Vec<_>> = overview.current_shifts.iter().map(|shift| shift.end).collect();
        let end =
            ends.and_then(|ends| ends.into_iter().max()).filter(|_| overview.first_level_policies.is_empty());
        let until =
            end.map(|end| format!(" until {}", model.settings.formatter().format_upcoming(end, model.now)));
        spans.push(Span::styled(format!("On call{} ", until.unwrap_or_default()), theme.good));
    } else {
        spans.push(Span::styled(super::me::off_call(model, overview) + " ", theme.plain));
        if !overview.backup_levels.is_empty() {
            spans.push(Span::styled("(backup) ", theme.faint));
        }
    }
    while spans.iter().map(Span::width).sum::<usize>() > room {
        spans.pop();
    }
    Line::from(spans)
}

/// Returns the screen tabs, `1 incidents  2 oncall  …`, with the current screen highlighted.
fn tabs(model: &Model) -> Vec<Span<'static>> {
    let theme = &model.settings.theme;
    let tab = |action: Action| {
        let key = model.settings.keymap.first(action).map(|key| key + " ").unwrap_or_default();
        let style = if action.name() == model.screen.name() { theme.title } else { theme.faint };
        [Span::styled(format!("  {key}"), theme.faint), Span::styled(action.name(), style)]
    };
    Group::Screen.actions().flat_map(tab).collect()
}

fn badge(model: &Model, layout: &Layout) -> Span<'static> {
    let room = usize::from(layout.area.width) / 4;
    Span::styled(
        format!(" {} ", cut(&clean(&model.settings.server), room.max(4))),
        model.settings.theme.badge,
    )
}

/// Returns the incident counts by status, as in `●T 3  ◐A 2`.
fn counts(model: &Model) -> Vec<Span<'static>> {
    let counts = model.team_counts();
    let settings = &model.settings;
    let mut spans = Vec::new();
    let all = [
        (Status::Triggered, counts.triggered),
        (Status::Acknowledged, counts.acknowledged),
        (Status::Held, counts.held),
    ];
    for (status, number) in all {
        // The triggered and acknowledged counts are shown even when zero, so that the header does not shift.
        if number > 0 || status != Status::Held {
            let text = format!("{}{} {number}  ", status_glyph(status, settings.icons), status.letter());
            let style = if number > 0 { status_style(&settings.theme, status) } else { settings.theme.faint };
            spans.push(Span::styled(text, style));
        }
    }
    if counts.p1 > 0 {
        spans.push(Span::styled("P1!", settings.theme.priorities[0]));
        spans.push(Span::raw(format!(" {}  ", counts.p1)));
    }
    let new = if model.screen == Screen::Notifications {
        model.notifications.frozen.as_ref().map(|frozen| frozen.new)
    } else {
        model.list.frozen.as_ref().map(|hidden| hidden.added.len())
    };
    if let Some(new) = new {
        spans.push(Span::styled(format!("frozen, {new} new  "), settings.theme.title));
    }
    spans
}

fn connection(model: &Model, class: SizeClass) -> Line<'static> {
    let theme = &model.settings.theme;
    let (word, style) = match &model.connection {
        ConnectionState::Live => ("live", theme.good),
        ConnectionState::Connecting { .. } => ("connecting", theme.faint),
        ConnectionState::Offline { .. } => ("offline", theme.bad),
        ConnectionState::TokenRejected { .. } => ("denied", theme.bad),
    };
    let clock = match class {
        SizeClass::Full => format!(" {} ", model.settings.seconds(model.now)),
        SizeClass::Small | SizeClass::Line => " ".to_owned(),
    };
    Line::from(vec![Span::styled(word, style), Span::styled(clock, theme.faint)])
}

/// Draws only the incident counts, for a very small screen.
pub(super) fn one_line(model: &Model, frame: &mut Frame<'_>, area: Rect) {
    let counts = model.team_counts();
    let connection_suffix = match &model.connection {
        ConnectionState::Live => "",
        ConnectionState::Connecting { .. } => " ...",
        ConnectionState::Offline { .. } | ConnectionState::TokenRejected { .. } => " off",
    };
    let text = format!("T{} A{}{connection_suffix}", counts.triggered, counts.acknowledged);
    let style =
        if counts.triggered > 0 { model.settings.theme.triggered } else { model.settings.theme.plain };
    put(frame.buffer_mut(), area, 0, &Line::from(Span::styled(text, style)));
}
