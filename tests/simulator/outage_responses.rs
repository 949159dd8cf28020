//! One database outage without other faults, in which every page is predictable. Each alert follows a script, and is
//! checked against what the providers received.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_domain::command::{CommandOutput, CommandResult, IncidentChange, Operation, StatusChange};
use pd_domain::id::IncidentNumber;
use pd_domain::user::Channel;

use super::check::SentPage;
use super::outages::{respond, send_trigger, set_cut_off};
use super::process;
use super::rng::Rng;
use super::simulation_run::SimulationRun;

const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// When the `shop` service pages each user by webhook. Webhooks are not bundled, so their times are exact.
const SCHEDULE: [(&str, [u64; 2]); 2] = [("ann", [30, 135]), ("bob", [60, 165])];
/// How late a page may be. Delays add up: `page_after`, a takeover, and the recovery.
const DELAY_MAX: Duration = seconds(25);
/// How early a page may be. A user's webhook is sent early if their email is overdue.
const EARLY_MAX: Duration = seconds(30);
const STOP_WITHIN: Duration = seconds(5);
/// How long servers that could not reach each other need to merge their work.
const MERGE_WITHIN: Duration = seconds(15);
/// How long each alert must stay quiet after an acknowledgment. The acknowledgment times out after 100 s.
const QUIET_FOR: Duration = seconds(90);
const ALERTS: usize = 12;
/// The number of alerts that arrive, or have a page due, just as the servers reconnect.
const ALERTS_AT_RECONNECTION: usize = 10;
/// The number of alerts that are on their way through the stages as the database fails.
const ALERTS_AT_FAILURE: usize = 6;

#[derive(Clone, Copy, Debug)]
struct Outage {
    starts_at: Duration,
    ends_at: Duration,
    /// The number of machines that lose the database.
    cut_off: usize,
    /// Whether those machines cannot reach any other machine either.
    is_partitioned: bool,
    crash: Option<Crash>,
}

/// When one of the servers crashes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Crash {
    WithDatabase,
    DuringOutage,
}

impl Outage {
    /// Each group of servers that can reach each other may page. A server that crashes with the database takes its
    /// last decisions with it.
    fn copies_max(self) -> usize {
        if self.is_partitioned {
            self.cut_off.max(2)
        } else if self.crash == Some(Crash::WithDatabase) {
            2
        } else {
            1
        }
    }
}

pub(super) async fn run(run: Arc<SimulationRun>) {
    let rng = run.rng.fork();
    let (cut_off, is_partitioned, crash) = *rng.pick(&[
        (3, false, None),
        (3, false, Some(Crash::WithDatabase)),
        (3, false, Some(Crash::DuringOutage)),
        (1, false, None),
        (3, true, None),
        (1, true, None),
    ]);
    let starts_at = rng.millis(30_000, 70_000);
    let outage = Outage {
        starts_at,
        ends_at: starts_at + rng.millis(40_000, 170_000),
        cut_off,
        is_partitioned,
        crash,
    };
    run.trace.log("outage", cut_off, || format!("{outage:?}"));
    for index in 0..ALERTS {
        let alert =
            Alert { run: Arc::clone(&run), rng: rng.fork(), outage, key: format!("scripted-{index}") };
        tokio::spawn(alert.follow_script());
    }
    let reconnects_at = outage.ends_at
        - if is_partitioned && rng.permille(500) { rng.millis(0, 4_000) } else { Duration::ZERO };
    for index in 0..ALERTS_AT_RECONNECTION {
        let alert = Alert { run: Arc::clone(&run), rng: rng.fork(), outage, key: format!("single-{index}") };
        let lead = seconds(*rng.pick(&[0, 30]));
        tokio::spawn(alert.trigger_once(reconnects_at - lead + rng.millis(0, 2_000)));
    }
    for index in 0..ALERTS_AT_FAILURE {
        let alert = Alert { run: Arc::clone(&run), rng: rng.fork(), outage, key: format!("early-{index}") };
        let lead = seconds(*rng.pick(&[0, 0, 60])) + rng.millis(0, 600);
        if let Some(at) = starts_at.checked_sub(lead).filter(|at| *at > seconds(5)) {
            tokio::spawn(alert.trigger_before_failure(at));
        }
    }
    run.clock.sleep(outage.starts_at).await;
    set_cut_off(&run, 0..cut_off, true, is_partitioned);
    if crash == Some(Crash::WithDatabase) {
        process::crash(&run, rng.index(3));
    } else if crash == Some(Crash::DuringOutage) {
        run.clock.sleep(rng.millis(15_000, 30_000)).await;
        // What a server does in its last moment is unknown to its peers. The random faults cover that case.
        while run.check(|check, _| check.buffers.last_activity) + seconds(2) > run.elapsed() {
            run.clock.sleep(rng.millis(100, 300)).await;
        }
        process::crash(&run, rng.index(2));
    }
    run.clock.sleep(reconnects_at.saturating_sub(run.elapsed())).await;
    set_cut_off(&run, 0..cut_off, true, false);
    if is_partitioned {
        // Servers do not all notice at the same moment that a partition has ended.
        for machine in 0..cut_off {
            run.machine(machine, |host| host.calls_fail_until = reconnects_at + rng.millis(0, 2_000));
        }
    }
    run.clock.sleep(outage.ends_at.saturating_sub(run.elapsed())).await;
    set_cut_off(&run, 0..cut_off, false, false);
}

