//! Who answers a message, and about which incidents.

use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_channels::check_address;
use pd_domain::channel::Channel;
use pd_domain::id::{ContactMethodId, IncidentNumber, UserId};
use pd_domain::incident::{LogEntryKind, NotifyOutcome};
use pd_domain::incidents::state::State;
use pd_domain::user::User;
use pd_pipeline::keyring::answers::ANSWER_LIFETIME;

use crate::deps::Deps;

/// A user who got a message.
#[derive(Clone, Debug)]
pub(super) struct Answerer {
    pub(super) user: Arc<User>,
    pub(super) contact_method: ContactMethodId,
    /// The incidents that the message was about.
    pub(super) incidents: Vec<IncidentNumber>,
    pub(super) sent_at: Timestamp,
}

/// Why a token permits nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum TokenError {
    /// This installation has not signed it, or it is damaged.
    Invalid,
    /// It is too old, or all links were revoked.
    Expired,
    /// The user or the contact method was removed.
    Removed,
}

/// Why nobody is known to answer from an address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SenderError {
    /// No user has it.
    Unknown,
    /// Nothing was sent there that can be answered.
    NothingSent,
}

/// The latest message about an incident to one contact method.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SentMessage<'a> {
    at: Timestamp,
    to: ContactMethodId,
    /// Empty if the provider did not confirm it.
    receipt: &'a str,
    number: IncidentNumber,
}

impl Answerer {
    pub(super) fn of_token(deps: &Deps, state: &State, token: &str) -> Result<Self, TokenError> {
        let grant = deps.keyring.read_answer(token).ok_or(TokenError::Invalid)?;
        if grant.is_over(deps.clock.now(), state.links_revoked_at) {
            return Err(TokenError::Expired);
        }
        let id = grant.contact_method;
        let user = state.users.values().find(|user| user.contact_method(id).is_some());
        let user = user.cloned().ok_or(TokenError::Removed)?;
        Ok(Self { user, contact_method: id, incidents: grant.incidents, sent_at: grant.sent_at })
    }

    /// Whoever has this address, about the incidents of the latest message there. If `named` has some, only about these,
    /// of all that were sent there. Several users can share a telephone: the one who got the message answers.
    pub(super) fn of_address(
        deps: &Deps,
        state: &State,
        (channel, from): (Channel, &str),
        named: &[IncidentNumber],
    ) -> Result<Self, SenderError> {
        let methods = contact_methods(deps, state, channel, from);
        if methods.is_empty() {
            return Err(SenderError::Unknown);
        }
        let now = deps.clock.now();
        let mut sent: Vec<_> = methods.iter().flat_map(|(_, id)| messages_to(state, *id)).collect();
        sent.retain(|it| now.since(it.at) < ANSWER_LIFETIME);
        sent.retain(|it| named.is_empty() || named.contains(&it.number));
        // An open incident goes before a test page, which the answer confirms all the same.
        let is_open = |it: &SentMessage<'_>| state.incidents.get(&it.number).is_some_and(|it| it.is_open());
        let test = methods.iter().find_map(|(user, contact_method)| {
            let (sent_at, user) = (state.unanswered_test(*user)?, Arc::clone(state.users.get(user)?));
            Some(Self { user, contact_method: *contact_method, incidents: Vec::new(), sent_at })
        });
        if let Some(test) = test.filter(|_| named.is_empty() && !sent.iter().any(is_open)) {
            return Ok(test);
        }
        let latest = sent.iter().max().copied().ok_or(SenderError::NothingSent)?;
        // The incidents of one message have the same time and receipt.
        sent.retain(|it| it.to == latest.to);
        sent.retain(|it| !named.is_empty() || (it.at, it.receipt) == (latest.at, latest.receipt));
        let user = methods.iter().find(|(_, id)| *id == latest.to).and_then(|(id, _)| state.users.get(id));
        Ok(Self {
            user: user.cloned().ok_or(SenderError::Unknown)?,
            contact_method: latest.to,
            incidents: sent.iter().map(|it| it.number).collect(),
            sent_at: latest.at,
        })
    }
}

/// The contact methods with this address.
fn contact_methods(
    deps: &Deps,
    state: &State,
    channel: Channel,
    from: &str,
) -> Vec<(UserId, ContactMethodId)> {
    let Ok(address) = check_address(channel, from, None) else { return Vec::new() };
    // Older releases stored telephone numbers with the country's code.
    let texts = [Some(address.address.clone()), address.with_country_code()];
    let fingerprints = texts.into_iter().flatten().map(|text| deps.keyring.fingerprint(&text));
    let fingerprints: Vec<Arc<str>> = fingerprints.collect();
    let of_user = |user: &Arc<User>| {
        let methods = user.contact_methods.iter().filter(|method| {
            method.channel == channel
                && fingerprints.contains(&method.address.fingerprint)
                && (address.country_code.is_none()
                    || method.country_code.is_none()
                    || method.country_code == address.country_code)
        });
        methods.map(|method| (user.id, method.id)).collect::<Vec<_>>()
    };
    state.users.values().flat_map(of_user).collect()
}

/// The latest message about each incident, unless it certainly did not arrive.
fn messages_to(state: &State, to: ContactMethodId) -> impl Iterator<Item = SentMessage<'_>> {
    state.incidents.values().filter_map(move |incident| {
        let latest = incident.timeline.iter().rev().find_map(|entry| match &entry.what {
            LogEntryKind::Notified { contact_method, outcome, .. } if *contact_method == to => {
                Some((entry.at, outcome))
            }
            _ => None,
        });
        let (at, outcome) = latest?;
        let receipt = match outcome {
            // Whoever answers has got it, whatever the provider reported.
            NotifyOutcome::Sent { receipt } | NotifyOutcome::Undelivered { receipt, .. } => &**receipt,
            NotifyOutcome::Unknown { .. } => "",
            NotifyOutcome::Failed { .. } => return None,
        };
        Some(SentMessage { at, to, receipt, number: incident.number })
    })
}
