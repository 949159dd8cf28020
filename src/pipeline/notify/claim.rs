//! What the dispatcher needs to know about the notifications that make up one message.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::id::IncidentNumber;
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::limits::{CLAIM_DEADLINE, SLOW_PROVIDER_TIMEOUT};
use pd_domain::notification::page::PageContact;
use pd_domain::notification::purpose::Purpose;
use pd_domain::notification::recipient::Recipient;
use pd_domain::notify::state::State;
use pd_domain::state::State as IncidentsState;
use pd_domain::user::{Urgency, User};

use super::destinations::Priority;

/// One notification of a claim.
#[derive(Clone, Copy)]
pub(super) struct Item {
    pub(super) id: NotificationId,
    pub(super) original_id: Option<NotificationId>,
    pub(super) number: Option<IncidentNumber>,
    pub(super) purpose: Purpose,
    /// The urgency of the notification's page.
    pub(super) urgency: Urgency,
}

/// Notifications that this process has claimed, for one contact method of one recipient.
pub(super) struct Claim {
    /// The notifications, in the order in which they were claimed. The first one provides the message's ID.
    pub(super) items: Vec<Item>,
    pub(super) recipient: Recipient,
    pub(super) contact: PageContact,
    pub(super) may_repeat: bool,
    /// Whether any of the notifications has been attempted before.
    pub(super) retry: bool,
    pub(super) priority: Priority,
    pub(super) deadline: Timestamp,
    /// An upper bound on the deadline, in monotonic time.
    pub(super) give_up_at: Duration,
    /// Whether the claim is given back instead of being sent.
    pub(super) is_released: bool,
}

impl Claim {
    pub(super) fn ids(&self) -> impl Iterator<Item = NotificationId> {
        self.items.iter().map(|item| item.id)
    }

    /// Returns the recipient's user, or `None` if the recipient is not a user or has been deleted.
    pub(super) fn user<'a>(&self, state: &'a IncidentsState) -> Option<&'a Arc<User>> {
        state.users.get(&self.recipient.user()?)
    }

    /// Builds the claim for these IDs from the state. Returns `None` if the state contains none of them.
    pub(super) fn read(
        ids: &[NotificationId],
        deadline: Timestamp,
        state: &State,
        monotonic: Duration,
    ) -> Option<Self> {
        let known =
            |id: &NotificationId| Some((*id, state.notifications.get(id)?, state.pages.get(&id.page())?));
        let known: Vec<_> = ids.iter().filter_map(known).collect();
        let (_, message, page) = known.first()?;
        // Only recent pages get `NewPage` priority, which has the shortest wait while a circuit is open. Otherwise,
        // a large backlog would be claimed again every few seconds.
        let is_recent = |first_claim| deadline.since(first_claim) < CLAIM_DEADLINE + SLOW_PROVIDER_TIMEOUT;
        let is_new_page =
            page.is_urgent() && message.attempts == 1 && message.first_tried.is_some_and(is_recent);
        // A subscription's ping is retried, so only the first attempt of a test may skip a pause.
        let is_test = page.purpose == Purpose::Ping && message.attempts == 1;
        let priority = if is_test {
            Priority::Test
        } else if is_new_page {
            Priority::NewPage
        } else if page.is_urgent() {
            Priority::Urgent
        } else {
            Priority::Normal
        };
        Some(Self {
            items: known
                .iter()
                .map(|(id, _, page)| Item {
                    id: *id,
                    original_id: page.original_id_of(*id),
                    number: page.number,
                    purpose: page.purpose,
                    urgency: page.urgency,
                })
                .collect(),
            recipient: Recipient::of(page.recipient, message.contact.channel, message.contact.id),
            contact: message.contact.clone(),
            may_repeat: known.iter().any(|(_, message, page)| message.may_repeat || page.may_repeat),
            // The count already includes this attempt.
            retry: known.iter().any(|(_, message, _)| message.attempts > 1),
            priority,
            deadline,
            give_up_at: monotonic + CLAIM_DEADLINE,
            is_released: false,
        })
    }
}