struct Alert {
    run: Arc<SimulationRun>,
    rng: Rng,
    outage: Outage,
    key: String,
}

impl Alert {
    async fn follow_script(self) {
        self.run.clock.sleep(self.rng.millis(8_000, 150_000)).await;
        let began = self.run.elapsed();
        self.trigger().await;
        self.run.clock.sleep(self.rng.millis(0, 8_000)).await;
        self.trigger().await;
        let script = self.rng.below(5);
        self.run.clock.sleep(if script == 0 { seconds(200) } else { self.rng.millis(56_000, 120_000) }).await;
        self.check_escalation(began, self.outage.copies_max());
        let Some(mut page) = self.pages().pop() else { return };
        // Links, replies and the CLI all follow a duplicate to the incident that was kept.
        page.number = self.run.check(|check, _| check.kept_incident(page.number));
        let change = |status| {
            Operation::UpdateIncidents(vec![IncidentChange {
                status: Some(status),
                ..IncidentChange::of(page.number)
            }])
        };
        match script {
            1 => self.stop_paging(&page, change(StatusChange::Acknowledged)).await,
            2 => {
                self.stop_paging(
                    &page,
                    Operation::Snooze {
                        incidents: vec![page.number],
                        duration: seconds(600),
                        if_open: false,
                    },
                )
                .await
            }
            3 => self.stop_paging(&page, change(StatusChange::Resolved)).await,
            4 => self.resolve_and_trigger_again(&page, change(StatusChange::Resolved)).await,
            _ => {}
        }
    }

    /// The database may open an incident that the paging server cannot see. Both then show the trigger, but only once.
    async fn trigger_before_failure(self, at: Duration) {
        self.run.clock.sleep(at).await;
        let attempts = self.trigger().await;
        self.run.clock.sleep(seconds(200)).await;
        self.check_escalation(at, self.outage.copies_max());
        let counts = self.run.check(|check, _| check.counted_triggers(&self.key));
        if !counts.iter().max().is_some_and(|count| (1..=attempts).contains(count)) {
            self.fail(format!("{attempts} triggers were sent, but its incidents count {counts:?}"));
        }
    }

    /// Only one server gets this alert, so not even a partition may cause a second page.
    async fn trigger_once(self, at: Duration) {
        self.run.clock.sleep(at).await;
        let attempts = self.trigger().await;
        self.run.clock.sleep(seconds(90)).await;
        self.check_escalation(at, 1);
        let counted: u64 = self.run.check(|check, _| check.counted_triggers(&self.key)).iter().sum();
        if !(1..=attempts).contains(&counted) {
            self.fail(format!("{attempts} triggers were sent, but {counted} are counted"));
        }
    }

