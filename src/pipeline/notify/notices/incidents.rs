//! Notices about incidents that the recipient does not need to respond to.

use pd_domain::event::ellipsis;
use pd_domain::id::{IncidentNumber, UserId};
use pd_domain::incident::{EscalateReason, Status};
use pd_domain::user::User;

use super::Writer;
use crate::notify::explanation;
use crate::notify::transport::NoticeText;

const TITLE_CHARS_MAX: usize = 50;

impl Writer<'_> {
    pub(super) fn page_unanswered(&self, number: IncidentNumber) -> NoticeText {
        let Some(incident) = self.state.incidents.get(&number) else {
            return self.about_incident(number, format!("Your page #{number} is resolved"));
        };
        let names: Vec<_> =
            incident.assignments.iter().map(|assignment| self.name::<User>(assignment.user)).collect();
        let outcome = match incident.status {
            Status::Triggered if incident.has_reached_nobody() => "has not reached anyone yet".to_owned(),
            Status::Triggered if incident.escalation.exhausted => {
                "was not acknowledged, and nobody is left to escalate to".to_owned()
            }
            Status::Triggered
                if explanation::latest_escalation(incident) == Some(EscalateReason::NobodyReached) =>
            {
                format!("could not be delivered and has escalated to {}", names.join(", "))
            }
            Status::Triggered => format!("was not acknowledged and has escalated to {}", names.join(", ")),
            // Someone responded while this message was queued.
            _ => format!(
                "was {}",
                explanation::status(self.state, incident)
                    .unwrap_or_else(|| incident.status.as_str().to_owned())
            ),
        };
        self.about_incident(number, format!("Your page #{number} {outcome}: {}", incident.title))
    }

    pub(super) fn made_lead(&self, number: IncidentNumber) -> NoticeText {
        self.with_title(number, &format!("You are now the lead of incident #{number}"))
    }

    pub(super) fn lead_declined(&self, number: IncidentNumber, user: UserId) -> NoticeText {
        self.with_title(number, &format!("{} declined to lead incident #{number}", self.name::<User>(user)))
    }

    pub(super) fn reopened(&self, number: IncidentNumber) -> NoticeText {
        self.with_title(number, &format!("Incident #{number} has reopened"))
    }

    pub(super) fn late_update(&self, id: u64) -> NoticeText {
        let Some(update) = self.state.late_updates.get(&id) else {
            return NoticeText {
                headline: "A resolved incident has a new status update".to_owned(),
                ..NoticeText::default()
            };
        };
        let by = explanation::agent_name(self.state, update.by);
        let subject = if update.subject.is_empty() { String::new() } else { format!(": {}", update.subject) };
        // Put the update's text in the headline, because an SMS includes only the headline.
        let headline = format!(
            "[#{}] Update: {}: {}",
            update.number,
            ellipsis(&update.title, TITLE_CHARS_MAX),
            update.message
        );
        let lines = vec![format!("Update from {by}{subject}: {}", update.message)];
        NoticeText { lines, ..self.about_incident(update.number, headline) }
    }

    fn with_title(&self, number: IncidentNumber, headline: &str) -> NoticeText {
        let title = self.state.incidents.get(&number).map(|incident| format!(": {}", incident.title));
        self.about_incident(number, format!("{headline}{}", title.unwrap_or_default()))
    }

    fn about_incident(&self, number: IncidentNumber, headline: String) -> NoticeText {
        NoticeText {
            headline,
            lines: Vec::new(),
            url: Some(self.context.links.url(&format!("/app/incidents/{number}"))),
        }
    }
}
