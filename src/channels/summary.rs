//! One-line summaries for messages: the subject, and the command that the recipient most likely wants to run.

use pd_base::details::one_line;
use pd_base::time::Timestamp;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{ResolveReason, Status};
use pd_domain::notification::purpose::Purpose;
use pd_domain::on_call::shift_notice::ShiftNoticeKind;
use pd_pipeline::notify::transport::{AboutIncident, AboutShift, Message, MessageKind};

use super::text::cut;

/// Returns the URL at which the recipient confirms that a test message arrived.
pub(super) fn confirm_url(message: &Message) -> Option<String> {
    message.reply_url().filter(|_| message.is_test())
}

/// Returns the URL at which the recipient of a notice can act on it.
pub(super) fn notice_url(message: &Message) -> Option<&str> {
    let MessageKind::Notice(notice) = &message.kind else { return None };
    notice.url.as_deref()
}

/// Returns the subject followed by the confirmation or notice link, for channels that show only one line.
pub(super) fn notice_line(message: &Message) -> String {
    let confirm = confirm_url(message).map(|url| format!(". To confirm, open {url}"));
    let confirm = confirm.or_else(|| notice_url(message).map(|url| format!(" {url}")));
    subject(message, usize::MAX) + &confirm.unwrap_or_default()
}

/// Returns the first incident's title and the number of other incidents, in at most `chars_max` characters. For a
/// message that is not about an incident, returns its one-line text.
pub(super) fn subject(message: &Message, chars_max: usize) -> String {
    match &message.kind {
        MessageKind::Incidents(incidents) => incidents_text(incidents, chars_max),
        MessageKind::Shift(shift) => shift_text(message, shift),
        MessageKind::OptedOut => "pd cannot page you by SMS because you opted out (STOP, CANCEL, etc.). Text START to the same number".to_owned(),
        MessageKind::Notice(notice) => cut(&one_line(&notice.headline), chars_max, "…"),
        MessageKind::Test { code: Some(code), .. } => format!("Your pd code is {code}"),
        MessageKind::Test { code: None, .. } => "Test message: pd can reach you here".to_owned(),
    }
}

fn incidents_text(incidents: &[AboutIncident], chars_max: usize) -> String {
    let Some(about) = incidents.first() else { return String::new() };
    let more = match incidents.len() {
        0 | 1 => alert_count(about).map(|count| format!(" ({count})")).unwrap_or_default(),
        several => format!(" (and {} more)", several - 1),
    };
    let title = one_line(&about.incident.title);
    let numbered_title = format!("[#{}] {}{title}", about.incident.number, kind(about));
    format!("{}{more}", cut(&numbered_title, chars_max.saturating_sub(more.len()), "…"))
}

fn shift_text(message: &Message, shift: &AboutShift) -> String {
    let schedule = cut(&one_line(&shift.schedule_name), 60, "...");
    let at = day_and_time(message, shift.at);
    let until = shift.until.map(|end| format!(" until {}", day_and_time(message, end))).unwrap_or_default();
    match shift.kind {
        ShiftNoticeKind::Start => format!("You are on call for {schedule} from {at}{until}"),
        ShiftNoticeKind::Test => format!("Test page: you are on call for {schedule} from {at}"),
        ShiftNoticeKind::End => {
            let next = shift.next_user.as_deref().map_or_else(|| "nobody".to_owned(), one_line);
            format!("Your shift for {schedule} ends {at}; {next} takes over")
        }
    }
}

/// Formats a time in the recipient's time zone, such as `tomorrow 09:00` or `Monday 12 January 09:00`.
fn day_and_time(message: &Message, at: Timestamp) -> String {
    message.to.zone.format_spoken(at, message.at)
}

/// Returns a count such as `40 alerts`, or `None` for a single alert. Messages show the count because an incident's
/// title describes only its first alert.
pub(super) fn alert_count(about: &AboutIncident) -> Option<String> {
    let count = about.incident.own_alerts().count();
    (count > 1).then(|| format!("{count} alerts"))
}

pub(super) fn merged_into(about: &AboutIncident) -> Option<IncidentNumber> {
    match about.incident.status {
        Status::Resolved { reason: ResolveReason::Merged { into }, .. } => Some(into),
        _ => None,
    }
}

/// Returns the prefix for a title, such as `P1 Reminder: `. It consists of the priority and, unless the message is
/// a page, the kind of message.
pub(super) fn kind(about: &AboutIncident) -> String {
    if let Some(into) = merged_into(about).filter(|_| !matches!(about.purpose, Purpose::StatusUpdate { .. }))
    {
        return format!("Merged into #{into}: ");
    }
    let priority = about.priority.map(|level| format!("P{level} ")).unwrap_or_default();
    priority + purpose_label(about)
}

pub(super) fn purpose_label(about: &AboutIncident) -> &'static str {
    match about.purpose {
        // Use the incident's current status, which may have changed again since the message was planned.
        Purpose::StatusChange | Purpose::Post => match about.incident.status {
            Status::Triggered => "",
            Status::Acknowledged => "Acknowledged: ",
            Status::Resolved { .. } => "Resolved: ",
        },
        Purpose::Responder => "Help needed: ",
        Purpose::Reminder => "Reminder: ",
        Purpose::StatusUpdate { .. } => "Update: ",
        Purpose::Triggered
        | Purpose::Escalated
        | Purpose::Unacknowledged
        | Purpose::Reassigned
        | Purpose::Reopened
        | Purpose::Event(_)
        | Purpose::Shift(_)
        | Purpose::OptedOut
        | Purpose::Notice(_)
        | Purpose::Ping => "",
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct SuggestedCommand {
    /// What the command does, such as `Acknowledge`.
    pub(super) label: &'static str,
    /// A shorter label for narrow columns, such as `ack`.
    pub(super) short_label: &'static str,
    pub(super) command: String,
}

/// Returns the command that the recipient most likely wants to run.
pub(super) fn suggested_command(about: &AboutIncident) -> Option<SuggestedCommand> {
    let (label, short_label, command) = match about.purpose {
        Purpose::StatusUpdate { .. }
        | Purpose::Event(_)
        | Purpose::Ping
        | Purpose::StatusChange
        | Purpose::Post
        | Purpose::Shift(_)
        | Purpose::OptedOut
        | Purpose::Notice(_) => return None,
        Purpose::Responder => ("Help", "help", "responder join"),
        Purpose::Reminder => ("Resolve", "resolve", "resolve"),
        Purpose::Triggered
        | Purpose::Escalated
        | Purpose::Unacknowledged
        | Purpose::Reassigned
        | Purpose::Reopened => ("Acknowledge", "ack", "ack"),
    };
    let command = format!("pd {command} {}", about.incident.number);
    Some(SuggestedCommand { label, short_label, command })
}
