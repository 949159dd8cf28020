//! Access levels. Each endpoint requires a level, and `domain` derives the caller's level from the token and the
//! user who owns it.

/// An access level. Each level includes all the levels before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Access {
    /// Read data.
    Observe,
    /// Edit one's own profile.
    ManageSelf,
    /// Act on incidents, and create overrides.
    Respond,
    /// Change services, schedules, policies, rules and windows.
    Configure,
    /// Create and delete users and tokens, and read the audit log.
    Administer,
}

impl Access {
    /// Returns the name that people use for the lowest role with this access.
    pub fn role_name(self) -> &'static str {
        match self {
            Self::Observe | Self::ManageSelf => "observer",
            Self::Respond => "responder",
            Self::Configure => "manager",
            Self::Administer => "admin",
        }
    }

    /// Describes what this level allows, as a phrase that completes the sentence "… may only …".
    pub fn phrase(self) -> &'static str {
        match self {
            Self::Observe => "read",
            Self::ManageSelf => "read data and edit its own profile",
            Self::Respond => "act on incidents and overrides",
            Self::Configure => "change configuration other than users and tokens",
            Self::Administer => "do everything",
        }
    }
}
