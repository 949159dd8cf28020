//! Simulates whom an event would page, when and how: runs both state machines on a copy of the state and a clock.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use uuid::Uuid;

use crate::decide::{self, EventDryRun, dry_run_event, input};
use crate::event::Event;
use crate::fact::Fact;
use crate::id::{ContactMethodId, IncidentNumber, UserId};
use crate::incident::{Incident, LogEntry, LogEntryKind, NotifyOutcome, PageId};
use crate::notification::page::UserPaged;
use crate::notification::recipient::Recipient;
use crate::notify;
use crate::notify::input::AttemptOutcome;
use crate::state::State;
use crate::user::Channel;

/// How much time after the event is simulated.
pub(crate) const HORIZON: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Maximum number of decisions.
pub const STEPS_MAX: usize = 20_000;
/// Number of messages that each channel can send at a time.
const CAPACITY: usize = 1000;

/// Result of a simulation.
#[derive(Clone, PartialEq, Debug)]
pub struct Simulation {
    /// Result of the event itself, with the state at that moment.
    pub dry_run: EventDryRun,
    /// The state before the event.
    pub before: State,
    /// The state at the end.
    pub after: State,
    /// The incident that the event belongs to; `None`: none.
    pub number: Option<IncidentNumber>,
    /// What would happen after the event, in order.
    pub plan: Vec<SimulatedStep>,
    pub end: SimulationEnd,
}

/// Something that would happen.
#[derive(Clone, PartialEq, Debug)]
pub enum SimulatedStep {
    Entry(LogEntry),
    Message(SimulatedMessage),
}

/// A message that would be sent, or attempted.
#[derive(Clone, PartialEq, Debug)]
pub struct SimulatedMessage {
    pub at: Timestamp,
    pub user: UserId,
    pub channel: Channel,
    pub contact_method: ContactMethodId,
    /// The level, from 1, and its round, from 0. `None`: the last resort, or assigned by hand.
    pub level: Option<(u8, u8)>,
    /// The delay after the page in the user's notification rule; `None`: no rule.
    pub rule: Option<Duration>,
    /// Whether it comes later than its rule says, as earlier messages hold it back.
    pub held_back: bool,
    /// Whether a provider is configured for the channel.
    pub sent: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SimulationEnd {
    /// All levels were paged, and nobody acknowledged.
    Exhausted,
    /// The incident would resolve by itself, or none was opened.
    Over,
    /// Nothing more happens by itself.
    Quiet,
    /// The next step is at this time, which is not simulated.
    Later(Timestamp),
    /// The limit of steps or time was reached.
    LimitReached,
}

/// Too many steps before the event.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("too many steps to simulate: choose an earlier time")]
pub struct TooManySteps;

/// Simulates `event` at its time of acceptance, or at `now` if that is later, provided that nobody acts and messages
/// can be sent by these channels. Until then only its own incident, if it is already open, and maintenance windows
/// continue; all other incidents stay as they are. What earlier messages hold back counts, as `notify` has it.
/// `goes_on` is asked before each step.
///
/// # Errors
/// [`TooManySteps`] before the event, or `goes_on` returned `false`.
pub fn simulate(
    (state, notify): (&State, &notify::state::State),
    event: &Event,
    now: Timestamp,
    channels: &BTreeSet<Channel>,
    goes_on: &dyn Fn() -> bool,
) -> Result<Simulation, TooManySteps> {
    let at = event.accepted_at.max(now);
    let joins = affected_incident(&dry_run_event(state, event, at))
        .filter(|number| state.incidents.contains_key(number));
    let notify = notify::snapshot::without_pages(notify);
    let mut course = Simulator::new((state, &notify), joins, channels, goes_on);
    if course.run(now, at, Vec::new()) == SimulationEnd::LimitReached {
        return Err(TooManySteps);
    }
    let before = course.incidents.clone();
    let rehearsal = dry_run_event(&before, event, at);
    let number = affected_incident(&rehearsal);
    let mut course = Simulator::new((&before, &notify), number, channels, goes_on);
    course.seen =
        number.and_then(|number| before.incidents.get(&number)).map_or(0, |it| it.log_entries_total());
    course.incidents = rehearsal.state.clone();
    course.keep_timers_of(number);
    let end = match number {
        None => SimulationEnd::Over,
        Some(_) => course.run(at, at.plus(HORIZON), rehearsal.facts.clone()),
    };
    let Simulator { incidents: after, plan, .. } = course;
    Ok(Simulation { dry_run: rehearsal, before, after, number, plan, end })
}

/// The incident that an event opens or belongs to.
pub(crate) fn affected_incident(rehearsal: &EventDryRun) -> Option<IncidentNumber> {
    let found = rehearsal.facts.iter().find_map(|fact| match fact {
        Fact::IncidentOpened(opened) => Some(opened.number),
        Fact::AlertAdded { number, .. }
        | Fact::AlertRepeated { number, .. }
        | Fact::IncidentAcknowledged { number, .. }
        | Fact::SnoozeResumed { number, .. }
        | Fact::AlertResolved { number, .. } => Some(*number),
        _ => None,
    });
    found.filter(|number| rehearsal.state.incidents.contains_key(number))
}

/// The level and round of a page, and its plan.
type KnownPage = (Option<(u8, u8)>, Box<UserPaged>);

/// Both state machines during a simulation.
struct Simulator<'a> {
    incidents: State,
    notify: notify::state::State,
    number: Option<IncidentNumber>,
    channels: &'a BTreeSet<Channel>,
    /// Whether there is time for another step.
    should_continue: &'a dyn Fn() -> bool,
    pages: BTreeMap<PageId, KnownPage>,
    /// Notifications that have ended, but are not in the timeline yet.
    ended: VecDeque<SimulatedMessage>,
    /// Number of timeline entries that are in the plan already, or are from before the event.
    seen: u32,
    plan: Vec<SimulatedStep>,
    steps: usize,
}

