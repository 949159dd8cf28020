//! Stores the replies and delivery reports that providers forward. This module verifies signatures and masks
//! addresses and links, but does not interpret replies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_base::mutants::{self, Mutant};
use pd_channels::replies::{DeliveryFailure, Received};
use pd_channels::{ContactAddress, Providers, check_address};
use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandOutput, CommandResult, Operation};
use pd_domain::id::UserId;
use pd_domain::incident::{LogEntryKind, NotifyOutcome};
use pd_domain::notification::limits::{CLAIM_DEADLINE, PROVIDER_TIMEOUT_MAX, REPORT_TIMEOUT};
use pd_domain::notification::reply::{
    Author, Effect, Reply, ReplyContent, ReplyGrant, ReplyRejection, ReplyResult, Words, strip_quotation,
};
use pd_domain::notify;
use pd_domain::query::replies::plan::plan;
use pd_domain::state::State;
use pd_domain::user::channel::Channel;
use pd_domain::user::consent::{Address, ConsentChange};
use pd_pipeline::keyring::Keyring;
use tokio::sync::watch;

use super::outage::Servers;
use crate::deps::{Commands, Deps, SubmitError};
use crate::rest::auth::sha256_hex;

/// How long to wait for the incidents stage to record a message or its outcome.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum time between claiming a message and recording the provider's receipt in the state. A receipt that is
/// still missing after this time will never be recorded.
pub(super) const SENDING_MAX: Duration =
    CLAIM_DEADLINE.saturating_add(PROVIDER_TIMEOUT_MAX).saturating_add(MESSAGE_TIMEOUT);

#[derive(Clone)]
pub struct ReplyIntake {
    pub(super) incidents: watch::Receiver<Arc<State>>,
    notify: watch::Receiver<Arc<notify::state::State>>,
    pub(super) commands: Arc<dyn Commands>,
    pub(super) keyring: Arc<Keyring>,
    pub(super) clock: SharedClock,
    /// The providers for each channel. Delivery reports are passed on to them.
    providers: BTreeMap<Channel, Arc<Providers>>,
    /// `None` if no server has an outage buffer.
    servers: Option<Servers>,
}

/// The result of handling a reply or report that a provider forwarded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Handled {
    Decided(ReplyResult),
    /// The user asked for the status of the incidents in the message that they replied to.
    StatusRequested(ReplyGrant),
    /// The token was not signed by this installation.
    InvalidToken,
    /// A delivery report, or a text message that gets no response.
    Silent,
}

impl Deps {
    pub fn answers(&self) -> ReplyIntake {
        let Self { incidents, notify, commands, keyring, clock, .. } = self;
        let intake = ReplyIntake::new(
            incidents.clone(),
            notify.clone(),
            commands.clone(),
            keyring.clone(),
            clock.clone(),
        );
        let servers = Some(Servers { own: self.process.clone(), peers: self.peers.clone() });
        ReplyIntake { providers: self.providers.clone(), servers, ..intake }
    }
}

impl ReplyIntake {
    pub fn new(
        incidents: watch::Receiver<Arc<State>>,
        notify: watch::Receiver<Arc<notify::state::State>>,
        commands: Arc<dyn Commands>,
        keyring: Arc<Keyring>,
        clock: SharedClock,
    ) -> Self {
        Self { incidents, notify, commands, keyring, clock, providers: BTreeMap::new(), servers: None }
    }

    pub(super) fn state(&self) -> Arc<State> {
        Arc::clone(&self.incidents.borrow())
    }

    /// Stores a reply or report, and returns once it is durable and has taken effect.
    ///
    /// # Errors
    /// Returns an error if the input may not have been stored. The call can safely be retried.
    pub async fn receive(&self, received: &Received) -> Result<Handled, SubmitError> {
        match received {
            Received::Choice { id, token, choice } => {
                let Some(grant) = self.keyring.read_reply_token(token) else {
                    return Ok(Handled::InvalidToken);
                };
                self.reply_with_token(grant, ReplyContent::Choice(choice.clone()), Some(id))
                    .await
                    .map(Handled::Decided)
            }
            Received::Command { id, token, text } => {
                let Some(grant) = self.keyring.read_reply_token(token) else {
                    return Ok(Handled::InvalidToken);
                };
                self.reply_with_token(grant, ReplyContent::Text(strip_quotation(text).into()), Some(id))
                    .await
                    .map(Handled::Decided)
            }
            Received::UndeliveredReceipt { channels, receipt, failure } => {
                if let Some(grant) = self.grant_of_receipt(channels, receipt).await? {
                    self.report(&grant, receipt, failure).await?;
                }
                Ok(Handled::Silent)
            }
            Received::Question { token } => Ok(self
                .keyring
                .read_reply_token(token)
                .map_or(Handled::InvalidToken, Handled::StatusRequested)),
            Received::Text { id, channel, from, text, written_at, reply_to } => {
                let written_at = written_at
                    .filter(|_| !mutants::is(Mutant::ReplyDatedWhenRead))
                    .unwrap_or_else(|| self.clock.now());
                let address = self.address(*channel, from);
                let text = strip_quotation(text);
                // Do not store messages from unknown senders unless they contain a command.
                if Words::parse(&text).is_none() && address.contact_methods(&self.state()).is_empty() {
                    return Ok(Handled::Silent);
                }
                self.wait_for_messages().await?;
                let reply_to = reply_to.as_deref().filter(|_| !mutants::is(Mutant::ReplyToIgnored));
                let from = Author::Address { address, reply_to: reply_to.map(Arc::from) };
                let during_outage = self.state().has_format_8()
                    && self.servers.as_ref().is_some_and(|servers| {
                        servers.may_have_paged(&self.state().outages, self.clock.now())
                    });
                let content = ReplyContent::Text(text.into());
                let reply = Reply { id: Some(hashed(id)), from, written_at, said: content, during_outage };
                self.submit(reply).await.map(Handled::Decided)
            }
            Received::Consent { from, consent, written_at } => {
                let change =
                    ConsentChange { at: written_at.unwrap_or_else(|| self.clock.now()), consent: *consent };
                self.change_consent(self.address(Channel::Sms, from), change).await.map(|()| Handled::Silent)
            }
            Received::Undelivered { token, receipt, failure } => {
                if let Some(grant) = self.keyring.read_reply_token(token) {
                    self.report(&grant, receipt, failure).await?;
                }
                Ok(Handled::Silent)
            }
        }
    }

