//! What must hold at the end, after a long time without faults.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::incident::{Incident, LogEntryKind, Status};
use pd_domain::notify::state::{Progress, claim_expires_at};
use pd_store::journal::JournalName;

use super::{Checker, RECOVERY_MAX};
use crate::installation::START;
use crate::plan::Mode;
use crate::simulation_run::{Process, machine_name};
use crate::trace::Trace;

/// How late work may be: polls, appends and clocks take time.
const DELAY_MAX: Duration = Duration::from_secs(20);

impl Checker {
    /// The final checks.
    pub(crate) fn finish(&mut self, trace: &Trace, lives: &[(usize, Process)]) {
        if self.has_failed() || self.live_restore.is_some() {
            return;
        }
        let mut found = self.check_replicas(lives, true);
        found.extend(self.check_stores(true));
        if self.mode != Mode::Safety && self.now >= self.heals_at + RECOVERY_MAX {
            found.extend(self.undrained_intakes());
            found.extend(self.keys.undecided());
            found.extend(self.buffers.leftovers());
            found.extend(self.unplanned_pages());
            found.extend(self.overdue_work());
            found.extend(self.unreached_incidents());
            found.extend(self.lost_in_transit());
            found.extend(super::formats::check_upgraded(self.incidents.state(), self.notify.state()));
            // A process that is still frozen never recovers.
            let left: Vec<_> = lives.iter().filter(|(_, life)| !life.gate.is_frozen()).cloned().collect();
            found.extend(unready_processes(&left));
            found.extend(self.lagging_processes(&left));
        }
        // Late senders do not mean the order in which they send.
        if self.clocks_in_bounds && self.mode != Mode::Sources {
            found.extend(self.keys.unexpected_results(self.incidents.state()));
            found.extend(self.restamped_events());
        }
        self.fail_all(trace, found);
    }

    pub(super) fn true_now(&self) -> Timestamp {
        START.plus(self.now)
    }

    fn undrained_intakes(&self) -> Vec<String> {
        let extents = match self.intakes.extents() {
            Ok(extents) => extents,
            Err(what) => return vec![what],
        };
        let behind = extents.into_iter().filter_map(|(log, extent)| {
            let known = self.incidents.cursors().any(|(known, _)| *known == log);
            let consumed = self.incidents.cursor(&log).next;
            // A journal that is no longer consumed was closed and read to its end; that was checked then.
            let given_up = !known && extent.closed;
            // A recent entry may wait for the next poll.
            let is_new = self
                .intakes
                .written_at(&log, consumed)
                .is_some_and(|at| at.plus(DELAY_MAX) > self.true_now());
            (!given_up && consumed < extent.next && !is_new)
                .then(|| format!("{log} reaches to {}, but is consumed only up to {consumed}", extent.next))
        });
        behind.collect()
    }

    fn unplanned_pages(&self) -> Vec<String> {
        let unplanned = self.messages.unplanned(self.true_now().minus(DELAY_MAX));
        unplanned.iter().map(|page| format!("page {page:?} was never planned")).collect()
    }

    fn overdue_work(&self) -> Vec<String> {
        let now = self.true_now();
        let mut found = Vec::new();
        if let Some(due) = self.incidents.state().next_due()
            && due.plus(DELAY_MAX) < now
        {
            found.push(format!("a timer due at {due} has not fired by {now}"));
        }
        for (id, message) in &self.notify.state().notifications {
            let due = match message.progress {
                Progress::Planned => message.due.plus(Duration::from_secs(90)),
                Progress::Claimed { deadline, .. } => claim_expires_at(deadline, message.contact.channel),
            };
            if due.plus(DELAY_MAX) < now {
                found.push(format!("notification {id} has not ended by {now}: {message:?}"));
            }
        }
        if let Some(cursor) = self.notify.cursors().find(|(log, _)| **log == JournalName::incidents())
            && self.incidents.next().0 > cursor.1.next.0 + 300
        {
            found.push("the notify stage lags behind the incidents stage".to_owned());
        }
        found
    }

    /// No replica lags, whichever process does the work.
    fn lagging_processes(&self, lives: &[(usize, Process)]) -> Vec<String> {
        let late = |at: Option<Timestamp>| at.is_some_and(|at| at.plus(DELAY_MAX) < self.true_now());
        let behind = |(machine, life): &(usize, Process)| {
            let view = life.stages.as_ref()?;
            let (incidents, notify) =
                (view.incidents.replica.borrow().next, view.notify.replica.borrow().next);
            let incidents_late = late(self.incidents.written_at(incidents));
            let notify_late = late(self.notify.written_at(notify));
            (incidents_late || notify_late).then(|| {
                let name = machine_name(*machine);
                format!("{name} lags, at incidents {incidents} and notify {notify}")
            })
        };
        lives.iter().filter_map(behind).collect()
    }

    /// Every incident that has been triggered for a while has reached somebody, or its timeline says why not.
    fn unreached_incidents(&self) -> Vec<String> {
        let since = self.true_now().minus(RECOVERY_MAX);
        let says = |incident: &Incident| {
            incident.timeline.iter().any(|entry| {
                matches!(
                    entry.what,
                    LogEntryKind::Notified { .. }
                        | LogEntryKind::NobodyReached { .. }
                        | LogEntryKind::PathExhausted
                )
            })
        };
        let state = self.incidents.state();
        let triggered = state.incidents.values().filter(|incident| incident.status == Status::Triggered);
        let silent = triggered.filter(|incident| incident.status_changed_at < since && !says(incident));
        silent
            .map(|incident| format!("#{} reached nobody, and its timeline does not say why", incident.number))
            .collect()
    }
}

fn unready_processes(lives: &[(usize, Process)]) -> Vec<String> {
    let mut found = Vec::new();
    for (machine, life) in lives {
        let Some(view) = &life.stages else {
            found.push(format!("{} does not accept requests", machine_name(*machine)));
            continue;
        };
        for status in [view.incidents.status.borrow(), view.notify.status.borrow()] {
            if let Some(reason) = &status.blocked {
                found.push(format!("{} is blocked: {reason}", machine_name(*machine)));
            }
        }
    }
    found
}
