//! Merges an outage's changes into the incidents journal, and lets the stages resume.
//!
//! The changes do not go through an intake, because the stage would fire the old state's timers before it had read
//! them all. Merging is idempotent, so after any failure it simply starts over.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use pd_base::backoff::Backoff;
use pd_base::clock::within;
use pd_base::mutants::{self, Mutant};
use pd_domain::decide::outage::{Change, merge};
use pd_domain::fact::Fact;
use pd_domain::incident::Incident;
use pd_domain::state::State;
use pd_store::journal::{self, AppendResult, Entry, FailureKind, JournalName, Seq};

use super::{Deps, Outage};
use crate::compiled::encode_facts;
use crate::incidents::Incidents;
use crate::stage::{Error, FORMAT, Replica};

/// Changes are added to an entry until it has this size.
const ENTRY_BYTES: usize = 128 << 10;
/// A single change that would make an entry larger than this is continued in the next entry.
const ENTRY_BYTES_MAX: usize = 900 << 10;
const CHANGES_PER_STEP: usize = 256;
/// How many of an incident's alerts are looked up in the archive, and how many incidents are read for each.
const ARCHIVE_LOOKUPS_MAX: usize = 8;
const CONFLICT_BACKOFF: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_millis(100));
const STEP_TIMEOUT: Duration = Duration::from_secs(8);
/// How long sending waits for the notify stage, which may first have to take over from a stopped server.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) struct Recovery {
    /// When the store came back, in monotonic time.
    pub(super) began: Duration,
    /// The version of the change log up to which changes are merged or in `queue`.
    version: Option<u64>,
    queue: VecDeque<Change>,
    /// The state after the latest merged entry. The stage's own replica follows shortly.
    replica: Replica<Incidents>,
    /// The slot after the last entry that transfers pages.
    pages_until: Seq,
}

impl Recovery {
    pub(super) fn new(began: Duration) -> Self {
        Self {
            began,
            version: None,
            queue: VecDeque::new(),
            replica: Replica::default(),
            pages_until: Seq::FIRST,
        }
    }

    pub(super) fn has_begun_merging(&self) -> bool {
        self.version.is_some()
    }

    /// Appends at most one entry, and returns whether the stage's state now has every change.
    pub(super) async fn step(&mut self, outage: &Outage) -> Result<bool, Error> {
        let deps = &outage.deps;
        let published = Arc::clone(&deps.incidents.replica.borrow());
        // Older formats cannot store a merge. The replay then opens the incidents again.
        let has_format_8 = published.state.has_format_8()
            && deps.buffer.local().is_some_and(|local| local.state.has_format_8());
        if !has_format_8 || mutants::is(Mutant::OutageNotMerged) {
            return Ok(true);
        }
        if self.queue.is_empty() {
            let (mut changes, version) = outage.changes.lock().since(self.version.unwrap_or(0), usize::MAX);
            Change::sort(&mut changes);
            (self.queue, self.version) = (changes.into(), Some(version));
        }
        if self.queue.is_empty() {
            return Ok(published.next >= self.replica.next);
        }
        if published.next > self.replica.next {
            self.replica = Replica::clone(&published);
        }
        let timed_out = || journal::Error::unavailable("timed out", FailureKind::Unknown);
        within(&*deps.env.clock, STEP_TIMEOUT, self.append(deps)).await.ok_or_else(timed_out)??;
        Ok(false)
    }

    async fn append(&mut self, deps: &Deps) -> Result<(), Error> {
        let (env, log) = (&deps.env, JournalName::incidents());
        let mut changes_max = CHANGES_PER_STEP;
        let mut backoff = CONFLICT_BACKOFF;
        loop {
            self.replica.follow(&*env.incidents, &log).await?;
            let (facts, merged) = self.decide(deps, changes_max).await?;
            if !facts.is_empty() {
                let has_pages = facts.iter().any(|fact| matches!(fact, Fact::PagesTransferred(_)));
                let at = env.clock.now();
                let entry = Entry {
                    id: env.ids.uuid(at),
                    writer: env.process,
                    at,
                    format: FORMAT,
                    body: encode_facts(facts),
                };
                if env.incidents.append(&log, self.replica.next, entry.clone()).await?
                    != AppendResult::Appended
                {
                    // Another server is busy. A smaller entry is decided sooner, and so has a better chance.
                    changes_max = changes_max.div_ceil(2);
                    env.clock.sleep(backoff.next_pause(&*env.ids)).await;
                    continue;
                }
                self.replica.apply(&log, &entry)?;
                if has_pages {
                    self.pages_until = self.replica.next;
                }
            }
            self.queue.drain(..merged);
            return Ok(());
        }
    }

