//! Feeds the buffered events to the [`Pager`], then records and sends the outage pages that it produces.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use pd_base::mutants::{self, Mutant};
use pd_domain::decide::outage::{AlertStatus, AlertSummary, Bundle, Pager};
use pd_domain::event::ellipsis;
use pd_domain::incident::NotifyOutcome;
use pd_domain::incident::outage_page::OutagePage;
use pd_store::journal::{Error, Seq};
use pd_wire::buffer::BufferedAlert;
use tokio::sync::Semaphore;
use uuid::Uuid;

use super::messages::{self, SENDS_MAX};
use super::{Messenger, TICK};
use crate::buffer::{Buffer, EVENTS_FORMAT, Note, RecordedPage};
use crate::incidents::read_events;

/// Maximum number of page items in one note. This keeps a note well within the size limit of a journal entry.
const ITEMS_PER_NOTE: usize = 400;

/// Maximum number of alerts to list. The limit is low because every status report includes the list.
const ALERTS_LISTED: usize = 20;
const TITLE_CHARS_MAX: usize = 160;

struct Paging<'task> {
    buffer: &'task Buffer,
    messenger: &'task Messenger,
    send_permits: &'task Semaphore,
    pager: Pager,
    /// The log that the pager is following, and the next entry to read from it.
    position: Option<(Uuid, Seq)>,
    /// The monotonic time before which no pages are sent. After a restart, this gives the database the same grace
    /// period that it gets at the start of an outage.
    quiet_until: Duration,
}

/// A send in progress. It resolves to the ID of the buffer log that the page belongs to, and the page with its
/// outcome.
type PendingSend<'task> = BoxFuture<'task, (Uuid, RecordedPage)>;

pub(super) async fn run(buffer: &Buffer, messenger: &Messenger) {
    let clock = &messenger.clock;
    let page_after = buffer.settings().page_after;
    let send_permits = Semaphore::new(SENDS_MAX);
    let mut paging = Paging {
        buffer,
        messenger,
        send_permits: &send_permits,
        pager: Pager::new(Arc::default(), page_after),
        position: None,
        quiet_until: clock.monotonic() + page_after,
    };
    let mut sends = FuturesUnordered::new();
    let mut finished = Vec::new();
    loop {
        for (log, RecordedPage { page, items }) in finished.drain(..) {
            if paging.position.is_some_and(|(current, _)| current == log) {
                paging.pager.record(&page, &items);
            }
        }
        let round = async {
            let new_sends = paging.round().await.unwrap_or_else(|error| {
                tracing::error!(%error, "cannot read the outage buffer");
                Vec::new()
            });
            if new_sends.is_empty() {
                clock.sleep(TICK).await;
            }
            new_sends
        };
        // Keep polling the sends during a round, because a send may hold a lock that the event writer needs.
        let mut round = std::pin::pin!(round);
        let new_sends = loop {
            tokio::select! {
                biased;
                Some(result) = sends.next() => finished.push(result),
                new_sends = &mut round => break new_sends,
            }
        };
        sends.extend(new_sends);
    }
}

