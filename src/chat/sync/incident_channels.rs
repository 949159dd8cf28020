//! Creates incident channels, keeps them current, and archives them. Each completed step is recorded in the state.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::text::count_of;
use pd_channels::chat::Error;
use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandOutput, CommandResult, Operation};
use pd_domain::id::IncidentNumber;
use pd_domain::incident::Incident;
use pd_domain::notification::incident_channel::{
    AUTOMATIC_PERIOD, IncidentChannel, IncidentChannelChange as Change, SUMMARY_CLAIM, Summary as Posting,
};

use super::attempts::Attempts;
use super::summary::{Summary, TOPIC_LABEL};
use super::{Context, PlatformDown, ROUND_MAX};

/// How long to wait after a step could not be recorded.
const STORE_PAUSE: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct IncidentChannels {
    attempts: Attempts<IncidentNumber>,
    /// The hash of each summary that this server has written. The state records a hash only once the topic is current
    /// too, which can take much longer.
    written: BTreeMap<IncidentNumber, String>,
    /// Number of incidents that are without a channel because of the limit.
    over_limit: usize,
}

impl IncidentChannels {
    pub(super) async fn round(&mut self, context: Context<'_>) -> Result<(), PlatformDown> {
        let state = context.service.state();
        // Progress cannot be recorded without the database, or before `pd store upgrade`.
        if state.outages.is_local() || !state.has_format_8() {
            return Ok(());
        }
        self.request_automatic(context).await;
        let started_at = context.monotonic();
        let all = context.service.state().incident_channels.clone();
        self.attempts.retain(|number| all.contains_key(number));
        self.written.retain(|number, _| all.get(number).is_some_and(|channel| !channel.is_archived));
        // The newest incident is the one that people are waiting for.
        for (number, channel) in all.iter().rev() {
            let job = Job::new(context, *number, channel);
            let goal = job.goal();
            if context.monotonic() > started_at + ROUND_MAX {
                break;
            }
            if self.attempts.due(number, &goal, started_at).is_some() {
                let result = job.run(self.written.entry(*number).or_default()).await;
                let subject = format!("the channel of incident #{number}");
                self.attempts.record(context, (*number, &goal, &subject), &result)?;
                // After a recorded step, the same goal can come up again, as when someone asks for a second invitation.
                let current = context.service.state().incident_channels.get(number).cloned();
                if result.is_ok() && !current.is_some_and(|current| Arc::ptr_eq(&current, channel)) {
                    self.attempts.retain(|other| other != number);
                }
            }
        }
        Ok(())
    }

    async fn request_automatic(&mut self, context: Context<'_>) {
        let Some(level) = context.workspace.settings().priority else { return };
        let state = context.service.state();
        let now = context.service.deps.clock.now();
        let due = state.incidents_due_for_channel(level, now);
        let allowed = state.automatic_channels_left(now);
        if due.len() > allowed && self.over_limit == 0 {
            tracing::warn!("too many incidents at once, so some get no channel automatically");
        }
        self.over_limit = due.len().saturating_sub(allowed);
        for number in due.into_iter().take(allowed) {
            if record(context, number, Change::Request).await.is_err() {
                context.service.deps.clock.sleep(STORE_PAUSE).await;
                return;
            }
        }
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = String> {
        let over_limit = (self.over_limit > 0).then(|| {
            let count = count_of(self.over_limit, "incident");
            format!("{count} got no channel, because too many opened at once; ask for one with `/pd channel`")
        });
        self.attempts.problems().chain(over_limit)
    }
}

/// Records a step, and returns whether that changed anything.
async fn record(context: Context<'_>, incident: IncidentNumber, change: Change) -> Result<bool, Error> {
    let operation = Operation::ChangeIncidentChannel { incident, change };
    match context.service.deps.commands.submit(Actor::SERVER, None, operation).await {
        Ok(CommandResult::Done(output)) => Ok(output != CommandOutput::Unchanged),
        Ok(CommandResult::Rejected(rejection)) => Err(Error::Rejected(rejection.to_string())),
        Err(error) => Err(Error::Unavailable(error.to_string())),
    }
}

/// The work on one channel.
struct Job<'a> {
    context: Context<'a>,
    number: IncidentNumber,
    channel: &'a IncidentChannel,
    /// `None` once the incident has moved to the archive.
    incident: Option<Arc<Incident>>,
    summary: Option<Summary>,
}

