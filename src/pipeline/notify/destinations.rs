//! Concurrency limits and circuit breakers for notification destinations.
//!
//! Every notification is subject to its provider's limits. For channels where users enter their own URLs, the
//! provider is the URL's host, and each contact method also has its own limits. Many users can share a host, and
//! one broken or slow URL must not delay notifications to the other URLs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_domain::id::ContactMethodId;
use pd_domain::user::channel::{Channel, Provider, SendLimits};
use tokio::sync::Semaphore;

use super::breaker::{Breaker, PAUSE_FIRST, URGENT_PAUSE_CAP};

/// Maximum number of destinations to track. The limit can be exceeded, because a destination is never evicted while
/// it is busy or its circuit is open.
const DESTINATIONS_MAX: usize = 4096;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Destination {
    channel: Channel,
    /// The host, or else the [fixed destination](super::compose::fixed_destination).
    host: String,
    /// The contact method, or `None` for the provider as a whole.
    contact: Option<ContactMethodId>,
}

impl Destination {
    pub(super) fn new(channel: Channel, host: String, contact: ContactMethodId) -> Self {
        let has_own_url = channel.spec().provider == Provider::PerAddress;
        Self { channel, host, contact: has_own_url.then_some(contact) }
    }

    pub(super) fn is_team_posts(&self) -> bool {
        self.host == super::compose::TEAM_POSTS
    }

    fn provider(&self) -> Self {
        Self { contact: None, ..self.clone() }
    }
}

/// What an attempt revealed about its destination.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Reaction {
    Responded,
    Failed,
    Unknown,
}

/// An attempt's priority, which determines how long it waits while a circuit is open.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Priority {
    /// A test of a contact method. It never waits, because it is how someone finds out whether a fix has worked.
    Test,
    /// An urgent page that has just become due and has never been tried.
    NewPage,
    /// Any other urgent page.
    Urgent,
    Normal,
}

struct Limits {
    in_flight: Arc<Semaphore>,
    circuit: Breaker,
    /// The cause of the latest failure.
    last_error: Option<Arc<str>>,
}

impl Limits {
    /// Whether any attempt is running or waiting. Each one holds a reference to the semaphore.
    fn is_busy(&self) -> bool {
        Arc::strong_count(&self.in_flight) > 1
    }
}

#[derive(Default)]
pub(super) struct Destinations(BTreeMap<Destination, Limits>);

impl Destinations {
    /// Returns the semaphores that an attempt must acquire, most specific first, or how long to wait before trying
    /// again. The result of an admitted attempt must be [recorded](Self::record).
    pub(super) fn admit(
        &mut self,
        to: &Destination,
        priority: Priority,
        now: Duration,
    ) -> Result<Vec<Arc<Semaphore>>, Duration> {
        self.forget_idle(now);
        let own = self.admit_one(to, priority, now)?;
        if to.contact.is_none() {
            return Ok(vec![own]);
        }
        match self.admit_one(&to.provider(), priority, now) {
            Ok(provider) => Ok(vec![own, provider]),
            Err(wait) => {
                drop(own);
                self.record_one(to, Reaction::Unknown, now);
                Err(wait)
            }
        }
    }

    pub(super) fn record(&mut self, to: &Destination, reaction: Reaction, now: Duration) {
        let was_failing = self.0.get(to).is_some_and(|limits| !limits.circuit.is_fresh());
        self.record_one(to, reaction, now);
        if to.contact.is_some() {
            // Repeated failures of one URL reveal nothing new about its host. The URL's own circuit limits how
            // often it is tried.
            let is_repeat = was_failing && reaction == Reaction::Failed;
            self.record_one(&to.provider(), if is_repeat { Reaction::Unknown } else { reaction }, now);
        }
    }

    /// Remembers why an admitted attempt failed, so that the error can be reported for later attempts that are
    /// blocked by the open circuit.
    pub(super) fn note_error(&mut self, to: &Destination, error: &Arc<str>) {
        for destination in [to, &to.provider()] {
            if let Some(limits) = self.0.get_mut(destination) {
                limits.last_error = Some(Arc::clone(error));
            }
        }
    }

    /// Explains why an attempt was not admitted, including the error that opened the circuit.
    pub(super) fn pause_reason(&self, to: &Destination) -> Arc<str> {
        let last_error = |destination: &Destination| self.0.get(destination)?.last_error.clone();
        match last_error(to).or_else(|| last_error(&to.provider())) {
            Some(error) => format!("paused after repeated failures: {error}").into(),
            None => "paused after repeated failures".into(),
        }
    }

    /// Whether a newly admitted attempt may use reserved capacity. This is allowed only while the destination host
    /// has few attempts in progress.
    pub(super) fn may_use_reserve(&self, to: &Destination) -> bool {
        let attempts = |limits: &Limits| Arc::strong_count(&limits.in_flight) - 1;
        self.0.get(&to.provider()).map_or(0, attempts) <= SendLimits::RESERVED_PER_DESTINATION
    }

    /// See [`Breaker::open_until`].
    pub(super) fn open_until(&self, to: &Destination) -> Option<Duration> {
        self.0.get(to)?.circuit.open_until()
    }

    fn admit_one(
        &mut self,
        to: &Destination,
        priority: Priority,
        now: Duration,
    ) -> Result<Arc<Semaphore>, Duration> {
        let limits = self.0.entry(to.clone()).or_insert_with(|| {
            let channel = to.channel.spec().limits;
            let permits = if to.contact.is_some() { channel.per_contact } else { channel.per_destination };
            Limits {
                in_flight: Arc::new(Semaphore::new(permits)),
                circuit: Breaker::default(),
                last_error: None,
            }
        });
        match priority {
            Priority::Test => limits.circuit.admit_early(now, Duration::ZERO)?,
            Priority::NewPage => limits.circuit.admit_early(now, PAUSE_FIRST)?,
            Priority::Urgent => limits.circuit.admit_early(now, URGENT_PAUSE_CAP)?,
            Priority::Normal => limits.circuit.admit(now)?,
        }
        Ok(Arc::clone(&limits.in_flight))
    }

