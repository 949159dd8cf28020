//! Determines where sign-in codes may be sent: to the account's email address, and to private contact methods that
//! the user has verified.

use pd_base::time::Timestamp;

use crate::state::State;
use crate::user::channel::Channel;
use crate::user::{ContactMethod, DEFAULT_EMAIL_LABEL, User};

/// Who can read the messages sent on a channel.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Audience {
    /// The owner of the address.
    Private,
    /// Either one person or a chat room. Telling the two apart requires the decrypted address or the server's
    /// configuration, and neither is available here. The channel itself must strip the sign-in code from any
    /// message to a room.
    Unknown,
    /// Programs, logs or people that `pd` knows nothing about.
    Shared,
}

impl Channel {
    pub fn audience(self) -> Audience {
        match self {
            Self::Email | Self::Sms | Self::Ntfy | Self::Pushover | Self::Slack | Self::WebPush => {
                Audience::Private
            }
            Self::Telegram | Self::Gateway => Audience::Unknown,
            Self::Webhook | Self::Console | Self::Phone | Self::Push | Self::Subscription | Self::Teams => {
                Audience::Shared
            }
        }
    }
}

/// Whether sign-in codes for the user may be sent to this contact method.
pub fn may_receive_codes(state: &State, user: &User, method: &ContactMethod, now: Timestamp) -> bool {
    if is_account_email(user, method) {
        return true;
    }
    if method.channel.audience() == Audience::Shared
        || method.health.unverified
        || is_untrusted(state, user, method)
        || is_used_by_others(state, user, method)
    {
        return false;
    }
    match method.channel {
        Channel::WebPush => has_valid_session(state, user, method, now),
        // Before 0.4.0, changing the account's email left the old address as a contact method with the default
        // label. Trust such an address only after a test message was confirmed.
        Channel::Email => &*method.label != DEFAULT_EMAIL_LABEL || method.health.test_answered_at.is_some(),
        _ => true,
    }
}

/// Whether a test message to this contact method includes a verification code.
pub fn needs_verification(state: &State, user: &User, method: &ContactMethod) -> bool {
    method.health.unverified || (method.channel.spec().needs_code && is_untrusted(state, user, method))
}

/// Returns the input from which a verification code is derived. Reporting a lost device changes the input. This
/// invalidates the old code, which may still be readable on that device.
pub fn verification_subject(state: &State, user: &User, method: &ContactMethod) -> String {
    let fingerprint = &method.address.fingerprint;
    match state.sign_ins.get(&user.id).and_then(|sign_ins| sign_ins.links_revoked_at) {
        Some(at) => format!("{fingerprint} {}", at.as_millis()),
        None => fingerprint.to_string(),
    }
}

pub fn is_account_email(user: &User, method: &ContactMethod) -> bool {
    method.channel == Channel::Email && method.address.fingerprint == user.email.fingerprint
}

fn is_untrusted(state: &State, user: &User, method: &ContactMethod) -> bool {
    state.sign_ins.get(&user.id).is_some_and(|sign_ins| sign_ins.untrusted_methods.contains(&method.id))
}

/// Whether another user or a team uses the same address. A team's ntfy topic or a duty phone is not private, even
/// if this user has verified it.
fn is_used_by_others(state: &State, user: &User, method: &ContactMethod) -> bool {
    let fingerprint = &method.address.fingerprint;
    let is_same = |other: &ContactMethod| {
        // Ignore unverified entries. Anyone can enter a colleague's number, and doing so must not lock the
        // colleague out.
        other.channel == method.channel
            && other.address.fingerprint == *fingerprint
            && !other.health.unverified
    };
    let mut others = state.users.values().filter(|other| other.id != user.id);
    let mut teams = state.team_channels.values().filter(|team| team.channel == method.channel);
    others.any(|other| other.contact_methods.iter().any(is_same))
        || teams.any(|team| team.endpoint.address.fingerprint == *fingerprint)
}

fn has_valid_session(state: &State, user: &User, method: &ContactMethod, now: Timestamp) -> bool {
    let devices = state.sign_ins.get(&user.id).into_iter().flat_map(|sign_ins| &sign_ins.devices);
    devices
        .filter(|(_, device)| **device == method.id)
        .filter_map(|(session, _)| state.tokens.get(session))
        .any(|session| session.is_valid(state, now))
}