impl<'a> Job<'a> {
    fn new(context: Context<'a>, number: IncidentNumber, channel: &'a IncidentChannel) -> Self {
        let state = context.service.state();
        let incident = state.incidents.get(&number).cloned();
        let shown = incident.as_ref().filter(|_| !channel.is_archived);
        let summary = shown.map(|incident| Summary::of(context.service, &state, incident));
        Self { context, number, channel, incident, summary }
    }

    fn open_incident(&self) -> Option<&Incident> {
        self.incident.as_deref().filter(|incident| incident.is_open())
    }

    /// Returns a value that changes whenever there is something new to do.
    fn goal(&self) -> String {
        let channel = self.channel;
        let guests = self.open_incident().map(|incident| channel.to_invite(incident));
        let hash = self.summary.as_ref().map(|summary| &summary.hash);
        let phase = (&channel.conversation, channel.requested_at, channel.closed_at, channel.is_archived);
        format!("{hash:?} {guests:?} {phase:?} {} {}", self.is_due_for_archive(), self.is_obsolete())
    }

    fn is_due_for_archive(&self) -> bool {
        let now = self.context.service.deps.clock.now();
        let delay = self.context.workspace.settings().archive_after;
        self.open_incident().is_none() && self.channel.closed_at.is_some_and(|at| now.since(at) >= delay)
    }

    /// Whether the record can be deleted. It is kept while it counts toward the limit on automatic channels, and while
    /// it keeps an open incident from getting a second channel after people have archived the first.
    fn is_obsolete(&self) -> bool {
        let age = self.context.service.deps.clock.now().since(self.channel.requested_at);
        let has_reopened = self.open_incident().is_some() && self.channel.closed_at.is_some();
        self.channel.is_archived
            && (has_reopened || (self.open_incident().is_none() && age >= AUTOMATIC_PERIOD))
    }

    async fn record(&self, change: Change) -> Result<bool, Error> {
        record(self.context, self.number, change).await
    }

    async fn run(&self, written: &mut String) -> Result<(), Error> {
        if self.is_obsolete() {
            return self.record(Change::Forget).await.map(drop);
        }
        if self.channel.is_archived {
            return Ok(());
        }
        let result = match &self.channel.conversation {
            Some(conversation) => self.maintain(conversation, written).await,
            None => self.create().await,
        };
        let failure = match &result {
            // People have archived or deleted the channel, which is their decision.
            Err(Error::ChannelGone) => return self.record(Change::Archived).await.map(drop),
            Err(Error::Throttled(_)) => return result,
            Err(error) => Some(error.to_string().into()),
            Ok(()) => None,
        };
        if failure != self.channel.failure {
            self.record(Change::Failed(failure)).await?;
        }
        result
    }

    async fn create(&self) -> Result<(), Error> {
        if self.open_incident().is_none() {
            self.record(Change::Closed).await?;
            return self.record(Change::Archived).await.map(drop);
        }
        let new = self.context.workspace.create_channel(&self.channel.name).await?;
        let created =
            Change::Created { conversation: new.id.into(), name: new.name.into(), url: new.url.into() };
        self.record(created).await.map(drop)
    }

