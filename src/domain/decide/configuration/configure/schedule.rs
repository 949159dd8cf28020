//! Applies a desired schedule, preserving its overrides.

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
    let existing = super::by_name::<Schedule>(draft, &desired.name);
    let change = ScheduleChange {
        name: Some(desired.name.clone()),
        description: Some(desired.description.clone()),
        time_zone: Some(desired.time_zone.clone()),
        layers: Some(layers(draft, existing.as_deref(), desired)?),
        teams: super::team_ids(draft, desired.teams.as_deref())?,
    };
    match existing {
        None => schedule::create(draft, &change).map(|_| ()),
        Some(existing) => update(draft, &existing, change),
    }
}

/// Returns the desired layers that have not ended, reusing the IDs of matching existing layers.
fn layers(
    draft: &Draft,
    existing: Option<&Schedule>,
    desired: &DesiredSchedule,
) -> Result<Vec<LayerFields>, Rejection> {
    let mut existing: Vec<&Layer> =
        existing.map(|schedule| current_layers(schedule, draft.now).collect()).unwrap_or_default();
    let mut layers = Vec::new();
    for (index, layer) in desired.layers.iter().enumerate() {
        // A layer that has ended may stay in the file; it is not created again.
        if layer.end.is_some_and(|end| end <= draft.now) {
            continue;
        }
        let position = existing.iter().position(|candidate| check::same_name(&candidate.name, &layer.name));
        let old = position.map(|position| existing.remove(position));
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

/// Returns the layers that have not ended, from the lowest layer to the highest.
fn current_layers(schedule: &Schedule, now: Timestamp) -> impl Iterator<Item = &Layer> {
    schedule.layers.iter().filter(move |layer| layer.end.is_none_or(|end| end > now))
}

/// Updates a schedule. Unlike a REST update, this orders the layers as the file does. Layers that are missing from
/// the file are ended rather than removed, so that past shifts stay visible.
fn update(draft: &mut Draft, old: &Arc<Schedule>, change: ScheduleChange) -> Result<(), Rejection> {
    schedule::check_change(draft, Some(old), &change)?;
    let now = draft.now;
    let fields = change.layers.unwrap_or_default();
    let kept: Vec<LayerId> = fields.iter().filter_map(|layer| layer.id).collect();
    let mut layers: Vec<Layer> =
        old.layers.iter().filter(|layer| !kept.contains(&layer.id)).cloned().collect();
    for layer in layers.iter_mut().filter(|layer| layer.end.is_none_or(|end| end > now)) {
        layer.end = Some(now);
    }
    let mut new_ids = draft.next_object_ids().map(LayerId::from);
    for desired_layer in fields {
        let existing = desired_layer.id.and_then(|id| old.layer(id));
        let Some(id) = existing.map(|existing| existing.id).or_else(|| new_ids.next()) else { continue };
        let number = layers.len() + 1;
        layers.push(desired_layer.into_layer(existing, id, number));
    }
    layers.retain(|layer| {
        layer.end.is_none_or(|end| end > layer.start && end > now.minus(schedule::ENDED_KEPT_FOR))
    });
    let new = Schedule {
        id: old.id,
        name: change.name.unwrap_or_else(|| old.name.clone()),
        description: change.description.unwrap_or_else(|| old.description.clone()),
        time_zone: change.time_zone.unwrap_or_else(|| old.time_zone.clone()),
        layers,
        overrides: Vec::new(),
        // Keep the team order that Terraform set. Applying a file, which lists teams by name, must not change it.
        team_order: old.team_order.clone(),
        created_at: old.created_at,
    };
    if (Schedule { overrides: old.overrides.clone(), ..new.clone() }) != **old {
        draft.emit(Fact::ScheduleUpdated(Box::new(new)));
    }
    team::set_owners(draft, TeamAsset::Schedule(old.id), change.teams.as_deref());
    Ok(())
}
