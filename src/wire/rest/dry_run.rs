//! The response to a dry run. This is a `pd` extension.

use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::status_update::Recipients;

/// What a request would do. The default claims nothing, so it also stands for an unknown outcome.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DryRunOutcome {
    /// Whether everything is known to be in the requested state already.
    pub unchanged: bool,
    /// The users who would be paged, and those whom the request needs but cannot reach.
    pub paged: Recipients,
    /// The parts of the request that would fail without failing the rest.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
    /// How teams are affected: who gains or loses permissions, and which services a global rule or window reaches.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub team_impact: Vec<String>,
}

named! { DryRunOutcome: "dry_run", "dry_runs"; }

impl DryRunOutcome {
    /// Combines the outcomes of a change that takes several steps.
    pub fn combine(steps: impl IntoIterator<Item = Self>) -> Self {
        let combined = steps.into_iter().reduce(|mut all, step| {
            all.unchanged &= step.unchanged;
            all.paged.merge(step.paged);
            all.errors.extend(step.errors);
            all.team_impact.extend(step.team_impact);
            all
        });
        combined.unwrap_or_default()
    }
}