impl<'task> Paging<'task> {
    async fn round(&mut self) -> Result<Vec<PendingSend<'task>>, Error> {
        let current = self.buffer.with_current_log(|log| (log.id, log.replayed_until, log.next));
        let state = self.buffer.last_known_state();
        let Some((log, replayed_until, end)) = current.filter(|_| state.account.is_some()) else {
            if self.position.take().is_some() {
                self.pager.restart(Arc::default());
                self.publish_alerts();
            }
            return Ok(Vec::new());
        };
        let from = match self.position {
            Some((known, next)) if known == log => next,
            _ => {
                self.pager.restart(state);
                self.recall_pages(log);
                Seq::FIRST
            }
        };
        self.feed(log, from.max(replayed_until), end).await?;
        self.pager.hand_over(self.buffer.with_log(log, |log| log.replayed_until.0).unwrap_or(u64::MAX));
        let may_page = self.messenger.clock.monotonic() >= self.quiet_until;
        let sends = if may_page { self.due_sends(log) } else { Vec::new() };
        self.publish_alerts();
        Ok(sends)
    }

    fn recall_pages(&mut self, log: Uuid) {
        if mutants::is(Mutant::OutagePagesForgotten) {
            return;
        }
        let pages = self.buffer.with_log(log, |log| log.pages.clone()).unwrap_or_default();
        for RecordedPage { page, items } in pages.values() {
            self.pager.record(page, items);
        }
    }

    async fn feed(&mut self, log: Uuid, mut next: Seq, end: Seq) -> Result<(), Error> {
        self.position = Some((log, next));
        while next < end {
            let entries = self.buffer.read(log, next).await?;
            if entries.is_empty() {
                break;
            }
            for entry in entries {
                let inputs =
                    if entry.format == EVENTS_FORMAT { read_events(log, next, &entry) } else { Vec::new() };
                for input in inputs.into_iter().filter_map(|source| source.input) {
                    let now = self.messenger.clock.now();
                    // Catch panics, so that a bad input does not block other outage pages. The pipeline will
                    // quarantine the input when it is replayed.
                    if catch_unwind(AssertUnwindSafe(|| self.pager.add(next.0, &input, now))).is_err() {
                        tracing::error!(entry = %next, "cannot evaluate a buffered event for outage pages");
                    }
                }
                next = next.next();
                self.position = Some((log, next));
            }
        }
        Ok(())
    }

    fn due_sends(&mut self, log: Uuid) -> Vec<PendingSend<'task>> {
        let now = self.messenger.clock.now();
        let bundles = catch_unwind(AssertUnwindSafe(|| self.pager.take_due(now))).unwrap_or_default();
        // Count the pages as in flight, which keeps the log from being removed. If the log has been drained in the
        // meantime, send nothing, because the pipeline sends the pages instead.
        let is_current = self.buffer.with_current_log(|current| {
            current.pages_in_flight += if current.id == log { bundles.len() } else { 0 };
            current.id == log
        });
        if is_current != Some(true) {
            return Vec::new();
        }
        let page = |bundle: &Bundle| OutagePage {
            node: Arc::clone(&self.messenger.node),
            sent_at: now,
            user: bundle.user,
            channel: bundle.contact.channel,
            contact_method: bundle.contact.id,
            outcome: NotifyOutcome::Unknown { reason: "the server stopped while sending it".into() },
        };
        bundles.into_iter().map(|bundle| self.send(log, page(&bundle), bundle)).collect()
    }

    fn send(&self, log: Uuid, mut page: OutagePage, bundle: Bundle) -> PendingSend<'task> {
        let buffer = self.buffer;
        let messenger = self.messenger;
        let send_permits = self.send_permits;
        let id = messenger.new_id();
        let message = messenger.prepare(self.pager.state(), bundle.user, &bundle.contact, id, |zone| {
            messages::outage_page(&bundle.alerts, &messenger.node, buffer.is_replaying(), zone)
        });
        let send = async move {
            let _permit = send_permits.acquire().await;
            for items in
                bundle.items.chunks(ITEMS_PER_NOTE).filter(|_| !mutants::is(Mutant::OutagePageNotRecorded))
            {
                let note = Note::Page { id, page: page.clone(), items: items.to_vec() };
                if let Err(error) = buffer.write_note(log, &note).await {
                    tracing::error!(%error, "cannot record an outage page; sending it anyway");
                }
            }
            page.outcome = messenger.send(page.channel, message).await;
            let user = page.user;
            let channel = page.channel.name();
            match &page.outcome {
                NotifyOutcome::Sent { .. } => {
                    buffer.count_outage_page();
                    tracing::warn!(%user, channel, alerts = bundle.alerts.len(), "sent an outage page");
                }
                outcome => tracing::error!(%user, channel, ?outcome, "outage page not confirmed"),
            }
            if let Err(error) =
                buffer.write_note(log, &Note::Outcome { id, outcome: page.outcome.clone() }).await
            {
                tracing::error!(%error, "cannot record the outcome of an outage page");
            }
            buffer.with_log(log, |log| log.pages_in_flight -= 1);
            (log, RecordedPage { page, items: bundle.items })
        };
        send.boxed()
    }

    fn publish_alerts(&self) {
        let alerts = self.pager.alerts();
        let more = alerts.len().saturating_sub(ALERTS_LISTED) as u64 + self.pager.skipped();
        self.buffer.publish_alerts(alerts.iter().take(ALERTS_LISTED).map(listed_alert).collect(), more);
    }
}

fn listed_alert(alert: &AlertSummary) -> BufferedAlert {
    let status = match alert.status {
        AlertStatus::Paging => "paging",
        AlertStatus::Held => "held",
        AlertStatus::Suppressed => "suppressed",
        AlertStatus::LowUrgency => "low urgency",
        AlertStatus::Acknowledged => "acknowledged",
    };
    BufferedAlert {
        title: ellipsis(&alert.title, TITLE_CHARS_MAX).to_string(),
        service: alert.service_name.to_string(),
        arrived_at: alert.arrived_at.to_iso(),
        status: status.to_owned(),
    }
}
