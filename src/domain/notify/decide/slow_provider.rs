//! Keeps urgent pages from waiting for an unresponsive provider. The page tries its next contact method while the
//! first message's outcome is still pending. It does the same if the first message has not been sent yet because it
//! is queued behind other messages to that provider.

use pd_base::time::Timestamp;

use super::Draft;
use crate::incident::PageId;
use crate::notification::id::NotificationId;
use crate::notification::limits::SLOW_PROVIDER_TIMEOUT;
use crate::notify::Fact;
use crate::notify::queue::Rank;
use crate::notify::state::Notification;

impl Draft {
    pub(super) fn check_pages(&mut self) {
        let now = self.now;
        let checks = self.state.page_checks.clone();
        let due = checks.iter().take_while(|(at, _)| *at <= now);
        self.budget.for_each(self, due, |draft, &(_, page)| {
            if let Some((_, id)) = draft.alternative(page).filter(|(at, _)| *at <= now) {
                draft.emit(Fact::NotificationAdvanced { id, due: now });
            }
            draft.plan_check(page);
        });
    }

    pub(super) fn plan_check(&mut self, page: PageId) {
        let due = self.alternative(page).map(|(at, _)| at);
        if self.state.pages.get(&page).is_some_and(|page| page.check_at != due) {
            self.emit(Fact::PageCheckPlanned { page, due });
        }
    }

    /// Returns the page's next notification on a different contact method, and the time at which the page should
    /// stop waiting and send that notification early.
    fn alternative(&self, id: PageId) -> Option<(Timestamp, NotificationId)> {
        let page = self.state.pages.get(&id).filter(|page| !page.settled && page.rank() == Rank::Urgent)?;
        if page.open.len() < 2 {
            return None;
        }
        let start = |message: &Notification| message.first_tried.unwrap_or(message.due);
        // The user's rules may begin with a delay.
        let begun = self.open_messages(id).map(|(_, message)| start(message)).min()?.max(self.now);
        let (current, later): (Vec<_>, Vec<_>) = self
            .open_messages(id)
            .partition(|(_, message)| message.first_tried.is_some() || message.due <= begun);
        let waits_since = current.iter().map(|(id, message)| self.waits_since(*id, message, page.check_at));
        let is_unused = |message: &Notification| {
            let contact = message.contact.id;
            !page.tried.contains(&contact) && current.iter().all(|(_, other)| other.contact.id != contact)
        };
        let (next, _) = later
            .iter()
            .filter(|(_, message)| is_unused(message))
            .min_by_key(|(id, message)| (message.due, *id))?;
        Some((waits_since.max()?.plus(SLOW_PROVIDER_TIMEOUT), *next))
    }

    /// Returns when a notification started waiting for its provider. Reaching the front of the queue does not
    /// restart the wait.
    fn waits_since(
        &self,
        id: NotificationId,
        message: &Notification,
        check_at: Option<Timestamp>,
    ) -> Timestamp {
        match message.first_tried {
            // Time spent waiting for a bundling window is not the provider's fault, so the wait starts when the
            // window ends.
            None => self.state.held_until(id).unwrap_or(message.due),
            Some(tried) if message.due <= tried => message.due,
            // The notification was postponed, so its original due time can only be derived from the planned check.
            Some(tried) => check_at.map_or(tried, |at| tried.min(at.minus(SLOW_PROVIDER_TIMEOUT))),
        }
    }
}
