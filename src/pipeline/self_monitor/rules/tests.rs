//! Which health samples open and resolve incidents.

use super::*;

const BOUNDS: Bounds = Bounds {
    overdue_after: Duration::from_secs(60),
    provider_failures: 5,
    clock: Duration::from_secs(2),
    margin: 0,
    resolve_after: Duration::from_secs(90),
};

/// Processes that take a health sample each second, and the incidents that they open.
struct Simulation {
    processes: Vec<ProblemTracker>,
    /// Open alerts, by when they were last triggered.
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

    /// Runs for the given number of seconds; `seen` returns each process's samples.
    fn run(&mut self, seconds: u64, seen: impl Fn(usize, u64) -> HealthSample) {
        for _ in 0..seconds {
            self.now += 1;
            let wall = Timestamp::from_millis(i64::try_from(self.now * 1000).unwrap_or_default());
            for (n, rules) in self.processes.iter_mut().enumerate() {
                let open = self.open.clone();
                let look = |key: &str| open.get(key).copied();
                for action in
                    rules.events_to_send(Duration::from_secs(self.now), wall, &seen(n, self.now), &look)
                {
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
fn late_work_opens_one_incident_and_resolves_it() {
    let mut world = Simulation::new(1);
    world.run(100, |_, _| behind(0));
    world.run(100, |_, _| behind(60));
    world.run(300, |_, _| behind(1));
    assert_eq!(world.history, ["106: pd/late/incidents opens", "286: pd/late/incidents is resolved"]);
}

#[test]
fn an_incident_from_a_clock_that_was_ahead_resolves_with_its_problem() {
    let mut world = Simulation::new(1);
    world.run(100, |_, _| behind(60));
    for triggered_at in world.open.values_mut() {
        *triggered_at = triggered_at.plus(Duration::from_hours(3));
    }
    world.run(100, |_, _| behind(0));
    assert_eq!(world.history, ["6: pd/late/incidents opens", "186: pd/late/incidents is resolved"]);
}

#[test]
fn around_the_bound_it_does_not_flap() {
    let mut world = Simulation::new(3);
    world.run(1000, |n, now| behind(if (now / 10 + n as u64).is_multiple_of(2) { 61 } else { 59 }));
    assert_eq!(world.history, ["6: pd/late/incidents opens"]);
    let mut world = Simulation::new(1);
    world.run(1000, |_, now| behind(if now % 10 < 4 { 61 } else { 0 }));
    assert_eq!(world.history, Vec::<String>::new(), "never for long enough");
}

#[test]
fn several_processes_share_an_incident_and_who_died_leaves_none_open() {
    let mut world = Simulation::new(5);
    world.run(300, |_, _| behind(70));
    assert_eq!(world.history.len(), 1);
    assert!(world.events <= 15, "{}", world.events);
    // One still sees it: the others leave it to that one.
    world.run(300, |n, _| behind(if n == 2 { 70 } else { 0 }));
    assert_eq!(world.history.len(), 1);
    // That one dies.
    world.processes.remove(2);
    world.run(300, |_, _| behind(0));
    assert_eq!(world.history.len(), 2, "{:?}", world.history);
    assert!(world.history[1].ends_with("is resolved"));
}

#[test]
fn a_provider_is_bad_after_failures_and_good_after_successes() {
    let provider = |taken, failed| HealthSample {
        providers: vec![(Channel::Email, taken, failed)],
        ..HealthSample::default()
    };
    let mut world = Simulation::new(1);
    world.run(60, |_, now| provider(now, 1000));
    world.run(60, |_, _| provider(60, 1004));
    assert_eq!(world.history, Vec::<String>::new());
    world.run(200, |_, now| provider(60, 1004 + now));
    assert_eq!(world.history.len(), 1, "{:?}", world.history);
    world.run(300, |_, now| provider(60 + now, 1324));
    assert_eq!(world.history.len(), 2, "{:?}", world.history);
    // Half of them get through: no more failures than successes.
    world.run(600, |_, now| provider(680 + (now - 620) / 10, 1324 + (now - 620) / 10));
    assert_eq!(world.history.len(), 2, "{:?}", world.history);
}

#[test]
fn a_provider_has_not_recovered_when_its_retries_only_back_off() {
    let provider = |taken, failed| HealthSample {
        providers: vec![(Channel::Email, taken, failed)],
        ..HealthSample::default()
    };
    let mut world = Simulation::new(1);
    world.run(60, |_, now| provider(0, now));
    world.run(1800, |_, now| provider(0, 60 + now / 600));
    assert_eq!(world.history.len(), 1, "{:?}", world.history);
    world.processes = Simulation::new(1).processes;
    world.run(300, |_, _| provider(0, 0));
    assert_eq!(world.history.len(), 1, "after a restart: {:?}", world.history);
    world.run(300, |_, _| provider(1, 0));
    assert!(world.history[1].ends_with("is resolved"), "{:?}", world.history);
}

#[test]
fn a_relay_that_takes_no_mail_is_told_until_it_does() {
    let sample = |problem: Option<&str>| HealthSample {
        relays: vec![("smtp://mx:25".to_owned(), problem.map(str::to_owned))],
        ..HealthSample::default()
    };
    let mut world = Simulation::new(2);
    world.run(10, |_, _| sample(None));
    world.run(300, |n, _| sample(Some("relay denied; log in").filter(|_| n == 1)));
    world.run(200, |_, _| sample(None));
    let story: Vec<_> = world.history.iter().filter_map(|line| line.split_once(": ")).collect();
    assert_eq!(story[0], ("16", "pd/relay/smtp://mx:25 opens"));
    assert_eq!((story[1].1, story.len()), ("pd/relay/smtp://mx:25 is resolved", 2));
}

#[test]
fn replies_that_cannot_be_fetched_for_minutes_are_one_incident() {
    let sample = |problem: Option<&str>| HealthSample {
        reply_problem: problem.map(str::to_owned),
        ..HealthSample::default()
    };
    let mut world = Simulation::new(2);
    world.run(60, |_, _| sample(Some("telegram: Bad Gateway")));
    world.run(10, |_, _| sample(None));
    assert!(world.history.is_empty(), "{:?}", world.history);
    world.run(400, |_, _| sample(Some("telegram: Conflict")));
    world.run(200, |_, _| sample(None));
    let story: Vec<_> = world.history.iter().filter_map(|line| Some(line.split_once(": ")?.1)).collect();
    assert_eq!(story, ["pd/replies opens", "pd/replies is resolved"]);
}

#[test]
fn a_provider_that_needs_an_administrator_is_one_incident() {
    let sample = |problem: Option<&str>| HealthSample {
        blocked_providers: vec![("sms/twilio".to_owned(), problem.map(str::to_owned))],
        ..HealthSample::default()
    };
    let mut world = Simulation::new(2);
    world.run(10, |_, _| sample(None));
    world.run(300, |_, _| sample(Some("no balance; top it up")));
    world.run(200, |_, _| sample(None));
    let story: Vec<_> = world.history.iter().filter_map(|line| line.split_once(": ")).collect();
    assert_eq!(story[0], ("16", "pd/blocked/sms/twilio opens"));
    assert_eq!((story[1].1, story.len()), ("pd/blocked/sms/twilio is resolved", 2));
}

#[test]
fn margin_and_clock() {
    let store = |margin, skew| HealthSample {
        store: StoreHealth { margin: Some(margin), skew: Some(Duration::from_millis(skew)) },
        ..HealthSample::default()
    };
    let mut world = Simulation::new(2);
    world.run(60, |_, _| store(1, 100));
    world.run(60, |n, _| store(0, if n == 1 { 2500 } else { 0 }));
    world.run(300, |_, _| store(2, 1500));
    world.run(100, |_, _| store(2, 10));
    let story: Vec<_> =
        world.history.iter().filter_map(|line| line.split_once(": ")).map(|(_, what)| what).collect();
    let all = [
        "pd/store-margin opens",
        "pd/clock/pd-1 opens",
        "pd/store-margin is resolved",
        "pd/clock/pd-1 is resolved",
    ];
    assert_eq!(story, all);
}

#[test]
fn what_is_not_taken_is_said_again_and_a_store_that_fails_is_probed() {
    let mut rules = ProblemTracker::new(BOUNDS, "pd-1");
    let wall = Timestamp::from_millis(0);
    let mut said = Vec::new();
    for second in 0..40 {
        let now = Duration::from_secs(second);
        for action in rules.events_to_send(now, wall, &behind(70), &|_| None) {
            rules.retry_soon(&action, now);
            said.push(second);
        }
    }
    assert_eq!(said, [5, 15, 25, 35]);
    let mut world = Simulation::new(1);
    world.run(35, |_, _| HealthSample { failing: Some("read-only".into()), ..HealthSample::default() });
    assert_eq!(world.history, ["1: probe", "11: probe", "21: probe", "31: probe"]);
}
