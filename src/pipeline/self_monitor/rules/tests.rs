//! Tests for the rules that open and resolve incidents based on health samples.

use super::*;

const BOUNDS: Bounds = Bounds {
    overdue_after: Duration::from_secs(60),
    provider_failures: 5,
    clock: Duration::from_secs(2),
    margin: 0,
    resolve_after: Duration::from_secs(90),
};

/// Simulates processes that take a health sample every second, and tracks the incidents that they open.
struct Simulation {
    processes: Vec<ProblemTracker>,
    /// When each open alert was last triggered, by dedup key.
    open: BTreeMap<String, Timestamp>,
    history: Vec<String>,
    events: usize,
    now: u64,
}

impl Simulation {
    fn new(processes: usize) -> Self {
        let processes = (0..processes).map(|n| ProblemTracker::new(BOUNDS, &format!("pd-{n}"))).collect();
        Self { processes, open: BTreeMap::new(), history: Vec::new(), events: 0, now: 0 }
    }

    /// Runs for the given number of seconds. `sample` returns the health sample for a process at a given time.
    fn run(&mut self, seconds: u64, sample: impl Fn(usize, u64) -> HealthSample) {
        for _ in 0..seconds {
            self.now += 1;
            let wall = Timestamp::from_millis(i64::try_from(self.now * 1000).unwrap_or_default());
            for (n, rules) in self.processes.iter_mut().enumerate() {
                let open = self.open.clone();
                let last_triggered = |key: &str| open.get(key).copied();
                for action in rules.events_to_send(
                    Duration::from_secs(self.now),
                    wall,
                    &sample(n, self.now),
                    &last_triggered,
                ) {
                    self.events += 1;
                    let key = action.key().to_owned();
                    match action {
                        Action::Trigger { .. } if self.open.insert(key.clone(), wall).is_none() => {
                            self.history.push(format!("{}: {key} opens", self.now));
                        }
                        Action::Resolve { .. } if self.open.remove(&key).is_some() => {
                            self.history.push(format!("{}: {key} is resolved", self.now));
                        }
                        Action::Trigger { .. } | Action::Resolve { .. } => {}
                        Action::Probe => self.history.push(format!("{}: probe", self.now)),
                    }
                }
            }
        }
    }
}

fn behind(seconds: u64) -> HealthSample {
    HealthSample { stages: vec![("incidents", Duration::from_secs(seconds))], ..HealthSample::default() }
}

#[test]
fn stage_lag_keeps_one_incident_open_until_stage_catches_up() {
    let mut sim = Simulation::new(1);
    sim.run(100, |_, _| behind(0));
    sim.run(100, |_, _| behind(60));
    sim.run(300, |_, _| behind(1));
    assert_eq!(sim.history, ["106: pd/late/incidents opens", "286: pd/late/incidents is resolved"]);
}

#[test]
fn stage_lag_counts_from_the_end_of_a_buffered_outage() {
    let mut sim = Simulation::new(1);
    sim.run(200, |_, now| HealthSample { are_stages_frozen: now <= 100, ..behind(now) });
    assert_eq!(sim.history, ["165: pd/late/incidents opens"]);
}

#[test]
fn incident_resolves_after_clock_is_set_back() {
    let mut sim = Simulation::new(1);
    sim.run(100, |_, _| behind(60));
    for triggered_at in sim.open.values_mut() {
        *triggered_at = triggered_at.plus(Duration::from_hours(3));
    }
    sim.run(100, |_, _| behind(0));
    assert_eq!(sim.history, ["6: pd/late/incidents opens", "186: pd/late/incidents is resolved"]);
}

#[test]
fn incident_does_not_flap_near_threshold() {
    let mut sim = Simulation::new(3);
    sim.run(1000, |n, now| behind(if (now / 10 + n as u64).is_multiple_of(2) { 61 } else { 59 }));
    assert_eq!(sim.history, ["6: pd/late/incidents opens"]);
    let mut sim = Simulation::new(1);
    sim.run(1000, |_, now| behind(if now % 10 < 4 { 61 } else { 0 }));
    assert_eq!(sim.history, Vec::<String>::new(), "brief lag spikes should not open an incident");
}

#[test]
fn shared_incident_resolves_after_reporting_process_dies() {
    let mut sim = Simulation::new(5);
    sim.run(300, |_, _| behind(70));
    assert_eq!(sim.history.len(), 1);
    assert!(sim.events <= 15, "{}", sim.events);
    // One process still sees the problem, so the others do not resolve the incident.
    sim.run(300, |n, _| behind(if n == 2 { 70 } else { 0 }));
    assert_eq!(sim.history.len(), 1);
    // The process that still sees the problem dies.
    sim.processes.remove(2);
    sim.run(300, |_, _| behind(0));
    assert_eq!(sim.history.len(), 2, "{:?}", sim.history);
    assert!(sim.history[1].ends_with("is resolved"));
}

#[test]
fn provider_incident_stays_open_until_deliveries_succeed() {
    let provider = |accepted, failed| HealthSample {
        providers: vec![(Channel::Email, accepted, failed)],
        ..HealthSample::default()
    };
    let mut sim = Simulation::new(1);
    sim.run(60, |_, now| provider(now, 1000));
    sim.run(60, |_, _| provider(60, 1004));
    assert_eq!(sim.history, Vec::<String>::new());
    sim.run(200, |_, now| provider(60, 1004 + now));
    assert_eq!(sim.history.len(), 1, "{:?}", sim.history);
    sim.run(300, |_, now| provider(60 + now, 1324));
    assert_eq!(sim.history.len(), 2, "{:?}", sim.history);
    // Half of the messages get through, so failures do not outnumber successes.
    sim.run(600, |_, now| provider(680 + (now - 620) / 10, 1324 + (now - 620) / 10));
    assert_eq!(sim.history.len(), 2, "{:?}", sim.history);
}

