//! Composes notices from the latest state, in the recipient's time zone.

mod incidents;
mod shifts;
mod sign_in;
mod teams;
mod weekly_report;

use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::id::ContactMethodId;
use pd_domain::notification::notice::Notice;
use pd_domain::notification::purpose::Purpose;
use pd_domain::on_call::policy::EscalationPolicy;
use pd_domain::on_call::schedule::TIME_MAX;
use pd_domain::span::Span;
use pd_domain::state::State;
use pd_domain::state::tables::InState;
use pd_domain::user::channel::PUSH_SUBSCRIPTION_GONE;

use super::compose::MessageContext;
use super::transport::{Addressee, NoticeText};

pub(super) struct Writer<'a> {
    pub(super) state: &'a State,
    pub(super) context: &'a MessageContext<'a>,
    pub(super) to: &'a Addressee,
    pub(super) now: Timestamp,
}

impl Writer<'_> {
    /// Returns the text of a notice, or `None` if a message with this purpose is not a notice.
    pub(super) fn text(&self, purpose: Purpose) -> Option<NoticeText> {
        let Purpose::Notice(notice) = purpose else { return None };
        Some(match notice {
            Notice::ShiftGained(shift) => self.shift_gained(shift),
            Notice::ShiftLost(shift) => self.shift_lost(shift),
            Notice::CalendarUnread(id) => self.calendar_unread(id),
            Notice::CoverAsked(number) => self.cover_requested(number),
            Notice::CoverUnaccepted { number, shift } => self.cover_unaccepted(number, shift),
            Notice::TeamAffected(change) => self.team_affected(change),
            Notice::WeeklyReport => self.weekly_report(),
            Notice::SignInCode(nonce) => self.code(self.to.recipient.user()?, nonce),
            Notice::Invitation { nonce, by } => self.invitation(self.to.recipient.user()?, nonce, by),
            Notice::CodeGuessed => sign_in::code_guessed(),
            Notice::SignInAddressChanged { by } => self.address_changed(by),
            Notice::SsoLinked => self.sso_linked(),
            Notice::PushRemoved => self.push_removed(),
            Notice::PageUnanswered(number) => self.page_unanswered(number),
            Notice::MadeLead(number) => self.made_lead(number),
            Notice::LeadDeclined { number, user } => self.lead_declined(number, user),
            Notice::Reopened(number) => self.reopened(number),
            Notice::LateUpdate(id) => self.late_update(id),
            Notice::TookOverLevel(id) => took_over(format!(
                "You were added to the escalation policy {}",
                self.name::<EscalationPolicy>(id)
            )),
            Notice::TookOverLastResort => {
                took_over("You are now the last resort, paged when nobody else can be reached".to_owned())
            }
            Notice::PushFailed(id) => self.push_failed(id),
            Notice::Handoff { schedule, at } => self.handoff(schedule, at),
            Notice::HandoffAnnouncement { schedule, at } => self.handoff_announcement(schedule, at),
        })
    }

    fn push_failed(&self, id: ContactMethodId) -> NoticeText {
        let method =
            self.to.recipient.user().and_then(|user| self.state.users.get(&user)?.contact_method(id));
        // A missing contact method means that its push subscription no longer exists, and that the method was
        // therefore deleted before this notice was sent.
        let reason = method.map_or(Some(PUSH_SUBSCRIPTION_GONE), |method| method.health.failure.as_deref());
        let reason_line = reason.map(|reason| format!("Reason: {reason}."));
        NoticeText {
            headline: format!(
                "pd cannot send push notifications to {}",
                method.map_or("your browser", |method| &method.label)
            ),
            lines: reason_line
                .into_iter()
                .chain(["Open the web app on that device and turn push back on.".to_owned()])
                .collect(),
            url: Some(self.context.links.url("/app/me")),
        }
    }

    fn name<T: InState>(&self, id: T::Id) -> Arc<str> {
        let current = T::table(self.state).get(&id).map(|object| object.name().into());
        current
            .or_else(|| self.state.former_name(T::KIND, id.into()).cloned())
            .unwrap_or_else(|| "(removed)".into())
    }

    /// Formats a time like `Mon 5 Jan 09:00`.
    fn time(&self, at: Timestamp) -> String {
        self.to.zone.format_short(at)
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
    NoticeText { headline, lines: vec!["You are replacing a colleague who has left.".to_owned()], url: None }
}
