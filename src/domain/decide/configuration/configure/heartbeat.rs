//! Applies a desired heartbeat, preserving its ping status.

use std::sync::Arc;

use crate::access::actor::Agent;
use crate::command::Rejection;
use crate::command::desired::DesiredHeartbeat;
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::services::heartbeat;
use crate::service::Service;
use crate::service::heartbeat::{Heartbeat, HeartbeatChange, NewHeartbeat};

pub(super) fn apply(draft: &mut Draft, by: Agent, desired: &DesiredHeartbeat) -> Result<(), Rejection> {
    let service = super::id_of::<Service>(draft, &desired.service, "service")?;
    let Some(existing) = find(draft, desired) else {
        let fields = HeartbeatChange { name: Some(desired.name.clone()), ..desired.change.clone() };
        let new = NewHeartbeat { key: desired.key, service, fields };
        return heartbeat::create(draft, &new).map(|_| ());
    };
    if existing.service != service {
        return Err(check::invalid(
            "service: a heartbeat cannot be moved to another service; use a different name to create a new one",
        ));
    }
    if !desired.is_key_generated && desired.key != existing.key {
        return Err(check::invalid(
            "key: does not match the heartbeat's existing key; omit it, or delete the heartbeat first",
        ));
    }
    let change = HeartbeatChange { name: Some(desired.name.clone()), ..desired.change.clone() };
    heartbeat::update(draft, by, existing.id, &change).map(|_| ())
}

/// Finds the heartbeat with the desired name. If several have that name, prefers the heartbeat with the desired
/// key.
fn find(draft: &Draft, desired: &DesiredHeartbeat) -> Option<Arc<Heartbeat>> {
    let by_key = draft.state.heartbeat_keys.get(&desired.key).and_then(|id| draft.state.heartbeats.get(id));
    let by_key = by_key.filter(|candidate| check::same_name(&candidate.name, &desired.name)).cloned();
    by_key.or_else(|| super::by_name(draft, &desired.name))
}
