//! Tests the backlog limit against a simulated intake whose stages have limited throughput.

use pd_domain::event::routing_key::RoutingKey;

use super::*;

fn key(n: u8) -> SourceId {
    SourceId::Known(RoutingKey::from_random([n; 16]))
}

/// Simulates an intake and its downstream stages in 250 ms steps.
struct Bench {
    backlog: Backlog,
    now: Duration,
    /// Number of inputs in each entry that the stages have not yet processed.
    pending: VecDeque<usize>,
    next: u64,
    done: u64,
    /// Processing capacity that the stages have not used yet.
    spare: usize,
}

const STEP: Duration = Duration::from_millis(250);

impl Bench {
    fn new() -> Self {
        let backlog = Backlog::new(16 << 10);
        Self { backlog, now: Duration::ZERO, pending: VecDeque::new(), next: 0, done: 0, spare: 0 }
    }

    /// Simulates one step in which each source sends the given number of inputs and the stages can process
    /// `capacity` inputs. Returns the number of inputs accepted from each source.
    fn step(&mut self, sources: &[(u8, usize)], capacity: usize) -> Vec<usize> {
        self.now += STEP;
        self.spare += capacity;
        while self.pending.front().is_some_and(|inputs| *inputs <= self.spare) {
            self.spare -= self.pending.pop_front().unwrap_or_default();
            self.done += 1;
        }
        if self.pending.is_empty() {
            self.spare = 0;
        }
        let progress = StageProgress { intake: self.done, incidents: self.done, notify: self.done };
        self.backlog.update(self.now, progress);
        let mut accepted = vec![0; sources.len()];
        for round in 0..sources.iter().map(|(_, count)| *count).max().unwrap_or_default() {
            for ((source, count), accepted) in sources.iter().zip(&mut accepted) {
                if round < *count && self.backlog.check(self.now, key(*source)).is_ok() {
                    *accepted += 1;
                    self.backlog.stored(self.now, self.next, std::iter::once(Some(key(*source))));
                    self.pending.push_back(1);
                    self.next += 1;
                }
            }
        }
        accepted
    }

    /// Repeats a step for `seconds`. Returns each source's accepted inputs per second over the last four seconds.
    fn run(&mut self, seconds: usize, sources: &[(u8, usize)], capacity: usize) -> Vec<usize> {
        let mut last = vec![0; sources.len()];
        for step in 0..4 * seconds {
            let accepted = self.step(sources, capacity);
            if step + 16 >= 4 * seconds {
                last.iter_mut().zip(accepted).for_each(|(last, accepted)| *last += accepted);
            }
        }
        last.into_iter().map(|accepted| accepted / 4).collect()
    }

    /// Returns the number of seconds needed to drain the backlog.
    fn delay(&self, capacity: usize) -> f64 {
        self.pending.iter().sum::<usize>() as f64 / (4 * capacity) as f64
    }
}

#[test]
fn load_within_capacity_is_never_rejected() {
    for (name, per_step, capacity) in [
        ("a low load within capacity is accepted", 1, 2),
        ("a high load just below capacity is accepted", 300, 301),
        ("a load exactly at capacity is accepted", 250, 250),
    ] {
        let mut bench = Bench::new();
        let accepted = bench.run(120, &[(1, per_step)], capacity);
        assert_eq!(accepted, [4 * per_step], "{name}");
    }
}

#[test]
fn excess_load_is_rejected_to_keep_delay_bounded() {
    for (per_step, capacity) in [(1000, 300), (300, 100), (3000, 1500)] {
        let mut bench = Bench::new();
        // Two sources are needed, because a single source may fill only two thirds of the backlog.
        let sources = [(1, per_step / 2), (2, per_step / 2)];
        let accepted: usize = bench.run(60, &sources, capacity).iter().sum();
        assert!(accepted.abs_diff(4 * capacity) <= capacity, "{per_step}: {accepted}");
        let delay = bench.delay(capacity);
        assert!((8.0..=17.0).contains(&delay), "{per_step}: {delay}");
        // Once the load drops, every input is accepted and the backlog drains.
        let less = capacity / 2;
        assert_eq!(bench.run(60, &[(1, less)], capacity), [4 * less], "{per_step}");
        assert!(bench.delay(capacity) < 1.0, "{per_step}: {}", bench.delay(capacity));
    }
}

#[test]
fn thirty_second_slowdown_causes_no_rejections() {
    let mut bench = Bench::new();
    let sources: Vec<_> = (1..=8).map(|source| (source, 8)).collect();
    assert_eq!(bench.run(60, &sources, 90), [32; 8]);
    assert_eq!(bench.run(30, &sources, 35), [32; 8]);
    assert!(bench.pending.len() > 3_000, "{}", bench.pending.len());
    // If the slowdown persists, inputs are accepted only as fast as they are processed.
    let accepted: usize = bench.run(120, &sources, 35).iter().sum();
    assert!(accepted.abs_diff(140) <= 20, "{accepted}");
    assert!(bench.delay(35) < 17.0, "{}", bench.delay(35));
}

