//! Deliberate bugs, enabled one at a time to prove that the simulation finds them. Builds for release do
//! not have them, unless the feature `mutants` adds them.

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
    /// Cursors are appended in a separate entry, after that of the facts that were decided from the inputs they passed.
    CursorsInSeparateEntry,
    /// Claimed notifications are sent before the claim is durable.
    SendBeforeClaim,
    /// An append whose slot was taken by another entry counts as successful.
    TakenIgnored,
    /// A read of truncated slots counts as "nothing new".
    TruncatedIsNothingNew,
    /// An entry that was seen once and is missing from a later read counts as lost.
    GapIsLoss,
    /// A process that has not checked the journal against its replica for long continues as if it had.
    CursorCheckSkipped,
    /// The digest of a snapshot is not checked when it is loaded.
    SnapshotWithoutDigest,
    /// A door's closed journal is deleted before it was read to its end.
    ClosedWithoutDraining,
    /// A door is removed as soon as its journal of commands is drained.
    RemovedHalfDrained,
    /// A stage's journal is truncated by its snapshots alone, whatever the other stage has read.
    OtherStageForgotten,
    /// A door answers before the append.
    RespondBeforeAppend,
    /// A door repeats an append whose reply was lost with a new entry id.
    RepeatedWithNewId,
    /// Idempotency keys are ignored: a repeated command is executed again.
    IdempotencyForgotten,
    /// Stalled work is never taken over.
    NeverTakesOver,
    /// An acknowledgement does not stop the escalation timer.
    TimerKeptAfterAck,
    /// A stored resolve applies to a trigger of another door by comparing the two clocks without a tolerance.
    NoClockBound,
    /// A resolve applies to a trigger that was certainly accepted after it.
    StaleResolveApplies,
    /// A message of unknown outcome is sent again although the receiver cannot detect duplicates.
    UnknownSentAgain,
    /// A message is sent although the deadline of its claim has passed.
    DeadlineIgnored,
    /// A message is sent without checking the incident again.
    NoRecheckBeforeSend,
    /// Messages are retried however many earlier ones have failed.
    RetryWithoutBudget,
    /// Missed rounds of a job are made up for, one after the other.
    MissedRoundsCaughtUp,
    /// Overdue work counts as stalled.
    OverdueByLateness,
    /// A text counts as written when it is read.
    ReplyDatedWhenRead,
    /// A reply to a certain message is read like any other text.
    ReplyToIgnored,
    /// A message that only informs can be answered.
    InformationalAcceptsReplies,
    /// A text may be about a message that is known not to have arrived.
    UndeliveredAcceptsReplies,
    /// Whoever has got a message may answer it, whatever their role is by then.
    PermissionNotChecked,
    /// A token still acts after a restore.
    TokenOutlivesRestore,
    /// An edit to a schedule also applies to its past.
    PastRewritten,
    /// Escalation continues by position after an edit to the policy.
    LevelByPosition,
    /// An answer that is read again is decided again.
    ReplyDecidedAgain,
    /// An answer that the replica would refuse is confirmed without being stored.
    NoopReplyNotStored,
    /// Only the first of the answers of a poll is stored, and the position moves behind all.
    PositionSkips,
    /// Polling stays with its first owner, also when that has ended.
    PollNeverTakenOver,
    /// Reports are asked for only in the first seconds after a message.
    ReportsNotAwaited,
    /// A report that a message did not arrive is recorded, but its page does not continue.
    FailedDeliveryNotFollowedUp,
    /// An event is forwarded although an earlier one with its key is not recorded as done.
    ForwardOvertakes,
    /// A forwarded event of unknown outcome counts as sent.
    ForwardUnknownIsSent,
    /// An event is sent to a subscriber before the earlier ones of its incident have ended.
    EventsOvertake,
    /// Events that wait for a subscriber are cancelled when their incident is resolved.
    EventCancelledByResolve,
    /// A resolve applies although its sender has reported a later problem.
    OutdatedResolveApplies,
    /// A trigger opens an incident although its sender has reported the end of that problem.
    OutdatedTriggerOpens,
    /// A user who is away is paged although colleagues are there.
    TimeOffIgnored,
    /// Every start of a server extends the deadlines of all heartbeats.
    RestartExtendsHeartbeats,
    /// A client gets its response before the event is in the outage buffer.
    BufferAnswersEarly,
    /// A replayed batch with an unknown result counts as stored.
    ReplayAssumedStored,
    /// A buffered batch is replayed although the append that timed out has stored it.
    UnconfirmedAppendReplayed,
    /// Replayed events get the time of the replay.
    ReplayRestamps,
    /// One routing key can fill the outage buffer.
    BufferWithoutShares,
    /// A replayed resolve is ordered by the servers' clocks, without a tolerance.
    ReplayedResolveTrustsClocks,
    /// A server keeps no local copy of the configuration.
    ConfigurationNotSaved,
    /// An outage page is sent without being recorded first.
    OutagePageNotRecorded,
    /// A restarted server ignores the outage pages that it has recorded.
    OutagePagesForgotten,
    /// Outage pages are sent without a pause between them.
    OutagePagesUncapped,
    /// An event that overtook the backlog is decided again when a process rereads its entry.
    OvertakingForgotten,
    /// A decision takes on all work that is due, however much that is.
    BudgetIgnored,
    /// An incident whose escalation reached nobody is never paged again.
    UnreachedAbandoned,
    /// A page waits for a failing provider, instead of moving on to the next contact method or level.
    FailingProviderAwaited,
    /// Truncated slots are not sealed: an append there is reported as successful.
    NoSealOnTruncation,
    /// A door accepts all that its store accepts, however far behind the stages are.
    BacklogWithoutBound,
    /// Slow requests are hedged even when everything is slow.
    HedgeWhenAllIsSlow,
    /// An append that finds its own entry on PostgreSQL does not wait for the standby.
    SettledWithoutFence,
    /// A read on PostgreSQL does not wait for the standby.
    ReadWithoutFence,
    /// A commit on PostgreSQL counts although the server has warned that it is not replicated.
    WarningIgnored,
    /// A contact method gets sign-in codes although a restricted token added it.
    AnyTokenAddsSignInMethod,
}

/// Whether this build has them.
pub const ENABLED: bool = cfg!(any(feature = "mutants", debug_assertions));

#[cfg(any(feature = "mutants", debug_assertions))]
mod current {
    use std::cell::Cell;

    use super::Mutant;

    thread_local! {
        static CURRENT: Cell<Option<Mutant>> = const { Cell::new(None) };
    }

    /// Enables a bug on this thread; `None` disables it.
    pub fn set(mutant: Option<Mutant>) {
        CURRENT.set(mutant);
    }

    /// Whether the bug is enabled on this thread.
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
