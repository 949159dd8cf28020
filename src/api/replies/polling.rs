//! Polls providers for replies and delivery reports, so that `pd` needs no public address. If several processes
//! share a store, each provider is polled by a single process, its owner. Another process takes over when the owner
//! exits or cannot reach the provider.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::backoff::Backoff;
use pd_base::ids::SharedIds;
use pd_base::mutants::{self, Mutant};
use pd_channels::replies::{Awaited, AwaitedMessage, Polled, Received};
use pd_domain::access::actor::Actor;
use pd_domain::command::Operation;
use pd_domain::notification::limits::REPORT_TIMEOUT;
use pd_domain::notification::reply::conversation::{Delivery, SentMessage};
use pd_domain::notification::reply::poll::PollChange;
use pd_domain::notification::reply::{Confirmation, ReplyGrant, ReplyResult};
use uuid::Uuid;

use super::intake::{Handled, ReplyIntake};

/// How often a process checks whether the owner is still running. Random jitter of up to the same length is added.
const OWNER_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The number of consecutive failed requests after which the owner releases the provider. The owner then pauses to
/// let another process try.
const FAILURES_MAX: u32 = 2;
const RELEASE_PAUSE: Duration = Duration::from_secs(10);
/// Maximum number of attempts to store a reply, and the backoff between them.
const ATTEMPTS_MAX: u32 = 12;
const RETRY: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(10));
const NOT_STORED: &str = "Your reply may not have been saved. Please send it again.";

/// Writes the confirmation that is sent back to a user who replied.
pub trait ConfirmationWriter: Send + Sync {
    /// Returns the confirmation's text, or `None` if nothing should be sent.
    fn reply<'a>(&'a self, to: &'a Received, handled: &'a Handled) -> BoxFuture<'a, Option<String>>;
}

/// The processes that share a store.
#[derive(Clone)]
pub struct Peers {
    /// This process's ID.
    pub process: Uuid,
    /// Whether a process is running, as far as this process knows.
    pub is_running: Arc<dyn Fn(Uuid) -> bool + Send + Sync>,
}

pub struct Polling {
    pub intake: ReplyIntake,
    pub confirmations: Arc<dyn ConfirmationWriter>,
    /// `None` if there cannot be any other process.
    pub peers: Option<Peers>,
    pub ids: SharedIds,
}

impl Polling {
    /// Polls the provider until the future is dropped.
    pub async fn run(&self, provider: &dyn Polled) {
        if self.intake.incidents.clone().wait_for(|state| state.account.is_some()).await.is_err() {
            return;
        }
        let name = provider.name();
        // `position` can be ahead of the stored position, because the stored position only advances when a poll
        // returns results.
        let mut position = self.stored_position(name);
        let mut failures = 0;
        loop {
            if let Some((name, peers)) = self.ownership(name)
                && self.owner(name) != Some(peers.process)
            {
                self.take_over(name, peers).await;
                position = self.stored_position(Some(name));
                failures = 0;
            }
            let awaited = Awaited { position: position.as_deref(), messages: &|| self.awaited_messages() };
            let poll = provider.next(&awaited).await;
            failures = if poll.has_failed { failures + 1 } else { 0 };
            if let Some((name, peers)) = self.ownership(name).filter(|_| failures >= FAILURES_MAX) {
                self.change(name, PollChange::Release { process: peers.process }).await;
                self.intake.clock.sleep(RELEASE_PAUSE).await;
            }
            let is_redelivered = poll.position.is_some();
            if !self.handle_all(provider, &poll.received, is_redelivered).await {
                continue;
            }
            let Some(next) = poll.position.map(Arc::<str>::from) else { continue };
            let has_advanced =
                !poll.received.is_empty() && self.stored_position(name).as_ref() != Some(&next);
            if let Some(name) = name.filter(|_| has_advanced) {
                self.change(name, PollChange::Advance(Arc::clone(&next))).await;
            }
            position = Some(next);
        }
    }

    /// Returns the provider's name and the peers if polling needs a single owner, or `None` if this process always
    /// polls.
    fn ownership(&self, name: Option<&'static str>) -> Option<(&'static str, &Peers)> {
        name.zip(self.peers.as_ref())
    }

    fn owner(&self, name: &str) -> Option<Uuid> {
        let state = self.intake.state();
        match state.polls.get(name) {
            Some(poll) => poll.owning_process(),
            // A first owner cannot be recorded during a database outage, so every server polls.
            None if state.outages.is_local() => self.peers.as_ref().map(|peers| peers.process),
            None => None,
        }
    }

