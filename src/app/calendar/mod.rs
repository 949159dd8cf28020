//! A schedule's calendar: a timeline of its layers above a grid of days, for a week or a month.

mod entries;
mod shift;
mod swap;
mod timeline;

use askama::Template;
use jiff::ToSpan as _;
use jiff::civil::Date;
use pd_api::rest::error::Error;
use pd_api::routes::Routes;
use pd_base::zone::Zone;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::span::{Span, clip};

pub(crate) use self::entries::{COST_MAX, Entries};
use self::entries::{Entry, EntryKind};
pub(crate) use self::timeline::Timeline;
use crate::context::AppContext;
use crate::frame::query;
use crate::picker::Suggestions;
use crate::prose::Prose;

pub(crate) fn routes() -> Routes {
    shift::routes().merge(swap::routes())
}

#[derive(Template)]
#[template(path = "calendar.html")]
pub(crate) struct Calendar {
    title: String,
    period: Period,
    date: Date,
    today: Date,
    zone: String,
    zones: Suggestions,
    /// Why the requested time zone is not used.
    problem: Option<Prose>,
    /// `None` if there are too many shifts to show.
    shifts: Option<(Timeline, DayGrid)>,
}

#[derive(Clone, Copy, PartialEq, Eq, strum::AsRefStr)]
#[strum(serialize_all = "lowercase")]
enum Period {
    Week,
    Month,
}

impl Calendar {
    /// Shows the period that the query's `view`, `date` and `zone` select.
    pub(crate) fn new(cx: &mut AppContext, schedule: &Schedule) -> Result<Self, Error> {
        let problem = cx.use_requested_zone().err().map(|error| Prose::new(error.text()));
        let zone = &cx.reader.zone;
        let today = zone.civil(cx.now).date();
        let date = cx.cx.query.get("date").map_or(Ok(today), parse_date)?;
        let period = if cx.cx.query.get("view") == Some("month") { Period::Month } else { Period::Week };
        let (first, last, title) = match period {
            Period::Week => (date, date, monday_of(date).strftime("Week of %-d %B %Y")),
            Period::Month => (date.first_of_month(), date.last_of_month(), date.strftime("%B %Y")),
        };
        let range = between(zone, monday_of(first), monday_of(last).saturating_add(1.week()));
        let entries = Entries::new(cx, schedule, range);
        Ok(Self {
            title: title.to_string(),
            period,
            date,
            today,
            zone: zone.name().to_owned(),
            zones: Suggestions::time_zones(),
            problem,
            shifts: entries.map(|entries| (Timeline::with_layers(&entries), DayGrid::new(&entries))),
        })
    }

    fn link(&self, period: Period, date: Date) -> String {
        query(&[("view", period.as_ref()), ("date", &date.to_string()), ("zone", &self.zone)])
    }

    /// Returns the label and link of each navigation button.
    fn buttons(&self) -> [(&'static str, String); 4] {
        let (step, other, label) = match self.period {
            Period::Week => (1.week(), Period::Month, "Month"),
            Period::Month => (1.month(), Period::Week, "Week"),
        };
        [
            ("Previous", self.link(self.period, self.date.saturating_sub(step))),
            ("Today", self.link(self.period, self.today)),
            ("Next", self.link(self.period, self.date.saturating_add(step))),
            (label, self.link(other, self.date)),
        ]
    }
}

/// The final schedule and time off by day. On a phone, it is a list.
#[derive(Template)]
#[template(path = "day_grid.html")]
pub(crate) struct DayGrid(Vec<Day>);

struct Day {
    label: String,
    is_today: bool,
    /// Each entry with its hours on this day.
    entries: Vec<(String, Entry)>,
}

impl DayGrid {
    pub(crate) fn new(entries: &Entries<'_>) -> Self {
        let zone = &entries.cx.reader.zone;
        let all = [entries.final_schedule(), entries.time_off().concat()].concat();
        let day = |(date, whole): (Date, Span)| {
            let hours = |part: Span| {
                let end = if part.end == whole.end { "24:00".to_owned() } else { zone.format_time(part.end) };
                if part == whole {
                    "All day".to_owned()
                } else {
                    format!("{}–{end}", zone.format_time(part.start))
                }
            };
            Day {
                label: date.strftime("%a %-d %b").to_string(),
                is_today: whole.contains(entries.cx.now),
                entries: all
                    .iter()
                    .filter_map(|entry| Some((hours(clip(entry.span, whole)?), entry.clone())))
                    .collect(),
            }
        };
        Self(days(zone, entries.range).map(day).collect())
    }
}

pub(crate) fn parse_date(text: &str) -> Result<Date, Error> {
    let date = text.parse::<Date>().ok().filter(|date| (1971..2199).contains(&date.year()));
    date.ok_or_else(|| Error::invalid(format!("`{text}` is not a valid date; expected one like 2027-01-31")))
}

pub(crate) fn monday_of(date: Date) -> Date {
    date.saturating_sub(date.weekday().to_monday_zero_offset().days())
}

/// Returns the span from the start of one day to the start of another.
pub(crate) fn between(zone: &Zone, start: Date, end: Date) -> Span {
    Span { start: zone.instant(start.into()), end: zone.instant(end.into()) }
}

fn days(zone: &Zone, range: Span) -> impl Iterator<Item = (Date, Span)> {
    let dates = zone.civil(range.start).date().series(1.day());
    dates
        .map(|date| (date, between(zone, date, date.saturating_add(1.day()))))
        .take_while(move |(_, day)| day.start < range.end)
}

/// Returns the path of the calendar that shows the start of this span.
pub(crate) fn path(cx: &AppContext, schedule: &Schedule, span: Span) -> String {
    let zone = &cx.reader.zone;
    let date = zone.civil(span.start.max(cx.now)).date().to_string();
    format!("/app/schedules/{}{}", schedule.id, query(&[("date", &date), ("zone", zone.name())]))
}