impl<'a> Simulator<'a> {
    fn new(
        (state, notify): (&State, &notify::state::State),
        number: Option<IncidentNumber>,
        channels: &'a BTreeSet<Channel>,
        goes_on: &'a dyn Fn() -> bool,
    ) -> Self {
        let mut course = Self {
            incidents: state.clone(),
            notify: notify.clone(),
            number,
            channels,
            should_continue: goes_on,
            pages: BTreeMap::new(),
            ended: VecDeque::new(),
            seen: 0,
            plan: Vec::new(),
            steps: 0,
        };
        course.notify.epoch = state.account.as_ref().map_or(0, |account| account.epoch);
        course.keep_timers_of(number);
        course
    }

    /// Keeps only the timers of this incident and of maintenance windows.
    fn keep_timers_of(&mut self, number: Option<IncidentNumber>) {
        self.number = number;
        let timers = self.incidents.timers.iter().filter(|(_, of, _)| Some(*of) == number);
        self.incidents.timers = timers.copied().collect();
        self.incidents.heartbeat_timers.clear();
        self.incidents.shift_timers.clear();
    }

    /// Runs from one decision to the next. `facts` led to the present state, and were not given to the notify stage
    /// yet.
    fn run(&mut self, from: Timestamp, until: Timestamp, facts: Vec<Fact>) -> SimulationEnd {
        let (mut now, mut facts) = (from, facts);
        loop {
            if !self.settle(now, std::mem::take(&mut facts)) {
                return SimulationEnd::LimitReached;
            }
            if let Some(end) = self.ended() {
                return end;
            }
            match self.next().map(|next| next.max(now)) {
                None => return SimulationEnd::Quiet,
                Some(next) if next > until => return SimulationEnd::Later(next),
                Some(next) => now = next,
            }
        }
    }

    fn incident(&self) -> Option<&Arc<Incident>> {
        self.incidents.incidents.get(&self.number?)
    }

    fn ended(&self) -> Option<SimulationEnd> {
        let incident = self.incident()?;
        let quiet = self.notify.notifications.is_empty();
        if !incident.is_open() && quiet {
            return Some(SimulationEnd::Over);
        }
        (incident.escalation.exhausted && quiet).then_some(SimulationEnd::Exhausted)
    }

    fn capacity(&self) -> Vec<(Channel, usize)> {
        Channel::ALL.iter().map(|channel| (*channel, CAPACITY)).collect()
    }

    fn next(&self) -> Option<Timestamp> {
        let sends = self.notify.next_send(&self.capacity());
        [self.incidents.next_due(), self.notify.next_due(), sends].into_iter().flatten().min()
    }

