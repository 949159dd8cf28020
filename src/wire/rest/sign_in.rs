//! Sessions, codes and invitations; additions of `pd`.

use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Session {
    pub id: String,
    pub user: Reference,
    /// `browser` or `terminal`.
    pub kind: String,
    pub label: String,
    pub created_at: String,
    pub last_used_at: String,
    /// Whether this request is made in it.
    pub current: bool,
}

/// A code or an invitation. Only the answer to its creation shows it.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SignInCode {
    /// Null: an invitation, which is a link only.
    pub code: Option<String>,
    /// Null: it was mailed.
    pub url: Option<String>,
    pub expires_at: String,
}

/// The body of `POST /login/token`, which needs no token.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TerminalRequest {
    /// At least 32 random characters, the same in each request until a user has admitted the terminal.
    pub secret: String,
    /// Instead: the end of the link of an invitation or a code.
    pub link: Option<String>,
    /// What lists of sessions call it.
    pub label: String,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "status", rename_all = "snake_case")]
pub enum TerminalLogin {
    /// Until a user enters the code at the URL.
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
    Session: "session", "sessions";
    SignInCode: "sign_in_code", "sign_in_codes";
    TerminalRequest: "login", "logins";
    TerminalLogin: "login", "logins";
}
