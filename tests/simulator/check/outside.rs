//! Checks the journals against what people, providers and receivers actually did. A restore does not undo any of
//! those actions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_api::sha256_hex;
use pd_base::time::Timestamp;
use pd_domain::fact::Fact;
use pd_domain::id::IncidentNumber;
use pd_domain::notification::forward::queue::QueuedEvent;
use pd_store::journal::JournalName;

use super::Checker;
use crate::people::WrittenReply;
use crate::simulation_run::machine_name;
use crate::trace::Trace;

/// Maximum time that replies, delivery reports and events may be in transit when everything is working. The limit
/// allows for failovers and backoff.
const TRANSIT_MAX: Duration = Duration::from_secs(90);

#[derive(Clone, Default)]
pub(super) struct Outside {
    /// The replies that people wrote, keyed by stored ID.
    written: BTreeMap<Arc<str>, WrittenReply>,
    /// The IDs of the replies that each polled provider returns, with the time at which each reply became
    /// available.
    listed: BTreeMap<&'static str, Vec<(String, Timestamp)>>,
    /// The receipts of undelivered messages, with the time the provider first reported each failure.
    undelivered: Vec<(Arc<str>, Timestamp)>,
}

/// Returns a reply's ID in the form that the journals store.
fn stored_id(id: &str) -> Arc<str> {
    sha256_hex(&format!("answer:0:{id}")).into()
}

impl Checker {
    pub(crate) fn record_written(&mut self, reply: WrittenReply) {
        self.outside.written.insert(stored_id(&reply.id), reply);
    }

    pub(crate) fn record_listed(&mut self, provider: &'static str, id: &str) {
        let now = self.true_now();
        self.outside.listed.entry(provider).or_default().push((id.to_owned(), now));
    }

    pub(crate) fn record_undelivered(&mut self, receipt: &str) {
        let now = self.true_now();
        self.outside.undelivered.push((receipt.into(), now));
    }

    /// Checks that a reply has been decided by the time its author gets a confirmation. `submitted_at` is when the
    /// reply was submitted.
    pub(crate) fn check_reply_confirmed(&mut self, trace: &Trace, submitted_at: Duration, id: &str) {
        if self.live_restore.is_none()
            && submitted_at > self.lost_until
            && !self.replies.is_decided(&stored_id(id))
        {
            self.fail(trace, format!("answer {id} was confirmed, but is not decided"));
        }
    }

    /// Checks that a command wrote the expected note, `content`, after the command was confirmed to a responder.
    pub(crate) fn check_confirmation(
        &mut self,
        trace: &Trace,
        submitted_at: Duration,
        (number, action): (IncidentNumber, &str),
        content: Option<&str>,
    ) {
        if self.live_restore.is_none()
            && submitted_at >= self.lost_until
            && let Some(content) = content
            && !self.rules.notes.contains_key(content)
        {
            if self.buffers.scenario.is_some() {
                return self.buffers.expect_note(content, submitted_at);
            }
            self.fail(trace, format!("{action} #{number} was confirmed, but `{content}` is missing"));
        }
    }

    /// Checks an event that the forwarding destination received.
    pub(crate) fn check_forwarded(&mut self, trace: &Trace, machine: usize, event: &QueuedEvent) {
        trace.log(machine_name(machine), event.at.as_millis(), || {
            format!("forwards {:?} of {} at {}", event.action, event.dedup_key, event.at)
        });
        if self.live_restore.is_none() {
            self.tally.forwarded += 1;
            let violations = self.forwards.check_received(event, self.clocks_in_bounds);
            self.fail_all(trace, Vec::from_iter(violations));
        }
    }

    /// Checks that the polling position only advances past replies that have been decided.
    pub(super) fn check_position(&self, fact: &Fact) -> Option<String> {
        let Fact::PollChanged { provider, poll } = fact else { return None };
        let position = poll.position.as_ref()?.parse().ok()?;
        let mut passed = self.outside.listed.get(&**provider)?.iter().take(position);
        let (id, _) = passed.find(|(id, _)| !self.replies.is_decided(&stored_id(id)))?;
        Some(format!("the position of {provider} moves to {position}, but answer {id} is not decided"))
    }

    /// Runs the checks that need both journals to be fully read.
    pub(super) fn check_both_journals(&mut self, trace: &Trace) {
        let mut violations = self.replies.check_decisions(&self.outside.written);
        let incidents_read = self.notify.cursor(&JournalName::incidents()).next;
        let notify_read = self.incidents.cursor(&JournalName::notify()).next;
        violations.extend(self.reports.dead_ends(self.notify.state(), incidents_read, notify_read));
        self.fail_all(trace, violations);
    }

    /// Reports replies, delivery reports and events that have still not arrived after a long period without faults.
    pub(super) fn lost_in_transit(&self) -> Vec<String> {
        let before = self.true_now().minus(TRANSIT_MAX);
        let listed = self.outside.listed.values().flatten();
        let undecided = listed.filter(|(id, at)| *at < before && !self.replies.is_decided(&stored_id(id)));
        let undelivered = self.outside.undelivered.iter();
        let unreported = undelivered
            .filter(|(receipt, at)| *at < before && self.reports.counts_as_sent(receipt, self.epoch()));
        undecided
            .map(|(id, _)| format!("answer {id} was never decided"))
            .chain(
                unreported.map(|(receipt, _)| {
                    format!("message {receipt} did not arrive, but still counts as sent")
                }),
            )
            .chain(self.forwards.missing(before))
            .chain(self.subscriptions.missing(self.notify.state(), before, self.true_now()))
            .collect()
    }
}
