//! Messages as they would be written now, for users who want to see them before they are woken by one.

use std::sync::Arc;

use pd_base::clock::SharedClock;
use pd_domain::channel::Channel;
use pd_domain::id::{ContactMethodId, UserId};
use pd_domain::incident::{Incident, PageId, Status};
use pd_domain::incidents::state::State;
use pd_domain::notify::NotificationId;
use pd_domain::purpose::Purpose;
use pd_domain::recipient::Recipient;

use super::compose::{self, Links, MessageContext, Needed};
use super::events::EventLoader;
use super::recipient::Addressee;
use super::transport::Message;
use crate::keyring::Keyring;
use crate::keyring::answers::AnswerGrant;
use crate::keyring::links::LinkGrant;

pub struct Previewer {
    pub keyring: Arc<Keyring>,
    pub links: Links,
    pub events: EventLoader,
    pub clock: SharedClock,
}

impl Previewer {
    /// The message that a user would get about an incident. It has no address, and links that work if the user has a contact
    /// method. `None`: the user does not exist.
    pub async fn message(
        &self,
        state: &State,
        user: UserId,
        incident: &Arc<Incident>,
        channel: Channel,
    ) -> Option<Message> {
        let (id_key, user, now) = (state.account.as_ref()?.id_key, state.users.get(&user)?, self.clock.now());
        let id = NotificationId::new(PageId::new(0, 0), 0);
        let purpose = match incident.status {
            Status::Acknowledged => Purpose::Reminder,
            Status::Triggered | Status::Resolved { .. } if incident.escalation.level > 1 => {
                Purpose::Escalated
            }
            Status::Triggered | Status::Resolved { .. } => Purpose::Triggered,
        };
        let methods = &user.contact_methods;
        let method = methods.iter().find(|method| method.channel == channel).or(methods.first());
        let grant = AnswerGrant::new(
            method.map_or(ContactMethodId::from(user.id.object_id()), |method| method.id),
            vec![incident.number],
            now,
            state.links_revoked_at,
        );
        let token = self.keyring.sign_answer(&grant);
        let pass = LinkGrant::new(now, state.links_revoked_at, false);
        let context = MessageContext { keyring: &self.keyring, links: &self.links };
        let needed = Needed { id, incident: Some(Arc::clone(incident)), purpose };
        let mut about =
            vec![compose::about(state, &needed, Recipient::User(user.id), (id_key, &pass), &context)?];
        about[0].answer_url = Some(self.links.answer(&token));
        if channel.spec().has_details {
            self.events.add_to(&mut about, &*self.clock).await;
        }
        let blank = Addressee::of_user(user, String::new()).blank_message(id, &self.links, now);
        let is_short = method.is_some_and(|method| method.send_short_email);
        Some(Message { token: Some(token), is_short, about, ..blank })
    }
}
