//! One attempt to send a claim's notifications. It waits for a concurrency permit, checks which notifications are
//! still needed, and sends them once.

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::within;
use pd_base::mutants::{self, Mutant};
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::limits::PROVIDER_TIMEOUT_MAX;
use pd_domain::notification::purpose::Purpose;
use pd_domain::notify::input::AttemptOutcome;
use pd_domain::state::State;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::claim::Claim;
use super::compose::{self, MessageContext, Recheck};
use super::destinations::Destination;
use super::dispatcher::Deps;
use super::events::{self, EventLoader};
use super::send_capacity::SendPermit;
use super::transport::{self, Addressee, Message, Transport};
use crate::overload::RetryPermit;

/// How often to check whether a lagging state has caught up.
const RECHECK_EVERY: Duration = Duration::from_millis(10);

/// How long to wait beyond a transport's own timeout before abandoning the attempt.
const GRACE: Duration = Duration::from_secs(1);

/// Minimum delay before an attempt is retried because the archive could not be read.
const ARCHIVE_RETRY_AFTER: Duration = Duration::from_secs(5);

/// The outcomes of a claim. Each of the claim's notifications has exactly one outcome.
pub(super) struct ClaimResult {
    pub(super) claim: Claim,
    pub(super) permit: SendPermit,
    pub(super) outcomes: Vec<(Vec<NotificationId>, AttemptOutcome)>,
    /// The destination whose circuit breaker is updated with the outcomes.
    pub(super) destination: Option<Destination>,
    /// Whether this process was suspended during the attempt, in which case a timeout is not the destination's
    /// fault.
    pub(super) was_suspended: bool,
    /// The retry budget permit, if this attempt is a retry. It is held until the outcome is known.
    pub(super) retry: Option<RetryPermit>,
}

impl ClaimResult {
    /// Returns a result for a claim that was not sent to any provider. All of its notifications get the same
    /// outcome.
    pub(super) fn without_sending(claim: Claim, permit: SendPermit, outcome: AttemptOutcome) -> Self {
        let outcomes = vec![(claim.ids().collect(), outcome)];
        Self { claim, permit, outcomes, destination: None, was_suspended: false, retry: None }
    }
}

/// Waits until the state includes the claim's pages. Returns `false` if the claim's deadline passes first, or if the
/// server switches to a local state, which decides those pages again.
pub(super) async fn wait_until_known(claim: &Claim, deps: &Deps) -> bool {
    let known = async {
        while !compose::includes_pages(&(deps.incidents)(), claim) {
            deps.clock.sleep(RECHECK_EVERY).await;
        }
    };
    within(&*deps.clock, time_left(claim, deps), known).await.is_some()
        && !(deps.incidents)().outages.is_local()
}

pub(super) struct AttemptResult {
    pub(super) outcomes: Vec<(Vec<NotificationId>, AttemptOutcome)>,
    pub(super) was_suspended: bool,
}

pub(super) async fn attempt(
    claim: &Claim,
    deps: &Deps,
    transport: &dyn Transport,
    queues: Vec<Arc<Semaphore>>,
    events: &EventLoader,
) -> AttemptResult {
    let Some(_permits) = acquire_permits(claim, deps, queues).await else {
        return AttemptResult {
            outcomes: vec![(claim.ids().collect(), deadline_passed())],
            was_suspended: false,
        };
    };
    let began = deps.clock.monotonic();
    let outcomes = compose_and_send(claim, deps, transport, events).await;
    // An attempt can outlast all of its timeouts only if the process was suspended.
    let longest = events::WAIT_MAX + send_timeout(transport) + GRACE;
    AttemptResult { outcomes, was_suspended: deps.clock.monotonic().saturating_sub(began) > longest }
}

async fn compose_and_send(
    claim: &Claim,
    deps: &Deps,
    transport: &dyn Transport,
    events: &EventLoader,
) -> Vec<(Vec<NotificationId>, AttemptOutcome)> {
    let state = match state_with_archived_incidents(claim, deps, events).await {
        Ok(state) => state,
        Err(reason) => {
            let outcome = AttemptOutcome::NotTried { after: ARCHIVE_RETRY_AFTER, reason: reason.into() };
            return vec![(claim.ids().collect(), outcome)];
        }
    };
    let Recheck { needed, not_needed } = compose::recheck(&state, claim);
    let not_needed = not_needed.into_iter().map(|(reason, ids)| (ids, AttemptOutcome::NotNeeded { reason }));
    let mut outcomes: Vec<_> = not_needed.collect();
    if needed.is_empty() {
        return outcomes;
    }
    let ids = needed.iter().map(|needed| needed.id).collect();
    let context = MessageContext { keyring: &deps.keyring, links: &deps.links };
    let outcome = match Addressee::for_claim(&state, claim, &deps.keyring) {
        Ok(Some(to)) => match compose::message(&state, claim, &needed, to, &context, deps.clock.now()) {
            Some(mut message) => {
                // Release the state, which may be large, before waiting for a potentially slow provider.
                drop(state);
                if claim.contact.channel.spec().has_details {
                    events.add_to(message.about_mut(), &*deps.clock).await;
                }
                message.hide_keys(&(deps.incidents)());
                send(&message, claim, deps, transport).await
            }
            None => {
                AttemptOutcome::NotTried { after: Duration::ZERO, reason: Arc::from("account not found") }
            }
        },
        Err(error) => cannot_open(&error),
        Ok(None) => AttemptOutcome::NotTried { after: Duration::ZERO, reason: Arc::from("user not found") },
    };
    outcomes.push((ids, outcome));
    outcomes
}