    /// Returns the facts for the next entry, and the number of changes that they complete.
    async fn decide(&self, deps: &Deps, changes_max: usize) -> Result<(Vec<Fact>, usize), Error> {
        let mut state = State::clone(&self.replica.state);
        let (mut facts, mut bytes, mut merged) = (Vec::new(), 0, 0);
        let deadline = deps.env.clock.monotonic() + STEP_TIMEOUT / 4;
        for change in self.queue.iter().take(changes_max) {
            let mut archived = Vec::new();
            if let Some(incident) =
                change.incident().filter(|incident| may_be_archived(deps, &state, incident))
            {
                archived.extend(find_archived(deps, &state, incident).await?);
                archived.extend(find_archived_duplicates(deps, incident).await?);
            }
            let decide =
                std::panic::AssertUnwindSafe(|| merge(&state, change, &archived, deps.env.clock.now()));
            let Ok(decision) = std::panic::catch_unwind(decide) else {
                tracing::error!(change = ?change.key(), "cannot merge a change from the outage; skipping it");
                merged += 1;
                continue;
            };
            for fact in decision.facts {
                bytes += serde_json::to_vec(&fact).map_or(0, |json| json.len());
                if bytes > ENTRY_BYTES_MAX && !facts.is_empty() {
                    return Ok((facts, merged));
                }
                facts.push(fact);
            }
            state = decision.state;
            merged += 1;
            // Many archive lookups must not make every attempt time out.
            if bytes > ENTRY_BYTES || deps.env.clock.monotonic() > deadline {
                break;
            }
        }
        Ok((facts, merged))
    }

    pub(super) async fn resume_stages(&self, deps: &Deps) {
        // Until the notify stage has read the merge, it holds messages that were already sent during the outage.
        deps.dispatcher.pause_claims(true);
        deps.buffer.set_local(None);
        deps.incidents.release();
        deps.notify.release();
        let caught_up = async {
            while deps.notify.consumed(&JournalName::incidents()) < self.pages_until {
                deps.env.clock.sleep(Duration::from_millis(20)).await;
            }
        };
        within(&*deps.env.clock, CATCH_UP_TIMEOUT, caught_up).await;
        deps.dispatcher.pause_claims(false);
    }
}

/// Whether the incident, or a duplicate of it, may have been resolved and archived while this server was cut off.
fn may_be_archived(deps: &Deps, state: &State, incident: &Incident) -> bool {
    let is_old = deps.env.clock.now().since(incident.created_at) > deps.archive_after / 2;
    // An incident without a reserved number has been in the database, whatever a wrong clock says about its age.
    !state.incidents.contains_key(&incident.number) && (is_old || !state.outages.is_reserved(incident.number))
}

async fn find_archived(deps: &Deps, state: &State, incident: &Incident) -> Result<Option<Incident>, Error> {
    if incident.number.get() > state.incidents_total {
        return Ok(None);
    }
    let Some(closed) = deps.archive.get_latest(incident.number).await? else { return Ok(None) };
    // If the merge changes the incident, it is archived again, and its events may have left the journals by now.
    deps.archive.put_events(closed.events).await?;
    Ok(Some(closed.incident))
}

/// Returns the latest archived incidents that share an alert that is still open in this one.
async fn find_archived_duplicates(deps: &Deps, incident: &Incident) -> Result<Vec<Incident>, Error> {
    let mut numbers = BTreeSet::new();
    for alert in incident.alerts.iter().filter(|alert| alert.is_open()).take(ARCHIVE_LOOKUPS_MAX) {
        numbers.extend(deps.archive.by_key(&alert.dedup_key, ARCHIVE_LOOKUPS_MAX).await?);
    }
    numbers.remove(&incident.number);
    let found = try_join_all(numbers.into_iter().map(|number| deps.archive.get(number))).await?;
    Ok(found.into_iter().flatten().map(|closed| closed.incident).collect())
}
