//! Applies a calendar's filter to a feed, and turns the selected events into each user's absences.

use std::collections::BTreeMap;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::id::UserId;
use pd_domain::on_call::calendar_filter::{CalendarFilter, Decision, Directory, IgnoreReason, decide};
use pd_domain::on_call::schedule::Calendar;
use pd_domain::on_call::schedule::calendar_absences::{self, USER_ABSENCES_MAX, UserAbsences};
use pd_domain::on_call::schedule::changes::ABSENCES_MAX;
use pd_domain::span::{Span, merge_spans};
use pd_domain::state::State;
use pd_ical::{FileAbsences, FileEvent};
use pd_pipeline::keyring::Keyring;

/// The users that a feed is imported for, and the options for reading it.
#[derive(Clone, Debug)]
pub(super) struct Audience {
    pub(super) users: Vec<UserId>,
    /// `None` if every event applies to every user.
    pub(super) filter: Option<CalendarFilter>,
    /// The time zone of all-day events, or `None` to use each user's own zone.
    pub(super) zone: Option<Zone>,
}

impl Audience {
    pub(super) fn zone_of(&self, state: &State, user: UserId) -> Zone {
        let own = || state.users.get(&user).map(|user| Zone::named_or_utc(&user.time_zone));
        self.zone.clone().or_else(own).unwrap_or_else(Zone::utc)
    }

    pub(super) fn first_zone(&self, state: &State) -> Zone {
        let first = self.users.first().map(|user| self.zone_of(state, *user));
        first.or(self.zone.clone()).unwrap_or_else(Zone::utc)
    }
}

/// A feed with a decision for each event.
#[derive(Debug)]
pub(super) struct Selection {
    pub(super) file: FileAbsences,
    decisions: Vec<Decision>,
    pub(super) names_people: bool,
    /// The number of upcoming events that the default filter would not apply to all users. Only set if the calendar
    /// has no filter.
    pub(super) doubtful_events: Option<usize>,
}

#[derive(Debug, Default)]
pub(super) struct SelectedAbsences {
    /// The absences that apply to all users.
    pub(super) shared: Vec<Span>,
    pub(super) individual: Vec<UserAbsences>,
    /// The start of the first absence that was dropped, if there were too many.
    pub(super) dropped_from: Option<Timestamp>,
}

impl Selection {
    /// # Errors
    /// Returns an error if `text` cannot be parsed as a calendar.
    pub(super) fn read(
        text: &str,
        audience: &Audience,
        state: &State,
        keyring: &Keyring,
        now: Timestamp,
    ) -> Result<Self, String> {
        let mut directory = Directory::default();
        for user in state.users.values() {
            directory.add(user.id, &user.name, &keyring.open(&user.key, &user.email).unwrap_or_default());
        }
        let zone = audience.first_zone(state);
        let content = pd_ical::content(text, &zone, now);
        let filter = audience.filter.clone().unwrap_or_else(CalendarFilter::unfiltered);
        let decisions = decide(&content, &filter, &directory, &audience.users);
        let selected: Vec<bool> =
            decisions.events.iter().map(|decision| !matches!(decision, Decision::Ignored(_))).collect();
        let file = pd_ical::read_selected(text, &zone, now, &selected)?;
        let doubtful_events = audience.filter.is_none().then(|| {
            let automatic = decide(&content, &CalendarFilter::default(), &directory, &audience.users).events;
            let counted = file.events.iter().filter(|event| selected[event.index] && event.problem.is_none());
            let is_doubtful = |event: &&FileEvent| match &automatic[event.index] {
                Decision::Everyone(_) => false,
                Decision::Users(_, users) => users.len() < audience.users.len(),
                Decision::Ignored(_) => true,
            };
            counted.filter(is_doubtful).count()
        });
        Ok(Self { file, decisions: decisions.events, names_people: decisions.names_people, doubtful_events })
    }

    /// Returns the events that have not ended yet.
    pub(super) fn events(&self) -> impl Iterator<Item = (&FileEvent, &Decision)> {
        self.file.events.iter().map(|event| (event, &self.decisions[event.index]))
    }

