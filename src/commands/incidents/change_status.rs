//! Changes the status of incidents, for `pd ack`, `pd resolve`, `pd snooze` and `pd unack`.

use std::time::Duration;

use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_client::incidents::update_of;
use pd_client::{Client, Typed};
use pd_wire::endpoints;
use pd_wire::rest::dry_run::DryRunOutcome;
use pd_wire::rest::envelope::One;
use pd_wire::rest::incident::{Incident, IncidentStatus, IncidentUpdate};
use pd_wire::rest::note::NoteCreate;

use super::batch::Batch;
use super::{message_option, notified, selection, still_paging, view};
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit, report};
use crate::output::TimeFormat;
use crate::session::Session;
use crate::time_args;

/// The status that a command sets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TargetStatus {
    Acknowledged,
    Resolved,
    /// Acknowledged for this many seconds, or until the exact time if the user gave one.
    Snoozed(u64, Option<Timestamp>),
    /// Neither acknowledged nor snoozed.
    Triggered,
}

impl TargetStatus {
    pub(crate) fn status(self) -> &'static str {
        match self {
            Self::Acknowledged => "acknowledged",
            Self::Resolved => "resolved",
            Self::Snoozed(..) => "snoozed",
            Self::Triggered => "triggered",
        }
    }

    pub(crate) fn verb(self) -> &'static str {
        match self {
            Self::Acknowledged => "acknowledge",
            Self::Resolved => "resolve",
            Self::Snoozed(..) => "snooze",
            Self::Triggered => "unacknowledge",
        }
    }

    /// Returns ` until TIME` for a snooze that starts at `now`, and an empty string for any other status.
    pub(crate) fn until_suffix(self, now: Timestamp) -> String {
        let Self::Snoozed(seconds, until) = self else { return String::new() };
        let end = until.unwrap_or_else(|| now.plus(Duration::from_secs(seconds)));
        format!(" until {}", time_args::zoned_time(&end.to_iso()))
    }

    /// Sets this status on the given incidents. If `if_open` is set, the server skips resolved incidents.
    /// Otherwise, a single resolved incident fails the whole request.
    pub async fn submit(
        self,
        client: &Client,
        ids: &[&str],
        if_open: bool,
    ) -> Result<Vec<Typed<Incident>>, pd_client::Error> {
        self.submit_with_note(client, ids, if_open, None).await
    }

    /// Like [`Self::submit`], but with an optional note. Only a request that resolves can carry one.
    pub(crate) async fn submit_with_note(
        self,
        client: &Client,
        ids: &[&str],
        if_open: bool,
        note: Option<&str>,
    ) -> Result<Vec<Typed<Incident>>, pd_client::Error> {
        match self {
            Self::Snoozed(seconds, until) => client.snooze_incidents(ids, seconds, until, if_open).await,
            _ => client.change_incidents(&self.updates(client, ids, if_open, note)).await,
        }
    }

    /// A dry run of [`Self::submit_with_note`].
    pub(crate) async fn dry_run(
        self,
        client: &Client,
        ids: &[&str],
        if_open: bool,
        note: Option<&str>,
    ) -> Result<DryRunOutcome, pd_client::Error> {
        match self {
            Self::Snoozed(seconds, until) => client.check_snooze(ids, seconds, until, if_open).await,
            _ => client.check_incident_changes(&self.updates(client, ids, if_open, note)).await,
        }
    }

    fn updates(
        self,
        client: &Client,
        ids: &[&str],
        if_open: bool,
        note: Option<&str>,
    ) -> Vec<IncidentUpdate> {
        let status = match self {
            Self::Acknowledged | Self::Snoozed(..) => IncidentStatus::Acknowledged,
            Self::Resolved => IncidentStatus::Resolved,
            Self::Triggered => IncidentStatus::Triggered,
        };
        let if_open = if_open && !client.target().is_pagerduty();
        let resolution = note.filter(|_| self == Self::Resolved).map(str::to_owned);
        let fields =
            IncidentUpdate { status: Some(status), if_open, resolution, ..IncidentUpdate::default() };
        ids.iter().map(|id| update_of(id, fields.clone())).collect()
    }

    fn check(self, incident: &Incident) -> StatusCheck {
        match (self, incident.status.known()) {
            (Self::Acknowledged, Some(IncidentStatus::Acknowledged))
            | (Self::Resolved, Some(IncidentStatus::Resolved))
            | (Self::Triggered, Some(IncidentStatus::Triggered)) => StatusCheck::Unchanged,
            (Self::Acknowledged | Self::Snoozed(..) | Self::Triggered, Some(IncidentStatus::Resolved)) => {
                StatusCheck::AlreadyResolved
            }
            _ => StatusCheck::Change,
        }
    }
}

