//! Failover between a channel's providers, which are tried in order until one accepts the message.
//!
//! A message moves on to the next provider only if the previous one definitely did not accept it. A provider with a
//! problem is tried last until it works again.
//!
//! A provider can also accept messages and later report that it failed to deliver them. Such a provider counts as
//! recovered only after it has accepted another message and enough time has passed without a failure report.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::{SharedClock, within};
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_pipeline::notify::transport::{Fault, Message, Outcome, Transport, UpdateOutcome};

use super::replies::DeliveryFailure;
use super::text;

/// How long to wait before the next attempt if no provider works.
const DEFER_TIME: Duration = Duration::from_secs(30);
/// How long a provider stays at the back of the failover order after a failed send.
const PROBLEM_TIME: Duration = Duration::from_secs(60);
/// How long a provider stays at the back of the failover order after it reports a failed delivery. This is longer
/// than `PROBLEM_TIME` because each further attempt through that provider can delay a page until the next failure
/// report arrives.
const REPORTED_PROBLEM_TIME: Duration = Duration::from_mins(15);
/// How long to wait for a failure report after a failing provider accepts a message. If no report arrives in this
/// time, the provider has recovered.
const REPORT_WAIT: Duration = Duration::from_mins(2);
/// How long a problem is remembered after it last occurred.
const PROBLEM_KEPT: Duration = Duration::from_secs(3600);

/// One entry in a channel's list of providers.
#[derive(Clone)]
pub(crate) struct Provider {
    /// The name shown in the server status, such as `twilio`.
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
    /// Addresses that start with the provider's name and a colon.
    Named,
    /// Addresses that no other provider serves. The server status lists such a provider only while it has a
    /// problem.
    Rest,
}

impl Provider {
    pub(crate) fn new(name: &str, transport: Arc<dyn Transport>) -> Self {
        Self { name: name.to_owned(), transport, serves: Serves::All }
    }
}

/// A provider and the problem, if any, that prevents it from sending.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProviderStatus {
    pub name: String,
    pub problem: Option<ProviderProblem>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProviderProblem {
    /// The provider's error message.
    pub reply: Arc<str>,
    /// What an administrator must change, if the problem will not resolve itself.
    pub todo: Option<Arc<str>>,
    /// When the delivery report that revealed the problem was received, or `None` if the problem came from the
    /// response to a send attempt.
    pub reported_at: Option<Timestamp>,
}

/// A provider's problem, and the progress of its recovery. Times are monotonic.
#[derive(Clone)]
struct KnownProblem {
    problem: ProviderProblem,
    at: Duration,
    /// When the provider first accepted a message after a failed delivery report. Other kinds of problem do not
    /// need this, because they are cleared as soon as the provider accepts a message.
    accepted_at: Option<Duration>,
}

/// A provider's health. Providers are tried in the order of these variants.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ProviderHealth {
    Working,
    Rejecting,
    /// The provider accepts messages but does not deliver them. It is tried last, because there is no failover once
    /// a provider has accepted a message.
    LosingMessages,
}

impl KnownProblem {
    fn is_current(&self, now: Duration) -> bool {
        let has_recovered = self.accepted_at.is_some_and(|at| now.saturating_sub(at) >= REPORT_WAIT);
        !has_recovered && now.saturating_sub(self.at) < PROBLEM_KEPT
    }

    fn health(&self, now: Duration) -> ProviderHealth {
        let age = now.saturating_sub(self.at);
        match self.problem.reported_at {
            None if age < PROBLEM_TIME => ProviderHealth::Rejecting,
            Some(_) if age < REPORTED_PROBLEM_TIME && self.is_current(now) => ProviderHealth::LosingMessages,
            None | Some(_) => ProviderHealth::Working,
        }
    }
}

/// The providers of one channel.
pub struct Providers {
    list: Vec<Provider>,
    /// The latest problem of each provider.
    problems: Mutex<Vec<Option<KnownProblem>>>,
    /// For each provider, the time of the latest delivery report that blamed it. Used to avoid counting a report
    /// from another server twice.
    latest_reports: Mutex<Vec<Option<Timestamp>>>,
    reported_errors: AtomicU64,
    clock: SharedClock,
}

impl Providers {
    pub(crate) fn new(list: Vec<Provider>, clock: SharedClock) -> Self {
        Self {
            problems: Mutex::new(vec![None; list.len()]),
            latest_reports: Mutex::new(vec![None; list.len()]),
            reported_errors: AtomicU64::new(0),
            list,
            clock,
        }
    }

