//! Checks the guarantees of overload protection from the outside:
//!
//! - Retries are limited when many attempts fail.
//! - Jobs do not catch up on missed rounds.
//! - No process takes over from one that is making progress.
//! - Intakes accept no more events than can be processed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_domain::notification::id::NotificationId;
use pd_domain::notify;
use pd_domain::user::Channel;
use pd_store::journal::JournalName;
use uuid::Uuid;

use crate::CHECK_INTERVAL;
use crate::overload::OVERLOAD_PERIOD;
use crate::process::short_id;

/// The capacity of the retry budget, in tokens. This constant and the next three model the server's retry budget,
/// with a margin for outcomes that the dispatcher may not have seen yet.
const TOKENS_MAX: f64 = 10.0;
const TOKENS_NEEDED: f64 = 3.0;
const PER_SUCCESS: f64 = 0.1;
const REFILL_EVERY: Duration = Duration::from_secs(10);

/// How long a stage must stall before another process may take over while the store is slow. In overload mode,
/// processes are frozen only while the store is slow. One check interval is subtracted because the checker may see
/// an entry up to that long after it was written.
const STALL_TIMEOUT_MIN: Duration = Duration::from_secs(3).saturating_sub(CHECK_INTERVAL);
/// Maximum time that an event may wait for a stage that has not stalled. The limit covers the backlog that the
/// intakes allow, plus any backlog that they have not detected yet.
const EVENT_WAIT_MAX: Duration = Duration::from_secs(90);
/// After a stall this long, an intake may assume that no process is running the stage.
const STALLED_AFTER: Duration = Duration::from_secs(9);
/// How long after a stall several processes may compete to take over the work.
const SETTLE_TIME: Duration = Duration::from_secs(30);

#[derive(Clone, Default)]
pub(super) struct OverloadChecks {
    handed: BTreeSet<NotificationId>,
    /// When each message was last claimed. The dispatcher consults the retry budget when it claims a message, but
    /// the message may then wait behind others and be sent later.
    claimed_at: BTreeMap<NotificationId, Duration>,
    buckets: BTreeMap<(Uuid, Channel), RetryBudget>,
    /// For each process and job, when the last round ended and the interval until the next one.
    rounds: BTreeMap<(Uuid, &'static str), (Duration, Duration)>,
    work: BTreeMap<&'static str, StageWork>,
    /// The backlog of each intake's event journal.
    backlogs: BTreeMap<JournalName, JournalBacklog>,
}

/// Tracks progress through a journal's events.
#[derive(Clone, Copy)]
struct JournalBacklog {
    progress_at: Duration,
    /// Whether the stages stalled while events were waiting, and the resulting backlog has not been drained yet.
    stalled: bool,
}

#[derive(Clone)]
struct RetryBudget {
    tokens: f64,
    at: Duration,
    /// The last time the budget had enough tokens for a retry.
    allowed_at: Duration,
}

/// Tracks which process is running a stage.
#[derive(Clone, Copy)]
struct StageWork {
    process: Uuid,
    progress_at: Duration,
    stalled_at: Duration,
}

impl OverloadChecks {
    pub(super) fn record_notify_fact(&mut self, fact: &notify::Fact, now: Duration) {
        if let notify::Fact::NotificationsClaimed { ids, .. } = fact {
            self.claimed_at.extend(ids.iter().map(|id| (*id, now)));
        }
    }

    /// Checks that a message is resent only if the retry budget allowed it.
    pub(super) fn check_send(
        &mut self,
        process: Uuid,
        channel: Channel,
        message: NotificationId,
        now: Duration,
    ) -> Option<String> {
        let bucket = self.bucket(process, channel, now);
        let left = bucket.tokens;
        let allowed_at = bucket.allowed_at;
        let was_allowed = allowed_at >= self.claimed_at.get(&message).copied().unwrap_or(now);
        let is_retry = !self.handed.insert(message);
        (is_retry && !was_allowed).then(|| {
            format!(
                "{} sends message {message} again, although its budget for {channel:?} has been spent since the claim: {left:.1}",
                short_id(process)
            )
        })
    }