    /// Submits a reply that carries the token of the original message. Calling this again with the same `id` has no
    /// effect.
    pub(super) async fn reply_with_token(
        &self,
        grant: ReplyGrant,
        content: ReplyContent,
        id: Option<&str>,
    ) -> Result<ReplyResult, SubmitError> {
        let written_at = self.clock.now();
        let from = Author::Token(grant);
        self.submit(Reply { id: id.map(hashed), from, written_at, said: content, during_outage: false }).await
    }

    fn address(&self, channel: Channel, from: &str) -> Address {
        let parsed = check_address(channel, from, None).ok();
        let texts = parsed.iter().flat_map(ContactAddress::spellings);
        let fingerprints = texts.map(|text| self.keyring.fingerprint(&text)).collect();
        Address { channel, fingerprints, country_code: parsed.and_then(|address| address.country_code) }
    }

    async fn change_consent(&self, address: Address, change: ConsentChange) -> Result<(), SubmitError> {
        self.wait_for(|state| state.account.is_some()).await?;
        let state = self.state();
        if change.contact_methods(&state, &address).is_empty() {
            return Ok(());
        }
        drop(state);
        self.commands
            .submit(Actor::SERVER, None, Operation::ChangeConsent { address, change })
            .await
            .map(drop)
    }

    /// Waits until the incidents stage has recorded the messages sent so far. That stage processes commands first,
    /// so a reply could otherwise be handled before the message that it responds to has been recorded.
    async fn wait_for_messages(&self) -> Result<(), SubmitError> {
        let notify = Arc::clone(&self.notify.borrow());
        let noted = (notify.epoch, notify.message_notes);
        self.wait_for(|state| state.account.is_some() && (state.epoch(), state.conversations.notes) >= noted)
            .await
    }

    async fn wait_for(&self, condition: impl Fn(&State) -> bool) -> Result<(), SubmitError> {
        let mut incidents = self.incidents.clone();
        let reached = async { incidents.wait_for(|state| condition(state)).await.is_ok() };
        if within(&*self.clock, MESSAGE_TIMEOUT, reached).await == Some(true) {
            return Ok(());
        }
        let reason = "the latest notifications have not been recorded yet".to_owned();
        Err(SubmitError::Unavailable { reason, retry_after: MESSAGE_TIMEOUT })
    }

    async fn submit(&self, reply: Reply) -> Result<ReplyResult, SubmitError> {
        let state = self.state();
        // Skip replies that were already handled. Polling fetches the same replies repeatedly, and an idle server
        // must not write anything.
        let planned = plan(&state, &reply, self.clock.now());
        drop(state);
        if !planned.is_new || (planned.operation.is_none() && mutants::is(Mutant::NoopReplyNotStored)) {
            return Ok(planned.result);
        }
        let command = Operation::ReceiveAnswer(Box::new(reply));
        let reason = match self.commands.submit(Actor::SERVER, None, command).await? {
            CommandResult::Done(CommandOutput::Answered(result)) => return Ok(*result),
            CommandResult::Done(_) => "the command returned an unexpected result".to_owned(),
            CommandResult::Rejected(rejection) => rejection.to_string(),
        };
        Ok(rejected(planned.result, &reason))
    }

