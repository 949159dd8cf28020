//! The rate screen, which charts events per minute and the incidents that those events opened.

use pd_base::text::count_of;
use pd_base::time::Timestamp;
use ratatui::Frame;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::cells::{draw_empty_state, put, status_style};
use super::layout::Layout;
use super::rows::{count_glyph, eighths};
use super::services::minutes_ago;
use crate::model::data::MINUTES;
use crate::model::{Model, Status};
use crate::text::{fit_right, width};

const EMPTY: &str = "no data yet: the server reports its event rate once connected";

/// The chart's horizontal scale, which is either several columns per minute or several minutes per column.
#[derive(Clone, Copy)]
struct Scale {
    /// Width of the labels on the left.
    label: u16,
    bar_width: usize,
    minutes_per_bar: usize,
}

impl Scale {
    fn of(area: Rect, peak: u64) -> Self {
        let label = peak.to_string().len().max(6) + 1;
        let room = usize::from(area.width).saturating_sub(label + 1).max(1);
        let label = u16::try_from(label).unwrap_or(7);
        match room / MINUTES {
            0 => Self { label, bar_width: 1, minutes_per_bar: MINUTES.div_ceil(room) },
            bar_width => Self { label, bar_width, minutes_per_bar: 1 },
        }
    }

    fn bars(self) -> usize {
        MINUTES / self.minutes_per_bar
    }

    /// Returns the minutes that a bar covers, as indices into the last hour's per-minute counts. If the hour does
    /// not divide evenly into bars, the oldest minutes are omitted.
    fn minutes_of(self, bar: usize) -> std::ops::Range<usize> {
        let first = MINUTES - self.bars() * self.minutes_per_bar + bar * self.minutes_per_bar;
        first..first + self.minutes_per_bar
    }

    fn x(self, area: Rect, bar: usize) -> u16 {
        area.x + self.label + u16::try_from(bar * self.bar_width).unwrap_or(0)
    }

    /// Returns the bar for the minute that is `ago` minutes in the past, where 0 is the current minute.
    fn bar(self, ago: usize) -> Option<usize> {
        self.bars().checked_sub(1 + ago / self.minutes_per_bar)
    }
}

/// Returns the event count for each minute of the last hour, oldest first.
fn events(model: &Model) -> Vec<u64> {
    let known = &model.data.traffic;
    let mut events = vec![0; MINUTES.saturating_sub(known.len())];
    events.extend(known.iter().skip(known.len().saturating_sub(MINUTES)));
    events
}

pub(super) fn draw(model: &Model, frame: &mut Frame<'_>, layout: &Layout) {
    let buffer = frame.buffer_mut();
    let area = layout.body;
    if model.data.traffic.is_empty() {
        return draw_empty_state(model, buffer, area, EMPTY);
    }
    let events = events(model);
    let peak = events.iter().copied().max().unwrap_or(0);
    let scale = Scale::of(area, peak);
    put(buffer, area, 0, &totals(model, &events, usize::from(area.width)));
    if area.height < 4 {
        return;
    }
    // Reserve rows for the totals, the axis with its time labels, and the opened incidents.
    let (opened, below) = if area.height >= 8 { (2, 4) } else { (0, 3) };
    let chart =
        Rect { y: area.y + 1, height: area.height.saturating_sub(below + u16::from(opened > 0)), ..area };
    bars(model, buffer, chart, scale, &events, peak);
    let rest = Rect { y: chart.y + chart.height, height: area.height - 1 - chart.height, ..area };
    axis(model, buffer, rest, scale);
    if opened > 0 {
        let rest = Rect { y: rest.y + 2, height: rest.height.saturating_sub(2), ..rest };
        opened_incidents(model, buffer, rest, scale);
    }
}

/// Returns the totals line, as in `5 min 12   15 min 40   60 min 300   peak 30 at 03:12`.
fn totals(model: &Model, events: &[u64], columns: usize) -> Line<'static> {
    let theme = &model.settings.theme;
    let last = |minutes: usize| events.iter().rev().take(minutes).sum::<u64>();
    let peak = events.iter().copied().max().unwrap_or(0);
    let ago = events.iter().rev().position(|count| *count == peak).unwrap_or(0);
    let now = events.last().copied().unwrap_or(0);
    let at = model.settings.clock(minute(model.now, ago), model.now);
    let mut parts = vec![
        (" events in 5 min ".to_owned(), last(5).to_string()),
        ("15 min ".to_owned(), last(15).to_string()),
        ("60 min ".to_owned(), last(60).to_string()),
    ];
    if peak > 0 {
        parts.push(("peak ".to_owned(), format!("{peak} at {at}")));
    }
    parts.push(("this minute ".to_owned(), now.to_string()));
    let mut spans = Vec::new();
    let mut remaining = columns;
    for (label, number) in parts {
        // On a small screen, the first label is shortened.
        let label = if columns < 58 { label.replace("events in ", "") } else { label };
        let taken = width(&label) + width(&number) + 2;
        if taken > remaining + 2 {
            break;
        }
        remaining = remaining.saturating_sub(taken);
        spans.push(Span::styled(label, theme.faint));
        spans.push(Span::styled(format!("{number}  "), theme.title));
    }
    Line::from(spans)
}

/// The start of the minute `ago` minutes before `now`.
fn minute(now: Timestamp, ago: usize) -> Timestamp {
    let minute = now.as_millis().div_euclid(60_000) - i64::try_from(ago).unwrap_or(0);
    Timestamp::from_millis(minute * 60_000)
}

