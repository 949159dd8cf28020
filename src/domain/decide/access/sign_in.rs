//! Sign-in commands.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;

use super::{credentials, token};
use crate::access::actor::Actor;
use crate::access::credential::Origin;
use crate::access::sign_in::{
    Code, CodeChannel, CodeKind, FAILED_ATTEMPTS_MAX, Identity, NewSession, Proof, SignIns,
};
use crate::access::token::Scope;
use crate::command::{CommandOutput, NewToken, NewUser, ProviderSignIn, Rejection, UserChange};
use crate::decide::access::administrators::keeps_administrator;
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::paging::page;
use crate::decide::users::user;
use crate::fact::Fact;
use crate::id::UserId;
use crate::notification::notice::Notice;
use crate::notification::page::{PageContact, page_contact};
use crate::query::access::destinations::{Audience, is_account_email, may_receive_codes};
use crate::user::{Channel, ContactMethod, Role, User};

const DAY: Duration = Duration::from_hours(24);
/// Maximum number of codes kept per user and kind.
const CODES_MAX: usize = 3;
/// Maximum number of codes sent to a user's phone per day without a successful sign-in. Further codes are sent by
/// email, because SMS messages cost money and wake people up.
const PHONE_CODES_PER_DAY_MAX: usize = 6;
/// Maximum number of sessions per user. The least recently used session is evicted first.
const SESSIONS_MAX: usize = 20;

pub(crate) fn change(draft: &mut Draft, user: UserId, change: impl FnOnce(&mut SignIns)) {
    let old = sign_ins_of(draft, user);
    let mut new = (*old).clone();
    change(&mut new);
    if new != *old {
        draft.emit(Fact::SignInsChanged { user, sign_ins: Arc::new(new) });
    }
}

fn sign_ins_of(draft: &Draft, user: UserId) -> Arc<SignIns> {
    draft.state.sign_ins.get(&user).cloned().unwrap_or_default()
}

pub(crate) fn issue(
    draft: &mut Draft,
    actor: Actor,
    user: UserId,
    nonce: u64,
    kind: CodeKind,
) -> Result<CommandOutput, Rejection> {
    let user = check::find::<User>(draft, user)?;
    let now = draft.now;
    let origin = code_origin(draft, actor, user.id, kind)?;
    let mut new = (*sign_ins_of(draft, user.id)).clone();
    new.sent_to_phone.retain(|at| now.since(*at) < DAY);
    match kind {
        CodeKind::Shown | CodeKind::Terminal => {}
        CodeKind::Sent(way) if !new.may_send(way, now) => return Ok(CommandOutput::Unchanged),
        CodeKind::Sent(way) => {
            let may_use_phone = new.sent_to_phone.len() < PHONE_CODES_PER_DAY_MAX;
            let contacts = code_destinations(draft, &user, way, may_use_phone);
            if contacts.iter().any(|contact| contact.channel != Channel::Email) {
                new.sent_to_phone.push(now);
            }
            page::send_notice_to(draft, user.id, Notice::SignInCode(nonce), contacts);
        }
        CodeKind::Invitation(way) => {
            new.codes.retain(|code| !matches!(code.kind, CodeKind::Invitation(_)));
            new.invited_at = Some(now);
            if way.is_some() {
                let notice = Notice::Invitation { nonce, by: actor.user };
                page::send_notice_to(draft, user.id, notice, vec![page::account_email(&user)]);
            }
        }
    }
    if new.codes.iter().filter(|code| code.kind == kind).count() >= CODES_MAX {
        let oldest = new.codes.iter().enumerate().filter(|(_, code)| code.kind == kind);
        let oldest = oldest.min_by_key(|(_, code)| code.used_at.is_none() && code.expires_at() > now);
        if let Some((index, _)) = oldest {
            new.codes.remove(index);
        }
    }
    new.codes.push(Code { nonce, kind, created_at: now, wrong_tries: 0, used_at: None, origin });
    change(draft, user.id, |sign_ins| *sign_ins = new);
    Ok(CommandOutput::Changed)
}

/// Returns the origin to store with a new code.
fn code_origin(
    draft: &Draft,
    actor: Actor,
    user: UserId,
    kind: CodeKind,
) -> Result<Option<Origin>, Rejection> {
    let Some(mut origin) = credentials::origin(draft, actor)? else { return Ok(None) };
    if kind == CodeKind::Terminal && origin.is_stale(draft.now) {
        return Err(check::invalid(credentials::SIGN_IN_AGAIN));
    }
    if origin.is_restricted() && kind != CodeKind::Invitation(Some(CodeChannel::Email)) {
        credentials::check_limits_can_be_stored(draft)?;
    }
    // When the code is for another user, redeeming it counts as a fresh sign-in by that user. Adding a phone
    // requires a recent sign-in, so a new colleague could not add one otherwise.
    if origin.user != Some(user) {
        origin.signed_in_at = None;
    }
    Ok(draft.state.has_format_7().then_some(origin))
}