enum StatusCheck {
    Change,
    Unchanged,
    AlreadyResolved,
}

/// The incidents that a command changes.
#[derive(Debug, clap::Args)]
pub(crate) struct IncidentArgs {
    /// Incident numbers, ranges such as 4-15, IDs or dedup keys; `-` reads them from standard input, one per line
    #[arg(value_name = "INCIDENT", required = true)]
    pub(crate) incidents: Vec<String>,
    #[command(flatten)]
    pub(crate) dry: DryRun,
}

#[derive(Debug, Default)]
pub(crate) struct BulkResult {
    /// Print changes without making them.
    pub(crate) dry_run: bool,
    /// What the server decided in a dry run.
    pub(crate) outcome: DryRunOutcome,
    /// The note to add to the changed incidents, from `-m`.
    pub(crate) note: Option<String>,
    /// Changed incidents, in their new state.
    pub(crate) done: Vec<Typed<Incident>>,
    /// Incidents that already had the target status.
    pub(crate) unchanged: Vec<Typed<Incident>>,
    /// Names of the incidents that could not be changed.
    pub(crate) failed: Vec<String>,
    /// Exit code of the first failure.
    first_failure: Option<Exit>,
}

impl BulkResult {
    pub(crate) fn new(dry_run: bool) -> Self {
        Self { dry_run, ..Self::default() }
    }

    pub(crate) fn with_note(self, note: Option<String>) -> Self {
        Self { note, ..self }
    }

    /// Adds the note to each changed incident. Stops at the first failure, which is likely to repeat for the rest.
    pub(crate) async fn add_note(&mut self, session: &mut Session, client: &Client) {
        let note = self.note.as_deref().unwrap_or_default().trim().to_owned();
        if note.is_empty() {
            return;
        }
        for (index, incident) in self.done.iter().enumerate() {
            let call =
                endpoints::CREATE_NOTE.send_to(&incident.head.id, One(NoteCreate { content: note.clone() }));
            let added = if self.dry_run {
                client.dry_run(&call).await.map(drop)
            } else {
                client.execute(call).await.map(drop)
            };
            if let Err(error) = added {
                let context = format!("the note was not added to {}", view::numbers(&self.done[index..]));
                self.record_failures(session, &[], &anyhow::Error::from(error).context(context));
                return;
            }
        }
        if !self.done.is_empty() && !self.dry_run && session.out.is_prose() {
            let incidents = match self.done.as_slice() {
                [only] => view::number(only),
                several => count_of(several.len(), "incident"),
            };
            session.out.note(&format!("added the note to {incidents}"));
        }
    }

    /// Warns that the note was not added to the incidents that needed no change.
    pub(crate) fn warn_of_unused_note(&self, session: &mut Session) {
        if self.note.is_some() && !self.unchanged.is_empty() {
            let verb = if self.dry_run { "would not be" } else { "was not" };
            let numbers = view::numbers(&self.unchanged);
            session.out.warn(&format!("the note {verb} added to {numbers}; add it with `pd note`"));
        }
    }

    /// Prints and records an error for one incident.
    pub(crate) fn record_failure(
        &mut self,
        session: &mut Session,
        name: &str,
        error: impl Into<anyhow::Error>,
    ) {
        let error = error.into();
        // The server's message may be as short as one word. Add the incident's name if the message does not already
        // contain it.
        let error =
            if contains_word(&format!("{error}"), name) { error } else { error.context(name.to_owned()) };
        self.record_failures(session, &[name], &error);
    }

    /// Prints and records one error for several incidents.
    pub(crate) fn record_failures(&mut self, session: &mut Session, names: &[&str], error: &anyhow::Error) {
        self.first_failure.get_or_insert(report(error).map_or(Exit::Ok, |report| report.exit));
        self.failed.extend(names.iter().map(|name| (*name).to_owned()));
        session.report_error(error);
    }

