//! At a handoff, sends the incoming user a summary of open incidents and the outgoing user's note. If there are no
//! open incidents and no note, no message is sent.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::time::Timestamp;

use crate::decide::draft::Draft;
use crate::decide::paging::page;
use crate::fact::Fact;
use crate::id::{ScheduleId, UserId};
use crate::notification::notice::Notice;
use crate::on_call::handoff::HandoffNote;
use crate::on_call::policy::Target;
use crate::state::{OpenCount, State};

/// Whether the next handoff would currently produce a summary or an announcement. Only such handoffs need to be
/// watched.
pub(super) fn is_expected(state: &State, schedule: ScheduleId) -> bool {
    waiting_note(state, schedule).is_some()
        || has_open_incidents(state, schedule)
        || state.handoff_channels(schedule).next().is_some()
}

/// Returns the unwatched schedules whose next handoff now needs a message because of the facts in this batch.
pub(super) fn newly_expected(draft: &Draft) -> BTreeSet<ScheduleId> {
    let state = &draft.state;
    let mut policies = BTreeSet::new();
    let mut found = BTreeSet::new();
    if state.schedules.is_empty() {
        return found;
    }
    for fact in draft.facts() {
        match fact {
            Fact::IncidentOpened(opened) => _ = policies.insert(opened.policy),
            Fact::IncidentReopened { number, .. } | Fact::IncidentRestored { number, .. } => {
                policies.extend(state.incidents.get(number).map(|incident| incident.policy));
            }
            Fact::HandoffNoteSet { schedule, .. } => _ = found.insert(*schedule),
            _ => {}
        }
    }
    for rule in policies.iter().filter_map(|id| state.policies.get(id)).flat_map(|policy| &policy.rules) {
        found.extend(rule.targets.iter().filter_map(Target::schedule));
    }
    found.retain(|id| !state.shift_watches.contains_key(id));
    found
}

pub(super) fn summarize(draft: &mut Draft, schedule: ScheduleId, to: UserId, at: Timestamp) {
    let note = waiting_note(&draft.state, schedule).filter(|note| note.by != to);
    let note = note.map(|note| Arc::new(HandoffNote { passed_on_at: Some(at), ..(**note).clone() }));
    let wants_notices = draft.state.users.get(&to).is_some_and(|user| !user.preferences.mutes_shift_notices);
    // A colleague's note is delivered even if the user has muted shift notices.
    if note.is_some() || (wants_notices && has_open_incidents(&draft.state, schedule)) {
        page::notify(draft, to, Notice::Handoff { schedule, at });
    }
    if note.is_some() {
        draft.emit(Fact::HandoffNoteSet { schedule, note });
    }
}

/// Posts a handoff to the team channels that follow the schedule.
pub(super) fn announce(draft: &mut Draft, schedule: ScheduleId, at: Timestamp) {
    for channel in draft.state.handoff_channels(schedule).cloned().collect::<Vec<_>>() {
        page::notify_team(draft, &channel, Notice::HandoffAnnouncement { schedule, at });
    }
}

fn waiting_note(state: &State, schedule: ScheduleId) -> Option<&Arc<HandoffNote>> {
    state.handoff_notes.get(&schedule).filter(|note| note.passed_on_at.is_none())
}

fn has_open_incidents(state: &State, schedule: ScheduleId) -> bool {
    let mut services =
        state.policies.referrers(schedule).flat_map(|policy| state.services.referrers(policy.id));
    services
        .any(|service| state.open_counts.get(&service.id).is_some_and(|count| *count != OpenCount::default()))
}
