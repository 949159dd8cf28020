//! Teams and their members.

use pd_base::fields::present;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::{Reference, headed};

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Team {
    #[serde(flatten)]
    pub head: Reference,
    pub name: String,
    pub description: Option<String>,
    pub parent: Option<Reference>,
    pub default_role: String,
    /// An addition of `pd`: so long before each shift, its user gets a test page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub test_before_shift_in_minutes: Option<u64>,
}

named! { Kind::Team: Team, TeamUpdate; }
headed!(Team);

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct TeamUpdate {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub description: Option<Option<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub test_before_shift_in_minutes: Option<Option<u64>>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Member {
    pub user: Reference,
    /// `manager`, `responder` or `observer`.
    pub role: String,
}

named! { Member: "member", "members"; }

/// The body of `PUT /teams/{id}/users/{user_id}`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Membership {
    pub role: Option<String>,
}
