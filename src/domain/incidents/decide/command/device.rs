//! Browsers that get pages by Web Push. Each belongs to a session, and ends when somebody ends that.

use std::time::Duration;

use super::{check, notification_rule, sign_in, user};
use crate::command::{CommandOutput, NewContactMethod, NotificationRuleFields, Rejection};
use crate::id::{ContactMethodId, TokenId, UserId};
use crate::incidents::decide::draft::Draft;
use crate::incidents::decide::page;
use crate::token::Token;
use crate::user::{Channel, Occasion, Urgency, User};

pub(super) fn add(
    draft: &mut Draft,
    session: TokenId,
    new: &NewContactMethod,
) -> Result<CommandOutput, Rejection> {
    let id = check::find::<Token>(draft, session)?
        .user
        .ok_or_else(|| check::invalid("this session is no user's"))?;
    remove(draft, id, session)?;
    // What is left of this browser's earlier subscriptions.
    for old in
        check::find::<User>(draft, id)?.contact_methods.iter().filter(|it| it.channel == Channel::WebPush)
    {
        if old.address.fingerprint == new.address.fingerprint
            || (old.label == new.label && old.health.has_failed())
        {
            user::delete_method(draft, id, old.id)?;
        }
    }
    let owner = check::find::<User>(draft, id)?;
    let CommandOutput::Object(made) = user::create_method(draft, id, new)? else {
        return Ok(CommandOutput::Unchanged);
    };
    let mut methods = vec![ContactMethodId::from(made)];
    // Without a rule, pages went by the first contact method. Push must not take its place.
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
    sign_in::change(draft, id, |known| {
        known.devices.retain(|session, _| tokens.contains_key(session));
        known.devices.insert(session, made.into());
    });
    Ok(CommandOutput::Object(made))
}

pub(super) fn remove(draft: &mut Draft, id: UserId, session: TokenId) -> Result<(), Rejection> {
    let (mut device, owner) = (None, check::find::<User>(draft, id)?);
    sign_in::change(draft, id, |known| device = known.devices.remove(&session));
    if let Some(method) = device.filter(|method| owner.contact_method(*method).is_some()) {
        user::delete_method(draft, id, method)?;
    }
    Ok(())
}
