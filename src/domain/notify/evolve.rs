//! Applies facts to the notify state. Applying a fact computes no times, makes no decisions and cannot fail. Facts
//! about unknown pages and notifications are ignored.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::Fact;
use super::queue::{
    Rank, discount_message, end_expired, end_windows, insert, message_claimed, message_ended, message_failed,
    remove,
};
use super::state::{AwaitedReport, Notification, Page, Progress, State};
use super::transfer;
use crate::incident::{NotifyOutcome, PageId};
use crate::notification::id::NotificationId;
use crate::notification::limits::{FIRST_PAGE_QUIET, FIRST_POSTS_MAX, QUIET_SOURCE_PAUSE, REPORT_TIMEOUT};
use crate::notification::page::{PageContact, PageStep, UserPaged};
use crate::notification::purpose::Purpose;
use crate::notify::legacy::{self, QueueRules};
use crate::user::Channel;

pub fn evolve(state: &mut State, fact: &Fact) {
    let rules = QueueRules::of(state);
    match fact {
        Fact::PagePlanned(paged) => page_planned(state, rules, paged),
        Fact::PagesTransferred(pages) => transfer::apply(state, pages),
        Fact::NotificationPlanned { id, due, contact, may_repeat } => {
            let Some(page) = state.pages.get_mut(&id.page()).map(Arc::make_mut) else { return };
            page.open.push(id.n());
            page.next = page.next.max(id.n() + 1);
            page.spare.retain(|spare| spare.id != contact.id);
            state.counts.planned += 1;
            insert(state, *id, message(contact, *due, *may_repeat, false));
        }
        Fact::NotificationsClaimed { ids, process, deadline, at } => {
            end_expired(state, *at);
            for id in ids {
                claim(state, *id, Progress::Claimed { process: *process, deadline: *deadline }, *at);
            }
            message_claimed(state, ids, *at);
        }
        Fact::ClaimShortened { id, deadline } => shorten_claim(state, *id, *deadline),
        Fact::NotificationAdvanced { id, due } => {
            let Some(message) = remove(state, *id) else { return };
            let alone = message.alone || stands_in_for_first(state, *id, &message, *due);
            insert(state, *id, Notification { due: *due, alone, ..message });
        }
        Fact::NotificationPostponed { ids, due, tried, reason, .. } => {
            for id in ids {
                let Some(message) = remove(state, *id) else { continue };
                let queue = message.queue_id();
                let rank = state.rank(*id);
                message_ended(state, *id, &message, false);
                message_failed(state, queue, rank);
                state.counts.postponed += 1;
                let attempts = message.attempts - u32::from(!tried && message.attempts > 0);
                let mut message =
                    Notification { due: *due, attempts, progress: Progress::Planned, ..message };
                if *tried || attempts == 0 {
                    message.last_error = Some(Arc::clone(reason));
                }
                insert(state, *id, message);
            }
        }
        Fact::NotificationEnded { id, outcome, at, .. } => {
            end_awaited_reports(state, *at);
            end_notification(state, rules, *id, outcome, *at);
        }
        Fact::DeliveryFailed { page, receipt } => delivery_failed(state, *page, receipt),
        Fact::NotificationsCancelled { ids, .. } => {
            for id in ids {
                if let Some(message) = remove(state, *id) {
                    message_ended(state, *id, &message, false);
                    state.counts.cancelled += 1;
                    close(state, *id, &message);
                }
            }
        }
        Fact::PageCheckPlanned { page, due } => plan_check(state, *page, *due),
        Fact::WindowsEnded { channel, contact } => end_windows(state, (*channel, *contact)),
        Fact::MessageDiscounted { channel, contact } => discount_message(state, (*channel, *contact)),
        Fact::AttemptFailed { .. } => {}
        Fact::PageSettled { page: id, reached, .. } => {
            plan_check(state, *id, None);
            let Some(page) = state.pages.get_mut(id).map(Arc::make_mut) else { return };
            page.settled = true;
            state.counts.unreached += u64::from(!reached);
            forget_page(state, *id);
        }
        Fact::MessageNoted(note) => state.message_notes = note.n,
        Fact::EpochStarted { epoch, .. } => (state.epoch, state.message_notes) = (*epoch, 0),
        Fact::FormatEnabled { format, .. } => {
            legacy::migrate_notify(state, *format);
            state.format = *format;
        }
    }
}