    pub fn statuses(&self) -> Vec<ProviderStatus> {
        let now = self.clock.monotonic();
        let status = |(provider, known): (&Provider, &Option<KnownProblem>)| {
            let problem =
                known.as_ref().filter(|known| known.is_current(now)).map(|known| known.problem.clone());
            let is_shown = problem.is_some() || provider.serves != Serves::Rest;
            is_shown.then(|| ProviderStatus { name: provider.name.clone(), problem })
        };
        self.list.iter().zip(&*self.problems.lock()).filter_map(status).collect()
    }

    /// Records a failed delivery report. Returns whether the message is worth resending through another provider.
    pub fn note_undelivered(&self, failure: &DeliveryFailure) -> bool {
        let Fault::Provider { todo } = failure.fault else { return false };
        let Some(failed) = self.position(&failure.provider) else { return false };
        self.reported_errors.fetch_add(1, Relaxed);
        // Some reasons already end with the `todo` text, so strip it to avoid showing it twice.
        let reason = todo.and_then(|todo| failure.reason.strip_suffix(todo)).unwrap_or(&failure.reason);
        let reply = text::reason(reason.trim_end_matches([':', ' ']), "");
        let reported_at = Some(self.clock.now());
        self.latest_reports.lock()[failed] = reported_at;
        self.note_problem(failed, ProviderProblem { reply, todo: todo.map(Arc::from), reported_at });

        let is_alternative = |(n, provider): (usize, &Provider)| {
            matches!(provider.serves, Serves::All | Serves::International)
                && self.health(n) != ProviderHealth::LosingMessages
        };
        self.list.iter().enumerate().any(is_alternative)
    }

    /// Records a delivery report that another server received. Reports do not necessarily reach the server that
    /// sent the message.
    pub(crate) fn note_peer_report(&self, provider: &str, problem: ProviderProblem) {
        let (Some(n), Some(at)) = (self.position(provider), problem.reported_at) else { return };
        let mut latest_reports = self.latest_reports.lock();
        if latest_reports[n] < Some(at) && self.clock.now().since(at) < REPORTED_PROBLEM_TIME {
            latest_reports[n] = Some(at);
            self.note_problem(n, problem);
        }
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.list.iter().position(|provider| provider.name == name)
    }

    /// Returns how many delivery reports have blamed a provider since this process started.
    pub fn reported_errors(&self) -> u64 {
        self.reported_errors.load(Relaxed)
    }

    pub(crate) fn need_country_code(&self) -> bool {
        self.list.iter().all(|provider| provider.serves == Serves::International)
    }

    /// Returns the provider names that an address can use as a prefix to select a provider.
    pub(crate) fn address_prefixes(&self) -> impl Iterator<Item = &str> {
        self.list.iter().filter(|provider| provider.serves == Serves::Named).map(|provider| &*provider.name)
    }

    /// Returns the indexes of the providers that can send to this address. Providers without a recent problem come
    /// first.
    fn order(&self, address: &str) -> Vec<usize> {
        let is_named = |provider: &Provider| address.split(':').next() == Some(&provider.name);
        let serves = |n: &usize| match self.list[*n].serves {
            Serves::All => true,
            // If every provider needs a country code, try them even for a local number. Their errors explain why
            // the number cannot be dialed.
            Serves::International => address.starts_with('+') || self.need_country_code(),
            Serves::Named => is_named(&self.list[*n]),
            Serves::Rest => !self.list.iter().any(|other| other.serves == Serves::Named && is_named(other)),
        };
        let mut order: Vec<usize> = (0..self.list.len()).filter(serves).collect();
        order.sort_by_cached_key(|n| self.health(*n));
        order
    }

    fn health(&self, n: usize) -> ProviderHealth {
        self.problems.lock()[n]
            .as_ref()
            .map_or(ProviderHealth::Working, |known| known.health(self.clock.monotonic()))
    }

    fn note_problem(&self, n: usize, problem: ProviderProblem) {
        let at = self.clock.monotonic();
        let error = problem.reply.clone();
        let mut problems = self.problems.lock();
        let health = problems[n].as_ref().map_or(ProviderHealth::Working, |known| known.health(at));
        // A failed send must not replace the report, or the next accepted message would count as a recovery.
        if health != ProviderHealth::LosingMessages || problem.reported_at.is_some() {
            problems[n] = Some(KnownProblem { problem, at, accepted_at: None });
        }
        drop(problems);
        if health == ProviderHealth::Working {
            tracing::warn!(
                provider = self.list[n].name,
                error = &*error,
                "a notification provider is failing"
            );
        }
    }