    /// Returns the reply grant for the message with this receipt, or `None` if no delivery report is expected for
    /// the receipt. For example, no report is expected for the second part of a long SMS.
    async fn grant_of_receipt(
        &self,
        channels: &[Channel],
        receipt: &str,
    ) -> Result<Option<ReplyGrant>, SubmitError> {
        self.wait_for_messages().await?;
        let now = self.clock.now();
        let find = |state: &State| {
            let recent = state.conversations.recent(now, REPORT_TIMEOUT);
            let matching = recent.map(|(_, message)| message).filter(|message| {
                channels.contains(&message.channel)
                    && message.accepts_replies()
                    && message.receipt().is_some_and(|known| **known == *receipt)
            });
            let message = matching.max_by_key(|message| message.at)?;
            Some(ReplyGrant::new(state, message.contact_method, message.asks().to_vec(), message.at))
        };
        // A delivery report can arrive before its receipt has been recorded, so wait for any sends that are in
        // progress.
        let may_be_sending = |state: &State| {
            state.conversations.recent(now, SENDING_MAX).any(|(_, message)| {
                channels.contains(&message.channel) && message.at <= now && message.receipt().is_none()
            })
        };
        self.wait_for(|state| find(state).is_some() || !may_be_sending(state)).await?;
        Ok(find(&self.state()))
    }

    async fn report(
        &self,
        grant: &ReplyGrant,
        receipt: &str,
        failure: &DeliveryFailure,
    ) -> Result<(), SubmitError> {
        self.wait_for(|state| state.account.is_some()).await?;
        let Ok(user) = grant.owner(&self.state(), self.clock.now()).map(|user| user.id) else {
            return Ok(());
        };
        self.wait_for(|state| is_sent(state, user, grant, receipt).is_some()).await?;
        if is_sent(&self.state(), user, grant, receipt) != Some(true) {
            return Ok(());
        }
        let contact_method = grant.contact_method;
        let method_channel =
            |state: &State| Some(state.users.get(&user)?.contact_method(contact_method)?.channel);
        let providers = method_channel(&self.state()).and_then(|channel| self.providers.get(&channel));
        // Record the failure before submitting the command, so that the resulting page uses the next provider.
        let resend = providers.is_some_and(|providers| providers.note_undelivered(failure));
        let operation = Operation::ReportUndelivered {
            incidents: grant.incidents.clone(),
            user,
            contact_method,
            receipt: receipt.into(),
            reason: failure.reason.as_str().into(),
            resend,
        };
        let key =
            sha256_hex(&format!("undelivered:{contact_method}:{}:{receipt}", grant.sent_at.as_millis()));
        self.commands.submit(Actor::SERVER, Some(key.into()), operation).await.map(drop)
    }
}

/// Hashes a reply's ID. Stored replies are deduplicated by this hash, so the prefix must never change.
fn hashed(id: &str) -> Arc<str> {
    sha256_hex(&format!("answer:0:{id}")).into()
}

fn rejected(result: ReplyResult, reason: &str) -> ReplyResult {
    ReplyResult { effect: Effect::Rejected(ReplyRejection::Rejected(reason.into())), ..result }
}

/// Whether this message counts as sent, or `None` if its outcome has not been recorded yet. A delivery report only
/// affects a message that counts as sent.
fn is_sent(state: &State, user: UserId, grant: &ReplyGrant, receipt: &str) -> Option<bool> {
    let mut messages = state
        .conversations
        .messages_to(user)
        .filter(|message| message.contact_method == grant.contact_method);
    let known = messages.find(|message| message.receipt().is_some_and(|known| **known == *receipt));
    if grant.incidents.is_empty() {
        // A test message has no incident timeline to check.
        let method = state.users.get(&user)?.contact_method(grant.contact_method)?;
        let by_health = method.health.sent_at.filter(|at| *at >= grant.sent_at).map(|_| true);
        return known.map(|message| message.is_accepted()).or(by_health);
    }
    let incidents = grant.incidents.iter().filter_map(|number| state.incidents.get(number));
    if incidents.clone().next().is_none() {
        return Some(known.is_some_and(|message| message.is_accepted()));
    }
    // Waiting for an outcome that a long timeline has dropped would hold up the replies behind this report.
    let is_trimmed = incidents.clone().flat_map(|incident| incident.timeline.windows(2)).any(|pair| {
        matches!(pair[0].what, LogEntryKind::Omitted { .. }) && pair[1].at > grant.sent_at.plus(SENDING_MAX)
    });
    let outcomes = incidents.flat_map(|incident| incident.timeline.iter().rev()).filter_map(|entry| {
        let LogEntryKind::Notified { contact_method, outcome, .. } = &entry.what else { return None };
        (*contact_method == grant.contact_method).then_some((entry.at, outcome))
    });
    let by_receipt = outcomes.clone().find_map(|(_, outcome)| match outcome {
        NotifyOutcome::Sent { receipt: recorded } => (**recorded == *receipt).then_some(true),
        NotifyOutcome::Undelivered { receipt: recorded, .. } => (**recorded == *receipt).then_some(false),
        NotifyOutcome::Failed { .. } | NotifyOutcome::Unknown { .. } => None,
    });
    // A message whose outcome was recorded as unknown does not count as sent. Paging has already moved on as if the
    // message had failed.
    let is_unknown = |(at, outcome): (_, &NotifyOutcome)| {
        at >= grant.sent_at && matches!(outcome, NotifyOutcome::Unknown { .. })
    };
    by_receipt
        .or_else(|| outcomes.clone().any(is_unknown).then_some(false))
        .or(known.map(|message| message.is_accepted()).filter(|accepted| !accepted || is_trimmed))
}
