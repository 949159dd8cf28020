//! The details of a schedule: who is on call and who is next, gaps, overrides and upcoming shifts.

use pd_base::time::Timestamp;
use ratatui::Frame;
use ratatui::style::Modifier;
use ratatui::text::{Line, Span};

use super::super::layout::Layout;
use super::super::rows;
use super::bars::local_time;
use super::chart::oncall_summary;
use crate::model::Model;
use crate::model::oncall_data::{Schedule, Shift};
use crate::model::read::names;
use crate::text::full_span;

/// Maximum number of listed gaps.
const GAPS_MAX: usize = 20;
/// Maximum number of listed shifts.
const SHIFTS_MAX: usize = 300;

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    let open = model.oncall_data.open.as_deref();
    let name =
        open.and_then(|id| model.oncall_data.schedule(id)).map_or("", |schedule| schedule.name.as_str());
    let area = ratatui::layout::Rect { height: 1.min(layout.body.height), ..layout.body };
    let line = Line::from(vec![
        Span::raw("  "),
        Span::styled(name.to_owned(), model.settings.theme.title),
        Span::styled("  esc: back to the chart", model.settings.theme.faint),
    ]);
    super::put(frame.buffer_mut(), area, 0, &line);
    let lines = lines(model);
    rows::draw(model, frame, layout, lines.len(), "", |buffer, area, index| {
        if let Some(line) = lines.get(index) {
            buffer.set_line(area.x, area.y, line, area.width);
        }
    });
}

pub(super) fn lines(model: &Model) -> Vec<Line<'static>> {
    let theme = &model.settings.theme;
    let known = model.oncall_data.open.as_deref().and_then(|id| model.oncall_data.schedule(id));
    let (Some(schedule), Some((window, _))) = (known, model.oncall_data.loaded) else {
        return vec![Line::from(Span::styled("no longer available", theme.faint))];
    };
    let title = |text: String| Line::from(Span::styled(text, theme.title));
    let field = |name: &str, text: String| {
        Line::from(vec![Span::styled(format!("{name:<9}"), theme.faint), Span::styled(text, theme.plain)])
    };
    let used_by = if schedule.policies.is_empty() {
        "none (nobody is paged)".to_owned()
    } else {
        names(&schedule.policies)
    };
    let mut lines = vec![
        field("now", oncall_summary(model, schedule)),
        field("used by", used_by),
        field("zone", format!("{}; shown in your time zone", schedule.zone)),
    ];
    let from = model.now.max(window.from);
    gaps(model, schedule, from, window.until, &mut lines);
    let upcoming = |shifts: &[Shift]| -> Vec<Shift> {
        let visible = shifts.iter().filter(|shift| shift.end > from && shift.start < window.until);
        visible.take(SHIFTS_MAX).cloned().collect()
    };
    for (name, shifts) in
        [("overrides", upcoming(&schedule.overrides)), ("shifts", upcoming(&schedule.final_shifts))]
    {
        if !shifts.is_empty() {
            lines.push(title(format!("{name} until {}", local_time(model, window.until))));
            lines.extend(shifts.iter().map(|shift| line(model, schedule, shift, window.until)));
        }
    }
    lines
}

/// Adds a line for each period with no one on call.
fn gaps(
    model: &Model,
    schedule: &Schedule,
    from: Timestamp,
    until: Timestamp,
    lines: &mut Vec<Line<'static>>,
) {
    let gaps = schedule.gaps(from, until);
    let style = model.settings.theme.bad.add_modifier(Modifier::REVERSED);
    for (start, end) in gaps.iter().take(GAPS_MAX) {
        let end_text = if *end >= until { "?".to_owned() } else { local_time(model, *end) };
        let text =
            format!("!nobody  {} to {end_text}, {}", local_time(model, *start), full_span(end.since(*start)));
        lines.push(Line::from(Span::styled(text, style)));
    }
    if gaps.len() > GAPS_MAX {
        let text = format!("and {} more gaps", gaps.len() - GAPS_MAX);
        lines.push(Line::from(Span::styled(text, model.settings.theme.bad)));
    }
}

/// Renders a shift, such as `Mon 5 Jan 08:00 to 16:00  8h  ann`.
fn line(model: &Model, schedule: &Schedule, shift: &Shift, known_until: Timestamp) -> Line<'static> {
    let theme = &model.settings.theme;
    let is_current = shift.start <= model.now && model.now < shift.end;
    let is_end_known = shift.end < known_until;
    let end = if is_end_known { local_time(model, shift.end) } else { "?".to_owned() };
    let start = local_time(model, shift.start);
    let is_mine = model.data.me() == Some(shift.user.id.as_str());
    let is_override = schedule
        .overrides
        .iter()
        .any(|other| other.user.id == shift.user.id && other.start < shift.end && shift.start < other.end);
    let mut notes = Vec::new();
    if is_current {
        notes.push("now");
    }
    if is_mine {
        notes.push("you");
    }
    if is_override {
        notes.push("override");
    }
    let notes = if notes.is_empty() { String::new() } else { format!("  ({})", notes.join(", ")) };
    let duration = if is_end_known { full_span(shift.end.since(shift.start)) } else { String::new() };
    Line::from(vec![
        Span::styled(format!("  {start:<16} to {end:<16}  "), theme.faint),
        Span::styled(format!("{duration:<10}"), theme.faint),
        Span::styled(shift.user.name.clone(), if is_current || is_mine { theme.key } else { theme.plain }),
        Span::styled(notes, theme.faint),
    ])
}
