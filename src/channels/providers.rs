//! Several providers of one channel, tried in order until one accepts the message.
//!
//! A message goes to the next provider only if the one before has certainly not accepted it. Which provider has a problem
//! is remembered: it is tried last until it works again.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::{SharedClock, within};
use pd_base::mutex::Mutex;
use pd_pipeline::notify::transport::{Message, Outcome, Transport, Updated};

use super::text;

/// How long to wait before the next attempt if no provider works.
const DEFER_TIME: Duration = Duration::from_secs(30);
/// How long a provider with a problem is tried after the others.
const PROBLEM_TIME: Duration = Duration::from_secs(60);
/// A problem that does not recur for this long is forgotten.
const PROBLEM_KEPT: Duration = Duration::from_secs(3600);

/// A transport in the list of a channel.
#[derive(Clone)]
pub(crate) struct Provider {
    /// In the status: `twilio`.
    pub(crate) name: String,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) serves: Serves,
}

/// The addresses that a provider can send to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Serves {
    All,
    /// Phone numbers with a country code.
    International,
    /// Those that begin with its name and `:`.
    Named,
    /// Those that no other serves. The status shows it only while it has a problem.
    Rest,
}

impl Provider {
    pub(crate) fn new(name: &str, transport: Arc<dyn Transport>) -> Self {
        Self { name: name.to_owned(), transport, serves: Serves::All }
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
    list: Vec<Provider>,
    /// The last problem of each, and when it occurred.
    problems: Mutex<Vec<Option<(Duration, ProviderProblem)>>>,
    clock: SharedClock,
}

impl Providers {
    pub(crate) fn new(list: Vec<Provider>, clock: SharedClock) -> Self {
        Self { problems: Mutex::new(vec![None; list.len()]), list, clock }
    }

    pub fn statuses(&self) -> Vec<ProviderStatus> {
        let now = self.clock.monotonic();
        let current = |(at, _): &&(Duration, ProviderProblem)| now.saturating_sub(*at) < PROBLEM_KEPT;
        let status = |(provider, problem): (&Provider, &Option<(Duration, ProviderProblem)>)| {
            let problem = problem.as_ref().filter(current).map(|(_, problem)| problem.clone());
            let is_shown = problem.is_some() || provider.serves != Serves::Rest;
            is_shown.then(|| ProviderStatus { name: provider.name.clone(), problem })
        };
        self.list.iter().zip(&*self.problems.lock()).filter_map(status).collect()
    }

    pub(crate) fn need_country_code(&self) -> bool {
        self.list.iter().all(|provider| provider.serves == Serves::International)
    }

    /// The names by which addresses select a provider.
    pub(crate) fn address_prefixes(&self) -> impl Iterator<Item = &str> {
        self.list.iter().filter(|provider| provider.serves == Serves::Named).map(|provider| &*provider.name)
    }

    /// Those that can send to this address; the ones without a recent problem first.
    fn order(&self, address: &str) -> Vec<usize> {
        let is_named = |provider: &Provider| address.split(':').next() == Some(&provider.name);
        let serves = |n: &usize| match self.list[*n].serves {
            Serves::All => true,
            // If no other provider can take a local number, this one reports why it cannot be dialed.
            Serves::International => address.starts_with('+') || self.need_country_code(),
            Serves::Named => is_named(&self.list[*n]),
            Serves::Rest => !self.list.iter().any(|other| other.serves == Serves::Named && is_named(other)),
        };
        let mut order: Vec<usize> = (0..self.list.len()).filter(serves).collect();
        let (now, problems) = (self.clock.monotonic(), self.problems.lock());
        order.sort_by_key(|n| {
            problems[*n].as_ref().is_some_and(|(at, _)| now.saturating_sub(*at) < PROBLEM_TIME)
        });
        order
    }

