//! `/sessions`, and the endpoints that create sign-in codes and invitations. All are `pd` extensions to PagerDuty's
//! API.

use std::sync::Arc;

use pd_base::zone::Zone;
use pd_domain::access::Access::{self, Administer};
use pd_domain::access::sign_in::{CodeChannel, CodeKind, Proof};
use pd_domain::access::token::{SessionKind, Token};
use pd_domain::command::Operation;
use pd_domain::user::{Channel, User};
use pd_wire::endpoints;
use pd_wire::rest::analysis::Finding;
use pd_wire::rest::envelope::{One, Paged};
use pd_wire::rest::sign_in::{Invitation, Session, SignInCode};
use pd_wire::rest::user::{Role, UserUpdate};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::resource::Editable;
use crate::routes::Routes;
use crate::view::View;
use crate::view::analysis_text::WARNING;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_SESSIONS, list)
        .add(endpoints::DELETE_SESSION, revoke)
        .add(endpoints::CREATE_SIGN_IN_CODE, create_code)
        .add(endpoints::INVITE_USER, invite)
        .add(endpoints::INVITE_NEW_USER, invite_new)
}

/// Lists sessions. Administrators see every user's sessions, and other users see only their own.
async fn list(cx: RequestContext) -> ApiResult<Paged<Session>> {
    let is_shown = |token: &&Arc<Token>| cx.access() == Administer || token.user == cx.token.user;
    let (found, page) = cx.query.page()?.take_page(valid(&cx).filter(is_shown));
    let view = cx.view()?;
    Ok(Paged::new(found.into_iter().filter_map(|token| show(&cx, &view, token)).collect(), page))
}

/// Returns all valid sessions, oldest first.
pub fn valid(cx: &RequestContext) -> impl Iterator<Item = &Arc<Token>> {
    let all = cx.state.tokens.by_age().filter_map(|id| cx.state.tokens.get(&id));
    let now = cx.deps().clock.now();
    all.filter(move |token| token.session.is_some() && token.is_valid(&cx.state, now))
}

fn show(cx: &RequestContext, view: &View<'_>, token: &Token) -> Option<Session> {
    let kind = match token.session? {
        SessionKind::Browser => "browser",
        SessionKind::Terminal => "terminal",
    };
    Some(Session {
        id: token.id.to_string(),
        user: view.reference(token.user?),
        kind: kind.to_owned(),
        label: token.label.to_string(),
        created_at: token.created_at.to_iso(),
        last_used_at: view.token_uses.latest(&cx.state, token.id).unwrap_or(token.created_at).to_iso(),
        current: token.id == cx.token.id,
    })
}

async fn revoke(mut cx: RequestContext, id: String) -> ApiResult<()> {
    let session = cx.object::<Token>(&id).ok().filter(|token| token.session.is_some());
    cx.require_permission_for(session.as_ref().and_then(|session| session.user))?;
    let id = session.ok_or_else(|| Error::unknown_id("session", &id))?.id;
    cx.submit(Operation::RevokeToken { id }, None).await?;
    Ok(())
}

async fn create_code(cx: RequestContext, id: String) -> ApiResult<One<SignInCode>> {
    let user = cx.object::<User>(&id)?;
    issue(cx, &user, CodeKind::Shown).await
}

/// Creates an invitation. The link is emailed if the server can send email, unless the query has `print`.
async fn invite(cx: RequestContext, id: String) -> ApiResult<One<SignInCode>> {
    let user = cx.object::<User>(&id)?;
    let can_email = cx.deps().settings.channels.contains(&Channel::Email);
    let delivery = (can_email && !cx.query.flag("print")?).then_some(CodeChannel::Email);
    issue(cx, &user, CodeKind::Invitation(delivery)).await
}

