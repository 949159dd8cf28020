//! Processes that share one journal: which one is active, how a standby takes over, and what an idle system does.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use pd_base::clock::{SharedClock, VirtualClock};
use pd_kit::memory::journal::{Fault, NoFaults, Op, OpKind};
use pd_pipeline::stage::{NoCrashMarker, PeerSettings, Replica, Settings, Sharing, WorkKind};
use pd_store::journal::{JournalName, JournalStore as _, SEGMENT_SLOTS, Seq};
use tokio::sync::watch;

use super::counting_stage::CountingStage;
use super::fixture::{Fixture, PRODUCER, Running, eager_settings, is_own_append};

/// Maximum time for another process to take over.
pub(super) const TAKEOVER: Duration = Duration::from_secs(7);

const PROCESSES: [u32; 3] = [1, 2, 3];

pub(super) fn shared_settings(peers: PeerSettings) -> Settings {
    Settings { sharing: Sharing::Shared(peers), ..eager_settings() }
}

/// Starts the counting stage in the given process, which shares the journal with other processes.
async fn run(fixture: &Fixture, process: u32) -> Running<CountingStage> {
    fixture
        .run_with(process, shared_settings(PeerSettings::default()), || Box::new(NoCrashMarker))
        .await
        .unwrap()
}

async fn run_three(fixture: &Fixture) -> BTreeMap<u32, Running<CountingStage>> {
    let mut all = BTreeMap::new();
    for process in PROCESSES {
        all.insert(process, run(fixture, process).await);
    }
    all
}

fn appends(all: &BTreeMap<u32, Running<CountingStage>>) -> Vec<u64> {
    all.values().map(Running::appends).collect()
}

/// Feeds one line every `pause` until `span` has elapsed.
async fn feed_for(fixture: &Fixture, names: &mut Vec<String>, span: Duration, pause: Duration) {
    let until = fixture.clock.monotonic() + span;
    while fixture.clock.monotonic() < until {
        let name = format!("event {}", names.len());
        fixture.feed(&[&name]).await;
        names.push(name);
        fixture.clock.sleep(pause).await;
    }
}

async fn wait_until_counted(fixture: &Fixture, running: &Running<CountingStage>, names: &[String]) {
    fixture.wait_until("all inputs are counted", || running.counted() == names.len()).await;
}

/// Returns the active process, and asserts that there is exactly one.
fn worker(all: &BTreeMap<u32, Running<CountingStage>>) -> u32 {
    let consumes = |running: &Running<CountingStage>| {
        let works_on = running.handle.status.borrow().works_on.clone().unwrap();
        works_on.contains(&WorkKind::Consuming)
    };
    let workers: Vec<_> =
        all.iter().filter(|(_, running)| consumes(running)).map(|(process, _)| *process).collect();
    assert_eq!(workers.len(), 1, "{workers:?} work");
    workers[0]
}

/// Simulates frozen processes by making their store operations hang for a while.
#[derive(Clone)]
pub(super) struct FrozenProcesses {
    clock: SharedClock,
    until: Arc<Mutex<BTreeMap<u32, Duration>>>,
}

impl FrozenProcesses {
    pub(super) fn new(fixture: &Fixture) -> Self {
        let frozen = Self { clock: Arc::clone(&fixture.clock), until: Arc::default() };
        let plan = frozen.clone();
        fixture.set_faults(move |op: &Op| plan.fault(op.process));
        frozen
    }

    pub(super) fn freeze(&self, process: u32, span: Duration) {
        self.until.lock().unwrap().insert(process, self.clock.monotonic() + span);
    }

