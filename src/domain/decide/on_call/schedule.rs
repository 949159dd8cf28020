//! Commands for schedules and their layers.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use crate::access::actor::Agent;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors, LABEL_MAX, TEXT_MAX};
use crate::decide::draft::Draft;
use crate::decide::users::team::{self, TeamAsset};
use crate::fact::Fact;
use crate::id::{LayerId, ScheduleId, UserId};
use crate::on_call::handoff::HandoffNote;
use crate::on_call::schedule::changes::{LayerFields, ScheduleChange};
use crate::on_call::schedule::{Layer, Restriction, Schedule, TIME_MAX, TIME_MIN};
use crate::user::User;

const SCHEDULES_MAX: usize = 5_000;
pub(super) const LAYERS_MAX: usize = 100;
pub(super) const USERS_MAX: usize = 100;
const NOTE_MAX: usize = 2_000;
const RESTRICTIONS_MAX: usize = 28;
const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// Minimum shift length. With shorter shifts, a year of the schedule would be too long to display.
const TURN_MIN: Duration = Duration::from_secs(15 * 60);
const TURN_MAX: Duration = Duration::from_secs(366 * DAY.as_secs());
/// How long layers and overrides are kept after they end. Older ones are removed the next time their schedule
/// changes.
pub(crate) const ENDED_KEPT_FOR: Duration = Duration::from_secs(400 * DAY.as_secs());
/// The error for deleting a schedule that is in use. Terraform matches on this exact text.
const IN_USE: &str = "Schedule can't be deleted if it's being used by escalation policies";

pub(crate) fn create(draft: &mut Draft, change: &ScheduleChange) -> Result<ScheduleId, Rejection> {
    let mut errors = Errors::default();
    errors.unless(change.name.is_some(), || "name cannot be empty".to_owned());
    errors.unless(change.time_zone.is_some(), || {
        "time_zone cannot be empty: use an IANA time zone such as Europe/Berlin".to_owned()
    });
    errors.below_limit::<Schedule>(draft, SCHEDULES_MAX);
    errors.into_invalid()?;
    let id = ScheduleId::from(check::next_object_id(draft)?);
    let bare = Schedule::empty(id, draft.now);
    check_change(draft, None, change)?;
    // The first new ID is reserved for the schedule itself.
    let schedule = apply_change(draft, bare, change, 1);
    draft.emit(Fact::ScheduleCreated(Box::new(schedule)));
    team::set_owners(draft, TeamAsset::Schedule(id), change.teams.as_deref());
    Ok(id)
}

pub(crate) fn update(
    draft: &mut Draft,
    id: ScheduleId,
    change: &ScheduleChange,
) -> Result<CommandOutput, Rejection> {
    let old = check::find::<Schedule>(draft, id)?;
    check_change(draft, Some(&old), change)?;
    let new = apply_change(draft, (*old).clone(), change, 0);
    if new != *old {
        draft.emit(Fact::ScheduleUpdated(Box::new(Schedule { overrides: Vec::new(), ..new })));
    }
    team::set_owners(draft, TeamAsset::Schedule(id), change.teams.as_deref());
    Ok(CommandOutput::Changed)
}

fn apply_change(
    draft: &Draft,
    mut schedule: Schedule,
    change: &ScheduleChange,
    reserved_ids: usize,
) -> Schedule {
    let ScheduleChange { name, description, time_zone, layers, teams } = change.clone();
    if let Some(teams) = teams.filter(|_| draft.state.has_format_7()) {
        schedule.team_order = if teams.is_sorted() { Vec::new() } else { teams };
    }
    schedule.name = name.unwrap_or(schedule.name);
    schedule.description = description.unwrap_or(schedule.description);
    schedule.time_zone = time_zone.unwrap_or(schedule.time_zone);
    if let Some(layers) = layers {
        let new_ids = draft.next_object_ids().skip(reserved_ids).map(LayerId::from);
        schedule.layers = ScheduleChange::merge_layers(&schedule.layers, layers, new_ids, draft.now);
    }
    schedule
}

/// Applies a change to a throwaway draft, and returns the resulting schedule. Other schedules are ignored, so that
/// the preview's name cannot conflict with theirs.
pub(crate) fn preview(
    draft: &mut Draft,
    id: Option<ScheduleId>,
    change: &ScheduleChange,
) -> Result<Schedule, Rejection> {
    let existing = id.and_then(|id| draft.state.schedules.get(&id).cloned());
    draft.state.schedules = existing.into_iter().collect();
    let id = match id {
        Some(id) => update(draft, id, change).map(|_| id)?,
        None => create(draft, change)?,
    };
    Ok((*check::find::<Schedule>(draft, id)?).clone())
}

