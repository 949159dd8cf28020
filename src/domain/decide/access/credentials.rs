//! Applies the credential model to commands: finds a command's origin, checks the changes it made to sign-in
//! methods, and carries out revocations.

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::mutants::{self, Mutant};

use super::{sign_in, token};
use crate::access::Access;
use crate::access::actor::Actor;
use crate::access::credential::Origin;
use crate::access::sign_in::{CodeKind, SignIns};
use crate::command::{CommandOutput, Rejection};
use crate::decide::check;
use crate::decide::draft::{Draft, Savepoint};
use crate::decide::paging::page;
use crate::fact::Fact;
use crate::id::UserId;
use crate::notification::notice::Notice;
use crate::query::access::destinations::{Audience, is_account_email, may_receive_codes};
use crate::query::access::revocation::Revocation;
use crate::state::State;
use crate::user::{Channel, ContactMethod, User};

pub(super) const SIGN_IN_AGAIN: &str =
    "this requires a sign-in within the last 10 minutes: sign in again (`pd login`)";

/// Returns the origin of any credential that this command creates, or `None` if the command comes from the server's
/// machine or the sign-in page.
pub(crate) fn origin(draft: &Draft, actor: Actor) -> Result<Option<Origin>, Rejection> {
    origin_in(&draft.state, actor)
}

/// Rejects the command if the store is still in format 6. That format cannot store the limits that a sign-in code
/// or a feed inherits from the token that creates it.
pub(crate) fn check_limits_can_be_stored(draft: &Draft) -> Result<(), Rejection> {
    if draft.state.has_format_7() {
        return Ok(());
    }
    Err(check::invalid(
        "expiring or role-limited tokens need a newer storage format for this: run `pd store upgrade`",
    ))
}

fn origin_in(state: &State, actor: Actor) -> Result<Option<Origin>, Rejection> {
    let Some(id) = actor.token else { return Ok(None) };
    // The token was valid when the request was authenticated, but may have been revoked since. A command that races
    // with a revocation must fail.
    let token =
        state.tokens.get(&id).ok_or_else(|| check::invalid("this token or session has been revoked"))?;
    Ok(Some(Origin::of(token)))
}

/// Checks the changes to users since the savepoint. The check compares the old and new states, so it catches a
/// changed sign-in method no matter which command made the change.
pub(crate) fn check_since(draft: &mut Draft, before: &Savepoint, actor: Actor) -> Result<(), Rejection> {
    let old_state = before.state();
    if old_state.users.ptr_eq(&draft.state.users) {
        return Ok(());
    }
    let changed = draft.state.changed_objects(old_state).filter(|(kind, _)| *kind == Kind::User);
    let users: Vec<_> =
        changed.filter_map(|(_, id)| draft.state.users.get(&UserId::from(id)).cloned()).collect();
    for user in users {
        let origin = origin_in(old_state, actor)?;
        let old = old_state.users.get(&user.id).map(|old| &**old);
        if let Some(origin) = &origin {
            check_account(draft, origin, old, &user)?;
        }
        let is_trusted = origin.is_none_or(|origin| origin.may_add_sign_in_method(user.id, draft.now));
        record_trust(draft, old, &user, is_trusted || mutants::is(Mutant::AnyTokenAddsSignInMethod));
        if let Some(old) = old {
            retire_addresses(draft, old_state, old, &user, actor);
        }
    }
    Ok(())
}

/// Checks that `origin` may make these changes to a user's role and account email. The email is protected because a
/// sign-in code sent to it grants an unrestricted session.
fn check_account(draft: &Draft, origin: &Origin, old: Option<&User>, new: &User) -> Result<(), Rejection> {
    let is_admin = |user: &User| user.role.access() == Access::Administer;
    if origin.is_restricted() && is_admin(new) && !old.is_some_and(is_admin) {
        return Err(check::invalid(format!(
            "a token that expires cannot make {} an admin or owner: use a token without an expiry",
            new.name
        )));
    }
    let is_email_changed = old.is_some_and(|old| old.email.fingerprint != new.email.fingerprint);
    if is_email_changed && origin.is_restricted() {
        return Err(check::invalid(
            "a token that expires or has a limited role cannot change the email that a user signs in with: use a token \
             without these limits, or ask an admin",
        ));
    }
    if is_email_changed && !origin.may_add_sign_in_method(new.id, draft.now) {
        return Err(check::invalid(SIGN_IN_AGAIN));
    }
    Ok(())
}

fn has_address_of(user: &User, method: &ContactMethod) -> bool {
    user.contact_method(method.id).is_some_and(|own| {
        own.address.fingerprint == method.address.fingerprint && own.country_code == method.country_code
    })
}