/// Creates a user and invites them. Managers may only invite new users, because an invitation link for an existing
/// user would let the manager sign in to that user's account.
async fn invite_new(mut cx: RequestContext, One(new): One<UserUpdate>) -> ApiResult<One<Invitation>> {
    let can_email = cx.deps().settings.channels.contains(&Channel::Email);
    // The account's default applies only if the caller could also grant that role explicitly.
    let chosen_role = cx.state.chosen_user_role().filter(|role| role.access() < cx.access());
    let default_role = chosen_role.map_or(Role::LimitedUser, crate::view::role);
    let new = UserUpdate { role: new.role.or(Some(default_role)), ..new };
    if cx.access() < Administer {
        // An API token must not be able to create an account, because the account could outlive the token.
        if cx.token.session.is_none() {
            return Err(Error::denied(
                "a manager must be signed in to invite users; an API token is not enough",
            ));
        }
        if matches!(new.role, Some(Role::Owner | Role::Admin | Role::User)) {
            return Err(Error::denied("only an admin can invite managers and admins"));
        }
        // The invitation must be sent by email. Otherwise, a manager could claim an address that belongs to someone
        // else.
        if !can_email {
            return Err(Error::denied("this server cannot send email, so only an admin can invite users"));
        }
    }
    let operation = <User as Editable>::edit(&cx, None, new)?;
    let id = cx.submit_new(operation, None, "user").await?;
    let user = cx.object::<User>(id.as_str())?;
    let reference = cx.view()?.reference(user.id);
    let One(code) = issue(cx, &user, CodeKind::Invitation(can_email.then_some(CodeChannel::Email))).await?;
    Ok(One(Invitation { user: reference, url: code.url, expires_at: code.expires_at }))
}

async fn issue(mut cx: RequestContext, user: &User, kind: CodeKind) -> ApiResult<One<SignInCode>> {
    let nonce = cx.deps().ids.random();
    // Omit the request's idempotency key, so that a retry gets a new code.
    cx.submit_part(Operation::IssueCode { user: user.id, nonce, kind }).await?;
    let sign_ins = cx.state.sign_ins.get(&user.id).cloned().unwrap_or_default();
    let keyring = &cx.deps().keyring;
    let code = sign_ins
        .check(nonce, Proof::Link, cx.deps().clock.now())
        .map_err(|rejection| Error::conflict(rejection.to_string()))?;
    Ok(One(SignInCode {
        code: (kind == CodeKind::Shown).then(|| keyring.short_code(user.id, nonce).to_string()),
        url: (kind != CodeKind::Invitation(Some(CodeChannel::Email)))
            .then(|| cx.links.external_url(&keyring.sign_in_path(user.id, nonce))),
        expires_at: code.expires_at().to_iso(),
    }))
}

/// Returns `pd check` findings for invited users who have not yet confirmed that a page reaches them.
pub(crate) fn not_joined(view: &View<'_>) -> Vec<Finding> {
    let findings = view.state.sign_ins.iter().filter_map(|(id, sign_ins)| {
        let user = view.state.users.get(id)?;
        let invited_at = sign_ins.invited_at?;
        if user.contact_methods.iter().any(|method| method.health.test_answered_at.is_some())
            || user.role.access() < Access::Respond
        {
            return None;
        }
        // An API token does not count, because an admin can create one for the user.
        let has_signed_in = view.state.tokens.referrers(*id).any(|token| token.session.is_some())
            || sign_ins.codes.iter().any(|code| code.used_at.is_some());
        let problem = if has_signed_in {
            "has signed in but not acknowledged a test page; run `pd user test USER` to send one"
        } else {
            "has not signed in; run `pd user invite` to resend the invitation"
        };
        let day = Zone::named_or_utc(&user.time_zone).civil(invited_at).date();
        Some(Finding::at_all_times(
            WARNING,
            "user_not_joined",
            format!("{} was invited on {day} and {problem}", user.name),
            view.reference(*id),
        ))
    });
    findings.collect()
}

/// Returns `pd check` findings for users whose teams did not follow their SSO groups.
pub(crate) fn teams_not_synced(view: &View<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (id, sign_ins) in &view.state.sign_ins {
        for problem in sign_ins.team_problems.iter().filter(|problem| !problem.is_fixed(view.state, *id)) {
            let Some(user) = view.state.users.get(id) else { continue };
            let summary = format!(
                "{} has teams that were not synced at their last SSO sign-in; {}",
                user.name,
                problem.reason()
            );
            findings.push(Finding::at_all_times(
                WARNING,
                "user_teams_not_synced",
                summary,
                view.reference(*id),
            ));
        }
    }
    findings
}
