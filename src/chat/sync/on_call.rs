//! Keeps topics and user groups in step with who is on call. Nothing is stored for this: the platform's own state says
//! whether a change is needed.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_channels::chat::Error;
use pd_domain::notification::team_channel::TeamChannel;
use pd_domain::state::State;
use pd_domain::user::User;

use super::attempts::Attempts;
use super::{Context, PlatformDown, ROUND_MAX};

const TOPIC_LABEL: &str = "On call: ";
/// How often the schedules are evaluated.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);
/// How long a server remembers that something is to be cleared. It cannot tell whether another server has done it.
const RETIRED_MAX: Duration = Duration::from_hours(24);

#[derive(Default)]
pub(super) struct OnCallDisplays {
    displays: Vec<Display>,
    /// When `displays` was computed, in monotonic time.
    refreshed_at: Option<Duration>,
    attempts: Attempts<Place>,
}

/// One topic or user group, and what it should show.
struct Display {
    channel: Arc<TeamChannel>,
    content: Content,
    goal: String,
    /// Since when no team channel asks for it. It is then cleared, so that it does not name the last shift forever.
    retired_at: Option<Duration>,
}

/// Identifies a topic by the fingerprint of its channel's address, or a user group by its handle.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Topic(String),
    Group(Arc<str>),
}

enum Content {
    Topic(String),
    Group { handle: Arc<str>, users: Vec<Arc<User>> },
}

impl OnCallDisplays {
    pub(super) async fn round(&mut self, context: Context<'_>) -> Result<(), PlatformDown> {
        let started_at = context.monotonic();
        if self.refreshed_at.is_none_or(|at| started_at >= at + REFRESH_INTERVAL) {
            self.refresh(context);
            self.refreshed_at = Some(started_at);
        }
        let due = |display: &Display| self.attempts.due(&display.place(), &display.goal, started_at);
        let mut work: Vec<_> =
            self.displays.iter().filter_map(|display| Some((due(display)?, display))).collect();
        work.sort_by_key(|(due, _)| *due);
        let mut cleared = BTreeSet::new();
        for (_, display) in work {
            if context.monotonic() > started_at + ROUND_MAX {
                break;
            }
            let result = display.show(context).await;
            self.attempts.record(context, (display.place(), &display.goal, &display.subject()), &result)?;
            if display.retired_at.is_some() && !matches!(result, Err(Error::Throttled(_))) {
                cleared.insert(display.place());
            }
        }
        self.displays.retain(|display| !cleared.contains(&display.place()));
        Ok(())
    }

    /// Evaluates the schedules. A standby server does this too, so that it knows what to clear if it takes over.
    pub(super) fn refresh(&mut self, context: Context<'_>) {
        let now = context.monotonic();
        let places = |displays: &[Display]| BTreeSet::from_iter(displays.iter().map(Display::place));
        let former = std::mem::replace(&mut self.displays, displays(context, &context.service.state()));
        let wanted = places(&self.displays);
        let unwanted = former.into_iter().filter(|display| !wanted.contains(&display.place()));
        self.displays.extend(unwanted.map(|display| display.retire(now)));
        self.displays.retain(|display| display.retired_at.is_none_or(|at| now < at + RETIRED_MAX));
        let tracked = places(&self.displays);
        self.attempts.retain(|place| tracked.contains(place));
    }

    pub(super) fn forget_attempts(&mut self) {
        self.attempts = Attempts::default();
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = String> {
        self.attempts.problems()
    }
}

fn displays(context: Context<'_>, state: &State) -> Vec<Display> {
    let now = context.service.deps.clock.now();
    let mut displays = Vec::new();
    for channel in state.team_channels.values().filter(|team| team.channel == context.workspace.channel()) {
        let Some(sync) = &channel.on_call else { continue };
        let mut names = Vec::new();
        let mut users: Vec<Arc<User>> = Vec::new();
        for schedule in sync.schedules.iter().filter_map(|id| state.schedules.get(id)) {
            let user =
                state.resolve_schedule(schedule).on_call(now).and_then(|shift| state.users.get(&shift.user));
            names.push(format!("{} ({})", user.map_or("nobody", |user| &user.name), schedule.name));
            users.extend(user.cloned());
        }
        if !sync.keep_topic {
            let text = names.join(", ");
            displays.push(Display::new(channel, Content::Topic(text.clone()), text));
        }
        if let Some(handle) = sync.user_group.clone() {
            users.sort_by_key(|user| user.id);
            users.dedup_by_key(|user| user.id);
            let emails: Vec<&str> = users.iter().map(|user| &*user.email.fingerprint).collect();
            let goal = emails.join(" ");
            displays.push(Display::new(channel, Content::Group { handle, users }, goal));
        }
    }
    displays
}

impl Display {
    fn new(channel: &Arc<TeamChannel>, content: Content, goal: String) -> Self {
        Self { channel: Arc::clone(channel), content, goal, retired_at: None }
    }

    fn retire(self, now: Duration) -> Self {
        let content = match self.content {
            Content::Topic(_) => Content::Topic(String::new()),
            Content::Group { handle, .. } => Content::Group { handle, users: Vec::new() },
        };
        Self { content, goal: "retired".to_owned(), retired_at: self.retired_at.or(Some(now)), ..self }
    }

    fn place(&self) -> Place {
        match &self.content {
            Content::Topic(_) => Place::Topic(self.channel.endpoint.address.fingerprint.to_string()),
            Content::Group { handle, .. } => Place::Group(Arc::clone(handle)),
        }
    }

    fn subject(&self) -> String {
        match &self.content {
            Content::Topic(_) => format!("the topic of team channel {}", self.channel.name),
            Content::Group { handle, .. } => format!("the user group @{handle}"),
        }
    }

    async fn show(&self, context: Context<'_>) -> Result<(), Error> {
        match &self.content {
            Content::Topic(text) => {
                let endpoint = &self.channel.endpoint;
                let conversation = context.service.deps.keyring.open(&endpoint.key, &endpoint.address);
                let conversation = conversation.map_err(|error| Error::Rejected(error.to_string()))?;
                context.workspace.show_in_topic(&conversation, TOPIC_LABEL, text).await
            }
            Content::Group { handle, users } => set_group(context, handle, users).await,
        }
    }
}

/// Someone who cannot be a member does not hold up the others, or the previous shift would stay in the group.
async fn set_group(context: Context<'_>, handle: &str, users: &[Arc<User>]) -> Result<(), Error> {
    let mut members = Vec::new();
    let mut missing = Vec::new();
    for user in users {
        match context.member_of(user).await?.filter(|member| !member.is_restricted) {
            Some(member) => members.push(member.id),
            None => missing.push(&*user.name),
        }
    }
    context.workspace.set_group(handle, &members).await?;
    if missing.is_empty() {
        return Ok(());
    }
    Err(Error::Rejected(format!(
        "it lacks {}, because no full member of the workspace has the same email address",
        missing.join(", ")
    )))
}