    /// Updates the retry budget when a process learns the outcome of a message.
    pub(super) fn record_outcome(&mut self, process: Uuid, channel: Channel, succeeded: bool, now: Duration) {
        let bucket = self.bucket(process, channel, now);
        let change = if succeeded { PER_SUCCESS } else { -1.0 };
        bucket.tokens = (bucket.tokens + change).clamp(0.0, TOKENS_MAX);
    }

    /// Checks that a process does not start the next round of a job before its interval has passed.
    pub(super) fn check_round_start(
        &mut self,
        process: Uuid,
        job: &'static str,
        now: Duration,
    ) -> Option<String> {
        let (ended, interval) = *self.rounds.get(&(process, job))?;
        let pause = now.saturating_sub(ended);
        (pause < interval.mul_f64(0.99)).then(|| {
            let process = short_id(process);
            let pause = pause.as_millis();
            let interval = interval.as_millis();
            format!("{process} starts `{job}` again after {pause} ms instead of {interval}")
        })
    }

    pub(super) fn record_round_end(
        &mut self,
        process: Uuid,
        job: &'static str,
        interval: Duration,
        now: Duration,
    ) {
        self.rounds.insert((process, job), (now, interval));
    }

    /// Records that a process consumed a stage's sources, and checks that it did not take over from another process
    /// that was making progress.
    pub(super) fn check_stage_work(
        &mut self,
        stage: &'static str,
        process: Uuid,
        now: Duration,
    ) -> Option<String> {
        let before =
            self.work.get(stage).copied().unwrap_or(StageWork { process, progress_at: now, stalled_at: now });
        let is_stalled = now.saturating_sub(before.progress_at) >= STALL_TIMEOUT_MIN;
        let stalled_at = if is_stalled { now } else { before.stalled_at };
        self.work.insert(stage, StageWork { process, progress_at: now, stalled_at });
        // The stall timeout adapts to recent latencies, so it lags when the store first becomes slow.
        let became_slow = (OVERLOAD_PERIOD.start..OVERLOAD_PERIOD.start + SETTLE_TIME).contains(&now);
        let settled = !became_slow && now.saturating_sub(stalled_at) > SETTLE_TIME;
        (process != before.process && settled).then(|| {
            let process = short_id(process);
            let before = short_id(before.process);
            format!("{process} works on {stage}, although {before} does and has not stalled")
        })
    }

    /// Checks the queue delay after the incidents stage has consumed events from an intake journal. `waited` is how
    /// long the oldest event waited, and `drained` is whether the journal has no more events waiting.
    pub(super) fn check_event_wait(
        &mut self,
        journal: &JournalName,
        waited: Duration,
        drained: bool,
        now: Duration,
    ) -> Option<String> {
        let notify_stalled =
            self.work.get("notify").is_some_and(|work| now.saturating_sub(work.progress_at) >= STALLED_AFTER);
        // For a journal that is seen for the first time, assume that no progress has been made since its first
        // event was written.
        let unread = JournalBacklog { progress_at: now.saturating_sub(waited), stalled: false };
        let backlog = self.backlogs.entry(journal.clone()).or_insert(unread);
        let journal_stalled = now.saturating_sub(backlog.progress_at).min(waited) >= STALLED_AFTER;
        backlog.stalled |= notify_stalled || journal_stalled;
        let late = waited > EVENT_WAIT_MAX && !backlog.stalled;
        backlog.progress_at = now;
        backlog.stalled &= !drained;
        late.then(|| {
            format!("an event in {journal} has waited for {} s: too many were accepted", waited.as_secs())
        })
    }

    fn bucket(&mut self, process: Uuid, channel: Channel, now: Duration) -> &mut RetryBudget {
        let bucket = self.buckets.entry((process, channel)).or_insert(RetryBudget {
            tokens: TOKENS_MAX,
            at: now,
            allowed_at: now,
        });
        let refill = now.saturating_sub(bucket.at).as_secs_f64() / REFILL_EVERY.as_secs_f64();
        bucket.tokens = (bucket.tokens + refill).min(TOKENS_MAX);
        bucket.at = now;
        if bucket.tokens >= TOKENS_NEEDED {
            bucket.allowed_at = now;
        }
        bucket
    }
}