    fn fault(&self, process: u32) -> Fault {
        let until = self.until.lock().unwrap().get(&process).copied().unwrap_or_default();
        match until.saturating_sub(self.clock.monotonic()) {
            Duration::ZERO => Fault::None,
            remaining => Fault::Stall(remaining),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn idle_processes_read_at_constant_rate_without_writing() {
    let fixture = Fixture::new(1, NoFaults);
    let reads = Arc::new(AtomicU64::new(0));
    let writes = Arc::new(AtomicU64::new(0));
    let read_count = Arc::clone(&reads);
    let write_count = Arc::clone(&writes);
    fixture.set_faults(move |op: &Op| {
        if op.process != PRODUCER {
            let counter = if op.kind.writes() { &write_count } else { &read_count };
            counter.fetch_add(1, SeqCst);
        }
        Fault::None
    });
    let all = run_three(&fixture).await;
    fixture.clock.sleep(Duration::from_secs(60)).await;
    let count = || (reads.load(SeqCst), writes.load(SeqCst));
    let before = count();
    fixture.clock.sleep(Duration::from_secs(600)).await;
    let after = count();
    assert_eq!(after.1, 0, "appends: {:?}", appends(&all));
    // Each process reads its own journal five times per second, and each source once per second.
    let per_second = (after.0 - before.0) / 600;
    assert!((15..=19).contains(&per_second), "expected 15 to 19 reads per second, got {per_second}");

    // Once a process becomes active, it reads its sources more often, but nothing else changes.
    fixture.feed(&["event 0"]).await;
    fixture
        .wait_until("every process has counted the input", || {
            all.values().all(|running| running.counted() == 1)
        })
        .await;
    let written = count().1;
    let before = count();
    fixture.clock.sleep(Duration::from_secs(600)).await;
    let after = count();
    assert_eq!((after.1, appends(&all).iter().sum::<u64>()), (written, 1));
    let per_second = (after.0 - before.0) / 600;
    assert!((19..=23).contains(&per_second), "expected 19 to 23 reads per second, got {per_second}");
    for (_, running) in all {
        running.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn standby_reports_backlog_of_active_process() {
    let slow =
        |op: &Op| if is_own_append(op) { Fault::Stall(Duration::from_millis(100)) } else { Fault::None };
    let fixture = Fixture::new(12, slow);
    let one_at_a_time = Settings { batch_max: 1, ..shared_settings(PeerSettings::default()) };
    let active = fixture.run_with(1, one_at_a_time, || Box::new(NoCrashMarker)).await.unwrap();
    let names: Vec<_> = (0..200).map(|n| format!("event {n}")).collect();
    fixture.feed(&names).await;
    fixture.wait_until("processing has begun", || active.counted() > 0).await;
    let standby = run(&fixture, 2).await;
    fixture.clock.sleep(Duration::from_secs(2)).await;

    let oldest_pending = || standby.handle.status.borrow().oldest_pending;
    while active.counted() < names.len() {
        assert!(
            oldest_pending().is_some(),
            "the standby should still report pending inputs after {} events",
            active.counted()
        );
        fixture.clock.sleep(Duration::from_millis(70)).await;
    }
    fixture.clock.sleep(Duration::from_secs(2)).await;
    assert_eq!((oldest_pending(), standby.appends()), (None, 0));
    active.stop().await;
    standby.stop().await;
}

#[tokio::test(start_paused = true)]
async fn standbys_do_not_take_over_from_healthy_process() {
    let fixture = Fixture::new(2, NoFaults);
    let all = run_three(&fixture).await;
    let mut names = Vec::new();
    feed_for(&fixture, &mut names, TAKEOVER, Duration::from_millis(50)).await;
    fixture.wait_until("a process becomes active", || appends(&all).iter().sum::<u64>() > 0).await;
    feed_for(&fixture, &mut names, Duration::from_secs(10), Duration::from_millis(50)).await;
    let working = worker(&all);
    let before = appends(&all);
    // No standby takes over even when inputs are further apart than the stall timeout, because each input is
    // processed before it is overdue.
    feed_for(&fixture, &mut names, Duration::from_secs(120), Duration::from_millis(50)).await;
    feed_for(&fixture, &mut names, Duration::from_secs(600), Duration::from_secs(9)).await;
    let after = appends(&all);
    for (at, process) in PROCESSES.into_iter().enumerate() {
        assert_eq!(process == working, after[at] > before[at], "{working} works: {before:?} {after:?}");
    }
    // Every process sees the active process's appends in well under a second.
    for round in 0..20 {
        feed_for(&fixture, &mut names, Duration::from_millis(1), Duration::from_millis(1)).await;
        let began = fixture.clock.monotonic();
        fixture
            .wait_until("every process has counted the input", || {
                all.values().all(|running| running.counted() == names.len())
            })
            .await;
        let took = fixture.clock.monotonic() - began;
        assert!(took < Duration::from_millis(450), "round {round}: {took:?}");
        fixture.clock.sleep(Duration::from_millis(77)).await;
    }
    for (_, running) in all {
        running.stop().await;
    }
    fixture.assert_each_once(names).await;
}

#[tokio::test(start_paused = true)]
async fn standby_takes_over_from_dead_or_hung_process() {
    for seed in 0..8 {
        let fixture = Fixture::new(seed, NoFaults);
        let frozen = FrozenProcesses::new(&fixture);
        let mut all = run_three(&fixture).await;
        let mut names = Vec::new();
        feed_for(&fixture, &mut names, TAKEOVER, Duration::from_millis(500)).await;
        let first = worker(&all);
        let dies = seed % 2 == 0;
        if dies {
            all.remove(&first).unwrap().kill().await;
        } else {
            frozen.freeze(first, Duration::from_secs(40));
        }
        let fed_before_failure = names.len();
        feed_for(&fixture, &mut names, TAKEOVER, Duration::from_millis(500)).await;
        let seen =
            all.iter().filter(|(process, _)| **process != first).map(|(_, running)| running.counted()).min();
        assert!(seen > Some(fed_before_failure), "seed {seed}: no process took over from {first}");
        // A frozen process resumes with the batch that it decided before the freeze, and finds that another process
        // has already committed those inputs.
        feed_for(&fixture, &mut names, Duration::from_secs(40), Duration::from_millis(500)).await;
        let second = worker(&all);
        assert_ne!(first, second, "seed {seed}");
        for running in all.values() {
            wait_until_counted(&fixture, running, &names).await;
        }
        for (_, running) in all {
            running.stop().await;
        }
        fixture.assert_each_once(names).await;
    }
}

/// On Cassandra, the first append of a takeover can complete the last append of the process that died.
#[tokio::test(start_paused = true)]
async fn late_entry_from_dead_process_does_not_restart_takeover() {
    let fixture = Fixture::new(3, NoFaults);
    let active = run(&fixture, 1).await;
    let mut names = Vec::new();
    feed_for(&fixture, &mut names, TAKEOVER, Duration::from_millis(500)).await;
    let standby = run(&fixture, 2).await;
    feed_for(&fixture, &mut names, TAKEOVER, Duration::from_millis(500)).await;

    let clock = Arc::clone(&fixture.clock);
    let visible_at = clock.monotonic() + Duration::from_secs(4);
    fixture.set_faults(move |op: &Op| {
        let remaining = visible_at.saturating_sub(clock.monotonic());
        match op.process {
            1 if is_own_append(op) => Fault::Late { reported: TAKEOVER, applied: remaining },
            2 if is_own_append(op) => Fault::Stall(remaining + Duration::from_millis(1)),
            _ => Fault::None,
        }
    });
    feed_for(&fixture, &mut names, Duration::from_secs(1), Duration::from_millis(500)).await;
    active.kill().await;

    wait_until_counted(&fixture, &standby, &names).await;
    let delay = fixture.clock.monotonic() - visible_at;
    assert!(delay < Duration::from_millis(500), "the takeover took {delay:?} more");
    standby.stop().await;
    fixture.assert_each_once(names).await;
}

#[tokio::test(start_paused = true)]
async fn racing_processes_neither_lose_nor_duplicate_inputs() {
    for seed in 0..2 {
        let fixture = Fixture::new(seed, NoFaults);
        let frozen = FrozenProcesses::new(&fixture);
        let one = run(&fixture, 1).await;
        let two = run(&fixture, 2).await;
        let mut names = Vec::new();
        // The active process repeatedly hangs for longer than the stall timeout, and resumes after the other
        // process has taken over.
        for round in 0..50 {
            let process = 1 + u32::from(round % 2 == 1);
            frozen.freeze(process, Duration::from_millis(9_000 + 37 * round));
            for _ in 0..20 {
                feed_for(&fixture, &mut names, Duration::from_millis(1), Duration::from_millis(487)).await;
            }
        }
        assert_eq!(names.len(), 1000);
        for running in [&one, &two] {
            wait_until_counted(&fixture, running, &names).await;
        }
        assert!(one.appends() > 50 && two.appends() > 50, "{} and {}", one.appends(), two.appends());
        one.stop().await;
        two.stop().await;
        fixture.assert_each_once(names).await;
    }
}

#[tokio::test(start_paused = true)]
async fn timer_set_by_dead_process_fires_once() {
    let fixture = Fixture::new(4, NoFaults);
    let mut all = run_three(&fixture).await;
    fixture.feed(&["timer 60000"]).await;
    fixture
        .wait_until("the timer is set", || all.values().all(|running| !running.state().timers.is_empty()))
        .await;
    let at = *all[&1].state().timers.get_min().map(|(at, _)| at).unwrap();
    let first = worker(&all);
    all.remove(&first).unwrap().kill().await;
    fixture
        .wait_until("the timer fires", || all.values().all(|running| running.state().timers.is_empty()))
        .await;
    let late = fixture.clock.now().since(at);
    assert!(late > Duration::from_millis(1500) && late < TAKEOVER, "{late:?} late");
    assert_eq!(appends(&all).iter().sum::<u64>(), 1);
    for (_, running) in all {
        running.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn timer_batched_with_input_does_not_delay_next_timer() {
    let fixture = Fixture::new(4, NoFaults);
    let running = run(&fixture, 1).await;
    fixture.feed(&["timer 10000", "timer 30000"]).await;
    fixture.wait_until("both timers are set", || running.state().timers.len() == 2).await;
    let due: Vec<_> = running.state().timers.keys().copied().collect();
    fixture.wait_until("the first timer is due", || fixture.clock.now() > due[0]).await;
    fixture.feed(&["event 0"]).await;
    fixture.wait_until("both timers have fired", || running.state().timers.is_empty()).await;
    let late = fixture.clock.now().since(due[1]);
    assert!(late < Duration::from_millis(100), "{late:?} late");
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn standby_leaves_timers_to_a_working_process_unless_its_clock_is_far_behind() {
    for (seconds_behind, standby_appends) in [(3, 0), (60, 1)] {
        let fixture = Fixture::new(1, NoFaults);
        let (mut env, _) = fixture.process_env(1);
        let behind = Duration::from_secs(seconds_behind);
        env.clock = Arc::new(VirtualClock::new(fixture.clock.now().minus(behind)));
        let settings = shared_settings(PeerSettings::default());
        let active = fixture
            .run_stage(env, || fixture.counting_stage(), settings, || Box::new(NoCrashMarker))
            .await
            .unwrap();
        fixture.feed(&[format!("timer {}", (behind + Duration::from_secs(2)).as_millis())]).await;
        fixture.wait_until("the timer is set", || !active.state().timers.is_empty()).await;
        let standby = run(&fixture, 2).await;

        feed_for(&fixture, &mut Vec::new(), Duration::from_secs(12), Duration::from_millis(500)).await;
        assert!(standby.state().timers.is_empty(), "{seconds_behind} s behind");
        assert_eq!(standby.appends(), standby_appends, "{seconds_behind} s behind");
        active.stop().await;
        standby.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn process_with_clock_skew_takes_over_last() {
    for seed in 0..5 {
        let fixture = Fixture::new(seed, NoFaults);
        let skewed_settings = PeerSettings::new(watch::channel(Duration::ZERO).1, watch::channel(true).1);
        let skewed =
            fixture.run_with(1, shared_settings(skewed_settings), || Box::new(NoCrashMarker)).await.unwrap();
        let accurate = run(&fixture, 2).await;
        fixture.feed(&["event 0"]).await;
        fixture.wait_until("the first input is counted", || skewed.counted() == 1).await;
        assert_eq!((skewed.appends(), accurate.appends()), (0, 1), "seed {seed}");
        // The process with the skewed clock still takes over eventually.
        accurate.kill().await;
        fixture.feed(&["event 1"]).await;
        let began = fixture.clock.monotonic();
        fixture.wait_until("the skewed process counts the second input", || skewed.counted() == 2).await;
        let took = fixture.clock.monotonic() - began;
        assert!(took >= Duration::from_secs(4) && took < TAKEOVER, "seed {seed}: {took:?}");
        skewed.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn slow_appends_extend_stall_timeout() {
    let fixture = Fixture::new(6, NoFaults);
    let slow = PeerSettings::new(watch::channel(Duration::from_secs(1)).1, watch::channel(false).1);
    let max_timeout = slow.stall_timeout_max;
    let running = fixture.run_with(1, shared_settings(slow), || Box::new(NoCrashMarker)).await.unwrap();
    fixture.feed(&["event 0"]).await;
    let began = fixture.clock.monotonic();
    fixture.wait_until("the input is counted", || running.counted() == 1).await;
    assert!(fixture.clock.monotonic() - began >= max_timeout);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn inputs_without_facts_leave_all_processes_on_standby() {
    let fixture = Fixture::new(7, NoFaults);
    let stage = || CountingStage { log: JournalName::notify(), sources: vec![JournalName::incidents()] };
    let mut all = Vec::new();
    for process in PROCESSES {
        let env = fixture.process_env(process).0;
        let settings = shared_settings(PeerSettings::default());
        all.push(fixture.run_stage(env, stage, settings, || Box::new(NoCrashMarker)).await.unwrap());
    }
    // These stages record nothing for source entries that produce no facts, so each stage appears stalled to the
    // other processes.
    let counting = run(&fixture, 4).await;
    let mut names = Vec::new();
    feed_for(&fixture, &mut names, Duration::from_secs(60), Duration::from_secs(7)).await;
    wait_until_counted(&fixture, &counting, &names).await;
    fixture.clock.sleep(Duration::from_secs(60)).await;
    for running in &all {
        let status = running.handle.status.borrow().clone();
        assert_eq!((status.appends, status.works_on.as_deref()), (0, Some([].as_slice())), "{status:?}");
        assert_eq!(status.oldest_pending, None);
    }
    for running in all {
        running.stop().await;
    }
    counting.stop().await;
}

#[tokio::test(start_paused = true)]
async fn process_catches_up_from_snapshot_after_long_freeze() {
    let fixture = Fixture::new(8, NoFaults);
    let frozen = FrozenProcesses::new(&fixture);
    let one = run(&fixture, 1).await;
    let two = run(&fixture, 2).await;
    let mut names = Vec::new();
    feed_for(&fixture, &mut names, TAKEOVER, Duration::from_millis(500)).await;
    frozen.freeze(1, Duration::from_secs(400));
    while names.len() < 4 * usize::try_from(SEGMENT_SLOTS).unwrap() {
        feed_for(&fixture, &mut names, Duration::from_secs(10), Duration::from_millis(200)).await;
    }
    wait_until_counted(&fixture, &two, &names).await;
    let journal = fixture.store.handle(PRODUCER);
    let log = JournalName::incidents();
    super::restored_store::snapshot(&fixture).await;
    let replica = Replica::<CountingStage>::load(&journal, &log).await.unwrap();
    journal.truncate(&log, Seq(replica.next.0 - 1)).await.unwrap();
    journal.truncate(&fixture.intake, Seq(replica.cursors[&fixture.intake].next.0 - 1)).await.unwrap();
    assert!(journal.extent(&log).await.unwrap().first > Seq(SEGMENT_SLOTS), "{replica:?}");
    fixture.wait_until("the frozen process has resumed and caught up", || one.counted() == names.len()).await;
    feed_for(&fixture, &mut names, TAKEOVER, Duration::from_millis(500)).await;
    for running in [&one, &two] {
        wait_until_counted(&fixture, running, &names).await;
    }
    one.stop().await;
    two.stop().await;
}

/// A process's appends fail for a while. It then finds another process's entry in the slot that it was trying to
/// fill, and concludes that the store is working again.
#[tokio::test(start_paused = true)]
async fn blocked_process_recovers_after_peer_appends_the_entry() {
    let fixture = Fixture::new(11, NoFaults);
    let fails = |op: &Op| op.process == 1 && op.kind == OpKind::Append;
    fixture.set_faults(move |op: &Op| if fails(op) { Fault::Unavailable } else { Fault::None });
    let one = fixture.run(1).await;
    let two = fixture.run(2).await;
    fixture.feed(&["event 0"]).await;
    fixture.wait_until("the first process is blocked", || one.handle.status.borrow().blocked.is_some()).await;
    fixture.wait_until("the second process has counted the input", || two.counted() == 1).await;
    fixture.set_faults(NoFaults);
    fixture.wait_until("the first process has caught up", || one.counted() == 1).await;
    assert_eq!((one.appends(), one.handle.status.borrow().blocked.clone()), (0, None));
    one.stop().await;
    two.stop().await;
}

/// While one process is slowly reading a snapshot, other processes replace that snapshot with a newer one and
/// truncate the journal up to the new snapshot.
#[tokio::test(start_paused = true)]
async fn process_switches_to_newer_snapshot_during_slow_load() {
    let fixture = Fixture::new(12, NoFaults);
    let mut names = Vec::new();
    let two = run(&fixture, 2).await;
    let segment = usize::try_from(SEGMENT_SLOTS).unwrap();
    while two.handle.replica.borrow().next.0 < 2 * SEGMENT_SLOTS {
        feed_for(&fixture, &mut names, Duration::from_secs(10), Duration::from_millis(200)).await;
    }
    super::restored_store::snapshot(&fixture).await;
    let slow = |op: &Op| op.process == 1 && op.kind == OpKind::ReadSnapshot && op.at > Seq::FIRST;
    let mut stalls = 1;
    fixture.set_faults(move |op: &Op| {
        if stalls > 0 && slow(op) {
            stalls -= 1;
            return Fault::Stall(Duration::from_secs(600));
        }
        Fault::None
    });
    let replaced = async {
        while names.len() < 4 * segment {
            feed_for(&fixture, &mut names, Duration::from_secs(10), Duration::from_millis(200)).await;
        }
        wait_until_counted(&fixture, &two, &names).await;
        super::restored_store::snapshot(&fixture).await;
        let journal = fixture.store.handle(PRODUCER);
        let log = JournalName::incidents();
        let newest = journal.snapshots(&log).await.unwrap()[0].at;
        journal.drop_snapshots(&log, newest).await.unwrap();
        journal.truncate(&log, Seq(newest.0 - 1)).await.unwrap();
        assert!(fixture.clock.monotonic() < Duration::from_secs(600), "the first process still reads");
    };
    let (one, ()) = tokio::join!(run(&fixture, 1), replaced);
    wait_until_counted(&fixture, &one, &names).await;
    one.stop().await;
    two.stop().await;
}

/// Other processes have consumed and truncated the intake journal. A standby that cannot read the stage's journal
/// cannot see that the inputs were consumed, and must not mistake the truncation for a restored store.
#[tokio::test(start_paused = true)]
async fn standby_waits_while_stage_journal_is_unreadable() {
    let fixture = Fixture::new(10, NoFaults);
    let mut names = Vec::new();
    let two = run(&fixture, 2).await;
    feed_for(&fixture, &mut names, TAKEOVER, Duration::from_millis(500)).await;
    let one = run(&fixture, 1).await;
    wait_until_counted(&fixture, &one, &names).await;
    let own_read =
        |op: &Op| op.process == 1 && op.kind == OpKind::Read && op.journal == Some(JournalName::incidents());
    fixture.set_faults(move |op: &Op| if own_read(op) { Fault::Unavailable } else { Fault::None });
    while names.len() < 2 * usize::try_from(SEGMENT_SLOTS).unwrap() {
        feed_for(&fixture, &mut names, Duration::from_secs(10), Duration::from_millis(100)).await;
    }
    wait_until_counted(&fixture, &two, &names).await;
    let first =
        fixture.store.handle(PRODUCER).truncate(&fixture.intake, Seq(names.len() as u64)).await.unwrap();
    assert!(first >= Seq(SEGMENT_SLOTS));
    fixture.clock.sleep(Duration::from_secs(120)).await;
    assert!(!one.handle.status.borrow().stopped, "{:?}", one.handle.status.borrow());
    fixture.set_faults(NoFaults);
    wait_until_counted(&fixture, &one, &names).await;
    one.stop().await;
    two.stop().await;
}

#[tokio::test(start_paused = true)]
async fn restoring_store_stops_every_process() {
    let fixture = Fixture::new(9, NoFaults);
    let one = run(&fixture, 1).await;
    let two = run(&fixture, 2).await;
    let mut names = Vec::new();
    feed_for(&fixture, &mut names, TAKEOVER, Duration::from_secs(1)).await;
    let backup = fixture.store.copy();
    feed_for(&fixture, &mut names, TAKEOVER, Duration::from_secs(1)).await;
    wait_until_counted(&fixture, &one, &names).await;
    wait_until_counted(&fixture, &two, &names).await;
    fixture.store.restore(&backup);
    for running in [one, two] {
        assert!(matches!(running.stopped().await, pd_pipeline::stage::Error::CursorMismatch { .. }));
    }
}

#[tokio::test(start_paused = true)]
async fn slow_reads_neither_lose_nor_duplicate_inputs() {
    // Every read takes a second, so processes follow the journal slowly, but no input is lost or processed twice.
    let fixture = Fixture::new(10, |op: &Op| match op.kind {
        OpKind::Read => Fault::Stall(Duration::from_secs(1)),
        _ => Fault::None,
    });
    let one = run(&fixture, 1).await;
    let two = run(&fixture, 2).await;
    let mut names = Vec::new();
    feed_for(&fixture, &mut names, Duration::from_secs(100), Duration::from_millis(300)).await;
    wait_until_counted(&fixture, &one, &names).await;
    wait_until_counted(&fixture, &two, &names).await;
    one.stop().await;
    two.stop().await;
    fixture.assert_each_once(names).await;
}

#[tokio::test(start_paused = true)]
async fn hung_read_does_not_delay_takeover_from_dead_process() {
    const HANG: Duration = Duration::from_millis(2_500);
    for seed in 0..10 {
        let fixture = Fixture::new(seed, NoFaults);
        let mut all = run_three(&fixture).await;
        let mut names = Vec::new();
        feed_for(&fixture, &mut names, Duration::from_secs(10), Duration::from_millis(100)).await;
        let working = worker(&all);
        let frozen = FrozenProcesses::new(&fixture);
        all.keys().filter(|process| **process != working).for_each(|process| frozen.freeze(*process, HANG));
        let failed_at = fixture.clock.monotonic();
        feed_for(&fixture, &mut names, Duration::from_millis(200), Duration::from_millis(100)).await;
        all.remove(&working).unwrap().kill().await;
        feed_for(&fixture, &mut names, Duration::from_millis(200), Duration::from_millis(100)).await;

        fixture
            .wait_until("a standby has counted all inputs", || {
                all.values().any(|running| running.counted() == names.len())
            })
            .await;
        let took = fixture.clock.monotonic() - failed_at;
        assert!(took < HANG + Duration::from_secs(1), "seed {seed}: {took:?}");
        for running in all.into_values() {
            running.stop().await;
        }
    }
}