fn plan_check(state: &mut State, id: PageId, due: Option<Timestamp>) {
    let Some(page) = state.pages.get_mut(&id).map(Arc::make_mut) else { return };
    if let Some(old) = std::mem::replace(&mut page.check_at, due) {
        state.page_checks.remove(&(old, id));
    }
    state.page_checks.extend(due.map(|due| (due, id)));
}

fn page_planned(state: &mut State, rules: QueueRules, paged: &UserPaged) {
    end_awaited_reports(state, paged.at);
    // In formats without ranks, any page can count as its service's first page, even a reminder.
    let counts = !rules.has_ranks || Rank::of(paged.purpose, paged.urgency) == Rank::Urgent;
    let previous = if counts { record_source(state, paged) } else { None };
    let is_first = counts && previous.is_none();
    let is_quiet = rules.prefers_quiet_sources
        && counts
        && previous.is_none_or(|at| paged.at.since(at) >= QUIET_SOURCE_PAUSE);
    let steps = u32::try_from(paged.steps.len()).unwrap_or(u32::MAX);
    let page = Page {
        number: paged.number,
        source: paged.source,
        recipient: paged.recipient,
        urgency: paged.urgency,
        purpose: paged.purpose,
        at: paged.at,
        may_repeat: paged.may_repeat,
        open: (0..steps).collect(),
        next: steps,
        spare: paged.spare.clone(),
        tried: Vec::new(),
        reached: false,
        unknown: false,
        settled: false,
        awaiting: Vec::new(),
        delivered: false,
        check_at: None,
        original_id: None,
    };
    state.pages.insert(paged.page, Arc::new(page));
    state.by_incident.insert((paged.number, paged.page));
    state.counts.pages += 1;
    for (n, step) in (0..steps).zip(&paged.steps) {
        let alone = is_sent_alone(state, rules, paged, step, is_first)
            || (is_quiet && skips_queue(state, paged, step));
        let id = NotificationId::new(paged.page, n);
        state.counts.planned += 1;
        insert(state, id, message(&step.contact, step.due, paged.may_repeat, alone));
    }
}

/// Whether a notification is sent immediately and unbundled, regardless of earlier messages. This applies to a
/// service's first page after a quiet period. It also applies to messages that are not about an incident, because a
/// bundle can only list incidents.
fn is_sent_alone(
    state: &State,
    rules: QueueRules,
    paged: &UserPaged,
    step: &PageStep,
    is_first: bool,
) -> bool {
    let channel = step.contact.channel;
    let id = step.contact.id;
    let spec = channel.spec();
    if !spec.bundles || step.due > paged.at {
        return false;
    }
    if !rules.has_ranks {
        return is_first;
    }
    if rules.limits_first_posts && spec.threads && paged.purpose == Purpose::Post {
        return is_first && !is_in_storm(state, paged);
    }
    let is_free = !spec.rings && !state.limits_first_pages((channel, id), paged.at);
    !paged.purpose.is_about_incident() || (is_first && is_free)
}

/// Whether many services have recently sent something to the same recipient.
fn is_in_storm(state: &State, paged: &UserPaged) -> bool {
    // The index is ordered by time, so only its end can be searched in constant time. A storm fills that end.
    const SEARCHED_MAX: usize = 256;
    let recent = state.last_paged_order.iter().rev().take(SEARCHED_MAX);
    recent.filter(|(_, _, recipient)| *recipient == paged.recipient).count() > FIRST_POSTS_MAX
}

/// Whether a quiet service's notification skips ahead of those already queued for its contact method. Webhooks are
/// not bundled, so a flood from another service would otherwise delay the notification.
fn skips_queue(state: &State, paged: &UserPaged, step: &PageStep) -> bool {
    let queue = state.queues.get(&(step.contact.channel, step.contact.id));
    step.contact.channel == Channel::Webhook
        && step.due <= paged.at
        && queue.is_some_and(|queue| !queue.urgent.waiting.is_empty())
}

