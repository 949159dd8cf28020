//! Simulated users who reply to the messages that they receive, either with text or with a reply token. Replies may
//! be late, duplicated or unauthorized.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_channels::replies::Received;
use pd_domain::id::{IncidentNumber, UserId};
use pd_domain::notification::reply::Choice;
use pd_domain::user::Channel;
use pd_pipeline::notify::transport::{AboutIncident, Message};

use super::providers::id_of;
use super::reply_providers;
use super::rng::Rng;
use super::simulation_run::SimulationRun;

/// A reply, from its author's point of view.
#[derive(Clone, Debug)]
pub(super) struct WrittenReply {
    /// The ID that the provider assigned to the reply.
    pub(super) id: String,
    pub(super) user: UserId,
    /// When the reply was written, by the true clock.
    pub(super) at: Timestamp,
    pub(super) subject: ReplySubject,
}

/// What a reply explicitly refers to.
#[derive(Clone, Debug)]
pub(super) enum ReplySubject {
    /// A message, identified by its token.
    Token {
        epoch: u32,
        asks: Vec<IncidentIdentity>,
    },
    /// The message that the user replied to directly.
    Message {
        asks: Vec<IncidentIdentity>,
    },
    Incident(IncidentNumber),
    Nothing,
}

/// An incident's number and creation time. The number alone is ambiguous, because it may be reused after a restore.
pub(super) type IncidentIdentity = (IncidentNumber, Timestamp);

/// Handles a message that a provider has accepted, and returns its receipt.
pub(super) fn on_message(
    simulation: &Arc<SimulationRun>,
    rng: &Rng,
    channel: Channel,
    message: &Message,
) -> String {
    let receipt = format!("{:x}", rng.next_u64());
    let Some(user) = message.to.recipient.user().filter(|_| channel != Channel::Console) else {
        return receipt;
    };
    if channel == Channel::Sms && rng.permille(250) {
        tokio::spawn(reply_providers::fail_delivery(
            Arc::clone(simulation),
            rng.fork(),
            message.token.clone(),
            receipt.clone(),
        ));
    } else if rng.permille(600) {
        let reader = Reader {
            simulation: Arc::clone(simulation),
            rng: rng.fork(),
            user,
            channel,
            message: message.clone(),
            receipt: receipt.clone(),
        };
        tokio::spawn(reader.run());
    }
    receipt
}

/// A user who has received a message.
struct Reader {
    simulation: Arc<SimulationRun>,
    rng: Rng,
    user: UserId,
    channel: Channel,
    message: Message,
    receipt: String,
}

impl Reader {
    async fn run(self) {
        let Self { simulation, rng, channel, .. } = &self;
        // Notices are not about any incident, so there is nothing to reply to.
        if self.message.about().is_empty() {
            return;
        }
        for _ in 0..if rng.permille(250) { 2 } else { 1 } {
            simulation.clock.sleep(self.delay()).await;
            let id = format!("{:x}", rng.next_u64());
            let at = simulation.clock.now();
            let uses_button =
                *channel == Channel::Email || (*channel == Channel::Telegram && rng.permille(400));
            let reply = if uses_button { self.press(id.clone()) } else { Some(self.write(id.clone(), at)) };
            let Some((received, subject)) = reply else { return };
            simulation.trace.log(&self.message.to.name, &id, || {
                format!("answers message {} by {channel:?}: {received:?}", id_of(&self.message))
            });
            simulation
                .check(|check, _| check.record_written(WrittenReply { id, user: self.user, at, subject }));
            tokio::spawn(reply_providers::deliver_reply(
                Arc::clone(simulation),
                rng.fork(),
                *channel,
                received,
            ));
        }
    }

    /// Returns how long the user takes to reply. Some replies are delayed until after the restore, to check that
    /// the restore invalidates their tokens.
    fn delay(&self) -> Duration {
        let Self { simulation, rng, .. } = self;
        let mean = if rng.permille(250) { 80 } else { 15 };
        let awaited = simulation.plan.restore.filter(|_| rng.permille(400));
        let until_restored = awaited.map(|restore| restore.ends_at().saturating_sub(simulation.elapsed()));
        until_restored.unwrap_or_default() + rng.duration_around(Duration::from_secs(mean))
    }

    fn asks(&self) -> Vec<IncidentIdentity> {
        let identity = |about: &AboutIncident| (about.incident.number, about.incident.created_at);
        self.message.about().iter().filter(|about| about.purpose.asks()).map(identity).collect()
    }

    /// Presses a random button, or returns `None` if the message has no buttons.
    fn press(&self, id: String) -> Option<(Received, ReplySubject)> {
        let choices = [Choice::Acknowledge, Choice::Acknowledge, Choice::Resolve, Choice::Escalate];
        let token = self.message.token.clone()?;
        let choice = self.rng.pick(&choices).clone();
        let subject = ReplySubject::Token { epoch: id_of(&self.message).page().epoch(), asks: self.asks() };
        Some((Received::Choice { id, token, choice }, subject))
    }

    fn write(&self, id: String, at: Timestamp) -> (Received, ReplySubject) {
        let rng = &self.rng;
        let number = rng.pick(self.message.about()).incident.number;
        let is_direct_reply = self.channel == Channel::Telegram && rng.permille(600);
        let (text, subject) = match rng.below(10) {
            _ if is_direct_reply => {
                (rng.pick(&["ack", "resolve"]).to_string(), ReplySubject::Message { asks: self.asks() })
            }
            0 => (format!("#{number} note seen {id}"), ReplySubject::Incident(number)),
            1 | 2 => (format!("{} #{number}", rng.pick(&["ack", "resolve"])), ReplySubject::Incident(number)),
            _ => (rng.pick(&["4", "4", "6", "8", "ack all", "what?"]).to_string(), ReplySubject::Nothing),
        };
        let received = Received::Text {
            id,
            channel: self.channel,
            from: self.message.to.address.clone(),
            text,
            written_at: Some(at.whole_second()),
            reply_to: is_direct_reply.then(|| self.receipt.clone()),
        };
        (received, subject)
    }
}
