//! Decides which outage pages are due. Pages are bundled per contact method, rate-limited per user, and never
//! repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use super::dry_run::{AlertSummary, DryRun, PageRequest};
use crate::decide::input::Input;
use crate::decide::notice_methods;
use crate::id::{ContactMethodId, IncidentNumber, UserId};
use crate::incident::outage_page::{BufferedAlert, OutagePage, PageItem};
use crate::notification::limits::{BUNDLE_WINDOW, CALL_WINDOW, HOUR, LIMITED_URGENT_WINDOW};
use crate::notification::page::{PageContact, PageStep, page_contact};
use crate::state::State;

/// Number of outage pages that a user can receive in an hour before throttling starts. After that, each of their
/// contact methods gets at most one page every five minutes.
pub const MESSAGES_PER_HOUR: usize = 10;

/// An outage page to send now.
#[derive(Clone, PartialEq, Debug)]
pub struct Bundle {
    pub user: UserId,
    pub contact: PageContact,
    /// The alerts in this page, most important first.
    pub alerts: Vec<AlertSummary>,
    pub items: Vec<PageItem>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Delivery {
    InFlight,
    Sent,
    /// Sending failed, or its outcome is unknown.
    NotConfirmed,
}

/// Identifies a notification. The key omits the alert's arrival time, which can change after a restart if a
/// different trigger is then the first to be read from the buffer.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct NotificationKey(ContactMethodId, PageItem);

impl NotificationKey {
    fn new(contact: ContactMethodId, item: &PageItem) -> Self {
        let alert = BufferedAlert { arrived_at: Timestamp::EPOCH, ..item.alert.clone() };
        Self(contact, PageItem { alert, ..*item })
    }
}

/// A page request that still has notifications to send.
struct OpenPage {
    request: PageRequest,
    has_reached: bool,
}

/// The notifications that are due for one contact method.
struct Waiting {
    contact: PageContact,
    numbers: BTreeSet<IncidentNumber>,
    items: BTreeSet<PageItem>,
    oldest_arrival: Timestamp,
}

pub struct Pager {
    dry_run: DryRun,
    /// How long a buffered alert waits for the database to recover before it causes an outage page.
    delay: Duration,
    pages: Vec<OpenPage>,
    /// When each notification was last sent.
    deliveries: BTreeMap<NotificationKey, (Timestamp, Delivery)>,
    /// The messages sent to each user in the last hour.
    recent: BTreeMap<UserId, BTreeSet<(Timestamp, ContactMethodId)>>,
}

impl Pager {
    pub fn new(last_known: Arc<State>, delay: Duration) -> Self {
        Self {
            dry_run: DryRun::new(last_known),
            delay,
            pages: Vec::new(),
            deliveries: BTreeMap::new(),
            recent: BTreeMap::new(),
        }
    }

    /// Resets the pager for a new outage. The rate limits carry over, so that a flapping database cannot reset
    /// them.
    pub fn restart(&mut self, last_known: Arc<State>) {
        *self = Self { recent: std::mem::take(&mut self.recent), ..Self::new(last_known, self.delay) };
    }

    /// Returns the state that the pages are based on.
    pub fn state(&self) -> &State {
        self.dry_run.state()
    }

    /// Adds the next input from the buffer. `position` must never decrease.
    pub fn add(&mut self, position: u64, input: &Input, now: Timestamp) {
        self.dry_run.add(position, input, now);
        self.open_requested_pages();
    }

    /// Stops paging for the triggers before `position`, which the pipeline has processed.
    pub fn hand_over(&mut self, position: u64) {
        self.dry_run.hand_over(position);
    }

    /// Records the outcome of a page that [`Self::take_due`] returned, or of a page that was sent before a restart.
    pub fn record(&mut self, page: &OutagePage, items: &[PageItem]) {
        let delivery = if page.was_sent() { Delivery::Sent } else { Delivery::NotConfirmed };
        self.remember(page.user, page.contact_method, items, (page.sent_at, delivery));
    }

    /// Returns the unresolved alerts, most important first.
    pub fn alerts(&self) -> Vec<AlertSummary> {
        self.dry_run.summaries(self.dry_run.numbers())
    }

    /// Returns the number of triggers that were not evaluated because their service has too many alerts.
    pub fn skipped(&self) -> u64 {
        self.dry_run.skipped()
    }

    /// Returns the pages to send now. Each page is returned only once.
    pub fn take_due(&mut self, now: Timestamp) -> Vec<Bundle> {
        self.dry_run.run_timers(now);
        self.open_requested_pages();
        self.process_outcomes(now);
        for messages in self.recent.values_mut() {
            messages.retain(|(sent_at, _)| now.since(*sent_at) < HOUR && *sent_at <= now.plus(HOUR));
        }
        let mut bundles = Vec::new();
        for ((user, _), waiting) in self.waiting(now) {
            if waiting.oldest_arrival.plus(self.delay) > now || self.is_capped(user, &waiting.contact, now) {
                continue;
            }
            let items = Vec::from_iter(waiting.items);
            self.remember(user, waiting.contact.id, &items, (now, Delivery::InFlight));
            let alerts = self.dry_run.summaries(waiting.numbers.into_iter());
            bundles.push(Bundle { user, contact: waiting.contact, alerts, items });
        }
        bundles
    }

