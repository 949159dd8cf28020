//! Urgent pages do not wait for a provider that is silent: the next contact method is used while the first outcome is
//! still awaited. That includes messages which only wait for their turn behind others at such a provider.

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

    /// The next notification by another contact method, and when the page has waited long enough to send it early.
    fn alternative(&self, id: PageId) -> Option<(Timestamp, NotificationId)> {
        let page = self.state.pages.get(&id).filter(|page| !page.settled && page.rank() == Rank::Urgent)?;
        if page.open.len() < 2 {
            return None;
        }
        let start = |message: &Notification| message.first_tried.unwrap_or(message.due);
        // The user's rules may begin with a delay.
        let begun = self.open_messages(id).map(|(_, message)| start(message)).min()?.max(self.now);
        let (current, later): (Vec<_>, Vec<_>) =
            self.open_messages(id).partition(|(_, it)| it.first_tried.is_some() || it.due <= begun);
        let waits_since = current.iter().map(|(id, it)| self.waits_since(*id, it, page.check_at));
        let is_unused = |message: &Notification| {
            let contact = message.contact.id;
            !page.tried.contains(&contact) && current.iter().all(|(_, it)| it.contact.id != contact)
        };
        let (next, _) = later.iter().filter(|(_, it)| is_unused(it)).min_by_key(|(id, it)| (it.due, *id))?;
        Some((waits_since.max()?.plus(SLOW_PROVIDER_TIMEOUT), *next))
    }

    /// Since when a notification waits for its provider. Getting its turn does not begin the wait again.
    fn waits_since(
        &self,
        id: NotificationId,
        message: &Notification,
        check_at: Option<Timestamp>,
    ) -> Timestamp {
        match message.first_tried {
            // The wait for a bundle is not the provider's fault. The check is planned for after it.
            None => self.state.held_until(id).unwrap_or(message.due),
            Some(tried) if message.due <= tried => message.due,
            // It was postponed, so only the check still knows when it was due.
            Some(tried) => check_at.map_or(tried, |at| tried.min(at.minus(SLOW_PROVIDER_TIMEOUT))),
        }
    }
}
