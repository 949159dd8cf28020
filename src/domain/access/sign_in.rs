//! Sign-in with one-time codes, invitations and identity provider accounts.
//!
//! The state holds no secrets. The typed code and the sign-in link are derived from the code's nonce and the
//! installation key, and the caller verifies them before it submits a command.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::credential::Origin;
use super::team_sync::SyncProblem;
use super::token::SessionKind;
use crate::id::{ContactMethodId, TokenId};

pub const CODE_LIFETIME: Duration = Duration::from_secs(10 * 60);
pub const INVITATION_LIFETIME: Duration = Duration::from_hours(7 * 24);
/// Number of failed attempts after which a code can no longer be typed in. The code's link still works, so an
/// attacker cannot lock a user out by guessing.
pub const FAILED_ATTEMPTS_MAX: u8 = 5;
/// Maximum number of valid codes per user and channel. No more are sent once the limit is reached. Anyone can
/// request a code, so without a limit a user could be flooded with messages.
const SENT_MAX: usize = 2;

/// The sign-in state of one user.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SignIns {
    /// The user's codes, oldest first. Some used or expired codes are kept, so that anyone who follows an old link
    /// can be told why it no longer works.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub codes: Vec<Code>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<Identity>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub invited_at: Option<Timestamp>,
    /// The times at which codes were sent to the user's phone during the past day. Cleared on sign-in.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "sent_to_telephone")]
    pub sent_to_phone: Vec<Timestamp>,
    /// When the user was last warned that someone was guessing their code.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warned_at: Option<Timestamp>,
    /// For each session, the contact method through which its browser receives Web Push.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub devices: BTreeMap<TokenId, ContactMethodId>,
    /// Contact methods that receive pages but not sign-in codes, because they were added with a restricted
    /// credential or may be on a lost device. Added in format 7.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub untrusted_methods: BTreeSet<ContactMethodId>,
    /// When the user's notification links were last revoked. Links that were sent before this time can no longer
    /// perform actions. Added in format 7.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub links_revoked_at: Option<Timestamp>,
    /// The fingerprint of the user's email address, set when the user is deleted. Together with `identity`, it
    /// keeps SSO from recreating the user. Added in format 7.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deleted_email: Option<Arc<str>>,
    /// Why the user's teams did not follow their groups at the last SSO sign-in. Added in format 8.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub team_problems: Vec<SyncProblem>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Code {
    pub nonce: u64,
    pub kind: CodeKind,
    pub created_at: Timestamp,
    pub wrong_tries: u8,
    pub used_at: Option<Timestamp>,
    /// The credential that created this code, or `None` if the code was requested on the sign-in page or created
    /// before format 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CodeKind {
    /// A code that is displayed to the user or to an administrator.
    Shown,
    Sent(CodeChannel),
    /// A link that is valid for a week. If no channel is given, it is displayed instead of sent.
    Invitation(Option<CodeChannel>),
    /// A terminal sign-in that the user has authorized. The terminal's code serves as the nonce.
    Terminal,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CodeChannel {
    #[serde(rename = "mail")]
    Email,
    /// An SMS, a push notification or a chat message.
    #[serde(rename = "telephone")]
    Phone,
}

/// How a user proved that they have a code.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Proof {
    Typed,
    Link,
    /// The secret from which a terminal's code is derived.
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

    /// Whether the code is unused and has not expired.
    pub fn is_pending(&self, now: Timestamp) -> bool {
        self.used_at.is_none() && now < self.expires_at()
    }

    /// Returns the origin to be inherited by a session that is started with this code. An emailed invitation passes
    /// on no limits, because its creator never sees the link.
    pub fn session_origin(&self) -> Option<Origin> {
        self.origin.filter(|_| self.kind != CodeKind::Invitation(Some(CodeChannel::Email)))
    }

    /// Checks that this code can be redeemed with `proof`.
    ///
    /// # Errors
    /// Returns an error if the code has been used, has expired, or cannot be redeemed with this kind of proof.
    pub fn check(&self, proof: Proof, now: Timestamp) -> Result<(), CodeRejection> {
        let is_valid_proof = match self.kind {
            CodeKind::Shown | CodeKind::Sent(_) => proof != Proof::Terminal,
            CodeKind::Invitation(_) => proof == Proof::Link,
            CodeKind::Terminal => proof == Proof::Terminal,
        };
        match self.used_at {
            Some(at) => Err(CodeRejection::Used(at)),
            None if !is_valid_proof || now >= self.expires_at() => Err(CodeRejection::Expired),
            None if proof == Proof::Typed && self.wrong_tries >= FAILED_ATTEMPTS_MAX => {
                Err(CodeRejection::TooManyAttempts)
            }
            None => Ok(()),
        }
    }
}

impl SignIns {
    /// Returns the code with this nonce, if it can be redeemed with `proof`.
    ///
    /// # Errors
    /// Returns an error if no code has this nonce, or if [`Code::check`] fails.
    pub fn check(&self, nonce: u64, proof: Proof, now: Timestamp) -> Result<&Code, CodeRejection> {
        let code = self.codes.iter().rfind(|code| code.nonce == nonce).ok_or(CodeRejection::Expired)?;
        code.check(proof, now).map(|()| code)
    }

    /// Returns the codes that can currently be typed in.
    pub fn typeable(&self, now: Timestamp) -> impl Iterator<Item = &Code> {
        self.codes.iter().filter(move |code| code.check(Proof::Typed, now).is_ok())
    }

    /// Whether another code may be sent on this channel. If not, the user still has a valid code that was sent on
    /// the channel earlier.
    pub fn may_send(&self, channel: CodeChannel, now: Timestamp) -> bool {
        let is_valid =
            |code: &&Code| code.kind == CodeKind::Sent(channel) && code.check(Proof::Link, now).is_ok();
        self.codes.iter().filter(is_valid).count() < SENT_MAX
    }
}

/// An account at an identity provider.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Identity {
    pub issuer: Arc<str>,
    /// Hashes of the provider's IDs for this account. Two identities match if they share any ID.
    pub ids: Vec<Arc<str>>,
}

impl Identity {
    pub(crate) fn is_linked_in(&self, sign_ins: &SignIns) -> bool {
        sign_ins.identity.as_ref().is_some_and(|linked| linked.is_same(self))
    }

    pub fn is_same(&self, other: &Self) -> bool {
        self.issuer == other.issuer && self.ids.iter().any(|id| other.ids.contains(id))
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NewSession {
    pub kind: SessionKind,
    /// SHA-256 of the session's secret, as hex.
    pub sha256: Arc<str>,
    /// Describes the browser, or the machine that the terminal runs on.
    pub label: Arc<str>,
    /// This browser's previous session, which is revoked. If both sessions belong to the same user, the previous
    /// session's Web Push subscription moves to the new session.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<TokenId>,
}
