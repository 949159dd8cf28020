//! A Gantt chart of shifts, used by the terminal UI and `pd schedule show`. The chart is legible without color.

use std::ops::Range;

use jiff::ToSpan as _;
use jiff::civil::{DateTime, Time};
use jiff::tz::TimeZone;
use pd_base::time::Timestamp;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;

use super::model::oncall_data::{Shift, TimeRange, gaps};
use super::model::read::Reference;
use super::text::{cut, width};

/// The symbols that bars are drawn with.
#[derive(Debug)]
pub struct Glyphs {
    pub shift_start: &'static str,
    pub bar: &'static str,
    pub mine: &'static str,
    pub overridden: &'static str,
    pub nobody: &'static str,
    pub now: &'static str,
}

pub const ICONS: Glyphs =
    Glyphs { shift_start: "│", bar: "─", mine: "━", overridden: "═", nobody: "·", now: "┃" };
pub(crate) const LETTERS: Glyphs =
    Glyphs { shift_start: "|", bar: "-", mine: "#", overridden: "=", nobody: ".", now: ":" };
/// Marks a coverage gap: a period in which someone should be on call but no one is.
pub(crate) const GAP: &str = "!";

type UserGlyph<'a> = Box<dyn Fn(&Reference) -> (&'static str, Style) + 'a>;

/// A chart's time range, width and styles.
pub struct Chart<'a> {
    pub window: TimeRange,
    pub columns: u16,
    pub glyphs: &'static Glyphs,
    pub nobody: Style,
    pub gap: Style,
    /// Returns the symbol and style for a user's shifts.
    pub user: UserGlyph<'a>,
    /// Whether each day gets only a few columns. In a dense chart, even narrow gaps are labeled, and a gap shorter
    /// than one column covers the end of the previous shift rather than the start of the next.
    pub is_dense: bool,
}

/// A label above the chart.
pub struct Label {
    pub columns: Range<u16>,
    pub text: String,
    /// Whether the label marks a day rather than an hour.
    pub is_day: bool,
}

/// A row of the chart.
pub struct Track<'a> {
    pub shifts: &'a [Shift],
    /// Overrides to highlight within the shifts.
    pub overrides: &'a [Shift],
    /// The time from which gaps are marked as errors, or `None` to never mark them.
    pub gaps_since: Option<Timestamp>,
    /// The range for which the shifts are known, or `None` if it is unbounded.
    pub known: Option<TimeRange>,
}

