//! Infers properties of a whole feed from its events. These properties decide how ambiguous titles are interpreted.

use std::collections::{BTreeMap, BTreeSet};

use super::{Assigner, ClassifiedEvent};
use crate::on_call::calendar_filter::classify::is_observance;
use crate::on_call::calendar_filter::holidays::{FeedKind, FeedSignals, resembles_holiday};
use crate::on_call::calendar_filter::title::{self, Title};
use crate::on_call::calendar_filter::{PeopleMode, TimeOffKind};

pub(super) struct Feed {
    pub(super) names_people: bool,
    pub(super) kind: FeedKind,
    /// Whether the feed is one person's everyday calendar.
    pub(super) is_personal: bool,
    /// Whether some events are labeled as leave. If so, the unlabeled events are probably not leave.
    pub(super) has_leave: bool,
    /// Whether a title with only a name may be a shift rather than time off.
    pub(super) has_doubtful_names: bool,
    /// The names that the feed's leave events start with.
    pub(super) people_on_leave: BTreeSet<String>,
}

impl Assigner<'_> {
    pub(super) fn survey(&self, events: &[ClassifiedEvent<'_>]) -> Feed {
        let names_people = match self.mode {
            PeopleMode::Auto => self.names_people(events),
            PeopleMode::Named => true,
            PeopleMode::All => false,
        };
        let time_off: Vec<&Title> =
            events.iter().filter(|event| event.kind.is_ok()).map(|event| event.title).collect();
        let signals = FeedSignals {
            has_marked_observances: events.iter().any(|classified| is_observance(classified.event)),
            has_personal_leave: events
                .iter()
                .any(|event| event.is_leave() && !resembles_holiday(event.title)),
        };
        let leave = events.iter().filter(|event| event.is_leave());
        let has_leave = events.iter().any(|event| event.kind == Ok(TimeOffKind::Leave));
        let is_leave_feed = events.iter().any(|event| event.title.is_from_hr_tool())
            || title::has_leave(&title::words(self.publisher));
        Feed {
            names_people,
            kind: FeedKind::of(self.publisher, &time_off, signals),
            // A leave announcement suggests a personal calendar, because people send these invitations to their
            // colleagues' calendars.
            is_personal: self.is_personal || events.iter().any(ClassifiedEvent::is_announcement),
            has_leave,
            has_doubtful_names: has_leave && !is_leave_feed,
            people_on_leave: leave.filter_map(ClassifiedEvent::leading_name).map(title::as_typed).collect(),
        }
    }

    fn names_people(&self, events: &[ClassifiedEvent<'_>]) -> bool {
        let mut strangers = BTreeSet::new();
        for classified in events.iter().filter(|classified| classified.may_be_personal()) {
            if self.participants(classified).iter().any(|user| Some(*user) != self.owner()) {
                return true;
            }
            for name in self.names(classified) {
                if !name.users.is_empty() {
                    // A user may be called Noel or May, so a first name in a holiday's title does not show that the
                    // feed names people.
                    if classified.is_leave() || name.words.len() > 1 || !resembles_holiday(classified.title) {
                        return true;
                    }
                } else if classified.is_leave() && title::is_full_name(name.words) {
                    if classified.title.is_from_hr_tool() {
                        return true;
                    }
                    strangers.insert(title::as_typed(name.words));
                }
            }
        }
        // If the calendar belongs to one person, require two unknown names. A single title such as
        // `Vacation: New York` is more likely to name a place than a person.
        let strangers_needed = if self.owner().is_some() { 2 } else { 1 };
        strangers.len() >= strangers_needed || has_name_column(events)
    }
}

/// Whether most titles name the same kind of event for different people, as in `Yara - Study` and `Zed - Study`.
fn has_name_column(events: &[ClassifiedEvent<'_>]) -> bool {
    let mut names_by_kind: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let mut count = 0;
    for classified in events.iter().filter(|event| event.may_be_personal() && !resembles_holiday(event.title))
    {
        if let Some(name) = classified.leading_name() {
            names_by_kind
                .entry(title::as_typed(&classified.title.segments[1]))
                .or_default()
                .insert(title::as_typed(name));
            count += 1;
        }
    }
    count * 2 > events.len() && names_by_kind.values().any(|names| names.len() > 1)
}
