//! Reports to the incidents stage which messages users may have received. A message is reported as soon as it is
//! claimed, because a reply can arrive even if the message's outcome is never recorded.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::mutants::{self, Mutant};

use super::Draft;
use crate::id::UserId;
use crate::notification::id::NotificationId;
use crate::notification::limits::CLAIM_DEADLINE;
use crate::notification::notice::Notice;
use crate::notification::purpose::Purpose;
use crate::notification::recipient::Recipient;
use crate::notification::reply::conversation::{About, Delivery, MessageNote, SentMessage};
use crate::notify::Fact;
use crate::notify::input::AttemptOutcome;
use crate::notify::state::{Page, Progress};
use crate::on_call::shift_notice::ShiftNoticeKind;

impl Draft {
    pub(super) fn note_claim(&mut self, ids: &[NotificationId]) {
        if let Some((user, message)) = self.message(ids) {
            self.note(user, Vec::new(), Some(message));
        }
    }

    /// Reports a message's outcome. This must be called while the notifications are still claimed.
    pub(super) fn note_outcome(&mut self, ids: &[NotificationId], outcome: &AttemptOutcome) {
        let Some((user, message)) = self.message(ids) else { return };
        let delivery = match outcome {
            AttemptOutcome::Sent { receipt, .. } => Some(Delivery::Accepted(Arc::clone(receipt))),
            AttemptOutcome::Unknown { .. } => Some(Delivery::Unconfirmed),
            AttemptOutcome::NotNeeded { .. }
            | AttemptOutcome::NotTried { .. }
            | AttemptOutcome::Retry { .. }
            | AttemptOutcome::Deferred { .. }
            | AttemptOutcome::Permanent { .. } => None,
        };
        self.note(user, ids.to_vec(), delivery.map(|delivery| SentMessage { delivery, ..message }));
    }

    fn note(&mut self, user: UserId, ends: Vec<NotificationId>, message: Option<SentMessage>) {
        let n = self.state.message_notes + 1;
        let epoch = self.state.epoch;
        let message = message.map(Arc::new);
        self.emit(Fact::MessageNoted(Box::new(MessageNote { n, epoch, user, ends, message })));
    }

    /// Builds the message record for these claimed notifications. Returns `None` if messages of this kind are not
    /// recorded.
    fn message(&self, ids: &[NotificationId]) -> Option<(UserId, SentMessage)> {
        let id = *ids.first()?;
        let first = self
            .state
            .notifications
            .get(&id)
            .filter(|notification| notification.contact.channel.has_conversations())?;
        let Progress::Claimed { deadline, .. } = first.progress else { return None };
        let channel = first.contact.channel;
        let contact_method = first.contact.id;
        // Sign-in codes are not recorded. Anyone can request a code, so recording them would let an attacker evict
        // pages from the list of recorded messages. Notices to a former sign-in address are not recorded either,
        // because that address cannot reply.
        let is_kept = |page: &&Arc<Page>| {
            !matches!(
                page.purpose,
                Purpose::Notice(Notice::SignInCode(_) | Notice::SignInAddressChanged { .. })
            )
        };
        let page = self.state.pages.get(&id.page()).filter(is_kept)?;
        let user = Recipient::of(page.recipient, channel, contact_method).user()?;
        let numbers = |asks: bool| -> BTreeSet<_> {
            let pages = ids.iter().filter_map(|id| self.state.pages.get(&id.page()));
            pages
                .filter(|page| {
                    (page.purpose.asks() || mutants::is(Mutant::InformationalAcceptsReplies)) == asks
                })
                .filter_map(|page| page.number)
                .collect()
        };
        let asks = numbers(true);
        let informs = numbers(false);
        let about = if !asks.is_empty() || !informs.is_empty() || page.purpose == Purpose::OptedOut {
            About::Incidents {
                informs: informs.difference(&asks).copied().collect(),
                asks: Vec::from_iter(asks),
            }
        } else if matches!(page.purpose, Purpose::Shift(notice) if notice.kind != ShiftNoticeKind::Test)
            || matches!(page.purpose, Purpose::Notice(_))
        {
            About::Shift
        } else {
            About::Test
        };
        let at = deadline.minus(CLAIM_DEADLINE);
        let delivery = Delivery::Unconfirmed;
        Some((user, SentMessage { id: Some(id), channel, contact_method, at, about, delivery }))
    }
}
