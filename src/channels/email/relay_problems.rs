//! Known problems of mail relays, kept until a relay accepts a mail, so that an administrator learns what to change.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutex::Mutex;

use super::rejection::RejectionCause;
use super::session::RelayRejection;

/// A problem that does not recur for this long is forgotten.
const PROBLEM_TTL: Duration = Duration::from_secs(3600);

/// Why a relay takes no mail from us.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RelayProblem {
    /// The relay's reply, and what was being done.
    pub reply: Arc<str>,
    /// What to change; `None`: the failure may pass without any change.
    pub remedy: Option<&'static str>,
    /// Whether it occurred before any mail was offered, such as at the login.
    beforemail: bool,
}

impl RelayProblem {
    pub(super) fn of(rejection: &RelayRejection) -> Self {
        Self {
            reply: Arc::clone(&rejection.reason),
            remedy: rejection.advice(),
            beforemail: rejection.beforemail,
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

    /// The relay did not confirm a mail. If that is because of the recipient or the message, the relay has no problem.
    pub(super) fn email_rejected(&self, relay: usize, rejection: &RelayRejection, now: Duration) {
        match rejection.cause {
            RejectionCause::Configuration(_)
            | RejectionCause::Unavailable
            | RejectionCause::Unreachable
            | RejectionCause::Timeout => self.set(relay, Some((now, RelayProblem::of(rejection)))),
            RejectionCause::Recipient => self.email_accepted(relay),
            RejectionCause::Temporary | RejectionCause::Message if rejection.beforemail => {}
            RejectionCause::Temporary | RejectionCause::Message => self.login_accepted(relay),
        }
    }

    /// The relay accepted a mail.
    pub(super) fn email_accepted(&self, relay: usize) {
        self.set(relay, None);
    }

    /// The relay accepted the connection and the login. A problem with mails remains until it accepts one.
    pub(super) fn login_accepted(&self, relay: usize) {
        let mut all = self.0.lock();
        if let Some(one) = all.get_mut(relay) {
            one.take_if(|(_, problem)| problem.beforemail);
        }
    }

    /// The current problem of each relay.
    pub(super) fn current(&self, now: Duration) -> Vec<Option<RelayProblem>> {
        let all = self.0.lock();
        let lately = |(heard, _): &&(Duration, RelayProblem)| now.saturating_sub(*heard) < PROBLEM_TTL;
        all.iter().map(|one| one.as_ref().filter(lately).map(|(_, problem)| problem.clone())).collect()
    }

    fn set(&self, relay: usize, problem: Option<(Duration, RelayProblem)>) {
        let mut all = self.0.lock();
        if let Some(one) = all.get_mut(relay) {
            *one = problem;
        }
    }
}