/// Whether a notification is being sent early because a service's first page is stuck. Like the first page that it
/// substitutes for, such a notification bypasses bundling.
fn stands_in_for_first(state: &State, id: NotificationId, message: &Notification, due: Timestamp) -> bool {
    let spec = message.contact.channel.spec();
    let is_free = spec.bundles && !spec.rings && !state.limits_first_pages(message.queue_id(), due);
    let mut others = state.pages.get(&id.page()).into_iter().flat_map(|page| page.open_ids(id.page()));
    QueueRules::of(state).has_ranks
        && is_free
        && others.any(|id| {
            state
                .notifications
                .get(&id)
                .is_some_and(|other| other.alone && other.contact.channel.spec().bundles)
        })
}

/// Records that the page's source paged its recipient. Returns when the source previously paged that recipient, or
/// `None` if it has not done so within `FIRST_PAGE_QUIET`.
fn record_source(state: &mut State, paged: &UserPaged) -> Option<Timestamp> {
    let quiet_since = paged.at.minus(FIRST_PAGE_QUIET);
    while let Some(oldest) = state.last_paged_order.get_min().filter(|(at, _, _)| *at < quiet_since).copied()
    {
        state.last_paged_order.remove(&oldest);
        state.last_paged.remove(&(oldest.1, oldest.2));
    }
    let key = (paged.source, paged.recipient);
    let before = state.last_paged.insert(key, paged.at);
    if let Some(before) = before {
        state.last_paged_order.remove(&(before, key.0, key.1));
    }
    state.last_paged_order.insert((paged.at, key.0, key.1));
    before
}

/// Makes the source's next page a first page again, if `failed` was the last chance of its latest page. Otherwise,
/// the page that follows a short provider outage could wait for another service's bundle.
fn forget_source_if_page_failed(state: &mut State, failed: NotificationId) {
    let Some(page) = state.pages.get(&failed.page()) else { return };
    let key = (page.source, page.recipient);
    let has_failed = !page.reached && page.open == [failed.n()];
    let is_latest = page.is_urgent() && state.last_paged.get(&key) == Some(&page.at);
    if has_failed && is_latest {
        state.last_paged_order.remove(&(page.at, page.source, page.recipient));
        state.last_paged.remove(&key);
    }
}

pub(super) fn message(contact: &PageContact, due: Timestamp, may_repeat: bool, alone: bool) -> Notification {
    Notification {
        contact: contact.clone(),
        alone,
        may_repeat,
        due,
        attempts: 0,
        first_tried: None,
        last_error: None,
        progress: Progress::Planned,
    }
}

fn claim(state: &mut State, id: NotificationId, progress: Progress, at: Timestamp) {
    let Some(message) = remove(state, id) else { return };
    let attempts = message.attempts + 1;
    let first_tried = message.first_tried.or(Some(at));
    state.counts.claimed += 1;
    insert(state, id, Notification { attempts, first_tried, progress, ..message });
}

fn shorten_claim(state: &mut State, id: NotificationId, deadline: Timestamp) {
    let Some(mut message) = remove(state, id) else { return };
    if let Progress::Claimed { process, .. } = message.progress {
        message.progress = Progress::Claimed { process, deadline };
    }
    insert(state, id, message);
}

fn end_notification(
    state: &mut State,
    rules: QueueRules,
    id: NotificationId,
    outcome: &NotifyOutcome,
    at: Timestamp,
) {
    let Some(message) = remove(state, id) else { return };
    let count = match outcome {
        NotifyOutcome::Sent { .. } => &mut state.counts.sent,
        NotifyOutcome::Failed { .. } | NotifyOutcome::Undelivered { .. } => &mut state.counts.failed,
        NotifyOutcome::Unknown { .. } => &mut state.counts.unknown,
    };
    *count += 1;
    let is_failed = matches!(outcome, NotifyOutcome::Failed { .. } | NotifyOutcome::Undelivered { .. });
    let queue = message.queue_id();
    let rank = state.rank(id);
    message_ended(state, id, &message, !is_failed);
    if is_failed {
        message_failed(state, queue, rank);
        if rules.counts_first_pages {
            forget_source_if_page_failed(state, id);
        }
    }
    transfer::remember_if_sent(state, id, &message, outcome, at);
    record_outcome(state, id, &message, outcome, at);
}

