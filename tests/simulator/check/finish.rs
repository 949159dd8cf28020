//! Checks the invariants that must hold at the end of a run, after a long period without faults.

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

/// The longest that any work may be delayed. The limit allows for polling, appends and clock error.
const DELAY_MAX: Duration = Duration::from_secs(20);

impl Checker {
    /// Runs the final checks.
    pub(crate) fn finish(&mut self, trace: &Trace, processes: &[(usize, Process)]) {
        if self.has_failed() || self.live_restore.is_some() {
            return;
        }
        let mut violations = self.check_replicas(processes, true);
        violations.extend(self.check_stores(true));
        if self.mode != Mode::Safety && self.now >= self.heals_at + RECOVERY_MAX {
            violations.extend(self.undrained_intakes());
            violations.extend(self.keys.undecided());
            violations.extend(self.buffers.leftovers());
            violations.extend(self.buffers.lost_in_merge(self.incidents.state()));
            violations.extend(self.unplanned_pages());
            violations.extend(self.overdue_work());
            violations.extend(self.unreached_incidents());
            violations.extend(super::heartbeats::forgotten(self.incidents.state()));
            violations.extend(self.lost_in_transit());
            violations.extend(super::formats::check_upgraded(self.incidents.state(), self.notify.state()));
            // Skip processes that are still frozen, because they never recover.
            let running: Vec<_> =
                processes.iter().filter(|(_, process)| !process.gate.is_frozen()).cloned().collect();
            violations.extend(unready_processes(&running));
            violations.extend(self.lagging_processes(&running));
        }
        // Skip these checks when alert sources deliver events late, because the send order then differs from the
        // intended order.
        if self.clocks_in_bounds && self.mode != Mode::Sources {
            violations.extend(self.keys.unexpected_results(self.incidents.state()));
            violations.extend(self.restamped_events());
        }
        self.fail_all(trace, violations);
    }

    pub(super) fn true_now(&self) -> Timestamp {
        START.plus(self.now)
    }

    fn undrained_intakes(&self) -> Vec<String> {
        let extents = match self.intakes.extents() {
            Ok(extents) => extents,
            Err(error) => return vec![error],
        };
        let behind = extents.into_iter().filter_map(|(journal, extent)| {
            let known = self.incidents.cursors().any(|(known, _)| *known == journal);
            let consumed = self.incidents.cursor(&journal).next;
            // If a journal is closed and has no cursor, the stage has dropped it. When that happened, the checker
            // verified that the journal had been fully read.
            let is_dropped = !known && extent.closed;
            // A recent entry may still be waiting for the next poll.
            let is_new = self
                .intakes
                .written_at(&journal, consumed)
                .is_some_and(|at| at.plus(DELAY_MAX) > self.true_now());
            (!is_dropped && consumed < extent.next && !is_new).then(|| {
                format!("{journal} reaches to {}, but is consumed only up to {consumed}", extent.next)
            })
        });
        behind.collect()
    }

    fn unplanned_pages(&self) -> Vec<String> {
        let unplanned = self.messages.unplanned(self.true_now().minus(DELAY_MAX));
        unplanned.iter().map(|page| format!("page {page:?} was never planned")).collect()
    }

    fn overdue_work(&self) -> Vec<String> {
        let now = self.true_now();
        let mut violations = Vec::new();
        if let Some(due) = self.incidents.state().next_due()
            && due.plus(DELAY_MAX) < now
        {
            violations.push(format!("a timer due at {due} has not fired by {now}"));
        }
        for (id, message) in &self.notify.state().notifications {
            let due = match message.progress {
                Progress::Planned => message.due.plus(Duration::from_secs(90)),
                Progress::Claimed { deadline, .. } => claim_expires_at(deadline, message.contact.channel),
            };
            if due.plus(DELAY_MAX) < now {
                violations.push(format!("notification {id} has not ended by {now}: {message:?}"));
            }
        }
        if let Some(cursor) = self.notify.cursors().find(|(journal, _)| **journal == JournalName::incidents())
            && self.incidents.next().0 > cursor.1.next.0 + 300
        {
            violations.push("the notify stage lags behind the incidents stage".to_owned());
        }
        violations
    }

    /// Reports replicas that lag behind the journals. Every replica must keep up, whichever process is active.
    fn lagging_processes(&self, processes: &[(usize, Process)]) -> Vec<String> {
        let late = |at: Option<Timestamp>| at.is_some_and(|at| at.plus(DELAY_MAX) < self.true_now());
        let behind = |(machine, process): &(usize, Process)| {
            let stages = process.stages.as_ref()?;
            let incidents = stages.incidents.replica.borrow().next;
            let notify = stages.notify.replica.borrow().next;
            let incidents_late = late(self.incidents.written_at(incidents));
            let notify_late = late(self.notify.written_at(notify));
            (incidents_late || notify_late).then(|| {
                let name = machine_name(*machine);
                format!("{name} lags, at incidents {incidents} and notify {notify}")
            })
        };
        processes.iter().filter_map(behind).collect()
    }

    /// Reports incidents that have been triggered for a while without reaching anyone. An incident is exempt if its
    /// timeline explains why.
    fn unreached_incidents(&self) -> Vec<String> {
        let since = self.true_now().minus(RECOVERY_MAX);
        let is_explained = |incident: &Incident| {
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
        let silent =
            triggered.filter(|incident| incident.status_changed_at < since && !is_explained(incident));
        silent
            .map(|incident| format!("#{} reached nobody, and its timeline does not say why", incident.number))
            .collect()
    }
}

fn unready_processes(processes: &[(usize, Process)]) -> Vec<String> {
    let mut violations = Vec::new();
    for (machine, process) in processes {
        let Some(stages) = &process.stages else {
            violations.push(format!("{} does not accept requests", machine_name(*machine)));
            continue;
        };
        for status in [stages.incidents.status.borrow(), stages.notify.status.borrow()] {
            if let Some(reason) = &status.blocked {
                violations.push(format!("{} is blocked: {reason}", machine_name(*machine)));
            }
        }
    }
    violations
}
