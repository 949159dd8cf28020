//! The chart of who is on call: the levels of each policy, then the layers of each schedule.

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

/// A row: its id, the schedule that it is about, and its content.
pub(super) struct Row<'a> {
    pub(super) id: String,
    pub(super) schedule: Option<String>,
    content: RowContent<'a>,
}

enum RowContent<'a> {
    /// Name of a policy or a schedule, and who is on call now.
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
    /// Why shifts are not known.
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

/// All rows that match the filter: policies and schedules are filtered as a whole.
pub(super) fn all(model: &Model) -> Vec<Row<'_>> {
    let mut rows = Vec::new();
    if let Some((reason, _, due)) = &model.oncall_data.failed {
        let wait = due.since(model.now).as_secs();
        let why = format!("{reason}; retry in {wait} s");
        rows.push(Row::new("failed", RowContent::Unknown { label: String::new(), reason: why }));
    }
    let lets =
        |text: &str| model.oncall.filter.is_empty() || model.oncall.filter.matches_text(&text.to_lowercase());
    match &model.oncall_data.response {
        Some(response) => {
            for it in response.policies.iter().filter(|it| lets(&policy_text(model, it))) {
                push_policy_rows(model, it, &mut rows);
            }
        }
        // Until the levels are loaded, those with users on call.
        None => {
            for (name, levels) in super::by_policy(model) {
                let says = super::format_levels(model, &levels);
                if lets(&format!("{name} {says}")) {
                    rows.push(Row::new(
                        format!("policy {name}"),
                        RowContent::Heading { name, summary: says },
                    ));
                }
            }
        }
    }
    for told in model.oncall_data.schedules() {
        match told {
            ScheduleResult::Loaded(it) => {
                if lets(&schedule_text(it)) {
                    push_schedule_rows(model, it, &mut rows);
                }
            }
            ScheduleResult::Failed { schedule: it, reason } => {
                if lets(&it.name) {
                    let what = RowContent::Unknown { label: it.name.clone(), reason: reason.clone() };
                    rows.push(Row::new(format!("schedule {}", it.id), what));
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

fn policy_text(model: &Model, it: &Policy) -> String {
    let targets = it.levels.iter().flatten().map(|target| target.who.name.as_str());
    let people = model.data.oncalls.iter().filter(|on| on.policy.id == it.id).map(|on| on.user.name.as_str());
    format!("{} {}", it.name, targets.chain(people).collect::<Vec<_>>().join(" "))
}

fn schedule_text(it: &Schedule) -> String {
    let layers = it.layers.iter().map(|layer| layer.name.as_str());
    let people = it.final_shifts.iter().map(|shift| shift.user.name.as_str());
    format!("{} {}", it.name, layers.chain(people).collect::<Vec<_>>().join(" "))
}

/// A policy, with a row for each target of each level.
fn push_policy_rows<'a>(model: &'a Model, it: &'a Policy, rows: &mut Vec<Row<'a>>) {
    let levels = super::by_policy(model).into_iter().find(|(name, _)| *name == it.name);
    let says = match levels {
        Some((_, levels)) => super::format_levels(model, &levels),
        None => "nobody is on call".to_owned(),
    };
    let id = format!("policy {}", it.id);
    rows.push(Row::new(&id, RowContent::Heading { name: it.name.clone(), summary: says }));
    for (n, targets) in it.levels.iter().enumerate() {
        for (m, target) in targets.iter().enumerate() {
            let label = format!("{} {}", n + 1, target.who.name);
            let (schedule, what) = match (target.is_schedule, model.oncall_data.schedule(&target.who.id)) {
                (false, _) => (None, RowContent::Always { label, user: &target.who }),
                (true, Some(it)) => {
                    (Some(it.id.clone()), RowContent::Bars { label, track: final_track(model, it) })
                }
                (true, None) => (None, RowContent::Unknown { label, reason: "shifts not loaded".to_owned() }),
            };
            rows.push(Row { id: format!("{id} {n} {m}"), schedule, content: what });
        }
    }
}

fn track<'a>(model: &Model, shifts: &'a [Shift], overrides: &'a [Shift]) -> Track<'a> {
    let known = model.oncall_data.loaded.map(|(window, _)| window);
    Track { shifts, overrides, gaps_since: None, known }
}

/// The final schedule, in which somebody must be on call.
fn final_track<'a>(model: &Model, it: &'a Schedule) -> Track<'a> {
    // A schedule whose first layer is still to begin exists already.
    let since = it.since.map_or(Timestamp::MIN, |since| since.min(model.now));
    Track { gaps_since: Some(since), ..track(model, &it.final_shifts, &it.overrides) }
}

/// A schedule: its overrides, its layers from the highest to the lowest, and the final schedule.
fn push_schedule_rows<'a>(model: &Model, it: &'a Schedule, rows: &mut Vec<Row<'a>>) {
    let id = format!("schedule {}", it.id);
    let mut push = |id: String, what| rows.push(Row { id, schedule: Some(it.id.clone()), content: what });
    push(id.clone(), RowContent::Heading { name: it.name.clone(), summary: oncall_summary(model, it) });
    let bars = |label: &str, track| RowContent::Bars { label: label.to_owned(), track };
    if !it.overrides.is_empty() {
        push(format!("{id} overrides"), bars("overrides", track(model, &it.overrides, &it.overrides)));
    }
    for (n, layer) in it.layers.iter().enumerate() {
        push(format!("{id} {n}"), bars(&layer.name, track(model, &layer.shifts, &[])));
    }
    push(format!("{id} final"), bars("final", final_track(model, it)));
}

