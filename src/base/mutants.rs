//! Deliberate bugs that are enabled one at a time, to prove that the simulation finds them. Release builds include
//! them only with the `mutants` feature.

macro_rules! mutants {
    ($($(#[doc = $says:literal])+ $name:ident,)+) => {
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Mutant {
            $($(#[doc = $says])+ $name,)+
        }

        impl Mutant {
            pub const ALL: &[Mutant] = &[$(Self::$name,)+];

            pub fn says(self) -> &'static str {
                match self {
                    $(Self::$name => concat!($($says,)+).trim_ascii(),)+
                }
            }
        }
    };
}

mutants! {
    /// Cursors are appended in a separate entry after the facts, instead of atomically with them.
    CursorsInSeparateEntry,
    /// Claimed notifications are sent before the claim is durable.
    SendBeforeClaim,
    /// An append whose slot was taken by another entry counts as successful.
    TakenIgnored,
    /// A read of truncated slots is treated as if there were no new entries.
    TruncatedIsNothingNew,
    /// An entry that was seen before but is missing from a later read is treated as lost.
    GapIsLoss,
    /// A process skips checking its replica against the journal, even if the last check was long ago.
    CursorCheckSkipped,
    /// The digest of a snapshot is not checked when it is loaded.
    SnapshotWithoutDigest,
    /// A closed intake journal is deleted before it has been read to the end.
    ClosedWithoutDraining,
    /// An intake is removed as soon as its command journal is drained, even if events remain.
    RemovedHalfDrained,
    /// A stage's journal is truncated based only on its snapshots, regardless of how far the other stage has read.
    OtherStageForgotten,
    /// An intake responds before it has appended the input.
    RespondBeforeAppend,
    /// When the response to an append is lost, the intake retries with a new entry ID.
    RepeatedWithNewId,
    /// Idempotency keys are ignored: a repeated command is executed again.
    IdempotencyForgotten,
    /// Stalled work is never taken over.
    NeverTakesOver,
    /// Acknowledging an incident does not cancel its escalation timer.
    TimerKeptAfterAck,
    /// A stored resolve is matched to a trigger from another intake by comparing the two clocks with no tolerance.
    NoClockBound,
    /// A resolve is applied to a trigger that is known to have been accepted later.
    StaleResolveApplies,
    /// A message with an unknown outcome is resent even though the receiver cannot detect duplicates.
    UnknownSentAgain,
    /// A message is sent even though its claim has expired.
    DeadlineIgnored,
    /// A message is sent without rechecking the incident first.
    NoRecheckBeforeSend,
    /// Messages are retried no matter how many earlier ones have failed.
    RetryWithoutBudget,
    /// A job catches up on missed runs by executing them back to back.
    MissedRoundsCaughtUp,
    /// Overdue work is treated as stalled, even while another process is making progress.
    OverdueByLateness,
    /// A text reply is timestamped when it is read instead of when it was written.
    ReplyDatedWhenRead,
    /// A reply to a specific message is handled like any other text reply.
    ReplyToIgnored,
    /// A purely informational message accepts replies.
    InformationalAcceptsReplies,
    /// A text reply may be matched to a message that is known to be undelivered.
    UndeliveredAcceptsReplies,
    /// Anyone who received a message may reply to it, regardless of their current role.
    PermissionNotChecked,
    /// A token remains valid after a restore.
    TokenOutlivesRestore,
    /// An edit to a schedule also applies to its past.
    PastRewritten,
    /// After a policy is edited, escalation picks the next level by its position.
    LevelByPosition,
    /// A reply that is fetched twice is decided twice.
    ReplyDecidedAgain,
    /// A reply that the replica would reject is confirmed without being stored.
    NoopReplyNotStored,
    /// Only the first reply from a poll is stored, but the polling position advances past all replies.
    PositionSkips,
    /// Polling is never taken over, even after the process that was polling has exited.
    PollNeverTakenOver,
    /// Delivery reports are requested only in the first few seconds after a message is sent.
    ReportsNotAwaited,
    /// A failed delivery is recorded, but paging does not continue.
    FailedDeliveryNotFollowedUp,
    /// An event is forwarded before an earlier event with the same key is recorded as done.
    ForwardOvertakes,
    /// A forwarded event with an unknown outcome is treated as sent.
    ForwardUnknownIsSent,
    /// An event is sent to a subscriber while earlier events for the same incident are still pending.
    EventsOvertake,
    /// A subscriber's pending events are canceled when their incident is resolved.
    EventCancelledByResolve,
    /// A resolve is applied even though its alert source has reported a later problem.
    OutdatedResolveApplies,
    /// A trigger opens an incident even though its alert source has reported that the problem is over.
    OutdatedTriggerOpens,
    /// A resolve from a client's queue closes an alert that has been triggered since.
    LateResolveApplies,
    /// A user on time off is paged even though colleagues are available.
    TimeOffIgnored,
    /// Every server start extends the deadlines of all heartbeats.
    RestartExtendsHeartbeats,
    /// A client gets its response before the event is in the outage buffer.
    BufferAnswersEarly,
    /// A replayed batch whose outcome is unknown is treated as stored.
    ReplayAssumedStored,
    /// A buffered batch is replayed even though an earlier append that timed out had already stored it.
    UnconfirmedAppendReplayed,
    /// Replayed events are stamped with the time of the replay.
    ReplayRestamps,
    /// One routing key can fill the outage buffer.
    BufferWithoutShares,
    /// A replayed resolve is ordered by the servers' clocks, without a tolerance.
    ReplayedResolveTrustsClocks,
    /// A server keeps no local copy of the configuration.
    ConfigurationNotSaved,
    /// What a server does during an outage is not saved on its disk.
    OutageChangesNotSaved,
    /// During an outage, a server fires no timers.
    OutageTimersStopped,
    /// During an outage, every server pages, even if it can reach the others.
    EveryServerPages,
    /// When a partition ends, both sides keep paging until one of them gives way.
    HandoverSkipped,
    /// A server that returns during a later outage does not learn what the database stored while it was cut off.
    MissedIncidentsNotShared,
    /// Such a server keeps the incidents that have been archived meanwhile.
    ArchivedIncidentsKept,
    /// A server that is cut off alone does not use a peer's database connection.
    RelayUnused,
    /// During an outage, a server does not fetch what its peers have done.
    PeerChangesIgnored,
    /// During an outage, all servers use the same incident numbers.
    NumbersNotReserved,
    /// The stages resume after an outage without what happened during it.
    OutageNotMerged,
    /// A merge drops the notifications that are not sent yet.
    PagesNotTransferred,
    /// A command that was decided during an outage is decided again if it is retried.
    CommandResultsNotMerged,
    /// A merge prefers the higher escalation level to an acknowledgment.
    MergeIgnoresActions,
    /// A resolve from an outage also closes an alert that has triggered since.
    MergedResolveIgnoresTriggers,
    /// Triggers that were processed during an outage are processed again by the replay.
    ReplayIgnoresMerge,
    /// An event that overtook the backlog is decided again when a process rereads its entry.
    OvertakingForgotten,
    /// A decision processes all work that is due, with no limit.
    BudgetIgnored,
    /// An incident whose escalation reached nobody is never paged again.
    UnreachedAbandoned,
    /// A page waits for a failing provider, instead of moving on to the next contact method or level.
    FailingProviderAwaited,
    /// A paused incident stays paused when its alert repeats with an event that would page sooner.
    RepeatKeepsPause,
    /// A held incident that is merged into another one waits for the target's longer hold.
    MergeKeepsLongerHold,
    /// The auto-resolve timeout includes the time that an incident was held.
    AutoResolveCountsHold,
    /// Truncated slots are not sealed, so an append to one of them is reported as successful.
    NoSealOnTruncation,
    /// An intake accepts input as fast as the store can write it, no matter how far behind the stages are.
    BacklogWithoutBound,
    /// Requests are hedged even when the whole store is slow, not just a single request.
    HedgeWhenAllIsSlow,
    /// A retried append on PostgreSQL finds its entry already written, and returns without waiting for the standby.
    SettledWithoutFence,
    /// A read on PostgreSQL does not wait for the standby.
    ReadWithoutFence,
    /// A commit on PostgreSQL is treated as successful even though the server warned that it was not replicated.
    WarningIgnored,
    /// A contact method receives sign-in codes even though it was added with a restricted token.
    AnyTokenAddsSignInMethod,
}

/// Whether this build includes the mutants.
pub const ENABLED: bool = cfg!(any(feature = "mutants", debug_assertions));

#[cfg(any(feature = "mutants", debug_assertions))]
mod current {
    use std::cell::Cell;

    use super::Mutant;

    thread_local! {
        static CURRENT: Cell<Option<Mutant>> = const { Cell::new(None) };
    }

    /// Enables a mutant on this thread. Pass `None` to disable it.
    pub fn set(mutant: Option<Mutant>) {
        CURRENT.set(mutant);
    }

    /// Whether `mutant` is enabled on this thread.
    pub fn is(mutant: Mutant) -> bool {
        CURRENT.get() == Some(mutant)
    }
}

#[cfg(any(feature = "mutants", debug_assertions))]
pub use current::{is, set};

/// Does nothing in this build.
#[cfg(not(any(feature = "mutants", debug_assertions)))]
pub fn set(_: Option<Mutant>) {}

/// Always false in this build.
#[cfg(not(any(feature = "mutants", debug_assertions)))]
#[inline(always)]
#[expect(clippy::inline_always, reason = "so that nothing of it is left")]
pub const fn is(_: Mutant) -> bool {
    false
}