impl Chart<'_> {
    /// Returns the column nearest to `at`. The end of the window maps to `columns`, one past the last column.
    pub fn column(&self, at: Timestamp) -> u16 {
        let whole = self.window.length().as_millis().max(1);
        let part = at.since(self.window.from).as_millis().min(whole);
        let column = (part * u128::from(self.columns) + whole / 2) / whole;
        u16::try_from(column).unwrap_or(self.columns).min(self.columns)
    }

    /// Returns the column for `now`, or `None` if that time is outside the chart.
    pub fn column_of_now(&self, now: Timestamp) -> Option<u16> {
        let is_visible = self.window.from <= now && now < self.window.until && self.columns > 0;
        is_visible.then(|| self.column(now).min(self.columns - 1))
    }

    /// Returns labels for the days and, if there is room, the hours, each preceded by `prefix`. An hour label is
    /// omitted if it would overlap the current-time marker in column `now`. Day labels are kept regardless.
    pub fn labels(&self, zone: &TimeZone, prefix: &str, now: Option<u16>) -> Vec<Label> {
        let mut labels = Vec::new();
        let mut next_free_column = 0;
        for (at, local) in self.ticks(zone) {
            let is_day = local.time() == Time::midnight();
            let text = format!("{prefix}{}", local.strftime(if is_day { "%a %-d" } else { "%H:%M" }));
            let start = self.column(at);
            let end = start.saturating_add(u16::try_from(width(&text)).unwrap_or(u16::MAX));
            let overlaps_now = !is_day && now.is_some_and(|now| start < now && now < end);
            if at >= self.window.from && !overlaps_now && start >= next_free_column && end <= self.columns {
                labels.push(Label { columns: start..end, text, is_day });
                next_free_column = end + 1;
            }
        }
        labels
    }

    /// Returns the times to label, starting at the last midnight before the range.
    fn ticks(&self, zone: &TimeZone) -> Vec<(Timestamp, DateTime)> {
        let hours = self.window.length().as_secs() / 3600;
        let has_room = |step: &u64| u64::from(self.columns) * step / hours.max(1) >= 8;
        let step = [1, 2, 3, 6, 12, 24, 48, 168, 336].into_iter().find(has_room).unwrap_or(24 * 28);
        let Ok(first) = jiff::Timestamp::from_millisecond(self.window.from.as_millis()) else {
            return Vec::new();
        };
        let first = zone.to_datetime(first).date().to_datetime(Time::midnight());
        // Generate extra hours, because the range can begin up to a day after that first midnight.
        let ticks = (0..hours + 48).step_by(usize::try_from(step).unwrap_or(24)).map_while(|hour| {
            let local = first.saturating_add(i64::try_from(hour).ok()?.hours());
            Some((instant(zone, local)?, local))
        });
        ticks.take_while(|(at, _)| *at < self.window.until).collect()
    }

    pub fn draw(&self, track: &Track<'_>, buffer: &mut Buffer, area: Rect) {
        let known = track.known.unwrap_or(self.window);
        let visible =
            TimeRange { from: self.window.from.max(known.from), until: self.window.until.min(known.until) };
        if visible.from >= visible.until {
            return;
        }
        fill(
            buffer,
            area,
            self.column(visible.from)..self.column(visible.until),
            self.glyphs.nobody,
            self.nobody,
        );
        for shift in
            track.shifts.iter().filter(|shift| shift.end > visible.from && shift.start < visible.until)
        {
            self.bar(track, shift, visible, buffer, area);
        }
        if let Some(since) = track.gaps_since {
            self.gaps(track.shifts, TimeRange { from: since.max(visible.from), ..visible }, buffer, area);
        }
    }

    fn bar(&self, track: &Track<'_>, shift: &Shift, visible: TimeRange, buffer: &mut Buffer, area: Rect) {
        let columns = self.column(shift.start.max(visible.from))..self.column(shift.end.min(visible.until));
        if columns.is_empty() {
            return;
        }
        let (glyph, style) = (self.user)(&shift.user);
        fill(buffer, area, columns.clone(), glyph, style);
        for other in track.overrides.iter().filter(|other| other.start < shift.end && shift.start < other.end)
        {
            if other.user.id == shift.user.id {
                let from = self.column(other.start.max(shift.start)).max(columns.start);
                let until = self.column(other.end.min(shift.end)).min(columns.end);
                fill(buffer, area, from..until, self.glyphs.overridden, style);
            }
        }
        let shows_start = shift.start > visible.from || self.window.from < visible.from;
        // Clip a long name without an ellipsis, because the space is better spent on the name's first letters.
        let text = format!("{}{}", if shows_start { self.glyphs.shift_start } else { "" }, shift.user.name);
        buffer.set_stringn(area.x + columns.start, area.y, &text, columns.len(), style);
    }

    /// Marks every period with no one on call, however short.
    fn gaps(&self, shifts: &[Shift], range: TimeRange, buffer: &mut Buffer, area: Rect) {
        for (from, until) in gaps(shifts, range.from, range.until) {
            let end = self.column(until);
            let last = if self.is_dense { end } else { self.columns };
            let start = self.column(from).min(last.saturating_sub(1));
            let columns = start..end.max(start + 1);
            let room = columns.len();
            fill(buffer, area, columns, GAP, self.gap);
            if self.is_dense || room >= 6 {
                let word = if self.is_dense { "!nobody".to_owned() } else { cut("!nobody", room) };
                buffer.set_stringn(area.x + start, area.y, word, room, self.gap);
            }
        }
    }
}

/// Converts a local time in `zone` to a timestamp.
pub(crate) fn instant(zone: &TimeZone, local: DateTime) -> Option<Timestamp> {
    let at = zone.to_ambiguous_timestamp(local).compatible().ok()?;
    Some(Timestamp::from_millis(at.as_millisecond()))
}

/// Fills columns of a row with a symbol.
fn fill(buffer: &mut Buffer, area: Rect, columns: Range<u16>, glyph: &str, style: Style) {
    for column in columns.start..columns.end.min(area.width) {
        if let Some(cell) = buffer.cell_mut((area.x + column, area.y)) {
            cell.reset();
            cell.set_symbol(glyph).set_style(style);
        }
    }
}
