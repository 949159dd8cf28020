//! Commands about signing in.

use std::sync::Arc;
use std::time::Duration;

use super::{check, keeps_administrator, token, user};
use crate::command::{CommandOutput, NewToken, NewUser, Rejection, UserChange};
use crate::id::UserId;
use crate::incidents::decide::draft::Draft;
use crate::incidents::decide::page;
use crate::incidents::fact::Fact;
use crate::notice::Notice;
use crate::sign_in::{Code, CodeKind, NewSession, Proof, ProviderSignIn, SignIns, WRONG_TRIES_MAX, Way};
use crate::token::Scope;
use crate::user::{Role, User};

const DAY: Duration = Duration::from_hours(24);
/// Codes that are kept of one kind and user.
const CODES_MAX: usize = 3;
/// After so many unused codes in a day they go by mail: text messages cost money, and wake people.
const TO_TELEPHONE_MAX: usize = 6;
/// Sessions of one user; the one that was not used for longest makes room.
const SESSIONS_MAX: usize = 20;

pub(super) fn change(draft: &mut Draft, user: UserId, change: impl FnOnce(&mut SignIns)) {
    let old = known(draft, user);
    let mut new = (*old).clone();
    change(&mut new);
    if new != *old {
        draft.emit(Fact::SignInsChanged { user, sign_ins: Arc::new(new) });
    }
}

fn known(draft: &Draft, user: UserId) -> Arc<SignIns> {
    draft.state.sign_ins.get(&user).cloned().unwrap_or_default()
}

pub(super) fn issue(
    draft: &mut Draft,
    by: Option<UserId>,
    user: UserId,
    nonce: u64,
    kind: CodeKind,
) -> Result<CommandOutput, Rejection> {
    let (user, now) = (check::find::<User>(draft, user)?, draft.now);
    let mut new = (*known(draft, user.id)).clone();
    new.sent_to_telephone.retain(|at| now.since(*at) < DAY);
    match kind {
        CodeKind::Shown | CodeKind::Terminal => {}
        CodeKind::Sent(way) if !new.may_send(way, now) => return Ok(CommandOutput::Unchanged),
        CodeKind::Sent(way) => {
            let mut methods = page::telephone_methods(&user);
            if way == Way::Telephone && !methods.is_empty() && new.sent_to_telephone.len() < TO_TELEPHONE_MAX
            {
                new.sent_to_telephone.push(now);
            } else {
                methods =
                    page::mail_method(&user).map_or_else(|| page::notice_methods(&user), |mail| vec![mail]);
            }
            page::send_notice(draft, &user, Notice::SignInCode(nonce), &methods);
        }
        CodeKind::Invitation(way) => {
            new.codes.retain(|code| !matches!(code.kind, CodeKind::Invitation(_)));
            new.invited_at = Some(now);
            let mail = way.map(|_| {
                page::mail_method(&user)
                    .ok_or_else(|| check::invalid(format!("{} has no mail address", user.name)))
            });
            page::send_notice(draft, &user, Notice::Invitation { nonce, by }, mail.transpose()?.as_slice());
        }
    }
    if new.codes.iter().filter(|code| code.kind == kind).count() >= CODES_MAX {
        let oldest = new.codes.iter().enumerate().filter(|(_, code)| code.kind == kind);
        let oldest = oldest.min_by_key(|(_, code)| code.used_at.is_none() && code.expires_at() > now);
        if let Some((index, _)) = oldest {
            new.codes.remove(index);
        }
    }
    new.codes.push(Code { nonce, kind, created_at: now, wrong_tries: 0, used_at: None });
    change(draft, user.id, |known| *known = new);
    Ok(CommandOutput::Changed)
}

/// A wrong code is a try at each that could be typed.
pub(super) fn count_wrong(draft: &mut Draft, user: UserId) -> Result<CommandOutput, Rejection> {
    let (now, mut is_told) = (draft.now, false);
    change(draft, user, |known| {
        for code in known.codes.iter_mut().filter(|code| code.check(Proof::Typed, now).is_ok()) {
            code.wrong_tries += 1;
            is_told |=
                code.wrong_tries == WRONG_TRIES_MAX && known.warned_at.is_none_or(|at| now.since(at) >= DAY);
        }
        known.warned_at = if is_told { Some(now) } else { known.warned_at };
    });
    if is_told {
        page::notify(draft, user, Notice::CodeGuessed);
    }
    Ok(CommandOutput::Changed)
}