/// Updates the page of a notification that has ended.
pub(super) fn record_outcome(
    state: &mut State,
    id: NotificationId,
    message: &Notification,
    outcome: &NotifyOutcome,
    at: Timestamp,
) {
    if let NotifyOutcome::Sent { receipt } = outcome
        && QueueRules::of(state).awaits_delivery_reports
    {
        await_report(state, id.page(), message, receipt, at.plus(REPORT_TIMEOUT));
    }
    if let Some(page) = state.pages.get_mut(&id.page()).map(Arc::make_mut) {
        page.reached |= matches!(outcome, NotifyOutcome::Sent { .. });
        page.unknown |= matches!(outcome, NotifyOutcome::Unknown { .. });
        page.may_repeat |= page.unknown;
    }
    close(state, id, message);
}

fn await_report(state: &mut State, id: PageId, message: &Notification, receipt: &Arc<str>, until: Timestamp) {
    let reports = message.contact.channel.spec().reports;
    change_awaited(state, id, |page| {
        // Do not wait for a delivery report on a test message or an informational message, because the report would
        // have no effect.
        if reports && page.purpose.is_about_incident() && !page.purpose.informs() {
            page.awaiting.push(AwaitedReport { receipt: Arc::clone(receipt), until });
        } else {
            page.delivered = true;
        }
    });
}

/// Stops waiting for overdue delivery reports, and counts the corresponding messages as delivered.
fn end_awaited_reports(state: &mut State, at: Timestamp) {
    while let Some((until, id)) = state.awaited_reports.get_min().filter(|(until, _)| *until <= at).copied() {
        state.awaited_reports.remove(&(until, id));
        change_awaited(state, id, |page| {
            page.delivered |= page.awaiting.iter().any(|report| report.until <= at);
            page.awaiting.retain(|report| report.until > at);
        });
        forget_page(state, id);
    }
}

/// Handles a failed delivery. The page resumes unless another of its messages may have been delivered.
fn delivery_failed(state: &mut State, id: PageId, receipt: &str) {
    transfer::forget_receipt(state, receipt);
    change_awaited(state, id, |page| {
        page.awaiting.retain(|report| *report.receipt != *receipt);
        if page.awaiting.is_empty() && !page.delivered {
            page.reached = false;
            page.settled = false;
        }
    });
    forget_page(state, id);
}

/// Changes the delivery reports that a page is waiting for, and updates their index.
fn change_awaited(state: &mut State, id: PageId, change: impl FnOnce(&mut Page)) {
    let Some(page) = state.pages.get_mut(&id).map(Arc::make_mut) else { return };
    for report in &page.awaiting {
        state.awaited_reports.remove(&(report.until, id));
    }
    change(page);
    state.awaited_reports.extend(page.awaiting.iter().map(|report| (report.until, id)));
}

/// Removes a notification from its page once the notification has ended.
fn close(state: &mut State, id: NotificationId, message: &Notification) {
    if let Some(page) = state.pages.get_mut(&id.page()).map(Arc::make_mut) {
        page.open.retain(|n| *n != id.n());
        if !page.tried.contains(&message.contact.id) {
            page.tried.push(message.contact.id);
        }
    }
    forget_page(state, id.page());
}

fn forget_page(state: &mut State, id: PageId) {
    let Some(page) =
        state.pages.get(&id).filter(|page| page.settled && page.open.is_empty() && page.awaiting.is_empty())
    else {
        return;
    };
    let number = page.number;
    if page.reached && page.purpose.escalates() && state.has_format_8() {
        transfer::remember_reached(state, id);
    }
    state.pages.remove(&id);
    state.by_incident.remove(&(number, id));
}