/// Returns the contacts that receive a code requested on the sign-in page. The account email is the fallback.
fn code_destinations(draft: &Draft, user: &User, way: CodeChannel, may_use_phone: bool) -> Vec<PageContact> {
    let is_allowed = |method: &&ContactMethod| may_receive_codes(&draft.state, user, method, draft.now);
    let emails: Vec<_> =
        user.contact_methods.iter().filter(|method| method.channel == Channel::Email).collect();
    let mut methods = Vec::new();
    if may_use_phone && (way == CodeChannel::Phone || emails.is_empty()) {
        methods.extend(page::phone_methods(user).into_iter().filter(is_allowed));
    }
    let reaches_phone = methods.iter().any(|method| method.channel.audience() == Audience::Private);
    if way == CodeChannel::Phone && reaches_phone {
        return methods.into_iter().map(page_contact).collect();
    }
    // If the account email is not a contact method, also send the code to another email address. Earlier releases
    // did so, and that address may be the only one that the user reads.
    if !emails.iter().any(|method| is_account_email(user, method)) {
        methods.extend(emails.into_iter().find(is_allowed));
    }
    methods.into_iter().map(page_contact).chain([page::account_email(user)]).collect()
}

/// Records a wrong code as a failed attempt against each of the user's codes that can still be typed in.
pub(crate) fn count_wrong_code(draft: &mut Draft, user: UserId) -> Result<CommandOutput, Rejection> {
    let now = draft.now;
    let mut should_warn = false;
    change(draft, user, |sign_ins| {
        for code in sign_ins.codes.iter_mut().filter(|code| code.check(Proof::Typed, now).is_ok()) {
            code.wrong_tries += 1;
            should_warn |= code.wrong_tries == FAILED_ATTEMPTS_MAX
                && sign_ins.warned_at.is_none_or(|at| now.since(at) >= DAY);
        }
        sign_ins.warned_at = if should_warn { Some(now) } else { sign_ins.warned_at };
    });
    if should_warn {
        page::notify(draft, user, Notice::CodeGuessed);
    }
    Ok(CommandOutput::Changed)
}

pub(crate) fn by_code(
    draft: &mut Draft,
    user: UserId,
    nonce: u64,
    proof: Proof,
    session: &NewSession,
) -> Result<CommandOutput, Rejection> {
    let now = draft.now;
    let code = *sign_ins_of(draft, user)
        .check(nonce, proof, now)
        .map_err(|rejection| check::invalid(rejection.to_string()))?;
    change(draft, user, |sign_ins| {
        sign_ins.sent_to_phone.clear();
        sign_ins
            .codes
            .iter_mut()
            .filter(|code| code.nonce == nonce)
            .for_each(|code| code.used_at = Some(now));
    });
    start_session(draft, user, session, code.session_origin(), None)
}

pub(crate) fn by_provider(draft: &mut Draft, sign_in: &ProviderSignIn) -> Result<CommandOutput, Rejection> {
    let users_before = draft.state.users.clone();
    let user = resolve_user(draft, sign_in)?;
    let is_new_link = !sign_in.identity.is_linked_in(&sign_ins_of(draft, user));
    change(draft, user, |sign_ins| sign_ins.identity = Some(sign_in.identity.clone()));
    if is_new_link && users_before.contains_key(&user) && draft.state.has_format_7() {
        let owner = check::find::<User>(draft, user)?;
        page::send_notice_to(draft, user, Notice::SsoLinked, vec![page::account_email(&owner)]);
    }
    if let Some(role) = sign_in.role
        && check::find::<User>(draft, user)?.role != Role::Owner
    {
        let before = draft.savepoint();
        user::update(draft, user, &UserChange { role: Some(role), ..UserChange::default() })?;
        if keeps_administrator(before.state(), &draft.state, draft.now).is_err() {
            draft.roll_back(before);
        }
    }
    let authenticated_at =
        sign_in.authenticated_at.filter(|at| *at < draft.now && draft.state.has_format_7());
    start_session(draft, user, &sign_in.session, None, authenticated_at)
}

pub(crate) fn unlink(draft: &mut Draft, user: UserId) -> Result<CommandOutput, Rejection> {
    let user = check::find::<User>(draft, user)?;
    if sign_ins_of(draft, user.id).identity.is_none() {
        return Err(check::invalid(format!("{} has no linked SSO account", user.name)));
    }
    change(draft, user.id, |sign_ins| {
        sign_ins.identity = None;
        sign_ins.team_problems.clear();
    });
    Ok(CommandOutput::Changed)
}

