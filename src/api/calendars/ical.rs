//! Renders shifts as an iCalendar file (RFC 5545).

use std::fmt::Write as _;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::id::{ScheduleId, UserId};
use pd_domain::on_call::schedule::{FeedScope, Schedule, join_by_user};
use pd_domain::span::Span;
use pd_domain::state::State;

use crate::rest::ranges::COST_MAX;

/// Maximum length of a line in bytes; longer ones are folded.
const LINE_MAX: usize = 75;
/// The shortest range that is worth showing.
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Renders the shifts in `range`, ordered by schedule and start time. If that would be too expensive, only the days
/// around `now` are rendered.
pub(crate) fn write(state: &State, scope: FeedScope, range: Span, now: Timestamp) -> String {
    let mut out = String::new();
    let mut line = |text: String| fold(&mut out, &text);
    line("BEGIN:VCALENDAR".to_owned());
    line("VERSION:2.0".to_owned());
    line("PRODID:-//pd//on-call//EN".to_owned());
    line("CALSCALE:GREGORIAN".to_owned());
    line("METHOD:PUBLISH".to_owned());
    line(format!("X-WR-CALNAME:{}", escaped(&title(state, scope))));
    // How often calendar apps should refresh the feed.
    line("REFRESH-INTERVAL;VALUE=DURATION:PT1H".to_owned());
    line("X-PUBLISHED-TTL:PT1H".to_owned());
    let schedules: Vec<&Schedule> = match scope {
        FeedScope::Board(_) => Vec::new(),
        FeedScope::Schedule(id) => state.schedules.get(&id).map(|schedule| &**schedule).into_iter().collect(),
        FeedScope::User(user) => {
            let ids = state.schedules_of(user, range.start);
            ids.iter().filter_map(|id| state.schedules.get(id)).map(|schedule| &**schedule).collect()
        }
    };
    let total_cost = schedules
        .iter()
        .fold(0_u64, |total, schedule| total.saturating_add(state.render_cost(schedule.id, range)));
    let share = if total_cost > COST_MAX { COST_MAX / schedules.len() as u64 } else { COST_MAX };
    for schedule in schedules {
        let Some(range) = affordable_range(state, schedule.id, range, now, share) else { continue };
        let resolved = state.resolve_schedule(schedule);
        for (span, user) in join_by_user(&resolved.unclipped(resolved.shifts(range), range)) {
            if let FeedScope::User(feed_user) = scope
                && feed_user != user
            {
                continue;
            }
            let span = Span { end: span.end.min(range.end.max(span.start)), ..span };
            event(&mut line, state, schedule, span, user, now);
        }
    }
    line("END:VCALENDAR".to_owned());
    out
}

/// Shrinks `range` around `now` until rendering it costs no more than `cost`. Returns `None` if even a range of
/// less than a day is too expensive.
fn affordable_range(
    state: &State,
    schedule: ScheduleId,
    mut range: Span,
    now: Timestamp,
    cost: u64,
) -> Option<Span> {
    while state.render_cost(schedule, range) > cost {
        if range.end.since(range.start) < DAY {
            return None;
        }
        range =
            Span { start: now.minus(now.since(range.start) / 2), end: now.plus(range.end.since(now) / 2) };
    }
    Some(range)
}

fn event(
    line: &mut impl FnMut(String),
    state: &State,
    schedule: &Schedule,
    span: Span,
    user: UserId,
    now: Timestamp,
) {
    let name = state.user_name(user).map_or("a deleted user", |name| name);
    line("BEGIN:VEVENT".to_owned());
    line(format!("UID:{}", uid(schedule.id, user, span.start)));
    line(format!("DTSTAMP:{}", stamp(now)));
    line(format!("DTSTART:{}", stamp(span.start)));
    line(format!("DTEND:{}", stamp(span.end)));
    line(format!("SUMMARY:{}", escaped(&format!("On call: {name} ({})", schedule.name))));
    line("TRANSP:TRANSPARENT".to_owned());
    line("END:VEVENT".to_owned());
}

/// Returns a stable ID, so that calendar apps recognize a shift when they refresh.
fn uid(schedule: ScheduleId, user: UserId, start: Timestamp) -> String {
    format!("{schedule}-{user}-{}@pd", start.as_millis() / 1000)
}

fn title(state: &State, scope: FeedScope) -> String {
    match scope {
        FeedScope::User(id) => match state.users.get(&id) {
            Some(user) => format!("On call: {}", user.name),
            None => "On call".to_owned(),
        },
        FeedScope::Board(_) => String::new(),
        FeedScope::Schedule(id) => match state.schedules.get(&id) {
            Some(schedule) => format!("On call: {}", schedule.name),
            None => "On call".to_owned(),
        },
    }
}

/// Formats a time as `20260105T070000Z`.
fn stamp(at: Timestamp) -> String {
    at.to_iso().replace(['-', ':'], "")
}

fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\\' | ';' | ',' => out.extend(['\\', c]),
            '\n' => out.push_str("\\n"),
            c if c.is_control() => {}
            c => out.push(c),
        }
    }
    out
}

/// Writes a line, folding it at [`LINE_MAX`] bytes without splitting a character.
fn fold(out: &mut String, text: &str) {
    let mut length = 0;
    for c in text.chars() {
        if length + c.len_utf8() > LINE_MAX {
            out.push_str("\r\n ");
            length = 1;
        }
        let _ = out.write_char(c);
        length += c.len_utf8();
    }
    out.push_str("\r\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lines_are_folded_and_text_is_escaped() {
        let mut out = String::new();
        fold(&mut out, &format!("SUMMARY:{}", escaped(&"ä,b;c\\\n".repeat(20))));
        assert!(out.split("\r\n").all(|line| line.len() <= LINE_MAX), "{out}");
        assert_eq!(out.replace("\r\n ", ""), format!("SUMMARY:{}\r\n", "ä\\,b\\;c\\\\\\n".repeat(20)));
    }
}
