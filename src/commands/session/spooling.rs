//! Adds events to this machine's spool, and sends them before a command's own requests.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context as _;
use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_client::Client;
use pd_client::spool::{self, Entry, FlushResult, PendingLookup, SkippedResolves, Spool};
use serde_json::Value;

use super::Session;
use crate::output::escape;

impl Session {
    pub fn spool(&self) -> anyhow::Result<Spool> {
        Ok(Spool::at(self.directories()?.state.join("spool")))
    }

    /// Whether a spooled event that is still to be sent needs a token.
    pub(super) fn spool_needs_token(&self) -> bool {
        let due = self.spool().ok().and_then(|spool| spool.due(self.now()).ok()).unwrap_or_default();
        due.iter().any(|file| file.entry.as_ref().is_ok_and(Entry::needs_token))
    }

    /// Acquires the lock for modifying the spool, or returns `None` if another process holds it.
    pub(crate) async fn lock_spool(&self, spool: &Spool) -> anyhow::Result<Option<spool::Lock>> {
        Ok(spool.lock_sending(Duration::from_secs(5), &*self.clock).await?)
    }

    /// Spools an event. `id` must be the ID that was used for the failed attempt to send the event.
    pub(crate) async fn spool_event(
        &self,
        client: &Client,
        event: Value,
        pending_lookup: Option<PendingLookup>,
        id: &str,
        created_at: Timestamp,
    ) -> anyhow::Result<()> {
        let entry = Entry {
            format: Entry::FORMAT,
            context: client.target().context.clone(),
            urls: client.target().url_strings(),
            spooled_at: created_at,
            event,
            rejected: None,
            is_retried: false,
            overtaken_by: BTreeSet::new(),
            pending_lookup,
        };
        self.spool()?.add(&entry, id, &*self.clock).await.context("cannot spool the event")?;
        Ok(())
    }

    /// Sends the events that are spooled for this server and reports the result.
    ///
    /// A broken spool only causes a warning, because the command must still work.
    pub(crate) async fn flush(&mut self, client: &Client) -> FlushResult {
        let lock_timeout = Duration::from_millis(500);
        let flushed = match self.spool() {
            Ok(spool) => spool::flush(&spool, client, false, lock_timeout).await,
            Err(_) => return FlushResult::default(),
        };
        match flushed {
            Ok(flushed) => {
                self.report_flushed(&flushed);
                // The first rejection is usually seen only by the background sender, which has no output.
                if flushed.retried_later > 0 && flushed.rejected.is_empty() {
                    let events = count_of(flushed.retried_later, "queued event");
                    self.out.warn(&format!("the server has rejected {events}; run `pd spool` to see why"));
                }
                flushed
            }
            Err(error) => {
                self.out.warn(&format!("cannot send queued events: {error}"));
                FlushResult::default()
            }
        }
    }

    /// Records that a new event was sent directly, ahead of the resolves that a flush has skipped.
    pub(crate) fn record_sent(&mut self, event: &Value, mut overtaken: SkippedResolves) {
        let Ok(spool) = self.spool() else { return };
        match overtaken.set_aside_outdated(&spool, event) {
            Ok(dedup_keys) => self.report_outdated(&dedup_keys),
            Err(error) => self.out.warn(&format!("cannot set aside an outdated resolve: {error}")),
        }
    }

    fn report_outdated(&mut self, dedup_keys: &[String]) {
        for key in dedup_keys {
            let key = escape(key);
            self.out.warn(&format!(
                "a queued resolve for {key} will not be retried, because it was triggered again"
            ));
        }
    }

    pub(crate) fn report_flushed(&mut self, flushed: &FlushResult) {
        if flushed.sent > 0 {
            self.out.note(&format!("sent {} from the spool", count_of(flushed.sent, "event")));
        }
        for incident in &flushed.resolved_by_lookup {
            let number = incident.incident_number;
            let service = escape(incident.service.name());
            self.out.note(&format!("a queued resolve closed its alert in #{number} on {service}"));
        }
        for key in &flushed.not_found {
            let key = escape(key);
            self.out.warn(&format!(
                "no incident has the dedup key {key}, so its queued resolve went only to the default routing key; \
                 if a rule changes the key, use `pd resolve --event KEY --service NAME`"
            ));
        }
        for (name, reason) in &flushed.rejected {
            let name = escape(name);
            let reason = escape(reason);
            self.out.warn(&format!("a queued event was rejected: {name}: {reason}"));
        }
        self.report_outdated(&flushed.outdated);
        if flushed.stale > 0 {
            let events = count_of(flushed.stale, "event");
            self.out.warn(&format!(
                "the spool contains {events} older than a day; send with `pd spool flush --stale`, or \
                 discard with `pd spool drop --all`"
            ));
        }
    }
}
