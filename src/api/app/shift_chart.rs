//! A schedule's next weeks as a picture: a bar for each shift, for each gap, and for each absence.

use std::collections::BTreeSet;

use askama::Template;
use pd_base::time::Timestamp;
use pd_domain::id::UserId;
use pd_domain::schedule::{Schedule, Shift, Span, clip, gaps, join_by_user};

use super::visit::Visit;
use crate::view::View;

const COLOURS: [&str; 6] = ["c0", "c1", "c2", "c3", "c4", "c5"];
/// Further ones would be thinner than a line.
const BARS_MAX: usize = 400;
const ABSENT_USERS_MAX: usize = 8;
/// In pixels, from the top.
const SHIFTS_AT: usize = 22;
const SHIFT_HEIGHT: usize = 34;
const ABSENCE_HEIGHT: usize = 22;

#[derive(Template)]
#[template(path = "app/shift_chart.html")]
pub(super) struct ShiftChart {
    /// Where each begins, in percent, with its weekday and its number.
    days: Vec<(f64, String, i8)>,
    bars: Vec<Bar>,
    now: f64,
    height: usize,
    /// The same in words, in order: when, and who.
    pub(super) lines: Vec<(String, String)>,
    pub(super) has_gaps: bool,
}

struct Bar {
    /// In percent.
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
    pub(super) fn new(
        visit: &Visit,
        view: &View<'_>,
        schedule: &Schedule,
        shifts: &[Shift],
        range: Span,
    ) -> Self {
        let (zone, length) = (&visit.reader.zone, range.end.since(range.start).as_secs_f64());
        let place = |at: Timestamp| (at.since(range.start).as_secs_f64() / length * 1e4).round() / 100.0;
        let bar = |span: Span, (y, height), class, label: String| {
            let end = if span.end < range.end { visit.time(span.end) } else { "later".to_owned() };
            let (x, when) =
                (place(span.start), format!("{} to {end}", visit.time(span.start.max(visit.now))));
            Bar {
                x,
                width: ((place(span.end) - x) * 100.0).round() / 100.0,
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
        // By their place among all users, so that each has one colour in all charts.
        let everybody = Vec::from_iter(view.state.users.by_age());
        let colour = |user: UserId| match everybody.iter().position(|id| *id == user) {
            _ if user == visit.user.id => "own",
            place => COLOURS[place.unwrap_or(0) % COLOURS.len()],
        };
        let (line, ahead) = ((SHIFTS_AT, SHIFT_HEIGHT), Span { start: visit.now, ..range });
        let joined = join_by_user(shifts).into_iter().filter(|(span, _)| span.end > visit.now);
        let mut bars: Vec<Bar> =
            joined.map(|(span, user)| bar(span, line, colour(user), view.name(user).into_owned())).collect();
        let gaps = Vec::from_iter(gaps(shifts, range).into_iter().filter_map(|gap| clip(gap, ahead)));
        bars.extend(gaps.iter().map(|gap| bar(*gap, line, "gap", "✕ nobody".to_owned())));
        bars.sort_by_key(|bar| bar.start);
        bars.truncate(BARS_MAX);
        let mut height = SHIFTS_AT + SHIFT_HEIGHT + 2;
        let absences = |user: &UserId| {
            Vec::from_iter(view.state.absences.of(*user).iter().filter_map(|it| clip(*it, ahead)))
        };
        for user in users.iter().filter(|user| !absences(user).is_empty()).take(ABSENT_USERS_MAX) {
            let label = format!("{} is away", view.name(*user));
            bars.extend(
                absences(user)
                    .into_iter()
                    .take(BARS_MAX)
                    .map(|it| bar(it, (height, ABSENCE_HEIGHT), "away", label.clone())),
            );
            height += ABSENCE_HEIGHT;
        }
        let days = zone.civil(range.start).date().series(jiff::Span::new().days(1));
        let days =
            days.map(|day| (zone.instant(day.into()), day)).take_while(|(start, _)| *start < range.end);
        Self {
            days: days
                .map(|(start, day)| (place(start), day.strftime("%a").to_string(), day.day()))
                .collect(),
            lines: bars.iter().map(|bar| (bar.when.clone(), bar.label.clone())).collect(),
            bars,
            now: place(visit.now),
            height,
            has_gaps: !gaps.is_empty(),
        }
    }
}
