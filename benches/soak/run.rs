//! Plays the month, one tick at a time.

use std::time::Duration;

use pd_kit::bench::server::resident_anonymous;
use pd_kit::rig::rng::Rng;

use crate::audit::{self, FIRST_PAGE_TICKS_MAX};
use crate::calendar::{self, Calendar, TICKS_PER_DAY, TICKS_PER_HOUR};
use crate::options::Options;
use crate::problem::{self, Problem};
use crate::providers::{Message, Providers};
use crate::report::{Check, Sample};
use crate::server::{Server, poll_quickly};
use crate::team::{HEARTBEAT_KEY, Team};

const PROBLEMS_PER_DAY: usize = 40;
/// A storm lasts for two ticks.
const STORM_PROBLEMS_PER_TICK: usize = 40;
/// Number of problems that begin just before a restart, so that the restart interrupts their pages.
const PROBLEMS_AT_MIDNIGHT: usize = 2;
/// Early in the day, so that a restart at midnight has most of a day's entries to replay.
const PURGE_TICK: u32 = 4 * TICKS_PER_HOUR;
const CHANGE_TICK: u32 = 10 * TICKS_PER_HOUR;
const OUTAGE_TICK: u32 = 21 * TICKS_PER_HOUR;
/// Long enough for an empty retry budget to allow retries again, which takes a minute.
const RECOVERY_SECONDS: u32 = 90;
/// How long the clock is held, in real time, for a page that is due.
const PAGE_WAIT: Duration = Duration::from_secs(2);

pub(crate) struct Run {
    server: Server,
    providers: Providers,
    team: Team,
    rng: Rng,
    problems: Vec<Problem>,
    ticks: u32,
    outage_ends_at_tick: Option<u32>,
}

impl Run {
    pub(crate) fn start(options: &Options) -> Self {
        let providers = Providers::start();
        let server = Server::start(options, &providers);
        let team = Team::set_up(&server);
        let rng = Rng::new(options.seed);
        Self { server, providers, team, rng, problems: Vec::new(), ticks: 0, outage_ends_at_tick: None }
    }

    pub(crate) fn day(&mut self, calendar: Calendar, day: u32) -> Sample {
        for (tick, new_problems) in (0..).zip(self.plan_problems(day)) {
            if tick == PURGE_TICK {
                self.server.run_purge_jobs();
                self.read_pages();
            }
            if tick == CHANGE_TICK {
                self.team.change(calendar::change(day), &self.server, &mut self.rng);
            }
            if tick == OUTAGE_TICK && !calendar::outage(day).is_empty() {
                self.providers.begin_outage(calendar::outage(day));
                self.outage_ends_at_tick = Some(self.ticks + (4 + self.rng.below(3) as u32) * TICKS_PER_HOUR);
            }
            self.tick(new_problems);
        }
        let memory = resident_anonymous(self.server.rig.pid());
        let disk = self.server.disk_use();

        self.begin_problems(PROBLEMS_AT_MIDNIGHT);
        let restart = calendar.restart(day);
        if let Some(restart) = restart {
            self.server.restart(restart);
        }
        self.wait_for_pages();
        // A server that can reach nobody does not report itself as ready.
        let measures_startup = restart.is_some() && self.providers.is_any_up();
        let startup = measures_startup.then(|| self.server.measure_startup());
        Sample {
            day,
            events: self
                .problems
                .iter()
                .map(|problem| problem.triggers_accepted + problem.resolves_accepted)
                .sum(),
            incidents: self.problems.len(),
            messages: self.providers.delivered(),
            memory,
            disk,
            startup,
            restart,
        }
    }

    /// Gives the remaining problems up to a day to end, and checks what became of all of them.
    pub(crate) fn finish(mut self) -> Vec<Check> {
        for _ in 0..TICKS_PER_DAY {
            if self.problems.iter().all(Problem::is_over) {
                break;
            }
            self.tick(0);
        }
        audit::print_own_incidents(&self.server.rig);
        audit::checks(&self.problems, &self.server.rig)
    }

    /// Returns how many problems begin in each tick of the day.
    fn plan_problems(&mut self, day: u32) -> Vec<usize> {
        let mut counts = vec![0; TICKS_PER_DAY as usize];
        for _ in 0..PROBLEMS_PER_DAY - PROBLEMS_AT_MIDNIGHT {
            counts[self.rng.below(TICKS_PER_DAY.into()) as usize] += 1;
        }
        if calendar::has_storm(day) {
            let start = (CHANGE_TICK + self.rng.below(u64::from(6 * TICKS_PER_HOUR)) as u32) as usize;
            counts[start] += STORM_PROBLEMS_PER_TICK;
            counts[start + 1] += STORM_PROBLEMS_PER_TICK;
        }
        counts
    }

    fn tick(&mut self, new_problems: usize) {
        if self.outage_ends_at_tick == Some(self.ticks) {
            self.recover_from_outage();
        }
        self.ticks += 1;
        self.server.skip_tick();
        if self.ticks.is_multiple_of(TICKS_PER_HOUR) || self.problems.iter().any(Problem::awaits_page) {
            self.ping();
        }
        for problem in &mut self.problems {
            problem.step(&self.server.rig, &self.team, &self.providers, &mut self.rng);
        }
        self.begin_problems(new_problems);
        self.wait_for_pages();
    }

    /// Ends the outage, and plays the time right after it second by second. Retry budgets refill on the monotonic
    /// clock, so with ticks alone, retries would take hours to resume.
    fn recover_from_outage(&mut self) {
        self.providers.end_outage();
        for _ in 0..RECOVERY_SECONDS {
            self.ping();
            self.server.skip_second();
        }
        self.read_pages();
    }

    /// Pings the heartbeat. This also wakes the stages, which would otherwise sleep through the timers that are due.
    fn ping(&self) {
        self.server.rig.rest("POST", &format!("/heartbeat/{HEARTBEAT_KEY}"), None);
    }

    fn begin_problems(&mut self, count: usize) {
        for _ in 0..count {
            self.problems.push(Problem::begin(self.problems.len(), &self.server.rig, &mut self.rng));
        }
    }

    /// Holds the clock until the server has sent what is due. Bundling can delay all but the first message until
    /// the next tick, so this waits for only one.
    fn wait_for_pages(&mut self) {
        let is_due = |problem: &Problem| {
            problem.reached.is_empty()
                && problem.can_be_delivered(&self.providers)
                && problem.unreached_ticks <= FIRST_PAGE_TICKS_MAX
        };
        if self.problems.iter().any(is_due) {
            poll_quickly(PAGE_WAIT, || self.read_pages() > 0);
        }
        loop {
            self.server.settle();
            if self.read_pages() == 0 {
                break;
            }
        }
    }

    /// Notes whom the new pages have reached, and returns their number.
    fn read_pages(&mut self) -> usize {
        let mut messages = self.providers.new_messages();
        messages.retain(Message::is_page);
        for message in &messages {
            let Some(person) = self.team.person_at(&message.address) else { continue };
            let linked_page = message.link_to_omitted_incidents().map(|path| self.server.open_link(path));
            for number in
                [&message.text].into_iter().chain(&linked_page).flat_map(|text| problem::named_in(text))
            {
                let reached = &mut self.problems[number].reached;
                if !reached.contains(&person) {
                    reached.push(person);
                }
            }
        }
        messages.len()
    }
}
