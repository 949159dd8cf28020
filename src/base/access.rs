//! Access levels. Endpoints require one, and `domain` derives one from a token and its user.

/// Access level; each includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Access {
    /// Read.
    Observe,
    /// Change one's own user.
    ManageSelf,
    /// Act on incidents, and create overrides.
    Respond,
    /// Change services, schedules, policies, rules and windows.
    Configure,
    /// Create and delete users and tokens, and read the audit record.
    Administer,
}

impl Access {
    /// Completes "may only …".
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
