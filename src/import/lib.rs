//! Reads a PagerDuty, Opsgenie or Grafana OnCall account, and translates it into a configuration for `pd apply`.
//!
//! All sources share one builder, and `field` tracks which parts of the source data were read. `rehearsal`
//! simulates an installation that uses the translated configuration. In that simulation, `shift_comparison` checks
//! who is on call, and `routing` checks who is paged for each alert. `terraform` writes the configuration as
//! Terraform files.
//!
//! This crate does not access any server's state, modify anything or print anything.

pub(crate) mod builder;
mod field;
pub mod grafana_oncall;
mod json;
pub mod layers;
pub mod opsgenie;
pub mod pagerduty;
pub mod rehearsal;
mod routes;
pub mod routing;
pub mod shift_comparison;
pub mod spreadsheet;
pub mod terraform;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_wire::configuration::Configuration;
use serde_json::Value;

#[derive(Clone, PartialEq, Debug, Default)]
pub struct TranslatedAccount {
    pub configuration: Configuration,
    /// Current and future overrides, which cannot be expressed in configuration files.
    pub overrides: Vec<ImportedOverride>,
    /// Messages that explain what was not imported, and why.
    pub skipped: Vec<String>,
    pub schedules: Vec<SourceSchedule>,
    /// The time up to which shifts were fetched for every schedule in `schedules`. Some schedules may have later
    /// shifts.
    pub shifts_until: Timestamp,
    pub alerts: Vec<routing::PastAlert>,
    pub source_ids: Vec<SourceId>,
}

/// The ID of an imported object in the source system.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SourceId {
    pub kind: Kind,
    /// The object's name after the import. For a user, this is the email address.
    pub name: String,
    pub id: String,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImportedOverride {
    pub schedule: String,
    /// The user's email address.
    pub user: String,
    /// The start time, in ISO 8601 format.
    pub start: String,
    /// The end time, in ISO 8601 format.
    pub end: String,
}

impl ImportedOverride {
    pub(crate) fn new(schedule: &str, shift: Shift) -> Self {
        Self {
            schedule: schedule.to_owned(),
            user: shift.user,
            start: shift.start.to_iso(),
            end: shift.end.to_iso(),
        }
    }
}

/// Who is on call in one schedule, according to the source system.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SourceSchedule {
    /// The names of the `pd` schedules that the source schedule is translated into. There is always at least one.
    pub names: Vec<String>,
    pub shifts: Vec<Shift>,
    /// Features of the schedule that are not imported and are known to cause differences.
    pub caveats: Vec<String>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Shift {
    pub start: Timestamp,
    pub end: Timestamp,
    /// The user's email address, if the source has one.
    pub user: String,
}

impl Shift {
    pub(crate) fn from_json(start: &Value, end: &Value, user: &str) -> Option<Self> {
        Self::parse(json::text(start), json::text(end), user)
    }

    /// Parses a shift. Returns `None` if a time is not valid ISO 8601 or the shift is empty.
    pub fn parse(start: &str, end: &str, user: &str) -> Option<Self> {
        Some(Self { start: Timestamp::parse(start)?, end: Timestamp::parse(end)?, user: user.to_lowercase() })
            .filter(|shift| shift.start < shift.end)
    }
}
