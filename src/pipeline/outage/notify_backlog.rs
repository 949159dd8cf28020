//! Keeps the facts that the notify stage has yet to read. If the database fails now, the local state needs them to
//! send the webhook events, channel posts and requests that were just decided.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use pd_domain::decide::outage::catch_up_notify;
use pd_domain::fact::{Fact, FactName};
use pd_domain::notify::state::State;
use pd_store::journal::{ENTRY_BYTES_MAX, JournalName, ReadResult, Seq};

use super::{Deps, TICK};
use crate::stage::filter_facts;

/// Never returns.
pub(super) async fn keep(deps: &Deps) {
    let journal = JournalName::incidents();
    let recent = &deps.incidents.recent_entries;
    recent.lock().keep_from(Seq::FIRST);
    while deps.incidents.status.borrow().loading || deps.notify.status.borrow().loading {
        deps.env.clock.sleep(TICK).await;
    }
    // There may be a backlog from before this server started.
    let first = deps.notify.consumed(&journal);
    if let Ok(ReadResult::Run { entries, .. }) =
        deps.env.incidents.read(&journal, first, ENTRY_BYTES_MAX).await
    {
        for (seq, entry) in (first.0..).map(Seq).zip(&entries) {
            recent.lock().insert(seq, entry);
        }
    }
    loop {
        let first = deps.notify.consumed(&journal);
        recent.lock().keep_from(first);
        deps.env.clock.sleep(TICK).await;
    }
}

/// Returns the notify state as it will be after reading the incidents journal up to `end`. Only the last `bytes_max`
/// of a larger backlog are read.
pub(super) fn state_at(deps: &Deps, end: Seq, bytes_max: usize) -> Arc<State> {
    let journal = JournalName::incidents();
    let replica = Arc::clone(&deps.notify.replica.borrow());
    let cursor = replica.cursors.get(&journal).cloned().unwrap_or_default();
    let entries = deps.incidents.recent_entries.lock().tail(cursor.next..end, bytes_max);
    let mut unread: Vec<Fact> = Vec::new();
    for (seq, entry) in entries {
        let facts = filter_facts(&journal, seq, &entry, FactName::concerns_notify).unwrap_or_default();
        for (index, fact) in (0..).zip(facts) {
            unread.extend(fact.filter(|_| !cursor.has_consumed(seq, index)));
        }
    }
    let catch_up = || catch_up_notify(&replica.state, unread, deps.env.clock.now());
    catch_unwind(AssertUnwindSafe(catch_up)).unwrap_or_else(|_| Arc::clone(&replica.state))
}