pub(crate) fn check_change(
    draft: &Draft,
    old: Option<&Schedule>,
    change: &ScheduleChange,
) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    if let Some(name) = &change.name {
        errors.unique_name::<Schedule>(draft, old.map(|old| old.id), name, LABEL_MAX);
    }
    if let Some(Some(text)) = &change.description {
        errors.text("description", text, TEXT_MAX);
    }
    if let Some(zone) = &change.time_zone {
        check::time_zone(zone, &mut errors);
    }
    let layers = change.layers.as_deref().unwrap_or_default();
    for zone in layers.iter().filter_map(|layer| layer.time_zone.as_ref()?.as_ref()) {
        check::time_zone(zone, &mut errors);
    }
    let existing_count = old.map_or(0, |old| old.layers.len());
    errors.unless(layers.len() + existing_count <= 2 * LAYERS_MAX && layers.len() <= LAYERS_MAX, || {
        format!("too many schedule_layers: {} (maximum {LAYERS_MAX})", layers.len())
    });
    for (index, layer) in layers.iter().enumerate().take(LAYERS_MAX) {
        check_layer(draft, old, &format!("schedule_layers[{index}]"), layer, &mut errors);
    }
    team::check_owners(draft, change.teams.as_deref(), &mut errors);
    errors.into_invalid()
}

fn check_layer(draft: &Draft, old: Option<&Schedule>, path: &str, layer: &LayerFields, errors: &mut Errors) {
    if let Some(name) = &layer.name {
        errors.text(&format!("{path}.name"), name, LABEL_MAX);
    }
    let existing = layer.id.and_then(|id| old?.layer(id));
    let ended = layer.end.is_some_and(|end| end <= draft.now);
    errors.unless(!layer.users.is_empty(), || {
        format!("{path}.users is empty: a rotation needs at least one user")
    });
    errors.unless(layer.users.len() <= USERS_MAX, || {
        format!("{path}.users has too many entries: {} (maximum {USERS_MAX})", layer.users.len())
    });
    // Skip this check for layers that have ended. Clients send those back unchanged, so they may still list deleted
    // users.
    for (index, user) in layer.users.iter().enumerate().filter(|_| !(ended && existing.is_some())) {
        errors.exists::<User>(draft, format_args!("{path}.users[{index}]"), *user);
    }
    for (name, at) in [("start", layer.start), ("rotation_virtual_start", layer.rotation_virtual_start)]
        .into_iter()
        .chain(layer.end.map(|end| ("end", end)))
    {
        check_time(&format!("{path}.{name}"), at, errors);
    }
    // Setting the end before the start withdraws a layer that has not begun yet. For any other layer, it is an
    // error.
    let withdrawn = existing.is_some_and(|existing| existing.start > draft.now);
    errors.unless(withdrawn || layer.end.is_none_or(|end| end > layer.start), || {
        format!("{path}.end must be after the start, or null for a layer with no end date")
    });
    errors.duration(&format!("{path}.rotation_turn_length_seconds"), layer.turn, TURN_MIN, TURN_MAX);
    let working_days = layer.working_days.unwrap_or(existing.is_some_and(|existing| existing.working_days));
    errors.unless(!working_days || layer.turn.as_secs().is_multiple_of(DAY.as_secs()), || {
        format!("{path}.working_days requires a shift length in whole days")
    });
    errors.unless(layer.turn.subsec_nanos() == 0, || {
        format!("{path}.rotation_turn_length_seconds must be a whole number")
    });
    errors.unless(layer.restrictions.len() <= RESTRICTIONS_MAX, || {
        let count = layer.restrictions.len();
        format!("{path}.restrictions has too many entries: {count} (maximum {RESTRICTIONS_MAX})")
    });
    for (index, restriction) in layer.restrictions.iter().enumerate() {
        check_restriction(&format!("{path}.restrictions[{index}]"), *restriction, errors);
    }
}

pub(crate) fn check_time(path: &str, at: Timestamp, errors: &mut Errors) {
    errors.unless((TIME_MIN..TIME_MAX).contains(&at), || format!("{path} must be between 1970 and 2200"));
}

