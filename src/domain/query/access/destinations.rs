//! Where sign-in codes may be sent: the account's email, and private contact methods that their user has verified.

use pd_base::time::Timestamp;

use crate::state::State;
use crate::user::channel::Channel;
use crate::user::{ContactMethod, DEFAULT_EMAIL_LABEL, User};

/// Who reads the messages of a channel.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Audience {
    /// The owner of the address.
    Private,
    /// One person or a room. Only the sealed address or the server's configuration says which, so the channel removes
    /// the code from a message to a room.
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
        // Before 0.4.0, a change of the account's email left the old address behind under this label.
        Channel::Email => &*method.label != DEFAULT_EMAIL_LABEL || method.health.test_answered_at.is_some(),
        _ => true,
    }
}

/// Whether a test message to this contact method includes a verification code.
pub fn needs_verification(state: &State, user: &User, method: &ContactMethod) -> bool {
    method.health.unverified || (method.channel.spec().needs_code && is_untrusted(state, user, method))
}

/// What a verification code is derived from. Reporting a lost device changes it, since the device shows the old code.
pub fn verification_subject(state: &State, user: &User, method: &ContactMethod) -> String {
    let fingerprint = &method.address.fingerprint;
    match state.sign_ins.get(&user.id).and_then(|known| known.links_revoked_at) {
        Some(at) => format!("{fingerprint} {}", at.as_millis()),
        None => fingerprint.to_string(),
    }
}

pub fn is_account_email(user: &User, method: &ContactMethod) -> bool {
    method.channel == Channel::Email && method.address.fingerprint == user.email.fingerprint
}

fn is_untrusted(state: &State, user: &User, method: &ContactMethod) -> bool {
    state.sign_ins.get(&user.id).is_some_and(|known| known.untrusted_methods.contains(&method.id))
}

/// A team's ntfy topic or a duty phone is not private, even if this user has verified it.
fn is_used_by_others(state: &State, user: &User, method: &ContactMethod) -> bool {
    let fingerprint = &method.address.fingerprint;
    let is_same = |other: &ContactMethod| {
        // Anyone can enter a colleague's number, which must not cut the colleague off.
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
    let devices = state.sign_ins.get(&user.id).into_iter().flat_map(|known| &known.devices);
    devices
        .filter(|(_, device)| **device == method.id)
        .filter_map(|(session, _)| state.tokens.get(session))
        .any(|session| session.is_valid(state, now))
}
