//! Browsers that receive pages through Web Push. Each belongs to a session, and is removed when that session is
//! revoked.

use std::time::Duration;

use super::{notification_rule, user};
use crate::access::token::Token;
use crate::command::{
    CommandOutput, ContactMethodChange, NewContactMethod, NotificationRuleFields, Rejection,
};
use crate::decide::access::sign_in;
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::paging::page;
use crate::id::{ContactMethodId, TokenId, UserId};
use crate::user::{Channel, Occasion, Urgency, User};

pub(crate) fn add(
    draft: &mut Draft,
    session: TokenId,
    new: &NewContactMethod,
) -> Result<CommandOutput, Rejection> {
    let token = check::find::<Token>(draft, session)?;
    let id = token.user.ok_or_else(|| check::invalid("this session has no user"))?;
    // Reject a session that has an expiry time. When it expired, push notifications would either outlive it or stop
    // without warning.
    if token.expires_at.is_some() {
        return Err(check::invalid(
            "this session expires with the token that created it, so it cannot receive push notifications: sign in with \
             a code or SSO",
        ));
    }
    if let Some(rotated) = rotated_method(draft, id, session, new) {
        let change =
            ContactMethodChange { address: Some(new.address.clone()), ..ContactMethodChange::default() };
        user::update_method(draft, id, rotated, &change)?;
        return Ok(CommandOutput::Object(rotated.object_id()));
    }
    remove(draft, id, session)?;
    // Delete contact methods left over from this browser's earlier subscriptions.
    for old in check::find::<User>(draft, id)?
        .contact_methods
        .iter()
        .filter(|method| method.channel == Channel::WebPush)
    {
        if old.address.fingerprint == new.address.fingerprint
            || (old.label == new.label && old.health.has_failed())
        {
            user::delete_method(draft, id, old.id)?;
        }
    }
    let owner = check::find::<User>(draft, id)?;
    let CommandOutput::Object(created) = user::create_method(draft, id, new)? else {
        return Ok(CommandOutput::Unchanged);
    };
    let mut methods = vec![ContactMethodId::from(created)];
    // A user with no high-urgency rule is paged through their first contact method by default. Adding a rule for
    // push would disable that default, so add an explicit rule for the first method as well.
    if !owner.notification_rules.iter().any(|rule| (rule.on, rule.urgency) == (Occasion::Page, Urgency::High))
    {
        methods.extend(page::first_methods(&owner, Urgency::High));
    }
    for contact_method in methods {
        let rule = NotificationRuleFields {
            on: Occasion::Page,
            urgency: Urgency::High,
            delay: Duration::ZERO,
            contact_method,
        };
        notification_rule::create(draft, id, &rule)?;
    }
    let tokens = draft.state.tokens.clone();
    sign_in::change(draft, id, |sign_ins| {
        sign_ins.devices.retain(|session, _| tokens.contains_key(session));
        sign_ins.devices.insert(session, created.into());
    });
    Ok(CommandOutput::Object(created))
}

/// Returns the session's push contact method if a notification rule uses it and the browser has since replaced its
/// subscription. Updating that method in place preserves its notification rules.
fn rotated_method(
    draft: &Draft,
    user: UserId,
    session: TokenId,
    new: &NewContactMethod,
) -> Option<ContactMethodId> {
    let id = *draft.state.sign_ins.get(&user)?.devices.get(&session)?;
    let user = draft.state.users.get(&user)?;
    let is_in_use = user.notification_rules.iter().any(|rule| rule.contact_method == id);
    let is_known =
        user.contact_methods.iter().any(|method| method.address.fingerprint == new.address.fingerprint);
    (is_in_use && !is_known).then_some(id)
}

pub(crate) fn remove(draft: &mut Draft, id: UserId, session: TokenId) -> Result<(), Rejection> {
    let mut device = None;
    let owner = check::find::<User>(draft, id)?;
    sign_in::change(draft, id, |sign_ins| device = sign_ins.devices.remove(&session));
    if let Some(method) = device.filter(|method| owner.contact_method(*method).is_some()) {
        user::delete_method(draft, id, method)?;
    }
    Ok(())
}
