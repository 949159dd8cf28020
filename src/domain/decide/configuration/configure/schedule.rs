//! Applies a desired schedule. Its overrides stay.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::user_id;
use crate::command::Rejection;
use crate::command::desired::{DesiredLayer, DesiredSchedule};
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::on_call::schedule;
use crate::decide::users::team::{self, TeamAsset};
use crate::fact::Fact;
use crate::id::LayerId;
use crate::on_call::schedule::changes::{LayerFields, ScheduleChange};
use crate::on_call::schedule::{Layer, Schedule};

pub(super) fn apply(draft: &mut Draft, desired: &DesiredSchedule) -> Result<(), Rejection> {
    let known = super::by_name::<Schedule>(draft, &desired.name);
    let change = ScheduleChange {
        name: Some(desired.name.clone()),
        description: Some(desired.description.clone()),
        time_zone: Some(desired.time_zone.clone()),
        layers: Some(layers(draft, known.as_deref(), desired)?),
        teams: super::team_ids(draft, desired.teams.as_deref())?,
    };
    match known {
        None => schedule::create(draft, &change).map(|_| ()),
        Some(known) => update(draft, &known, change),
    }
}

/// The desired layers that have not ended, with the ids of the existing ones.
fn layers(
    draft: &Draft,
    known: Option<&Schedule>,
    desired: &DesiredSchedule,
) -> Result<Vec<LayerFields>, Rejection> {
    let mut known: Vec<&Layer> = known.map(|it| current_layers(it, draft.now).collect()).unwrap_or_default();
    let mut layers = Vec::new();
    for (index, layer) in desired.layers.iter().enumerate() {
        // A layer that has ended may stay in the file; it is not created again.
        if layer.end.is_some_and(|end| end <= draft.now) {
            continue;
        }
        let place = known.iter().position(|it| check::same_name(&it.name, &layer.name));
        let old = place.map(|place| known.remove(place));
        layers.push(layer_fields(draft, old, layer, &format!("layers[{index}]"))?);
    }
    Ok(layers)
}

fn layer_fields(
    draft: &Draft,
    old: Option<&Layer>,
    desired: &DesiredLayer,
    path: &str,
) -> Result<LayerFields, Rejection> {
    let users = desired.users.iter().enumerate();
    Ok(LayerFields {
        id: old.map(|old| old.id),
        name: Some(desired.name.clone()),
        start: desired.start.or(old.map(|old| old.start)).unwrap_or(draft.now.whole_second()),
        end: desired.end,
        users: users
            .map(|(n, email)| user_id(draft, email, &format!("{path}.users[{n}]")))
            .collect::<Result<_, _>>()?,
        rotation_virtual_start: desired.rotation_virtual_start,
        turn: desired.turn,
        working_days: Some(desired.working_days),
        time_zone: Some(desired.time_zone.clone()),
        restrictions: desired.restrictions.clone(),
    })
}

/// Layers that have not ended, lowest first.
fn current_layers(schedule: &Schedule, now: Timestamp) -> impl Iterator<Item = &Layer> {
    schedule.layers.iter().filter(move |layer| layer.end.is_none_or(|end| end > now))
}

/// Unlike a change by REST, this uses the order of the file, and ends layers that are not in it, so that past shifts
/// stay visible.
fn update(draft: &mut Draft, old: &Arc<Schedule>, change: ScheduleChange) -> Result<(), Rejection> {
    schedule::check_change(draft, Some(old), &change)?;
    let now = draft.now;
    let fields = change.layers.unwrap_or_default();
    let kept: Vec<LayerId> = fields.iter().filter_map(|layer| layer.id).collect();
    let mut layers: Vec<Layer> = old.layers.iter().filter(|it| !kept.contains(&it.id)).cloned().collect();
    for layer in layers.iter_mut().filter(|it| it.end.is_none_or(|end| end > now)) {
        layer.end = Some(now);
    }
    let mut fresh = draft.next_object_ids().map(LayerId::from);
    for it in fields {
        let known = it.id.and_then(|id| old.layer(id));
        let Some(id) = known.map(|known| known.id).or_else(|| fresh.next()) else { continue };
        let number = layers.len() + 1;
        layers.push(it.into_layer(known, id, number));
    }
    layers.retain(|it| it.end.is_none_or(|end| end > it.start && end > now.minus(schedule::ENDED_KEPT_FOR)));
    let new = Schedule {
        id: old.id,
        name: change.name.unwrap_or_else(|| old.name.clone()),
        description: change.description.unwrap_or_else(|| old.description.clone()),
        time_zone: change.time_zone.unwrap_or_else(|| old.time_zone.clone()),
        layers,
        overrides: Vec::new(),
        // Files list teams by name, which must not reorder what Terraform has set.
        team_order: old.team_order.clone(),
        created_at: old.created_at,
    };
    if (Schedule { overrides: old.overrides.clone(), ..new.clone() }) != **old {
        draft.emit(Fact::ScheduleUpdated(Box::new(new)));
    }
    team::set_owners(draft, TeamAsset::Schedule(old.id), change.teams.as_deref());
    Ok(())
}
