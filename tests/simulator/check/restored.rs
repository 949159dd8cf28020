//! What must hold after a restore: a process that has seen more than the restored stores hold does not continue on
//! them, and what was sent in the lost period is not sent again.

use pd_store::journal::{Entry, JournalName, JournalStore as _, ReadResult, Seq};
use uuid::Uuid;

use super::Checker;
use super::journal_observer::ready_result;
use super::subscriptions::SubscriptionChecks;
use crate::process::short_id;
use crate::simulation_run::{Process, machine_name};
use crate::store_faults::CHECKER;
use crate::trace::Trace;

/// Stores that were restored under running processes. A process that had seen no more than the restored journals hold
/// may write; what it writes is not checked, because the stores are restored once more when all processes have ended.
#[derive(Clone)]
pub(super) struct LiveRestore {
    ends: Vec<(JournalName, Seq)>,
    /// The processes that had seen more, and of which journal.
    ahead: Vec<AheadProcess>,
}

#[derive(Clone)]
struct AheadProcess {
    journal: JournalName,
    machine: usize,
    process: Uuid,
}

impl Checker {
    /// The stores were restored to the content of `then`, while these processes run.
    pub(crate) fn begin_live_restore(&mut self, trace: &Trace, then: &Self, lives: &[(usize, Process)]) {
        let (incidents, notify) = (JournalName::incidents(), JournalName::notify());
        let ends = vec![(incidents.clone(), then.incidents.next()), (notify.clone(), then.notify.next())];
        let mut beyond = Vec::new();
        for (machine, life) in lives {
            let Some(view) = &life.stages else { continue };
            let known = [view.incidents.replica.borrow().next, view.notify.replica.borrow().next];
            for ((log, end), known) in ends.iter().zip(known) {
                if known > *end {
                    let (machine, process) = (*machine, life.id);
                    trace.log(machine_name(machine), known.0, || {
                        format!("knows {log} up to {known}, which ends at {end}")
                    });
                    beyond.push(AheadProcess { journal: log.clone(), machine, process });
                }
            }
        }
        self.live_restore = Some(LiveRestore { ends, ahead: beyond });
    }

    /// Checks that no process that has seen more writes to the restored journals.
    pub(super) fn check_live_restore(&mut self, trace: &Trace) {
        let Some(mut torn) = self.live_restore.take() else { return };
        let mut found = Vec::new();
        let store = self.stages_store.handle(CHECKER);
        for (log, next) in &mut torn.ends {
            for entry in read_new(&store, log, next) {
                trace.log(&short_id(entry.writer), (next.0, entry.id), || {
                    format!("writes {log} after the restore")
                });
                let beyond = torn.ahead.iter().find(|it| it.journal == *log && it.process == entry.writer);
                found.extend(beyond.map(|it| {
                    let name = machine_name(it.machine);
                    format!("{name} continues with {log} at {next} as if it had not been restored")
                }));
            }
        }
        self.live_restore = Some(torn);
        self.fail_all(trace, found);
    }

    /// All processes have ended, and the stores hold what they held at `then`.
    pub(crate) fn record_restore(&mut self, then: &Self, ended: impl Iterator<Item = Uuid>) {
        self.keys.lost_since(&then.keys);
        self.messages.lost_since(&then.messages, ended);
        let (keys, messages) = (std::mem::take(&mut self.keys), std::mem::take(&mut self.messages));
        let (now, failures, tally) = (self.now, std::mem::take(&mut self.failures), self.tally);
        *self = Self {
            keys,
            messages,
            // What was on its way may still arrive, with events that the restored stores never had.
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

    /// The epoch in the incidents journal.
    pub(crate) fn epoch(&self) -> u32 {
        self.incidents.state().account.as_ref().map_or(0, |account| account.epoch)
    }
}

/// The new entries of a journal; moves `next` behind them.
fn read_new(
    store: &pd_kit::memory::journal::MemoryStoreHandle,
    log: &JournalName,
    next: &mut Seq,
) -> Vec<Entry> {
    match ready_result(store.read(log, *next, 1 << 20)) {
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