fn bars(model: &Model, buffer: &mut Buffer, area: Rect, scale: Scale, events: &[u64], peak: u64) {
    let theme = &model.settings.theme;
    let icons = model.settings.icons;
    let height = usize::from(area.height);
    let bar = if icons { "│" } else { "|" };
    for row in 0..area.height {
        // Label the top row with the peak value, and the middle row with half of the peak.
        let value = match usize::from(row) {
            0 => peak.to_string(),
            middle if height >= 6 && middle == height / 2 && peak >= 4 => (peak / 2).to_string(),
            _ => String::new(),
        };
        let label = fit_right(&value, usize::from(scale.label - 1));
        put(
            buffer,
            area,
            row,
            &Line::from(vec![Span::styled(label, theme.faint), Span::styled(bar, theme.rule)]),
        );
    }
    let full_scale = peak.max(1);
    for bar in 0..scale.bars() {
        let minutes = &events[scale.minutes_of(bar)];
        let value = minutes.iter().copied().max().unwrap_or(0);
        let full = u128::from(value) * (height * 8) as u128 / u128::from(full_scale);
        // Give every nonzero value a visible bar, however high the peak is.
        let filled = usize::try_from(full).unwrap_or(0).max(usize::from(value > 0));
        // Highlight the current minute.
        let style = if bar + 1 == scale.bars() { theme.key } else { theme.good };
        for row in 0..height {
            let below = (height - 1 - row) * 8;
            let glyph = eighths(filled.saturating_sub(below).min(8), icons);
            if glyph == " " {
                continue;
            }
            let y = area.y + u16::try_from(row).unwrap_or(0);
            buffer.set_stringn(
                scale.x(area, bar),
                y,
                glyph.repeat(drawn_bar_width(scale.bar_width)),
                scale.bar_width,
                style,
            );
        }
    }
}

/// Returns the drawn width of a bar. Wide bars leave a one-column gap between them.
fn drawn_bar_width(bar_width: usize) -> usize {
    if bar_width > 2 { bar_width - 1 } else { bar_width }
}

/// Draws the axis below the bars, with a time label at each quarter hour.
fn axis(model: &Model, buffer: &mut Buffer, area: Rect, scale: Scale) {
    let theme = &model.settings.theme;
    let icons = model.settings.icons;
    let (corner, dash, tick) = if icons { ("└", "─", "┬") } else { ("+", "-", "+") };
    let columns = scale.bars() * scale.bar_width;
    let line = format!("{}{corner}{}", fit_right("0", usize::from(scale.label - 1)), dash.repeat(columns));
    put(buffer, area, 0, &Line::from(Span::styled(line, theme.rule)));
    if area.height < 2 {
        return;
    }
    let end = area.x + area.width;
    let mut next_free_column = area.x;
    for bar in 0..scale.bars() {
        let ago = MINUTES - 1 - scale.minutes_of(bar).start;
        let at = minute(model.now, ago);
        let quarter = (0..scale.minutes_per_bar).find(|n| {
            let at = minute(model.now, ago.saturating_sub(*n));
            model.settings.zoned(at).is_some_and(|at| at.minute() % 15 == 0)
        });
        let x = scale.x(area, bar);
        if let Some(n) = quarter.filter(|_| x >= next_free_column && x + 5 <= end) {
            let at = minute(at, 0).plus(std::time::Duration::from_secs(60 * n as u64));
            let text = model.settings.formatter().format_time(at);
            buffer.set_stringn(x, area.y, tick, 1, theme.rule);
            buffer.set_stringn(x, area.y + 1, &text, 5, theme.faint);
            next_free_column = x + 6;
        }
    }
}

/// Draws the number of incidents opened per bar. This counts only loaded incidents: the open ones, and those
/// resolved since the UI started.
fn opened_incidents(model: &Model, buffer: &mut Buffer, area: Rect, scale: Scale) {
    let theme = &model.settings.theme;
    let mut bins = vec![(0, Status::Resolved); scale.bars()];
    for incident in model.data.incidents.values() {
        let bar = minutes_ago(model.now, incident.created_at).and_then(|ago| scale.bar(ago));
        if let Some((number, worst)) = bar.and_then(|bar| bins.get_mut(bar)) {
            *number += 1;
            *worst = incident.status.min(*worst);
        }
    }
    let label = fit_right("opened", usize::from(scale.label - 1));
    put(buffer, area, 0, &Line::from(Span::styled(label, theme.faint)));
    for (bar, (number, worst)) in bins.iter().enumerate() {
        let style = if *number == 0 { theme.faint } else { status_style(theme, *worst) };
        let glyph = count_glyph(*number, model.settings.icons);
        buffer.set_stringn(scale.x(area, bar), area.y, glyph, 1, style);
    }
    let total: usize = bins.iter().map(|(number, _)| number).sum();
    let caveat = if area.width < 58 { "" } else { " (loaded incidents only)" };
    let text = format!("{} opened{caveat}", count_of(total, "incident"));
    let indent = " ".repeat(usize::from(scale.label));
    put(buffer, area, 1, &Line::from(Span::styled(format!("{indent}{text}"), theme.faint)));
}

/// Returns a sparkline of the last few minutes, at most `columns` wide, or `None` if there is no data.
pub(super) fn sparkline(model: &Model, columns: usize) -> Option<Line<'static>> {
    let events = events(model);
    if model.data.traffic.is_empty() || columns == 0 {
        return None;
    }
    let shown = &events[MINUTES.saturating_sub(columns)..];
    let peak = shown.iter().copied().max().unwrap_or(0).max(1);
    let glyph = |n: &u64| match (n, model.settings.icons) {
        (0, true) => "·",
        (0, false) => ".",
        (n, icons) => eighths(usize::try_from(n * 8 / peak).unwrap_or(8).max(1), icons),
    };
    let text: String = shown.iter().map(glyph).collect();
    Some(Line::from(Span::styled(text, model.settings.theme.faint)))
}
