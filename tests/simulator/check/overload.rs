//! What overload protection promises, checked from outside: few retries where many attempts fail, no catching up on
//! missed rounds of jobs, no takeover from a process that works, and doors that accept no more than is processed.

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

/// The retry budget of the server, minus what its sender may not have learnt yet.
const TOKENS_MAX: f64 = 10.0;
const TOKENS_NEEDED: f64 = 3.0;
const PER_SUCCESS: f64 = 0.1;
const REFILL_EVERY: Duration = Duration::from_secs(10);

/// No process takes work over sooner than this while the store is slow, and only then does one freeze. An entry is seen
/// here up to one check after it was written.
const STALL_TIMEOUT_MIN: Duration = Duration::from_secs(3).saturating_sub(CHECK_INTERVAL);
/// How long an event may wait for a stage that never stalled: what doors allow, and what they do not know yet.
const EVENT_WAIT_MAX: Duration = Duration::from_secs(90);
/// A door may take a stage that has stalled for this long for one that nobody runs.
const STALLED_AFTER: Duration = Duration::from_secs(9);
/// For this long after a stall, several processes may take the work over.
const SETTLE_TIME: Duration = Duration::from_secs(30);

#[derive(Clone, Default)]
pub(super) struct OverloadChecks {
    handed: BTreeSet<NotificationId>,
    /// When each message was claimed last. That is when its sender asks the budget; then it may wait behind others.
    claimed_at: BTreeMap<NotificationId, Duration>,
    buckets: BTreeMap<(Uuid, Channel), RetryBudget>,
    /// When the last round of each process's jobs ended, and the interval to the next.
    rounds: BTreeMap<(Uuid, &'static str), (Duration, Duration)>,
    work: BTreeMap<&'static str, StageWork>,
    /// The event journals of doors.
    backlogs: BTreeMap<JournalName, JournalBacklog>,
}

/// Whether the events of a journal are processed.
#[derive(Clone, Copy)]
struct JournalBacklog {
    progress_at: Duration,
    /// The stages stalled while events waited, and what arrived since is not fully processed.
    stalled: bool,
}

#[derive(Clone)]
struct RetryBudget {
    tokens: f64,
    at: Duration,
    /// The last moment at which it allowed a retry.
    allowed_at: Duration,
}

/// Which process does the work of a stage.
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

    /// A process starts sending a message.
    pub(super) fn check_send(
        &mut self,
        process: Uuid,
        channel: Channel,
        message: NotificationId,
        now: Duration,
    ) -> Option<String> {
        let bucket = self.bucket(process, channel, now);
        let (left, allowed_at) = (bucket.tokens, bucket.allowed_at);
        let was_allowed = allowed_at >= self.claimed_at.get(&message).copied().unwrap_or(now);
        let again = !self.handed.insert(message);
        (again && !was_allowed).then(|| {
            format!(
                "{} sends message {message} again, although its budget for {channel:?} has been spent since the claim: {left:.1}",
                short_id(process)
            )
        })
    }

    /// A process knows the outcome of a message.
    pub(super) fn record_outcome(&mut self, process: Uuid, channel: Channel, worked: bool, now: Duration) {
        let bucket = self.bucket(process, channel, now);
        let change = if worked { PER_SUCCESS } else { -1.0 };
        bucket.tokens = (bucket.tokens + change).clamp(0.0, TOKENS_MAX);
    }

    /// A process starts a round of a job.
    pub(super) fn check_round_start(
        &mut self,
        process: Uuid,
        job: &'static str,
        now: Duration,
    ) -> Option<String> {
        let (ended, every) = *self.rounds.get(&(process, job))?;
        let pause = now.saturating_sub(ended);
        (pause < every.mul_f64(0.99)).then(|| {
            let (process, pause, every) = (short_id(process), pause.as_millis(), every.as_millis());
            format!("{process} starts `{job}` again after {pause} ms instead of {every}")
        })
    }

    pub(super) fn record_round_end(
        &mut self,
        process: Uuid,
        job: &'static str,
        every: Duration,
        now: Duration,
    ) {
        self.rounds.insert((process, job), (now, every));
    }

    /// A process has consumed the sources of a stage.
    pub(super) fn check_stage_work(
        &mut self,
        stage: &'static str,
        by: Uuid,
        now: Duration,
    ) -> Option<String> {
        let before = self.work.get(stage).copied().unwrap_or(StageWork {
            process: by,
            progress_at: now,
            stalled_at: now,
        });
        let stands_still = now.saturating_sub(before.progress_at) >= STALL_TIMEOUT_MIN;
        let stood_still_at = if stands_still { now } else { before.stalled_at };
        self.work.insert(stage, StageWork { process: by, progress_at: now, stalled_at: stood_still_at });
        // The stall timeout follows recent latencies.
        let became_slow = (OVERLOAD_PERIOD.start..OVERLOAD_PERIOD.start + SETTLE_TIME).contains(&now);
        let settled = !became_slow && now.saturating_sub(stood_still_at) > SETTLE_TIME;
        (by != before.process && settled).then(|| {
            let (by, before) = (short_id(by), short_id(before.process));
            format!("{by} works on {stage}, although {before} does and has not stalled")
        })
    }

    /// The incidents stage has consumed events of a door's journal, the oldest of which had waited for this long;
    /// `drained`: no more are waiting.
    pub(super) fn check_event_wait(
        &mut self,
        log: &JournalName,
        waited: Duration,
        drained: bool,
        now: Duration,
    ) -> Option<String> {
        let still =
            self.work.get("notify").is_some_and(|work| now.saturating_sub(work.progress_at) >= STALLED_AFTER);
        // A new journal has made no progress since its first event was written.
        let unread = JournalBacklog { progress_at: now.saturating_sub(waited), stalled: false };
        let line = self.backlogs.entry(log.clone()).or_insert(unread);
        let stood = now.saturating_sub(line.progress_at).min(waited) >= STALLED_AFTER;
        line.stalled |= still || stood;
        let late = waited > EVENT_WAIT_MAX && !line.stalled;
        line.progress_at = now;
        line.stalled &= !drained;
        late.then(|| {
            format!("an event in {log} has waited for {} s: too many were accepted", waited.as_secs())
        })
    }

    fn bucket(&mut self, process: Uuid, channel: Channel, now: Duration) -> &mut RetryBudget {
        let bucket = self.buckets.entry((process, channel)).or_insert(RetryBudget {
            tokens: TOKENS_MAX,
            at: now,
            allowed_at: now,
        });
        let passed = now.saturating_sub(bucket.at).as_secs_f64() / REFILL_EVERY.as_secs_f64();
        bucket.tokens = (bucket.tokens + passed).min(TOKENS_MAX);
        bucket.at = now;
        if bucket.tokens >= TOKENS_NEEDED {
            bucket.allowed_at = now;
        }
        bucket
    }
}
