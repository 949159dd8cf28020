//! People who answer what they get, by text and by token: late, twice, and whether or not they may.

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

/// An answer, as its writer knows it.
#[derive(Clone, Debug)]
pub(super) struct WrittenReply {
    /// The provider's.
    pub(super) id: String,
    pub(super) user: UserId,
    /// True time.
    pub(super) at: Timestamp,
    pub(super) subject: ReplySubject,
}

/// What an answer says that it is about.
#[derive(Clone, Debug)]
pub(super) enum ReplySubject {
    /// A message, by its token.
    Token {
        epoch: u32,
        asks: Vec<IncidentIdentity>,
    },
    /// A message, by replying to it.
    Message {
        asks: Vec<IncidentIdentity>,
    },
    Incident(IncidentNumber),
    Nothing,
}

/// An incident with the time at which it was opened: after a restore, its number may be that of another one.
pub(super) type IncidentIdentity = (IncidentNumber, Timestamp);

/// A provider has accepted a message. Returns its receipt.
pub(super) fn on_message(
    town: &Arc<SimulationRun>,
    chance: &Rng,
    channel: Channel,
    message: &Message,
) -> String {
    let receipt = format!("{:x}", chance.next_u64());
    let Some(user) = message.to.recipient.user().filter(|_| channel != Channel::Console) else {
        return receipt;
    };
    if channel == Channel::Sms && chance.permille(250) {
        tokio::spawn(reply_providers::fail_delivery(
            Arc::clone(town),
            chance.fork(),
            message.token.clone(),
            receipt.clone(),
        ));
    } else if chance.permille(600) {
        let reader = Reader {
            simulation: Arc::clone(town),
            rng: chance.fork(),
            user,
            channel,
            message: message.clone(),
            receipt: receipt.clone(),
        };
        tokio::spawn(reader.run());
    }
    receipt
}

/// Somebody who has got a message.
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
        let Self { simulation: town, rng: chance, channel, .. } = &self;
        // A notice has no incident to reply about.
        if self.message.about().is_empty() {
            return;
        }
        for _ in 0..if chance.permille(250) { 2 } else { 1 } {
            town.clock.sleep(self.delay()).await;
            let (id, at) = (format!("{:x}", chance.next_u64()), town.clock.now());
            let presses =
                *channel == Channel::Email || (*channel == Channel::Telegram && chance.permille(400));
            let reply = if presses { self.press(id.clone()) } else { Some(self.write(id.clone(), at)) };
            let Some((received, names)) = reply else { return };
            town.trace.log(&self.message.to.name, &id, || {
                format!("answers message {} by {channel:?}: {received:?}", id_of(&self.message))
            });
            town.check(|check, _| {
                check.record_written(WrittenReply { id, user: self.user, at, subject: names })
            });
            tokio::spawn(reply_providers::deliver_reply(Arc::clone(town), chance.fork(), *channel, received));
        }
    }

    /// Some answers wait for the restore, which must have ended their tokens.
    fn delay(&self) -> Duration {
        let Self { simulation: town, rng: chance, .. } = self;
        let mean = if chance.permille(250) { 80 } else { 15 };
        let awaited = town.plan.restore.filter(|_| chance.permille(400));
        let until_restored = awaited.map(|restore| restore.ends_at().saturating_sub(town.elapsed()));
        until_restored.unwrap_or_default() + chance.duration_around(Duration::from_secs(mean))
    }

    fn asks(&self) -> Vec<IncidentIdentity> {
        let seen = |about: &AboutIncident| (about.incident.number, about.incident.created_at);
        self.message.about().iter().filter(|about| about.purpose.asks()).map(seen).collect()
    }

    /// `None`: the message has no buttons.
    fn press(&self, id: String) -> Option<(Received, ReplySubject)> {
        let choices = [Choice::Acknowledge, Choice::Acknowledge, Choice::Resolve, Choice::Escalate];
        let (token, choice) = (self.message.token.clone()?, self.rng.pick(&choices).clone());
        let names = ReplySubject::Token { epoch: id_of(&self.message).page().epoch(), asks: self.asks() };
        Some((Received::Choice { id, token, choice }, names))
    }

    fn write(&self, id: String, at: Timestamp) -> (Received, ReplySubject) {
        let chance = &self.rng;
        let number = chance.pick(self.message.about()).incident.number;
        let replies = self.channel == Channel::Telegram && chance.permille(600);
        let (text, names) = match chance.below(10) {
            _ if replies => {
                (chance.pick(&["ack", "resolve"]).to_string(), ReplySubject::Message { asks: self.asks() })
            }
            0 => (format!("#{number} note seen {id}"), ReplySubject::Incident(number)),
            1 | 2 => {
                (format!("{} #{number}", chance.pick(&["ack", "resolve"])), ReplySubject::Incident(number))
            }
            _ => (chance.pick(&["4", "4", "6", "8", "ack all", "what?"]).to_string(), ReplySubject::Nothing),
        };
        let received = Received::Text {
            id,
            channel: self.channel,
            from: self.message.to.address.clone(),
            text,
            written_at: Some(at.whole_second()),
            reply_to: replies.then(|| self.receipt.clone()),
        };
        (received, names)
    }
}
