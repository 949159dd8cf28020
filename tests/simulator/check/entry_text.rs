//! Formats journal entries as short sentences for the trace.

use std::fmt::Write as _;

use pd_domain::fact::Fact as Incidents;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::opening::Cause;
use pd_domain::notification::reply::conversation::MessageNote;
use pd_domain::notify::Fact as Notify;
use pd_pipeline::stage::{Body, Cursor};
use pd_store::journal::{JournalName, Seq};

/// Maximum number of characters shown for a fact that has no dedicated format.
const SHOWN_MAX: usize = 200;

/// Describes an entry of the incidents journal.
pub(super) fn incidents(seq: Seq, body: &Body<Incidents>) -> String {
    let facts: Vec<_> = body.facts.iter().map(incident_fact).collect();
    format!("writes incidents {seq}: {}{}", facts.join("; "), cursors(&body.cursors, &body.dropped))
}

/// Describes an entry of the notify journal.
pub(super) fn notify(seq: Seq, body: &Body<Notify>) -> String {
    let facts: Vec<_> = body.facts.iter().map(notify_fact).collect();
    format!("writes notify {seq}: {}{}", facts.join("; "), cursors(&body.cursors, &body.dropped))
}

fn cursors(cursors: &[(JournalName, Cursor)], dropped: &[JournalName]) -> String {
    let mut text = String::new();
    for (journal, cursor) in cursors {
        let _ = write!(text, " [{} to {}", journal_name(journal), cursor.next);
        if cursor.skip > 0 {
            let _ = write!(text, "+{}", cursor.skip);
        }
        if !cursor.ahead.is_empty() {
            let _ = write!(text, " ahead {:?}", cursor.ahead);
        }
        text.push(']');
    }
    for journal in dropped {
        let _ = write!(text, " [{} dropped]", journal_name(journal));
    }
    text
}

/// Returns the journal's name with its ID abbreviated.
fn journal_name(journal: &JournalName) -> String {
    match journal.as_str().strip_prefix("door/").and_then(|rest| rest.split_once('/')) {
        Some((intake, kind)) => format!("door {}… {kind}", &intake[intake.len().saturating_sub(6)..]),
        None => journal.to_string(),
    }
}

fn incident_fact(fact: &Incidents) -> String {
    match fact {
        Incidents::IncidentOpened(opened) => match &opened.cause {
            Cause::Event { dedup_key, .. } => format!("#{} opened for {dedup_key}", opened.number),
            Cause::Request { title, .. } => format!("#{} opened: {title}", opened.number),
        },
        Incidents::AlertRepeated { number, count, .. } => format!("#{number} repeated {count} times"),
        Incidents::AlertResolved { number, .. } => format!("#{number} has an alert resolved"),
        Incidents::IncidentAcknowledged { number, .. } => format!("#{number} acknowledged"),
        Incidents::IncidentUnacknowledged { number, .. } => format!("#{number} unacknowledged"),
        Incidents::IncidentResolved { number, reason, .. } => format!("#{number} resolved ({reason:?})"),
        Incidents::LevelEntered { number, level, round, reason, .. } => {
            format!("#{number} enters level {level}, round {round} ({reason:?})")
        }
        Incidents::UserPaged(page) => {
            let messages: Vec<_> =
                page.steps.iter().map(|step| format!("{:?}", step.contact.channel)).collect();
            format!(
                "page {} about #{} to {} by {}",
                page.page.n(),
                page.number.map_or(0, IncidentNumber::get),
                page.recipient,
                messages.join(", ")
            )
        }
        Incidents::PageSettled { number, page, reached, .. } => {
            format!("#{number}: page {} reached: {reached}", page.n())
        }
        Incidents::NotificationNoted { number, channel, outcome, .. } => {
            format!("#{number}: {channel:?} {outcome:?}")
        }
        Incidents::AnswerDecided(answer) => {
            format!("answer of {} decided: {:?}", answer.written_at, answer.result)
        }
        Incidents::ForwardQueued { event, .. } => format!("{:?} of {} queued", event.action, event.dedup_key),
        Incidents::MessageNoted(note) => message_note(note),
        Incidents::CommandJudged { verdict, .. } => format!("command decided: {verdict:?}"),
        Incidents::CloseRemembered(close) => {
            let action = if close.resolves { "resolve" } else { "acknowledge" };
            format!("{action} of {} remembered", close.dedup_key)
        }
        other => shorten(&format!("{other:?}")),
    }
}

fn notify_fact(fact: &Notify) -> String {
    let list = |ids: &[pd_domain::notification::id::NotificationId]| {
        ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    };
    match fact {
        Notify::PagePlanned(page) => {
            format!("page {} about #{} planned", page.page.n(), page.number.map_or(0, IncidentNumber::get))
        }
        Notify::NotificationsClaimed { ids, deadline, .. } => {
            format!("claims notification {} until {}", list(ids), deadline.to_iso_millis())
        }
        Notify::NotificationPostponed { ids, due, reason, .. } => {
            format!("notification {} postponed until {}: {reason}", list(ids), due.to_iso_millis())
        }
        Notify::NotificationEnded { id, outcome, .. } => format!("notification {id} ended: {outcome:?}"),
        Notify::NotificationsCancelled { ids, reason, .. } => {
            format!("notification {} cancelled: {reason:?}", list(ids))
        }
        Notify::MessageNoted(note) => message_note(note),
        Notify::ClaimShortened { id, deadline } => {
            format!("claim of {id} ends at {}", deadline.to_iso_millis())
        }
        Notify::NotificationAdvanced { id, .. } => format!("notification {id} is due earlier"),
        Notify::PageSettled { page, reached, .. } => format!("page {} settled, reached: {reached}", page.n()),
        other => shorten(&format!("{other:?}")),
    }
}

fn message_note(note: &MessageNote) -> String {
    let message = note.message.as_ref().map(|message| (message.id, &message.about, &message.delivery));
    format!("note {} ends {:?}, adds {message:?}", note.n, note.ends)
}

fn shorten(text: &str) -> String {
    match text.char_indices().nth(SHOWN_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
