//! Several providers of one channel, tried in order until one accepts the message.
//!
//! A message goes to the next provider only if the one before has certainly not accepted it. Which provider has a problem
//! is remembered: it is tried last until it works again.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use pd_base::clock::{SharedClock, within};
use pd_pipeline::notify::transport::{Message, Outcome, Transport};

use super::text;

/// How long to wait before the next attempt if no provider works.
const DEFER_TIME: Duration = Duration::from_secs(30);
/// How long a provider with a problem is tried after the others.
const PROBLEM_TIME: Duration = Duration::from_secs(60);
/// A problem that does not recur for this long is forgotten.
const PROBLEM_KEPT: Duration = Duration::from_secs(3600);

/// The result of asking one provider.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Attempt {
    /// It accepted the message, under this id.
    Sent { receipt: String },
    /// It refuses this address, or this text: another provider would, too.
    Refused { reason: String },
    /// It certainly did not accept the message, for a reason of its own. `todo` says what an administrator has to change, if
    /// waiting does not help.
    Unavailable { reason: String, after: Option<Duration>, todo: Option<&'static str> },
    /// It may have accepted the message.
    Unknown { reason: String },
}

#[async_trait]
pub(super) trait Provider: Send + Sync + 'static {
    /// In the status: `twilio`.
    fn name(&self) -> &str;

    /// Whether it can send to this address.
    fn serves(&self, _address: &str) -> bool {
        true
    }

    /// Whether the status shows it while it has no problem.
    fn is_configured(&self) -> bool {
        true
    }

    /// Asks it once, in bounded time.
    async fn send(&self, message: &Message) -> Attempt;

    /// The telephone numbers that its messages come from, for the contact card.
    fn senders(&self) -> Vec<String> {
        Vec::new()
    }
}

/// A provider, and what keeps it from sending.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProviderStatus {
    pub name: String,
    pub problem: Option<ProviderProblem>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProviderProblem {
    /// The provider's reply.
    pub reply: Arc<str>,
    /// What to change, if waiting does not help.
    pub todo: Option<&'static str>,
}

/// The providers of one channel.
pub struct Providers {
    list: Vec<Arc<dyn Provider>>,
    /// The last problem of each, and when it occurred.
    problems: Mutex<Vec<Option<(Duration, ProviderProblem)>>>,
    /// For all of them together.
    timeout: Duration,
    clock: SharedClock,
}

impl Providers {
    pub(super) fn new(list: Vec<Arc<dyn Provider>>, timeout: Duration, clock: SharedClock) -> Self {
        let problems = Mutex::new(vec![None; list.len()]);
        Self { list, problems, timeout, clock }
    }

    pub fn statuses(&self) -> Vec<ProviderStatus> {
        let now = self.clock.monotonic();
        let problems = self.problems.lock().unwrap_or_else(PoisonError::into_inner);
        let current = |(at, _): &&(Duration, ProviderProblem)| now.saturating_sub(*at) < PROBLEM_KEPT;
        let status = |(provider, problem): (&Arc<dyn Provider>, &Option<(Duration, ProviderProblem)>)| {
            let problem = problem.as_ref().filter(current).map(|(_, problem)| problem.clone());
            let is_shown = problem.is_some() || provider.is_configured();
            is_shown.then(|| ProviderStatus { name: provider.name().to_owned(), problem })
        };
        self.list.iter().zip(&*problems).filter_map(status).collect()
    }

    /// Those that can send to this address; the ones without a recent problem first.
    fn order(&self, address: &str) -> Vec<usize> {
        let now = self.clock.monotonic();
        let problems = self.problems.lock().unwrap_or_else(PoisonError::into_inner);
        let mut order: Vec<usize> = (0..self.list.len()).filter(|n| self.list[*n].serves(address)).collect();
        order.sort_by_key(|n| {
            problems[*n].as_ref().is_some_and(|(at, _)| now.saturating_sub(*at) < PROBLEM_TIME)
        });
        order
    }

    fn note(&self, n: usize, problem: Option<ProviderProblem>) {
        let mut problems = self.problems.lock().unwrap_or_else(PoisonError::into_inner);
        problems[n] = problem.map(|problem| (self.clock.monotonic(), problem));
    }
}

#[async_trait]
impl Transport for Providers {
    fn timeout(&self) -> Duration {
        self.timeout
    }

    fn senders(&self) -> Vec<String> {
        self.list.iter().flat_map(|provider| provider.senders()).collect()
    }