/// Finds or creates the user for an SSO sign-in. The email address is matched only on the first sign-in, because
/// providers can later reassign an address to someone else.
fn resolve_user(draft: &mut Draft, sign_in: &ProviderSignIn) -> Result<UserId, Rejection> {
    const CURE: &str = "sign in with a code and link the account from the Me page";
    match (sign_in.identity.linked_user(&draft.state), sign_in.connects) {
        (Some(one), Some(other)) if one != other => {
            return Err(check::invalid("that account is linked to another user"));
        }
        (Some(user), _) => return Ok(user),
        (None, Some(user)) => return check_linking_session(draft, user, &sign_in.session).map(|()| user),
        (None, None) => {}
    }
    let Some(person) = &sign_in.person else {
        let setting = "an admin can set `trust_email` in [oidc]";
        return Err(check::invalid(format!(
            "the identity provider did not return a verified email address for this account: {CURE}, or {setting}"
        )));
    };
    match (draft.state.users.with_unique_key(&person.email.fingerprint).map(|user| user.id), sign_in.role) {
        (Some(user), _)
            if sign_ins_of(draft, user)
                .identity
                .as_ref()
                .is_some_and(|identity| identity.issuer == sign_in.identity.issuer) =>
        {
            Err(check::invalid(format!(
                "the user with this email address is linked to another account: {CURE}"
            )))
        }
        (Some(user), _) => Ok(user),
        (None, _) if was_deleted(draft, &sign_in.identity, person) => {
            Err(check::invalid("this user was removed from pd: ask an admin for an invitation"))
        }
        (None, Some(role)) => user::create(draft, &NewUser { role, ..person.clone() }),
        (None, None) => {
            Err(check::invalid("no user found with this email address: ask an admin for an invitation"))
        }
    }
}

/// Checks that the current session is allowed to add a sign-in method. The check is needed because a linked SSO
/// account grants access even after the session ends.
fn check_linking_session(draft: &Draft, user: UserId, session: &NewSession) -> Result<(), Rejection> {
    let current =
        session.replaces.and_then(|id| draft.state.tokens.get(&id)).filter(|token| token.user == Some(user));
    if current.is_some_and(|token| Origin::of(token).may_add_sign_in_method(user, draft.now)) {
        return Ok(());
    }
    Err(check::invalid(
        "this session cannot link an SSO account: sign in with a code sent to your email first",
    ))
}

fn was_deleted(draft: &Draft, identity: &Identity, person: &NewUser) -> bool {
    draft.state.sign_ins.values().any(|sign_ins| {
        let email = sign_ins.deleted_email.as_ref();
        email.is_some_and(|email| *email == person.email.fingerprint || identity.is_linked_in(sign_ins))
    })
}

/// Revokes the user's expired sessions, and the least recently used ones beyond the limit.
fn make_room_for_session(draft: &mut Draft, user: UserId) -> Result<(), Rejection> {
    let state = &draft.state;
    let now = draft.now;
    let sessions = state.tokens.referrers(user).filter(|token| token.session.is_some());
    let mut sessions: Vec<_> =
        sessions.map(|token| (token.is_valid(state, now), token.last_use(state), token.id)).collect();
    sessions.sort();
    let surplus = (sessions.len() + 1).saturating_sub(SESSIONS_MAX);
    let methods_before = check::find::<User>(draft, user)?.contact_methods.len();
    for (index, (is_valid, _, id)) in sessions.into_iter().enumerate() {
        if index < surplus || !is_valid {
            token::revoke(draft, id)?;
        }
    }
    let has_lost_push = check::find::<User>(draft, user)?.contact_methods.len() < methods_before;
    if has_lost_push && draft.state.has_format_7() {
        page::notify(draft, user, Notice::PushRemoved);
    }
    Ok(())
}

fn start_session(
    draft: &mut Draft,
    user: UserId,
    session: &NewSession,
    origin: Option<Origin>,
    authenticated_at: Option<Timestamp>,
) -> Result<CommandOutput, Rejection> {
    let mut device = None;
    if let Some(old) = session.replaces.filter(|id| draft.state.tokens.contains_key(id)) {
        change(draft, user, |sign_ins| device = sign_ins.devices.remove(&old));
        token::revoke(draft, old)?;
    }
    make_room_for_session(draft, user)?;
    let NewSession { kind, sha256, label, .. } = session.clone();
    let new = NewToken { sha256, user: Some(user), scope: Scope::Full, role: None, label, expires_at: None };
    let issued = token::issue(draft, &new, Some(token::SessionStart { kind, authenticated_at }), origin)?;
    if let (CommandOutput::Object(id), Some(device)) = (&issued, device) {
        change(draft, user, |sign_ins| _ = sign_ins.devices.insert((*id).into(), device));
    }
    Ok(issued)
}
