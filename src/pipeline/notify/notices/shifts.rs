//! Notices about shifts.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::cover::Offer;
use pd_domain::handoff;
use pd_domain::id::{CalendarId, ScheduleId};
use pd_domain::notice::MovedShift;
use pd_domain::schedule::{Calendar, Schedule, Span, join_by_user};
use pd_domain::user::User;

use super::Writer;
use crate::notify::transport::NoticeText;

const AHEAD: Duration = Duration::from_hours(28 * 24);
const SHIFTS_MAX: usize = 14;
const INCIDENTS_MAX: usize = 15;
const TITLE_CHARS_MAX: usize = 80;

impl Writer<'_> {
    pub(super) fn shift_gained(&self, shift: MovedShift) -> NoticeText {
        let (schedule, span) = (self.name::<Schedule>(shift.schedule), self.span(shift.span));
        self.moved(shift, format!("You are on call for {schedule} {span}"))
    }

    pub(super) fn shift_lost(&self, shift: MovedShift) -> NoticeText {
        let (schedule, span) = (self.name::<Schedule>(shift.schedule), self.span(shift.span));
        let instead = self.state.schedules.get(&shift.schedule);
        let instead = instead.and_then(|it| self.state.resolve_schedule(it).on_call(shift.span.start));
        let instead = instead.map_or("nobody".into(), |it| self.name::<User>(it.user));
        self.moved(shift, format!("You are no longer on call for {schedule} {span}: {instead} is"))
    }

    pub(super) fn calendar_unread(&self, id: CalendarId) -> NoticeText {
        let failure = self.state.calendars.get(&id).and_then(|it| it.url()?.failure.as_ref());
        let why = failure.map(|it| format!("Since {}: {}.", self.time(it.since), it.reason));
        let cure = "Its earlier absences still count, but new ones do not. `pd calendar import URL` gives it another address.";
        NoticeText {
            headline: format!("pd cannot read your calendar {}", self.name::<Calendar>(id)),
            lines: why.into_iter().chain([cure.to_owned()]).collect(),
            url: None,
        }
    }

    pub(super) fn cover_asked(&self, number: u32) -> NoticeText {
        let Some((request, reader)) = self.state.cover_requests.get(&number).zip(self.to.recipient.user())
        else {
            return NoticeText {
                headline: "A request for cover has ended".to_owned(),
                ..NoticeText::default()
            };
        };
        let Offer { schedule, user, shifts, note, .. } = &request.offer;
        let (user, schedule) = (self.name::<User>(*user), self.name::<Schedule>(*schedule));
        let when = match shifts.as_slice() {
            [one] => self.span(*one),
            several => format!(
                "in {} shifts, the first {}",
                several.len(),
                several.first().map(|it| self.span(*it)).unwrap_or_default()
            ),
        };
        let mut lines =
            vec![format!("The first who accepts has it: by the link, or by `pd cover accept {number}`.")];
        lines.extend(
            shifts.iter().filter(|_| shifts.len() > 1).map(|shift| format!("- {}", self.span(*shift))),
        );
        lines.extend((!note.is_empty()).then(|| format!("\n{user} writes: {note}")));
        lines.extend([String::new(), self.zone_line()]);
        let url =
            self.context.links.of(&format!("/cover/{}", self.context.keyring.sign_cover(reader, request)));
        NoticeText {
            headline: format!("Can you cover for {user} in {schedule} {when}?"),
            lines,
            url: Some(url),
        }
    }

    pub(super) fn handoff(&self, schedule: ScheduleId, at: Timestamp) -> NoticeText {
        let note = self.state.handoff_notes.get(&schedule).filter(|note| note.passed_on_at == Some(at));
        let open: Vec<_> = handoff::open_incidents(self.state, schedule).collect();
        let count = match open.len() {
            0 => "nothing is open".to_owned(),
            1 => "1 incident is open".to_owned(),
            count => format!("{count} incidents are open"),
        };
        let mut headline = format!("You are on call for {} now: {count}", self.name::<Schedule>(schedule));
        let mut lines = Vec::new();
        if let Some(note) = note {
            let by = self.name::<User>(note.by);
            headline += &format!(", and {by} has left a note");
            lines.extend([format!("{by} writes: {}", note.text), String::new()]);
        }
        for incident in open.iter().take(INCIDENTS_MAX) {
            let state = handoff::standing(incident, |at| self.time(at));
            let title: String = incident.title.chars().take(TITLE_CHARS_MAX).collect();
            lines.push(format!("- #{} {state}: {title}", incident.number));
        }
        lines.extend([String::new(), format!("`pd handoff` shows all of it. {}", self.zone_line())]);
        NoticeText { headline, lines, url: None }
    }

    fn moved(&self, shift: MovedShift, headline: String) -> NoticeText {
        let more = if shift.more > 0 { ". Later shifts have changed, too" } else { "" };
        let by = shift.by.map_or("A calendar or a program".into(), |user| self.name::<User>(user));
        let mut lines = vec![format!("{by} made this change."), String::new()];
        lines.extend(self.next_shifts(shift.schedule));
        lines.extend([String::new(), self.zone_line()]);
        NoticeText { headline: headline + more, lines, url: None }
    }

    fn next_shifts(&self, id: ScheduleId) -> Vec<String> {
        let Some(schedule) = self.state.schedules.get(&id) else { return Vec::new() };
        let (schedule, range) =
            (self.state.resolve_schedule(schedule), Span { start: self.now, end: self.now.plus(AHEAD) });
        let all = join_by_user(&schedule.unclipped(schedule.shifts(range), range));
        let own = all.into_iter().filter(|(_, user)| Some(*user) == self.to.recipient.user());
        let mut lines: Vec<_> = own.map(|(span, _)| format!("- {}", self.span(span))).collect();
        if lines.is_empty() {
            return vec!["You have no shift there in the next four weeks.".to_owned()];
        }
        lines.truncate(SHIFTS_MAX);
        lines.insert(0, "Your next shifts there:".to_owned());
        lines
    }
}
