//! Schedules, their layers and overrides.

use pd_base::fields::present;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::escalation_policy::EscalationPolicy;
use super::reference::{Linked, Reference, ReferenceInput, headed};

/// Layers and rendered entries are only in responses about one schedule.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Schedule {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub time_zone: String,
    pub description: Option<String>,
    /// From the highest to the lowest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schedule_layers: Option<Vec<Layer>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overrides_subschedule: Option<Subschedule>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub final_schedule: Option<Subschedule>,
    /// Only with `include_next_oncall_for_user`: the next shift of that user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_oncall_for_user: Option<Entry>,
    pub users: Vec<Reference>,
    pub escalation_policies: Vec<Linked<EscalationPolicy>>,
    pub teams: Vec<Reference>,
}

named! { Kind::Schedule: Schedule, ScheduleUpdate; }
headed!(Schedule);

/// Users who take turns.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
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
    /// An addition of `pd`: turns count Monday to Friday only.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub working_days: bool,
    /// An addition of `pd`: the zone of its handoffs and restrictions, if that is not the schedule's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Member {
    pub user: Reference,
}

/// When a layer is active.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Restriction {
    /// `daily_restriction` or `weekly_restriction`.
    #[serde(rename = "type")]
    pub kind: String,
    /// `HH:MM:SS`.
    pub start_time_of_day: String,
    /// 1: Monday … 7: Sunday; of a weekly restriction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_day_of_week: Option<u8>,
    pub duration_seconds: u32,
}

/// The result of all layers and overrides, or of the overrides alone.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Subschedule {
    pub name: String,
    pub rendered_schedule_entries: Vec<Entry>,
    pub rendered_coverage_percentage: Option<f64>,
    /// An addition of `pd`: when nobody is on call; only in the final schedule.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<Gap>,
    /// An addition of `pd`: when all users of a layer are absent; only in the final schedule.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub absent_layers: Vec<AbsentLayer>,
}

/// A period in which all users of a layer are absent.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct AbsentLayer {
    /// Omitted where it is clear.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schedule: Option<Reference>,
    /// The layer's name.
    pub layer: String,
    pub start: String,
    pub end: String,
    /// Who is on call instead.
    pub stands_in: Reference,
    /// Whether that user is absent, too, because nobody else is available.
    pub although_absent: bool,
}

/// A period in which nobody is on call.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Gap {
    pub start: String,
    pub end: String,
}

/// A shift of one user.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Entry {
    pub start: String,
    /// Null: it does not end.
    pub end: Option<String>,
    pub user: Reference,
}

/// A shift that replaces whoever would be on call.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Override {
    pub id: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub start: String,
    pub end: String,
    pub user: Reference,
}

named! { Override: "override", "overrides"; }

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct ScheduleUpdate {
    /// Only used by a preview.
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
    /// Replaces its teams; omitted: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub teams: Option<Vec<ReferenceInput>>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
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
    /// Omitted: unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub working_days: Option<bool>,
    /// Omitted: unchanged; null: the schedule's.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub time_zone: Option<Option<String>>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct MemberUpdate {
    pub user: ReferenceInput,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OverrideCreate {
    pub start: String,
    pub end: String,
    pub user: ReferenceInput,
}

/// A request to create one override or several.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct OverridesCreate {
    #[serde(rename = "override", default, skip_serializing_if = "Option::is_none")]
    pub one: Option<OverrideCreate>,
    #[serde(rename = "overrides", default, skip_serializing_if = "Option::is_none")]
    pub many: Option<Vec<OverrideCreate>>,
}

/// The result for one of several overrides.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct OverrideOutcome {
    pub status: u16,
    #[serde(rename = "override", skip_serializing_if = "Option::is_none")]
    pub made: Option<Override>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub errors: Option<Vec<String>>,
}
