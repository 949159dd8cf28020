//! Tracks when each piece of work is due again, and why it is failing.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_channels::chat::Error;

use super::{Context, PlatformDown};

const BACKOFF: Backoff = Backoff::new(Duration::from_secs(4), Duration::from_mins(2));
/// How long work can wait for a rate limit before that is reported.
const THROTTLED_MAX: Duration = Duration::from_mins(15);
/// How often finished work is checked again, in case someone has undone it by hand.
const RECHECK_INTERVAL: Duration = Duration::from_hours(1);

pub(super) struct Attempts<K>(BTreeMap<K, Attempt>);

/// Times are monotonic.
struct Attempt {
    /// What the attempt was to achieve. A new goal is tried immediately.
    goal: String,
    due_at: Duration,
    backoff: Backoff,
    unfinished_since: Option<Duration>,
    is_routine: bool,
    problem: Option<String>,
}

/// Why work is due, most pressing first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Due {
    /// The workspace is known to be out of date.
    Outdated,
    /// This server has not seen it yet, or not for a while.
    Unchecked,
}

impl<K> Default for Attempts<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord> Attempts<K> {
    pub(super) fn due(&self, key: &K, goal: &str, now: Duration) -> Option<Due> {
        match self.0.get(key) {
            None => Some(Due::Unchecked),
            Some(last) if last.goal != goal => Some(Due::Outdated),
            Some(last) if last.due_at > now => None,
            Some(last) if last.is_routine => Some(Due::Unchecked),
            Some(_) => Some(Due::Outdated),
        }
    }

    /// Records an attempt's result. `subject` names the work in the log and in the server status.
    pub(super) fn record(
        &mut self,
        context: Context<'_>,
        (key, goal, subject): (K, &str, &str),
        result: &Result<(), Error>,
    ) -> Result<(), PlatformDown> {
        let now = context.monotonic();
        let attempt = self.0.entry(key).or_insert_with(|| Attempt::finished(goal, now));
        let Err(error) = result else {
            *attempt = Attempt::finished(goal, now);
            return Ok(());
        };
        attempt.is_routine &= attempt.goal == goal;
        goal.clone_into(&mut attempt.goal);
        let waited = now.saturating_sub(*attempt.unfinished_since.get_or_insert(now));
        match error {
            Error::Throttled(pause) => attempt.due_at = now + *pause,
            // The whole worker backs off.
            Error::Unavailable(_) => attempt.due_at = now,
            Error::ChannelGone | Error::Rejected(_) => {
                attempt.due_at = now + attempt.backoff.next_pause(&*context.service.deps.ids);
            }
        }
        let problem = format!("{subject}: {error}");
        let is_worth_reporting = match error {
            Error::Throttled(_) => waited > THROTTLED_MAX && attempt.problem.is_none(),
            Error::Unavailable(_) | Error::ChannelGone | Error::Rejected(_) => true,
        };
        if is_worth_reporting && attempt.problem.as_ref() != Some(&problem) {
            tracing::warn!(app = context.service.app.label, "cannot update {problem}");
            attempt.problem = Some(problem);
        }
        if matches!(error, Error::Unavailable(_)) { Err(PlatformDown) } else { Ok(()) }
    }

    pub(super) fn retain(&mut self, is_wanted: impl Fn(&K) -> bool) {
        self.0.retain(|key, _| is_wanted(key));
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = String> {
        self.0.values().filter_map(|attempt| Some(format!("cannot update {}", attempt.problem.as_ref()?)))
    }
}

impl Attempt {
    fn finished(goal: &str, now: Duration) -> Self {
        Self {
            goal: goal.to_owned(),
            due_at: now + RECHECK_INTERVAL,
            backoff: BACKOFF,
            unfinished_since: None,
            is_routine: true,
            problem: None,
        }
    }
}
