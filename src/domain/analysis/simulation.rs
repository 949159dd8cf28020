//! Simulates who would be paged for an event, when and how. Both state machines run on a copy of the state, with a
//! simulated clock.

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
/// Maximum number of decisions in one simulation.
pub const STEPS_MAX: usize = 20_000;
/// Number of messages that each channel can send at a time.
const CAPACITY: usize = 1000;

/// Result of a simulation.
#[derive(Clone, PartialEq, Debug)]
pub struct Simulation {
    /// The result of the event itself, including the state right after it.
    pub dry_run: EventDryRun,
    /// The state before the event.
    pub before: State,
    /// The state at the end of the simulation.
    pub after: State,
    /// The incident that the event opened or joined, if any.
    pub number: Option<IncidentNumber>,
    /// The steps that would follow the event, in order.
    pub plan: Vec<SimulatedStep>,
    pub end: SimulationEnd,
}

/// One step of the simulated plan: a timeline entry or a message.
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
    /// The 1-based level and 0-based round. `None` for the last resort or a manual assignment.
    pub level: Option<(u8, u8)>,
    /// The delay set by the user's notification rule, or `None` if no rule applies.
    pub rule: Option<Duration>,
    /// Whether earlier messages delay this one beyond the time that its rule specifies.
    pub held_back: bool,
    /// Whether a provider is configured for the channel.
    pub sent: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SimulationEnd {
    /// All levels were paged, and nobody acknowledged.
    Exhausted,
    /// The incident would resolve automatically, or none was opened.
    Over,
    /// Nothing more would happen automatically.
    Quiet,
    /// The next step is due at this time, which is beyond the simulated period.
    Later(Timestamp),
    /// The step limit or the time limit was reached.
    LimitReached,
}

/// The simulation ran out of steps before it reached the time of the event.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("too many steps to simulate: choose an earlier time")]
pub struct TooManySteps;

/// Simulates `event` at the time it was accepted, or at `now` if that is later. Assumes that no user acts and that
/// messages can be sent on `channels`.
///
/// Until the event, only the timers of maintenance windows and of the event's own incident (if already open) run.
/// All other incidents are frozen. Delays caused by earlier messages are taken from `notify`. `should_continue` is
/// called before each step.
///
/// # Errors
/// Returns [`TooManySteps`] if the simulation stops before it reaches the event, either because it hits the step
/// limit or because `should_continue` returns `false`.
pub fn simulate(
    (state, notify): (&State, &notify::state::State),
    event: &Event,
    now: Timestamp,
    channels: &BTreeSet<Channel>,
    should_continue: &dyn Fn() -> bool,
) -> Result<Simulation, TooManySteps> {
    let at = event.accepted_at.max(now);
    let existing = affected_incident(&dry_run_event(state, event, at))
        .filter(|number| state.incidents.contains_key(number));
    let notify = notify::snapshot::without_pages(notify);
    let mut simulator = Simulator::new((state, &notify), existing, channels, should_continue);
    if simulator.run(now, at, Vec::new()) == SimulationEnd::LimitReached {
        return Err(TooManySteps);
    }
    let before = simulator.incidents.clone();
    let dry_run = dry_run_event(&before, event, at);
    let number = affected_incident(&dry_run);
    let mut simulator = Simulator::new((&before, &notify), number, channels, should_continue);
    simulator.seen = number
        .and_then(|number| before.incidents.get(&number))
        .map_or(0, |incident| incident.log_entries_total());
    simulator.incidents = dry_run.state.clone();
    simulator.keep_timers_of(number);
    let end = match number {
        None => SimulationEnd::Over,
        Some(_) => simulator.run(at, at.plus(HORIZON), dry_run.facts.clone()),
    };
    let Simulator { incidents: after, plan, .. } = simulator;
    Ok(Simulation { dry_run, before, after, number, plan, end })
}

/// Returns the incident that an event opened or joined.
pub(crate) fn affected_incident(dry_run: &EventDryRun) -> Option<IncidentNumber> {
    let found = dry_run.facts.iter().find_map(|fact| match fact {
        Fact::IncidentOpened(opened) => Some(opened.number),
        Fact::AlertAdded { number, .. }
        | Fact::AlertRepeated { number, .. }
        | Fact::IncidentAcknowledged { number, .. }
        | Fact::SnoozeResumed { number, .. }
        | Fact::AlertResolved { number, .. } => Some(*number),
        _ => None,
    });
    found.filter(|number| dry_run.state.incidents.contains_key(number))
}

/// A page's level and round, and its notification plan.
type KnownPage = (Option<(u8, u8)>, Box<UserPaged>);

