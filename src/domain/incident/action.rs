//! A user's last action on incidents or overrides. The action is kept so that it can be undone.

use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::responder::ResponderReply;
use super::{Acknowledgement, Assignment, Escalation, Group, Hold, Incident, Status};
use crate::access::actor::Agent;
use crate::id::{IncidentNumber, OverrideId, PolicyId, ScheduleId, UserId};
use crate::on_call::schedule::Override;
use crate::service::support_hours::UrgencyChange;

/// How long after an action the user can still undo it.
pub const UNDO_WITHIN: Duration = Duration::from_secs(10 * 60);

/// The kind of action taken on incidents or on an override.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ActionKind {
    Acknowledge,
    /// Reassignment to users or to another policy.
    Assign,
    Escalate,
    Snooze,
    Merge,
    /// An incident was opened manually.
    Open,
    Unacknowledge,
    /// Incidents, or some of their alerts, were resolved.
    Resolve,
    /// A status update, a responder request, or a change to a field such as the title.
    Change,
    CreateOverride,
    DeleteOverride,
    Swap,
    /// Any other change to who is on call, such as adding time off.
    ChangeShifts,
}

impl ActionKind {
    /// Returns the name used in the API.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Returns a verb phrase for use in a sentence.
    pub fn phrase(self) -> &'static str {
        match self {
            Self::Change => "update an incident",
            Self::CreateOverride => "create an override",
            Self::DeleteOverride => "delete an override",
            Self::Swap => "swap shifts",
            Self::ChangeShifts => "change shifts",
            other => other.as_str(),
        }
    }

    pub fn is_undoable(self) -> bool {
        match self {
            Self::Acknowledge
            | Self::Assign
            | Self::Escalate
            | Self::Snooze
            | Self::Merge
            | Self::CreateOverride
            | Self::DeleteOverride
            | Self::Swap => true,
            Self::Open | Self::Unacknowledge | Self::Resolve | Self::Change | Self::ChangeShifts => false,
        }
    }
}

/// A user's last action.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct LastAction {
    pub by: UserId,
    pub what: ActionKind,
    pub at: Timestamp,
    /// The state of the incidents before the action. Empty if the action cannot be undone.
    pub before: Vec<UndoState>,
    /// The override change, or `None` if the action was not on an override.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cover: Option<Box<OverrideChange>>,
}

/// An override that was created or deleted. An undo uses this record to detect whether other users have made
/// changes since.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OverrideChange {
    pub schedule: ScheduleId,
    /// The override as it was created, or as it was before it was deleted.
    pub entry: Override,
    /// The part of the override that had already elapsed. Deleting the override keeps that part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left: Option<Override>,
    /// The overlapping overrides that had lower precedence than the deleted override.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub under: Vec<OverrideId>,
    /// The overlapping overrides that had higher precedence than the deleted override.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub over: Vec<OverrideId>,
    /// If the action was a swap, the other overrides that belong to it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<Override>,
}

/// The parts of an incident that an undo restores. The fields have the same meaning as in [`Incident`].
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct UndoState {
    pub number: IncidentNumber,
    pub status: Status,
    pub status_changed_at: Timestamp,
    pub status_changed_by: Agent,
    pub policy: PolicyId,
    pub assignments: Vec<Assignment>,
    pub acknowledgements: Vec<Acknowledgement>,
    pub escalation: Escalation,
    pub unacknowledge_at: Option<Timestamp>,
    pub snoozed: bool,
    pub remind_at: Option<Timestamp>,
    pub hand_over_at: Option<Timestamp>,
    pub auto_resolve_at: Option<Timestamp>,
    pub urgency_change: Option<UrgencyChange>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<Box<Group>>,
    /// Responders' replies, and when each last changed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replies: Vec<(UserId, ResponderReply, Timestamp)>,
}