/// Returns the latest state, or a private copy of it that includes the archived incidents that the claim's webhook
/// events are about. Unlike a page, an event is still delivered after its incident is archived.
async fn state_with_archived_incidents(
    claim: &Claim,
    deps: &Deps,
    events: &EventLoader,
) -> Result<Arc<State>, String> {
    let mut state = (deps.incidents)();
    let published = claim.items.iter().filter(|item| matches!(item.purpose, Purpose::Event(_)));
    let numbers: Vec<_> = published.filter_map(|item| item.number).collect();
    for number in numbers {
        if !state.incidents.contains_key(&number)
            && let Some(incident) = events.archived_incident(number, &*deps.clock).await?
        {
            Arc::make_mut(&mut state).incidents.insert(number, Arc::new(incident));
        }
    }
    Ok(state)
}

/// Acquires a permit from each of `queues` in order, or returns `None` if the claim's deadline passes first. The
/// most specific queue comes first, so that an attempt that is waiting for a slow destination does not hold a
/// shared permit that other attempts could use.
async fn acquire_permits(
    claim: &Claim,
    deps: &Deps,
    queues: Vec<Arc<Semaphore>>,
) -> Option<Vec<OwnedSemaphorePermit>> {
    let acquire_all = async {
        let mut permits = Vec::with_capacity(queues.len());
        for queue in queues {
            permits.push(queue.acquire_owned().await.ok()?);
        }
        Some(permits)
    };
    within(&*deps.clock, time_left(claim, deps), acquire_all).await.flatten()
}

async fn send(message: &Message, claim: &Claim, deps: &Deps, transport: &dyn Transport) -> AttemptOutcome {
    if time_left(claim, deps).is_zero() {
        return deadline_passed();
    }
    let limit = send_timeout(transport);
    match within(&*deps.clock, limit, transport.send(message)).await {
        Some(outcome) => outcome.into(),
        None => {
            let reason = format!("no response within {} s", limit.as_secs());
            AttemptOutcome::Unknown { reason: Arc::from(reason) }
        }
    }
}

fn send_timeout(transport: &dyn Transport) -> Duration {
    transport.timeout().saturating_add(GRACE).min(PROVIDER_TIMEOUT_MAX)
}

/// Returns the time left to start sending. Other processes expire the claim by the wall clock, but this also checks
/// monotonic time in case the wall clock was set back.
fn time_left(claim: &Claim, deps: &Deps) -> Duration {
    if mutants::is(Mutant::DeadlineIgnored) {
        return PROVIDER_TIMEOUT_MAX;
    }
    let by_wall = claim.deadline.since(deps.clock.now());
    by_wall.min(claim.give_up_at.saturating_sub(deps.clock.monotonic()))
}

/// Returns the outcome for a claim that must not be sent because its deadline has passed.
pub(super) fn deadline_passed() -> AttemptOutcome {
    let reason = Arc::from("the server was too busy to send the notification before the deadline");
    AttemptOutcome::NotTried { after: Duration::ZERO, reason }
}

/// Returns the outcome for an address that cannot be decrypted because it was sealed with a different key file.
pub(super) fn cannot_open(error: &crate::keyring::Error) -> AttemptOutcome {
    AttemptOutcome::Permanent { reason: Arc::from(format!("cannot decrypt the address: {error}")) }
}

impl From<transport::Outcome> for AttemptOutcome {
    fn from(outcome: transport::Outcome) -> Self {
        match outcome {
            transport::Outcome::Sent { receipt, failover } => {
                Self::Sent { receipt: receipt.into(), failover: failover.map(Arc::from) }
            }
            transport::Outcome::Retry { after, reason, .. } => Self::Retry { after, reason: reason.into() },
            transport::Outcome::Deferred { after, reason } => Self::Deferred { after, reason: reason.into() },
            transport::Outcome::Permanent { reason } => Self::Permanent { reason: reason.into() },
            transport::Outcome::Unknown { reason } => Self::Unknown { reason: reason.into() },
        }
    }
}
