//! Commands that change the users in a layer's rotation.

use std::time::Duration;

use pd_base::time::Timestamp;

use super::schedule::{ENDED_KEPT_FOR, LAYERS_MAX, USERS_MAX};
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{LayerId, ScheduleId, UserId};
use crate::on_call::schedule::rotation::RotationChange;
use crate::on_call::schedule::{Layer, Schedule};
use crate::user::User;

/// Minimum age at which changing a layer splits it in two, to preserve its past shifts. This applies only to
/// formats before 7, which keep no history.
const SPLIT_AFTER: Duration = Duration::from_hours(1);

pub(crate) fn change(
    draft: &mut Draft,
    id: ScheduleId,
    layers: &[LayerId],
    change: &RotationChange,
) -> Result<CommandOutput, Rejection> {
    let at = change.from.map_or(draft.now, |from| from.max(draft.now));
    for layer in layers {
        let schedule = check::find::<Schedule>(draft, id)?;
        let layer = schedule
            .layer(*layer)
            .filter(|found| found.end.is_none_or(|end| end > at))
            .ok_or_else(|| check::not_found("layer", layer))?;
        let users = layer.users_after(change, draft.state.resolve_schedule(&schedule).zone_of(layer), at);
        let mut errors = Errors::default();
        users.iter().for_each(|user| errors.exists::<User>(draft, "users", *user));
        errors.unless(!users.is_empty(), || {
            format!("layer `{}` would have no users: add one, or remove the layer", layer.name)
        });
        errors.unless(users.len() <= USERS_MAX, || format!("a layer can have at most {USERS_MAX} users"));
        errors.into_invalid()?;
        set_users_from(draft, &schedule, layer, users, at)?;
    }
    Ok(CommandOutput::Changed)
}

pub(crate) fn set_users(
    draft: &mut Draft,
    schedule: &Schedule,
    old: &Layer,
    users: Vec<UserId>,
) -> Result<(), Rejection> {
    set_users_from(draft, schedule, old, users, draft.now)
}

fn set_users_from(
    draft: &mut Draft,
    schedule: &Schedule,
    old: &Layer,
    users: Vec<UserId>,
    at: Timestamp,
) -> Result<(), Rejection> {
    let at = at.whole_second();
    let now = draft.now.whole_second();
    let mut layers = schedule.layers.clone();
    layers.retain(|layer| layer.end.is_none_or(|end| end > now.minus(ENDED_KEPT_FOR)));
    let Some(position) = layers.iter().position(|layer| layer.id == old.id).filter(|_| users != old.users)
    else {
        return Ok(());
    };
    let is_full = layers.len() >= LAYERS_MAX;
    // A change that takes effect in the future must not alter the shifts before then.
    let is_in_place = if at > now {
        old.start >= at
    } else {
        draft.state.has_format_7() || now.since(old.start) < SPLIT_AFTER || is_full
    };
    if is_in_place {
        layers[position].users = users;
    } else if is_full {
        return Err(check::invalid(format!(
            "a later change needs another layer, and a schedule can have at most {LAYERS_MAX}"
        )));
    } else {
        layers[position].end = Some(at);
        layers.insert(
            position + 1,
            Layer { id: LayerId::from(check::next_object_id(draft)?), start: at, users, ..old.clone() },
        );
    }
    draft.emit(Fact::ScheduleUpdated(Box::new(Schedule {
        layers,
        overrides: Vec::new(),
        ..schedule.clone()
    })));
    Ok(())
}
