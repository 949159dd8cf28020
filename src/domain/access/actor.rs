//! Identifies who performed an action: a user, an integration or the server.

use serde::{Deserialize, Serialize};

use crate::id::{IntegrationId, ServiceId, TokenId, UserId};

/// Who caused a change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Agent {
    User(UserId),
    /// An event received by this integration.
    Integration(IntegrationId),
    /// The service's own automation, such as timeouts and escalation.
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

/// Who submitted a command.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Actor {
    /// The acting user, or `None` if the command acts as the account itself.
    pub user: Option<UserId>,
    /// The token that was used, or `None` if the command was submitted on the server's own machine.
    pub token: Option<TokenId>,
}

impl Actor {
    /// `pd` itself, or an operator on the server's own machine.
    pub const SERVER: Self = Self { user: None, token: None };

    /// Returns the agent that timelines show for this actor.
    pub fn agent(self) -> Agent {
        self.user.map_or(Agent::Account, Agent::User)
    }
}
