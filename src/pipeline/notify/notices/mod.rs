//! Writes notices, by the latest state and in the reader's time zone.

mod shifts;
mod sign_in;
mod weekly_report;

use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::id::ContactMethodId;
use pd_domain::incidents::state::State;
use pd_domain::incidents::table::Object;
use pd_domain::notice::Notice;
use pd_domain::policy::EscalationPolicy;
use pd_domain::purpose::Purpose;
use pd_domain::schedule::{Span, TIME_MAX};

use super::compose::MessageContext;
use super::transport::{Addressee, NoticeText};

pub(super) struct Writer<'a> {
    pub(super) state: &'a State,
    pub(super) context: &'a MessageContext<'a>,
    pub(super) to: &'a Addressee,
    pub(super) now: Timestamp,
}

impl Writer<'_> {
    /// `None`: a message with this purpose is no notice.
    pub(super) fn text(&self, purpose: Purpose) -> Option<NoticeText> {
        let Purpose::Notice(notice) = purpose else { return None };
        Some(match notice {
            Notice::ShiftGained(shift) => self.shift_gained(shift),
            Notice::ShiftLost(shift) => self.shift_lost(shift),
            Notice::CalendarUnread(id) => self.calendar_unread(id),
            Notice::CoverAsked(number) => self.cover_asked(number),
            Notice::WeeklyReport => self.weekly_report(),
            Notice::SignInCode(nonce) => self.code(self.to.recipient.user()?, nonce),
            Notice::Invitation { nonce, by } => self.invitation(self.to.recipient.user()?, nonce, by),
            Notice::CodeGuessed => sign_in::guessed(),
            Notice::TookOverLevel(id) => took_over(format!(
                "The escalation policy {} pages you from now on",
                self.name::<EscalationPolicy>(id)
            )),
            Notice::TookOverLastResort => {
                took_over("From now on you are paged when an escalation reaches nobody else".to_owned())
            }
            Notice::PushFailed(id) => self.push_failed(id),
            Notice::Handoff { schedule, at } => self.handoff(schedule, at),
        })
    }

    fn push_failed(&self, id: ContactMethodId) -> NoticeText {
        let method =
            self.to.recipient.user().and_then(|user| self.state.users.get(&user)?.contact_method(id));
        let why = method.and_then(|method| method.health.failure.as_ref()).map(|why| format!("Why: {why}."));
        NoticeText {
            headline: format!(
                "pd cannot reach you by push in {}",
                method.map_or("a browser", |method| &method.label)
            ),
            lines: why
                .into_iter()
                .chain(["Open the app on that device, and turn push on again.".to_owned()])
                .collect(),
            url: Some(self.context.links.of("/app/me")),
        }
    }

    fn name<T: Object>(&self, id: T::Id) -> Arc<str> {
        T::table(self.state).get(&id).map_or("(removed)", |it| it.name()).into()
    }

    /// `Mon 5 Jan 09:00`
    fn time(&self, at: Timestamp) -> String {
        self.to.zone.civil(at).strftime("%a %-d %b %H:%M").to_string()
    }

    fn span(&self, span: Span) -> String {
        let start = if span.start <= self.now { "now".to_owned() } else { self.time(span.start) };
        let end = if span.end < TIME_MAX { self.time(span.end) } else { "further notice".to_owned() };
        format!("from {start} until {end}")
    }

    fn zone_line(&self) -> String {
        format!("Times are in {}.", self.to.zone.name())
    }
}

fn took_over(headline: String) -> NoticeText {
    NoticeText {
        headline,
        lines: vec!["You take the place of a colleague who has left.".to_owned()],
        url: None,
    }
}
