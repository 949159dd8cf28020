//! Who is on call.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::escalation_policy::EscalationPolicy;
use super::reference::Linked;
use super::schedule::Schedule;
use super::user::User;

/// A user who is on call at one level of an escalation policy. If the level targets the user directly, they
/// are always on call, and `schedule`, `start` and `end` are null. `end` is also null if the shift never
/// ends.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Oncall {
    pub escalation_policy: Linked<EscalationPolicy>,
    pub escalation_level: u32,
    pub schedule: Option<Linked<Schedule>>,
    pub user: Linked<User>,
    pub start: Option<String>,
    pub end: Option<String>,
}

named! { Oncall: "oncall", "oncalls"; }