    fn stored_position(&self, name: Option<&str>) -> Option<Arc<str>> {
        self.intake.state().polls.get(name?)?.position.clone()
    }

    /// Waits until this process is the owner, taking over if the current owner is gone.
    async fn take_over(&self, name: &str, peers: &Peers) {
        let mut backoff = RETRY;
        while self.owner(name) != Some(peers.process) {
            self.intake.clock.sleep(OWNER_CHECK_INTERVAL + self.ids.jitter(OWNER_CHECK_INTERVAL)).await;
            let from = self.owner(name);
            if from.is_some_and(|owner| {
                owner == peers.process || (peers.is_running)(owner) || mutants::is(Mutant::PollNeverTakenOver)
            }) {
                backoff.reset();
                continue;
            }
            self.change(name, PollChange::Take { process: peers.process, from }).await;
            if self.owner(name) == from {
                self.intake.clock.sleep(backoff.next_pause(&*self.ids)).await;
            }
        }
        tracing::info!(provider = name, "polling for replies on this server");
    }

    /// Records a change to the polling state. If the change cannot be recorded, the only cost is extra requests; no
    /// replies are lost.
    async fn change(&self, name: &str, change: PollChange) {
        // During a database outage, the server that pages polls every provider.
        if self.intake.state().outages.is_local() {
            return;
        }
        let operation = Operation::ChangePoll { provider: name.into(), change };
        if let Err(error) = self.intake.commands.submit(Actor::SERVER, None, operation).await {
            tracing::warn!(provider = name, %error, "failed to record reply polling state");
        }
    }

    fn awaited_messages(&self) -> Vec<AwaitedMessage> {
        let state = self.intake.state();
        let now = self.intake.clock.now();
        let awaited = |(_, message): (_, &SentMessage)| {
            let Delivery::Accepted(receipt) = &message.delivery else { return None };
            let channel = message.channel;
            let sent_at = message.at;
            let grant = ReplyGrant::new(&state, message.contact_method, message.asks().to_vec(), sent_at);
            let token = (channel.spec().reports && message.accepts_replies())
                .then(|| self.intake.keyring.sign_reply_token(&grant))?;
            Some(AwaitedMessage { channel, receipt: Arc::clone(receipt), token, sent_at })
        };
        let time =
            if mutants::is(Mutant::ReportsNotAwaited) { 10 * OWNER_CHECK_INTERVAL } else { REPORT_TIMEOUT };
        state.conversations.recent(now, time).filter_map(awaited).collect()
    }

    /// Handles the results of a poll. Returns `false` if a result could not be stored and the provider will deliver
    /// that result again.
    async fn handle_all(&self, provider: &dyn Polled, all: &[Received], is_redelivered: bool) -> bool {
        for received in all.iter().take(if mutants::is(Mutant::PositionSkips) { 1 } else { all.len() }) {
            let confirmation = match self.store(received).await {
                // A duplicate text message just means that it was fetched twice, so it needs no confirmation. A
                // duplicate button press comes from a user who is still waiting for a confirmation.
                Some(Handled::Decided(ReplyResult { reply: Confirmation::Repeated, .. }))
                    if matches!(received, Received::Text { .. }) =>
                {
                    None
                }
                Some(handled) => self.confirmations.reply(received, &handled).await,
                None if is_redelivered => return false,
                None => Some(NOT_STORED.to_owned()),
            };
            if let Some(confirmation) = confirmation {
                provider.respond(received, &confirmation).await;
            }
        }
        true
    }

    async fn store(&self, received: &Received) -> Option<Handled> {
        let mut backoff = RETRY;
        for attempt in 0..ATTEMPTS_MAX {
            match self.intake.receive(received).await {
                // An earlier attempt appeared to fail but did store the reply, so its confirmation is still due.
                Ok(Handled::Decided(result)) if attempt > 0 && result.reply == Confirmation::Repeated => {
                    return Some(Handled::Decided(ReplyResult { reply: Confirmation::Due, ..result }));
                }
                Ok(handled) => return Some(handled),
                Err(error) => tracing::warn!(%error, "failed to store a reply"),
            }
            self.intake.clock.sleep(backoff.next_pause(&*self.ids)).await;
        }
        None
    }
}