pub(super) fn by_code(
    draft: &mut Draft,
    user: UserId,
    nonce: u64,
    proof: Proof,
    session: &NewSession,
) -> Result<CommandOutput, Rejection> {
    let now = draft.now;
    known(draft, user).check(nonce, proof, now).map_err(|refusal| check::invalid(refusal.to_string()))?;
    change(draft, user, |known| {
        known.sent_to_telephone.clear();
        known.codes.iter_mut().filter(|code| code.nonce == nonce).for_each(|code| code.used_at = Some(now));
    });
    start_session(draft, user, session)
}

pub(super) fn by_provider(draft: &mut Draft, vouched: &ProviderSignIn) -> Result<CommandOutput, Rejection> {
    let user = whose(draft, vouched)?;
    change(draft, user, |known| known.identity = Some(vouched.identity.clone()));
    if let Some(role) = vouched.role
        && check::find::<User>(draft, user)?.role != Role::Owner
    {
        let before = draft.savepoint();
        user::update(draft, user, &UserChange { role: Some(role), ..UserChange::default() })?;
        if keeps_administrator(before.state(), &draft.state, draft.now).is_err() {
            draft.roll_back(before);
        }
    }
    start_session(draft, user, &vouched.session)
}

/// An address counts only the first time: providers give addresses to other people later.
fn whose(draft: &mut Draft, vouched: &ProviderSignIn) -> Result<UserId, Rejection> {
    const CURE: &str = "sign in with a code, and connect the account on your page";
    let is_theirs = |known: &SignIns| known.identity.as_ref().is_some_and(|it| it.is_same(&vouched.identity));
    let connected = draft.state.sign_ins.iter().find(|(_, known)| is_theirs(known)).map(|(user, _)| *user);
    match (connected, vouched.connects) {
        (Some(one), Some(other)) if one != other => {
            return Err(check::invalid("that account is connected to another user"));
        }
        (Some(user), _) | (None, Some(user)) => return check::find::<User>(draft, user).map(|user| user.id),
        (None, None) => {}
    }
    let Some(person) = &vouched.person else {
        let setting = "an administrator can set `trust_email` in [oidc]";
        return Err(check::invalid(format!(
            "the provider gives no confirmed e-mail address for this account: {CURE}; or {setting}"
        )));
    };
    match (draft.state.users.with_unique_key(&person.email.fingerprint).map(|user| user.id), vouched.role) {
        (Some(user), _)
            if known(draft, user)
                .identity
                .as_ref()
                .is_some_and(|it| it.issuer == vouched.identity.issuer) =>
        {
            Err(check::invalid(format!("the user with this address is connected to another account: {CURE}")))
        }
        (Some(user), _) => Ok(user),
        (None, Some(role)) => user::create(draft, &NewUser { role, ..person.clone() }),
        (None, None) => {
            Err(check::invalid("no user has this e-mail address: ask an administrator for an invitation"))
        }
    }
}

fn start_session(draft: &mut Draft, user: UserId, session: &NewSession) -> Result<CommandOutput, Rejection> {
    let mut device = None;
    if let Some(old) = session.replaces.filter(|id| draft.state.tokens.contains_key(id)) {
        change(draft, user, |known| device = known.devices.remove(&old));
        token::revoke(draft, old)?;
    }
    let (state, now) = (&draft.state, draft.now);
    let sessions = state.tokens.referrers(user).filter(|token| token.session.is_some());
    let mut sessions: Vec<_> =
        sessions.map(|token| (token.last_use(state), token.id, token.is_valid(state, now))).collect();
    sessions.sort();
    let surplus = (sessions.len() + 1).saturating_sub(SESSIONS_MAX);
    for (index, (_, id, is_valid)) in sessions.into_iter().enumerate() {
        if index < surplus || !is_valid {
            draft.emit(Fact::TokenRevoked { id });
        }
    }
    let NewSession { kind, sha256, label, .. } = session.clone();
    let new = NewToken { sha256, user: Some(user), scope: Scope::Full, role: None, label, expires_at: None };
    let issued = token::issue(draft, &new, Some(kind))?;
    if let (CommandOutput::Object(id), Some(device)) = (&issued, device) {
        change(draft, user, |known| _ = known.devices.insert((*id).into(), device));
    }
    Ok(issued)
}
