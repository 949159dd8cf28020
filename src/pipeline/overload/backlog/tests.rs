//! A door, and stages behind it with a limited speed.

use pd_domain::event::routing_key::RoutingKey;

use super::*;

fn key(n: u8) -> SourceId {
    SourceId::Known(RoutingKey::from_random([n; 16]))
}

/// A door and the stages behind it, in steps of a quarter of a second.
struct Bench {
    backlog: Backlog,
    now: Duration,
    /// Inputs in each entry that the stages have not taken.
    pending: VecDeque<usize>,
    next: u64,
    done: u64,
    /// Capacity that the stages did not need.
    spare: usize,
}

const STEP: Duration = Duration::from_millis(250);

impl Bench {
    fn new() -> Self {
        let backlog = Backlog::new(16 << 10);
        Self { backlog, now: Duration::ZERO, pending: VecDeque::new(), next: 0, done: 0, spare: 0 }
    }

    /// Simulates a quarter of a second in which each sender sends so many inputs, and `worked_off` can be processed.
    /// Returns how many of each sender were accepted.
    fn step(&mut self, sources: &[(u8, usize)], worked_off: usize) -> Vec<usize> {
        self.now += STEP;
        self.spare += worked_off;
        while self.pending.front().is_some_and(|inputs| *inputs <= self.spare) {
            self.spare -= self.pending.pop_front().unwrap_or_default();
            self.done += 1;
        }
        if self.pending.is_empty() {
            self.spare = 0;
        }
        let at = StageProgress { intake: self.done, incidents: self.done, notify: self.done };
        self.backlog.update(self.now, at);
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

    /// Repeats a step for `seconds`. Returns what was accepted per second in the last four.
    fn run(&mut self, seconds: usize, sources: &[(u8, usize)], worked_off: usize) -> Vec<usize> {
        let mut last = vec![0; sources.len()];
        for step in 0..4 * seconds {
            let accepted = self.step(sources, worked_off);
            if step + 16 >= 4 * seconds {
                last.iter_mut().zip(accepted).for_each(|(last, accepted)| *last += accepted);
            }
        }
        last.into_iter().map(|accepted| accepted / 4).collect()
    }

    /// Seconds until everything that waits is processed.
    fn delay(&self, worked_off: usize) -> f64 {
        self.pending.iter().sum::<usize>() as f64 / (4 * worked_off) as f64
    }
}

#[test]
fn what_comes_along_is_never_refused() {
    for (name, each, worked_off) in [("slow", 1, 2), ("quick", 300, 301), ("just", 250, 250)] {
        let mut bench = Bench::new();
        let accepted = bench.run(120, &[(1, each)], worked_off);
        assert_eq!(accepted, [4 * each], "{name}");
    }
}

#[test]
fn more_than_is_worked_off_is_refused_and_what_is_accepted_waits_no_longer_than_it_may() {
    for (each, worked_off) in [(1000, 300), (300, 100), (3000, 1500)] {
        let mut bench = Bench::new();
        // A single sender has two thirds of the space.
        let sources = [(1, each / 2), (2, each / 2)];
        let accepted: usize = bench.run(60, &sources, worked_off).iter().sum();
        assert!(accepted.abs_diff(4 * worked_off) <= worked_off, "{each}: {accepted}");
        let delay = bench.delay(worked_off);
        assert!((8.0..=17.0).contains(&delay), "{each}: {delay}");
        // As soon as less arrives, all of it is accepted, and the backlog is processed.
        let less = worked_off / 2;
        assert_eq!(bench.run(60, &[(1, less)], worked_off), [4 * less], "{each}");
        assert!(bench.delay(worked_off) < 1.0, "{each}: {}", bench.delay(worked_off));
    }
}

#[test]
fn stages_that_are_slow_for_half_a_minute_are_no_reason_to_refuse() {
    let mut bench = Bench::new();
    let sources: Vec<_> = (1..=8).map(|source| (source, 8)).collect();
    assert_eq!(bench.run(60, &sources, 90), [32; 8]);
    assert_eq!(bench.run(30, &sources, 35), [32; 8]);
    assert!(bench.pending.len() > 3_000, "{}", bench.pending.len());
    // If it stays so, no more is accepted than is processed.
    let accepted: usize = bench.run(120, &sources, 35).iter().sum();
    assert!(accepted.abs_diff(140) <= 20, "{accepted}");
    assert!(bench.delay(35) < 17.0, "{}", bench.delay(35));
}

#[test]
fn a_burst_after_a_quiet_time_finds_room() {
    let mut bench = Bench::new();
    bench.run(60, &[(1, 1)], 250);
    let burst = bench.step(&[(1, 5_000), (2, 5_000)], 250);
    assert_eq!(burst, [5_000, 5_000]);
}

#[test]
fn a_loud_sender_does_not_keep_the_others_out() {
    let mut bench = Bench::new();
    bench.run(60, &[(1, 2000), (2, 3)], 300);
    let [loud, quiet] = bench.run(20, &[(1, 2000), (2, 3)], 300)[..] else { unreachable!() };
    assert!(quiet == 12 && loud > 900, "{loud} and {quiet} of 12");
}

#[test]
fn while_nobody_works_it_off_the_door_stays_open_and_what_came_then_is_forgiven() {
    let mut bench = Bench::new();
    bench.run(20, &[(1, 200)], 250);
    // The stages are down for five minutes.
    assert_eq!(bench.run(300, &[(1, 200)], 0), [800]);
    assert!(bench.pending.len() > 100_000 && bench.backlog.entries.len() <= ENTRIES_MAX);
    // They are back, and process the backlog; what arrives meanwhile is accepted.
    assert_eq!(bench.run(600, &[(1, 200)], 250), [800]);
    assert!(bench.backlog.inputs() <= 200, "{}", bench.backlog.inputs());
    // More than that is rejected although old inputs still wait: the backlog would grow.
    let accepted: usize = bench.run(60, &[(1, 1000), (2, 1000)], 250).iter().sum();
    assert!(accepted < 1250, "{accepted}");
}

#[test]
fn who_is_refused_is_told_when_half_of_it_is_done() {
    let mut bench = Bench::new();
    assert_eq!(bench.backlog.seconds_to_halve(), None);
    bench.run(90, &[(1, 500), (2, 500)], 100);
    let half = bench.backlog.seconds_to_halve().unwrap_or_default();
    assert!((6.0..=12.0).contains(&half), "{half}");
    assert!(bench.backlog.fill(bench.now) > 0.7);
}

#[test]
fn normal_traffic_is_accepted_while_the_stages_barely_move_for_half_a_minute() {
    let mut bench = Bench::new();
    let sources: Vec<_> = (1..=32).map(|source| (source, 2)).collect();
    bench.run(60, &sources, 90);
    for _ in 0..30 * 4 {
        assert_eq!(bench.step(&sources, 2), [2; 32], "at {:?}", bench.now);
    }
}

#[test]
fn a_quiet_sender_is_accepted_when_the_limit_drops_below_the_backlog() {
    let mut bench = Bench::new();
    let flood: Vec<_> = (1..=32).map(|source| (source, 20)).collect();
    bench.run(8, &flood, 50);
    assert!(bench.backlog.fill(bench.now) > 1.0, "{}", bench.backlog.fill(bench.now));
    assert_eq!(bench.backlog.check(bench.now, key(1)), Err(QuotaExceeded::Total));
    assert_eq!(bench.backlog.check(bench.now, SourceId::Unknown), Err(QuotaExceeded::Total));
    assert_eq!(bench.step(&[(100, 100)], 0), [QUIET_INPUTS]);
}

#[test]
fn a_flood_of_quiet_senders_is_bounded() {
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
fn a_flood_after_normal_traffic_gets_no_longer_backlog() {
    let mut bench = Bench::new();
    let traffic = |each| (1..=32).map(|source| (source, each)).collect::<Vec<_>>();
    bench.run(60, &traffic(2), 90);
    bench.run(30, &traffic(9), 90);
    assert!(bench.delay(90) < 17.0, "{}", bench.delay(90));
}
