//! Previews messages, so that users can see what a page looks like before one wakes them up.

use std::sync::Arc;

use pd_base::clock::SharedClock;
use pd_domain::id::UserId;
use pd_domain::incident::{Incident, Status};
use pd_domain::notification::purpose::Purpose;
use pd_domain::notification::recipient::Recipient;
use pd_domain::notification::reply::ReplyGrant;
use pd_domain::state::State;
use pd_domain::user::channel::Channel;

use super::compose::{self, Links, MessageContext};
use super::events::EventLoader;
use super::transport::{Addressee, Message, MessageKind};
use crate::keyring::Keyring;

pub struct Previewer {
    pub keyring: Arc<Keyring>,
    pub links: Links,
    pub events: EventLoader,
    pub clock: SharedClock,
}

impl Previewer {
    /// Composes the message that a user would get about an incident. The message has no address, and includes reply
    /// links only if the user has a contact method. Returns `None` if the user does not exist.
    pub async fn message(
        &self,
        state: &State,
        user: UserId,
        incident: &Arc<Incident>,
        channel: Channel,
    ) -> Option<Message> {
        let user = state.users.get(&user)?;
        let now = self.clock.now();
        let purpose = match incident.status {
            Status::Acknowledged => Purpose::Reminder,
            Status::Triggered | Status::Resolved { .. } if incident.escalation.level > 1 => {
                Purpose::Escalated
            }
            Status::Triggered | Status::Resolved { .. } => Purpose::Triggered,
        };
        let methods = &user.contact_methods;
        let method = methods.iter().find(|method| method.channel == channel).or(methods.first());
        let grant = method.map(|method| ReplyGrant::new(state, method.id, vec![incident.number], now));
        let token = grant.map(|grant| self.keyring.sign_reply_token(&grant));
        let context = MessageContext { keyring: &self.keyring, links: &self.links };
        let mut about =
            vec![compose::about(state, incident, purpose, Recipient::User(user.id), &context, now)?];
        about[0].reply_url = token.as_ref().map(|token| self.links.reply_page(token));
        if channel.spec().has_details {
            self.events.add_to(&mut about, &*self.clock).await;
        }
        let wants_short = method.is_some_and(|method| method.send_short_email);
        let to = Addressee { wants_short, ..Addressee::for_user(user, String::new()) };
        let mut message = Message { token, ..context.message(to, MessageKind::Incidents(about), now) };
        message.hide_keys(state);
        Some(message)
    }
}