/// `ann until 08:00, then bob`
pub(super) fn oncall_summary(model: &Model, it: &Schedule) -> String {
    let known = model
        .oncall_data
        .loaded
        .is_some_and(|(window, _)| window.from <= model.now && model.now < window.until);
    if !known {
        return String::new();
    }
    let next = |at: Timestamp| it.after(at).map(|next| (next.start, &next.user.name));
    match it.at(model.now) {
        Some(shift) => {
            let ends = model.oncall_data.loaded.is_some_and(|(window, _)| shift.end < window.until);
            if !ends {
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

/// Width of the labels.
fn label_width(wide: u16) -> u16 {
    match wide {
        0..58 => 11,
        58..100 => 18,
        _ => 26,
    }
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    let wide = u16::try_from(rows::width(layout)).unwrap_or(0);
    let label = label_width(wide).min(wide);
    let chart = bars::chart(model, wide.saturating_sub(label + 1));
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

/// The length of the range and the age of the data, then the axis.
fn heading(model: &Model, frame: &mut Frame<'_>, layout: &Layout, label: u16, chart: &Chart<'_>) {
    let theme = &model.settings.theme;
    let area = Rect { height: 1.min(layout.body.height), ..layout.body };
    if area.is_empty() {
        return;
    }
    let room = usize::from(label + rows::MARK_WIDTH);
    let short = freshness(model);
    let long = format!("{} view, {short}", model.oncall_data.zoom.adjective());
    // The status line also names the range.
    let text = [&long, &short].into_iter().find(|text| text.len() <= room);
    let text = text.map_or(short.trim_start_matches("updated "), String::as_str);
    put(frame.buffer_mut(), area, 0, &Line::from(Span::styled(fit(text, room), theme.faint)));
    let x = area.x + rows::MARK_WIDTH + label + 1;
    let axis = Rect { x: x.min(area.x + area.width), width: chart.columns, ..area };
    bars::axis(model, chart, frame.buffer_mut(), axis);
}

/// The age of the data, or that they are being loaded.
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
            let bad = says.contains("NOBODY") || says.as_str() == "nobody is on call";
            let name = cut(name, usize::from(area.width / 2));
            let line = Line::from(vec![
                Span::styled(format!("{name}  "), theme.title),
                Span::styled(says.clone(), if bad { theme.bad } else { theme.plain }),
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
