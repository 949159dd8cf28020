//! Mutation tests: the simulation must find each deliberate bug in `pd_base::mutants`.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "tests")]

use std::io::Write as _;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::mutants::{self, Mutant};
use pd_simulator::{Mode, run};

/// The modes that simulate the same installation. A bug that is found in one of these modes may also be found in
/// another.
const MODES: [Mode; 3] = [Mode::Safety, Mode::Liveness, Mode::Overload];

/// Number of fallback seeds to try if a bug's recorded seed no longer finds it.
const FALLBACK_SEEDS: u64 = 12;

/// For each deliberate bug, a seed and mode that find it. Run `cargo bench --bench simulation -- --mutants` to
/// search for new seeds.
const FOUND_BY: &[(Mutant, u64, Mode)] = &[
    (Mutant::CursorsInSeparateEntry, 1, Mode::Safety),
    (Mutant::SendBeforeClaim, 1, Mode::Safety),
    (Mutant::TakenIgnored, 1, Mode::Safety),
    (Mutant::TruncatedIsNothingNew, 4, Mode::Safety),
    (Mutant::GapIsLoss, 5, Mode::Liveness),
    (Mutant::SnapshotWithoutDigest, 1, Mode::Safety),
    (Mutant::ClosedWithoutDraining, 1, Mode::Liveness),
    (Mutant::RemovedHalfDrained, 1, Mode::Safety),
    (Mutant::OtherStageForgotten, 28, Mode::Liveness),
    (Mutant::RespondBeforeAppend, 1, Mode::Safety),
    (Mutant::RepeatedWithNewId, 11, Mode::Liveness),
    (Mutant::IdempotencyForgotten, 3, Mode::Overload),
    (Mutant::NeverTakesOver, 8, Mode::Liveness),
    (Mutant::TimerKeptAfterAck, 1, Mode::Safety),
    (Mutant::NoClockBound, 2, Mode::Overload),
    (Mutant::StaleResolveApplies, 838, Mode::Safety),
    (Mutant::UnknownSentAgain, 3, Mode::Overload),
    (Mutant::DeadlineIgnored, 4, Mode::Upgrade),
    (Mutant::NoRecheckBeforeSend, 1, Mode::Overload),
    (Mutant::RetryWithoutBudget, 10, Mode::Overload),
    (Mutant::MissedRoundsCaughtUp, 1, Mode::Overload),
    (Mutant::OverdueByLateness, 3, Mode::Overload),
    (Mutant::ReplyDatedWhenRead, 2, Mode::Replies),
    (Mutant::ReplyToIgnored, 2, Mode::Replies),
    (Mutant::InformationalAcceptsReplies, 1, Mode::Replies),
    (Mutant::UndeliveredAcceptsReplies, 4, Mode::Replies),
    (Mutant::PermissionNotChecked, 3, Mode::Replies),
    (Mutant::TokenOutlivesRestore, 3, Mode::Replies),
    (Mutant::PastRewritten, 1, Mode::Sources),
    (Mutant::LevelByPosition, 6, Mode::Sources),
    (Mutant::ReplyDecidedAgain, 2, Mode::Replies),
    (Mutant::NoopReplyNotStored, 2, Mode::Replies),
    (Mutant::PositionSkips, 2, Mode::Replies),
    (Mutant::PollNeverTakenOver, 2, Mode::Replies),
    (Mutant::ReportsNotAwaited, 1, Mode::Replies),
    (Mutant::FailedDeliveryNotFollowedUp, 2, Mode::Replies),
    (Mutant::ForwardOvertakes, 1, Mode::Replies),
    (Mutant::ForwardUnknownIsSent, 4, Mode::Replies),
    (Mutant::EventsOvertake, 4, Mode::Replies),
    (Mutant::EventCancelledByResolve, 4, Mode::Replies),
    (Mutant::OutdatedResolveApplies, 2, Mode::Sources),
    (Mutant::OutdatedTriggerOpens, 2, Mode::Sources),
    (Mutant::LateResolveApplies, 1, Mode::Sources),
    (Mutant::TimeOffIgnored, 1, Mode::Sources),
    (Mutant::RestartExtendsHeartbeats, 1, Mode::Sources),
    (Mutant::BufferAnswersEarly, 1, Mode::Outage),
    (Mutant::ReplayAssumedStored, 9, Mode::Outage),
    (Mutant::UnconfirmedAppendReplayed, 1, Mode::Outage),
    (Mutant::ReplayRestamps, 1, Mode::Outage),
    (Mutant::BufferWithoutShares, 7, Mode::Outage),
    (Mutant::ReplayedResolveTrustsClocks, 444, Mode::Outage),
    (Mutant::ConfigurationNotSaved, 34, Mode::Outage),
    (Mutant::OutageChangesNotSaved, 31, Mode::Outage),
    (Mutant::OutageTimersStopped, 8, Mode::Outage),
    (Mutant::EveryServerPages, 23, Mode::Outage),
    (Mutant::HandoverSkipped, 368, Mode::Outage),
    (Mutant::MissedIncidentsNotShared, 11, Mode::Outage),
    (Mutant::ArchivedIncidentsKept, 51, Mode::Outage),
    (Mutant::ReplayIgnoresMerge, 1, Mode::Outage),
    (Mutant::RelayUnused, 16, Mode::Outage),
    (Mutant::PeerChangesIgnored, 11, Mode::Outage),
    (Mutant::NumbersNotReserved, 2, Mode::Outage),
    (Mutant::OutageNotMerged, 1, Mode::Outage),
    (Mutant::PagesNotTransferred, 3, Mode::Outage),
    (Mutant::CommandResultsNotMerged, 1, Mode::Outage),
    (Mutant::MergeIgnoresActions, 48, Mode::Outage),
    (Mutant::MergedResolveIgnoresTriggers, 11, Mode::Outage),
    (Mutant::OvertakingForgotten, 1, Mode::Overload),
    (Mutant::BudgetIgnored, 3, Mode::Providers),
    (Mutant::UnreachedAbandoned, 8, Mode::Providers),
    (Mutant::FailingProviderAwaited, 3, Mode::Providers),
    (Mutant::RepeatKeepsPause, 1, Mode::Holds),
    (Mutant::MergeKeepsLongerHold, 1, Mode::Holds),
    (Mutant::AutoResolveCountsHold, 1, Mode::Holds),
];

