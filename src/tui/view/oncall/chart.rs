//! The on-call chart, which shows the levels of each policy followed by the layers of each schedule.

use pd_base::time::Timestamp;
use ratatui::Frame;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::super::cells::put;
use super::super::layout::Layout;
use super::super::rows;
use super::bars::{self, local_time, view_window};
use crate::gantt::{Chart, Track};
use crate::model::Model;
use crate::model::oncall_data::{Policy, Schedule, ScheduleResult, Shift, TimeRange};
use crate::model::read::Reference;
use crate::text::{age, cut, fit};

const EMPTY: &str = "no schedules and nobody on call: define policies and schedules in a file and run `pd apply -f FILE` \
     (see docs/guides/config-as-code.md)";

/// A row of the chart. If the row shows a schedule, `schedule` holds that schedule's ID.
pub(super) struct Row<'a> {
    pub(super) id: String,
    pub(super) schedule: Option<String>,
    content: RowContent<'a>,
}

enum RowContent<'a> {
    /// The name of a policy or schedule, and who is currently on call.
    Heading {
        name: String,
        summary: String,
    },
    Bars {
        label: String,
        track: Track<'a>,
    },
    /// A user who is always on call.
    Always {
        label: String,
        user: &'a Reference,
    },
    /// Explains why the shifts cannot be shown.
    Unknown {
        label: String,
        reason: String,
    },
}

impl<'a> Row<'a> {
    fn new(id: impl Into<String>, content: RowContent<'a>) -> Self {
        Self { id: id.into(), schedule: None, content }
    }
}

/// Returns the rows that match the filter. A policy or schedule is shown or hidden as a whole.
pub(super) fn all(model: &Model) -> Vec<Row<'_>> {
    let mut rows = Vec::new();
    if let Some((reason, _, due)) = &model.oncall_data.failed {
        let wait = due.since(model.now).as_secs();
        let why = format!("{reason}; retry in {wait} s");
        rows.push(Row::new("failed", RowContent::Unknown { label: String::new(), reason: why }));
    }
    let matches_filter =
        |text: &str| model.oncall.filter.is_empty() || model.oncall.filter.matches_text(&text.to_lowercase());
    match &model.oncall_data.response {
        Some(response) => {
            for policy in
                response.policies.iter().filter(|policy| matches_filter(&policy_text(model, policy)))
            {
                push_policy_rows(model, policy, &mut rows);
            }
        }
        // Until the policies' levels are loaded, list only policies that have someone on call.
        None => {
            for (name, levels) in super::by_policy(model) {
                let summary = super::format_levels(model, &levels);
                if matches_filter(&format!("{name} {summary}")) {
                    rows.push(Row::new(format!("policy {name}"), RowContent::Heading { name, summary }));
                }
            }
        }
    }
    for result in model.oncall_data.schedules() {
        match result {
            ScheduleResult::Loaded(schedule) => {
                if matches_filter(&schedule_text(schedule)) {
                    push_schedule_rows(model, schedule, &mut rows);
                }
            }
            ScheduleResult::Failed { schedule, reason } => {
                if matches_filter(&schedule.name) {
                    let content =
                        RowContent::Unknown { label: schedule.name.clone(), reason: reason.clone() };
                    rows.push(Row::new(format!("schedule {}", schedule.id), content));
                }
            }
        }
    }
    if model.oncall_data.response.as_ref().is_some_and(|response| response.more) {
        let why = "more schedules not shown: run `pd schedule list`".to_owned();
        rows.push(Row::new("more", RowContent::Unknown { label: String::new(), reason: why }));
    }
    rows
}

fn policy_text(model: &Model, policy: &Policy) -> String {
    let targets = policy.levels.iter().flatten().map(|target| target.who.name.as_str());
    let people = model
        .data
        .oncalls
        .iter()
        .filter(|oncall| oncall.policy.id == policy.id)
        .map(|oncall| oncall.user.name.as_str());
    format!("{} {}", policy.name, targets.chain(people).collect::<Vec<_>>().join(" "))
}

fn schedule_text(schedule: &Schedule) -> String {
    let layers = schedule.layers.iter().map(|layer| layer.name.as_str());
    let people = schedule.final_shifts.iter().map(|shift| shift.user.name.as_str());
    format!("{} {}", schedule.name, layers.chain(people).collect::<Vec<_>>().join(" "))
}

