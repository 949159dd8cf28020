//! Tracks the known problems of SMTP relays, so that an administrator can see what to fix. A problem is cleared
//! when the relay works again, or after an hour without a recurrence.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutex::Mutex;

use super::rejection::RejectionCause;
use super::session::RelayRejection;

/// How long a problem is remembered after it last occurred.
const PROBLEM_TTL: Duration = Duration::from_secs(3600);

/// Why a relay is not accepting email from us.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RelayProblem {
    /// The relay's reply and the step during which it was received.
    pub reply: Arc<str>,
    /// What to change, or `None` if the failure may clear up without any change.
    pub remedy: Option<&'static str>,
    /// Whether the problem occurred before any email was submitted, for example during authentication.
    before_email: bool,
}

impl RelayProblem {
    pub(super) fn of(rejection: &RelayRejection) -> Self {
        Self {
            reply: Arc::clone(&rejection.reason),
            remedy: rejection.advice(),
            before_email: rejection.before_email,
        }
    }
}

impl fmt::Display for RelayProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reply)?;
        self.remedy.map_or(Ok(()), |remedy| write!(f, "; {remedy}"))
    }
}

/// The last problem of each relay, and when it occurred.
#[derive(Debug)]
pub(super) struct RelayProblems(Mutex<Vec<Option<(Duration, RelayProblem)>>>);

impl RelayProblems {
    pub(super) fn new(relays: usize) -> Self {
        Self(Mutex::new(vec![None; relays]))
    }

    /// Records that the relay did not confirm an email. A failure caused by the recipient or the message does not
    /// count as a relay problem.
    pub(super) fn email_rejected(&self, relay: usize, rejection: &RelayRejection, now: Duration) {
        match rejection.cause {
            RejectionCause::Configuration(_)
            | RejectionCause::Unavailable
            | RejectionCause::Unreachable
            | RejectionCause::Timeout => self.set(relay, Some((now, RelayProblem::of(rejection)))),
            RejectionCause::Recipient => self.email_accepted(relay),
            RejectionCause::Temporary | RejectionCause::Message if rejection.before_email => {}
            RejectionCause::Temporary | RejectionCause::Message => self.login_accepted(relay),
        }
    }

    /// Records that the relay accepted an email, which clears its problem.
    pub(super) fn email_accepted(&self, relay: usize) {
        self.set(relay, None);
    }

    /// Records that the relay accepted the connection and the login, which clears any problem from those steps. A
    /// problem with sending remains until the relay accepts an email.
    pub(super) fn login_accepted(&self, relay: usize) {
        let mut problems = self.0.lock();
        if let Some(slot) = problems.get_mut(relay) {
            slot.take_if(|(_, problem)| problem.before_email);
        }
    }

    /// Returns the current problem of each relay.
    pub(super) fn current(&self, now: Duration) -> Vec<Option<RelayProblem>> {
        let problems = self.0.lock();
        let is_recent = |(seen_at, _): &&(Duration, RelayProblem)| now.saturating_sub(*seen_at) < PROBLEM_TTL;
        problems
            .iter()
            .map(|slot| slot.as_ref().filter(is_recent).map(|(_, problem)| problem.clone()))
            .collect()
    }

    fn set(&self, relay: usize, problem: Option<(Duration, RelayProblem)>) {
        let mut problems = self.0.lock();
        if let Some(slot) = problems.get_mut(relay) {
            *slot = problem;
        }
    }
}
