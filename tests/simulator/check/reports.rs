//! Checks that when a message is reported as undelivered, escalation moves on to the next contact method, the next
//! level or the last resort.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_domain::fact::Fact;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{NotifyOutcome, PageId};
use pd_domain::notify;
use pd_store::journal::Seq;

#[derive(Clone, Default)]
pub(super) struct ReportChecks {
    /// The current level of each incident that is waiting for a responder.
    levels: BTreeMap<IncidentNumber, Level>,
    /// The pages of all escalations.
    pages: BTreeMap<PageId, Page>,
    /// The receipts of the messages whose delivery report has been recorded.
    reported: BTreeSet<Arc<str>>,
    /// The latest timestamp in the notify journal, from any process's clock.
    notify_now: Timestamp,
}

#[derive(Clone)]
struct Level {
    pages: Vec<PageId>,
    has_report: bool,
    /// The slot of the latest incidents entry that contains a page or delivery report for this level.
    changed_in: Seq,
}

#[derive(Clone, Default)]
struct Page {
    /// The receipts of the page's messages that are recorded as sent.
    receipts: Vec<Arc<str>>,
    /// The slot of the latest notify entry that settled this page, or that ended or canceled one of its
    /// notifications.
    changed_in: Option<Seq>,
}

impl ReportChecks {
    pub(super) fn record_fact(&mut self, fact: &Fact, seq: Seq) {
        match fact {
            Fact::LevelEntered { number, .. } | Fact::FallbackPaged { number, .. } => {
                self.levels.insert(*number, Level { pages: Vec::new(), has_report: false, changed_in: seq });
            }
            Fact::UserPaged(page) if page.purpose.escalates() => {
                self.pages.insert(page.page, Page::default());
                if let Some(level) = page.number.and_then(|number| self.levels.get_mut(&number)) {
                    level.pages.push(page.page);
                    level.changed_in = seq;
                }
            }
            Fact::NotificationNoted {
                number, outcome: NotifyOutcome::Undelivered { receipt, .. }, ..
            } => {
                self.reported.insert(Arc::clone(receipt));
                if let Some(level) = self.levels.get_mut(number) {
                    level.has_report = true;
                    level.changed_in = seq;
                }
            }
            // Record the receipt here as well, because the message's incidents may already be archived.
            Fact::MessageUndelivered { receipt, .. } => {
                self.reported.insert(Arc::clone(receipt));
            }
            // What happened to these pages during a database outage is not in the journals.
            Fact::PagesTransferred(transfer) => {
                let pages = self.levels.remove(&transfer.number).map(|level| level.pages);
                pages.iter().flatten().for_each(|id| _ = self.pages.remove(id));
            }
            Fact::IncidentAcknowledged { number, .. }
            | Fact::IncidentResolved { number, .. }
            | Fact::NobodyReached { number, .. } => {
                self.levels.remove(number);
            }
            _ => {}
        }
    }

    pub(super) fn record_notify_fact(&mut self, fact: &notify::Fact, seq: Seq, at: Timestamp) {
        self.notify_now = self.notify_now.max(at);
        let (page, outcome) = match fact {
            notify::Fact::NotificationEnded { id, outcome, .. } => (Some(id.page()), Some(outcome)),
            notify::Fact::NotificationsCancelled { ids, .. } => (ids.first().map(|id| id.page()), None),
            notify::Fact::PageSettled { page, .. } => (Some(*page), None),
            _ => return,
        };
        let Some(page) = page.and_then(|page| self.pages.get_mut(&page)) else { return };
        page.changed_in = Some(seq);
        if let Some(NotifyOutcome::Sent { receipt }) = outcome {
            page.receipts.push(Arc::clone(receipt));
        }
    }

    /// Reports incidents that are stuck at a level that can no longer reach anyone. An incident counts only once
    /// each stage has read all of the other stage's entries about it.
    pub(super) fn dead_ends(
        &self,
        notify: &notify::state::State,
        incidents_read: Seq,
        notify_read: Seq,
    ) -> Vec<String> {
        let may_reach = |id: &PageId| {
            let page = &self.pages[id];
            let mut open = notify.notifications.iter().filter(|(open, _)| open.page() == *id);
            page.changed_in.is_some_and(|seq| seq >= notify_read)
                || page.receipts.iter().any(|receipt| !self.reported.contains(receipt))
                || open.any(|(_, notification)| {
                    notification.first_tried.is_some() || notification.due <= self.notify_now
                })
        };
        let is_dead_end = |level: &Level| {
            // Ignore delivery reports about messages from an earlier level. They say nothing about this level's
            // pages, which may not be due yet.
            let mut receipts = level.pages.iter().flat_map(|id| &self.pages[id].receipts);
            level.has_report
                && receipts.any(|receipt| self.reported.contains(receipt))
                && level.changed_in < incidents_read
                && !level.pages.iter().any(may_reach)
        };
        let dead_ends = self.levels.iter().filter(|(_, level)| is_dead_end(level));
        dead_ends
            .map(|(number, _)| format!("no message about #{number} has arrived, and nothing follows"))
            .collect()
    }

    /// Whether a page in this epoch still treats the message as sent.
    pub(super) fn counts_as_sent(&self, receipt: &Arc<str>, epoch: u32) -> bool {
        !self.reported.contains(receipt)
            && self.pages.iter().any(|(id, page)| id.epoch() == epoch && page.receipts.contains(receipt))
    }
}