    /// Records that the provider accepted a message, or rejected it because of its recipient or content.
    fn note_response(&self, n: usize, is_accepted: bool) {
        let mut problems = self.problems.lock();
        match &mut problems[n] {
            Some(KnownProblem { problem, accepted_at, .. }) if problem.reported_at.is_some() => {
                if is_accepted {
                    accepted_at.get_or_insert(self.clock.monotonic());
                }
            }
            known => *known = None,
        }
    }
}

impl Transport for Providers {
    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let began = self.clock.monotonic();
            let mut reasons = Vec::new();
            let mut wait = None::<Duration>;
            let order = self.order(&message.to.address);
            let sanitize = |reason: &str| text::reason(reason, &message.to.address);
            for (tried, n) in order.iter().copied().enumerate() {
                let provider = &self.list[n];
                let remaining = self.timeout().saturating_sub(self.clock.monotonic().saturating_sub(began));
                let share = remaining / u32::try_from(order.len() - tried).unwrap_or(u32::MAX);
                let outcome = within(&*self.clock, share, provider.transport.send(message)).await;
                let timed_out =
                    || Outcome::Unknown { reason: format!("no response within {} s", share.as_secs()) };
                match outcome.unwrap_or_else(timed_out) {
                    Outcome::Sent { receipt, failover } => {
                        self.note_response(n, true);
                        reasons.extend(failover);
                        let failover =
                            (!reasons.is_empty()).then(|| sanitize(&reasons.join("; ")).to_string());
                        return Outcome::Sent { receipt, failover };
                    }
                    Outcome::Deferred { reason, after } => {
                        return Outcome::Deferred { reason: sanitize(&reason).to_string(), after };
                    }
                    Outcome::Permanent { reason } => {
                        self.note_response(n, false);
                        return Outcome::Permanent { reason: sanitize(&reason).to_string() };
                    }
                    Outcome::Unknown { reason } => {
                        let reply = sanitize(&reason);
                        let problem =
                            ProviderProblem { reply: Arc::clone(&reply), todo: None, reported_at: None };
                        self.note_problem(n, problem);
                        return Outcome::Unknown { reason: reply.to_string() };
                    }
                    Outcome::Retry { reason, after, todo } => {
                        let reply = sanitize(&reason);
                        wait = Some(after.unwrap_or(DEFER_TIME)).into_iter().chain(wait).min();
                        reasons.push(format!("{}: {reply}", provider.name));
                        let todo = todo.map(Arc::from);
                        self.note_problem(n, ProviderProblem { reply, todo, reported_at: None });
                    }
                }
            }
            Outcome::Retry { after: wait, reason: sanitize(&reasons.join("; ")).to_string(), todo: None }
        })
    }

    fn senders(&self) -> Vec<String> {
        self.list.iter().flat_map(|provider| provider.transport.senders()).collect()
    }

    /// Updates a message through the first provider. A receipt does not identify its provider, so a channel that
    /// supports updates can have only one provider.
    fn update<'a>(&'a self, receipt: &'a str, message: &'a Message) -> BoxFuture<'a, UpdateOutcome> {
        Box::pin(async move {
            let Some(provider) = self.list.first() else { return UpdateOutcome::Done };
            provider.transport.update(receipt, message).await
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

    use pd_base::clock::VirtualClock;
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
        Providers::new(list.collect(), Arc::new(VirtualClock::new(Timestamp::EPOCH)))
    }

    #[tokio::test]
    async fn fails_over_only_when_message_was_definitely_not_accepted() {
        let down = Outcome::Retry { reason: "no balance".to_owned(), after: None, todo: Some("top it up") };
        let sent = Outcome::sent("r1");
        for (first, expected, expected_calls) in [
            (down.clone(), Outcome::Sent { receipt: "r1".into(), failover: Some("a: no balance".into()) }, 1),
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
            assert_eq!(second.1.load(SeqCst), expected_calls);
        }
    }

    #[tokio::test]
    async fn providers_requiring_country_code_are_skipped_for_local_number() {
        let transport = Arc::new(Fixed(Outcome::sent("r"), AtomicUsize::new(0)));
        let mut providers = providers(&[&transport, &transport]);
        providers.list[0].serves = Serves::International;
        assert_eq!([providers.order("+15550100100"), providers.order("4711")], [vec![0, 1], vec![1]]);
    }

    fn accepting() -> Arc<Fixed> {
        Arc::new(Fixed(Outcome::sent("r"), AtomicUsize::new(0)))
    }

    fn report(provider: &str, fault: Fault) -> DeliveryFailure {
        DeliveryFailure { provider: provider.to_owned(), fault, reason: "not delivered".to_owned() }
    }

    #[tokio::test(start_paused = true)]
    async fn delivery_report_causes_failover_only_for_provider_faults() {
        for (fault, is_failing) in
            [(Fault::Recipient, false), (Fault::Message, false), (Fault::Provider { todo: None }, true)]
        {
            let second = accepting();
            let providers = providers(&[&accepting(), &second]);
            assert_eq!(providers.note_undelivered(&report("a", fault)), is_failing, "{fault:?}");
            providers.send(&fixture::message()).await;
            assert_eq!(second.1.load(SeqCst), usize::from(is_failing), "{fault:?}");
            assert_eq!(providers.statuses()[0].problem.is_some(), is_failing, "{fault:?}");
            assert!(
                !providers.note_undelivered(&report("b", fault)),
                "there should be no provider left to try"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn provider_recovers_once_report_window_passes_without_failure() {
        let providers = providers(&[&accepting()]);
        let is_failing = || providers.statuses()[0].problem.is_some();
        assert!(!providers.note_undelivered(&report("a", Fault::Provider { todo: None })));
        tokio::time::sleep(2 * REPORT_WAIT).await;
        providers.send(&fixture::message()).await;
        assert!(is_failing());
        tokio::time::sleep(REPORT_WAIT).await;
        assert!(!is_failing());
    }

    #[tokio::test(start_paused = true)]
    async fn failed_send_does_not_erase_a_failure_report() {
        let resetting = Arc::new(Fixed(Outcome::Unknown { reason: "reset".to_owned() }, AtomicUsize::new(0)));
        let mut providers = providers(&[&resetting]);
        providers.note_undelivered(&report("a", Fault::Provider { todo: None }));
        providers.send(&fixture::message()).await;
        providers.list[0].transport = accepting();
        providers.send(&fixture::message()).await;
        let problem = providers.statuses().remove(0).problem;
        assert_eq!(problem.map(|problem| problem.reply), Some("not delivered".into()));
    }

    #[tokio::test(start_paused = true)]
    async fn failure_report_from_peer_server_counts_only_once() {
        let polling = providers(&[&accepting()]);
        let sending = providers(&[&accepting()]);
        polling.note_undelivered(&report("a", Fault::Provider { todo: None }));
        let is_failing_after_exchange = || {
            if let Some(problem) = polling.statuses().remove(0).problem {
                sending.note_peer_report("a", problem);
            }
            sending.statuses()[0].problem.is_some()
        };
        assert!(is_failing_after_exchange());
        sending.send(&fixture::message()).await;
        tokio::time::sleep(REPORT_WAIT).await;
        assert!(!is_failing_after_exchange());
    }

    #[tokio::test]
    async fn failing_provider_is_tried_last_and_shown_in_status() {
        let down = Outcome::Retry { reason: "no balance".to_owned(), after: None, todo: Some("top it up") };
        let first = Arc::new(Fixed(down.clone(), AtomicUsize::new(0)));
        let second = Arc::new(Fixed(Outcome::sent("r"), AtomicUsize::new(0)));
        let (providers, alone) = (providers(&[&first, &second]), providers(&[&first]));
        for _ in 0..3 {
            providers.send(&fixture::message()).await;
        }
        assert_eq!((first.1.load(SeqCst), second.1.load(SeqCst)), (1, 3));
        let problem = providers.statuses().remove(0).problem;
        assert_eq!(
            problem.map(|problem| (problem.reply.to_string(), problem.todo)),
            Some(("no balance".to_owned(), Some("top it up".into())))
        );

        let outcome = alone.send(&fixture::message()).await;
        assert_eq!(
            outcome,
            Outcome::Retry { after: Some(DEFER_TIME), reason: "a: no balance".into(), todo: None }
        );
    }
}
