//! Dependencies between services and business services. They are informational, and never affect paging.
//!
//! The dependent stores the IDs that it depends on, and the tables' indices give the other direction. Cycles are allowed,
//! because real systems have them and nothing follows dependencies transitively.

use serde::{Deserialize, Serialize};

use crate::id::ObjectId;

/// Maximum number of dependencies of one service, in each direction.
pub(crate) const DEPENDENCIES_MAX: usize = 500;

/// Each side is a service or a business service.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Dependency {
    pub dependent: ObjectId,
    pub supporting: ObjectId,
}

impl Dependency {
    /// Derived from both sides, so it needs no storage and is stable.
    pub fn id(self) -> String {
        format!("D{}{}", self.dependent, self.supporting)
    }
}
