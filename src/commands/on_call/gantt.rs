//! Draws the chart for `pd schedule show`. Color improves readability, but no information is lost without it.

use jiff::tz::TimeZone;
use pd_base::time::Timestamp;
use pd_tui::ansi;
use pd_tui::gantt::{Chart, ICONS, Track};
use pd_tui::model::oncall_data::{Shift, TimeRange};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier, Style};

use crate::output::escape;

/// Minimum width of the chart, in columns. A narrower chart would be unreadable.
const COLUMNS_MIN: u16 = 20;
/// Maximum width of a row label, in columns.
const LABEL_MAX: u16 = 24;
/// Maximum width of a line, including its label, in columns.
const WIDTH_MAX: u16 = 1000;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Row {
    pub(crate) label: String,
    /// The shifts in chronological order, without overlaps. User names are already escaped.
    pub(crate) shifts: Vec<Shift>,
    /// Whether this row is the final schedule, in which gaps are shown as errors.
    pub(crate) is_final: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Frame {
    pub(crate) from: Timestamp,
    pub(crate) until: Timestamp,
    pub(crate) now: Timestamp,
    pub(crate) zone: TimeZone,
    /// Width of a line, including its label, in columns.
    pub(crate) width: usize,
}

/// Draws the chart, with dates above it and a mark for the current time.
pub(crate) fn draw(rows: &[Row], frame: &Frame) -> String {
    // Red is reserved for gaps. The indexed colors are readable on both light and dark backgrounds.
    const COLORS: [Color; 10] = [
        Color::Cyan,
        Color::Green,
        Color::Yellow,
        Color::Magenta,
        Color::Blue,
        Color::Indexed(208),
        Color::Indexed(99),
        Color::Indexed(211),
        Color::Indexed(137),
        Color::Indexed(66),
    ];
    let mut names: Vec<&str> =
        rows.iter().flat_map(|row| &row.shifts).map(|shift| &*shift.user.name).collect();
    names.sort_unstable();
    names.dedup();
    let width = u16::try_from(frame.width).unwrap_or(WIDTH_MAX).min(WIDTH_MAX);
    let longest = rows.iter().map(|row| row.label.chars().count()).max().unwrap_or(0);
    let label = u16::try_from(longest).unwrap_or(LABEL_MAX).min(LABEL_MAX).min(width / 3);
    let chart = Chart {
        window: TimeRange { from: frame.from, until: frame.until },
        columns: width.saturating_sub(label + 1).max(COLUMNS_MIN),
        glyphs: &ICONS,
        nobody: Style::new().add_modifier(Modifier::DIM),
        gap: Style::new().fg(Color::Red).add_modifier(Modifier::BOLD),
        user: Box::new(|user| {
            let index = names.binary_search(&&*user.name).unwrap_or(0);
            (ICONS.bar, Style::new().fg(COLORS[index % COLORS.len()]))
        }),
        is_dense: true,
    };
    let line = |draw: &dyn Fn(&mut Buffer, Rect)| {
        // The "now" marker may extend past the right edge of the chart.
        let mut buffer = Buffer::empty(Rect::new(0, 0, label + 1 + chart.columns + 5, 1));
        draw(&mut buffer, Rect::new(label + 1, 0, chart.columns, 1));
        ansi::row(&buffer, 0) + "\n"
    };
    let mut out = line(&|buffer, area| {
        for axis_label in chart.labels(&frame.zone, "", None) {
            buffer.set_string(area.x + axis_label.columns.start, 0, axis_label.text, Style::new());
        }
    });
    if let Some(column) = chart.column_of_now(frame.now) {
        out += &line(&|buffer, area| buffer.set_string(area.x + column, 0, "▼ now", Style::new()));
    }
    for row in rows {
        let gaps_since = row.is_final.then_some(Timestamp::MIN);
        let track = Track { shifts: &row.shifts, overrides: &[], gaps_since, known: None };
        out += &line(&|buffer, area| {
            buffer.set_stringn(0, 0, escape(&row.label), usize::from(label), Style::new());
            chart.draw(&track, buffer, area);
        });
    }
    out
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use pd_tui::model::read::Reference;

    fn at(text: &str) -> Timestamp {
        Timestamp::parse(text).unwrap()
    }

    fn shift(start: &str, end: &str, name: &str) -> Shift {
        Shift {
            start: at(start),
            end: at(end),
            user: Reference { id: name.to_owned(), name: name.to_owned() },
        }
    }

    fn plain(text: &str) -> String {
        anstream::adapter::strip_str(text).to_string()
    }

    #[test]
    fn shifts_and_gaps_are_visible_without_color() {
        let rows = [
            Row {
                label: "Day".to_owned(),
                shifts: vec![shift("2026-01-05T08:00Z", "2026-01-05T16:00Z", "ann")],
                is_final: false,
            },
            Row {
                label: "Final".to_owned(),
                shifts: vec![
                    shift("2026-01-05T00:00Z", "2026-01-05T08:00Z", "bob"),
                    shift("2026-01-05T08:00Z", "2026-01-05T16:00Z", "ann"),
                    shift("2026-01-06T00:00Z", "2026-01-06T23:59Z", "bob"),
                ],
                is_final: true,
            },
        ];
        let frame = Frame {
            from: at("2026-01-05T00:00Z"),
            until: at("2026-01-07T00:00Z"),
            now: at("2026-01-05T12:00Z"),
            zone: TimeZone::UTC,
            width: 54,
        };
        let drawn = plain(&draw(&rows, &frame));
        let lines: Vec<&str> = drawn.lines().collect();
        assert_eq!(lines[0], "      Mon 5       12:00       Tue 6       12:00");
        assert_eq!(lines[1], format!("{:18}▼ now", ""));
        assert!(lines[2].starts_with("Day   ········│ann────····"), "{drawn}");
        assert_eq!(lines[2].chars().count(), 54, "{drawn}");
        // Even a one-minute gap is shown.
        assert_eq!(lines[3].chars().count(), 54, "{drawn}");
        assert!(
            lines[3].starts_with("Final bob─────│ann────!nobody!│bob──") && lines[3].ends_with("─!"),
            "{drawn}"
        );
    }

    #[test]
    fn chart_keeps_its_line_count_at_any_width_and_time_range() {
        let row = Row {
            label: "a long label \u{1b}[31m that is cut".to_owned(),
            shifts: vec![
                shift("2026-03-28T00:00Z", "2026-03-29T00:59Z", "ann"),
                shift("2026-03-29T01:00Z", "2026-03-31T00:00Z", "bob"),
            ],
            is_final: true,
        };
        for width in [1, 10, 40, 80, 300] {
            for until in ["2026-03-28T00:10Z", "2026-03-30T00:00Z", "2027-03-30T00:00Z"] {
                let frame = Frame {
                    from: at("2026-03-28T00:00Z"),
                    until: at(until),
                    now: at("2026-03-28T00:05Z"),
                    zone: TimeZone::get("Europe/Berlin").unwrap(),
                    width,
                };
                let drawn = plain(&draw(std::slice::from_ref(&row), &frame));
                assert!(drawn.lines().count() == 3 && !drawn.contains('\u{1b}'), "{width} {until}\n{drawn}");
            }
        }
    }
}