/// Adds a policy's heading, followed by a row for each target of each level.
fn push_policy_rows<'a>(model: &'a Model, policy: &'a Policy, rows: &mut Vec<Row<'a>>) {
    let levels = super::by_policy(model).into_iter().find(|(name, _)| *name == policy.name);
    let summary = match levels {
        Some((_, levels)) => super::format_levels(model, &levels),
        None => "nobody is on call".to_owned(),
    };
    let id = format!("policy {}", policy.id);
    rows.push(Row::new(&id, RowContent::Heading { name: policy.name.clone(), summary }));
    for (n, targets) in policy.levels.iter().enumerate() {
        for (m, target) in targets.iter().enumerate() {
            let label = format!("{} {}", n + 1, target.who.name);
            let (schedule, content) = match (target.is_schedule, model.oncall_data.schedule(&target.who.id)) {
                (false, _) => (None, RowContent::Always { label, user: &target.who }),
                (true, Some(loaded)) => {
                    (Some(loaded.id.clone()), RowContent::Bars { label, track: final_track(model, loaded) })
                }
                (true, None) => (None, RowContent::Unknown { label, reason: "shifts not loaded".to_owned() }),
            };
            rows.push(Row { id: format!("{id} {n} {m}"), schedule, content });
        }
    }
}

fn track<'a>(model: &Model, shifts: &'a [Shift], overrides: &'a [Shift]) -> Track<'a> {
    let known = model.oncall_data.loaded.map(|(window, _)| window);
    Track { shifts, overrides, gaps_since: None, known }
}

/// Returns the track for the final schedule. Any period with no one on call is drawn as a gap.
fn final_track<'a>(model: &Model, schedule: &'a Schedule) -> Track<'a> {
    // Gaps are counted from the start of the first layer, or from now if that layer starts in the future.
    let since = schedule.since.map_or(Timestamp::MIN, |since| since.min(model.now));
    Track { gaps_since: Some(since), ..track(model, &schedule.final_shifts, &schedule.overrides) }
}

/// Adds a schedule's rows: its heading, its overrides, its layers from highest to lowest, and the final schedule.
fn push_schedule_rows<'a>(model: &Model, schedule: &'a Schedule, rows: &mut Vec<Row<'a>>) {
    let id = format!("schedule {}", schedule.id);
    let mut push = |id: String, content| rows.push(Row { id, schedule: Some(schedule.id.clone()), content });
    push(
        id.clone(),
        RowContent::Heading { name: schedule.name.clone(), summary: oncall_summary(model, schedule) },
    );
    let bars = |label: &str, track| RowContent::Bars { label: label.to_owned(), track };
    if !schedule.overrides.is_empty() {
        push(
            format!("{id} overrides"),
            bars("overrides", track(model, &schedule.overrides, &schedule.overrides)),
        );
    }
    for (n, layer) in schedule.layers.iter().enumerate() {
        push(format!("{id} {n}"), bars(&layer.name, track(model, &layer.shifts, &[])));
    }
    push(format!("{id} final"), bars("final", final_track(model, schedule)));
}

/// Describes who is on call and who is next, such as `ann until 08:00, then bob`.
pub(super) fn oncall_summary(model: &Model, schedule: &Schedule) -> String {
    let known = model
        .oncall_data
        .loaded
        .is_some_and(|(window, _)| window.from <= model.now && model.now < window.until);
    if !known {
        return String::new();
    }
    let next = |at: Timestamp| schedule.after(at).map(|next| (next.start, &next.user.name));
    match schedule.at(model.now) {
        Some(shift) => {
            let ends_in_window = model.oncall_data.loaded.is_some_and(|(window, _)| shift.end < window.until);
            if !ends_in_window {
                return shift.user.name.clone();
            }
            let then = match next(shift.end) {
                Some((at, name)) if at == shift.end => format!(", then {name}"),
                Some((at, name)) => format!(", then NOBODY until {}, then {name}", local_time(model, at)),
                None => ", then NOBODY".to_owned(),
            };
            format!("{} until {}{then}", shift.user.name, local_time(model, shift.end))
        }
        None => match next(model.now) {
            Some((at, name)) => format!("NOBODY until {}, then {name}", local_time(model, at)),
            None => "NOBODY".to_owned(),
        },
    }
}