    /// Counts the events that gave a user time off in `stored` but no longer do in `new`.
    pub(super) fn reassigned_events(
        &self,
        stored: &Calendar,
        new: &SelectedAbsences,
        audience: &Audience,
        state: &State,
    ) -> usize {
        let new = Calendar {
            absences: new.shared.clone(),
            user_absences: new.individual.clone(),
            ..stored.clone()
        };
        let is_reassigned = |(event, decision): &(&FileEvent, &Decision)| {
            // To find out whether an event used to apply to everyone, it is enough to check a single user to whom
            // it no longer applies.
            let witness = match decision {
                Decision::Users(_, users) => stored.users.iter().find(|user| !users.contains(user)),
                Decision::Ignored(IgnoreReason::Canceled | IgnoreReason::Tentative)
                | Decision::Everyone(_) => None,
                Decision::Ignored(_) => stored.users.first(),
            };
            witness.is_some_and(|user| {
                let has =
                    |calendar: &Calendar, span| calendar.absences_of(*user).any(|absence| absence == span);
                event.spans(&audience.zone_of(state, *user)).any(|span| has(stored, span) && !has(&new, span))
            })
        };
        self.events().filter(is_reassigned).count()
    }

    pub(super) fn absences(&self, audience: &Audience, state: &State) -> SelectedAbsences {
        let mut individual = Vec::new();
        let mut for_everyone = Vec::new();
        for (event, decision) in self.events() {
            match decision {
                Decision::Users(_, users) if self.names_people => {
                    individual.extend(users.iter().map(|user| {
                        let absences = event.spans(&audience.zone_of(state, *user)).collect();
                        UserAbsences { users: vec![*user], absences }
                    }))
                }
                Decision::Users(..) | Decision::Everyone(_) => for_everyone.push(event),
                Decision::Ignored(_) => {}
            }
        }
        let mut by_zone: BTreeMap<String, Vec<UserId>> = BTreeMap::new();
        for user in &audience.users {
            by_zone.entry(audience.zone_of(state, *user).name().to_owned()).or_default().push(*user);
        }
        let mut result = SelectedAbsences::default();
        let is_one_zone = by_zone.len() == 1;
        for users in by_zone.into_values() {
            let zone = audience.zone_of(state, users[0]);
            let mut absences: Vec<Span> = for_everyone.iter().flat_map(|event| event.spans(&zone)).collect();
            absences.sort_unstable();
            absences.dedup();
            result.note_dropped(keep_earliest(&mut absences));
            if is_one_zone {
                result.shared = absences;
            } else {
                individual.push(UserAbsences { users, absences });
            }
        }
        result.set_individual(calendar_absences::normalize(individual));
        result
    }
}

impl SelectedAbsences {
    fn note_dropped(&mut self, start: Option<Timestamp>) {
        self.dropped_from = self.dropped_from.into_iter().chain(start).min();
    }

    /// Stores the earliest individual absences, up to a calendar's limit.
    fn set_individual(&mut self, entries: Vec<UserAbsences>) {
        let users: usize = entries.iter().map(|entry| entry.users.len()).sum();
        let mut starts: Vec<Timestamp> =
            entries.iter().flat_map(|entry| &entry.absences).map(|span| span.start).collect();
        starts.sort_unstable();
        let cutoff = starts.get(USER_ABSENCES_MAX.saturating_sub(users)).copied();
        self.individual =
            calendar_absences::filtered(&entries, |span| cutoff.is_none_or(|end| span.start < end));
        self.note_dropped(cutoff);
    }
}

/// Keeps the earliest spans, up to a calendar's limit. Returns the start of the first one that is dropped.
pub(super) fn keep_earliest(spans: &mut Vec<Span>) -> Option<Timestamp> {
    if spans.len() > ABSENCES_MAX {
        *spans = merge_spans(std::mem::take(spans));
    }
    let first_dropped = spans.get(ABSENCES_MAX)?.start;
    spans.truncate(ABSENCES_MAX);
    Some(first_dropped)
}