fn check_restriction(path: &str, restriction: Restriction, errors: &mut Errors) {
    let Restriction { day_of_week, start_seconds, duration_seconds } = restriction;
    errors.unless(u64::from(start_seconds) < DAY.as_secs(), || {
        format!("{path}.start_time_of_day must be between 00:00:00 and 23:59:59")
    });
    errors.unless(day_of_week.is_none_or(|day| (1..=7).contains(&day)), || {
        format!("{path}.start_day_of_week must be between 1 (Monday) and 7 (Sunday)")
    });
    let max = if day_of_week.is_some() { 7 * DAY } else { DAY };
    let duration = Duration::from_secs(u64::from(duration_seconds));
    errors.duration(&format!("{path}.duration_seconds"), duration, Duration::from_secs(1), max);
}

impl ScheduleChange {
    /// Merges changed layers into the existing layers. Existing layers keep their position, even if they are
    /// omitted from `layers`, and new layers go on top. Drops layers that were withdrawn before they began, or that
    /// ended more than 400 days ago.
    pub(crate) fn merge_layers(
        old: &[Layer],
        layers: Vec<LayerFields>,
        mut new_ids: impl Iterator<Item = LayerId>,
        now: Timestamp,
    ) -> Vec<Layer> {
        let mut result: Vec<Layer> = old.to_vec();
        let mut seen: BTreeSet<LayerId> = BTreeSet::new();
        for fields in layers {
            let place = fields.id.filter(|id| seen.insert(*id));
            let place = place.and_then(|id| result.iter().position(|layer| layer.id == id));
            match place {
                Some(place) => result[place] = fields.into_layer(Some(&result[place]), result[place].id, 0),
                None => {
                    let Some(id) = new_ids.next() else { continue };
                    let number = result.len() + 1;
                    result.push(fields.into_layer(None, id, number));
                }
            }
        }
        result
            .retain(|layer| layer.end.is_none_or(|end| end > layer.start && end > now.minus(ENDED_KEPT_FOR)));
        result
    }
}

impl LayerFields {
    pub(crate) fn into_layer(self, old: Option<&Layer>, id: LayerId, number: usize) -> Layer {
        let name = self.name.filter(|name| !name.trim().is_empty());
        let default_name = || old.map_or_else(|| format!("Layer {number}").into(), |old| old.name.clone());
        Layer {
            id,
            name: name.unwrap_or_else(default_name),
            start: self.start,
            end: self.end,
            users: self.users,
            rotation_virtual_start: self.rotation_virtual_start,
            turn: self.turn,
            restrictions: self.restrictions,
            working_days: self.working_days.unwrap_or(old.is_some_and(|old| old.working_days)),
            time_zone: self.time_zone.unwrap_or_else(|| old?.time_zone.clone()),
        }
    }
}

pub(crate) fn delete(draft: &mut Draft, id: ScheduleId) -> Result<CommandOutput, Rejection> {
    check::find::<Schedule>(draft, id)?;
    let mut errors = Errors::default();
    errors.unless(draft.state.policies.referrers(id).next().is_none(), || IN_USE.to_owned());
    errors.into_in_use()?;
    super::feed::revoke_all(draft, id);
    draft.emit(Fact::ScheduleDeleted { id });
    Ok(CommandOutput::Changed)
}

pub(crate) fn leave_note(
    draft: &mut Draft,
    by: Agent,
    schedule: ScheduleId,
    text: &Arc<str>,
) -> Result<CommandOutput, Rejection> {
    check::find::<Schedule>(draft, schedule)?;
    let by = check::requester(by, "leave a note for the next shift")?;
    let mut errors = Errors::default();
    errors.text("note", text, NOTE_MAX);
    errors.into_invalid()?;
    let note = HandoffNote { by, text: text.clone(), written_at: draft.now, passed_on_at: None };
    draft.emit(Fact::HandoffNoteSet { schedule, note: (!text.trim().is_empty()).then(|| Arc::new(note)) });
    Ok(CommandOutput::Changed)
}

/// Revokes the feeds of a deleted user, and removes the user from all calendars.
pub(crate) fn remove_user(draft: &mut Draft, user: UserId) {
    super::feed::revoke_all(draft, user);
    let calendars = draft.state.calendars.referrers(user);
    for calendar in calendars.cloned().collect::<Vec<_>>() {
        let users: Vec<_> = calendar.users.iter().copied().filter(|other| *other != user).collect();
        let fact = if users.is_empty() {
            Fact::CalendarRemoved { id: calendar.id }
        } else {
            Fact::CalendarSet(Box::new((*calendar).clone().with_users(users)))
        };
        draft.emit(fact);
    }
}