    fn open_requested_pages(&mut self) {
        let requests = self.dry_run.take_requests().into_iter();
        self.pages.extend(requests.map(|request| OpenPage { request, has_reached: false }));
    }

    fn remember(
        &mut self,
        user: UserId,
        contact: ContactMethodId,
        items: &[PageItem],
        (sent_at, delivery): (Timestamp, Delivery),
    ) {
        self.recent.entry(user).or_default().insert((sent_at, contact));
        for item in items {
            let latest =
                self.deliveries.entry(NotificationKey::new(contact, item)).or_insert((sent_at, delivery));
            if latest.0 <= sent_at {
                *latest = (sent_at, delivery);
            }
        }
    }

    /// Returns a notification's delivery status. A message sent before the alert arrived is ignored, because it was
    /// about an earlier occurrence.
    fn delivery(&self, step: &PageStep, item: &PageItem) -> Option<Delivery> {
        let (sent_at, delivery) = self.deliveries.get(&NotificationKey::new(step.contact.id, item))?;
        (*sent_at >= item.alert.arrived_at).then_some(*delivery)
    }

    /// Removes finished notifications, and moves on to the next contact method or level after a failure.
    fn process_outcomes(&mut self, now: Timestamp) {
        for mut page in std::mem::take(&mut self.pages) {
            let Some(alert) = self.dry_run.paging_alert(&page.request).cloned() else { continue };
            let mut was_sent = false;
            let mut has_failed = false;
            for step in std::mem::take(&mut page.request.steps) {
                match self.delivery(&step, &item(&page.request, &alert, &step)) {
                    Some(Delivery::Sent) => was_sent = true,
                    Some(Delivery::NotConfirmed) => has_failed = true,
                    Some(Delivery::InFlight) | None => page.request.steps.push(step),
                }
            }
            let is_first_success = was_sent && !page.has_reached;
            page.has_reached |= was_sent;
            if has_failed && !page.has_reached {
                try_next_contact(&mut page.request, now);
            }
            let is_finished = page.request.steps.is_empty();
            if let Some(id) = page.request.id
                && (is_first_success || (is_finished && !page.has_reached))
            {
                self.dry_run.settle(page.request.number, id, page.has_reached, now);
            }
            if !is_finished {
                self.pages.push(page);
            }
        }
        self.open_requested_pages();
    }

    fn waiting(&self, now: Timestamp) -> BTreeMap<(UserId, ContactMethodId), Waiting> {
        let mut all = BTreeMap::new();
        for OpenPage { request, .. } in &self.pages {
            let Some(alert) = self.dry_run.paging_alert(request) else { continue };
            for step in request.steps.iter().filter(|step| step.due.max(alert.arrived_at) <= now) {
                let item = item(request, alert, step);
                if self.delivery(step, &item).is_some() {
                    continue;
                }
                let waiting = all.entry((request.user, step.contact.id)).or_insert_with(|| Waiting {
                    contact: step.contact.clone(),
                    numbers: BTreeSet::new(),
                    items: BTreeSet::new(),
                    oldest_arrival: alert.arrived_at,
                });
                waiting.oldest_arrival = waiting.oldest_arrival.min(alert.arrived_at);
                waiting.numbers.insert(request.number);
                waiting.items.insert(item);
            }
        }
        all
    }

    fn is_capped(&self, user: UserId, contact: &PageContact, now: Timestamp) -> bool {
        let Some(messages) = self.recent.get(&user) else { return false };
        let pause = if messages.len() >= MESSAGES_PER_HOUR {
            LIMITED_URGENT_WINDOW
        } else if contact.channel.spec().rings {
            CALL_WINDOW
        } else {
            BUNDLE_WINDOW
        };
        // A send time far in the future means that the clock was set back. Ignore such messages, so that they do
        // not block pages.
        let is_within_pause = |sent_at: Timestamp| now < sent_at.plus(pause) && sent_at < now.plus(pause);
        let is_capped = messages.iter().any(|(sent_at, to)| *to == contact.id && is_within_pause(*sent_at));
        is_capped && !mutants::is(Mutant::OutagePagesUncapped)
    }
}

fn item(request: &PageRequest, alert: &BufferedAlert, step: &PageStep) -> PageItem {
    PageItem { alert: alert.clone(), level: request.level, round: request.round, rule: step.rule }
}

/// Makes the user's next notification rule due now. If there is none, falls back to a contact method that no rule
/// uses.
fn try_next_contact(request: &mut PageRequest, now: Timestamp) {
    if let Some(next) = request.steps.first_mut() {
        next.due = next.due.min(now);
    } else if !request.spare.is_empty() {
        request.steps.push(PageStep { rule: None, due: now, contact: request.spare.remove(0) });
    }
}

/// Returns the contact that receives a user's all-clear message. This is the contact that received their latest
/// outage page, unless that page was a phone call.
pub fn all_clear_contact(state: &State, latest_page: &OutagePage) -> Option<PageContact> {
    let user = state.users.get(&latest_page.user)?;
    let paged = user.contact_method(latest_page.contact_method).filter(|method| !method.channel.spec().rings);
    paged.or_else(|| user.contact_method(*notice_methods(user).first()?)).map(page_contact)
}
