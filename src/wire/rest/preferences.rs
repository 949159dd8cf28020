//! What a user is told besides pages; an addition of `pd`.

use serde::{Deserialize, Serialize};

use super::envelope::named;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Preferences {
    /// No notices of changed shifts, and no summaries at handoffs.
    pub mute_shift_notices: bool,
}

named! { Preferences: "preferences", "preferences"; }
