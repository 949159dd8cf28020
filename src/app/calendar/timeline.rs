//! A chart with a bar for each shift, gap and period of time off.

use askama::Template;
use pd_base::time::Timestamp;

use super::days;
use super::entries::{Entries, Entry, EntryKind};

/// Minimum width at which a bar has room for a name on a phone, as a percentage of the chart's width.
const PHONE_LEGIBLE_WIDTH: f64 = 14.0;
/// The same for a desktop.
const LEGIBLE_WIDTH: f64 = 4.5;
const ABSENT_USERS_MAX: usize = 8;
/// Heights in pixels.
const HEADING_HEIGHT: usize = 20;
const LANE_HEIGHT: usize = 24;
const FINAL_HEIGHT: usize = 34;

#[derive(Template)]
#[template(path = "timeline.html")]
pub(crate) struct Timeline {
    /// The days as (x position in percent, weekday, day of the month).
    days: Vec<(f64, String, i8)>,
    /// The headings of the lanes, with their y positions.
    headings: Vec<(usize, String)>,
    bars: Vec<Bar>,
    now: Option<f64>,
    height: usize,
    pub(crate) has_gaps: bool,
}

struct Bar {
    /// `x` and `width` are percentages of the chart's width.
    x: f64,
    width: f64,
    y: usize,
    height: usize,
    label: String,
    when: String,
    entry: Entry,
}

impl Timeline {
    /// Shows only the final schedule and time off.
    pub(crate) fn compact(entries: &Entries<'_>) -> Self {
        Self::new(entries, Vec::new())
    }

    pub(crate) fn with_layers(entries: &Entries<'_>) -> Self {
        Self::new(entries, entries.layers())
    }

    fn new(entries: &Entries<'_>, layers: Vec<(String, Vec<Entry>)>) -> Self {
        let now = entries.cx.now;
        let shifts = entries.final_schedule();
        let days = days(&entries.cx.reader.zone, entries.range);
        let mut chart = Self {
            days: days
                .map(|(date, span)| {
                    (position(entries, span.start), date.strftime("%a").to_string(), date.day())
                })
                .collect(),
            headings: Vec::new(),
            bars: Vec::new(),
            now: entries.range.contains(now).then(|| position(entries, now)),
            height: HEADING_HEIGHT,
            has_gaps: shifts.iter().any(|shift| shift.kind == EntryKind::Gap),
        };
        for (name, layer) in layers {
            chart.add_heading(name);
            chart.add_lane(entries, layer, LANE_HEIGHT);
        }
        if !chart.headings.is_empty() {
            chart.add_heading("Final schedule".to_owned());
        }
        chart.add_lane(entries, shifts, FINAL_HEIGHT);
        for absences in entries.time_off().into_iter().take(ABSENT_USERS_MAX) {
            chart.add_lane(entries, absences, LANE_HEIGHT);
        }
        chart
    }

    fn add_heading(&mut self, text: String) {
        self.height += HEADING_HEIGHT;
        self.headings.push((self.height, text));
    }

    fn add_lane(&mut self, entries: &Entries<'_>, lane: Vec<Entry>, height: usize) {
        let cx = entries.cx;
        for entry in lane {
            self.bars.push(Bar {
                x: position(entries, entry.span.start),
                width: width(entries, &entry),
                y: self.height,
                height,
                label: if entry.remark.is_empty() {
                    entry.name.clone()
                } else {
                    format!("{} ({})", entry.name, entry.remark)
                },
                when: cx.reader.zone.format_range(entry.span.start, entry.span.end, cx.now),
                entry,
            });
        }
        self.height += height;
    }
}

fn position(entries: &Entries<'_>, at: Timestamp) -> f64 {
    let range = entries.range;
    100.0 * at.since(range.start).div_duration_f64(range.end.since(range.start))
}

fn width(entries: &Entries<'_>, entry: &Entry) -> f64 {
    position(entries, entry.span.end) - position(entries, entry.span.start)
}
