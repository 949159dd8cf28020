//! Dependencies between services and business services. They are informational, and never affect paging.
//!
//! The dependent service stores the IDs of the services that it depends on, and table indexes provide the reverse
//! lookup. Cycles are allowed because real systems have them. They are harmless, since no code follows dependencies
//! transitively.

use serde::{Deserialize, Serialize};

use crate::id::ObjectId;

/// Maximum number of dependencies of one service, in each direction.
pub(crate) const DEPENDENCIES_MAX: usize = 500;

/// A dependency between two objects, each of which is a service or a business service.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Dependency {
    pub dependent: ObjectId,
    pub supporting: ObjectId,
}

impl Dependency {
    /// Returns the dependency's ID. It is derived from the IDs of both objects, so it is stable and does not need
    /// to be stored.
    pub fn id(self) -> String {
        format!("D{}{}", self.dependent, self.supporting)
    }
}