    /// Applies the changes in one request. The server applies either all of them or none. If it rejects or denies
    /// the batch, each change is retried individually.
    ///
    /// # Errors
    /// Returns an error if the request fails for any reason other than the rejection of a batch with several
    /// incidents. Nothing is recorded in that case.
    pub(crate) async fn change<T>(
        &mut self,
        session: &mut Session,
        changes: &[T],
        name: impl Fn(&T) -> &str,
        mut submit: impl AsyncFnMut(&[T]) -> Result<Vec<Typed<Incident>>, pd_client::Error>,
    ) -> Result<(), pd_client::Error> {
        match submit(changes).await {
            Err(pd_client::Error::Rejected { .. } | pd_client::Error::NotFound { .. })
                if changes.len() > 1 => {}
            Err(error) if error.is_denied() && changes.len() > 1 => {}
            result => {
                self.done.extend(result?);
                return Ok(());
            }
        }
        for change in changes {
            match submit(std::slice::from_ref(change)).await {
                Ok(changed) => self.done.extend(changed),
                Err(error) => self.record_failure(session, name(change), error),
            }
        }
        Ok(())
    }

    pub(crate) fn exit(&self, error_unchanged: bool, others_done: bool) -> Exit {
        let some_done = others_done || !self.done.is_empty() || !self.unchanged.is_empty();
        match self.first_failure {
            Some(_) if some_done => Exit::PartlyDone,
            Some(exit) => exit,
            None if error_unchanged && self.done.is_empty() && !others_done => Exit::Unchanged,
            None => Exit::Ok,
        }
    }
}

/// Whether `text` contains `name` as a whole word. A port number, such as the `11` in `http://127.0.0.1:11`, does
/// not count.
fn contains_word(text: &str, name: &str) -> bool {
    text.match_indices(name).any(|(at, _)| {
        let before = text[..at].chars().next_back();
        let after = text[at + name.len()..].chars().next();
        let starts_word = before.is_none_or(|c| !c.is_alphanumeric() && !matches!(c, ':' | '.'));
        starts_word && after.is_none_or(|c| !c.is_alphanumeric() && c != '.')
    })
}

/// Sets the status of the named incidents. In a dry run, only prints what would change.
pub(crate) async fn change_by_name(
    session: &mut Session,
    names: Vec<String>,
    target: TargetStatus,
    mut result: BulkResult,
    error_unchanged: bool,
) -> anyhow::Result<Exit> {
    session.out.check_columns(&view::INCIDENT_COLUMNS)?;
    let client = session.client().await?;
    let found = selection::find(session, &client, names, selection::Choice::Unique).await?;
    if result.note.is_some() {
        message_option::check_quoted(&found)?;
    }
    change_all(session, &client, target, found, &mut result).await;
    print(session, &client, &result, target).await?;
    if target != TargetStatus::Resolved {
        result.add_note(session, &client).await;
    }
    result.warn_of_unused_note(session);
    Ok(result.exit(error_unchanged, false))
}

/// Sets the status of incidents that have already been looked up.
pub(crate) async fn change_all(
    session: &mut Session,
    client: &Client,
    target: TargetStatus,
    found: Vec<(String, Result<Typed<Incident>, pd_client::Error>)>,
    result: &mut BulkResult,
) {
    let mut open: Vec<Typed<Incident>> = Vec::new();
    for (name, lookup) in found {
        match lookup {
            Err(error) => result.record_failure(session, &name, error),
            // Two names may refer to the same incident.
            Ok(incident)
                if open.iter().chain(&result.unchanged).any(|other| other.head.id == incident.head.id) => {}
            Ok(incident) => match target.check(&incident) {
                StatusCheck::Change => open.push(incident),
                StatusCheck::Unchanged if joins_by_acknowledging(client, target, &incident).await => {
                    open.push(incident)
                }
                StatusCheck::Unchanged => result.unchanged.push(incident),
                StatusCheck::AlreadyResolved => {
                    result.record_failure(
                        session,
                        &name,
                        CliError::failed(view::already_resolved(&incident)),
                    );
                }
            },
        }
    }
    if open.is_empty() {
        return;
    }
    let mut batch = Batch::new(client, target, false, result);
    if let Err(error) = batch.change(session, &open, result).await {
        result.record_failure(session, &view::numbers(&open), error);
    }
    batch.finish(session, result);
    if !result.dry_run {
        still_paging::after_ending_holds(session, &open, &result.done);
    }
}

