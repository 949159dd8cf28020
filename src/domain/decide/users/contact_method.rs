//! Commands that track whether a contact method is reachable: test messages, verification codes for new addresses,
//! and opt-outs (STOP).

use crate::access::actor::Actor;
use crate::command::{CommandOutput, Rejection};
use crate::decide::access::{credentials, sign_in};
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::paging::page;
use crate::fact::Fact;
use crate::id::{ContactMethodId, UserId};
use crate::notification::purpose::Purpose;
use crate::user::consent::{Address, Consent, ConsentChange};
use crate::user::{ContactHealth, ContactMethod, User};

/// Sends a test message to each of the user's contact methods. Messages to unverified methods include the
/// verification code.
pub(crate) fn test(draft: &mut Draft, user: UserId) -> Result<CommandOutput, Rejection> {
    let user = check::find::<User>(draft, user)?;
    if user.contact_methods.is_empty() {
        return Err(check::invalid(format!("{} has no contact methods: add one first", user.name)));
    }
    page::send_to_user(draft, &user, None, Purpose::Ping, |_| true);
    Ok(CommandOutput::Changed)
}

/// Applies a change to a user's contact methods. If the user made the change themselves, also sends a verification
/// code to each new address.
///
/// If someone else made the change, the code is not sent until the next test message. Otherwise, applying a
/// configuration file with many users would message all of them.
pub(crate) fn with_verification_codes(
    draft: &mut Draft,
    actor: Actor,
    user: UserId,
    change: impl FnOnce(&mut Draft) -> Result<CommandOutput, Rejection>,
) -> Result<CommandOutput, Rejection> {
    let before = draft.state.users.get(&user).cloned();
    let output = change(draft)?;
    let after = draft.state.users.get(&user).filter(|_| actor.user == Some(user)).cloned();
    if let (Some(before), Some(after)) = (before, after) {
        let is_unchanged = |method: &ContactMethod| {
            let old = before.contact_method(method.id);
            old.is_some_and(|old| {
                old.address.fingerprint == method.address.fingerprint
                    && old.country_code == method.country_code
            })
        };
        page::send_codes(draft, &after, |method| method.health.unverified && !is_unchanged(method));
    }
    Ok(output)
}

/// Marks a contact method as verified. `address` is the fingerprint of the address that the code was sent to.
pub(crate) fn verify(
    draft: &mut Draft,
    actor: Actor,
    user: UserId,
    id: ContactMethodId,
    address: &str,
) -> Result<CommandOutput, Rejection> {
    let found = check::find::<User>(draft, user)?;
    let method = found.contact_method(id).ok_or_else(|| check::not_found("contact method", id))?;
    if *method.address.fingerprint != *address {
        return Err(check::invalid("the address has changed since the code was sent: send a new test page"));
    }
    set_test_answered(draft, user, id);
    if credentials::origin(draft, actor)?.is_none_or(|origin| origin.may_add_sign_in_method(user, draft.now))
    {
        sign_in::change(draft, user, |sign_ins| _ = sign_ins.untrusted_methods.remove(&id));
    }
    Ok(CommandOutput::Changed)
}

pub(crate) fn set_verified(draft: &mut Draft, user: UserId, id: ContactMethodId) {
    change_health(draft, user, id, |health| ContactHealth { unverified: false, ..health });
}

/// Records that the contact method's owner replied to a test message or entered the verification code.
pub(crate) fn set_test_answered(draft: &mut Draft, user: UserId, id: ContactMethodId) {
    let test_answered_at = Some(draft.now);
    change_health(draft, user, id, |health| ContactHealth { unverified: false, test_answered_at, ..health });
}

fn change_health(
    draft: &mut Draft,
    user: UserId,
    id: ContactMethodId,
    change: impl FnOnce(ContactHealth) -> ContactHealth,
) {
    let Some(method) = draft.state.users.get(&user).and_then(|user| user.contact_method(id)) else { return };
    let health = change(method.health.clone());
    if health != method.health {
        let method = Box::new(ContactMethod { health, ..method.clone() });
        draft.emit(Fact::ContactMethodSet { user, method });
    }
}

/// Records an opt-out or opt-in for an address.
///
/// People who text `Cancel` or `End` often intend to act on an incident and do not realize that they have opted
/// out. They are therefore notified of the opt-out through their other contact methods.
pub(crate) fn change_consent(
    draft: &mut Draft,
    address: &Address,
    change: ConsentChange,
) -> Result<CommandOutput, Rejection> {
    let changed = change.contact_methods(&draft.state, address);
    for methods in changed.chunk_by(|(one, _), (other, _)| one == other) {
        let user = check::find::<User>(draft, methods[0].0)?;
        for method in methods.iter().filter_map(|(_, id)| user.contact_method(*id)) {
            let health = ContactHealth { consent: Some(change), ..method.health.clone() };
            let method = Box::new(ContactMethod { health, ..method.clone() });
            draft.emit(Fact::ContactMethodSet { user: user.id, method });
        }
        if change.consent == Consent::Withdrawn {
            let user = check::find::<User>(draft, user.id)?;
            page::send_to_user(draft, &user, None, Purpose::OptedOut, |method| {
                method.health.opted_out_at().is_none()
            });
        }
    }
    Ok(CommandOutput::Changed)
}
