//! Who did something: a user, an integration or the server.

use serde::{Deserialize, Serialize};

use crate::id::{IntegrationId, ServiceId, TokenId, UserId};

/// Who caused a change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Agent {
    User(UserId),
    /// An event received by this integration.
    Integration(IntegrationId),
    /// The service's own rules: time-outs, escalation.
    Service(ServiceId),
    /// An account-level token, used without naming a user.
    Account,
}

impl Agent {
    pub fn user(self) -> Option<UserId> {
        match self {
            Self::User(user) => Some(user),
            Self::Integration(_) | Self::Service(_) | Self::Account => None,
        }
    }
}

/// Who requests a command.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Actor {
    /// `None`: the account itself.
    pub user: Option<UserId>,
    /// `None`: requested on the server's own machine.
    pub token: Option<TokenId>,
}

impl Actor {
    /// `pd` itself, or somebody on the server's own machine.
    pub const SERVER: Self = Self { user: None, token: None };

    /// As shown in timelines.
    pub fn agent(self) -> Agent {
        self.user.map_or(Agent::Account, Agent::User)
    }
}