/// Bugs that are found by unit tests instead of the simulation. The simulation misses them for one of three
/// reasons: the bug is in a journal store implementation, which the simulation replaces; it takes more events than
/// the simulation sends; or it almost never has an effect in a simulated run.
const FOUND_BY_UNIT_TESTS: &[Mutant] = &[
    Mutant::CursorCheckSkipped,
    Mutant::NoSealOnTruncation,
    Mutant::BacklogWithoutBound,
    Mutant::HedgeWhenAllIsSlow,
    Mutant::SettledWithoutFence,
    Mutant::ReadWithoutFence,
    Mutant::WarningIgnored,
    Mutant::AnyTokenAddsSignInMethod,
];

fn is_found(mutant: Mutant, seed: u64, mode: Mode) -> bool {
    let clock = SystemClock::new();
    let report = run(seed, mode, false);
    // This line is shown with `--nocapture`, and helps identify slow seeds that are worth replacing.
    println!("{mutant:?}, seed {seed}, {mode:?}: {:.1?}, {:?}", clock.monotonic(), report.failures.first());
    !report.failures.is_empty()
}

#[test]
fn simulation_detects_deliberately_injected_bugs() {
    let mut listed: Vec<_> =
        FOUND_BY.iter().map(|(mutant, ..)| *mutant).chain(FOUND_BY_UNIT_TESTS.iter().copied()).collect();
    listed.sort();
    assert_eq!(listed, Mutant::ALL, "each mutant should be listed exactly once");
    let next = AtomicUsize::new(0);
    let missed = Mutex::new(Vec::new());
    let work = || {
        while let Some((mutant, seed, mode)) = FOUND_BY.get(next.fetch_add(1, Ordering::Relaxed)) {
            mutants::set(Some(*mutant));
            let finds = |(seed, mode): &(u64, Mode)| is_found(*mutant, *seed, *mode);
            if !finds(&(*seed, *mode)) {
                // A code change can alter the run that a seed produces. Search for another seed that finds the bug,
                // and print that seed.
                let modes = if MODES.contains(mode) { &MODES } else { std::slice::from_ref(mode) };
                let seeds = 1..FALLBACK_SEEDS * (MODES.len() / modes.len()) as u64;
                match seeds.flat_map(|seed| modes.iter().map(move |mode| (seed, *mode))).find(finds) {
                    // Avoid `println!`, whose output is shown only if the test fails.
                    Some((seed, mode)) => {
                        writeln!(std::io::stderr(), "{mutant:?}: now found by {seed}, {mode:?}").unwrap()
                    }
                    None => missed.lock().unwrap().push(format!("{mutant:?}: {}", mutant.says())),
                }
            }
            mutants::set(None);
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let missed = missed.into_inner().unwrap();
    assert!(missed.is_empty(), "mutants that are no longer detected:\n{}", missed.join("\n"));
}