impl UndoState {
    pub fn of(incident: &Incident) -> Self {
        let Incident {
            number,
            status,
            status_changed_at,
            status_changed_by,
            policy,
            assignments,
            acknowledgements,
            escalation,
            unacknowledge_at,
            snoozed,
            remind_at,
            hand_over_at,
            auto_resolve_at,
            urgency_change,
            responders,
            hold,
            group,
            // An undo does not change the remaining fields.
            title: _,
            service: _,
            urgency: _,
            priority: _,
            incident_key: _,
            details: _,
            conference_bridge: _,
            lead: _,
            merged: _,
            is_manual_page: _,
            created_at: _,
            updated_at: _,
            subscribers: _,
            acted: _,
            handled_by: _,
            alerts: _,
            timeline: _,
            revision: _,
        } = incident;
        Self {
            number: *number,
            status: status.clone(),
            status_changed_at: *status_changed_at,
            status_changed_by: *status_changed_by,
            policy: *policy,
            assignments: assignments.clone(),
            acknowledgements: acknowledgements.clone(),
            escalation: escalation.clone(),
            unacknowledge_at: *unacknowledge_at,
            snoozed: *snoozed,
            remind_at: *remind_at,
            hand_over_at: *hand_over_at,
            auto_resolve_at: *auto_resolve_at,
            urgency_change: *urgency_change,
            hold: hold.clone(),
            group: group.clone(),
            replies: responders
                .iter()
                .map(|responder| (responder.user, responder.reply, responder.updated_at))
                .collect(),
        }
    }

    /// Restores the incident to the saved state. The only responder reply that is restored is the one from `by`.
    /// That reply may have changed because acknowledging an incident implicitly marks a responder as joined.
    pub fn restore(&self, incident: &mut Incident, by: UserId) {
        let Self {
            number: _,
            status,
            status_changed_at,
            status_changed_by,
            policy,
            assignments,
            acknowledgements,
            escalation,
            unacknowledge_at,
            snoozed,
            remind_at,
            hand_over_at,
            auto_resolve_at,
            urgency_change,
            hold,
            group,
            replies,
        } = self.clone();
        // An open incident keeps its current grouping.
        if !incident.is_open() {
            incident.group = group;
        }
        incident.status = status;
        incident.status_changed_at = status_changed_at;
        incident.status_changed_by = status_changed_by;
        incident.policy = policy;
        incident.assignments = assignments;
        incident.acknowledgements = acknowledgements;
        incident.escalation = escalation;
        incident.unacknowledge_at = unacknowledge_at;
        incident.snoozed = snoozed;
        incident.remind_at = remind_at;
        incident.hand_over_at = hand_over_at;
        incident.auto_resolve_at = auto_resolve_at;
        incident.urgency_change = urgency_change;
        incident.hold = hold;
        let saved_reply = |user: UserId| replies.iter().find(|(known, ..)| *known == by && user == by);
        for responder in &mut incident.responders {
            if let Some((_, reply, at)) = saved_reply(responder.user) {
                responder.reply = *reply;
                responder.updated_at = *at;
            }
        }
    }
}

/// Who last acted on an incident, and when. An undo checks this so that it does not revert someone else's later
/// action.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LastActor {
    pub by: Agent,
    pub at: Timestamp,
}

/// Result of an undo.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct UndoResult {
    pub what: ActionKind,
    /// When the undone action was taken.
    pub at: Timestamp,
    pub restored: Vec<IncidentNumber>,
    /// Incidents that were not restored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<NotUndone>,
    /// The override that was deleted or recreated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cover: Option<(ScheduleId, Override)>,
}

/// An incident that an undo did not restore.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NotUndone {
    pub number: IncidentNumber,
    pub why: NotUndoneReason,
}

/// Why an action on an incident can no longer be undone.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NotUndoneReason {
    /// Another user, an alert source or the service's rules have acted on the incident since.
    ActedSince(Agent),
    /// The incident has been archived.
    Gone,
    /// The incident was merged into the given incident, which is now closed.
    TargetClosed(IncidentNumber),
    /// An assignee or the policy was deleted.
    Removed,
    /// The incident's key is now used by the given open incident.
    KeyTaken(IncidentNumber),
}
