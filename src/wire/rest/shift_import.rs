//! Atomic imports of shifts into several schedules. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::schedule::OverrideCreate;
use super::shifts::Effect;

/// Maximum number of shifts in one import. The limit ensures that an import fits in one journal entry.
pub const SHIFTS_MAX: usize = 2_000;
/// Maximum number of schedules in one import.
pub const SCHEDULES_MAX: usize = 50;

/// A request to import shifts.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ShiftImportCreate {
    pub schedules: Vec<ScheduleShifts>,
}

/// Who is on call for one schedule from `start` to `end`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ScheduleShifts {
    /// The name of the schedule, which is created if it does not exist.
    pub name: String,
    /// The time zone for times without a UTC offset, and for the schedule if it is created.
    pub time_zone: String,
    pub start: String,
    pub end: String,
    /// The shifts, in order and without overlaps. Between them, the schedule's layers decide who is on call.
    pub shifts: Vec<OverrideCreate>,
}

/// What an import changed, or what it would change if `dry_run=true`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ShiftImport {
    #[serde(flatten)]
    pub effect: Effect,
    pub schedules: Vec<ImportedSchedule>,
}

/// What an import changed in one schedule.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ImportedSchedule {
    pub name: String,
    /// Whether the import creates the schedule.
    pub created: bool,
    pub overrides_created: usize,
    /// The number of overrides that are removed or shortened.
    pub overrides_removed: usize,
}

named! {
    ShiftImportCreate: "shift_import", "shift_imports";
    ShiftImport: "shift_import", "shift_imports";
}
