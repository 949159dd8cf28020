//! Sessions, sign-in codes and invitations. These are `pd` extensions.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Session {
    pub id: String,
    pub user: Reference,
    /// `browser` or `terminal`.
    pub kind: String,
    pub label: String,
    pub created_at: String,
    pub last_used_at: String,
    /// Whether this is the session that made the request.
    pub current: bool,
}

/// A sign-in code or invitation. It is returned only once, when it is created.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct SignInCode {
    /// The sign-in code. Null for an invitation, which has only a link.
    pub code: Option<String>,
    /// The sign-in link, or null if it was sent by email.
    pub url: Option<String>,
    pub expires_at: String,
}

/// A new user's invitation.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Invitation {
    pub user: Reference,
    /// The sign-in link, or null if it was sent by email.
    pub url: Option<String>,
    pub expires_at: String,
}

/// The result of revoking the credentials that a user's lost device may hold, as human-readable descriptions.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Revocation {
    pub revoked: Vec<String>,
    /// Credentials that are still valid and should be reviewed.
    pub kept: Vec<String>,
}

/// The body of `POST /login/token`, which does not require authentication.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct TerminalRequest {
    /// At least 32 random characters. Send the same value in every poll until a user has authorized the CLI.
    pub secret: String,
    /// The token at the end of an invitation or sign-in link. Used instead of `secret`.
    pub link: Option<String>,
    /// The name to display for this session in the list of sessions.
    pub label: String,
}

/// The state of a CLI login. While `status` is `pending`, a user must enter `code` at `url`. Once it is
/// `done`, the response contains the `token` and the name of the `user`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "status", rename_all = "snake_case")]
pub enum TerminalLogin {
    /// Waiting for a user to enter the code at the URL.
    Pending {
        code: String,
        url: String,
    },
    Done {
        token: String,
        user: String,
    },
}

named! {
    Invitation: "invitation", "invitations";
    Revocation: "revocation", "revocations";
    Session: "session", "sessions";
    SignInCode: "sign_in_code", "sign_in_codes";
    TerminalRequest: "login", "logins";
    TerminalLogin: "login", "logins";
}
