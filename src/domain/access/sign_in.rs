//! Signing in: codes for one use, invitations, and accounts at an identity provider.
//!
//! The state has no secret. What is typed or opened follows from a code's nonce and the installation's key; whoever submits a
//! command has checked it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::credential::Origin;
use super::token::SessionKind;
use crate::id::{ContactMethodId, TokenId};

pub const CODE_LIFETIME: Duration = Duration::from_secs(10 * 60);
pub const INVITATION_LIFETIME: Duration = Duration::from_hours(7 * 24);
/// After so many wrong ones, a code cannot be typed any more. Its link still works, so that guessing locks nobody out.
pub const FAILED_ATTEMPTS_MAX: u8 = 5;
/// Anybody can have codes sent. While a user has so many that work, no other is.
const SENT_MAX: usize = 2;

/// What is known of one user's ways to sign in.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SignIns {
    /// Oldest first. Some that have ended stay, so that their links can say so.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub codes: Vec<Code>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<Identity>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub invited_at: Option<Timestamp>,
    /// When codes went to the telephone, within a day and since the last sign-in.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "sent_to_telephone")]
    pub sent_to_phone: Vec<Timestamp>,
    /// When the user was last told of guessing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warned_at: Option<Timestamp>,
    /// The contact method by which the browser of a session gets Web Push.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub devices: BTreeMap<TokenId, ContactMethodId>,
    /// Contact methods that get pages but no sign-in codes: they were added with a restricted credential, or may be on a
    /// lost device. From format 7.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub untrusted_methods: BTreeSet<ContactMethodId>,
    /// Links in notifications that were sent to the user before this time no longer act. From format 7.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub links_revoked_at: Option<Timestamp>,
    /// Set if the user was deleted: the fingerprint of their email. Together with `identity`, it keeps SSO from
    /// creating the user again. From format 7.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deleted_email: Option<Arc<str>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Code {
    pub nonce: u64,
    pub kind: CodeKind,
    pub created_at: Timestamp,
    pub wrong_tries: u8,
    pub used_at: Option<Timestamp>,
    /// `None`: requested on the sign-in page, or created before format 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CodeKind {
    /// Shown to the user, or to an administrator.
    Shown,
    Sent(CodeChannel),
    /// A link that is good for a week. Without a way, it is only shown.
    Invitation(Option<CodeChannel>),
    /// The user has admitted the terminal whose code is the nonce.
    Terminal,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CodeChannel {
    #[serde(rename = "mail")]
    Email,
    /// A text message, a push or a chat.
    #[serde(rename = "telephone")]
    Phone,
}

/// How somebody has shown that they have a code.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Proof {
    Typed,
    Link,
    /// The secret from which a terminal's code follows.
    Terminal,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum CodeRejection {
    #[error("it was already used at {}; if that was not you, ask an admin to revoke that session", .0.to_iso())]
    Used(Timestamp),
    #[error("it has expired or was replaced by a newer one")]
    Expired,
    #[error("there were too many failed attempts; the sign-in link still works")]
    TooManyAttempts,
}

impl Code {
    pub fn expires_at(&self) -> Timestamp {
        let is_invitation = matches!(self.kind, CodeKind::Invitation(_));
        let end = self.created_at.plus(if is_invitation { INVITATION_LIFETIME } else { CODE_LIFETIME });
        self.session_origin().and_then(|origin| origin.expires_at).map_or(end, |limit| end.min(limit))
    }

    /// Whether it has neither been used nor expired.
    pub fn is_pending(&self, now: Timestamp) -> bool {
        self.used_at.is_none() && now < self.expires_at()
    }

    /// What a session that starts with this code derives from. An emailed invitation passes nothing on, because its
    /// creator never sees the link.
    pub fn session_origin(&self) -> Option<Origin> {
        self.origin.filter(|_| self.kind != CodeKind::Invitation(Some(CodeChannel::Email)))
    }

    /// # Errors
    /// Why this proof of it signs nobody in.
    pub fn check(&self, proof: Proof, now: Timestamp) -> Result<(), CodeRejection> {
        let fits = match self.kind {
            CodeKind::Shown | CodeKind::Sent(_) => proof != Proof::Terminal,
            CodeKind::Invitation(_) => proof == Proof::Link,
            CodeKind::Terminal => proof == Proof::Terminal,
        };
        match self.used_at {
            Some(at) => Err(CodeRejection::Used(at)),
            None if !fits || now >= self.expires_at() => Err(CodeRejection::Expired),
            None if proof == Proof::Typed && self.wrong_tries >= FAILED_ATTEMPTS_MAX => {
                Err(CodeRejection::TooManyAttempts)
            }
            None => Ok(()),
        }
    }
}

impl SignIns {
    /// # Errors
    /// As [`Code::check`].
    pub fn check(&self, nonce: u64, proof: Proof, now: Timestamp) -> Result<&Code, CodeRejection> {
        let code = self.codes.iter().rfind(|code| code.nonce == nonce).ok_or(CodeRejection::Expired)?;
        code.check(proof, now).map(|()| code)
    }

    /// The codes that can be typed now.
    pub fn typeable(&self, now: Timestamp) -> impl Iterator<Item = &Code> {
        self.codes.iter().filter(move |code| code.check(Proof::Typed, now).is_ok())
    }

    /// Whether another code is sent this way. If not, one that went there still works.
    pub fn may_send(&self, way: CodeChannel, now: Timestamp) -> bool {
        let works = |code: &&Code| code.kind == CodeKind::Sent(way) && code.check(Proof::Link, now).is_ok();
        self.codes.iter().filter(works).count() < SENT_MAX
    }
}

/// An account at an identity provider.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Identity {
    pub issuer: Arc<str>,
    /// Hashes of the ids that the provider has for it; one that is equal suffices.
    pub ids: Vec<Arc<str>>,
}

impl Identity {
    pub(crate) fn is_linked_in(&self, known: &SignIns) -> bool {
        known.identity.as_ref().is_some_and(|linked| linked.is_same(self))
    }

    pub fn is_same(&self, other: &Self) -> bool {
        self.issuer == other.issuer && self.ids.iter().any(|id| other.ids.contains(id))
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NewSession {
    pub kind: SessionKind,
    /// SHA-256 of its secret, as hex.
    pub sha256: Arc<str>,
    /// The browser, or the terminal's machine.
    pub label: Arc<str>,
    /// The session that this browser had. It ends, and its Web Push goes on with the new one if the user is the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<TokenId>,
}