    fn note(&self, n: usize, problem: Option<ProviderProblem>) {
        self.problems.lock()[n] = problem.map(|problem| (self.clock.monotonic(), problem));
    }
}

impl Transport for Providers {
    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let began = self.clock.monotonic();
            let (mut reasons, mut wait) = (Vec::new(), None::<Duration>);
            let order = self.order(&message.to.address);
            let shown = |reason: &str| text::reason(reason, &message.to.address);
            for (tried, n) in order.iter().copied().enumerate() {
                let provider = &self.list[n];
                let left = self.timeout().saturating_sub(self.clock.monotonic().saturating_sub(began));
                let share = left / u32::try_from(order.len() - tried).unwrap_or(u32::MAX);
                let outcome = within(&*self.clock, share, provider.transport.send(message)).await;
                let late =
                    || Outcome::Unknown { reason: format!("no response within {} s", share.as_secs()) };
                match outcome.unwrap_or_else(late) {
                    sent @ Outcome::Sent { .. } => {
                        self.note(n, None);
                        return sent;
                    }
                    Outcome::Permanent { reason } => {
                        self.note(n, None);
                        return Outcome::Permanent { reason: shown(&reason).to_string() };
                    }
                    Outcome::Unknown { reason } => {
                        let reply = shown(&reason);
                        self.note(n, Some(ProviderProblem { reply: Arc::clone(&reply), todo: None }));
                        return Outcome::Unknown { reason: reply.to_string() };
                    }
                    Outcome::Retry { reason, after, todo } => {
                        let reply = shown(&reason);
                        wait = Some(after.unwrap_or(DEFER_TIME)).into_iter().chain(wait).min();
                        reasons.push(format!("{}: {reply}", provider.name));
                        self.note(n, Some(ProviderProblem { reply, todo }));
                    }
                }
            }
            Outcome::Retry { after: wait, reason: shown(&reasons.join("; ")).to_string(), todo: None }
        })
    }

    fn senders(&self) -> Vec<String> {
        self.list.iter().flat_map(|provider| provider.transport.senders()).collect()
    }

    /// A receipt does not name its provider, so a channel with updates has only one.
    fn update<'a>(&'a self, receipt: &'a str, message: &'a Message) -> BoxFuture<'a, Updated> {
        Box::pin(async move {
            let Some(provider) = self.list.first() else { return Updated::Finally };
            provider.transport.update(receipt, message).await
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

    use pd_base::clock::SystemClock;
    use pd_pipeline::notify::fixture;

    use super::*;

    struct Fixed(Outcome, AtomicUsize);

    impl Transport for Fixed {
        fn send<'a>(&'a self, _: &'a Message) -> BoxFuture<'a, Outcome> {
            Box::pin(async move {
                self.1.fetch_add(1, SeqCst);
                self.0.clone()
            })
        }
    }

    fn providers(list: &[&Arc<Fixed>]) -> Providers {
        let named = ["a", "b"].into_iter().zip(list);
        let list = named.map(|(name, fixed)| Provider::new(name, Arc::<Fixed>::clone(fixed)));
        Providers::new(list.collect(), Arc::new(SystemClock::new()))
    }

    #[tokio::test]
    async fn the_next_provider_gets_only_what_was_certainly_not_accepted() {
        let down = Outcome::Retry { reason: "no balance".to_owned(), after: None, todo: Some("top it up") };
        let sent = Outcome::Sent { receipt: "r1".to_owned() };
        for (first, expected, asked) in [
            (down.clone(), Outcome::Sent { receipt: "r1".into() }, 1),
            (
                Outcome::Permanent { reason: "no mobile".to_owned() },
                Outcome::Permanent { reason: "no mobile".into() },
                0,
            ),
            (Outcome::Unknown { reason: "reset".to_owned() }, Outcome::Unknown { reason: "reset".into() }, 0),
        ] {
            let second = Arc::new(Fixed(sent.clone(), AtomicUsize::new(0)));
            let providers = providers(&[&Arc::new(Fixed(first, AtomicUsize::new(0))), &second]);
            assert_eq!(providers.send(&fixture::message()).await, expected);
            assert_eq!(second.1.load(SeqCst), asked);
        }
    }

    #[test]
    fn a_local_number_skips_providers_that_need_a_country_code() {
        let transport = Arc::new(Fixed(Outcome::Sent { receipt: "r".to_owned() }, AtomicUsize::new(0)));
        let mut providers = providers(&[&transport, &transport]);
        providers.list[0].serves = Serves::International;
        assert_eq!([providers.order("+15550100100"), providers.order("4711")], [vec![0, 1], vec![1]]);
    }

    #[tokio::test]
    async fn a_provider_with_a_problem_is_tried_last_and_named() {
        let down = Outcome::Retry { reason: "no balance".to_owned(), after: None, todo: Some("top it up") };
        let first = Arc::new(Fixed(down.clone(), AtomicUsize::new(0)));
        let second = Arc::new(Fixed(Outcome::Sent { receipt: "r".to_owned() }, AtomicUsize::new(0)));
        let (providers, alone) = (providers(&[&first, &second]), providers(&[&first]));
        for _ in 0..3 {
            providers.send(&fixture::message()).await;
        }
        assert_eq!((first.1.load(SeqCst), second.1.load(SeqCst)), (1, 3));
        let problem = providers.statuses().remove(0).problem;
        assert_eq!(
            problem.map(|it| (it.reply.to_string(), it.todo)),
            Some(("no balance".to_owned(), Some("top it up")))
        );

        let outcome = alone.send(&fixture::message()).await;
        assert_eq!(
            outcome,
            Outcome::Retry { after: Some(DEFER_TIME), reason: "a: no balance".into(), todo: None }
        );
    }
}
