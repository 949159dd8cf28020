//! A chart of a schedule's upcoming weeks, with a bar for each shift, coverage gap and period of time off.

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use pd_api::view::View;
use pd_base::time::Timestamp;
use pd_domain::id::UserId;
use pd_domain::on_call::schedule::{Schedule, Shift, gaps, join_by_user};
use pd_domain::span::{Span, clip};

use super::agenda::Agenda;
use super::context::AppContext;

const COLORS: [&str; 9] = ["c0", "c1", "c2", "c3", "c4", "c5", "c6", "c7", "c8"];
/// Minimum width at which a bar has room for a name on a phone, as a percentage of the chart's width.
const LEGIBLE_WIDTH: f64 = 14.0;
/// Number of days in the agenda that replaces the chart when its bars are too narrow to read.
const AGENDA_DAYS: usize = 3;
/// Maximum number of bars. With more than this, they would be too thin to see.
const BARS_MAX: usize = 400;
const ABSENT_USERS_MAX: usize = 8;
/// Offset of the shift bars from the top of the chart, in pixels.
const SHIFTS_TOP: usize = 22;
const SHIFT_HEIGHT: usize = 34;
const ABSENCE_HEIGHT: usize = 22;

#[derive(Template)]
#[template(path = "shift_chart.html")]
pub(crate) struct ShiftChart {
    /// The days as (x position in percent, weekday, day of the month).
    days: Vec<(f64, String, i8)>,
    bars: Vec<Bar>,
    now: f64,
    height: usize,
    /// Whether most bars are too narrow for a phone.
    is_dense: bool,
    agenda: Agenda,
    pub(crate) has_gaps: bool,
}

struct Bar {
    /// `x` and `width` are percentages of the chart's width.
    x: f64,
    width: f64,
    y: usize,
    height: usize,
    class: &'static str,
    label: String,
    when: String,
    start: Timestamp,
}

impl ShiftChart {
    pub(crate) fn new(
        cx: &AppContext,
        view: &View<'_>,
        schedule: &Schedule,
        shifts: &[Shift],
        range: Span,
    ) -> Self {
        let zone = &cx.reader.zone;
        let length = range.end.since(range.start).as_secs_f64();
        let position = |at: Timestamp| (at.since(range.start).as_secs_f64() / length * 1e4).round() / 100.0;
        let bar = |span: Span, (y, height), class, label: String| {
            let x = position(span.start);
            let start = cx.time(span.start.max(cx.now));
            let when = if span.end < range.end {
                format!("{start} to {}", cx.time(span.end))
            } else {
                format!("from {start}")
            };
            Bar {
                x,
                width: ((position(span.end) - x) * 100.0).round() / 100.0,
                y,
                height,
                class,
                label,
                when,
                start: span.start,
            }
        };
        let users = Vec::from_iter(BTreeSet::from_iter(
            schedule.layers.iter().flat_map(|layer| &layer.users).copied(),
        ));
        let others = shifts.iter().filter(|shift| shift.span.end > cx.now).map(|shift| shift.on_call.user);
        let others = BTreeSet::from_iter(others.filter(|user| *user != cx.user.id));
        let colors = assign_colors(view.state.users.by_age(), &others);
        let color = |user: UserId| {
            if user == cx.user.id { "own" } else { colors.get(&user).unwrap_or(&COLORS[0]) }
        };
        let line = (SHIFTS_TOP, SHIFT_HEIGHT);
        let upcoming = Span { start: cx.now, ..range };
        let joined = join_by_user(shifts).into_iter().filter(|(span, _)| span.end > cx.now);
        let mut bars: Vec<Bar> =
            joined.map(|(span, user)| bar(span, line, color(user), view.name(user).into_owned())).collect();
        let gaps = Vec::from_iter(gaps(shifts, range).into_iter().filter_map(|gap| clip(gap, upcoming)));
        bars.extend(gaps.iter().map(|gap| bar(*gap, line, "gap", "✕ nobody".to_owned())));
        bars.sort_by_key(|bar| bar.start);
        bars.truncate(BARS_MAX);
        let is_dense = bars.iter().filter(|bar| bar.width < LEGIBLE_WIDTH).count() * 2 > bars.len();
        let agenda = Agenda::for_schedule(cx, view, schedule, range);
        let mut height = SHIFTS_TOP + SHIFT_HEIGHT + 2;
        let absences = |user: &UserId| {
            Vec::from_iter(view.state.absences.of(*user).iter().filter_map(|span| clip(*span, upcoming)))
        };
        for user in users.iter().filter(|user| !absences(user).is_empty()).take(ABSENT_USERS_MAX) {
            let label = format!("{} (time off)", view.name(*user));
            bars.extend(
                absences(user)
                    .into_iter()
                    .take(BARS_MAX)
                    .map(|span| bar(span, (height, ABSENCE_HEIGHT), "away", label.clone())),
            );
            height += ABSENCE_HEIGHT;
        }
        let days = zone.civil(range.start).date().series(jiff::Span::new().days(1));
        let days =
            days.map(|day| (zone.instant(day.into()), day)).take_while(|(start, _)| *start < range.end);
        Self {
            days: days
                .map(|(start, day)| (position(start), day.strftime("%a").to_string(), day.day()))
                .collect(),
            is_dense,
            agenda: agenda.folded_after(if is_dense { AGENDA_DAYS } else { 0 }),
            bars,
            now: position(cx.now),
            height,
            has_gaps: !gaps.is_empty(),
        }
    }
}

/// Assigns a color to each shown user. The color is derived from the user's position among all users, so it is the
/// same in every chart. If another user in this chart already has that color, the next free color is used.
fn assign_colors<T: Copy + Ord>(
    everyone: impl Iterator<Item = T>,
    shown: &BTreeSet<T>,
) -> BTreeMap<T, &'static str> {
    let mut colors = BTreeMap::new();
    let mut taken = BTreeSet::new();
    for (position, user) in everyone.enumerate().filter(|(_, user)| shown.contains(user)) {
        if taken.len() == COLORS.len() {
            taken.clear();
        }
        let mut candidates = COLORS.into_iter().cycle().skip(position % COLORS.len());
        colors.extend(candidates.find(|color| taken.insert(*color)).map(|color| (user, color)));
    }
    colors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colors_are_reused_only_when_palette_is_exhausted() {
        let distinct = |shown: BTreeSet<usize>| {
            let colors = assign_colors(0..1000, &shown);
            assert_eq!(colors.len(), shown.len());
            BTreeSet::from_iter(colors.into_values()).len()
        };
        assert_eq!(distinct((0..COLORS.len()).map(|index| index * COLORS.len()).collect()), COLORS.len());
        assert_eq!(distinct((0..30).collect()), COLORS.len());
    }
}
