//! Checks the incident invariants: each dedup key has at most one open incident, an acknowledged incident pages no
//! one, and nothing is done twice.

use std::collections::{BTreeMap, BTreeSet};

use pd_domain::event::DedupKey;
use pd_domain::evolve::snapshot;
use pd_domain::fact::Fact;
use pd_domain::id::{IncidentNumber, IntegrationId, UserId};
use pd_domain::incident::opening::Cause;
use pd_domain::incident::{EscalateReason, Incident, PageId, Status};
use pd_domain::state::State;
use uuid::Uuid;

use crate::responders::MANUAL_PAGE_TITLE;

#[derive(Clone, Default)]
pub(super) struct IncidentChecks {
    /// The open incident of each key.
    open: BTreeMap<(IntegrationId, DedupKey), IncidentNumber>,
    decided_commands: BTreeSet<Uuid>,
    paged: BTreeSet<PageId>,
    chosen_last_resort: Option<UserId>,
    /// The state after the previous command, for comparison with the state after the next command. Only commands
    /// change schedules, so other inputs need no comparison.
    after_last_command: Option<State>,
    /// How many times each note was written.
    pub(super) notes: BTreeMap<String, u32>,
    pub(super) pages: u64,
}

impl IncidentChecks {
    /// Checks the state after an entry that may merge a database outage. Each key must again have one open incident,
    /// and the indexes must match the incidents.
    pub(super) fn check_merge(&mut self, state: &State, facts: &[Fact]) -> Option<String> {
        facts.iter().find(|fact| matches!(fact, Fact::IncidentPatched(_)))?;
        self.open.clear();
        for incident in state.incidents.values() {
            for alert in incident.alerts.iter().filter(|alert| alert.is_open()) {
                if let Some(other) =
                    self.open.insert((alert.integration, alert.dedup_key.clone()), incident.number)
                {
                    return Some(format!(
                        "#{other} and #{} are both open for {}",
                        incident.number, alert.dedup_key
                    ));
                }
            }
        }
        (snapshot::restore(snapshot::records(state)) != *state)
            .then(|| "a merge has left a wrong index".to_owned())
    }

    /// Checks a fact against the state before the fact is applied.
    pub(super) fn check_fact(&mut self, state: &State, fact: &Fact) -> Option<String> {
        match fact {
            // Incidents about heartbeats are covered by the heartbeat checks.
            Fact::IncidentOpened(opened) if is_about_heartbeat(&opened.cause) => None,
            Fact::IncidentOpened(opened) if matches!(&opened.cause, Cause::Request { title, .. } if &**title == MANUAL_PAGE_TITLE) => {
                None
            }
            Fact::ManualPageAttempted { number, attempt, at, .. } => match require_open(state, *number) {
                Ok(incident) if incident.status != Status::Triggered => {
                    Some(format!("#{number} repeats although it is acknowledged"))
                }
                Ok(incident) if *attempt > 1 && incident.escalation.next_at.is_none_or(|due| due > *at) => {
                    Some(format!("#{number} repeats before it is due"))
                }
                Ok(_) => (*attempt > 3).then(|| format!("#{number} repeats instead of escalating")),
                Err(error) => Some(error),
            },
            Fact::IncidentOpened(opened) => {
                let Cause::Event { integration, dedup_key, .. } = &opened.cause else {
                    return Some(format!("#{} was opened without an event", opened.number));
                };
                let before = self.open.insert((*integration, dedup_key.clone()), opened.number);
                before.map(|before| {
                    format!("#{} was opened for {dedup_key}, but #{before} is open", opened.number)
                })
            }
            Fact::AlertResolved { number, alert, .. } => {
                let alert = usize::try_from(*alert).unwrap_or(usize::MAX);
                let alert = state.incidents.get(number)?.alerts.get(alert)?;
                self.open.remove(&(alert.integration, alert.dedup_key.clone()));
                None
            }
            Fact::AlertsMoved { from, to, .. } => {
                for number in self.open.values_mut().filter(|number| *number == from) {
                    *number = *to;
                }
                require_open(state, *to).err()
            }
            Fact::IncidentResolved { number, .. } => {
                self.open.retain(|_, open| open != number);
                require_open(state, *number).err()
            }
            Fact::IncidentAcknowledged { number, .. } => require_open(state, *number).err(),
            Fact::LevelEntered { number, level, reason, users, .. } => match require_open(state, *number) {
                Ok(incident) if incident.status == Status::Triggered => {
                    let mut addressees = incident.manual_page_addressees().iter();
                    let omitted =
                        addressees.find(|user| state.users.contains_key(*user) && !users.contains(user))?;
                    (*reason == EscalateReason::Retry)
                        .then(|| format!("#{number} is retried without {omitted}"))
                }
                Ok(_) => Some(format!("#{number} enters level {level} although it is acknowledged")),
                Err(error) => Some(error),
            },
            Fact::UserPaged(page) if page.purpose.asks() => match page
                .number
                .map_or(Err("a page is about no incident".to_owned()), |number| require_open(state, number))
            {
                Ok(incident) if incident.status != Status::Triggered => {
                    Some(format!("somebody is paged about #{} although it is acknowledged", incident.number))
                }
                Ok(_) if !self.paged.insert(page.page) => {
                    Some(format!("page {:?} was created twice", page.page))
                }
                Ok(_) => None,
                Err(error) => Some(error),
            },
            Fact::LastResortChosen { user } => {
                self.chosen_last_resort = Some(*user);
                None
            }
            Fact::FallbackPaged { number, user, .. } => self
                .chosen_last_resort
                .filter(|chosen| chosen != user)
                .map(|chosen| format!("#{number} goes to {user}, but the last resort is {chosen}")),
            Fact::CommandJudged { id, at, .. } => {
                if !self.decided_commands.insert(*id) {
                    return Some(format!("command {id} was decided twice"));
                }
                let before = self.after_last_command.replace(state.clone())?;
                super::shifts::check_past(&before, state, *at)
            }
            Fact::NoteAdded { content, number, .. } => {
                let times = self.notes.entry(content.to_string()).or_default();
                *times += 1;
                (*times > 1).then(|| format!("`{content}` was written {times} times to #{number}"))
            }
            Fact::InputQuarantined { reason, .. } => Some(format!("an input was quarantined: {reason}")),
            _ => None,
        }
    }
}

fn require_open(state: &State, number: IncidentNumber) -> Result<&Incident, String> {
    let incident = state.incidents.get(&number).ok_or_else(|| format!("#{number} does not exist"))?;
    if incident.is_open() { Ok(incident) } else { Err(format!("#{number} is resolved")) }
}

fn is_about_heartbeat(cause: &Cause) -> bool {
    matches!(cause, Cause::Request { incident_key: Some(key), .. } if key.as_str().starts_with("pd/heartbeat/"))
}