    /// Checks that each level has been paged on time, and at most `copies_max` times.
    fn check_escalation(&self, began: Duration, copies_max: usize) {
        let pages = self.pages();
        for (user, offsets) in SCHEDULE {
            let mut received: Vec<_> =
                pages.iter().filter(|page| page.channel == Channel::Webhook && page.to == user).collect();
            for due in offsets.map(|offset| began + seconds(offset)) {
                let on_time =
                    received.extract_if(.., |page| (due - EARLY_MAX..=due + DELAY_MAX).contains(&page.at));
                // A takeover or a merge may repeat a webhook with the ID that its receiver knows, but the end of a
                // partition must not.
                let identity = |page: &SentPage| {
                    if self.outage.is_partitioned {
                        (page.id, Some(page.machine))
                    } else {
                        (page.public_id, None)
                    }
                };
                let count = on_time.map(identity).collect::<BTreeSet<_>>().len();
                if count > copies_max || (count == 0 && self.run.elapsed() > due + DELAY_MAX) {
                    self.fail(format!("{user} got {count} pages for the level that was due at {due:?}"));
                }
            }
            if let Some(extra) = received.first() {
                self.fail(format!("{user} got an unexpected page at {:?}", extra.at));
            }
        }
        let numbers: BTreeSet<IncidentNumber> = pages.iter().map(|page| page.number).collect();
        if numbers.len() > copies_max {
            self.fail(format!("it has the numbers {numbers:?}"));
        }
    }

    async fn stop_paging(&self, page: &SentPage, action: Operation) {
        let content = format!("note about {}", self.key);
        let note = Operation::AddNote { incident: page.number, content: content.as_str().into() };
        let acted_at = self.run.elapsed();
        if !self.submit(page, "note", &note).await || !self.submit(page, "stop", &action).await {
            return;
        }
        self.run.check(|check, _| check.buffers.expect_note(&content, acted_at));
        self.run.clock.sleep((acted_at + QUIET_FOR).saturating_sub(self.run.elapsed())).await;
        let is_excused =
            |later: &SentPage| self.outage.is_partitioned && later.at < self.outage.ends_at + MERGE_WITHIN;
        if let Some(later) =
            self.pages().iter().find(|later| later.at > acted_at + STOP_WITHIN && !is_excused(later))
        {
            self.fail(format!("{} was paged at {:?}, after {action:?} at {acted_at:?}", later.to, later.at));
        }
        // A client whose response was lost retries with the same key.
        self.submit(page, "note", &note).await;
    }

    async fn resolve_and_trigger_again(&self, page: &SentPage, resolve: Operation) {
        self.submit(page, "resolve", &resolve).await;
        self.run.clock.sleep(self.rng.millis(0, 10_000)).await;
        self.trigger().await;
        self.run.clock.sleep((self.run.plan.ends_at - seconds(10)).saturating_sub(self.run.elapsed())).await;
        if !self.run.check(|check, _| check.has_open_alert(&self.key)) {
            self.fail("its trigger was lost to an earlier resolve".to_owned());
        }
    }

    /// Sends a trigger until it is accepted, and returns the number of attempts.
    async fn trigger(&self) -> u64 {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let marker = format!("{}-{:x}", self.key, self.rng.next_u64());
            if send_trigger(&self.run, self.rng.index(3), &self.key, &marker).await {
                return attempts;
            }
            self.run.clock.sleep(self.rng.millis(10, 100)).await;
        }
    }

    /// Acts as the recipient of a page, and returns whether the action was confirmed.
    async fn submit(&self, page: &SentPage, name: &str, operation: &Operation) -> bool {
        let key: Arc<str> = format!("{} {name}", self.key).into();
        loop {
            // During a partition, only the server that sent the page may know its incident.
            let machine = if self.outage.is_partitioned { page.machine } else { self.rng.index(3) };
            let result = respond(&self.run, machine, page, Some(Arc::clone(&key)), operation.clone()).await;
            self.run
                .trace
                .log(&self.key, (name, machine), || format!("{name} through {machine}: {result:?}"));
            match result {
                // The incident may have been merged into its duplicate.
                Some(Ok(CommandResult::Rejected(_) | CommandResult::Done(CommandOutput::Unchanged)))
                    if self.outage.is_partitioned =>
                {
                    return false;
                }
                Some(Ok(CommandResult::Done(_))) => return true,
                Some(failure) => self.fail(format!("`{name}` failed: {failure:?}")),
                None => {}
            }
            self.run.clock.sleep(self.rng.millis(10, 100)).await;
        }
    }

    fn pages(&self) -> Vec<SentPage> {
        self.run.check(|check, _| check.buffers.pages_about(&self.key).to_vec())
    }

    fn fail(&self, problem: String) {
        self.run.check(|check, trace| check.fail_all(trace, vec![format!("{}: {problem}", self.key)]));
    }
}