    /// Takes every step that is due. The steps are independent, so one that lacks a permission or is throttled does not
    /// hold up the others.
    async fn maintain(&self, conversation: &str, written: &mut String) -> Result<(), Error> {
        let from_archive = self.summary_from_archive().await;
        match (self.open_incident().is_some(), self.channel.closed_at.is_some()) {
            (true, true) => _ = self.record(Change::Reopened).await?,
            (false, false) => _ = self.record(Change::Closed).await?,
            (true, false) | (false, true) => {}
        }
        let summary = self.summary.as_ref().or(from_archive.as_ref());
        let mut results = Vec::new();
        if let Some(summary) = summary.filter(|summary| self.channel.shown.as_deref() != Some(&summary.hash))
        {
            results.push(unless_down(self.write_summary(conversation, summary, written).await)?);
            let topic = self.context.workspace.show_in_topic(conversation, TOPIC_LABEL, &summary.topic);
            results.push(unless_down(topic.await)?);
            // After a partial update, the recorded hash would be wrong if the incident changed back.
            let shown = if results.iter().all(Result::is_ok) { &summary.hash } else { "" };
            if self.channel.shown.as_deref().unwrap_or_default() != shown {
                self.record(Change::Shown(shown.into())).await?;
            }
        }
        results.push(unless_down(self.invite(conversation).await)?);
        if self.is_due_for_archive()
            && !results.iter().any(|result| matches!(result, Err(Error::Throttled(_))))
        {
            self.context.workspace.archive(conversation).await?;
            return self.record(Change::Archived).await.map(drop);
        }
        results.into_iter().collect()
    }

    /// Returns the final summary if the incident was archived before the channel showed its resolution.
    async fn summary_from_archive(&self) -> Option<Summary> {
        if self.incident.is_some() || self.channel.closed_at.is_some() {
            return None;
        }
        let service = self.context.service;
        let closed = service.deps.archive.get(self.number).await.ok()??;
        Some(Summary::of(service, &service.state(), &closed.incident))
    }

    async fn write_summary(
        &self,
        conversation: &str,
        summary: &Summary,
        written: &mut String,
    ) -> Result<(), Error> {
        let workspace = self.context.workspace;
        let message = match &self.channel.summary {
            Posting::Posted(message) => Arc::clone(message),
            Posting::Missing | Posting::Claimed(_) => {
                self.post_summary(conversation, summary, written).await?
            }
        };
        if *written != summary.hash {
            // If the update fails, it is unknown what the message shows.
            written.clear();
            workspace.update_summary(conversation, &message, &summary.card).await?;
            written.clone_from(&summary.hash);
        }
        if self.channel.shown.is_none() {
            workspace.pin(conversation, &message).await?;
        }
        Ok(())
    }

    /// Posts the summary exactly once, and returns its ID. Posting is the only step that the platform cannot tell from
    /// a repeat, so a server claims it first, and looks for the message if anyone has claimed it before.
    async fn post_summary(
        &self,
        conversation: &str,
        summary: &Summary,
        written: &mut String,
    ) -> Result<Arc<str>, Error> {
        let workspace = self.context.workspace;
        let mut found = None;
        if let Posting::Claimed(at) = self.channel.summary {
            let age = self.context.service.deps.clock.now().since(at);
            found = workspace.find_summary(conversation).await?;
            if found.is_none() && age < SUMMARY_CLAIM {
                return Err(Error::Throttled(SUMMARY_CLAIM - age));
            }
        }
        let message: Arc<str> = match found {
            Some(message) => message.into(),
            None if self.record(Change::ClaimSummary).await? => {
                let message = workspace.post_summary(conversation, &summary.card).await?;
                written.clone_from(&summary.hash);
                message.into()
            }
            None => return Err(Error::Throttled(STORE_PAUSE)),
        };
        self.record(Change::SummaryPosted(Arc::clone(&message))).await?;
        Ok(message)
    }

    async fn invite(&self, conversation: &str) -> Result<(), Error> {
        let Some(incident) = self.open_incident() else { return Ok(()) };
        let state = self.context.service.state();
        for id in self.channel.to_invite(incident) {
            if let Some(user) = state.users.get(&id)
                && let Some(member) = self.context.member_of(user).await?
            {
                self.context.workspace.invite(conversation, &member.id).await?;
            }
            self.record(Change::Invited(id)).await?;
        }
        Ok(())
    }
}

/// Separates the errors after which no other step can succeed, which become the outer error.
fn unless_down(result: Result<(), Error>) -> Result<Result<(), Error>, Error> {
    match result {
        Err(error @ (Error::Unavailable(_) | Error::ChannelGone)) => Err(error),
        other => Ok(other),
    }
}
