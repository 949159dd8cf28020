//! Schedules, their layers and overrides.

use pd_base::fields::present;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::{One, named};
use super::escalation_policy::EscalationPolicy;
use super::reference::{Linked, Reference, ReferenceInput, headed};

/// An on-call schedule. Lists of schedules omit layers and rendered entries unless you pass
/// `include[]=schedule_layers` or `include[]=final_schedule`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Schedule {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub time_zone: String,
    pub description: Option<String>,
    /// The layers, from highest to lowest precedence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schedule_layers: Option<Vec<Layer>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overrides_subschedule: Option<Subschedule>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub final_schedule: Option<Subschedule>,
    /// The next shift of the user given in `include_next_oncall_for_user`. Present only with that parameter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_oncall_for_user: Option<Entry>,
    pub users: Vec<Reference>,
    pub escalation_policies: Vec<Linked<EscalationPolicy>>,
    pub teams: Vec<Reference>,
}

named! { Kind::Schedule: Schedule, ScheduleUpdate; }
headed!(Schedule);

/// A schedule layer, which rotates users through shifts.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Layer {
    pub id: String,
    pub name: String,
    pub start: String,
    pub end: Option<String>,
    pub users: Vec<Member>,
    pub rotation_virtual_start: String,
    pub rotation_turn_length_seconds: u64,
    pub restrictions: Vec<Restriction>,
    pub rendered_schedule_entries: Vec<Entry>,
    pub rendered_coverage_percentage: Option<f64>,
    /// Whether only Monday to Friday count toward the length of a shift. A `pd` extension.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub working_days: bool,
    /// The time zone for the layer's handoffs and restrictions, if it differs from the schedule's.
    /// A `pd` extension.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "LayerMember")]
pub struct Member {
    pub user: Reference,
}

/// A daily or weekly period during which a layer is active.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Restriction {
    /// `daily_restriction` or `weekly_restriction`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The start time, as `HH:MM:SS`.
    pub start_time_of_day: String,
    /// The day on which a weekly restriction starts, from 1 (Monday) to 7 (Sunday).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_day_of_week: Option<u8>,
    pub duration_seconds: u32,
}

/// The rendered shifts of either the final schedule (all layers and overrides) or the overrides alone.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Subschedule {
    pub name: String,
    pub rendered_schedule_entries: Vec<Entry>,
    pub rendered_coverage_percentage: Option<f64>,
    /// Periods in which nobody is on call. Present only in the final schedule. A `pd` extension.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<Gap>,
    /// Periods in which all users of a layer are on time off. Present only in the final schedule.
    /// A `pd` extension.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub absent_layers: Vec<AbsentLayer>,
}

/// A period in which all users of a layer are on time off.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct AbsentLayer {
    /// The schedule that contains the layer. Omitted when this object is nested in a schedule.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schedule: Option<Reference>,
    /// The layer's name.
    pub layer: String,
    pub start: String,
    pub end: String,
    /// The user who is on call instead.
    pub stands_in: Reference,
    /// Whether the user in `stands_in` is on call despite being on time off, because nobody else is
    /// available.
    pub although_absent: bool,
}

/// A period in which nobody is on call.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Gap {
    pub start: String,
    pub end: String,
}

/// One user's shift.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Entry {
    pub start: String,
    /// When the shift ends, or null if it never ends.
    pub end: Option<String>,
    pub user: Reference,
}

/// A shift that replaces whoever would be on call.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Override {
    pub id: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub start: String,
    pub end: String,
    pub user: Reference,
}

named! { Override: "override", "overrides"; }

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ScheduleUpdate {
    /// Only used when previewing a schedule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule_layers: Option<Vec<LayerUpdate>>,
    /// Replaces the schedule's teams. Unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<ReferenceInput>>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LayerUpdate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    pub start: String,
    #[serde(default)]
    pub end: Option<String>,
    pub users: Vec<MemberUpdate>,
    /// Default: `start`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rotation_virtual_start: Option<String>,
    pub rotation_turn_length_seconds: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restrictions: Option<Vec<Restriction>>,
    /// Whether only Monday to Friday count toward the length of a shift. Unchanged if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub working_days: Option<bool>,
    /// The layer's time zone. Unchanged if omitted. Set it to null to use the schedule's time zone.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub time_zone: Option<Option<String>>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberUpdate {
    pub user: ReferenceInput,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OverrideCreate {
    pub start: String,
    pub end: String,
    pub user: ReferenceInput,
}

/// A request to create one or more overrides.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct OverridesCreate {
    #[serde(rename = "override", default, skip_serializing_if = "Option::is_none")]
    pub one: Option<OverrideCreate>,
    #[serde(rename = "overrides", default, skip_serializing_if = "Option::is_none")]
    pub many: Option<Vec<OverrideCreate>>,
}

/// The new override if the request used `override`, or a list of results if it used `overrides`.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum OverridesCreated {
    One(Box<One<Override>>),
    Many(Vec<OverrideOutcome>),
}

/// The result of creating one override in a list.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct OverrideOutcome {
    pub status: u16,
    #[serde(rename = "override", skip_serializing_if = "Option::is_none")]
    pub made: Option<Override>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub errors: Option<Vec<String>>,
}
