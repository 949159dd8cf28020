//! Notices about shifts.

use std::time::Duration;

use pd_domain::id::{CalendarId, ScheduleId};
use pd_domain::notice::MovedShift;
use pd_domain::schedule::{Calendar, Schedule, Span, join_by_user};
use pd_domain::user::User;

use super::Writer;
use crate::notify::transport::NoticeText;

const AHEAD: Duration = Duration::from_hours(28 * 24);
const SHIFTS_MAX: usize = 14;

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
