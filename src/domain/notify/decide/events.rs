//! Messages to event subscribers. Each subscriber receives an incident's events in order, because a message only
//! becomes due once the previous one has ended.

use std::sync::Arc;

use pd_base::mutants::{self, Mutant};

use super::Draft;
use super::outcomes::failed;
use crate::fact::PublishedEvent;
use crate::id::{IncidentNumber, ObjectId, RecipientId};
use crate::incident::PageId;
use crate::notification::id::NotificationId;
use crate::notification::limits::{EMAIL_RETRY_AGE_MAX, EVENTS_WAITING_MAX};
use crate::notification::page::{PageContact, PageStep, UserPaged};
use crate::notification::purpose::Purpose;
use crate::notify::Fact;
use crate::notify::state::{Notification, Page};
use crate::object::sealed::Sealed;
use crate::user::{Channel, Urgency};

impl Draft {
    /// Plans one message per subscriber and event. `first` is the page ID of the first message.
    pub(super) fn plan_events(&mut self, to: &[ObjectId], events: &[PublishedEvent], first: PageId) {
        let messages =
            events.iter().flat_map(|event| to.iter().map(move |to| (*event, RecipientId::from(*to))));
        for (n, (PublishedEvent(number, purpose), to)) in (first.n()..).zip(messages) {
            self.plan_event(PageId::new(first.epoch(), n), number, purpose, to);
        }
    }

    fn plan_event(
        &mut self,
        page: PageId,
        number: Option<IncidentNumber>,
        purpose: Purpose,
        to: RecipientId,
    ) {
        let contact = contact(to);
        let queue = self.state.queues.get(&(contact.channel, contact.id));
        let waiting = queue.map_or(0, |queue| queue.ordinary.waiting.len());
        let is_next = self.events_to(number, to).next().is_none() || mutants::is(Mutant::EventsOvertake);
        // If the message must wait, set its due time so far ahead that the previous message is certain to have
        // ended by then.
        let due = if is_next { self.now } else { self.now.plus(2 * EMAIL_RETRY_AGE_MAX) };
        self.plan(&UserPaged {
            page,
            number,
            source: to.object_id().into(),
            recipient: to,
            urgency: Urgency::High,
            purpose,
            at: self.now,
            may_repeat: false,
            steps: vec![PageStep { rule: None, due, contact }],
            spare: Vec::new(),
        });
        if waiting >= EVENTS_WAITING_MAX {
            let reason = Arc::from("too many messages are queued for this receiver");
            self.end_all(&[NotificationId::new(page, 0)], &failed(&reason));
        }
    }

    /// Makes the subscriber's next event for the same incident due immediately. This is called after a message has
    /// ended, and `ended` is that message's page.
    pub(super) fn send_next_event(&mut self, ended: &Page) {
        if ended.purpose.is_for_user() {
            return;
        }
        let next = self.events_to(ended.number, ended.recipient).next();
        let waits = |message: &Notification| message.first_tried.is_none() && message.due > self.now;
        if let Some(id) = next.filter(|(_, message)| waits(message)).map(|(id, _)| id) {
            self.emit(Fact::NotificationAdvanced { id, due: self.now });
        }
    }

    /// Returns the open messages that deliver this incident's events to a subscriber, in order.
    fn events_to(
        &self,
        number: Option<IncidentNumber>,
        to: RecipientId,
    ) -> impl Iterator<Item = (NotificationId, &Notification)> {
        let pages = self.state.pages_of(number).filter(move |id| {
            self.state.pages.get(id).is_some_and(|page| page.recipient == to && !page.purpose.is_for_user())
        });
        pages.flat_map(|id| self.open_messages(id))
    }
}

/// Returns a subscriber's contact. The address is left empty, because it is looked up when the message is sent.
fn contact(to: RecipientId) -> PageContact {
    let address = Sealed { text: "".into(), fingerprint: "".into() };
    PageContact {
        id: to.only_contact_method(),
        channel: Channel::Subscription,
        address,
        secret: None,
        country_code: None,
    }
}