#[test]
fn burst_after_quiet_period_is_accepted() {
    let mut bench = Bench::new();
    bench.run(60, &[(1, 1)], 250);
    let burst = bench.step(&[(1, 5_000), (2, 5_000)], 250);
    assert_eq!(burst, [5_000, 5_000]);
}

#[test]
fn noisy_source_does_not_starve_others() {
    let mut bench = Bench::new();
    bench.run(60, &[(1, 2000), (2, 3)], 300);
    let [noisy, quiet] = bench.run(20, &[(1, 2000), (2, 3)], 300)[..] else { unreachable!() };
    assert!(
        quiet == 12 && noisy > 900,
        "expected over 900 noisy events and all 12 quiet ones, got {noisy} and {quiet}"
    );
}

#[test]
fn inputs_during_stage_outage_are_accepted_regardless_of_backlog_limit() {
    let mut bench = Bench::new();
    bench.run(20, &[(1, 200)], 250);
    // The stages are down for five minutes.
    assert_eq!(bench.run(300, &[(1, 200)], 0), [800]);
    assert!(bench.pending.len() > 100_000 && bench.backlog.entries.len() <= ENTRIES_MAX);
    // The stages recover and drain the backlog. Inputs that arrive in the meantime are accepted.
    assert_eq!(bench.run(600, &[(1, 200)], 250), [800]);
    assert!(bench.backlog.inputs() <= 200, "{}", bench.backlog.inputs());
    // Load beyond the stages' capacity is still rejected while inputs from the outage are pending, because
    // accepting it would make the backlog grow.
    let accepted: usize = bench.run(60, &[(1, 1000), (2, 1000)], 250).iter().sum();
    assert!(accepted < 1250, "{accepted}");
}

#[test]
fn backlog_estimates_time_to_process_half_of_its_inputs() {
    let mut bench = Bench::new();
    assert_eq!(bench.backlog.seconds_to_halve(), None);
    bench.run(90, &[(1, 500), (2, 500)], 100);
    let half = bench.backlog.seconds_to_halve().unwrap_or_default();
    assert!((6.0..=12.0).contains(&half), "{half}");
    assert!(bench.backlog.fill(bench.now) > 0.7);
}

#[test]
fn normal_traffic_is_accepted_during_thirty_second_near_stall() {
    let mut bench = Bench::new();
    let sources: Vec<_> = (1..=32).map(|source| (source, 2)).collect();
    bench.run(60, &sources, 90);
    for _ in 0..30 * 4 {
        assert_eq!(bench.step(&sources, 2), [2; 32], "at {:?}", bench.now);
    }
}

#[test]
fn low_volume_source_is_accepted_when_backlog_exceeds_limit() {
    let mut bench = Bench::new();
    let flood: Vec<_> = (1..=32).map(|source| (source, 20)).collect();
    bench.run(8, &flood, 50);
    assert!(bench.backlog.fill(bench.now) > 1.0, "{}", bench.backlog.fill(bench.now));
    assert_eq!(bench.backlog.check(bench.now, key(1)), Err(QuotaExceeded::Total));
    assert_eq!(bench.backlog.check(bench.now, SourceId::Unknown), Err(QuotaExceeded::Total));
    assert_eq!(bench.step(&[(100, 100)], 0), [QUIET_INPUTS]);
}

#[test]
fn backlog_stays_bounded_with_many_low_volume_sources() {
    let mut backlog = Backlog::new(1024);
    let mut accepted = 0;
    for number in 0..10_000_u128 {
        let source = SourceId::Known(RoutingKey::from_random(number.to_le_bytes()));
        for _ in 0..QUIET_INPUTS {
            if backlog.check(Duration::ZERO, source).is_err() {
                break;
            }
            backlog.stored(Duration::ZERO, accepted, std::iter::once(Some(source)));
            accepted += 1;
        }
    }
    assert!((1000..=1024).contains(&backlog.inputs()), "{}", backlog.inputs());
}

#[test]
fn flood_after_normal_traffic_gets_no_extra_backlog_allowance() {
    let mut bench = Bench::new();
    let traffic = |per_step| (1..=32).map(|source| (source, per_step)).collect::<Vec<_>>();
    bench.run(60, &traffic(2), 90);
    bench.run(30, &traffic(9), 90);
    assert!(bench.delay(90) < 17.0, "{}", bench.delay(90));
}