    /// Decides at `now` until neither stage has anything left to do. `false`: the limit was reached before.
    fn settle(&mut self, now: Timestamp, facts: Vec<Fact>) -> bool {
        let (mut facts, mut outcomes) = (facts, Vec::new());
        loop {
            self.steps += 1;
            if self.steps > STEPS_MAX || !(self.should_continue)() {
                return false;
            }
            self.record_timeline(&facts);
            // Objects that subscribe to events get none.
            let about = |fact: &&Fact| {
                !matches!(fact, Fact::UserPaged(page) if page.number.is_none() || page.number != self.number)
                    && !matches!(fact, Fact::EventsPublished { .. })
            };
            let told = facts.iter().filter(about).cloned().map(notify::input::Input::Incidents);
            let mut inputs: Vec<_> = outcomes.into_iter().chain(told).collect();
            inputs.push(self.capacity_input());
            let sent = notify::decide::decide(&self.notify, &inputs, now);
            self.notify = sent.state;
            outcomes = self.outcomes(&sent.facts);
            self.record_ended(&sent.facts);
            let said: Vec<_> = sent.facts.into_iter().map(input::Input::Notify).collect();
            let decided = decide::decide(&self.incidents, &said, now);
            self.incidents = decided.state;
            facts = decided.facts;
            if said.is_empty() && facts.is_empty() {
                return true;
            }
        }
    }

    fn capacity_input(&self) -> notify::input::Input {
        let (process, leaves) = (Uuid::nil(), Arc::default());
        notify::input::Input::Capacity { process, channels: self.capacity(), excluded: leaves }
    }

    /// Outcomes of claims: whatever can be sent is accepted at once.
    fn outcomes(&self, facts: &[notify::Fact]) -> Vec<notify::input::Input> {
        let outcome = |fact: &notify::Fact| {
            let notify::Fact::NotificationsClaimed { ids, process, .. } = fact else { return None };
            let message = self.notify.notifications.get(ids.first()?)?;
            let outcome = if self.channels.contains(&message.contact.channel) {
                AttemptOutcome::sent("")
            } else {
                AttemptOutcome::Permanent { reason: Arc::from("no provider is configured for this channel") }
            };
            Some(notify::input::Input::Outcome { ids: ids.clone(), process: *process, outcome, jitter: 0 })
        };
        facts.iter().filter_map(outcome).collect()
    }

    /// Remembers notifications that have ended.
    fn record_ended(&mut self, facts: &[notify::Fact]) {
        for fact in facts {
            let notify::Fact::NotificationEnded {
                id,
                recipient,
                channel,
                contact_method,
                outcome,
                at,
                informs: false,
                ..
            } = fact
            else {
                continue;
            };
            let Recipient::User(user) = Recipient::of(*recipient, *channel, *contact_method) else {
                continue;
            };
            let page = self.pages.get(&id.page());
            let step = page.and_then(|(_, page)| page.steps.get(usize::try_from(id.n()).ok()?));
            let rule = step.filter(|step| step.rule.is_some());
            self.ended.push_back(SimulatedMessage {
                at: *at,
                user,
                channel: *channel,
                contact_method: *contact_method,
                level: page.and_then(|(level, _)| *level),
                rule: rule.zip(page).map(|(step, (_, page))| step.due.since(page.at)),
                held_back: step.is_some_and(|step| step.due < *at),
                sent: matches!(outcome, NotifyOutcome::Sent { .. }),
            });
        }
    }

    /// Adds new timeline entries to the plan.
    fn record_timeline(&mut self, facts: &[Fact]) {
        let Some(incident) = self.incident().cloned() else { return };
        let escalation = &incident.escalation;
        let by_level = !escalation.by_hand && !escalation.fallback;
        for fact in facts {
            if let Fact::UserPaged(page) = fact {
                let level = by_level.then_some((escalation.level, escalation.round));
                self.pages.insert(page.page, (level, page.clone()));
            }
        }
        for (_, entry) in incident.log_entries().filter(|(index, _)| *index >= self.seen) {
            let message = match &entry.what {
                LogEntryKind::Notified { .. } => self.ended.pop_front(),
                _ => None,
            };
            self.plan
                .push(message.map_or_else(|| SimulatedStep::Entry(entry.clone()), SimulatedStep::Message));
        }
        self.seen = incident.log_entries_total();
    }
}