/// Whether acknowledging the incident would accept the current user's pending responder request. This applies even
/// if someone else has already acknowledged the incident.
async fn joins_by_acknowledging(client: &Client, target: TargetStatus, incident: &Incident) -> bool {
    let pending = || incident.incidents_responders.iter().filter(|responder| responder.state == "pending");
    if !matches!(target, TargetStatus::Acknowledged) || pending().next().is_none() {
        return false;
    }
    let me = crate::lookup::id(client, pd_base::kind::Kind::User, "me").await;
    me.is_ok_and(|me| pending().any(|responder| responder.user.id == me))
}

pub(crate) async fn print(
    session: &mut Session,
    client: &Client,
    result: &BulkResult,
    target: TargetStatus,
) -> anyhow::Result<()> {
    let now = session.now();
    if !session.out.is_prose() {
        let all: Vec<_> = result.done.iter().chain(&result.unchanged).cloned().collect();
        return session.out.list("incident", &all, &view::INCIDENT_COLUMNS, now);
    }
    let time_format = session.out.time_format(now);
    let mut text = String::new();
    for incident in result.done.iter().filter(|_| result.dry_run) {
        text +=
            &format!("would {} {}{}\n", target.verb(), view::headline(incident), target.until_suffix(now));
    }
    text += &notified::planned_pages(session, &result.outcome.paged);
    for incident in result.done.iter().filter(|_| !result.dry_run) {
        let until = incident.snoozed_until.as_ref().filter(|_| matches!(target, TargetStatus::Snoozed(..)));
        let until = until.map(|until| format!(" until {}", time_args::zoned_time(until))).unwrap_or_default();
        let verb = if matches!(target, TargetStatus::Triggered) { "unacknowledged" } else { target.status() };
        text += &format!("{verb} {}{until}\n", view::headline(incident));
        if result.done.len() <= notified::REPORTS_MAX {
            match target {
                TargetStatus::Resolved => text += &notified::resolution(session, client, incident).await,
                TargetStatus::Triggered => text += &notified::pages(session, client, incident).await,
                TargetStatus::Acknowledged | TargetStatus::Snoozed(..) => {}
            }
        }
    }
    for incident in &result.unchanged {
        text += &format!(
            "{}: {}\n",
            view::headline(incident),
            describe_unchanged(incident, target, &time_format)
        );
    }
    session.out.text(&text)?;
    if matches!(target, TargetStatus::Snoozed(..)) {
        still_paging::after_snooze(session, client, &result.done).await;
    }
    Ok(())
}

/// Describes an incident that needed no change, such as `already acknowledged by ann 3m ago`.
fn describe_unchanged(incident: &Incident, target: TargetStatus, time_format: &TimeFormat) -> String {
    let (who, when) = match (target, incident.acknowledgements.last()) {
        (TargetStatus::Acknowledged, Some(last)) => (last.acknowledger.summary.as_deref(), &last.at),
        _ => (view::changed_by(incident), &incident.last_status_change_at),
    };
    let who = who.map(|who| format!(" by {}", crate::output::escape(who)));
    let when = (!when.is_empty()).then(|| format!(" {}", time_format.phrase(when)));
    format!("already {}{}{}", target.status(), who.unwrap_or_default(), when.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::contains_word;

    #[test]
    fn word_search_ignores_partial_words_and_port_numbers() {
        for (text, name, expected) in [
            ("cannot reach http://127.0.0.1:41123: connection refused", "11", false),
            ("cannot reach http://127.0.0.1:11: connection refused", "11", false),
            ("cannot reach http://127.0.0.1:80: connection refused", "1", false),
            ("11 is already resolved", "11", true),
            ("no incident `queue`", "queue", true),
            ("no incident #11", "11", true),
            ("the queues are full", "queue", false),
        ] {
            assert_eq!(contains_word(text, name), expected, "{name} in {text}");
        }
    }
}
