//! A server loses its peers in one database outage, and returns during the next. In between, the others resolve the
//! incidents that it still has as open. Those must not page again, and must not silence their alerts' next triggers.

use std::sync::Arc;
use std::time::Duration;

use pd_domain::command::{CommandResult, IncidentChange, Operation, StatusChange};
use pd_domain::id::IncidentNumber;

use super::check::SentPage;
use super::outages::{respond, send_trigger, set_cut_off};
use super::process;
use super::rng::Rng;
use super::simulation_run::SimulationRun;

// The script, in seconds from the start.
const FIRST_OUTAGE: u64 = 12;
const SNOOZE: u64 = 62;
const LEAVE: u64 = 66;
const RESOLVE: u64 = 82;
const SECOND_OUTAGE: u64 = 150;
const RETURN: u64 = 170;
const RECOVERY: u64 = 245;
const END: u64 = 300;

const ALERTS: usize = 12;

pub(super) async fn run(run: Arc<SimulationRun>) {
    let rng = run.rng.fork();
    let isolated = rng.index(3);
    for index in 0..ALERTS {
        let alert =
            Alert { run: Arc::clone(&run), rng: rng.fork(), isolated, key: format!("recurring-{index}") };
        tokio::spawn(alert.follow_script());
    }
    sleep_until(&run, FIRST_OUTAGE).await;
    set_cut_off(&run, 0..3, true, false);
    for (at, is_database_down) in [(LEAVE, false), (SECOND_OUTAGE, true)] {
        sleep_until(&run, at).await;
        set_cut_off(&run, 0..3, is_database_down, false);
        set_cut_off(&run, isolated..isolated + 1, true, true);
    }
    for at in [RETURN, RETURN + 25] {
        sleep_until(&run, at).await;
        set_cut_off(&run, 0..3, true, false);
        if rng.permille(500) {
            process::crash(&run, isolated);
        }
    }
    sleep_until(&run, RECOVERY).await;
    set_cut_off(&run, 0..3, false, false);
}

async fn sleep_until(run: &SimulationRun, second: u64) {
    run.clock.sleep(Duration::from_secs(second).saturating_sub(run.elapsed())).await;
}

struct Alert {
    run: Arc<SimulationRun>,
    rng: Rng,
    /// The machine that misses the time between the outages.
    isolated: usize,
    key: String,
}

impl Alert {
    async fn follow_script(self) {
        let connected = (self.isolated + 1) % 3;
        self.wait_for(*self.rng.pick(&[FIRST_OUTAGE - 4, FIRST_OUTAGE + 4])).await;
        self.trigger(self.rng.index(3)).await;
        self.wait_for(SNOOZE).await;
        let Some(page) = self.pages_since(0).pop() else { return self.fail("nobody was paged") };
        if self.rng.permille(600) {
            let duration = Duration::from_mins(10);
            self.submit(
                connected,
                &page,
                Operation::Snooze { incidents: vec![page.number], duration, if_open: false },
            )
            .await;
        }
        self.wait_for(RESOLVE).await;
        let resolve =
            IncidentChange { status: Some(StatusChange::Resolved), ..IncidentChange::of(page.number) };
        self.submit(connected, &page, Operation::UpdateIncidents(vec![resolve])).await;
        if self.rng.permille(300) {
            let content = format!("note about {}", self.key);
            self.run.check(|check, _| check.buffers.expect_note(&content, self.run.elapsed()));
            self.submit(
                self.isolated,
                &page,
                Operation::AddNote { incident: page.number, content: content.into() },
            )
            .await;
        }

        match *self.rng.pick(&[None, Some(SECOND_OUTAGE - 10), Some(RETURN - 8), Some(RETURN + 8)]) {
            Some(at) => self.expect_new_pages(at).await,
            None => self.expect_silence(page.number).await,
        }
    }

    async fn expect_new_pages(&self, trigger_at: u64) {
        self.wait_for(trigger_at).await;
        self.trigger(self.rng.index(3)).await;
        sleep_until(&self.run, RECOVERY).await;
        if self.pages_since(RETURN + 5).is_empty() {
            self.fail("its second trigger stopped paging when the server returned");
        }
        self.wait_for(END).await;
        if !self.run.check(|check, _| check.has_open_alert(&self.key)) {
            self.fail("its second trigger was lost to the first resolve");
        }
    }

    async fn expect_silence(&self, number: IncidentNumber) {
        // Look twice, because the server may have only just restarted.
        self.wait_for(RETURN + 10).await;
        let was_open = self.is_open_on_returned_server(number);
        self.wait_for(RETURN + 20).await;
        if was_open && self.is_open_on_returned_server(number) {
            self.fail("the server that returned still shows it as open");
        }
        self.wait_for(END).await;
        if let Some(page) = self.pages_since(RETURN + 5).first() {
            self.fail(&format!("{} was paged at {:?}, long after the resolve", page.to, page.at));
        }
    }

    fn is_open_on_returned_server(&self, number: IncidentNumber) -> bool {
        let incident = self.run.machine(self.isolated, |host| {
            let view = host.process.as_ref()?.stages.as_ref()?.incidents.view();
            view.borrow().incidents.get(&number).cloned()
        });
        incident.is_some_and(|incident| incident.is_open())
    }

    async fn wait_for(&self, second: u64) {
        sleep_until(&self.run, second).await;
        self.run.clock.sleep(self.rng.millis(1, 2_000)).await;
    }

    /// Sends a trigger to this machine, or to the next one that is running.
    async fn trigger(&self, mut machine: usize) {
        let marker = || format!("{}-{:x}", self.key, self.rng.next_u64());
        while !send_trigger(&self.run, machine, &self.key, &marker()).await {
            machine = (machine + 1) % 3;
            self.run.clock.sleep(self.rng.millis(10, 100)).await;
        }
    }

    /// Acts as the recipient of a page.
    async fn submit(&self, machine: usize, page: &SentPage, operation: Operation) {
        let result = respond(&self.run, machine, page, None, operation).await;
        if !matches!(result, Some(Ok(CommandResult::Done(_)))) {
            self.fail(&format!("a response failed: {result:?}"));
        }
    }

    fn pages_since(&self, second: u64) -> Vec<SentPage> {
        let mut pages = self.run.check(|check, _| check.buffers.pages_about(&self.key).to_vec());
        pages.retain(|page| page.at.as_secs() >= second);
        pages
    }

    fn fail(&self, problem: &str) {
        self.run.check(|check, trace| check.fail_all(trace, vec![format!("{}: {problem}", self.key)]));
    }
}
