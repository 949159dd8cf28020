//! `/sessions`, and the creation of codes and invitations: additions of `pd`.

use std::sync::Arc;

use axum::extract::Path;
use pd_base::zone::Zone;
use pd_domain::access::Access::{self, Administer, Observe};
use pd_domain::command::Operation;
use pd_domain::sign_in::{CodeKind, Proof, Way};
use pd_domain::token::{SessionKind, Token};
use pd_domain::user::{Channel, User};
use pd_wire::rest::analysis::Finding;
use pd_wire::rest::sign_in::{Session, SignInCode};

use crate::on_call::check::WARNING;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::reply;
use crate::routes::{Routes, SelfService};
use crate::view::View;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .get("/sessions", Observe, list)
        .delete("/sessions/{id}", Administer, end)
        .or_self(SelfService::CheckedByHandler("one's own"))
        .post("/users/{id}/sign_in_codes", Administer, create_code)
        .or_self(SelfService::OwnPath("one's own"))
        .post("/users/{id}/invitations", Administer, invite)
}

/// Administrators get those of all users, the others their own.
async fn list(cx: RequestContext) -> Reply {
    let is_shown = |token: &&Arc<Token>| cx.access() == Administer || token.user == cx.token.user;
    let (found, page) = cx.query.page()?.take_page(valid(&cx).filter(is_shown));
    let view = cx.view()?;
    reply::paged(found.into_iter().filter_map(|token| show(&cx, &view, token)).collect(), page)
}

/// Oldest first.
pub(crate) fn valid(cx: &RequestContext) -> impl Iterator<Item = &Arc<Token>> {
    let (all, now) =
        (cx.state.tokens.by_age().filter_map(|id| cx.state.tokens.get(&id)), cx.deps().clock.now());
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

async fn end(mut cx: RequestContext, Path(id): Path<String>) -> Reply {
    let session = cx.object::<Token>(&id).ok().filter(|token| token.session.is_some());
    cx.require_permission_for(session.as_ref().and_then(|session| session.user))?;
    let id = session.ok_or_else(|| Error::unknown_id("session", &id))?.id;
    cx.submit(Operation::RevokeToken { id }, None).await?;
    reply::no_content()
}

async fn create_code(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let user = cx.object::<User>(&id)?;
    if !cx.may_act_for_others() && (cx.access() < Access::of_role(user.role) || cx.token.expires_at.is_some())
    {
        return Err(Error::denied(
            "a session could do more or last longer than this token: have a code sent on the page /login",
        ));
    }
    issue(cx, &user, CodeKind::Shown).await
}

/// The link is mailed if the server can, unless the query has `print`.
async fn invite(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let user = cx.object::<User>(&id)?;
    let can_mail = cx.deps().settings.channels.contains(&Channel::Email)
        && user.contact_methods.iter().any(|it| it.channel == Channel::Email);
    let way = (can_mail && !cx.query.flag("print")?).then_some(Way::Mail);
    issue(cx, &user, CodeKind::Invitation(way)).await
}

async fn issue(mut cx: RequestContext, user: &User, kind: CodeKind) -> Reply {
    let nonce = cx.deps().ids.random();
    // Not with the request's idempotency key: a repetition gets a code of its own.
    cx.submit_part(Operation::IssueCode { user: user.id, nonce, kind }).await?;
    let (known, keyring) = (cx.state.sign_ins.get(&user.id).cloned().unwrap_or_default(), &cx.deps().keyring);
    let code = known
        .check(nonce, Proof::Link, cx.deps().clock.now())
        .map_err(|refusal| Error::conflict(refusal.to_string()))?;
    reply::created(SignInCode {
        code: (kind == CodeKind::Shown).then(|| keyring.short_code(user.id, nonce).to_string()),
        url: (kind != CodeKind::Invitation(Some(Way::Mail)))
            .then(|| cx.links.called(&keyring.sign_in_path(user.id, nonce))),
        expires_at: code.expires_at().to_iso(),
    })
}

/// For `pd check`: users who were invited, and have not shown since that a page reaches them.
pub(crate) fn not_joined(view: &View<'_>) -> Vec<Finding> {
    let findings = view.state.sign_ins.iter().filter_map(|(id, known)| {
        let (user, invited_at) = (view.state.users.get(id)?, known.invited_at?);
        if user.contact_methods.iter().any(|method| method.health.test_answered_at.is_some())
            || Access::of_role(user.role) < Access::Respond
        {
            return None;
        }
        let has_come = view.state.tokens.referrers(*id).next().is_some()
            || known.codes.iter().any(|code| code.used_at.is_some());
        let what = if has_come {
            "has signed in, but answered no test page: `pd user test` sends one"
        } else {
            "has not signed in: `pd user invite` invites again"
        };
        let day = Zone::named_or_utc(&user.time_zone).civil(invited_at).date();
        Some(Finding::at_all_times(
            WARNING,
            "user_not_joined",
            format!("{} was invited on {day}, and {what}", user.name),
            view.reference(*id),
        ))
    });
    findings.collect()
}
