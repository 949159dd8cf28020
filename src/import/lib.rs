//! Reads an account of PagerDuty, Opsgenie or Grafana OnCall, and translates it into a configuration for `pd apply`.
//! All sources use one builder; `field` records what they read. `shift_comparison` compares who is on call and `routing` whom
//! alerts reach, both in a `rehearsal`; `terraform` writes the result for Terraform.
//!
//! It knows no server's state, changes nothing, and prints nothing.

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
    /// Current and future overrides: configuration files do not hold them.
    pub overrides: Vec<ImportedOverride>,
    /// What is not imported, and why, in sentences.
    pub skipped: Vec<String>,
    pub schedules: Vec<SourceSchedule>,
    /// The shifts of all `schedules` were read until then, at least.
    pub shifts_until: Timestamp,
    pub alerts: Vec<routing::PastAlert>,
    pub source_ids: Vec<SourceId>,
}

/// The ID that an imported object has at the source.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SourceId {
    pub kind: Kind,
    /// Its name after the import; for a user, the email address.
    pub name: String,
    pub id: String,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImportedOverride {
    pub schedule: String,
    /// An e-mail address.
    pub user: String,
    /// ISO 8601.
    pub start: String,
    /// ISO 8601.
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

/// Who the source says is on call in one of its schedules.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SourceSchedule {
    /// The schedules that it becomes here; at least one.
    pub names: Vec<String>,
    pub shifts: Vec<Shift>,
    /// What it has that is known to make a difference.
    pub caveats: Vec<String>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Shift {
    pub start: Timestamp,
    pub end: Timestamp,
    /// An e-mail address, unless the source has none.
    pub user: String,
}

impl Shift {
    pub(crate) fn from_json(start: &Value, end: &Value, user: &str) -> Option<Self> {
        Self::parse(json::text(start), json::text(end), user)
    }

    /// `None`: a time is not ISO 8601, or the shift is empty.
    pub fn parse(start: &str, end: &str, user: &str) -> Option<Self> {
        Some(Self { start: Timestamp::parse(start)?, end: Timestamp::parse(end)?, user: user.to_lowercase() })
            .filter(|it| it.start < it.end)
    }
}