/// Both state machines during a simulation.
struct Simulator<'a> {
    incidents: State,
    notify: notify::state::State,
    number: Option<IncidentNumber>,
    channels: &'a BTreeSet<Channel>,
    /// Returns whether there is time for another step.
    should_continue: &'a dyn Fn() -> bool,
    pages: BTreeMap<PageId, KnownPage>,
    /// Notifications that have finished but are not yet in the timeline.
    ended: VecDeque<SimulatedMessage>,
    /// Number of timeline entries that are already in the plan or predate the event.
    seen: u32,
    plan: Vec<SimulatedStep>,
    steps: usize,
}

impl<'a> Simulator<'a> {
    fn new(
        (state, notify): (&State, &notify::state::State),
        number: Option<IncidentNumber>,
        channels: &'a BTreeSet<Channel>,
        should_continue: &'a dyn Fn() -> bool,
    ) -> Self {
        let mut simulator = Self {
            incidents: state.clone(),
            notify: notify.clone(),
            number,
            channels,
            should_continue,
            pages: BTreeMap::new(),
            ended: VecDeque::new(),
            seen: 0,
            plan: Vec::new(),
            steps: 0,
        };
        simulator.notify.epoch = state.account.as_ref().map_or(0, |account| account.epoch);
        simulator.keep_timers_of(number);
        simulator
    }

    /// Keeps only the timers of this incident and of maintenance windows.
    fn keep_timers_of(&mut self, number: Option<IncidentNumber>) {
        self.number = number;
        let timers = self.incidents.timers.iter().filter(|(_, incident, _)| Some(*incident) == number);
        self.incidents.timers = timers.copied().collect();
        self.incidents.heartbeat_timers.clear();
        self.incidents.shift_timers.clear();
    }

    /// Runs the simulation from `from` to `until`, one decision at a time. `facts` are the facts that led to the
    /// current state and have not yet been passed to the notify stage.
    fn run(&mut self, from: Timestamp, until: Timestamp, facts: Vec<Fact>) -> SimulationEnd {
        let mut now = from;
        let mut facts = facts;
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

    /// Runs both stages at `now` until neither has anything left to do. Returns `false` if the step limit or the
    /// time limit is reached first.
    fn settle(&mut self, now: Timestamp, facts: Vec<Fact>) -> bool {
        let mut facts = facts;
        let mut outcomes = Vec::new();
        loop {
            self.steps += 1;
            if self.steps > STEPS_MAX || !(self.should_continue)() {
                return false;
            }
            self.record_timeline(&facts);
            // Ignore pages about other incidents, and events that are published to subscribers.
            let is_relevant = |fact: &&Fact| {
                !matches!(fact, Fact::UserPaged(page) if page.number.is_none() || page.number != self.number)
                    && !matches!(fact, Fact::EventsPublished { .. })
            };
            let incident_inputs =
                facts.iter().filter(is_relevant).cloned().map(notify::input::Input::Incidents);
            let mut inputs: Vec<_> = outcomes.into_iter().chain(incident_inputs).collect();
            inputs.push(self.capacity_input());
            let sent = notify::decide::decide(&self.notify, &inputs, now);
            self.notify = sent.state;
            outcomes = self.outcomes(&sent.facts);
            self.record_ended(&sent.facts);
            let notify_inputs: Vec<_> = sent.facts.into_iter().map(input::Input::Notify).collect();
            let decided = decide::decide(&self.incidents, &notify_inputs, now);
            self.incidents = decided.state;
            facts = decided.facts;
            if notify_inputs.is_empty() && facts.is_empty() {
                return true;
            }
        }
    }

    fn capacity_input(&self) -> notify::input::Input {
        let process = Uuid::nil();
        let leaves = Arc::default();
        notify::input::Input::Capacity { process, channels: self.capacity(), excluded: leaves }
    }

    /// Returns an outcome for each claim. Every message on a configured channel is accepted immediately.
    fn outcomes(&self, facts: &[notify::Fact]) -> Vec<notify::input::Input> {
        let outcome = |fact: &notify::Fact| {
            let notify::Fact::NotificationsClaimed { ids, process, deadline, .. } = fact else { return None };
            let message = self.notify.notifications.get(ids.first()?)?;
            let outcome = if self.channels.contains(&message.contact.channel) {
                AttemptOutcome::sent("")
            } else {
                AttemptOutcome::Permanent { reason: Arc::from("no provider is configured for this channel") }
            };
            Some(notify::input::Input::Outcome {
                ids: ids.clone(),
                process: *process,
                deadline: *deadline,
                outcome,
                jitter: 0,
            })
        };
        facts.iter().filter_map(outcome).collect()
    }

    /// Records the notifications that have finished.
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
