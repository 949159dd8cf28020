//! A Gantt chart of shifts, for the terminal UI and `pd schedule show`. Its meaning does not depend on colour.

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

/// Symbols of the bars.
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
/// Where somebody should be on call.
pub(crate) const GAP: &str = "!";

type UserGlyph<'a> = Box<dyn Fn(&Reference) -> (&'static str, Style) + 'a>;

/// The range, the width and the styles of a chart.
pub struct Chart<'a> {
    pub window: TimeRange,
    pub columns: u16,
    pub glyphs: &'static Glyphs,
    pub nobody: Style,
    pub gap: Style,
    /// The sign and the style of a user's shifts.
    pub user: UserGlyph<'a>,
    /// Whether a day has few columns: then narrow gaps have a word, too, and the shortest hide the end of a shift, not
    /// the start of the next.
    pub is_dense: bool,
}

/// A label above the chart.
pub struct Label {
    pub columns: Range<u16>,
    pub text: String,
    /// Whether it is a day, not an hour.
    pub is_day: bool,
}

/// A row of the chart.
pub struct Track<'a> {
    pub shifts: &'a [Shift],
    /// Overrides, to be marked among the shifts.
    pub overrides: &'a [Shift],
    /// Since when gaps are errors; `None`: they never are.
    pub gaps_since: Option<Timestamp>,
    /// Range for which the shifts are known; `None`: unlimited.
    pub known: Option<TimeRange>,
}

impl Chart<'_> {
    /// The column nearest to a time; the number of columns at the end.
    pub fn column(&self, at: Timestamp) -> u16 {
        let whole = self.window.length().as_millis().max(1);
        let part = at.since(self.window.from).as_millis().min(whole);
        let column = (part * u128::from(self.columns) + whole / 2) / whole;
        u16::try_from(column).unwrap_or(self.columns).min(self.columns)
    }

    /// The column of the present, if it is visible.
    pub fn column_of_now(&self, now: Timestamp) -> Option<u16> {
        let seen = self.window.from <= now && now < self.window.until && self.columns > 0;
        seen.then(|| self.column(now).min(self.columns - 1))
    }

    /// The days, and the hours if there is room, each after `sign`. An hour does not cover the mark of the present in
    /// column `now`; a day is more important.
    pub fn labels(&self, zone: &TimeZone, sign: &str, now: Option<u16>) -> Vec<Label> {
        let (mut labels, mut free) = (Vec::new(), 0);
        for (at, local) in self.ticks(zone) {
            let is_day = local.time() == Time::midnight();
            let text = format!("{sign}{}", local.strftime(if is_day { "%a %-d" } else { "%H:%M" }));
            let start = self.column(at);
            let end = start.saturating_add(u16::try_from(width(&text)).unwrap_or(u16::MAX));
            let is_torn = !is_day && now.is_some_and(|now| start < now && now < end);
            if at >= self.window.from && !is_torn && start >= free && end <= self.columns {
                labels.push(Label { columns: start..end, text, is_day });
                free = end + 1;
            }
        }
        labels
    }

    /// The times to label, from the last midnight before the range.
    fn ticks(&self, zone: &TimeZone) -> Vec<(Timestamp, DateTime)> {
        let hours = self.window.length().as_secs() / 3600;
        let room = |step: &u64| u64::from(self.columns) * step / hours.max(1) >= 8;
        let step = [1, 2, 3, 6, 12, 24, 48, 168, 336].into_iter().find(room).unwrap_or(24 * 28);
        let Ok(first) = jiff::Timestamp::from_millisecond(self.window.from.as_millis()) else {
            return Vec::new();
        };
        let first = zone.to_datetime(first).date().to_datetime(Time::midnight());
        // The range begins up to a day after that midnight.
        let ticks = (0..hours + 48).step_by(usize::try_from(step).unwrap_or(24)).map_while(|hour| {
            let local = first.saturating_add(i64::try_from(hour).ok()?.hours());
            Some((instant(zone, local)?, local))
        });
        ticks.take_while(|(at, _)| *at < self.window.until).collect()
    }

    pub fn draw(&self, track: &Track<'_>, buffer: &mut Buffer, area: Rect) {
        let known = track.known.unwrap_or(self.window);
        let seen =
            TimeRange { from: self.window.from.max(known.from), until: self.window.until.min(known.until) };
        if seen.from >= seen.until {
            return;
        }
        fill(buffer, area, self.column(seen.from)..self.column(seen.until), self.glyphs.nobody, self.nobody);
        for shift in track.shifts.iter().filter(|it| it.end > seen.from && it.start < seen.until) {
            self.bar(track, shift, seen, buffer, area);
        }
        if let Some(since) = track.gaps_since {
            self.gaps(track.shifts, TimeRange { from: since.max(seen.from), ..seen }, buffer, area);
        }
    }

    fn bar(&self, track: &Track<'_>, shift: &Shift, seen: TimeRange, buffer: &mut Buffer, area: Rect) {
        let columns = self.column(shift.start.max(seen.from))..self.column(shift.end.min(seen.until));
        if columns.is_empty() {
            return;
        }
        let (sign, style) = (self.user)(&shift.user);
        fill(buffer, area, columns.clone(), sign, style);
        for other in track.overrides.iter().filter(|it| it.start < shift.end && shift.start < it.end) {
            if other.user.id == shift.user.id {
                let from = self.column(other.start.max(shift.start)).max(columns.start);
                let until = self.column(other.end.min(shift.end)).min(columns.end);
                fill(buffer, area, from..until, self.glyphs.overridden, style);
            }
        }
        let began = shift.start > seen.from || self.window.from < seen.from;
        // The start of a long name is more useful than a sign that it was cut.
        let text = format!("{}{}", if began { self.glyphs.shift_start } else { "" }, shift.user.name);
        buffer.set_stringn(area.x + columns.start, area.y, &text, columns.len(), style);
    }

    /// Marks times without anybody on call, however short.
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

/// The moment at which clocks in a zone show a local time.
pub(crate) fn instant(zone: &TimeZone, local: DateTime) -> Option<Timestamp> {
    let at = zone.to_ambiguous_timestamp(local).compatible().ok()?;
    Some(Timestamp::from_millis(at.as_millisecond()))
}

/// Fills columns of a row with a symbol.
fn fill(buffer: &mut Buffer, area: Rect, columns: Range<u16>, sign: &str, style: Style) {
    for column in columns.start..columns.end.min(area.width) {
        if let Some(cell) = buffer.cell_mut((area.x + column, area.y)) {
            cell.reset();
            cell.set_symbol(sign).set_style(style);
        }
    }
}