/// Returns the width of the label column for the given total width.
fn label_width(total_width: u16) -> u16 {
    match total_width {
        0..58 => 11,
        58..100 => 18,
        _ => 26,
    }
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    let total_width = u16::try_from(rows::width(layout)).unwrap_or(0);
    let label = label_width(total_width).min(total_width);
    let chart = bars::chart(model, total_width.saturating_sub(label + 1));
    heading(model, frame, layout, label, &chart);
    let all = all(model);
    let empty = match &model.oncall_data.response {
        Some(_) => EMPTY,
        None if model.is_stale() => "unavailable offline",
        None => "...",
    };
    rows::draw(model, frame, layout, all.len(), empty, |buffer, area, index| {
        if let Some(row) = all.get(index) {
            draw_row(model, buffer, area, row, label, &chart);
        }
    });
}

/// Draws the heading row: the zoom level and the age of the data, followed by the axis.
fn heading(model: &Model, frame: &mut Frame<'_>, layout: &Layout, label: u16, chart: &Chart<'_>) {
    let theme = &model.settings.theme;
    let area = Rect { height: 1.min(layout.body.height), ..layout.body };
    if area.is_empty() {
        return;
    }
    let room = usize::from(label + rows::MARK_WIDTH);
    let short = freshness(model);
    let long = format!("{} view, {short}", model.oncall_data.zoom.adjective());
    // The zoom level can be dropped if space is tight, because the status line also shows it.
    let text = [&long, &short].into_iter().find(|text| text.len() <= room);
    let text = text.map_or(short.trim_start_matches("updated "), String::as_str);
    put(frame.buffer_mut(), area, 0, &Line::from(Span::styled(fit(text, room), theme.faint)));
    let x = area.x + rows::MARK_WIDTH + label + 1;
    let axis = Rect { x: x.min(area.x + area.width), width: chart.columns, ..area };
    bars::axis(model, chart, frame.buffer_mut(), axis);
}

/// Describes the age of the data, or returns `...` while it is loading.
fn freshness(model: &Model) -> String {
    let roster = &model.oncall_data;
    match (&roster.failed, roster.loaded) {
        (Some(_), None) => "failed".to_owned(),
        (Some(_), Some((_, at))) => format!("stale for {}", age(model.now, at)),
        (None, Some((_, at))) if roster.loading.is_none() => format!("updated {} ago", age(model.now, at)),
        _ => "...".to_owned(),
    }
}

/// The visible range and the time zone, for the status line.
pub(in super::super) fn status_text(model: &Model) -> String {
    let TimeRange { from, until } = view_window(model);
    let reset_hint = if model.oncall_data.scroll == 0 { "" } else { "; esc: back to now" };
    let zone = model.settings.zone.iana_name().unwrap_or("local time");
    format!(
        "{} from {} to {}, {zone}{reset_hint}",
        model.oncall_data.zoom.name(),
        local_time(model, from),
        local_time(model, until)
    )
}

fn draw_row(model: &Model, buffer: &mut Buffer, area: Rect, row: &Row<'_>, label: u16, chart: &Chart<'_>) {
    let theme = &model.settings.theme;
    let mut draw_track = |text: &str, track: &Track<'_>| {
        let text = fit(&format!(" {text}"), usize::from(label));
        buffer.set_stringn(area.x, area.y, text, usize::from(label), theme.plain);
        let area = Rect { x: area.x + label + 1, width: chart.columns, ..area };
        chart.draw(track, buffer, area);
        bars::mark_now(model, chart, buffer, area);
    };
    match &row.content {
        RowContent::Heading { name, summary: says } => {
            let is_uncovered = says.contains("NOBODY") || says.as_str() == "nobody is on call";
            let name = cut(name, usize::from(area.width / 2));
            let line = Line::from(vec![
                Span::styled(format!("{name}  "), theme.title),
                Span::styled(says.clone(), if is_uncovered { theme.bad } else { theme.plain }),
            ]);
            buffer.set_line(area.x, area.y, &line, area.width);
        }
        RowContent::Bars { label, track } => draw_track(label, track),
        RowContent::Always { label, user } => {
            let user = Reference { id: user.id.clone(), name: format!("{}, always", user.name) };
            let shift = Shift { start: Timestamp::MIN, end: Timestamp::MAX, user };
            let shifts = std::slice::from_ref(&shift);
            draw_track(label, &Track { shifts, overrides: &[], gaps_since: None, known: None });
        }
        RowContent::Unknown { label, reason: why } => {
            let label = if label.is_empty() { String::new() } else { format!("{label}: ") };
            let line = Line::from(vec![
                Span::styled(label, theme.plain),
                Span::styled(cut(why, usize::from(area.width)), theme.bad),
            ]);
            buffer.set_line(area.x, area.y, &line, area.width);
        }
    }
}
