//! Commands about who takes turns in a layer.

use std::time::Duration;

use super::check::{self, Errors};
use super::schedule::{ENDED_KEPT_FOR, LAYERS_MAX, USERS_MAX};
use crate::command::{CommandOutput, Rejection};
use crate::id::{LayerId, ScheduleId, UserId};
use crate::incidents::decide::draft::Draft;
use crate::incidents::fact::Fact;
use crate::schedule::rotation::RotationChange;
use crate::schedule::{Layer, Schedule};
use crate::user::User;

/// A younger layer has no past worth keeping.
const NEW_FOR: Duration = Duration::from_hours(1);

pub(super) fn change(
    draft: &mut Draft,
    id: ScheduleId,
    layers: &[LayerId],
    change: &RotationChange,
) -> Result<CommandOutput, Rejection> {
    for layer in layers {
        let schedule = check::find::<Schedule>(draft, id)?;
        let layer = schedule
            .layer(*layer)
            .filter(|it| it.end.is_none_or(|end| end > draft.now))
            .ok_or_else(|| check::not_found("layer", layer))?;
        let users =
            layer.users_after(change, draft.state.resolve_schedule(&schedule).zone_of(layer), draft.now);
        let mut errors = Errors::default();
        users.iter().for_each(|user| errors.exists::<User>(draft, "users", *user));
        errors.unless(!users.is_empty(), || {
            format!("the layer `{}` would have no user: add one, or remove the layer", layer.name)
        });
        errors.unless(users.len() <= USERS_MAX, || format!("a layer has at most {USERS_MAX} users"));
        errors.into_invalid()?;
        set_users(draft, &schedule, layer, users)?;
    }
    Ok(CommandOutput::Changed)
}

/// The layer ends now and a copy goes on, so that past shifts stay as they were served.
pub(super) fn set_users(
    draft: &mut Draft,
    schedule: &Schedule,
    old: &Layer,
    users: Vec<UserId>,
) -> Result<(), Rejection> {
    let (now, mut layers) = (draft.now.whole_second(), schedule.layers.clone());
    layers.retain(|layer| layer.end.is_none_or(|end| end > now.minus(ENDED_KEPT_FOR)));
    let Some(place) = layers.iter().position(|layer| layer.id == old.id).filter(|_| users != old.users)
    else {
        return Ok(());
    };
    if now.since(old.start) < NEW_FOR || layers.len() >= LAYERS_MAX {
        layers[place].users = users;
    } else {
        layers[place].end = Some(now);
        layers.insert(
            place + 1,
            Layer { id: LayerId::from(check::next_object_id(draft)?), start: now, users, ..old.clone() },
        );
    }
    draft.emit(Fact::ScheduleUpdated(Box::new(Schedule {
        layers,
        overrides: Vec::new(),
        ..schedule.clone()
    })));
    Ok(())
}