    async fn send(&self, message: &Message) -> Outcome {
        let began = self.clock.monotonic();
        let (mut reasons, mut wait) = (Vec::new(), None::<Duration>);
        let order = self.order(&message.to.address);
        for (tried, n) in order.iter().copied().enumerate() {
            let provider = &self.list[n];
            let left = self.timeout.saturating_sub(self.clock.monotonic().saturating_sub(began));
            let share = left / u32::try_from(order.len() - tried).unwrap_or(u32::MAX);
            let attempt = within(&*self.clock, share, provider.send(message)).await;
            let attempt = attempt.unwrap_or_else(|| Attempt::Unknown {
                reason: format!("no answer within {} s", share.as_secs()),
            });
            let reason = |reason: &str| text::reason(reason, &message.to.address);
            match attempt {
                Attempt::Sent { receipt } => {
                    self.note(n, None);
                    return Outcome::Sent { receipt: receipt.into() };
                }
                Attempt::Refused { reason: said } => {
                    self.note(n, None);
                    return Outcome::Permanent { reason: reason(&said) };
                }
                Attempt::Unknown { reason: said } => {
                    let reply = reason(&said);
                    self.note(n, Some(ProviderProblem { reply: Arc::clone(&reply), todo: None }));
                    return Outcome::Unknown { reason: reply };
                }
                Attempt::Unavailable { reason: said, after, todo } => {
                    let reply = reason(&said);
                    wait = Some(after.unwrap_or(DEFER_TIME)).into_iter().chain(wait).min();
                    reasons.push(format!("{}: {reply}", provider.name()));
                    self.note(n, Some(ProviderProblem { reply, todo }));
                }
            }
        }
        Outcome::Retry { after: wait, reason: text::reason(&reasons.join("; "), &message.to.address) }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

    use pd_base::clock::SystemClock;
    use pd_pipeline::notify::fixture;

    use super::*;

    struct Fixed(&'static str, Attempt, AtomicUsize);

    #[async_trait]
    impl Provider for Fixed {
        fn name(&self) -> &str {
            self.0
        }

        async fn send(&self, _: &Message) -> Attempt {
            self.2.fetch_add(1, SeqCst);
            self.1.clone()
        }
    }

    #[tokio::test]
    async fn the_next_provider_gets_only_what_was_certainly_not_accepted() {
        let down =
            Attempt::Unavailable { reason: "no balance".to_owned(), after: None, todo: Some("top it up") };
        let sent = Attempt::Sent { receipt: "r1".to_owned() };
        for (first, expected, asked) in [
            (down.clone(), Outcome::Sent { receipt: "r1".into() }, 1),
            (
                Attempt::Refused { reason: "no mobile".to_owned() },
                Outcome::Permanent { reason: "no mobile".into() },
                0,
            ),
            (Attempt::Unknown { reason: "reset".to_owned() }, Outcome::Unknown { reason: "reset".into() }, 0),
        ] {
            let second = Arc::new(Fixed("b", sent.clone(), AtomicUsize::new(0)));
            let list: Vec<Arc<dyn Provider>> = vec![
                Arc::new(Fixed("a", first, AtomicUsize::new(0))),
                Arc::clone(&second) as Arc<dyn Provider>,
            ];
            let providers = Providers::new(list, Duration::from_secs(9), Arc::new(SystemClock::new()));
            assert_eq!(providers.send(&fixture::message()).await, expected);
            assert_eq!(second.2.load(SeqCst), asked);
        }
    }

    #[tokio::test]
    async fn a_provider_with_a_problem_is_tried_last_and_named() {
        let down =
            Attempt::Unavailable { reason: "no balance".to_owned(), after: None, todo: Some("top it up") };
        let first = Arc::new(Fixed("a", down.clone(), AtomicUsize::new(0)));
        let second = Arc::new(Fixed("b", Attempt::Sent { receipt: "r".to_owned() }, AtomicUsize::new(0)));
        let list: Vec<Arc<dyn Provider>> =
            vec![Arc::clone(&first) as Arc<dyn Provider>, Arc::clone(&second) as Arc<dyn Provider>];
        let providers = Providers::new(list, Duration::from_secs(9), Arc::new(SystemClock::new()));
        for _ in 0..3 {
            providers.send(&fixture::message()).await;
        }
        assert_eq!((first.2.load(SeqCst), second.2.load(SeqCst)), (1, 3));
        let problem = providers.statuses().remove(0).problem;
        assert_eq!(
            problem.map(|it| (it.reply.to_string(), it.todo)),
            Some(("no balance".to_owned(), Some("top it up")))
        );

        let alone = Providers::new(vec![first], Duration::from_secs(9), Arc::new(SystemClock::new()));
        let outcome = alone.send(&fixture::message()).await;
        assert_eq!(outcome, Outcome::Retry { after: Some(DEFER_TIME), reason: "a: no balance".into() });
    }
}
