//! Commands for heartbeats.

use std::time::Duration;

use crate::access::actor::Agent;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors, LABEL_MAX};
use crate::decide::draft::Draft;
use crate::decide::events;
use crate::decide::services::heartbeat_pings as beats;
use crate::fact::Fact;
use crate::id::HeartbeatId;
use crate::incident::ResolveReason;
use crate::service::Service;
use crate::service::heartbeat::{Health, Heartbeat, HeartbeatChange, HeartbeatState, NewHeartbeat};

const HEARTBEATS_MAX: usize = 10_000;
const PERIOD_MIN: Duration = Duration::from_secs(10);
const GRACE_MIN: Duration = Duration::from_secs(1);
const YEAR: Duration = Duration::from_secs(366 * 24 * 60 * 60);

pub(crate) fn create(draft: &mut Draft, new: &NewHeartbeat) -> Result<CommandOutput, Rejection> {
    let service = check::find::<Service>(draft, new.service)?.id;
    let mut errors = Errors::default();
    errors.unless(new.fields.name.is_some(), || "name cannot be empty".to_owned());
    errors.unless(new.fields.period.is_some() || new.fields.cron.is_some(), || {
        "period cannot be empty: specify the number of seconds between pings".to_owned()
    });
    errors.below_limit::<Heartbeat>(draft, HEARTBEATS_MAX);
    errors.unless(!draft.state.heartbeat_keys.contains_key(&new.key), || {
        "key is already in use: generate a new one".to_owned()
    });
    errors.into_invalid()?;
    check_change(draft, None, &new.fields)?;
    let object = check::next_object_id(draft)?;
    let period = new.fields.period.unwrap_or_default();
    let bare = Heartbeat {
        id: HeartbeatId::from(object),
        service,
        name: "".into(),
        key: new.key,
        period,
        grace: Heartbeat::default_grace(period),
        cron: None,
        max_runtime: None,
        paused: false,
        created_at: draft.now,
        beat: HeartbeatState::default(),
    };
    draft.emit(Fact::HeartbeatSet(Box::new(apply_change(bare, &new.fields))));
    Ok(CommandOutput::Object(object))
}

/// Updates a heartbeat, and recomputes its due time from the latest ping. Pausing a heartbeat resolves its
/// incident.
pub(crate) fn update(
    draft: &mut Draft,
    by: Agent,
    id: HeartbeatId,
    change: &HeartbeatChange,
) -> Result<CommandOutput, Rejection> {
    let old = check::find::<Heartbeat>(draft, id)?;
    check_change(draft, Some(id), change)?;
    let new = apply_change((*old).clone(), change);
    if new == *old {
        return Ok(CommandOutput::Changed);
    }
    draft.emit(Fact::HeartbeatSet(Box::new(new.clone())));
    if new.paused {
        resolve_incident(draft, by, &new);
    }
    if let Some(last) = &old.beat.last
        && !beats::is_failing(&old)
        && !new.paused
    {
        // When a paused heartbeat is resumed, its period starts over.
        let since = if old.paused { draft.now } else { last.at };
        let due_at = new.due_after(since).max(draft.now);
        draft.emit(Fact::HeartbeatPostponed { id, due_at });
    } else if new.beat.health == Health::Missed
        && new.beat.due_at.is_some()
        && new.due_after(draft.now) != old.due_after(draft.now)
    {
        // Its incident was resolved, perhaps because the old timing caused a false alarm.
        draft.emit(Fact::HeartbeatPostponed { id, due_at: new.due_after(draft.now) });
    }
    Ok(CommandOutput::Changed)
}

fn apply_change(mut heartbeat: Heartbeat, change: &HeartbeatChange) -> Heartbeat {
    let HeartbeatChange { name, period, grace, max_runtime, paused, cron } = change.clone();
    heartbeat.name = name.unwrap_or(heartbeat.name);
    if period.is_some() || cron.is_some() {
        heartbeat.period = period.unwrap_or_default();
        heartbeat.cron = cron;
    }
    heartbeat.grace = grace.unwrap_or(heartbeat.grace);
    heartbeat.max_runtime = max_runtime.unwrap_or(heartbeat.max_runtime);
    heartbeat.paused = paused.unwrap_or(heartbeat.paused);
    if heartbeat.paused {
        heartbeat.beat.due_at = None;
        heartbeat.beat.health = Health::New;
    }
    heartbeat
}

fn check_change(draft: &Draft, id: Option<HeartbeatId>, change: &HeartbeatChange) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    if let Some(name) = &change.name {
        errors.unique_name::<Heartbeat>(draft, id, name, LABEL_MAX);
    }
    if let Some(period) = change.period {
        errors.duration("period", period, PERIOD_MIN, YEAR);
    }
    if let Some(cron) = &change.cron {
        check::time_zone(&cron.time_zone, &mut errors);
        errors.unless(change.period.is_none(), || "period and cron are mutually exclusive".to_owned());
        if let Err(error) = cron.check(draft.now) {
            errors.add(error);
        }
    }
    if let Some(grace) = change.grace {
        errors.duration("grace", grace, GRACE_MIN, YEAR);
    }
    if let Some(Some(runtime)) = change.max_runtime {
        errors.duration("max_runtime", runtime, GRACE_MIN, YEAR);
    }
    errors.into_invalid()
}

pub(crate) fn delete(draft: &mut Draft, by: Agent, id: HeartbeatId) -> Result<CommandOutput, Rejection> {
    let old = check::find::<Heartbeat>(draft, id)?;
    resolve_incident(draft, by, &old);
    draft.emit(Fact::HeartbeatDeleted { id });
    Ok(CommandOutput::Changed)
}

pub(crate) fn resolve_incident(draft: &mut Draft, by: Agent, heartbeat: &Heartbeat) {
    if let Some(number) = draft.state.heartbeat_incident(heartbeat) {
        events::resolve(draft, number, by, ResolveReason::Requested);
    }
}
