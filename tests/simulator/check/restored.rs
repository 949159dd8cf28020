//! Checks the invariants after a restore. A process that is ahead of the restored stores must not keep writing to
//! them, and messages that were sent during the lost period must not be sent again.

use pd_store::journal::{Entry, JournalName, JournalStore as _, ReadResult, Seq};
use uuid::Uuid;

use super::Checker;
use super::journal_observer::ready_result;
use super::subscriptions::SubscriptionChecks;
use crate::process::short_id;
use crate::simulation_run::{Process, machine_name};
use crate::store_faults::CHECKER;
use crate::trace::Trace;

/// Tracks a restore that happened while processes were running.
///
/// A process that was not ahead of the restored journals may keep writing. Its entries are not checked, because
/// they are discarded when the stores are restored again after all processes have exited.
#[derive(Clone)]
pub(super) struct LiveRestore {
    ends: Vec<(JournalName, Seq)>,
    /// The processes that were ahead of a restored journal.
    ahead: Vec<AheadProcess>,
}

#[derive(Clone)]
struct AheadProcess {
    journal: JournalName,
    machine: usize,
    process: Uuid,
}

impl Checker {
    /// Records that the stores were restored to the `then` checkpoint while the given processes were running.
    pub(crate) fn begin_live_restore(&mut self, trace: &Trace, then: &Self, processes: &[(usize, Process)]) {
        let incidents = JournalName::incidents();
        let notify = JournalName::notify();
        let ends = vec![(incidents.clone(), then.incidents.next()), (notify.clone(), then.notify.next())];
        let mut ahead = Vec::new();
        for (machine, running) in processes {
            let Some(stages) = &running.stages else { continue };
            let known = [stages.incidents.replica.borrow().next, stages.notify.replica.borrow().next];
            for ((journal, end), known) in ends.iter().zip(known) {
                if known > *end {
                    let machine = *machine;
                    let process = running.id;
                    trace.log(machine_name(machine), known.0, || {
                        format!("knows {journal} up to {known}, which ends at {end}")
                    });
                    ahead.push(AheadProcess { journal: journal.clone(), machine, process });
                }
            }
        }
        self.live_restore = Some(LiveRestore { ends, ahead });
    }

    /// Checks that the restored journals get no writes from processes that were ahead of them.
    pub(super) fn check_live_restore(&mut self, trace: &Trace) {
        let Some(mut restore) = self.live_restore.take() else { return };
        let mut violations = Vec::new();
        let store = self.stages_store.handle(CHECKER);
        for (journal, next) in &mut restore.ends {
            for entry in read_new(&store, journal, next) {
                trace.log(&short_id(entry.writer), (next.0, entry.id), || {
                    format!("writes {journal} after the restore")
                });
                let offender = restore
                    .ahead
                    .iter()
                    .find(|ahead| ahead.journal == *journal && ahead.process == entry.writer);
                violations.extend(offender.map(|ahead| {
                    let name = machine_name(ahead.machine);
                    format!("{name} continues with {journal} at {next} as if it had not been restored")
                }));
            }
        }
        self.live_restore = Some(restore);
        self.fail_all(trace, violations);
    }

    /// Rolls the checker back to the `then` checkpoint. Call this after all processes have exited and the stores
    /// have been restored to that checkpoint.
    pub(crate) fn record_restore(&mut self, then: &Self, ended: impl Iterator<Item = Uuid>) {
        self.keys.lost_since(&then.keys);
        self.messages.lost_since(&then.messages, ended);
        let keys = std::mem::take(&mut self.keys);
        let messages = std::mem::take(&mut self.messages);
        let now = self.now;
        let failures = std::mem::take(&mut self.failures);
        let tally = self.tally;
        *self = Self {
            keys,
            messages,
            // In-flight messages may still arrive, carrying events that the restored stores never contained.
            subscriptions: SubscriptionChecks::default(),
            outside: std::mem::take(&mut self.outside),
            now,
            failures,
            tally,
            lost_until: now,
            live_restore: None,
            ..then.clone()
        };
    }

    /// Returns the current epoch according to the incidents journal.
    pub(crate) fn epoch(&self) -> u32 {
        self.incidents.state().account.as_ref().map_or(0, |account| account.epoch)
    }
}

/// Reads a journal's new entries and advances `next` past them.
fn read_new(
    store: &pd_kit::memory::journal::MemoryStoreHandle,
    journal: &JournalName,
    next: &mut Seq,
) -> Vec<Entry> {
    match ready_result(store.read(journal, *next, 1 << 20)) {
        Ok(ReadResult::Run { entries, .. }) => {
            next.0 += entries.len() as u64;
            entries
        }
        Ok(ReadResult::Truncated { first }) => {
            *next = first;
            Vec::new()
        }
        Err(_) => Vec::new(),
    }
}