/// Records which new addresses are trusted. A new address always receives pages, but it receives sign-in codes only
/// if a trusted credential added it.
fn record_trust(draft: &mut Draft, old: Option<&User>, user: &User, is_trusted: bool) {
    if !draft.state.has_format_7() {
        return;
    }
    // The former account email is treated as a new address, because it was trusted only as long as it was the
    // account email.
    let is_new = |method: &&ContactMethod| {
        !old.is_some_and(|old| {
            has_address_of(old, method) && is_account_email(old, method) == is_account_email(user, method)
        })
    };
    sign_in::change(draft, user.id, |sign_ins| {
        sign_ins.untrusted_methods.retain(|id| user.contact_method(*id).is_some());
        for method in user.contact_methods.iter().filter(is_new) {
            let is_relevant =
                method.channel.audience() != Audience::Shared && !is_account_email(user, method);
            // Additional email addresses are never verified.
            if is_relevant && (!is_trusted || method.channel == Channel::Email) {
                sign_ins.untrusted_methods.insert(method.id);
            } else {
                sign_ins.untrusted_methods.remove(&method.id);
            }
        }
    });
}

/// Revokes the codes that were sent to addresses the user no longer has, and notifies those addresses.
fn retire_addresses(draft: &mut Draft, old_state: &State, old: &User, new: &User, actor: Actor) {
    let retired: Vec<_> = old
        .contact_methods
        .iter()
        .filter(|method| !has_address_of(new, method) && !is_account_email(old, method))
        .filter(|method| may_receive_codes(old_state, old, method, draft.now))
        .collect();
    let is_email_changed = old.email.fingerprint != new.email.fingerprint;
    if retired.is_empty() && !is_email_changed {
        return;
    }
    sign_in::change(draft, new.id, |sign_ins| {
        sign_ins.codes.retain(|code| code.used_at.is_some() || !matches!(code.kind, CodeKind::Sent(_)));
    });
    if !draft.state.has_format_7() {
        return;
    }
    let reachable = retired
        .into_iter()
        .filter(|method| !method.is_oversized())
        .filter(|method| method.channel != Channel::WebPush && method.health.opted_out_at().is_none());
    let mut former: Vec<_> = reachable.map(page::former_contact).collect();
    // The first user starts with a placeholder email such as `root@localhost` and is paged on the console. Do not
    // send a notice to the placeholder.
    let was_placeholder = !old_state.sign_ins.contains_key(&old.id)
        && old.contact_methods.iter().all(|method| method.channel == Channel::Console);
    if is_email_changed && !was_placeholder {
        former.push(page::unlisted_email(&old.email));
    }
    for contact in former {
        page::send_notice_to(draft, new.id, Notice::SignInAddressChanged { by: actor.user }, vec![contact]);
    }
}

pub(crate) fn revoke_devices(
    draft: &mut Draft,
    actor: Actor,
    user: UserId,
) -> Result<CommandOutput, Rejection> {
    let user = check::find::<User>(draft, user)?;
    let plan = Revocation::for_lost_device(&draft.state, &user, actor.token, draft.now);
    execute(draft, &plan)?;
    let now = draft.now;
    let remaining = check::find::<User>(draft, user.id)?;
    // Phone numbers and apps stop receiving sign-in codes but still receive pages, because a replacement phone
    // usually has the same number and apps.
    let on_device = remaining.contact_methods.iter().filter(|method| method.channel.spec().needs_code);
    sign_in::change(draft, user.id, |sign_ins| {
        sign_ins.untrusted_methods.extend(on_device.map(|method| method.id));
        sign_ins.links_revoked_at = Some(now);
    });
    Ok(CommandOutput::Changed)
}

/// Deletes the user, along with their credentials and every credential derived from those.
pub(crate) fn delete_user(draft: &mut Draft, user: &User) -> Result<(), Rejection> {
    let identity = draft.state.sign_ins.get(&user.id).and_then(|sign_ins| sign_ins.identity.clone());
    let plan = Revocation::for_offboarding(&draft.state, user, draft.now);
    execute(draft, &plan)?;
    crate::decide::on_call::schedule::remove_user(draft, user.id);
    draft.emit(Fact::UserDeleted { id: user.id });
    let deleted =
        SignIns { identity, deleted_email: Some(user.email.fingerprint.clone()), ..SignIns::default() };
    if draft.state.has_format_7() && !draft.state.sign_ins.values().any(|sign_ins| **sign_ins == deleted) {
        draft.emit(Fact::SignInsChanged { user: user.id, sign_ins: Arc::new(deleted) });
    }
    Ok(())
}

fn execute(draft: &mut Draft, plan: &Revocation) -> Result<(), Rejection> {
    for token in &plan.tokens {
        token::revoke(draft, token.id)?;
    }
    for (user, revoked) in &plan.codes {
        sign_in::change(draft, *user, |sign_ins| sign_ins.codes.retain(|code| code != revoked));
    }
    for feed in &plan.feeds {
        draft.emit(Fact::FeedRevoked { id: feed.id });
    }
    Ok(())
}
