//! The data that a merge carries over in addition to alerts.

use std::sync::Arc;

use pd_base::fields::is_default;
use serde::{Deserialize, Serialize};

use crate::event::DedupKey;
use crate::id::{HeartbeatId, IncidentNumber, ObjectId, PolicyId, PriorityId, ServiceId, UserId};
use crate::incident::Incident;
use crate::incident::conference_bridge::ConferenceBridge;
use crate::incident::responder::Responder;

/// The data that a merge added to the target incident. It is used to keep the source incident's subscribers
/// informed, and to revert exactly these additions if the merge is undone.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct MergedSource {
    pub from: IncidentNumber,
    /// The services and policies of the source incident. Status updates also go to the subscribers of these
    /// services and to the subscribers of the teams that own these policies.
    pub scopes: Vec<(ServiceId, PolicyId)>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub team_channels: Vec<ObjectId>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub subscribers: Vec<UserId>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub responders: Vec<Responder>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub priority: Option<RaisedPriority>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub raised_urgency: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub lead: Option<UserId>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub bridge: Option<Arc<ConferenceBridge>>,
    /// The heartbeats that the source incident reported. Since format 8.
    #[serde(default, skip_serializing_if = "is_default")]
    pub heartbeats: Vec<HeartbeatId>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RaisedPriority {
    pub from: Option<PriorityId>,
    pub to: PriorityId,
}

impl Incident {
    /// Returns the service and policy of this incident and of every incident that was merged into it.
    pub fn scopes(&self) -> impl Iterator<Item = (ServiceId, PolicyId)> {
        let merged = self.merged.iter().flat_map(|source| source.scopes.iter().copied());
        std::iter::once((self.service, self.policy)).chain(merged)
    }

    /// Returns the heartbeats that opened this incident or one that was merged into it.
    pub fn heartbeats(&self) -> impl Iterator<Item = HeartbeatId> {
        let merged = self.merged.iter().flat_map(|source| source.heartbeats.iter().copied());
        self.incident_key.as_ref().and_then(DedupKey::heartbeat).into_iter().chain(merged)
    }
}