    fn record_one(&mut self, to: &Destination, reaction: Reaction, now: Duration) {
        let Some(limits) = self.0.get_mut(to) else { return };
        match reaction {
            Reaction::Responded => limits.circuit.succeeded(),
            Reaction::Failed => limits.circuit.failed(now),
            Reaction::Unknown => limits.circuit.not_sent(now),
        }
        if limits.circuit.is_fresh() && !limits.is_busy() {
            self.0.remove(to);
        }
    }

    fn forget_idle(&mut self, now: Duration) {
        if self.0.len() >= DESTINATIONS_MAX {
            let is_paused = |limits: &Limits| limits.circuit.open_until().is_some_and(|until| until > now);
            self.0.retain(|_, limits| limits.is_busy() || is_paused(limits));
        }
    }
}

#[cfg(test)]
mod tests {
    use pd_domain::id::IdKey;

    use super::super::breaker::{FAILURES_MAX, PAUSE_CAP};
    use super::Priority::{NewPage, Normal, Urgent};
    use super::*;

    const NOW: Duration = Duration::from_secs(100);

    fn webhook(contact: u32) -> Destination {
        let contact = IdKey::new([3, 4]).object_id(contact.into()).into();
        Destination::new(Channel::Webhook, "hooks.example.org:443".to_owned(), contact)
    }

    fn fail(destinations: &mut Destinations, to: &Destination) {
        assert!(destinations.admit(to, Normal, NOW).is_ok());
        destinations.record(to, Reaction::Failed, NOW);
    }

    #[test]
    fn failing_url_pauses_only_its_own_contact_method() {
        let mut destinations = Destinations::default();
        for _ in 0..FAILURES_MAX {
            fail(&mut destinations, &webhook(1));
        }
        assert_eq!(destinations.admit(&webhook(1), Normal, NOW).err(), Some(PAUSE_FIRST));
        assert!(destinations.admit(&webhook(2), Normal, NOW).is_ok());
    }

    #[test]
    fn host_with_several_failing_urls_is_paused_until_probe_succeeds() {
        let mut destinations = Destinations::default();
        for contact in 1..=FAILURES_MAX {
            fail(&mut destinations, &webhook(contact));
        }
        assert_eq!(destinations.admit(&webhook(10), Normal, NOW).err(), Some(PAUSE_FIRST));

        let later = NOW + PAUSE_FIRST;
        assert!(destinations.admit(&webhook(10), Normal, later).is_ok());
        assert!(
            destinations.admit(&webhook(11), Normal, later).is_err(),
            "only one probe should be allowed at a time"
        );
        destinations.record(&webhook(10), Reaction::Responded, later);
        assert!(destinations.admit(&webhook(11), Normal, later).is_ok());
    }

    #[test]
    fn probes_are_rate_limited_during_host_outage() {
        const CONTACTS: u32 = 20;
        const MINUTES: u64 = 30;
        let mut destinations = Destinations::default();
        let mut attempts_per_minute = Vec::new();
        for minute in 0..MINUTES {
            let mut attempts = 0;
            for second in 0..60 {
                let now = NOW + Duration::from_secs(minute * 60 + second);
                for to in (1..=CONTACTS).map(webhook) {
                    if destinations.admit(&to, Normal, now).is_ok() {
                        attempts += 1;
                        destinations.record(&to, Reaction::Failed, now);
                    }
                }
            }
            attempts_per_minute.push(attempts);
        }
        assert!(attempts_per_minute.last() <= Some(&CONTACTS), "{attempts_per_minute:?}");

        let recovered = NOW + Duration::from_mins(MINUTES) + PAUSE_CAP;
        assert!(destinations.admit(&webhook(1), Normal, recovered).is_ok());
        destinations.record(&webhook(1), Reaction::Responded, recovered);
        assert!(
            (2..=CONTACTS).all(|contact| destinations.admit(&webhook(contact), Normal, recovered).is_ok())
        );
    }

    #[test]
    fn new_page_is_sent_to_failing_url_after_minimum_backoff() {
        let mut destinations = Destinations::default();
        let to = webhook(1);
        let mut failed_at = NOW;
        for _ in 0..2 * FAILURES_MAX {
            failed_at = destinations.open_until(&to).unwrap_or(NOW);
            assert!(destinations.admit(&to, Normal, failed_at).is_ok());
            destinations.record(&to, Reaction::Failed, failed_at);
        }
        assert_eq!(destinations.admit(&to, Normal, failed_at).err(), Some(PAUSE_CAP));
        assert_eq!(destinations.admit(&to, Urgent, failed_at).err(), Some(URGENT_PAUSE_CAP));
        assert_eq!(destinations.admit(&to, NewPage, failed_at).err(), Some(PAUSE_FIRST));

        let later = failed_at + PAUSE_FIRST;
        assert!(destinations.admit(&to, Normal, later).is_err());
        assert!(destinations.admit(&to, NewPage, later).is_ok());
        assert!(
            destinations.admit(&to, NewPage, later).is_err(),
            "only one probe should be allowed at a time"
        );
        destinations.record(&to, Reaction::Responded, later);
        assert!(destinations.admit(&to, Normal, later).is_ok());
    }
}
