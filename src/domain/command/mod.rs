//! Commands and their results.
//!
//! A command is first written to an intake journal, and then decided by the incidents stage. Its result is stored
//! under the command's ID, so a command that is read twice takes effect only once.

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
pub use self::incidents::{ExpectedFields, IncidentChange, NewIncident, StatusChange};
pub use self::operation::Operation;
pub use self::policies::{EscalationRuleFields, PolicyChange};
pub use self::result::{CommandOutput, CommandResult, Rejection};
pub use self::services::{NewIntegration, ServiceChange};
pub use self::users::{ContactMethodChange, NewContactMethod, NewUser, NotificationRuleFields, UserChange};

/// A requested change.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Command {
    /// The request ID. If a command with the same ID has already been decided, the stored result is returned again.
    pub id: Uuid,
    pub actor: Actor,
    /// When the intake accepted the command.
    pub accepted_at: Timestamp,
    /// An optional idempotency key set by the client. Commands with the same token and the same key are executed
    /// only once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotency_key: Option<Arc<str>>,
    #[serde(rename = "ask")]
    pub operation: Operation,
}
