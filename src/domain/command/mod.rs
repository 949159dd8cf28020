//! Commands and their results.
//!
//! A command is first written to a door's journal, then decided by the incidents stage. Its result is kept under the
//! command's id, so that a command that is read twice takes effect once.

mod access;
pub mod desired;
mod incidents;
pub mod min_format;
mod operation;
mod policies;
mod result;
mod services;
pub mod stored_object;
mod users;

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::access::actor::Actor;

pub use self::access::{Bootstrap, NewToken, ProviderSignIn, ResealedKey};
pub use self::incidents::{IncidentChange, NewIncident, StatusChange};
pub use self::operation::Operation;
pub use self::policies::{EscalationRuleFields, PolicyChange};
pub use self::result::{CommandOutput, CommandResult, Rejection};
pub use self::services::{NewIntegration, ServiceChange};
pub use self::users::{ContactMethodChange, NewContactMethod, NewUser, NotificationRuleFields, UserChange};

/// A requested change.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Command {
    /// The request's id. A command whose id was decided already gets the same result.
    pub id: Uuid,
    pub actor: Actor,
    /// When the door accepted it.
    pub accepted_at: Timestamp,
    /// Set by the client. Commands of one token with the same key count as one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotency_key: Option<Arc<str>>,
    #[serde(rename = "ask")]
    pub operation: Operation,
}