#[test]
fn manually_resolved_provider_incident_reopens_only_after_a_new_failure() {
    let provider =
        |failed| HealthSample { providers: vec![(Channel::Email, 0, failed)], ..HealthSample::default() };
    let mut sim = Simulation::new(2);
    sim.run(20, |_, now| provider(now.min(8)));
    assert_eq!(sim.history.len(), 1, "{:?}", sim.history);
    sim.open.clear();
    sim.run(120, |_, _| provider(8));
    assert_eq!(sim.history.len(), 1, "{:?}", sim.history);
    sim.run(10, |_, _| provider(9));
    assert_eq!(sim.history.len(), 2, "{:?}", sim.history);
}

#[test]
fn retry_backoff_does_not_count_as_provider_recovery() {
    let provider = |accepted, failed| HealthSample {
        providers: vec![(Channel::Email, accepted, failed)],
        ..HealthSample::default()
    };
    let mut sim = Simulation::new(1);
    sim.run(60, |_, now| provider(0, now));
    sim.run(1800, |_, now| provider(0, 60 + now / 600));
    assert_eq!(sim.history.len(), 1, "{:?}", sim.history);
    sim.processes = Simulation::new(1).processes;
    sim.run(300, |_, _| provider(0, 0));
    assert_eq!(sim.history.len(), 1, "a restart should not add to the history: {:?}", sim.history);
    sim.run(300, |_, _| provider(1, 0));
    assert!(sim.history[1].ends_with("is resolved"), "{:?}", sim.history);
}

#[test]
fn relay_incident_stays_open_until_relay_accepts_email() {
    let sample = |problem: Option<&str>| HealthSample {
        relays: vec![("smtp://mx:25".to_owned(), problem.map(str::to_owned))],
        ..HealthSample::default()
    };
    let mut sim = Simulation::new(2);
    sim.run(10, |_, _| sample(None));
    sim.run(300, |n, _| sample((n == 1).then_some("relay denied; log in")));
    sim.run(200, |_, _| sample(None));
    let history: Vec<_> = sim.history.iter().filter_map(|line| line.split_once(": ")).collect();
    assert_eq!(history[0], ("16", "pd/relay/smtp://mx:25 opens"));
    assert_eq!((history[1].1, history.len()), ("pd/relay/smtp://mx:25 is resolved", 2));
}

#[test]
fn sustained_failure_to_fetch_replies_opens_one_incident() {
    let sample = |problem: Option<&str>| HealthSample {
        reply_problem: problem.map(str::to_owned),
        ..HealthSample::default()
    };
    let mut sim = Simulation::new(2);
    sim.run(60, |_, _| sample(Some("telegram: Bad Gateway")));
    sim.run(10, |_, _| sample(None));
    assert!(sim.history.is_empty(), "{:?}", sim.history);
    sim.run(400, |_, _| sample(Some("telegram: Conflict")));
    sim.run(200, |_, _| sample(None));
    let history: Vec<_> = sim.history.iter().filter_map(|line| Some(line.split_once(": ")?.1)).collect();
    assert_eq!(history, ["pd/replies opens", "pd/replies is resolved"]);
}

#[test]
fn blocked_provider_opens_one_incident() {
    let sample = |problem: Option<&str>| HealthSample {
        blocked_providers: vec![("sms/twilio".to_owned(), problem.map(str::to_owned))],
        ..HealthSample::default()
    };
    let mut sim = Simulation::new(2);
    sim.run(10, |_, _| sample(None));
    sim.run(300, |_, _| sample(Some("no balance; top it up")));
    sim.run(200, |_, _| sample(None));
    let history: Vec<_> = sim.history.iter().filter_map(|line| line.split_once(": ")).collect();
    assert_eq!(history[0], ("16", "pd/blocked/sms/twilio opens"));
    assert_eq!((history[1].1, history.len()), ("pd/blocked/sms/twilio is resolved", 2));
}

#[test]
fn quorum_risk_and_clock_skew_open_separate_incidents() {
    let store = |margin, skew| HealthSample {
        store: StoreHealth { margin: Some(margin), skew: Some(Duration::from_millis(skew)) },
        ..HealthSample::default()
    };
    let mut sim = Simulation::new(2);
    sim.run(60, |_, _| store(1, 100));
    sim.run(60, |n, _| store(0, if n == 1 { 2500 } else { 0 }));
    sim.run(300, |_, _| store(2, 1500));
    sim.run(100, |_, _| store(2, 10));
    let history: Vec<_> =
        sim.history.iter().filter_map(|line| line.split_once(": ")).map(|(_, what)| what).collect();
    let expected = [
        "pd/store-margin opens",
        "pd/clock/pd-1 opens",
        "pd/store-margin is resolved",
        "pd/clock/pd-1 is resolved",
    ];
    assert_eq!(history, expected);
}

#[test]
fn retries_and_probes_are_sent_every_ten_seconds() {
    let mut rules = ProblemTracker::new(BOUNDS, "pd-1");
    let wall = Timestamp::from_millis(0);
    let mut sent_at = Vec::new();
    for second in 0..40 {
        let now = Duration::from_secs(second);
        for action in rules.events_to_send(now, wall, &behind(70), &|_| None) {
            rules.retry_soon(&action, now);
            sent_at.push(second);
        }
    }
    assert_eq!(sent_at, [5, 15, 25, 35]);
    let mut sim = Simulation::new(1);
    sim.run(35, |_, _| HealthSample { failing: Some("read-only".into()), ..HealthSample::default() });
    assert_eq!(sim.history, ["1: probe", "11: probe", "21: probe", "31: probe"]);
}
